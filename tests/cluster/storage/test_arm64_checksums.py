"""arm64 computes the same checksums with its CRC instruction as with the tables."""

import shutil
from pathlib import Path

import pytest

from lib.cluster import run

ROOT = Path(__file__).resolve().parents[3]
SOURCES = [ROOT / name for name in ("tests/unit/base/test_crc32c.c", "src/base/crc32c.c", "src/base/check.c")]
COMPILER, EMULATOR = ["clang-22", "--target=aarch64-linux-gnu", "-std=gnu23"], "qemu-aarch64"
NEEDED = [COMPILER[0], "aarch64-linux-gnu-ld", EMULATOR]
# Every processor of the emulator has the CRC instruction, so this wrapper hides it from the program.
NO_FEATURES = "unsigned long __wrap_getauxval(unsigned long type) { return 0; }"


@pytest.mark.long
@pytest.mark.skipif(not all(map(shutil.which, NEEDED)), reason="needs scripts/deps long")
@pytest.mark.parametrize("has_instruction", [True, False])
def test_the_instruction_is_used_only_where_the_processor_has_it(directory, has_instruction):
    program, stub, log = directory / "sums", directory / "stub.c", directory / "instructions"
    stub.write_text(NO_FEATURES)
    hiding = [] if has_instruction else [stub, "-Wl,--wrap=getauxval"]
    build = [*COMPILER, "-O2", "-Wall", "-Werror", "-static", f"-I{ROOT}/src", *SOURCES, *hiding]
    for command in [*build, "-o", program], [EMULATOR, "-d", "in_asm", "-D", log, program]:
        result = run(*command)
        assert result.returncode == 0, result.stderr
    assert ("IN: with_instruction" in log.read_text()) == has_instruction
