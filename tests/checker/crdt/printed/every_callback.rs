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

    let new = lossy;
    let mut a = new(0);
    let mut b = new(1);
    let a1 = apply(&mut a, 'a', "'a'");
    let a_state1 = Some(state(&a));
    let a_delta1 = Some(delta(&mut a, &b));
    session(&mut a, &mut b);
    let b_request1 = request(&mut b);
    let a_reply1 = Some(reply(&mut a, &b_request1));
    receive(&mut b, &a_delta1);
    receive(&mut b, &a_reply1);
    b = reload(b);
    receive(&mut b, &a_state1);
    assert_eq!(value(&a), value(&b));
}
