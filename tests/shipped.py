"""What a shipped program or library must show of the build's overrides, hooks and flags.

A unit test is linked differently from the programs, so it proves none of these for them."""

import re
import subprocess
import tempfile
from pathlib import Path

COMPILER_FLAGS = """-O2 -fstack-clash-protection -fstack-protector-strong -fstrict-flex-arrays=3
    -fno-strict-aliasing -ftrivial-auto-var-init=zero -fzero-init-padding-bits=all""".split()
HOOKS = Path(__file__).resolve().parents[1] / "src/store/fs/hooks.c"
SHOW_INITIALIZATION = """#include <openssl/crypto.h>
int raftkv_client_new(void **, const char *);
int OPENSSL_init_crypto(uint64_t options, const OPENSSL_INIT_SETTINGS *) {
    return puts(options == OPENSSL_INIT_NO_ATEXIT ? "no exit handler" : "other options") >= 0;
}
int main(void) {
    static void *client;
    puts("loaded");
    return raftkv_client_new(&client, "127.0.0.1:1");
}"""


def output(*command):
    return subprocess.check_output(["env", "LC_ALL=C", *command], text=True, stderr=subprocess.STDOUT)


def symbols(kinds, *arguments):
    """The names, without versions, that nm marks with one of these letters."""
    return set(re.findall(rf"^[0-9a-f ]+ [{kinds}] ([^@\s]+)", output("nm", *arguments), re.MULTILINE))


def imports(file):
    return symbols("U", "--dynamic", file)


def exports(file):
    return symbols("TWi", "--dynamic", file)


def binaries(directory):
    """The programs and libraries below a directory."""
    files = (path for path in directory.rglob("*") if path.is_file() and not path.is_symlink())
    return sorted(path for path in files if path.read_bytes().startswith(b"\x7fELF"))


def check_overrides(program):
    """A program exports a function only if a shared library knows the name, and then replaces that
    library's function. Only the checksum is meant to, and the archive's arc4random_buf()."""
    imported, exported = imports(program), exports(program)
    has_shared_libdb = any(name.startswith("db_") for name in imported)
    if has_shared_libdb:
        assert exported == {"__ham_func4"}, (program, exported)
        hooks = set(re.findall(r"db_env_set_func_\w+", HOOKS.read_text()))
        assert hooks and hooks <= imported, (program, hooks - imported)
    else:
        assert exported <= {"arc4random_buf"}, (program, exported)


def check_flags(file):
    records = re.findall(r"\] +(GNU C.*)", output("readelf", "--string-dump=.GCC.command.line", file))
    assert records, f"{file} does not name its compiler"
    for record in records:
        assert int(re.match(r"GNU C23 (\d+)", record)[1]) >= 16, (file, record)
        assert set(COMPILER_FLAGS) <= set(record.split()), (file, record)
        assert re.search("-fcf-protection=full|-mbranch-protection=standard", record), (file, record)
        assert re.findall(r"-D _FORTIFY_SOURCE=(\d)", record)[-1:] == ["3"], (file, record)
    headers = output("readelf", "--wide", "--program-headers", "--dynamic", file)
    for wanted in "file type is DYN", "GNU_RELRO", "BIND_NOW", "GNU_STACK .* RW ":
        assert re.search(wanted, headers), (file, wanted)
    assert not re.search(r"RPATH|RUNPATH|TEXTREL|\[libraft\.so|\[libgcc", headers), (file, headers)


def check_library(library):
    assert all(name.startswith("raftkv_") for name in exports(library)), exports(library)
    assert "NODELETE" in output("readelf", "--dynamic", library)
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "libraftkv.so.0").symlink_to(library.resolve())
        command = ["cc", "-xc", "-", f"-L{directory}", "-l:libraftkv.so.0", "-o", f"{directory}/show"]
        subprocess.run(command, input=SHOW_INITIALIZATION, text=True, check=True)
        assert output(f"LD_LIBRARY_PATH={directory}", f"{directory}/show") == "loaded\nno exit handler\n"


def check_all(directory):
    """Checks the files of an unpacked package, archive or wheel, and returns their names."""
    files = binaries(directory)
    for file in files:
        check_flags(file)
        (check_library if file.name.startswith("libraftkv.so") else check_overrides)(file)
    return {file.name.partition(".so")[0] for file in files}
