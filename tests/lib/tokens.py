"""Login tokens, and the contents of an invitation's token."""

import base64
import struct


def fast_password(digit=7):
    """Returns a password in the form of a login token, which takes almost no time to hash."""
    return "raftkv-token-" + str(digit) * 64


def proof_of(token):
    text = token.removeprefix("raftkv_invite_").upper()
    content = base64.b32decode(text + "=" * (-len(text) % 8))
    (cluster_id,), at, number = struct.unpack(">Q", content[34:42]), 42, 0
    while True:
        number |= (content[at] & 127) << 7 * (at - 42)
        at += 1
        if content[at - 1] < 128:
            return {"cluster_id": cluster_id, "id": number, "secret": content[at:][:16]}
