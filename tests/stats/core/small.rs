//! The small ids of the models behave as the text keys that they stand for.

use std::sync::Arc;

use concord_stats::Stat;
use concord_stats::disk::Disk;
use concord_stats::replay::State;
use concord_stats::space::{Format, Isolation, Layout, Small, Space as _, Text};

#[test]
fn view_finds_its_own_keys_and_nested_ones_only_in_the_documented_layout() {
    let format = |layout| Format {
        layout,
        isolation: Isolation::AnyDepth,
    };
    let (documented, shipped) = (format(Layout::Documented), format(Layout::Shipped));
    let view = Small::view(documented, Stat::Likes, &1);
    let own = Small::key(documented, Stat::Likes, &1, &2);
    let nested = Small::key(documented, Stat::Views, &0x11, &2);
    let unreadable = Small::key(shipped, Stat::Likes, &1, &2);
    let depths = |view| [own, nested, unreadable].map(|key| Small::depth(&view, &key));
    assert_eq!(depths(view), [1, 3, 0]);
    assert_eq!(depths(Small::view(shipped, Stat::Likes, &1)), [0; 3]);
}

/// Returns small ids, each with the text that it stands for: plain and nested ones, and their own retweets.
fn ids() -> Vec<(u8, Arc<str>)> {
    let tweets = [
        (0, "t0"),
        (1, "t1"),
        (12, "t12"),
        (0x11, "t1/likes/1"),
        (0x21, "t1/likes/2"),
    ];
    let mut ids = Vec::new();
    for (small, text) in tweets {
        let text = Arc::from(text);
        ids.push((Small::own_retweet(&small), Text::<u64>::own_retweet(&text)));
        ids.push((small, text));
    }
    ids
}

#[test]
fn small_views_find_the_same_keys_as_text_views() {
    let format = Format {
        layout: Layout::Documented,
        isolation: Isolation::AnyDepth,
    };
    let mut views = Vec::new();
    let mut keys = Vec::new();
    for (small, text) in ids() {
        for stat in Stat::ALL {
            let text_view = Text::<u64>::view(format, stat, &text);
            views.push((Small::view(format, stat, &small), text_view));
            let text_key = Text::<u64>::key(format, stat, &text, &"b".into());
            keys.push((Small::key(format, stat, &small, &1), text_key));
        }
    }
    for (small_view, text_view) in &views {
        for (small_key, text_key) in &keys {
            let expected = Text::<u64>::depth(text_view, text_key);
            let found = Small::depth(small_view, small_key);
            assert_eq!(found, expected, "{text_key} under {text_view}");
        }
    }
}

#[test]
fn renamed_node_equals_one_that_was_opened_with_that_name() {
    let open = |node| State::<Small>::new(node, Layout::Documented, Disk::default(), true);
    let mut renamed = open(0);
    renamed.rename(1);
    assert_eq!(renamed, open(1));
}
