#[allow(unused, reason = "generated")]
fn replay_converges() {
    use concord::crdt::Replicated;

    fn value<R: Replicated>(replica: &R) -> R::Value {
        replica.value()
    }
    fn apply<R: Replicated>(replica: &mut R, fresh: char, op: &str) -> Option<R::Message> {
        replica.value();
        let mut ops = replica.ops(fresh).into_iter();
        let op = ops.find(|it| format!("{it:?}") == op);
        replica.apply(&op.expect("the operation is possible"))
    }
    fn receive<R: Replicated>(replica: &mut R, message: &Option<R::Message>) {
        replica.value();
        message.iter().for_each(|message| replica.receive(message));
    }

    let new = |_| NaiveSet::default();
    let mut a = new(0);
    let mut b = new(1);
    let a1 = apply(&mut a, 'a', "Add(0)");
    let a2 = apply(&mut a, 'b', "Remove(0)");
    let b1 = apply(&mut b, 'i', "Add(0)");
    receive(&mut a, &b1);
    receive(&mut b, &a1);
    receive(&mut b, &a2);
    assert_eq!(value(&a), value(&b));
}
