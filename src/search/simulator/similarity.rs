//! Compares the text of a saved step with those of the current code, in which names may have changed.

/// The maximum number of compared words of a text.
const MAX_WORDS: usize = 64;
const EQUAL: u64 = 1_000;

/// Returns a score that grows with the longest common subsequence of two texts' words, and is highest for equal texts.
#[must_use]
pub fn similarity(one: &str, other: &str) -> u64 {
    if one == other {
        return EQUAL;
    }
    let one = words(one);
    let other = words(other);
    let mut lengths = [0; MAX_WORDS + 1];
    for word in &one {
        let previous = lengths;
        for (index, other) in other.iter().enumerate() {
            let matched = previous[index] + u64::from(word == other);
            lengths[index + 1] = matched.max(previous[index + 1]).max(lengths[index]);
        }
    }
    2 * EQUAL * lengths[other.len()] / (one.len() + other.len() + 1) as u64
}

fn words(text: &str) -> Vec<&str> {
    let words = text.split(|char: char| !char.is_alphanumeric() && char != '_');
    words
        .filter(|word| !word.is_empty())
        .take(MAX_WORDS)
        .collect()
}

/// Returns the index of the text that is most similar to `wanted`. `choice` selects among equally similar ones.
pub(super) fn most_similar(
    wanted: &str,
    choice: u32,
    count: usize,
    text: &dyn Fn(usize) -> String,
) -> Option<usize> {
    let scores = Vec::from_iter((0..count).map(|index| similarity(wanted, &text(index))));
    let max = *scores.iter().max()?;
    let mut tied = (0..count).filter(|index| scores[*index] == max);
    let position = choice as usize % tied.clone().count();
    tied.nth(position)
}
