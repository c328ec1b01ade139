"""Adds the wheel's libraftkv to a frozen program. PyInstaller does not see that the package loads it."""

from pathlib import Path

binaries = [(str(library), "raftkv") for library in Path(__file__).parents[1].glob("libraftkv.so.*")]
