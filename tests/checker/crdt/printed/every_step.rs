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

    let new = |_| Marks::default();
    let mut a = new(0);
    let mut b = new(1);
    let a_after0 = value(&a);
    let b_after0 = value(&b);
    let b_request1 = request(&mut b);
    let b_after1 = value(&b);
    let a_reply1 = Some(reply(&mut a, &b_request1));
    let a_after2 = value(&a);
    receive(&mut b, &a_reply1);
    let b_after3 = value(&b);
    let a_state1 = Some(state(&a));
    let a_after4 = value(&a);
    receive(&mut b, &a_state1);
    let b_after5 = value(&b);
    b = reload(b);
    let b_after6 = value(&b);
    let a_delta1 = Some(delta(&mut a, &b));
    let a_after7 = value(&a);
    let a1 = apply(&mut a, '+', "()");
    let a_after8 = value(&a);
    let a2 = apply(&mut a, '+', "()");
    let a_after9 = value(&a);
    let a3 = apply(&mut a, '+', "()");
    let a_after10 = value(&a);
    receive(&mut b, &Some(batch(&Vec::from_iter([].into_iter().chain(&a1).chain(&a2).chain(&a3)))));
    let b_after11 = value(&b);
    session(&mut b, &mut a);
    let b_after12 = value(&b);
    let a_after12 = value(&a);
    receive(&mut b, &a_delta1);
    let b_after13 = value(&b);
    collect(&mut b);
    let b_after14 = value(&b);
    begin(&mut b);
    let b_after15 = value(&b);
    let b1 = apply(&mut b, '+', "()");
    let b_after16 = value(&b);
    let b_commit1 = Vec::from_iter([b1, commit(&mut b)].into_iter().flatten());
    let b_after17 = value(&b);
    receive(&mut a, &b_commit1);
    let a_after18 = value(&a);
    assert_eq!(b_after17, a_after18);
}
