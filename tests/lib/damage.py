"""Damage to a node's files."""

import shutil
from contextlib import suppress

from lib.protocol import varint
from lib.waiting import wait_until

PAGE = 8192
FINISHED = "The repair has finished"

# The two blocks differ by the polynomial of CRC-32C, so exchanging them leaves any CRC unchanged. They
# are arranged as a Thue-Morse sequence, whose complement has the same checksum in Berkeley DB too.
_BLOCKS = [number.to_bytes(8, "little") for number in (0x5555555555555555, 0x5555555555555555 ^ 0x105EC76F1)]
FRAGILE, _DAMAGED = (b"".join(_BLOCKS[(i.bit_count() + flip) % 2] for i in range(16)) for flip in (0, 1))


def damage_unnoticed(node, prefix=b""):
    """Changes FRAGILE wherever it follows `prefix` in the stopped node's files. No checksum detects that."""
    intact = prefix + FRAGILE
    files = [file for file in node.data.rglob("*") if file.is_file() and intact in file.read_bytes()]
    assert files
    for file in files:
        file.write_bytes(file.read_bytes().replace(intact, prefix + _DAMAGED))


def flip(file, offset):
    """Inverts one bit in place."""
    with open(file, "r+b") as opened:
        opened.seek(offset)
        byte = opened.read(1)[0]
        opened.seek(offset)
        opened.write(bytes([byte ^ 0x10]))


def files_in_use(node, suffix):
    """The sizes of the state's files, by path. Only files whose number and size are in the manifest are
    included, because a merge may have left others, whose loss would be no damage."""
    sizes = {}
    for file in node.data.glob(f"state/*/*{suffix}"):
        with suppress(FileNotFoundError):
            size = file.stat().st_size
            if size and varint(int(file.stem)) + varint(size) in file.with_name("manifest").read_bytes():
                sizes[file] = size
    return sizes


def largest(node, suffix):
    sizes = wait_until(f"{node.name} has a {suffix} file", lambda: files_in_use(node, suffix))
    return max(sizes, key=sizes.get)


def lose_keys(node):
    largest(node, ".keys").unlink()


def lose_log(node):
    shutil.rmtree(node.data / "log")


def wait_until_flushed(node):
    """Requests a compaction of the log, which first flushes all applied entries to the state's files."""
    with node.client() as client:
        wait_until("the node has a leader", lambda: client.call("barrier"))
        client.call("snapshot")
