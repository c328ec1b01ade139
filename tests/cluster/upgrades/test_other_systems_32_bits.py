"""The certificate code works where time_t has 32 bits, as on Debian 12 for armhf and i386."""

import pytest
from documents import REPOSITORY

from lib import other_systems
from lib.cluster import BUILD, run

BASE = ["address", "check", "error", "escape", "file", "memory", "utf8"]
CERTIFICATES = ["crl", "identity", "make", "pem", "read", "serial", "trust"]
SOURCES = [
    "tests/unit/tls/test_certificate_kinds.c",
    "src/cluster/revoked_set.c",
    *(f"src/base/{name}.c" for name in BASE),
    *(f"src/tls/certificates/{name}.c" for name in CERTIFICATES),
]


@pytest.mark.long
@pytest.mark.skipif(bool(other_systems.why_not()), reason=other_systems.why_not() or "")
def test_the_unit_tests_of_certificates_pass_with_32_bits(directory):
    root, program = other_systems.place(BUILD) / "i386", directory / "test"
    libraries = [root / "lib/i386-linux-gnu", root / "usr/lib/i386-linux-gnu"]
    size = directory / "size.c"
    size.write_text('#include <time.h>\n_Static_assert(sizeof(time_t) == 4, "time_t has 32 bits");\n')
    build = [
        "clang-22", "--target=i686-linux-gnu", f"--sysroot={root}", "-std=gnu23", "-Wall", "-Werror",
        "-D_GNU_SOURCE", "-D_FILE_OFFSET_BITS=64", f"-I{REPOSITORY}/src", "-ffunction-sections",
        size, *(REPOSITORY / name for name in SOURCES),
        "-Wl,--gc-sections", "-lcrypto", "-lcmocka", "-o", program,
    ]  # fmt: skip
    loader = [libraries[0] / "ld-linux.so.2", "--library-path", ":".join(map(str, libraries))]
    for command in build, [*loader, program]:
        result = run(*command)
        assert result.returncode == 0, result.stdout + result.stderr
