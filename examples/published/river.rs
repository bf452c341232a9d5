//! Two missionaries and two cannibals cross a river. The field names match those of the ITF trace, so no mapping is
//! needed.

use std::collections::{BTreeMap, BTreeSet};

use concord::stateright::Model;

type People = BTreeSet<&'static str>;

pub(crate) struct River;

#[derive(Clone, Debug, Hash, PartialEq)]
pub(crate) struct State {
    bank_of_boat: char,
    who_is_on_bank: BTreeMap<char, People>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Cross(People);

fn is_safe(people: &People) -> bool {
    let missionaries = people.iter().filter(|name| name.starts_with('m')).count();
    missionaries == 0 || 2 * missionaries >= people.len()
}

impl Model for River {
    type State = State;
    type Action = Cross;

    fn init_states(&self) -> Vec<State> {
        let all = [
            "c1_OF_PERSON",
            "c2_OF_PERSON",
            "m1_OF_PERSON",
            "m2_OF_PERSON",
        ];
        vec![State {
            bank_of_boat: 'E',
            who_is_on_bank: [('E', all.into()), ('W', People::new())].into(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Cross>) {
        let here = &state.who_is_on_bank[&state.bank_of_boat];
        for one in here {
            actions.extend(here.range(*one..).map(|other| Cross([*one, *other].into())));
        }
    }

    fn next_state(&self, state: &State, Cross(boat): Cross) -> Option<State> {
        let (from, banks) = (state.bank_of_boat, &state.who_is_on_bank);
        let to = if from == 'E' { 'W' } else { 'E' };
        let banks = BTreeMap::from([(from, &banks[&from] - &boat), (to, &banks[&to] | &boat)]);
        banks.values().all(is_safe).then_some(State {
            bank_of_boat: to,
            who_is_on_bank: banks,
        })
    }
}
