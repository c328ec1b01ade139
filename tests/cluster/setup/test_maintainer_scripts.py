"""The packages' scripts with $DPKG_ROOT, on a machine that has the same files as the image."""

import re
from contextlib import closing

from documents import REPOSITORY
from lib.cluster import run
from lib.machines import Machine, files_of, write

CALLS = {
    "preinst": ["install", "upgrade 0.6.0"],
    "postinst": ["configure", "configure 0.6.0", "abort-remove"],
    "prerm": ["remove", "upgrade 0.6.0"],
    "postrm": ["remove", "purge"],
}
FILES = [
    "etc/raftkv/authority/ca.key", "etc/raftkv/pull/shop.conf",
    "var/lib/raftkv/a/identity", "var/lib/raftkv-etcd/identity",
]  # fmt: skip
LINK = "etc/systemd/system/multi-user.target.wants/raftkv-pull@shop.service"
HOST_PATHS = r'"/(?:etc|run|var/lib|var/backups|usr/bin)/[^"]*(?:raftkv|systemd|systemctl)[^"]*"'


def test_the_scripts_use_only_the_image(directory):
    image, trace = directory / "an image [1]", directory / "trace"
    program = write(image / "usr/bin/raftkvctl")
    (image / LINK).parent.mkdir(parents=True)
    (image / LINK).symlink_to(program)
    with closing(Machine(directory / "host", with_bus=False)) as host:
        for file in FILES:
            write(image / file)
            write(host.directory / file.removeprefix("var/"))
        before = files_of(host.directory)
        prepare = "mkdir -p /run/systemd/system; [ ! -d /var/backups ] || mount -t tmpfs tmpfs /var/backups"
        assert run(*host.enter, "sh", "-ec", prepare).returncode == 0
        strace = [*host.enter, "strace", "--follow-forks", "--trace=%file", f"--output={trace}"]
        for kind, calls in CALLS.items():
            for script in sorted(REPOSITORY.glob(f"debian/*.{kind}"), reverse=True):
                for call in calls:
                    result = run(*strace, "sh", script, *call.split(), variables={"DPKG_ROOT": str(image)})
                    assert result.returncode == 0, result.stderr
                    used = trace.read_text().replace(str(REPOSITORY), "").replace(str(directory), "")
                    assert re.findall(HOST_PATHS, used) == [], f"{script.name} {call}"
        assert files_of(host.directory) == before
    assert list(files_of(image)) == [program]


def test_a_purge_keeps_what_an_installed_archive_uses(directory):
    image = directory / "image"
    for file in [*FILES, LINK, "usr/local/lib/raftkv/installed-files"]:
        write(image / file)
    before = files_of(image)
    for script in REPOSITORY.glob("debian/*.postrm"):
        result = run("sh", script, "purge", variables={"DPKG_ROOT": str(image)})
        assert files_of(image) == before, script.name
        assert result.returncode == 0 and "also installed below /usr/local" in result.stderr
