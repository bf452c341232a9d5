"""Finds the cycles of a graph that are strongly fair."""

from collections.abc import Hashable, Iterator
from typing import Generic, NamedTuple, TypeVar

# The edges of each state: a fairness constraint that the edge serves, and its target.
Graph = list[list[tuple[Hashable, int]]]

State = TypeVar("State", bound=Hashable)


class Constraint(NamedTuple):
    """The fairness constraint that a transition serves."""

    action: Hashable
    # The handler's random choices, each sequence of which is a constraint too.
    choices: tuple[int, ...] = ()
    # Whether the action must be taken if it is possible infinitely often.
    is_required: bool = True


class StateGraph(Generic[State]):
    """The states in the order of their discovery, and the fairness constraints of each."""

    def __init__(self) -> None:
        self.states: list[State] = []
        self.edges: Graph = []
        self.enabled: list[set[Hashable]] = []
        self.numbers: dict[State, int] = {}
        # A choice is possible only once its handler runs, so it leaves from a vertex of its own.
        self.choosing: dict[tuple[int, Hashable], int] = {}

    def add_vertex(self) -> int:
        self.edges.append([])
        self.enabled.append(set())
        return len(self.edges) - 1

    def add_state(self, state: State) -> int:
        number = self.numbers.get(state)
        if number is None:
            number = self.numbers[state] = self.add_vertex()
            self.states.append(state)
        return number

    def add_transition(self, source: int, fair: Constraint | None, after: State | None) -> None:
        """Adds a transition. If `after` is None, it is possible but not taken."""
        target = None if after is None else self.add_state(after)
        # Faults are finite, so no cycle has one.
        if fair is None:
            return
        action = fair.action
        if fair.is_required:
            self.enabled[source].add(action)
        if fair.choices:
            key = (source, action)
            if key not in self.choosing:
                self.choosing[key] = self.add_vertex()
                self.edges[source].append((action, self.choosing[key]))
            source = self.choosing[key]
            action = (action, fair.choices)
            self.enabled[source].add(action)
        if target is not None:
            self.edges[source].append((action, target))

    def require(self, state: State, *actions: Hashable) -> None:
        """Makes a cycle through `state` unfair unless it takes the actions."""
        self.enabled[self.numbers[state]].update(actions)

    def recurring_states(self) -> list[State]:
        """Returns the states that some fair execution visits infinitely often."""
        fair = fair_states(self.edges, self.enabled)
        return [state for state, number in self.numbers.items() if number in fair]


def fair_states(graph: Graph, enabled: list[set[Hashable]]) -> set[int]:
    """Returns the states that some fair execution visits infinitely often.

    A component is fair if its edges serve every constraint that its states enable. Otherwise a
    fair cycle in it avoids the states that enable the other constraints. A state that enables
    nothing is fair, because an execution may stay there.
    """
    fair: set[int] = set()
    pending = [set(range(len(graph)))]
    while pending:
        for component in components(graph, pending.pop()):
            served = {
                constraint
                for state in component
                for constraint, target in graph[state]
                if target in component
            }
            rest = {state for state in component if enabled[state] <= served}
            if rest == component:
                fair |= component
            elif rest:
                pending.append(rest)
    return fair


def components(graph: Graph, states: set[int]) -> Iterator[set[int]]:
    """Yields the strongly connected components among `states`, by Kosaraju's algorithm."""
    sources: dict[int, list[int]] = {state: [] for state in states}
    finished = []
    unvisited = set(states)
    while unvisited:
        root = unvisited.pop()
        path = [(root, iter(graph[root]))]
        while path:
            state, edges = path[-1]
            for _, target in edges:
                if target in states:
                    sources[target].append(state)
                if target in unvisited:
                    unvisited.remove(target)
                    path.append((target, iter(graph[target])))
                    break
            else:
                finished.append(path.pop()[0])

    unassigned = set(states)
    for root in reversed(finished):
        if root in unassigned:
            unassigned.remove(root)
            component = [root]
            for state in component:
                found = unassigned.intersection(sources[state])
                unassigned -= found
                component.extend(found)
            yield set(component)
