"""Status 0 means that the job is done: no command succeeds with a wrong or partial result."""

import json
import os
import subprocess

import pytest

from lib.cluster import RAFTKVCTL, RAFTKVD, environment, run
from lib.ctl import Ctl, over_tcp
from lib.processes import start_child
from lib.pulling import Site
from lib.relay import PASS, Relay
from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import LIMIT, PATIENT, wait_until

USAGE, INCOMPLETE, INVALID, TIMEOUT, NO_SPACE, UNAVAILABLE = 2, 7, 11, 17, 20, 22


def export_of(items, **fields):
    return json.dumps({"items": items, **fields})


def test_a_list_has_one_revision_even_if_its_reader_outlasts_the_history(make_cluster):
    ctl = over_tcp(make_cluster(1).leader())
    ctl("import", "-", input=export_of([{"key": f"jobs/b/{i:04}", "value": "x" * 200} for i in range(3000)]))
    ctl("put", "jobs/c/payroll", "due")

    command = [RAFTKVCTL, *ctl.where, "list", "jobs/", "--output=json"]
    with start_child(command, stdout=subprocess.PIPE, env=environment()) as listing:
        start = os.read(listing.stdout.fileno(), 1)
        ctl("txn", input="delete jobs/c/payroll\nput jobs/a/payroll due")
        spooled = f"/proc/{listing.pid}/fd"
        wait_until(
            "it has read ahead",
            lambda: any(os.stat(f"{spooled}/{fd}").st_size > 600000 for fd in os.listdir(spooled)),
        )
        ctl("compact", ctl.json("put", "other", "1")["revision"])
        keys = [item["key"] for item in json.loads(start + listing.stdout.read())["items"]]
        assert listing.wait(LIMIT) == 0
    assert len(keys) == 3001 and keys[-1] == "jobs/c/payroll"


def test_health_fails_at_the_quota_but_the_check_for_containers_does_not(make_cluster):
    cluster = make_cluster(3, (*PATIENT, "QuotaBytes=16M"))
    leader, silent = cluster.leader(), cluster.followers()[0]
    ctl = over_tcp(leader)
    puts = (run(RAFTKVCTL, *ctl.where, "put", f"k{i}", "-", input="x" * 2**21) for i in range(20))
    assert any(put.returncode == NO_SPACE for put in puts)
    wait_until("health fails", lambda: run(RAFTKVCTL, *ctl.where, "health").returncode == UNAVAILABLE)
    silent.pause()  # which delays the node's verdict
    try:
        for way in ctl, Ctl(f"--bus={leader.bus.address}", f"--node={leader.name}"):
            assert not way.json("health", status=UNAVAILABLE)["healthy"]
            way("verify-leader")
            hurried = run(RAFTKVCTL, *way.where, "health", "--timeout=1")
            assert hurried.returncode in (UNAVAILABLE, TIMEOUT), hurried.stdout
    finally:
        silent.resume()


@needs_mounts
def test_health_waits_for_a_late_member_before_it_says_that_writes_are_refused(make_cluster):
    cluster = make_cluster(2, PATIENT)
    leader, [late], full = cluster.leader(), cluster.followers(), cluster.make_node()
    steps = [late.resume, late.pause]

    def misses_the_first_status(request):
        if request.status.cluster and steps:
            steps.pop()()

    with own_disk(full) as disk, Relay(leader.client_port, PASS, disturbs=misses_the_first_status) as relay:
        full.start()
        cluster.add(full)
        cluster.wait_until_all_have_met()
        disk.fill(leave=50 * MIB)
        cluster.put(leader, b"small", b"")
        wait_until("it lacks space", lambda: full.status().alarm == "no-space")
        try:
            assert "healthy" in Ctl(f"--endpoints={relay.address}")("health").stdout and not steps
        finally:
            late.resume()


@pytest.mark.parametrize(
    "text",
    [
        "if k version = 0\n\nput a 1\n\nput b 2\n",
        "\nput a 1\n\nput b 2\n",
        "put 'a b'\n",
        "put a 1\rput b 2\n",
    ],
)
def test_txn_refuses_what_it_would_misread(cluster, text):
    ctl = over_tcp(cluster.leader())
    before = ctl.json("list")["items"]
    assert "Line " in ctl("txn", input=text, status=INVALID).stderr
    assert ctl.json("list")["items"] == before


@pytest.mark.parametrize("name", ["locks/job/{}", "elections/job/x{}", "etcd's/{:x}"])
def test_revert_neither_breaks_nor_revives_a_lock(cluster, name):
    ctl = over_tcp(cluster.leader())
    with cluster.leader().client() as client:
        released, held = (client.call("grant_lease", ttl_ms=600000).lease for _ in range(2))
        old, new = name.format(released), name.format(held)
        point = client.call("put", key=old.encode(), lease=released).revision
        client.delete(old.encode())
        client.call("put", key=new.encode(), lease=held)
    assert "left alone: 2" in ctl("revert", "--match=*", f"--to={point}", "--yes").stderr
    assert [item["key"] for item in ctl.json("list", name.split("/")[0])["items"]] == [new]


def test_the_turn_to_reboot_is_a_lock_although_it_has_no_lease(cluster):
    ctl = over_tcp(cluster.leader())
    free = ctl.json("put", "other", "1")["revision"]
    taken = ctl.json("put", "reboot/turn", "db-1 machine boot")["revision"]
    export = ctl("list", "reboot/", "--output=json").stdout
    ctl("revert", "--match=*", f"--to={free}", "--yes")
    assert ctl("get", "reboot/turn").stdout == "db-1 machine boot\n"
    ctl("delete", "reboot/turn")
    ctl("revert", "--match=*", f"--to={taken}", "--yes")
    ctl("import", "-", input=export, status=INCOMPLETE)
    assert ctl.json("list", "reboot/")["items"] == []


def test_raftkvd_fails_if_its_report_cannot_be_written(make_node):
    node = make_node()
    node.start()
    node.stop()
    for work in "--version", "--check-config", "--verify":
        command = RAFTKVD, f"--config={node.configuration}", node.name, work
        run(*command, check=True)
        result = run("sh", "-c", '"$@" > /dev/full', "sh", *command)
        assert result.returncode == 1 and "standard output" in result.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to drop a capability")
def test_pull_installs_nothing_that_its_check_has_not_seen(cluster, directory):
    site = Site(cluster, directory)
    site.push({"file": "broken"})
    pull = [
        "setpriv",
        "--bounding-set=-sys_admin",
        RAFTKVCTL,
        *site.ctl.where,
        "pull",
        site.prefix,
        site.target,
    ]
    refused = run(*pull, f"--prepare=! grep -qs broken {site.target}/file")
    assert refused.returncode == USAGE and "--prepare-is-relative" in refused.stderr
    assert run(*pull, "--prepare=! grep -q broken file", "--prepare-is-relative").returncode == 1
    assert not (site.target / "file").exists()
    site.push({"file": "good"})
    run(*pull, "--prepare=! grep -q broken file", "--prepare-is-relative", check=True)
    unit = {"PREFIX": site.prefix, "DIRECTORY": str(site.target), "PREPARE_IS_RELATIVE": "yes"}
    run(*pull, "--prepare=true", "--unit-settings=/dev/null", variables=unit, check=True)


@pytest.mark.parametrize(
    "text, words",
    [
        (export_of([{"key": "a", "value": "1"}, {"key": "b", "value": "1", "lease": 5}]), []),
        (export_of([{"key": "a", "value": "1"}], more=True), []),
        (
            json.dumps(
                {"header": {}, "kvs": [{"key": "YQ==", "value": "MQ==", "mod_revision": 2}], "more": True}
            ),
            [],
        ),
        (export_of([{"key": "a", "value": "1"}]), ["--skip=2"]),
    ],
)
def test_a_partial_import_has_a_status_of_its_own(cluster, directory, text, words):
    ctl = over_tcp(cluster.leader())
    (directory / "export").write_text(text)
    ctl("import", directory / "export", *words, status=INCOMPLETE)
    ctl("import", "-", *words, input=text, status=INCOMPLETE)


def test_every_escaped_character_arrives_wherever_the_input_is_cut(cluster):
    ctl = over_tcp(cluster.leader())
    planes = "".join(
        chr(plane + low) for plane in range(0x10000, 0x110000, 0x10000) for low in (0, 0xD800, 0xDFFF)
    )
    values = {f"text/{pad:02}": "x" * pad + f'{planes}\\ud800"é\ud7ff' * 9 for pad in range(13)}
    ctl("import", "-", input=export_of([{"key": key, "value": value} for key, value in values.items()]))
    with cluster.leader().client() as client:
        assert {key: client.get(key.encode()).decode() for key in values} == values
    for half in "\ud800", "\udc00", "\ud800\ud800", "\ud800\n":
        assert (
            "surrogate"
            in ctl("import", "-", input=export_of([{"key": "k", "value": half}]), status=INVALID).stderr
        )


@pytest.mark.parametrize(
    "span, readings",
    [
        ("1h30", "1h30min or 1h30s"),
        ("1 000", "1000 or the sum 1s 000"),
        ("30M", "30min or 30months"),
        ("1d 6", "1d 6h or 1d 6s"),
    ],
)
def test_a_duration_with_two_readings_is_refused_with_both(make_node, span, readings):
    for words in (
        ["put", "k", "v", f"--ttl={span}"],
        ["status", f"--timeout={span}"],
        ["get", "k", f"--revision={span} ago"],
    ):
        result = run(RAFTKVCTL, *words)
        assert result.returncode == USAGE and readings.split(" or ")[0] in result.stderr, result.stderr
    assert readings in make_node(settings=("[Raft]", f"HistorySec={span}")).fails_to_start()[1]


@pytest.mark.parametrize("span", ["1,5h", "1:30"])
def test_a_duration_that_has_no_reading_is_not_given_two(span):
    result = run(RAFTKVCTL, "put", "k", "v", f"--ttl={span}")
    assert result.returncode == USAGE and "a duration such as" in result.stderr
