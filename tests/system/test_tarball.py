"""Follows docs/guide/install.md#other-linux-systems on a host that lacks the libraries which the archive
contains."""

import json
import platform
import re
import subprocess
import tarfile
import zipfile
from urllib.parse import unquote

import pytest
import shipped
from documents import blocks, section

from hosts import Host, wait_until
from packages import REPOSITORY, quick_build
from roots import codename

pytestmark = pytest.mark.skipif(codename() != "bookworm", reason="needs Debian 12, to build the archive")

GUIDE = "docs/guide/install.md#other-linux-systems"
# The archive's libraries that the host lacks. The host keeps libcrypt and zlib, because it needs them itself.
ABSENT = ("db-5", "raft", "uv", "protobuf-c", "json-c", "nghttp2", "http_parser", "yaml")
UNIT = "raftkv@first.service"
SINGLETON = "raftkv-singleton@report.service"
OWN = "/usr/local/lib/raftkv"


@pytest.fixture(scope="module")
def archive(work):
    quick_build("scripts/tarball", "--no-sources", work / "tarball")
    return next((work / "tarball").glob("*.tar.gz"))


@pytest.fixture
def host(work, root, bare_hosts, archive):
    host = Host(work, root, 61)
    for name in ABSENT:
        for library in (host.directory / "root/usr/lib").glob(f"*/lib{name}[.-]*"):
            library.unlink()
    host.boot()
    for file in archive.parent.iterdir():
        host.copy_in(file, f"/root/{file.name}")
    yield host
    host.scrap()


def shell(host, script, **options):
    return host.run("sh", "-ec", f"exec 2>&1; cd /root; umask 077; {script}", **options)


def follow(host, heading):
    return shell(host, *blocks(section(GUIDE, heading), "sh"))


def assert_has_the_key(host):
    assert wait_until("the node serves", lambda: host.run("raftkvctl", "get", "greeting")) == "hello\n"


def use_the_installation(host):
    host.run("raftkvctl", "init", "--name=first")
    host.run("raftkvctl", "put", "greeting", "hello")
    assert "org.raftkv1.KV" in host.run("busctl", "introspect", "org.raftkv1.first", "/org/raftkv1")
    assert "org.raftkv1." in host.run("pkaction")
    assert "raftkv" in host.run("journalctl", "--list-catalog")
    assert "raftkv" in host.run("/usr/local/bin/raftkv-etcd", "--version", user="nobody")
    assert not re.search(r"lib(crypt|z)\.so", shell(host, "ldd /usr/local/*bin/raftkv*"))
    host.run("systemctl", "start", "raftkv-backup@first.service")
    host.run("test", "-s", "/usr/local/share/man/man8/raftkvd.8")
    host.run("test", "-s", "/etc/needrestart/conf.d/raftkv.conf")
    host.write("/etc/systemd/system/report.service", "[Service]\nExecStart=sleep infinity\n")
    host.run("systemctl", "enable", SINGLETON)
    assert "Assertion failed" in host.fails("systemctl", "start", "report").output


def use_the_wheel(host):
    """Unpacks the wheel and imports it from there, because the host has no pip."""
    shell(host, "python3 -m zipfile --extract raftkv-*.whl wheel")
    program = "import raftkv; print(raftkv.Client().get('greeting'))"
    assert host.run("env", "PYTHONPATH=/root/wheel", "python3", "-c", program) == "hello\n"


def refuse_bad_upgrades(host):
    installed = "find /usr/local /usr/share/polkit-1 /etc/dbus-1 -type f -printf '%p %i\n' | sort"
    before, actions = shell(host, installed), "/usr/share/polkit-1/actions"
    for cause, remedy, words in [
        ("touch /usr/sbin/raftkvd", "rm /usr/sbin/raftkvd", "remove that package"),
        (f"mount --bind -o ro {actions} {actions}", f"umount {actions}", "no file was replaced"),
        ("mount --bind -o noexec raftkv-*/ raftkv-*/", "umount raftkv-*/", "mounted with noexec"),
        ("truncate -s -1 raftkv-*/files/usr/local/sbin/raftkvd", "rm -r raftkv-*/", "is damaged"),
    ]:
        assert words in shell(host, f"{cause}; sh raftkv-*/install", ok=(1,))
        assert shell(host, f"{remedy}; {installed}") == before


def upgrade(host):
    before, obsolete = host.show(UNIT, "MainPID"), "/usr/local/bin/of-the-old-release"
    shell(host, f"touch {obsolete}; echo {obsolete} >> {OWN}/installed-files")
    host.write("/etc/sudoers.d/path", "Defaults secure_path = /sbin:/bin:/usr/sbin:/usr/bin\n")
    said = follow(host, "## Install or upgrade")
    assert "sudo -i" in said and "raftkv: " not in said
    assert host.show(UNIT, "MainPID") not in (before, "0")
    host.fails("test", "-e", obsolete)
    before, drop_in = host.show(UNIT, "MainPID"), "/etc/raftkv/conf.d/typo.conf"
    host.write(drop_in, "[Raft]\nHistorySec=one week\n")
    assert "typo.conf:2: HistorySec=one week is invalid" in follow(host, "## Install or upgrade")
    host.write(drop_in, "[Node]\nDataDirectory=/srv/raftkv\n")
    assert "/srv/raftkv is not the data directory" in follow(host, "## Install or upgrade")
    assert host.show(UNIT, "MainPID") == before
    host.run("rm", drop_in)
    assert_has_the_key(host)


def change_to_the_packages(host, packages):
    """The packages are only unpacked, because the host lacks their libraries."""
    for file in packages.files:
        host.copy_in(file, f"/root/{file.name}")
    assert "archive is installed below /usr/local" in shell(host, "dpkg --unpack --force-depends raftkv*.deb")
    assert "systemctl reenable" in follow(host, "## Remove")
    host.run("test", "-s", "/usr/share/polkit-1/actions/org.raftkv1.policy")
    host.run("test", "-s", "/etc/needrestart/conf.d/raftkv.conf")
    assert host.run("find", "/usr/local", "/etc/dbus-1", "-path", "*raftkv*") == ""


def test_the_archive_installs_upgrades_and_leaves_the_data(host, packages):
    follow(host, "## Install or upgrade")
    use_the_installation(host)
    use_the_wheel(host)
    refuse_bad_upgrades(host)
    upgrade(host)

    follow(host, "## Remove")
    host.fails("pgrep", "raftkv")
    assert host.run("find", "/usr", "/etc/dbus-1", "-path", "*raftkv*") == ""
    assert host.run("ls", "/var/backups/raftkv/first")
    host.run("systemctl", "start", "report")
    follow(host, "## Install or upgrade")
    assert host.show(SINGLETON, "ActiveState") != "inactive"
    assert_has_the_key(host)
    token = host.run("raftkvctl", "invite", "second").strip()
    assert "is a voter" in host.run("raftkvctl", "join", "--port=4721", token)
    change_to_the_packages(host, packages)


def libraries_in(bill):
    """The libraries in a bill of materials as NAME=VERSION, from the package URLs that scanners use."""
    urls = [part["purl"] for part in json.loads(bill)["components"] if part["type"] == "library"]
    return [unquote(re.fullmatch(r"pkg:deb/debian/(.+)\?.*", url)[1]).replace("@", "=") for url in urls]


def test_the_wheel_has_a_true_tag_and_names_what_it_contains(archive):
    [file] = archive.parent.glob(f"raftkv-*-py3-none-linux_{platform.machine()}.whl")
    [information] = (path for path in zipfile.Path(file).iterdir() if path.name.endswith(".dist-info"))
    assert f"Tag: py3-none-linux_{platform.machine()}\n" in (information / "WHEEL").read_text()
    assert "raftkv/libraftkv.so.0,sha256=" in (information / "RECORD").read_text()
    assert {path.name for path in (information / "licenses").iterdir()} == {"raftkv", "protobuf-c"}
    version = subprocess.check_output(["dpkg-query", "-Wf${source:Version}", "libprotobuf-c-dev"], text=True)
    assert libraries_in((information / "sboms/raftkv.cdx.json").read_text()) == [f"protobuf-c={version}"]


def test_the_archive_and_the_wheel_have_the_flags_of_the_build_and_name_their_compiler(archive, tmp_path):
    """scripts/tarball itself checks the override of the checksum, before it strips the programs."""
    subprocess.run(["tar", "--extract", "--file", archive, "--directory", tmp_path], check=True)
    [wheel] = archive.parent.glob("*.whl")
    zipfile.ZipFile(wheel).extractall(tmp_path / "wheel")
    assert shipped.check_all(tmp_path) >= {"libraftkv", "raftkv-etcd", "raftkvctl", "raftkvd"}
    [daemon] = tmp_path.rglob("sbin/raftkvd")
    record = shipped.output("readelf", "--string-dump=.GCC.command.line", daemon)
    for pattern in "raftkv-*/raftkv.cdx.json", "wheel/*/sboms/raftkv.cdx.json":
        [tool] = json.loads(next(tmp_path.glob(pattern)).read_text())["metadata"]["tools"]["components"]
        assert tool["name"] == "gcc" and f"GNU C23 {tool['version']} " in record


def test_the_archive_has_the_licenses_and_its_own_source(archive):
    top = archive.name.removesuffix(".tar.gz")
    with tarfile.open(archive) as contents:

        def document(name):
            return contents.extractfile(f"{top}/files/usr/local/share/doc/raftkv/{name}")

        notice = document("NOTICE").read().decode()
        licenses = {name: document(f"licenses/{name}").read() for name in re.findall(r"\n    (\S+)=", notice)}
        assert len(licenses) == len(ABSENT) + 2 and b"Sleepycat" in licenses["db5.3"]
        assert libraries_in(document("raftkv.cdx.json").read()) == re.findall(r"\n    (\S+=\S+)", notice)
        for name in set(re.findall(rb"common-licenses/([\w.-]*\w)", b"".join(licenses.values()))):
            assert document(f"licenses/{name.decode()}")
        with tarfile.open(fileobj=document("raftkv-source.tar.gz")) as source:
            main = "src/daemon/main.c"
            assert source.extractfile(f"raftkv/{main}").read() == (REPOSITORY / main).read_bytes()
