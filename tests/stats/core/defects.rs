//! Tests upstream's defects (spec 8) that need a longer trace than those in `references.rs`.

use super::notation::{conforms, conforms_in};

/// Covers defect T-1 of the specification.
#[test]
fn shipped_keys_are_never_found() {
    conforms_in(
        "shipped",
        r#"
        a start crdt=true -> null
        a like tweet=t1 user=u1 -> 1
        a likes_count tweet=t1 -> 0
        a tweet_stats tweet=t1 -> {"likes":0,"replies":0,"retweets":0,"views":0}
        a like tweet=t1 user=u1 -> 0
        a reply root=t1 parent=t1 id=r -> null
        a view tweet=t1 -> null
        a retweet tweet=t1 author=w by=u1 -> t1
        a entries -> [["/crdt/a/LIKES/INCR/t1","0000000000000001",1],["/crdt/a/REPLY/REPLIESCOUNT/t1","0000000000000001",2],["/crdt/a/TWEETS/RETWEETSCOUNT/t1","0000000000000001",4],["/crdt/a/TWEETS/VIEWS/t1","0000000000000001",3]]
        "#,
    );
}

/// Covers defect T-3 of the specification.
#[test]
fn before_resynchronisation_a_new_like_is_invisible() {
    conforms(
        r#"
        a start crdt=true -> null
        b start crdt=true -> null
        a like tweet=t user=u1 -> 1
        a like tweet=t user=u2 -> 2
        a like tweet=t user=u3 -> 3
        b sync source=a -> 3
        a crash -> null
        a lose_data -> null
        a start crdt=true -> null
        a like tweet=t user=u4 -> 1
        b sync source=a -> 0
        b likes_count tweet=t -> 3
        a sync source=b -> 2
        a like tweet=t user=u5 -> 2
        b sync source=a -> 1
        b likes_count tweet=t -> 2
        b entries -> [["/crdt/t/likes/a","0000000000000002",4]]
        "#,
    );
}

/// Covers defect T-4 of the specification.
#[test]
fn reordered_puts_undercount() {
    conforms(
        "a start crdt=true -> null
         a like tweet=t user=u1 defer=x -> 1
         a like tweet=t user=u2 defer=y -> 2
         a likes_count tweet=t -> 0
         a flush token=y -> null
         a likes_count tweet=t -> 2
         a flush token=x -> null
         a likes_count tweet=t -> 1
         a like tweet=t user=u3 -> 3
         a likes_count tweet=t -> 3",
    );
}

/// Covers defect T-6 of the specification.
#[test]
fn retweets_are_counted_in_the_reference() {
    conforms(
        "a start crdt=true -> null
         a retweet tweet=t author=w by=u1 -> t
         a retweet tweet=t author=w by=u2 -> t
         a retweets_count tweet=t -> 2
         a retweets_count tweet=u1 -> 0",
    );
}

/// Covers defect T-7 of the specification.
#[test]
fn repeated_actions_are_counted_twice() {
    conforms(
        r#"
        a start crdt=true -> null
        a retweet tweet=t author=w by=u -> t
        a retweet tweet=t author=w by=u -> t
        a reply root=t parent=t id=r -> null
        a reply root=t parent=t id=r -> null
        a view tweet=t -> null
        a view tweet=t -> null
        a tweet_stats tweet=t -> {"likes":0,"replies":2,"retweets":2,"views":2}
        "#,
    );
}
