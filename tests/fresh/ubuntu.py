"""Gives a new Debian system the traits of an Ubuntu release that matter to raftkv, so that the tests need
no Ubuntu mirror. README.md lists the traits. Nothing that
scripts/deps has to install is installed here: Ubuntu's versions of libraries are offered to apt."""

import re
import shutil
import subprocess
from hashlib import sha256

import pytest

from lib.other_systems import from_conda_forge

COMPILER = """#!/bin/sh
fortify=
for word; do case $word in -O0) fortify= ;; -O*) fortify=-D_FORTIFY_SOURCE=3 ;; esac; done
exec gcc-16 -Wformat -Wformat-security -fstack-clash-protection $fortify "$@"
"""
ARCHIVE = "srv/archive"
LIBRARIES = {"libraft0": "0.22.0", "libraft-dev": "0.22.0", "libuv1t64": "1.48.0", "libuv1-dev": "1.48.0"}
NO_LLHTTP = "Package: libllhttp*\nPin: version *\nPin-Priority: -1\n"
# Edits of libraft 0.22.1 that bring back the faults in docs/internals/libraries.md: pattern and replacement.
RAFT_FAULTS = {
    "replication.c": (r"(TrailSnapshot\(.*, )trailing", r"\1r->legacy.snapshot_trailing"),
    "raft.c": (r"r->io = NULL;", r"\g<0> r->legacy.snapshot_trailing = DEFAULT_SNAPSHOT_TRAILING;"),
    "convert.c": (r"(barrier.buf.base) = 0;", r"\1 = 0xa5a5a5a5a5a5a5a5;"),
    "configuration.c": (r"memset\(cursor, 0,", "memset(cursor, 0xa5,"),
    "recv.c": (r"recvAppendEntries\(.*", r"\g<0> if (rv && message->append_entries.n_entries) abort();"),
}


def edit(path, pattern, replacement):
    text, count = re.subn(pattern, replacement, path.read_text())
    assert count > 0, f"{path} lacks {pattern}"
    path.write_text(text)


def only(directory, pattern):
    [path] = directory.glob(pattern)
    return path


def add_common_traits(system, version, codename):
    release = f"ID=ubuntu\nID_LIKE=debian\nVERSION_ID={version}\nVERSION_CODENAME={codename}\n"
    files = {
        "usr/lib/os-release": release,
        "etc/dpkg/origins/ubuntu": "Vendor: Ubuntu\nParent: Debian\n",  # Debian's dpkg knows Ubuntu's flags
        "usr/local/bin/cc": COMPILER,
    }
    (system.root / "usr/local/bin/cc").unlink(missing_ok=True)
    for name, text in files.items():
        (system.root / name).write_text(text)
    system.run("ln -sf ubuntu /etc/dpkg/origins/default; chmod +x /usr/local/bin/cc", "root")
    system.umask = "002"


def unpack_libraries(system):
    """Each package gets a directory in ARCHIVE. Only libraft's upstream tarball is needed of its source."""
    script = f"""mkdir /{ARCHIVE}; cd /{ARCHIVE}
        sed -i 'p; s/^deb /deb-src /' /etc/apt/sources.list
        apt='apt-get -qq -o APT::Sandbox::User=root'
        $apt update
        $apt source --download-only raft || true
        $apt download {' '.join(LIBRARIES)}
        for file in *.deb; do dpkg-deb --raw-extract $file ${{file%%_*}}; done
        sed -i /^deb-src/d /etc/apt/sources.list"""
    system.run(script, "root")


def downgrade_libraft(archive):
    source, header = archive / "source", archive / "libraft-dev/usr/include/raft.h"
    source.mkdir()
    tarball = only(archive, "raft_*.orig.tar.?z")
    subprocess.run(["tar", "-xf", tarball, "--strip-components=1"], cwd=source, check=True)
    for name, change in RAFT_FAULTS.items():
        edit(source / "src" / name, *change)
    edit(header, "RAFT_VERSION_RELEASE 1", "RAFT_VERSION_RELEASE 0")
    shutil.copy(header, source / "include")
    script = """rm src/uv* src/fixture.c src/syscall.c
        cc -c -O1 -fPIC -fvisibility=hidden -DNDEBUG -D_GNU_SOURCE -include stdlib.h src/*.c
        ar rcs libraft.a *.o
        cc -shared -Wl,-z,defs,-soname,libraft.so.0 -o libraft.so *.o"""
    subprocess.run(["sh", "-ec", script], cwd=source, check=True)
    shutil.copy(source / "libraft.a", only(archive, "libraft-dev/**/libraft.a"))
    shutil.copy(source / "libraft.so", only(archive, "libraft0/**/libraft.so.0"))
    edit(header, r"enum raft_\w+ \{", "enum {")
    edit(header, r"enum raft_\w+", "unsigned")


def offer_libraries(system, archive):
    """Packs the libraries again with Ubuntu's versions, and makes apt prefer them to Debian's."""
    index = []
    for name, version in LIBRARIES.items():
        control, package = archive / name / "DEBIAN/control", archive / f"{name}.deb"
        edit(control, r"(?m)(^Version: |\(= )[^)\n]*", rf"\g<1>{version}-1build1")
        for description in archive.glob(f"{name}/**/*.pc"):
            edit(description, "Version:.*", f"Version: {version}")
        subprocess.run(["dpkg-deb", "-Znone", "--build", archive / name, package], check=True)
        content = package.read_bytes()
        place = f"Filename: ./{package.name}\nSize: {len(content)}\nSHA256: {sha256(content).hexdigest()}\n"
        index.append(control.read_text() + place)
    (archive / "Packages").write_text("\n".join(index))
    apt = system.root / "etc/apt"
    (apt / "sources.list.d/ubuntu.list").write_text(f"deb [trusted=yes] file:/{ARCHIVE} ./\n")
    (apt / "preferences.d/ubuntu").write_text('Package: *\nPin: origin ""\nPin-Priority: 990\n')


def imitate_24_04(system):
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba, for libuv 1.48 and Python 3.12")
    archive, conda = system.root / ARCHIVE, system.root / "opt/conda"
    from_conda_forge(conda, ["libuv=1.48.0", "python=3.12"])
    unpack_libraries(system)
    downgrade_libraft(archive)
    shutil.copy(conda / "lib/libuv.so.1", only(archive, "libuv1t64/**/libuv.so.1"))
    for header in conda / "include/uv.h", *conda.glob("include/uv/*.h"):
        shutil.copy(header, archive / "libuv1-dev/usr" / header.relative_to(conda))
    offer_libraries(system, archive)
    (system.root / "etc/apt/preferences.d/no-llhttp").write_text(NO_LLHTTP)
    add_common_traits(system, "24.04", "noble")
    system.allowed_calls = ["io_uring_setup"]
    system.python = "PYTHONPATH=/usr/lib/python3/dist-packages /opt/conda/bin/python3"


def imitate_26_04(system):
    script = """apt-get -qq update
        apt-get -qq install --no-install-recommends rust-coreutils sudo-rs > /dev/null
        ln -sf sudo-rs /usr/bin/sudo
        for name in $(coreutils --list | grep -vxE 'cp|mv|rm'); do
            if dpkg -L coreutils | grep -qxF "/usr/bin/$name"; then ln -sf coreutils "/usr/bin/$name"; fi
        done
        install --version | grep uutils
        sudo --version 2>&1 | grep sudo-rs"""
    system.run(script, "root")
    add_common_traits(system, "26.04", "resolute")
