"""Data for tests that store many megabytes."""

import ssl

MIB = 1 << 20


def random_value(size):
    """Returns random bytes. For kilobytes and more, OpenSSL's generator is several times as fast as
    os.urandom()."""
    return ssl.RAND_bytes(size)
