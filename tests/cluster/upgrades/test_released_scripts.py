"""Scripts get the same standard output and exit statuses from raftkvctl as from its latest release.

The scripts are in released_scripts.txt. All run against nodes of the current version. JSON objects may
gain members; anything else must stay as it is."""

import itertools
import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

from lib.cluster import RAFTKVCTL, free_port, run
from lib.protocol import raftkv
from lib.releases import LATEST, build_release
from lib.tokens import fast_password
from lib.waiting import PATIENT, wait_until

# The timeout of each attempt. There are several attempts, because the cluster's own writes and a loaded
# machine can make two runs differ.
TIMEOUTS = [0.3, 1.5, 5]
PASSWORD = fast_password()
PROLOGUE = """
record() { "$@"; status=$?; echo $status >> statuses; return $status; }
ctl() { record "$CTL" $OPTIONS "$@"; }
plain() { "$CTL" "$@"; }
as() { user=$1; shift; echo "$PASSWORD" > password; ctl --user="$user" --password-file=password "$@"; }
alive() { grep -qs '^State:.[^Z]' "/proc/$(cat pid)/status" && kill -9 "$(cat pid)" && echo alive; }
"""
START_DAEMON = "echo $(setsid --fork sh -c 'echo $$; exec sleep 600 > /dev/null 2>&1') > pid"

ID = r"\b(?:[0-9a-f]{16}){1,2}\b"  # the longer form identifies a key
MASKS = {"": r"\d+ ms\b", "~": rf"{ID}|\d{{3,}}", "~~": rf"{ID}|\d[\d.]*", "+": rf"{ID}|\d[\d.]*"}


class Script(NamedTuple):
    state: str
    once: bool
    mode: str
    text: str


def read_scripts():
    for line in Path(__file__).with_name("released_scripts.txt").read_text().splitlines():
        if heading := re.fullmatch(r"\[(\w+)( once)?\]", line):
            state, once = heading.groups()
        elif line and not line.startswith("#"):
            mode, text = re.fullmatch(r"(?:(~~|~|\+) )?(.*)", line).groups("")
            yield Script(state, bool(once), mode, text)


SCRIPTS = list(read_scripts())


@pytest.fixture(scope="module")
def released():
    return build_release(LATEST) / "src/raftkvctl/raftkvctl"


# ---- comparing ----


def masked(text, mode):
    text = re.sub("To undo this: .*", "To undo this", text)  # test_printed_commands.py runs such lines
    text = re.sub(MASKS[mode], "N", text)
    return re.sub(" +", " ", text) if mode else text  # columns are as wide as their numbers


def keeps_json(old, new, mode):
    if isinstance(old, dict) and isinstance(new, dict):
        old.pop("slowness", None)  # it comes and goes with the machine's load
        return list(old) == [name for name in new if name in old] and all(
            keeps_json(old[name], new[name], "~~" if name.endswith("seconds") else mode) for name in old
        )
    if isinstance(old, list) and isinstance(new, list):
        return len(old) == len(new) and all(keeps_json(*pair, mode) for pair in zip(old, new))
    return type(old) is type(new) and masked(str(old), mode) == masked(str(new), mode)


def keeps_line(old, new, mode):
    if old.startswith("{") and new.startswith("{"):
        same_spacing = re.match(r"\W*\w*\W*", old)[0] == re.match(r"\W*\w*\W*", new)[0]
        return same_spacing and keeps_json(json.loads(old), json.loads(new), mode)
    return masked(old, mode) == masked(new, mode)


def keeps_output(old, new, mode):
    old, new = old.split("\n"), new.split("\n")
    if mode == "+" and not old[0].startswith("{"):
        return {masked(line, mode) for line in old} <= {masked(line, mode) for line in new}
    return len(old) == len(new) and all(keeps_line(*pair, mode) for pair in zip(old, new))


# ---- running ----


class Comparison:
    def __init__(self, released, directory, node, **variables):
        self.released, self.directory = released, directory
        self.numbers = itertools.count(1000)
        self.variants = ["", "--output=json", f"--bus={node.bus.address} --node={node.name}"]
        self.variables = {
            "RAFTKV_ENDPOINTS": node.client_address, "BUS": node.bus.address, "PASSWORD": PASSWORD,
            "NOBODY": f"127.0.0.1:{free_port()}", "START_DAEMON": START_DAEMON, **variables,
        }  # fmt: skip

    def output_of(self, program, options, script, timeout):
        """Standard output and all exit statuses. The script has no terminal, like a job of cron."""
        number = next(self.numbers)
        place = self.directory / str(number)
        place.mkdir()
        (place / "statuses").touch()
        own = {"CTL": program, "OPTIONS": options, "N": number, "K": f"new/{number}", "T": timeout}
        variables = {name: str(value) for name, value in (self.variables | own).items()}
        result = run(
            "sh", "-c", PROLOGUE + script.text, variables=variables, cwd=place,
            stdin=subprocess.DEVNULL, start_new_session=True, errors="backslashreplace",
        )  # fmt: skip
        return result.stdout, (place / "statuses").read_text().split(), result.returncode

    def difference(self, script, options):
        for timeout in TIMEOUTS:
            new = self.output_of(RAFTKVCTL, options, script, timeout)
            assert new[1] or new[2] < 0, f"raftkvctl did not run in: {script.text}"
            old = self.output_of(self.released, options, script, timeout)
            if old[1:] == new[1:] and keeps_output(old[0], new[0], script.mode):
                return None
        return f"{script.text}\nwith '{options}'\n  released: {old}\n  now: {new}"

    def check(self, state, threads=1):
        runs = [
            (script, options)
            for script in SCRIPTS
            if script.state == state
            for options in self.variants[: 1 if script.once else None]
        ]
        assert runs
        with ThreadPoolExecutor(threads) as pool:
            found = list(filter(None, pool.map(lambda arguments: self.difference(*arguments), runs)))
        if found:
            pytest.fail("\n\n".join(found), pytrace=False)


@pytest.fixture
def prepare(make_cluster, released, tmp_path):
    def make(size=3, settings=PATIENT):
        cluster = make_cluster(size, settings)
        with cluster.nodes[0].client() as client:
            while client.put(b"padding", b"").revision < 100:  # so that "~" masks every revision
                pass
            values = {b"a": b"1", b"b": "é".encode(), b"binary": b"\0\xff", b"empty": b"", b"lines": b"a\nb"}
            first, *_ = [client.put(b"app/" + key, value).revision for key, value in values.items()]
            client.put(b"app/\xff key", b"odd")
        cluster.wait_until_all_are_equal()
        variables = {"FIRST": str(first)}
        for node in cluster.nodes:
            letter = node.name[-1]
            variables |= {f"PEER_{letter}": node.peer_address, f"CLIENTS_{letter}": node.client_address}
        return cluster, Comparison(released, tmp_path, cluster.nodes[0], **variables)

    return make


# ---- the states of the cluster ----


def test_a_healthy_cluster(prepare):
    _, comparison = prepare()
    comparison.check("healthy")


def test_operations_and_changes_of_membership(prepare):
    cluster, comparison = prepare()
    with cluster.nodes[0].client() as client:
        client.call("grant_lease", ttl_ms=3600 * 1000)
    comparison.check("operations")
    comparison.check("changing")


def test_a_compacted_history(prepare):
    cluster, comparison = prepare(1)
    with cluster.nodes[0].client() as client:
        client.call("compact", revision=client.put(b"app/a", b"2").revision)
    comparison.check("compacted")


def test_a_member_that_is_down(prepare):
    cluster, comparison = prepare()
    cluster.nodes[2].stop()
    comparison.check("degraded", threads=4)


def test_a_cluster_without_a_leader(prepare):
    cluster, comparison = prepare(2, settings=())
    cluster.nodes[1].kill()
    wait_until("there is no leader", lambda: not cluster.nodes[0].status().leader)
    comparison.check("leaderless", threads=12)


def test_a_node_in_no_cluster(make_cluster, released, tmp_path):
    node = make_cluster(0).make_node()
    node.start()
    Comparison(released, tmp_path, node).check("outside", threads=4)


def test_access_control(prepare):
    cluster, comparison = prepare(1)
    readable = raftkv.Permission(range=raftkv.KeyRange(prefix=b"app/"), read=True)
    with cluster.nodes[0].client() as client:
        for name in ("admin", "reader"):
            client.call("set_user", user=raftkv.User(name=name, roles=[f"{name}s"]), password=PASSWORD)
        client.call("authenticate", user="admin", password=PASSWORD)
        client.call("set_role", role=raftkv.AccessRole(name="admins", administer=True))
        client.call("set_role", role=raftkv.AccessRole(name="readers", permissions=[readable]))
    comparison.check("protected")


def test_the_scripts_use_every_command_and_option(released):
    def help_of(*words):
        return run(released, "help", *words).stdout

    commands = re.findall(r"^  ([a-z-]+)", help_of().partition("Options:")[0], re.MULTILINE)
    options = re.findall(r"^ +(--[a-z-]+)", "".join([help_of(), *map(help_of, commands)]), re.MULTILINE)
    text = PROLOGUE + " ".join(script.text for script in SCRIPTS)
    assert commands and set(commands) <= set(re.findall(r"\b(?:ctl|as \w+) ([a-z-]+)", text))
    assert options and set(options) <= set(re.findall(r"--[a-z-]+", text))
