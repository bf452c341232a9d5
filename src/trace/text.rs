//! Turns a file into UTF-8 text. It may be compressed with gzip, and a byte-order mark gives its encoding.

use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read};

use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::bufread::MultiGzDecoder;

/// The number of bytes decoded at a time.
const BLOCK: usize = 1 << 16;

const TRUNCATED: &str = "it is cut short, or not UTF-8";

/// The decoded text of a log.
pub(crate) struct Text<'a> {
    pub(crate) reader: Box<dyn BufRead + 'a>,
    /// The error message if the format is unsupported. `reader` then yields the undecoded file.
    pub(crate) refusal: Option<&'static str>,
}

impl<'a> Text<'a> {
    pub(crate) fn open(source: impl BufRead + 'a) -> io::Result<Self> {
        let (start, source) = peek(source)?;
        if !start.starts_with(b"\x1f\x8b") {
            return Ok(Self::unpacked(&start, source));
        }
        match peek(BufReader::new(Gzip(MultiGzDecoder::new(source)))) {
            Ok((start, source)) => Ok(Self::unpacked(&start, source)),
            // The file is truncated before any of its text.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => Self::open(&b"\0"[..]),
            Err(error) => Err(error),
        }
    }

    fn unpacked(start: &[u8], source: Box<dyn BufRead + 'a>) -> Self {
        let refusal = refusal(start);
        if refusal.is_some() {
            let reader = source;
            return Self { reader, refusal };
        }
        // Invalid UTF-8 passes through, so that the reader of a line can report its column.
        let decoded = DecodeReaderBytesBuilder::new()
            .utf8_passthru(true)
            .strip_bom(true)
            .build(WellFormed::guard(start, source));
        let reader = Box::new(BufReader::with_capacity(BLOCK, Truncatable(Some(decoded))));
        Self { reader, refusal }
    }
}

/// Returns the first four bytes of `source`, and a reader of all its bytes.
fn peek<'a>(mut source: impl BufRead + 'a) -> io::Result<(Vec<u8>, Box<dyn BufRead + 'a>)> {
    let mut start = Vec::new();
    source.by_ref().take(4).read_to_end(&mut start)?;
    Ok((start.clone(), Box::new(Cursor::new(start).chain(source))))
}

/// Returns the error message for an unpacked file that begins like a format which cannot be read.
fn refusal(start: &[u8]) -> Option<&'static str> {
    Some(match start {
        b"PK\x03\x04" => {
            "a ZIP archive or a workbook (.xlsx): unpack it, or save plain text with one JSON object per line"
        }
        b"\xd0\xcf\x11\xe0" => "a workbook (.xls): save plain text with one JSON object per line",
        b"\x28\xb5\x2f\xfd" => "packed with Zstandard: unpack it, or pack it with gzip",
        b"\xfd7zX" => "packed with xz: unpack it, or pack it with gzip",
        [b'B', b'Z', b'h', ..] => "packed with bzip2: unpack it, or pack it with gzip",
        [0x1f, 0x8b, ..] => "packed with gzip twice: unpack it once",
        b"\xff\xfe\0\0" | b"\0\0\xfe\xff" => "text in UTF-32: save it as UTF-8",
        [1..=127, 0, 1..=255, 0] | [0, 1..=127, 0, 1..=255] => {
            "text in UTF-16 without a byte-order mark: save it as UTF-8"
        }
        _ => return None,
    })
}

/// Returns a stream of the text in UTF-8. Bytes that are not UTF-8 stay as they are.
///
/// # Errors
/// If the source cannot be read or is not text.
pub fn decode<'a>(source: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let text = Text::open(source)?;
    let Some(refusal) = text.refusal else {
        return Ok(text.reader);
    };
    let what = refusal.split(':').next().unwrap_or(refusal);
    Err(invalid(format!("{what}: save plain text in UTF-8")))
}

/// Reads a small file completely, decoding it like a log. Line endings are converted to LF.
///
/// # Errors
/// If the file is truncated or not text. The message suggests a format to use instead.
pub fn read_text(source: impl BufRead) -> io::Result<String> {
    let mut bytes = Vec::new();
    decode(source)?.read_to_end(&mut bytes)?;
    let is_truncated = bytes.ends_with(&[0]);
    match String::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => Ok(text.replace("\r\n", "\n").replace('\r', "\n")),
        Err(error) if error.utf8_error().error_len().is_none() => Err(invalid(TRUNCATED)),
        _ if is_truncated => Err(invalid(TRUNCATED)),
        _ => Err(invalid("not UTF-8: save the file as UTF-8")),
    }
}

fn invalid(message: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message.into())
}

/// Ends a truncated stream with a zero byte, like the plain text of a killed writer.
struct Truncatable<R>(Option<R>);

impl<R: Read> Read for Truncatable<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(source) = &mut self.0 else {
            return Ok(0);
        };
        match source.read(buffer) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                self.0 = None;
                io::repeat(0).take(1).read(buffer)
            }
            read => read,
        }
    }
}

/// Decompresses a file, and names gzip in its errors.
struct Gzip<R>(MultiGzDecoder<R>);

impl<R: BufRead> Read for Gzip<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| match error.kind() {
            ErrorKind::InvalidInput | ErrorKind::InvalidData => {
                invalid(format!("its gzip data is damaged ({error})"))
            }
            _ => error,
        })
    }
}

/// Fails on half a character of UTF-16. The decoder would replace it, which can make different values equal.
struct WellFormed<R> {
    source: R,
    /// Whether the next byte is the more significant one of its code unit.
    is_at_high_byte: bool,
    is_within_unit: bool,
    is_within_pair: bool,
}

impl<'a> WellFormed<Box<dyn BufRead + 'a>> {
    /// Checks `source` if it has the byte-order mark of UTF-16.
    fn guard(start: &[u8], source: Box<dyn BufRead + 'a>) -> Box<dyn Read + 'a> {
        match start {
            [0xfe, 0xff, ..] | [0xff, 0xfe, ..] => Box::new(Self {
                source,
                is_at_high_byte: start[0] == 0xfe,
                is_within_unit: false,
                is_within_pair: false,
            }),
            _ => source,
        }
    }
}

impl<R: Read> Read for WellFormed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.source.read(buffer)?;
        if length == 0 && (self.is_within_unit || self.is_within_pair) {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        for byte in &buffer[..length] {
            if self.is_at_high_byte {
                if matches!(byte, 0xdc..=0xdf) != self.is_within_pair {
                    let message = "its UTF-16 has half a character (an unpaired surrogate)";
                    return Err(invalid(message));
                }
                self.is_within_pair = matches!(byte, 0xd8..=0xdb);
            }
            self.is_at_high_byte = !self.is_at_high_byte;
            self.is_within_unit = !self.is_within_unit;
        }
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    /// It has a surrogate pair, and a replacement character of its own.
    const TEXT: &str = "a\u{1f600}\u{fffd}é\n";

    fn utf16(units: impl Iterator<Item = u16> + Clone) -> [Vec<u8>; 2] {
        let marked = [0xfeff].into_iter().chain(units);
        [u16::to_le_bytes, u16::to_be_bytes].map(|bytes| marked.clone().flat_map(bytes).collect())
    }

    fn gzip(bytes: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(bytes).unwrap();
        encoder.finish().unwrap()
    }

    fn forms() -> Vec<Vec<u8>> {
        let mut forms = Vec::from(utf16(TEXT.encode_utf16()));
        forms.push(format!("\u{feff}{TEXT}").into());
        forms.push(TEXT.replace('\n', "\r\n").into());
        forms.extend(forms.clone().iter().map(|form| gzip(form)));
        forms
    }

    #[test]
    fn every_form_gives_the_same_text() {
        for form in forms() {
            for capacity in [1, 3, 64] {
                let source = BufReader::with_capacity(capacity, &form[..]);
                assert_eq!(read_text(source).unwrap(), TEXT, "{form:x?}");
            }
        }
    }

    #[test]
    fn invalid_bytes_are_never_replaced() {
        for units in [&[0xd800, 0x61][..], &[0xdc00], &[0xd800, 0xd800, 0xdc00]] {
            for form in utf16(units.iter().copied()) {
                let error = read_text(&form[..]).unwrap_err();
                assert!(error.to_string().contains("unpaired surrogate"), "{error}");
            }
        }
        for form in [&b"J\xfcrgen"[..], b"\xef\xbb\xbfJ\xfcrgen"] {
            let error = read_text(form).unwrap_err();
            assert_eq!(error.to_string(), "not UTF-8: save the file as UTF-8");
        }
    }

    #[test]
    fn file_that_ends_within_a_character_or_gzip_is_truncated() {
        for form in utf16(TEXT.encode_utf16()) {
            let packed = gzip(&form);
            let within_character = [3, 5, 6, 7, 9].map(|length| &form[..length]);
            let within_gzip = (2..packed.len()).map(|length| &packed[..length]);
            for cut in within_gzip.chain(within_character) {
                let error = read_text(cut).unwrap_err();
                assert_eq!(error.to_string(), TRUNCATED, "{cut:x?}");
            }
        }
    }
}
