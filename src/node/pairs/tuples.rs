//! Enumerates the tuples of one local state for each node in which every two are paired.

use fixedbitset::FixedBitSet;

use super::Unproved;
use super::invariant::{Relation, common};
use super::pause::Pause;
use super::system::Fact;

/// Local states of one node that a property cannot tell apart.
pub(super) struct Class {
    /// Any of the members.
    pub(super) state: Fact,
    members: FixedBitSet,
    /// The facts that are paired with some member.
    row: FixedBitSet,
}

/// Returns whether the enumeration ends at this tuple.
type Visit<'a, 'c> = dyn FnMut(&[&'c Class]) -> Result<bool, Unproved> + 'a;

impl Class {
    pub(super) fn new(members: &[Fact], pairs: &Relation) -> Self {
        let mut row = FixedBitSet::new();
        (members.iter()).for_each(|member| row.union_with(pairs.row(*member)));
        Class {
            state: members[0],
            members: members.iter().copied().collect(),
            row,
        }
    }
}

/// Returns whether `visit` accepts a tuple of one class for each node. It gets at least those whose members have a tuple.
pub(super) fn any<'c>(
    classes: &'c [Vec<Class>],
    pause: &Pause,
    visit: &mut Visit<'_, 'c>,
) -> Result<bool, Unproved> {
    let mut candidates = FixedBitSet::new();
    (classes.iter().flatten()).for_each(|class| candidates.union_with(&class.members));
    extend(classes, &mut Vec::new(), &candidates, pause, visit)
}

/// Returns whether `visit` accepts a tuple of the members of these classes.
pub(super) fn any_of_members(
    classes: &[&Class],
    pairs: &Relation,
    pause: &Pause,
    visit: &mut dyn FnMut(&[Fact]) -> Result<bool, Unproved>,
) -> Result<bool, Unproved> {
    let singletons = |class: &&Class| {
        let members = class.members.ones();
        Vec::from_iter(members.map(|state| Class::new(&[state], pairs)))
    };
    any(
        &Vec::from_iter(classes.iter().map(singletons)),
        pause,
        &mut |tuple| visit(&Vec::from_iter(tuple.iter().map(|class| class.state))),
    )
}

fn extend<'c>(
    classes: &'c [Vec<Class>],
    chosen: &mut Vec<&'c Class>,
    candidates: &FixedBitSet,
    pause: &Pause,
    visit: &mut Visit<'_, 'c>,
) -> Result<bool, Unproved> {
    pause.point()?;
    let Some(options) = classes.get(chosen.len()) else {
        return visit(chosen);
    };
    for class in options
        .iter()
        .filter(|it| !it.members.is_disjoint(candidates))
    {
        chosen.push(class);
        if extend(
            classes,
            chosen,
            &common(candidates, &class.row),
            pause,
            visit,
        )? {
            return Ok(true);
        }
        chosen.pop();
    }
    Ok(false)
}
