//! Parses `Debug` text into JSON values.

use serde_json::Value;

use super::{NAME, is_lossless, object, object_of, sorted_by_key};

/// Maximum length of a tuple that stays one string in a readable value.
const LONGEST: usize = 60;

/// Parses `Debug` text into a readable value.
pub(super) fn read(text: &str) -> Value {
    let text = text.trim();
    let Some(group) = Group::read(text) else {
        return scalar(text);
    };
    if group.is_set_of_keys() {
        let keys = group.parts.iter().filter_map(|part| part.key);
        return keys.map(|key| Value::from(flat(key))).collect();
    }
    if group.is_keyed() && (!group.parts.is_empty() || !group.head.is_empty()) {
        let name = (!group.head.is_empty()).then(|| (NAME.to_owned(), group.head.into()));
        let fields = group.parts.iter().map(|part| {
            let name = part.key.map(flat).unwrap_or_default();
            (name, read(part.value))
        });
        // A field named `is` replaces the struct name.
        return object(name.into_iter().chain(fields));
    }
    let values = || group.parts.iter().map(|part| read(part.value));
    if group.open != b'(' {
        return Value::Array(values().collect());
    }
    match (group.head, &group.parts[..]) {
        ("Some", [part]) => {
            return match read(part.value) {
                // `Some(None)` and `Some(())` differ from `None`.
                Value::Null if is_lossless() => flat(text).into(),
                value => value,
            };
        }
        ("", []) => return Value::Null,
        _ => {}
    }
    let text = flat(text);
    if text.len() <= LONGEST {
        return text.into();
    }
    let value = match &group.parts[..] {
        [part] => read(part.value),
        _ => Value::Array(values().collect()),
    };
    match group.head {
        "" => value,
        head => object([(head, value)]),
    }
}

/// Parses `Debug` text for comparison with logs: splits every tuple, and omits nothing.
pub(super) fn data(text: &str) -> Value {
    let text = text.trim();
    let Some(group) = Group::read(text) else {
        return match (unquoted(text), serde_json::from_str::<Value>(text)) {
            (Some(string), _) => string.into(),
            (_, Ok(number @ Value::Number(_))) if number.is_u64() || text.contains('.') => number,
            _ => scalar(text),
        };
    };
    match (group.head, &group.parts[..]) {
        ("Some", [part]) => data(part.value),
        ("", parts) if parts.iter().all(|part| part.key.is_none()) => {
            parts.iter().map(|part| data(part.value)).collect()
        }
        (head, parts) => {
            let fields = parts.iter().enumerate();
            let fields = fields.map(|(at, part)| (part.name(at), data(part.value)));
            let name = (!head.is_empty()).then(|| (NAME.to_owned(), Value::from(head)));
            object_of(name.into_iter().chain(fields))
        }
    }
}

/// Parses `Debug` text as [`data`] does, but returns a set as `{"#set": elements}`, a map as `{"#map": pairs}`, and an
/// integer beyond 64 bits as `{"#bigint": digits}`.
pub fn typed(text: &str) -> Value {
    use serde_json::json;
    let text = text.trim();
    let Some(group) = Group::read(text) else {
        let is_integer = text.parse::<i128>().is_ok() || text.parse::<u128>().is_ok();
        return match data(text) {
            Value::String(_) if is_integer && !text.starts_with(['0', '+']) => {
                json!({ "#bigint": text })
            }
            scalar => scalar,
        };
    };
    let values = group.parts.iter().map(|part| typed(part.value));
    let has_keys = group.parts.iter().any(|part| part.key.is_some());
    match (group.head, &group.parts[..]) {
        ("Some", [part]) => typed(part.value),
        ("", _) if !has_keys && group.open == b'{' => json!({ "#set": Value::from_iter(values) }),
        ("", _) if !has_keys => values.collect(),
        ("", parts) if group.is_keyed() => {
            let keys = parts.iter().filter_map(|part| part.key).map(typed);
            json!({ "#map": Vec::from_iter(keys.zip(values)) })
        }
        (head, parts) => {
            let names = parts
                .iter()
                .enumerate()
                .map(|(index, part)| part.name(index));
            let name = (!head.is_empty()).then(|| (NAME.to_owned(), Value::from(head)));
            object_of(name.into_iter().chain(names.zip(values)))
        }
    }
}

/// Returns the path of each compound value in `Debug` text, as [`data`] names it, and whether that value is a set or a
/// map.
pub fn groups(text: &str) -> Vec<(Vec<String>, bool)> {
    let (mut groups, mut pending) = (Vec::new(), vec![(Vec::new(), text.trim())]);
    while let Some((path, text)) = pending.pop() {
        let Some(group) = Group::read(text) else {
            continue;
        };
        if let ("Some", [part]) = (group.head, &group.parts[..]) {
            pending.push((path, part.value));
            continue;
        }
        for (at, part) in group.parts.iter().enumerate() {
            if part.value.ends_with([')', ']', '}']) {
                pending.push(([&path[..], &[part.name(at)]].concat(), part.value));
            }
        }
        groups.push((path, group.open == b'{' && group.head.is_empty()));
    }
    groups
}

/// Sorts the items of each set and map in `Debug` text on one line, and changes nothing else. Passes the length and the
/// text of each set with several elements to `visit`.
pub fn sort_sets(text: &str, visit: &mut dyn FnMut(usize, &str)) -> String {
    let mut sorted = text.to_owned();
    // For each open bracket: the offsets of it and of its commas, and whether its items have keys.
    let mut open: Vec<(Vec<usize>, bool)> = Vec::new();
    for (at, mark) in marks(text) {
        match (mark, open.last_mut()) {
            _ if is_open(mark) => open.push((vec![at], false)),
            (_, None) => {}
            (b',', Some((bounds, _))) => bounds.push(at),
            (b':', Some((_, has_keys))) => *has_keys = true,
            (_, Some((bounds, has_keys))) => {
                bounds.push(at);
                let inside = bounds[0] + 1..at;
                // A struct has a space after its brace.
                if mark == b'}' && bounds.len() > 2 && !text[inside.clone()].starts_with(' ') {
                    let items = bounds.windows(2).map(|it| sorted[it[0] + 1..it[1]].trim());
                    // Shorter items come first, so that numbers keep the order of a `BTreeSet`.
                    let items = sorted_by_key(items, |item| (item.len(), *item)).join(", ");
                    if !*has_keys {
                        visit(bounds.len() - 1, &items);
                    }
                    // A custom format may have other separators, and the offsets must stay valid.
                    if items.len() == inside.len() {
                        sorted.replace_range(inside, &items);
                    }
                }
                open.pop();
            }
        }
    }
    sorted
}

/// Unescapes a string or character literal.
pub(crate) fn unquoted(text: &str) -> Option<String> {
    let within = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
    let (mut chars, mut plain) = (within('"').or_else(|| within('\''))?.chars(), String::new());
    while let Some(char) = chars.next() {
        plain.push(match char {
            '\\' => match chars.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                '0' => '\0',
                'u' => {
                    let digits: String = chars
                        .by_ref()
                        .skip(1)
                        .take_while(|digit| *digit != '}')
                        .collect();
                    char::from_u32(u32::from_str_radix(&digits, 16).ok()?)?
                }
                escaped => escaped,
            },
            _ => char,
        });
    }
    Some(plain)
}

fn scalar(text: &str) -> Value {
    match text {
        "None" => Value::Null,
        "true" => true.into(),
        "false" => false.into(),
        _ => match text.parse::<i64>() {
            Ok(number) if number.to_string() == text => number.into(),
            _ => flat(text).into(),
        },
    }
}

/// Converts alternate `Debug` text to one line.
fn flat(text: &str) -> String {
    let text = text.trim();
    let Some(group) = Group::read(text) else {
        return text.lines().map(str::trim).collect::<Vec<_>>().join(" ");
    };
    let part = |part: &Part<'_>| match part.key {
        Some(key) => format!("{}: {}", flat(key), flat(part.value)),
        None => flat(part.value),
    };
    let parts = group.parts.iter().map(part).collect::<Vec<_>>().join(", ");
    match (group.open, group.head) {
        (b'(', head) => format!("{head}({parts})"),
        (b'[', head) => format!("{head}[{parts}]"),
        (_, "") => format!("{{{parts}}}"),
        (_, head) => format!("{head} {{{parts}}}"),
    }
}

/// Maximum nesting of brackets. Deeper text is not taken apart, because each level takes stack.
const MAX_DEPTH: usize = 256;

/// A compound value in `Debug` text: `head { a: 1 }`, `head(1, 2)`, `[1, 2]` or `{1, 2}`.
pub(crate) struct Group<'a> {
    pub(crate) head: &'a str,
    pub(crate) open: u8,
    pub(crate) parts: Vec<Part<'a>>,
}

pub(crate) struct Part<'a> {
    /// The field name or map key.
    pub(crate) key: Option<&'a str>,
    pub(crate) value: &'a str,
}

impl<'a> Group<'a> {
    pub(crate) fn is_keyed(&self) -> bool {
        self.open == b'{' && self.parts.iter().all(|part| part.key.is_some())
    }

    /// Returns whether this is a map whose values are all `()`.
    fn is_set_of_keys(&self) -> bool {
        let is_alone = |part: &Part<'_>| part.key.is_some() && part.value == "()";
        self.head.is_empty() && !self.parts.is_empty() && self.parts.iter().all(is_alone)
    }

    /// Splits the `Debug` text of a compound value into its parts. Returns `None` for a scalar or a custom format.
    pub(crate) fn read(text: &'a str) -> Option<Self> {
        let mut marks = marks(text);
        let (begin, open) = marks.next().filter(|(_, mark)| is_open(*mark))?;
        let mut depth = 1;
        let mut parts = Vec::new();
        let (mut from, mut colon) = (begin + 1, None);
        for (at, mark) in marks {
            match mark {
                _ if is_open(mark) && depth == MAX_DEPTH => return None,
                _ if is_open(mark) => depth += 1,
                b')' | b']' | b'}' => depth -= 1,
                _ if depth > 1 => {}
                b':' => colon = colon.or(Some(at)),
                b',' => {
                    parts.push(Part::new(text, from, colon.take(), at));
                    from = at + 1;
                }
                _ => {}
            }
            if depth == 0 {
                if !text[from..at].trim().is_empty() {
                    parts.push(Part::new(text, from, colon, at));
                }
                let head = text[..begin].trim_end();
                return (at + 1 == text.len()).then_some(Group { head, open, parts });
            }
        }
        None
    }
}

impl<'a> Part<'a> {
    /// Returns the field name or map key of this part, or its position if it has neither.
    fn name(&self, position: usize) -> String {
        let key = self
            .key
            .map(|key| unquoted(key).unwrap_or_else(|| flat(key)));
        key.unwrap_or_else(|| position.to_string())
    }

    fn new(text: &'a str, from: usize, colon: Option<usize>, to: usize) -> Self {
        Part {
            key: colon.map(|colon| text[from..colon].trim()),
            value: text[colon.map_or(from, |colon| colon + 1)..to].trim(),
        }
    }
}

fn is_open(mark: u8) -> bool {
    matches!(mark, b'(' | b'[' | b'{')
}

/// Returns the brackets, commas and `: ` separators outside literals, with their offsets.
fn marks(text: &str) -> impl Iterator<Item = (usize, u8)> {
    let bytes = text.as_bytes();
    let mut at = 0;
    std::iter::from_fn(move || {
        while let Some(byte) = bytes.get(at).copied() {
            let here = at;
            at += match byte {
                b'"' => quoted(&bytes[at..]),
                b'\'' => character(&text[at..]),
                _ => 1,
            };
            let is_mark = match byte {
                b':' => bytes.get(at) == Some(&b' '),
                byte => b"()[]{},".contains(&byte),
            };
            if is_mark {
                return Some((here, byte));
            }
        }
        None
    })
}

/// Returns the length of a string literal, including its quotes.
fn quoted(bytes: &[u8]) -> usize {
    let mut at = 1;
    while let Some(byte) = bytes.get(at) {
        at += match byte {
            b'"' => return at + 1,
            b'\\' => 2,
            _ => 1,
        };
    }
    bytes.len()
}

/// Returns the length of a character literal, or 1 for a lone apostrophe.
fn character(text: &str) -> usize {
    let mut chars = text.char_indices().skip(1);
    let first = chars.next().map(|(_, first)| first);
    let mut rest = chars.skip(usize::from(first == Some('\\')));
    let end = rest.find(|(_, char)| *char == '\'' || first != Some('\\'));
    match end {
        Some((at, '\'')) => at + 1,
        _ => 1,
    }
}

#[cfg(test)]
mod fuzz;
