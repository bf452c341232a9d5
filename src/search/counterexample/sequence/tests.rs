use serde_json::{Value, json};

use super::{Explanation, Sequence, Step};
use crate::readable::escape;

/// A bounding box: left, top, right and bottom.
type Bounds = [i64; 4];

/// Returns a diagram with delayed, lost and self-addressed messages, several in a step, and labels and values of any
/// length. Also returns the number of characters of its messages.
fn random_diagram(draw: &mut impl FnMut(usize) -> usize) -> (String, usize) {
    const KINDS: [&str; 8] = [
        "message", "repeated", "lost", "damaged", "answer", "write", "crash", "local",
    ];
    let names =
        Vec::from_iter((0..=draw(5)).map(|at| format!("{at}{}", "n".repeat(draw(3) * draw(20)))));
    let mut steps = Vec::new();
    let mut characters = 0;
    for row in 0..draw(25) {
        let mut marks = Vec::new();
        for _ in 0..draw(4) {
            let kind = draw(KINDS.len());
            let mut mark = json!({"kind": KINDS[kind], "lane": names[draw(names.len())]});
            if kind < 5 {
                mark["from"] = json!(names[draw(names.len())]);
                let length = 1 + draw(3) * draw(25);
                mark["text"] = json!(["ä", "é", "漢"][draw(3)].repeat(length));
                mark["sent"] = json!((draw(3) > 0).then(|| draw(row + 3)));
                characters += length;
            }
            marks.push(mark);
        }
        steps.push(json!({"change": {}, "marks": marks}));
    }
    let lanes = Vec::from_iter(names.iter().map(|name| json!({"name": name, "runs": true})));
    let views = (0..=steps.len()).map(|_| {
        Vec::from_iter(
            names
                .iter()
                .map(|name| (name, "v".repeat(1 + draw(2) * draw(40)))),
        )
    });
    let views = Vec::from_iter(views);
    let explanation = json!({"lanes": lanes, "start": {}, "steps": steps, "views": views});
    let explanation: Explanation = serde_json::from_value(explanation).unwrap();
    let step = Step {
        action: Value::Null,
        text: "step ".repeat(1 + draw(30)),
        state: String::new(),
    };
    (
        Sequence::new(&vec![step; steps.len()], &explanation).to_svg(),
        characters,
    )
}

/// The bounding boxes of the parts of an SVG.
#[derive(Default)]
struct Parts {
    labels: Vec<Bounds>,
    /// The boxes of the values, which cover their lanes.
    reads: Vec<Bounds>,
    lanes: Vec<Bounds>,
    /// The arrows and symbols.
    shapes: Vec<Bounds>,
}

fn measure(svg: &str) -> Parts {
    let mut parts = Parts::default();
    let Parts {
        labels,
        reads,
        lanes,
        shapes,
    } = &mut parts;
    let (_, body) = svg.split_once("</defs>").unwrap();
    for tag in body.split('<').filter(|tag| tag.contains(" class='")) {
        let numbers = |name: &str| {
            let (_, rest) = tag.split_once(&format!(" {name}='")).unwrap();
            let digits = rest
                .split('\'')
                .next()
                .unwrap()
                .split(|it: char| !it.is_ascii_digit());
            Vec::from_iter(digits.filter_map(|it| it.parse::<i64>().ok()))
        };
        let get = |name| numbers(name)[0];
        let around = |x, y, radius| [x - radius, y - radius, x + radius, y + radius];
        let segments = |points: &[i64]| {
            let ends = points.windows(4).step_by(2);
            Vec::from_iter(ends.map(|it| {
                let (x, y) = (it[0].min(it[2]), it[1].min(it[3]));
                [x - 1, y - 1, it[0].max(it[2]) + 1, it[1].max(it[3]) + 1]
            }))
        };
        match tag.split(' ').next().unwrap() {
            "text" if tag.contains("class='value'") => {
                let [left, top, right, bottom] = reads[reads.len() - 1];
                assert!(
                    left < get("x") && get("x") + get("textLength") < right,
                    "{tag}"
                );
                assert!(top < get("y") - 11 && get("y") + 3 < bottom, "{tag}");
            }
            "text" => {
                labels.push([
                    get("x"),
                    get("y") - 11,
                    get("x") + get("textLength"),
                    get("y") + 3,
                ]);
            }
            "polyline" => {
                let points = numbers("points");
                shapes.extend(segments(&points));
                shapes.push(around(
                    points[points.len() - 2],
                    points[points.len() - 1],
                    10,
                ));
            }
            "line" => lanes.extend(segments(&["x1", "y1", "x2", "y2"].map(get))),
            "path" => shapes.extend(segments(&numbers("d"))),
            "circle" => shapes.push(around(get("cx"), get("cy"), get("r"))),
            "rect" => {
                let list = if tag.contains("class='read'") {
                    &mut *reads
                } else {
                    &mut *shapes
                };
                list.push([
                    get("x"),
                    get("y"),
                    get("x") + get("width"),
                    get("y") + get("height"),
                ]);
            }
            other => assert_eq!(other, "g"),
        }
    }
    parts
}

#[test]
fn labels_and_values_are_whole_and_overlap_nothing() {
    let seed = fuzzer::seed();
    println!("seed {seed}");
    let mut state = seed;
    let mut draw = |below: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as usize % below
    };
    for _ in 0..fuzzer::sized(100, 400) {
        let (svg, expected) = random_diagram(&mut draw);
        assert_eq!(svg.matches(['ä', 'é', '漢']).count(), expected, "{svg}");
        let (_, size) = svg.split_once("viewBox='0 0 ").unwrap();
        let size = size.split([' ', '\'']).take(2);
        let size = Vec::from_iter(size.map(|it| it.parse::<i64>().unwrap()));
        let parts = measure(&svg);
        let all = [&parts.labels[..], &parts.reads].concat();
        for (at, label) in all.iter().enumerate() {
            assert!(
                label[2] <= size[0] && label[3] <= size[1],
                "{label:?} in\n{svg}"
            );
            let lanes = parts.lanes.iter().filter(|_| at < parts.labels.len());
            for other in all[..at].iter().chain(&parts.shapes).chain(lanes) {
                let is_apart =
                    |axis: usize| label[axis + 2] <= other[axis] || other[axis + 2] <= label[axis];
                assert!(
                    is_apart(0) || is_apart(1),
                    "{label:?} overlaps {other:?} in\n{svg}"
                );
            }
        }
    }
}

/// Returns the texts of an SVG that have a class.
fn texts<'a>(svg: &'a str, class: &str) -> Vec<&'a str> {
    let tags = svg
        .split('<')
        .filter(|tag| tag.starts_with(&format!("text class='{class}'")));
    tags.map(|tag| tag.split_once('>').unwrap().1).collect()
}

#[test]
fn diagrams_show_whole_messages_and_the_first_changed_and_last_values() {
    let message = json!({"entries": Vec::from_iter(100..140), "type": "append"}).to_string();
    let mark = json!({"kind": "message", "lane": "b", "from": "a", "text": message});
    let views = |b: &str| json!([["a", "7"], ["b", b], ["observer", "9"]]);
    let explanation = json!({
        "lanes": [{"name": "a", "runs": true}, {"name": "b", "runs": true}],
        "start": {},
        "steps": [{"change": {}, "marks": [mark]}, {"change": {}, "marks": []}, {"change": {}, "marks": []}],
        "views": [views("0"), views("1"), views("1"), views("2")],
    });
    let explanation: Explanation = serde_json::from_value(explanation).unwrap();
    let steps = [&message, "wait", "add"].map(|text| Step {
        action: Value::Null,
        text: text.to_owned(),
        state: String::new(),
    });
    let sequence = Sequence::new(&steps, &explanation);

    let svg = sequence.to_svg();
    assert_eq!(texts(&svg, "sent"), ["append m1"]);
    let definition = format!("m1 = {}", escape::xml(&message));
    assert_eq!(texts(&svg, "definition").concat(), definition);
    let without_lane = "observer reads 9";
    assert_eq!(
        texts(&svg, "value"),
        [without_lane, without_lane, "7", "0", "1", "7", "2"]
    );

    let mermaid = sequence.to_mermaid();
    assert!(
        mermaid.contains("m1 = ") && mermaid.contains(",139]"),
        "{mermaid}"
    );
    assert!(!svg.contains('…') && !mermaid.contains('…'), "{mermaid}");
    let reads = mermaid
        .lines()
        .filter_map(|line| line.strip_prefix("  Note over p1: reads "));
    assert_eq!(Vec::from_iter(reads), ["0", "1", "2"]);
}
