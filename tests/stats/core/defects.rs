//! Tests the reference's behavior for each defect of spec 8 that a trace can show.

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

/// Covers defect T-2 of the specification.
#[test]
fn failed_read_returns_zero() {
    conforms(
        "a start crdt=true -> null
         a like tweet=t1 user=u1 -> 1
         a like tweet=t1 user=u2 -> 2
         a like tweet=t1 user=u3 -> 3
         a likes_count tweet=t1 fault=read -> 0
         a aggregate tweet=t1 stat=likes fault=read -> 0
         a like tweet=t1 user=u1 fault=read -> 0
         a likes_count tweet=t1 -> 3",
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

/// Covers defect T-5 of the specification.
#[test]
fn a_store_without_entries_hides_local_counts() {
    conforms(
        "a start crdt=false -> null
         a view tweet=t -> null
         a view tweet=t -> null
         a views_count tweet=t -> 2
         a crash -> null
         a start crdt=true -> null
         a views_count tweet=t -> 0
         a view tweet=t -> null
         a views_count tweet=t -> 3",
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

/// Covers defect T-8 of the specification.
#[test]
fn a_like_returns_a_local_or_an_aggregated_number() {
    conforms(
        "a start crdt=true -> null
         b start crdt=true -> null
         b like tweet=t user=u9 -> 1
         a like tweet=t user=u1 -> 1
         a like tweet=t user=u2 -> 2
         a sync source=b -> 1
         a like tweet=t user=u2 -> 3
         a like tweet=t user=u3 -> 3
         a likes_count tweet=t -> 4",
    );
}

/// Covers defect T-9 of the specification.
#[test]
fn delete_reply_trusts_the_given_parent() {
    conforms(
        r#"
        a start crdt=true -> null
        a reply root=t parent=t id=r -> null
        a delete_reply root=t parent=other id=r -> null
        a replies_count tweet=t -> 1
        a replies_count tweet=other -> 0
        a entries -> [["/crdt/other/replies/a","0000000000000000",2],["/crdt/t/replies/a","0000000000000001",1]]
        "#,
    );
}

/// Covers defect T-10 of the specification.
#[test]
fn own_retweet_cannot_be_undone_by_its_id() {
    conforms(
        "a start crdt=true -> null
         a retweet tweet=t author=u by=u -> RT:t
         a unretweet tweet=t by=u ! not_found
         a unretweet tweet=RT:t by=u -> null
         a retweets_count tweet=t -> 1",
    );
}

/// Covers defect T-13 of the specification.
#[test]
fn a_put_that_fails_after_the_commit_cannot_be_retried() {
    conforms(
        "a start crdt=true -> null
         a like tweet=t user=u1 fault=write ! write_failed
         a like tweet=t user=u1 -> 0
         a like tweet=t user=u2 -> 2
         a likes_count tweet=t -> 2",
    );
}

/// Covers defect T-18 of the specification.
#[test]
fn nested_ids_leak_into_counts() {
    conforms(
        "a start crdt=true -> null
         a like tweet=t1 user=u -> 1
         a put tweet=t1/likes/x stat=views value=5 -> null
         a likes_count tweet=t1 -> 6
         a aggregate tweet=t1/likes/x stat=views -> 5
         a aggregate tweet=t1/likes/x stat=likes -> 0",
    );
}
