//! Normalization, prefix matching and escaping of store keys, which are slash-separated paths (CTR-1, CTR-4).

/// Returns the normal form of a key (CTR-1): one leading slash, no empty or dot segments, `..` resolved.
///
/// ```
/// use concord_merkle::key::norm;
/// assert_eq!(norm("LIKES//INCR/./t1/"), "/LIKES/INCR/t1");
/// assert_eq!(norm("a/../../b"), "/b");
/// assert_eq!(norm(".."), "/");
/// ```
pub fn norm(key: &str) -> String {
    let mut normal = String::with_capacity(key.len() + 1);
    for segment in key.split('/') {
        match segment {
            "" | "." => {}
            ".." => normal.truncate(normal.rfind('/').unwrap_or(0)),
            _ => {
                normal.push('/');
                normal.push_str(segment);
            }
        }
    }
    if normal.is_empty() {
        normal.push('/');
    }
    normal
}

/// Returns the part of `key` below `prefix`, both in normal form. A query for `prefix` matches `key` if the result is
/// `Some` (CTR-4).
///
/// ```
/// use concord_merkle::key::below;
/// assert_eq!(below("/a", "/a/b/c"), Some("b/c"));
/// assert_eq!(below("/a", "/ab"), None);
/// assert_eq!(below("/a", "/a"), None);
/// assert_eq!(below("/", "/a"), Some("a"));
/// ```
pub fn below<'a>(prefix: &str, key: &'a str) -> Option<&'a str> {
    let rest = match prefix {
        "/" => key.strip_prefix('/')?,
        _ => key.strip_prefix(prefix)?.strip_prefix('/')?,
    };
    (!rest.is_empty()).then_some(rest)
}

/// Returns a lower bound for the keys below `prefix`. All such keys follow it contiguously.
pub fn floor(prefix: &str) -> String {
    match prefix {
        "/" => String::from("/"),
        _ => format!("{prefix}/"),
    }
}

/// Escapes slashes, percent signs and dot segments, so that an id is one path segment (the fix for C-6). Injective;
/// other ids are unchanged.
///
/// ```
/// use concord_merkle::key::escape;
/// assert_eq!(escape("t1"), "t1");
/// assert_eq!(escape("a/b"), "a%2Fb");
/// assert_eq!(escape(".."), "%2E%2E");
/// ```
pub fn escape(id: &str) -> String {
    if matches!(id, "." | "..") {
        return id.replace('.', "%2E");
    }
    id.replace('%', "%25").replace('/', "%2F")
}
