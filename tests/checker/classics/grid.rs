//! A walk to the right and up on a square grid. It has many levels with few states each, which gives breadth-first
//! search the least parallelism.

use concord_search::model::{self, Bounds, Checkable, Claim, safety};
use serde::{Deserialize, Serialize};
use stateright::{Model, Property};

#[derive(Clone, Debug)]
pub struct Grid {
    /// The number of points along each side.
    pub side: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Point {
    x: u32,
    y: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Right,
    Up,
}

impl Model for Grid {
    type State = Point;
    type Action = Action;

    fn init_states(&self) -> Vec<Point> {
        vec![Point { x: 0, y: 0 }]
    }

    fn actions(&self, _: &Point, actions: &mut Vec<Action>) {
        actions.extend([Action::Right, Action::Up]);
    }

    fn next_state(&self, point: &Point, action: Action) -> Option<Point> {
        Some(match action {
            Action::Right => Point {
                x: point.x + 1,
                ..*point
            },
            Action::Up => Point {
                y: point.y + 1,
                ..*point
            },
        })
    }

    fn within_boundary(&self, point: &Point) -> bool {
        point.x < self.side && point.y < self.side
    }

    fn properties(&self) -> Vec<Property<Self>> {
        safety(&self.claims())
    }
}

impl Checkable for Grid {
    fn bounds(&self) -> Bounds {
        model::bounds([("side", self.side)])
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["right", "up"]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Right => "right",
            Action::Up => "up",
        }
    }

    fn instance_of(&self, _: &Action) -> u64 {
        0
    }

    fn describe(&self, action: &Action) -> String {
        self.kind_of(action).to_owned()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        vec![
            Claim::always("on_the_grid", Grid::within_boundary),
            Claim::sometimes("far_corner", |grid: &Grid, point: &Point| {
                point.x + 1 == grid.side && point.y + 1 == grid.side
            }),
        ]
    }
}
