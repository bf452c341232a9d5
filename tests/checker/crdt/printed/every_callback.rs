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

    let new = lossy;
    let mut a = new(0);
    let mut b = new(1);
    let a_after0 = value(&a);
    let b_after0 = value(&b);
    let a1 = apply(&mut a, 'a', "'a'");
    let a_after1 = value(&a);
    let a_state1 = Some(state(&a));
    let a_after2 = value(&a);
    let a_delta1 = Some(delta(&mut a, &b));
    let a_after3 = value(&a);
    session(&mut a, &mut b);
    let a_after4 = value(&a);
    let b_after4 = value(&b);
    let b_request1 = request(&mut b);
    let b_after5 = value(&b);
    let a_reply1 = Some(reply(&mut a, &b_request1));
    let a_after6 = value(&a);
    receive(&mut b, &a_delta1);
    let b_after7 = value(&b);
    receive(&mut b, &a_reply1);
    let b_after8 = value(&b);
    b = reload(b);
    let b_after9 = value(&b);
    receive(&mut b, &a_state1);
    let b_after10 = value(&b);
    assert_eq!(b_after9, b_after10);
}
