#!/usr/bin/python3
"""What systemd reads: the unit is sound and closed, and the catalog explains every message id.

test_units.py UNIT TARGET BACKUP-UNIT BACKUP-TIMER ARCHIVE-UNIT RENEW-UNIT CATALOG IDS RAFTKVD"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

EXPOSURE_MAX = 15  # tenths


def run(*command, **variables):
    result = subprocess.run(
        command, capture_output=True, text=True, env={**os.environ, "LC_ALL": "C.UTF-8", **variables}
    )
    return result.returncode, result.stdout + result.stderr


def check_exposure(unit):
    status, text = run("systemd-analyze", "security", "--offline=true", f"--threshold={EXPOSURE_MAX}", unit)
    print(text.strip().splitlines()[-1])
    assert status == 0, text
    assert "\nPrivateUsers=" not in Path(unit).read_text(), "hardened systems have no user namespaces"


def check_soundness(directory, *units):
    status, text = run(
        "systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *units,
        SYSTEMD_UNIT_PATH=f"{directory}:",
    )  # fmt: skip
    assert status == 0 and not text, text


def check_restarts(text):
    """What may go away by itself is waited for without end; what can't ends the unit for good."""
    assert "\nRestart=on-failure\n" in text and "\nStartLimitIntervalSec=0\n" in text
    prevented = re.search(r"^RestartPreventExitStatus=(.*)$", text, re.MULTILINE)[1].split()
    assert "78" in prevented and "1" not in prevented, prevented


def check_address_families(text):
    """A node lists the machine's addresses, and asks who owns a connection, over netlink."""
    families = re.search(r"^RestrictAddressFamilies=(.*)$", text, re.MULTILINE)[1].split()
    assert "AF_NETLINK" in families, families


def check_backup_units(directory, service, timer):
    instances = [Path(directory) / unit.name.replace("@", "@nodeA") for unit in (service, timer)]
    instances[0].write_text(re.sub(r"=/\S*/raftkvctl ", "=/bin/true ", service.read_text()))
    shutil.copy(timer, instances[1])
    check_exposure(instances[0])
    check_soundness(directory, *instances)


def check_archive_unit(directory, service, backup):
    text, sandbox = service.read_text(), backup.read_text().partition("\nUser=")[2]
    assert sandbox and sandbox in text, "the archiver lacks the sandbox of backups"
    instance = Path(directory) / service.name.replace("@", "@nodeA")
    instance.write_text(re.sub(r"=/\S*/raftkvctl ", "=/bin/true ", text))
    check_exposure(instance)
    check_soundness(directory, instance)


def check_directory_unit(directory, service):
    """It starts as root, to become the owner of its directory, and so is more exposed than the others."""
    instance = Path(directory) / service.name.replace("@", "@etc-patroni-raftkv")
    instance.write_text(re.sub(r"=/\S*/raftkvctl ", "=/bin/true ", service.read_text()))
    check_soundness(directory, instance)


def check_singleton_units(directory, built):
    instances = [Path(directory) / f"raftkv-{name}@report.service" for name in ("singleton", "guard")]
    for instance in instances:
        text = (built / instance.name.replace("report", "")).read_text()
        instance.write_text(re.sub(r"=/\S*/raftkvctl ", "=/bin/true ", text))
    check_soundness(directory, *instances)


def check_rotate_units(directory, service, socket):
    """The service runs as root, and reads what any process of the group raftkv sends."""
    template = Path(directory) / service.name
    template.write_text(re.sub(r"=/\S*/raftkv-rotate\n", "=/bin/true\n", service.read_text()))
    instance = shutil.copy(template, template.with_name("raftkv-rotate@1.service"))
    assert "\nSocketGroup=raftkv\nSocketMode=0660\n" in socket.read_text()
    check_exposure(instance)
    check_soundness(directory, instance, shutil.copy(socket, directory))


def check_etcd_unit(directory, service):
    """It must never stop an etcd that runs on the machine."""
    copy, text = Path(directory) / service.name, service.read_text()
    copy.write_text(re.sub(r"/\S*/bin/raftkv-etcd\b", "/bin/true", text))
    assert not re.search(r"^(Conflicts|Alias)=", text, re.MULTILINE)
    check_restarts(text)
    check_address_families(text)
    check_exposure(copy)
    check_soundness(directory, copy)


def check_catalog(catalog, ids):
    """Each id is explained once, with a subject and a text."""
    defined = re.findall(r'MESSAGE_\w+ "MESSAGE_ID=(.*)"', ids.read_text())
    entries = re.split(r"^-- ", catalog.read_text(), flags=re.MULTILINE)[1:]
    explained = [entry.split()[0] for entry in entries]
    assert defined and all(re.fullmatch("[0-9a-f]{32}", one) for one in defined), defined
    assert len(set(defined)) == len(defined), "an id is used twice"
    assert explained == defined, set(explained) ^ set(defined)
    for entry in entries:
        header, text = entry.split("\n\n", 1)
        assert "\nSubject: " in header and text.strip(), entry


def main():
    unit, target, backup, timer, archive, renew, catalog, ids, raftkvd = map(Path, sys.argv[1:])
    with tempfile.TemporaryDirectory() as directory:
        instance = Path(directory) / "raftkv@nodeA.service"
        text = unit.read_text()
        # The daemon that was built stands in for the one that is not installed.
        instance.write_text(re.sub(r"=-?/\S*/raftkvd ", f'="{raftkvd.resolve()}" ', text))
        shutil.copy(target, directory)
        check_restarts(text)
        check_address_families(text)
        check_exposure(instance)
        check_soundness(directory, instance, Path(directory) / target.name)
        check_singleton_units(directory, unit.parent)
        check_backup_units(directory, backup, timer)
        check_archive_unit(directory, archive, backup)
        check_directory_unit(directory, renew)
        check_directory_unit(directory, unit.with_name("raftkv-proxy@.service"))
        check_address_families(unit.with_name("raftkv-proxy@.service").read_text())
        check_rotate_units(
            directory, unit.with_name("raftkv-rotate@.service"), timer.with_name("raftkv-rotate.socket")
        )
        check_etcd_unit(directory, unit.with_name("raftkv-etcd.service"))
    check_catalog(catalog, ids)


if __name__ == "__main__":
    main()
