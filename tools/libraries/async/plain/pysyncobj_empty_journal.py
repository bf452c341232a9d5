"""Restarts a node that has crashed during its first start. The restart should succeed."""

import tempfile

from crash import crash_at_file_size
from pysyncobj import SyncObj, SyncObjConf

with tempfile.TemporaryDirectory() as folder:
    conf = SyncObjConf(autoTick=False, journalFile=f"{folder}/log")
    crash_at_file_size(0, lambda: SyncObj(None, [], conf))
    try:
        SyncObj(None, [], conf)
        print("the node restarts")
    except ValueError as error:
        print("confirmed: the restart raises", repr(error))
