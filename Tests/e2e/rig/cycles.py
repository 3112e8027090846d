"""Cycles in a graph of dependencies between transactions, classified as in Adya's thesis.

A history without anomalies costs one pass of Tarjan's algorithm. Only strongly connected components
are searched further, and each is reported once, by the most severe kind of cycle in it.
"""
import collections
import heapq
from collections.abc import Iterable, Iterator

WW, WR, RW, REALTIME = 1, 2, 4, 8
EDGE_NAMES = {WW: "ww", WR: "wr", RW: "rw", REALTIME: "realtime"}
#: For each node, its successors with the kinds of the edges as a bit mask.
Graph = list[dict[int, int]]
#: Each node with the kind of the edge that leaves it.
Cycle = list[tuple[int, int]]
#: A class of cycles: its name, the kind of one of its edges, and the kinds of the others.
CLASSES = [("G0", WW, WW), ("G1c", WR, WW | WR), ("G-single", RW, WW | WR), ("G2", RW, WW | WR | RW)]
#: Bounds the search for G-single, which is quadratic. A component that exceeds it is reported as G2.
SEARCHES_MAX = 200


def components(graph: Graph, nodes: Iterable[int], kinds: int) -> Iterator[set[int]]:
    """The strongly connected components of more than one node in a subgraph (Tarjan, iterative)."""
    unassigned = set(nodes)
    order: dict[int, int] = {}
    low: dict[int, int] = {}
    stack: list[int] = []
    for root in sorted(unassigned):
        path = [] if root in order else [(root, iter(graph[root].items()))]
        while path:
            node, edges = path[-1]
            if node not in order:
                order[node] = low[node] = len(order)
                stack.append(node)
            for target, mask in edges:
                if mask & kinds and target in unassigned:
                    if target not in order:
                        path.append((target, iter(graph[target].items())))
                        break
                    low[node] = min(low[node], order[target])
            else:
                path.pop()
                if path:
                    low[path[-1][0]] = min(low[path[-1][0]], low[node])
                if low[node] == order[node]:
                    component: set[int] = set()
                    while node not in component:
                        component.add(stack.pop())
                    unassigned -= component
                    if len(component) > 1:
                        yield component


def shortest_path(graph: Graph, nodes: set[int], source: int, goal: int, kinds: int) -> Cycle | None:
    """Breadth-first search; the result omits `goal`."""
    previous, queue = {source: source}, collections.deque([source])
    while queue and goal not in previous:
        node = queue.popleft()
        for target, mask in graph[node].items():
            if mask & kinds and target in nodes and target not in previous:
                previous[target] = node
                queue.append(target)
    if goal not in previous:
        return None
    steps = []
    while goal != source:
        mask = graph[previous[goal]][goal] & kinds
        goal = previous[goal]
        steps.append((goal, mask & -mask))
    return steps[::-1]


def find_cycle(graph: Graph, nodes: set[int], first: int, rest: int) -> Cycle | None:
    """A cycle of one edge of the kind `first` and others of the kinds `rest`."""
    for component in components(graph, nodes, first | rest):
        edges = ((node, target) for node in component for target, mask in graph[node].items() if mask & first and target in component)
        # Nodes are roughly in serial order, so the edges that point furthest back are the suspects.
        for node, target in heapq.nsmallest(SEARCHES_MAX, edges, key=lambda edge: edge[1] - edge[0]):
            if path := shortest_path(graph, component, target, node, rest):
                return [(node, first), *path]
    return None


def cycles(graph: Graph) -> Iterator[tuple[str, Cycle]]:
    """One cycle of each component, with its class. A class that ends in `-realtime` violates only
    strict serializability. Real-time edges alone must not form a cycle."""
    classes = CLASSES + [(f"{name}-realtime", first, rest | REALTIME) for name, first, rest in CLASSES]
    for component in components(graph, range(len(graph)), WW | WR | RW | REALTIME):
        yield next((name, cycle) for name, first, rest in classes if (cycle := find_cycle(graph, component, first, rest)))
