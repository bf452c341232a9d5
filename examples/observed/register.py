"""A last-writer-wins register in three processes, each with a log: register.py DIRECTORY [--bug]

With --bug, node 1 keeps the write that arrived last in its third round, instead of the newest.
"""

import json
import random
import sys
from multiprocessing import Process, Queue
from pathlib import Path

NODES = range(3)


def serve(node, links, directory, has_bug):
    values = random.Random(node)
    peers = [peer for peer in NODES if peer != node]
    held = (0, 0, 0)
    with open(directory / f"{node}.jsonl", "w") as log:
        for turn in range(4):
            held = (held[0] + 1, node, values.randrange(10))
            print(json.dumps({"msg": "wrote", "node": node, "held": held}), file=log)
            for peer in peers:
                links[node][peer].put(held)
            for peer in peers:
                got = links[peer][node].get()
                held = got if has_bug and (node, turn) == (1, 2) else max(held, got)
                print(json.dumps({"msg": "merged", "node": node, "got": got, "held": held}), file=log)


if __name__ == "__main__":
    directory = Path(sys.argv[1])
    directory.mkdir(exist_ok=True)
    links = [[Queue() for _ in NODES] for _ in NODES]
    processes = [Process(target=serve, args=(node, links, directory, "--bug" in sys.argv)) for node in NODES]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
