#!/usr/bin/python3
"""Writes the first table of docs/reference/protocol.md#permissions as the initializers of a C array."""

import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1]))

from documents import documented_rights  # noqa: E402

for request, who in documented_rights().items():
    print(f'{{"{request}", "{who}"}},')
