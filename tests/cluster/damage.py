"""Damage that a node's checksums do not detect.

The two blocks differ by the polynomial of CRC-32C, so exchanging them leaves any CRC unchanged. They
are arranged as a Thue-Morse sequence, whose complement has the same checksum in Berkeley DB too.
"""

_BLOCKS = [number.to_bytes(8, "little") for number in (0x5555555555555555, 0x5555555555555555 ^ 0x105EC76F1)]
FRAGILE, _DAMAGED = (b"".join(_BLOCKS[(i.bit_count() + flip) % 2] for i in range(16)) for flip in (0, 1))


def damage_unnoticed(node):
    """Changes FRAGILE wherever the files of the stopped node hold it."""
    files = [file for file in node.data.rglob("*") if file.is_file() and FRAGILE in file.read_bytes()]
    assert files
    for file in files:
        file.write_bytes(file.read_bytes().replace(FRAGILE, _DAMAGED))
