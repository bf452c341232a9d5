#[allow(unused, reason = "generated")]
fn replay_converges() {
    use concord::crdt::Replicated;

    fn value<R: Replicated>(replica: &R) -> R::Value {
        replica.value()
    }
    fn apply<R: Replicated>(replica: &mut R, fresh: char, op: &str) -> Option<R::Message> {
        let mut ops = replica.ops(fresh).into_iter();
        let op = ops.find(|it| format!("{it:?}") == op);
        replica.apply(&op.expect("the operation is possible"))
    }
    fn receive<'a, R: Replicated<Message: 'a>>(
        replica: &mut R,
        all: impl IntoIterator<Item = &'a R::Message>,
    ) {
        all.into_iter().for_each(|message| replica.receive(message));
    }

    let new = |_| NaiveSet::default();
    let mut a = new(0);
    let mut b = new(1);
    let a_after0 = value(&a);
    let b_after0 = value(&b);
    let a1 = apply(&mut a, 'a', "Add(0)");
    let a_after1 = value(&a);
    let a2 = apply(&mut a, 'b', "Remove(0)");
    let a_after2 = value(&a);
    let b1 = apply(&mut b, 'i', "Add(0)");
    let b_after3 = value(&b);
    receive(&mut a, &b1);
    let a_after4 = value(&a);
    receive(&mut b, &a1);
    let b_after5 = value(&b);
    receive(&mut b, &a2);
    let b_after6 = value(&b);
    assert_eq!(a_after4, b_after6);
}
