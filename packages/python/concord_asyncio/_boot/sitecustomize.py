"""Installs the runtime before the program's first line. `_launch` puts this folder on the path."""

import os
import sys

# The folder of the program, which may hold the package, is not on the path yet.
sys.path.insert(0, os.environ["CONCORD_ASYNCIO_PATH"])
from concord_asyncio import _launch  # noqa: E402

del sys.path[0]
_launch.install()
