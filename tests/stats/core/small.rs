//! The small ids of the models behave as the text keys that they stand for.

use concord_stats::Stat;
use concord_stats::disk::Disk;
use concord_stats::replay::State;
use concord_stats::space::{Format, Isolation, Layout, Small, Space as _};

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

#[test]
fn renamed_node_equals_one_that_was_opened_with_that_name() {
    let open = |node| State::<Small>::new(node, Layout::Documented, Disk::default(), true);
    let mut renamed = open(0);
    renamed.rename(1);
    assert_eq!(renamed, open(1));
}
