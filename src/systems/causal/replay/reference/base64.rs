//! Standard base64 with padding, as used by the text format (spec 3.3).

use data_encoding::{BASE64, BASE64_MIME_PERMISSIVE};

/// Appends the padded base64 encoding of `raw` to `out`.
pub fn encode(raw: &[u8], out: &mut String) {
    BASE64.encode_append(raw, out);
}

/// Returns the length of the base64 encoding of an input of `raw` bytes.
pub fn encoded_len(raw: usize) -> usize {
    BASE64.encode_len(raw)
}

/// Decodes `text`, or returns `None` if it is not base64. O(n).
///
/// CR and LF are ignored anywhere. Padding is mandatory and must end the text. Unused trailing bits may be set.
///
/// ```
/// use concord_causal::replay::base64::decode;
/// assert_eq!(decode("aG\r\nk=").as_deref(), Some(&b"hi"[..]));
/// assert_eq!(decode("TR=\n=").as_deref(), Some(&b"M"[..]));
/// assert_eq!(decode("TQ"), None);
/// assert_eq!(decode("TQ==TQ=="), None);
/// ```
pub fn decode(text: &str) -> Option<Vec<u8>> {
    let mut decoded = Vec::new();
    decode_to(text, &mut decoded)?;
    Some(decoded)
}

/// Like [`decode`], but overwrites `out` to reuse its allocation.
pub(crate) fn decode_to(text: &str, out: &mut Vec<u8>) -> Option<()> {
    if !ends_with_padding(text) {
        return None;
    }
    out.clear();
    out.resize(DECODER.decode_len(text.len()).ok()?, 0);
    let decoded = DECODER.decode_mut(text.as_bytes(), out).ok()?;
    out.truncate(decoded);
    Some(())
}

/// A base64 decoder that ignores CR, LF and unused trailing bits.
const DECODER: data_encoding::Encoding = BASE64_MIME_PERMISSIVE;

/// Returns whether no data follows the padding. The library would accept concatenated padded texts.
fn ends_with_padding(text: &str) -> bool {
    let padding = text.find('=').map_or("", |start| &text[start..]);
    padding
        .bytes()
        .all(|byte| matches!(byte, b'=' | b'\r' | b'\n'))
}
