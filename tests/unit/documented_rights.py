#!/usr/bin/python3
"""Writes what docs/guide/users.md says of who may do what as the initializers of an array in C."""

import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1]))

from documents import documented_rights  # noqa: E402

for request, who in documented_rights().items():
    print(f'{{"{request}", "{who}"}},')
