"""Opens the log of a node that has crashed while it appended an entry. That should succeed."""

import json
import mmap
import tempfile

import raftos
from crash import crash_at_file_size


def fill_log() -> None:
    log = raftos.storage.Log("node")
    while True:
        log.write(1, {"key": "value"})


with tempfile.TemporaryDirectory() as folder:
    raftos.configure({"log_path": folder, "serializer": raftos.serializers.JSONSerializer})
    # A fatal signal can end a write between two pages.
    crash_at_file_size(mmap.PAGESIZE, fill_log)
    try:
        print("the log has", len(raftos.storage.Log("node")), "entries")
    except json.JSONDecodeError as error:
        print("confirmed: opening the log raises", repr(error))
