"""PyInstaller finds the hook in this directory through an entry point; see pyproject.toml."""

import os


def hook_directories() -> list[str]:
    return [os.path.dirname(__file__)]
