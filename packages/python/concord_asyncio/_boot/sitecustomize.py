"""Installs the runtime before the program's first line. `_launch` puts this folder on the path."""

import os
import sys
from importlib.machinery import PathFinder
from importlib.util import module_from_spec

# The folder of the program, which may hold the package, is not on the path yet.
sys.path.insert(0, os.environ["CONCORD_ASYNCIO_PATH"])
from concord_asyncio import _launch  # noqa: E402

del sys.path[0]
sys.path.remove(os.path.dirname(__file__))
_launch.install()

# Some distributions of Python set up their paths in the module that this one hides.
hidden = PathFinder.find_spec(__name__)
if hidden and hidden.loader:
    hidden.loader.exec_module(module_from_spec(hidden))
