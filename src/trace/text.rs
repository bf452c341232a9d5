//! Decodes a log to UTF-8. Handles byte-order marks, UTF-16 and gzip.

use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_16BE, UTF_16LE};
use flate2::bufread::MultiGzDecoder;

/// The number of bytes decoded at a time.
const BLOCK: usize = 1 << 16;

/// The magic numbers of unsupported file formats, each with its error message.
const FOREIGN: &[(&[u8], &str)] = &[
    (
        b"PK\x03\x04",
        "a ZIP archive or a workbook (.xlsx): unpack it, or save plain text with one JSON object per line",
    ),
    (
        b"\xd0\xcf\x11\xe0",
        "a workbook (.xls): save plain text with one JSON object per line",
    ),
    (
        b"\x28\xb5\x2f\xfd",
        "packed with Zstandard: unpack it, or pack it with gzip",
    ),
    (
        b"\xfd7zX",
        "packed with xz: unpack it, or pack it with gzip",
    ),
    (b"BZh", "packed with bzip2: unpack it, or pack it with gzip"),
    (b"\xff\xfe\0\0", "text in UTF-32: save it as UTF-8"),
    (b"\0\0\xfe\xff", "text in UTF-32: save it as UTF-8"),
];

/// The decoded text of a log.
pub(crate) struct Text<'a> {
    pub(crate) reader: Box<dyn BufRead + 'a>,
    /// The error message if the format is unsupported. `reader` then yields the undecoded file.
    pub(crate) refusal: Option<&'static str>,
}

impl<'a> Text<'a> {
    /// Detects the encoding and compression of `source` from its first bytes.
    pub(crate) fn open(source: impl BufRead + 'a) -> io::Result<Self> {
        Self::within(Box::new(source), false)
    }

    fn within(mut source: Box<dyn BufRead + 'a>, is_packed: bool) -> io::Result<Self> {
        let mut start = Vec::new();
        source.by_ref().take(4).read_to_end(&mut start)?;
        let foreign = FOREIGN.iter().find(|(magic, _)| start.starts_with(magic));
        let mut refusal = foreign.map(|(_, what)| *what);
        let is_gzip = start.starts_with(b"\x1f\x8b");
        if is_gzip && is_packed {
            refusal = Some("packed with gzip twice: unpack it once");
        }
        let (encoding, mark) = match start.as_slice() {
            _ if refusal.is_some() => (None, 0),
            [0xef, 0xbb, 0xbf, ..] => (None, 3),
            [0xff, 0xfe, ..] => (Some(UTF_16LE), 2),
            [0xfe, 0xff, ..] => (Some(UTF_16BE), 2),
            // Without a byte-order mark, rely on logs beginning with ASCII characters.
            [1..=127, 0, 1..=255, 0] => (Some(UTF_16LE), 0),
            [0, 1..=127, 0, 1..=255] => (Some(UTF_16BE), 0),
            _ => (None, 0),
        };
        let start = Cursor::new(start.split_off(mark));
        let source = start.chain(source);
        if refusal.is_none() && is_gzip {
            let unpacked = Unpacked {
                decoder: MultiGzDecoder::new(source),
                is_cut: false,
            };
            return Self::within(buffered(unpacked), true);
        }
        let reader = match encoding {
            None => Box::new(source),
            Some(encoding) => buffered(Utf16::new(source, encoding)),
        };
        Ok(Self { reader, refusal })
    }
}

/// Returns a stream of the text in UTF-8.
///
/// # Errors
/// If the source cannot be read or is not text.
pub fn decode<'a>(source: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    let text = Text::open(source)?;
    let Some(refusal) = text.refusal else {
        return Ok(text.reader);
    };
    let what = refusal.split([':', ',']).next().unwrap_or(refusal);
    let message = format!("{what}: save plain text in UTF-8");
    Err(io::Error::new(ErrorKind::InvalidData, message))
}

/// Reads a small file completely, decoding it like a log. Line endings are converted to LF.
///
/// # Errors
/// If the file is truncated or not text. The message suggests a format to use instead.
pub fn read_text(source: impl BufRead) -> io::Result<String> {
    match read_torn_text(source)? {
        (text, false) => Ok(text),
        (_, true) => Err(io::Error::new(
            ErrorKind::InvalidData,
            "it is cut short, or not UTF-8",
        )),
    }
}

/// As [`read_text`], but accepts a truncated file, which ends in zeros or within a character. Also returns whether the
/// file is truncated.
///
/// # Errors
/// If the file is not text.
pub fn read_torn_text(source: impl BufRead) -> io::Result<(String, bool)> {
    let invalid = |why| io::Error::new(ErrorKind::InvalidData, why);
    let mut bytes = Vec::new();
    decode(source)?.read_to_end(&mut bytes)?;
    let length = bytes.len();
    while bytes.pop_if(|last| *last == 0).is_some() {}
    if let Err(error) = str::from_utf8(&bytes)
        && error.error_len().is_none()
    {
        bytes.truncate(error.valid_up_to());
    }
    let is_torn = bytes.len() < length;
    let text = String::from_utf8(bytes)
        .ok()
        .filter(|text| !text.contains('\0'));
    let text = text.ok_or_else(|| invalid("not UTF-8: save the file as UTF-8".to_owned()))?;
    Ok((text.replace("\r\n", "\n").replace('\r', "\n"), is_torn))
}

fn buffered<'a>(source: impl Read + 'a) -> Box<dyn BufRead + 'a> {
    Box::new(BufReader::with_capacity(BLOCK, source))
}

/// Decompresses a gzip file. A truncated file yields a final zero byte, like the plain text of a killed writer.
struct Unpacked<R> {
    decoder: MultiGzDecoder<R>,
    is_cut: bool,
}

impl<R: BufRead> Read for Unpacked<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.is_cut {
            return Ok(0);
        }
        match self.decoder.read(buffer) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                self.is_cut = true;
                buffer[..1].fill(0);
                Ok(1)
            }
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::InvalidInput | ErrorKind::InvalidData
                ) =>
            {
                let message = format!("its gzip data is damaged ({error})");
                Err(io::Error::new(ErrorKind::InvalidData, message))
            }
            read => read,
        }
    }
}

/// Converts UTF-16 to UTF-8. Drops an incomplete final character, which a killed writer may leave.
struct Utf16<R> {
    source: R,
    decoder: Decoder,
}

impl<R> Utf16<R> {
    fn new(source: R, encoding: &'static Encoding) -> Self {
        let decoder = encoding.new_decoder_without_bom_handling();
        Self { source, decoder }
    }
}

impl<R: BufRead> Read for Utf16<R> {
    /// Reads UTF-8 bytes. `buffer` must have room for one character, which [`buffered`] guarantees.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let bytes = self.source.fill_buf()?;
            if bytes.is_empty() {
                return Ok(0);
            }
            let decoder = &mut self.decoder;
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(bytes, buffer, false);
            self.source.consume(read);
            if let DecoderResult::Malformed(..) = result {
                let message = "its UTF-16 has half a character (an unpaired surrogate)";
                return Err(io::Error::new(ErrorKind::InvalidData, message));
            }
            if written > 0 {
                return Ok(written);
            }
        }
    }
}
