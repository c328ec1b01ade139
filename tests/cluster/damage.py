"""Damage that a node's checksums do not detect."""

# Adding the polynomial of CRC-32C to a message leaves its checksum unchanged.
POLYNOMIAL = bytes.fromhex("f176ec0501")


def damage_unnoticed(node, original):
    """Changes these bytes wherever the files of the stopped node hold them."""
    changed = bytes(a ^ b for a, b in zip(original, POLYNOMIAL.ljust(len(original), b"\0")))
    files = [file for file in node.data.rglob("*") if file.is_file() and original in file.read_bytes()]
    assert files
    for file in files:
        file.write_bytes(file.read_bytes().replace(original, changed))
