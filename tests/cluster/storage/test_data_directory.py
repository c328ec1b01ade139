"""Data directories that are mounted late, partly deleted, or from a newer release."""

import pytest

from lib.backup_file import crc32c
from lib.cluster import run
from lib.damage import FINISHED, lose_log, wait_until_flushed
from lib.waiting import wait_until


def files_of(directory):
    return {file: file.read_bytes() for file in directory.glob("[ls]*/**/*") if file.is_file()}


def stop_a_member(secured):
    secured.start(3)
    cluster = secured.cluster
    node = cluster.nodes[2]
    cluster.put(node, b"key", b"value")
    cluster.wait_until_all_are_equal()
    wait_until_flushed(node)
    node.stop()
    node.settings = ["Repair=empty"]
    node.write_configuration()
    return node


def start_and_repair(node):
    before = node.said().count(FINISHED)
    node.launch()
    wait_until("it is repaired", lambda: node.said().count(FINISHED) > before or not node.is_running())
    assert node.is_running(), node.said()
    assert node.contents()[b"key"][0] == b"value"


def point(link, target):
    """Points the symbolic link at `target`. To the node, this looks like a mount: the path suddenly leads to
    another directory."""
    target.mkdir(mode=0o700, exist_ok=True)
    link.with_suffix(".link").symlink_to(target)
    link.with_suffix(".link").rename(link)


@pytest.mark.parametrize("part", ["", "log", "state"])
def test_a_member_returns_when_its_disk_is_mounted_late(secured, part):
    node = stop_a_member(secured)
    disk = (node.data / part).rename(node.data.with_name("disk"))
    point(node.data / part, node.data.with_name("root"))
    start_and_repair(node)
    point(node.data / part, disk)
    assert node.wait_for_exit() == 1 and "a disk may have been mounted" in node.said()
    start_and_repair(node)


def test_a_node_that_has_started_without_its_disk_does_not_overwrite_the_only_copy(make_cluster):
    cluster = make_cluster(1)
    [node] = cluster.nodes
    cluster.put(node, b"key", b"value")
    node.stop()
    disk = node.data.rename(node.data.with_name("disk"))
    files = files_of(disk)
    point(node.data, node.data.with_name("root"))
    node.start()
    cluster.put(node, b"other", b"value")
    point(node.data, disk)
    node.process.terminate()
    node.wait_for_exit()
    assert files_of(disk) == files
    node.start()
    assert list(node.contents()) == [b"key"]


def test_a_member_whose_directory_was_deleted_while_it_wrote_a_file_is_repaired(secured):
    node = stop_a_member(secured)
    for name in "runs.new", "log/log.0000000002", "state/state-1/0000000007.keys":
        node.wipe()
        (node.data / name).parent.mkdir(parents=True)
        (node.data / name).touch()
        start_and_repair(node)
        node.stop()


def test_the_directory_of_another_program_is_left_alone(make_cluster):
    node = make_cluster(0, ["Repair=empty"]).make_node()
    (node.data / "log").mkdir(parents=True)
    (node.data / "log/messages").touch()
    assert "Check DataDirectory=" in node.fails_to_start()[1]
    assert [file.name for file in node.data.rglob("*")] == ["log", "messages"]


def raise_protocol(node):
    """Raises the protocol version, the manifest's fifth number, and appends data as a newer release may."""
    [manifest] = node.data.glob("state/*/manifest")
    data = bytearray(manifest.read_bytes()[4:])
    data[[at for at, byte in enumerate(data) if byte < 0x80][4]] = 99
    data += b"more"
    manifest.write_bytes(crc32c(data).to_bytes(4, "little") + data)


def raise_format(node):
    text = b"format=99\ndirectory=state-1\n"
    (node.data / "state/current").write_bytes(text + b"checksum=%08x\n" % crc32c(text))


@pytest.mark.parametrize("make_newer", [raise_protocol, raise_format])
def test_data_of_a_newer_release_is_refused_as_such(make_cluster, directory, make_newer):
    node = make_cluster().nodes[2]
    node.stop()
    make_newer(node)
    files = files_of(node.data)
    for words in [], ["--verify"], ["--recover", "--yes"], [f"--salvage={directory}/saved"]:
        result = run(*node.command(), *words)
        said = result.stdout + result.stderr
        assert result.returncode == 1 and "newer version" in said, said
        assert "damage" not in said and "member remove" not in said
    assert files_of(node.data) == files
    lose_log(node)
    assert "needs a repair" not in node.fails_to_start()[1]
