"""Finds the cycles of a graph that are strongly fair."""

from collections.abc import Hashable, Iterator

# The edges of each state: a fairness constraint that the edge serves, and its target.
Graph = list[list[tuple[Hashable, int]]]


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
