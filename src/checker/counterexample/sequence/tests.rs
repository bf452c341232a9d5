use serde_json::{Value, json};

use super::{Explanation, Sequence, Step};

/// A bounding box: left, top, right and bottom.
type Bounds = [i64; 4];

/// Returns a diagram with delayed, lost and self-addressed messages, several in a step, and labels of any length.
fn random_diagram(draw: &mut impl FnMut(usize) -> usize) -> (String, usize) {
    const KINDS: [&str; 8] = [
        "message", "repeated", "lost", "damaged", "answer", "write", "crash", "local",
    ];
    let names =
        Vec::from_iter((0..=draw(5)).map(|at| format!("{at}{}", "n".repeat(draw(3) * draw(20)))));
    let (mut steps, mut labels) = (Vec::new(), names.len());
    for row in 0..draw(25) {
        let mut marks = Vec::new();
        for _ in 0..draw(4) {
            let kind = draw(KINDS.len());
            let mut mark = json!({"kind": KINDS[kind], "lane": names[draw(names.len())]});
            if kind < 5 {
                mark["from"] = json!(names[draw(names.len())]);
                mark["text"] = json!(["m", "é", "漢"][draw(3)].repeat(1 + draw(3) * draw(25)));
                mark["sent"] = json!((draw(3) > 0).then(|| draw(row + 3)));
                labels += 1;
            }
            marks.push(mark);
        }
        steps.push(json!({"change": {}, "marks": marks}));
    }
    let lanes = Vec::from_iter(names.iter().map(|name| json!({"name": name, "runs": true})));
    let explanation = json!({"lanes": lanes, "start": {}, "steps": steps});
    let explanation: Explanation = serde_json::from_value(explanation).unwrap();
    let step = Step {
        action: Value::Null,
        text: "step".to_owned(),
        state: String::new(),
    };
    (
        Sequence::new(&vec![step; steps.len()], &explanation).to_svg(),
        labels,
    )
}

/// Returns the bounding boxes of the labels in an SVG, and those of all lines, arrowheads, symbols and step texts.
fn measure(svg: &str) -> (Vec<Bounds>, Vec<Bounds>) {
    let (mut labels, mut shapes) = (Vec::new(), Vec::new());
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
            "text" if tag.contains("textLength") => {
                labels.push([
                    get("x"),
                    get("y") - 11,
                    get("x") + get("textLength"),
                    get("y") + 3,
                ]);
            }
            "text" => shapes.push([get("x"), get("y") - 13, i64::MAX, get("y") + 4]),
            "polyline" => {
                let points = numbers("points");
                shapes.extend(segments(&points));
                shapes.push(around(
                    points[points.len() - 2],
                    points[points.len() - 1],
                    10,
                ));
            }
            "line" => shapes.extend(segments(&["x1", "y1", "x2", "y2"].map(get))),
            "path" => shapes.extend(segments(&numbers("d"))),
            "circle" => shapes.push(around(get("cx"), get("cy"), get("r"))),
            "rect" => shapes.push([
                get("x"),
                get("y"),
                get("x") + get("width"),
                get("y") + get("height"),
            ]),
            other => assert_eq!(other, "g"),
        }
    }
    (labels, shapes)
}

#[test]
fn diagram_labels_do_not_overlap() {
    let seed = fuzzer::seed();
    println!("seed {seed}");
    let mut state = seed;
    let mut draw = |below: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as usize % below
    };
    for _ in 0..fuzzer::soak(200, 20_000) {
        let (svg, expected) = random_diagram(&mut draw);
        let (labels, shapes) = measure(&svg);
        assert_eq!(labels.len(), expected, "{svg}");
        for (at, label) in labels.iter().enumerate() {
            for other in labels[..at].iter().chain(&shapes) {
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

#[test]
fn labels_with_a_long_common_prefix_show_their_difference() {
    let text = |term| format!("Append {{ entries: [1, 2, 3, 4, 5, 6, 7, 8], term: {term} }}");
    let mark = |term| json!({"kind": "message", "lane": "b", "from": "a", "text": text(term)});
    let explanation = json!({
        "lanes": [{"name": "a", "runs": true}, {"name": "b", "runs": true}],
        "start": {},
        "steps": [{"change": {}, "marks": [mark(1), mark(2)]}],
    });
    let explanation: Explanation = serde_json::from_value(explanation).unwrap();
    let steps = [Step {
        action: Value::Null,
        text: "step".to_owned(),
        state: String::new(),
    }];
    let svg = Sequence::new(&steps, &explanation).to_svg();
    for term in [1, 2] {
        assert!(
            svg.contains(&format!(">Append {{ e…8], term: {term} }}<")),
            "{svg}"
        );
    }
}
