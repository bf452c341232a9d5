use concord_causal::framed;

use super::read_frame;

#[test]
fn fuzz_frames() {
    crate::fuzzer([framed::frame(b"a body of some bytes")]).run(|bytes| {
        let Ok(Some(body)) = read_frame(&mut &*bytes) else {
            return false;
        };
        let encoded = framed::frame(&body);
        assert_eq!(read_frame(&mut &*encoded).unwrap(), Some(body));
        true
    });
}
