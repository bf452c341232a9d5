"""Copies requests without `instance`, so that a node library restores its node for every step."""

import json
import sys

for line in sys.stdin:
    request = json.loads(line)
    request.pop("instance", None)
    print(json.dumps(request), flush=True)
