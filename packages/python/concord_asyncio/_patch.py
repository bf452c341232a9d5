"""Replaces parts of the standard library."""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable
from types import ModuleType


def replace(module: ModuleType, **functions: Callable[..., object]) -> None:
    """Replaces those of the functions that the module has on this system."""
    for name, function in functions.items():
        if hasattr(module, name):
            # Like a built-in function, it must not become a method when a class stores it.
            setattr(module, name, staticmethod(function))


def replace_in_builtin(cls: type, **attributes: object) -> None:
    """Replaces attributes of a built-in class, which `setattr` rejects."""
    [namespace] = gc.get_referents(cls.__dict__)
    namespace.update(attributes)
    clear_caches = getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache
    clear_caches()
