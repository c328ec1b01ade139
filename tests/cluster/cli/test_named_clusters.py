"""--cluster= and $RAFTKV_CLUSTER lead to the cluster of that name or to an error, in every client."""

import json
import os
import re
import sys

import pytest

from lib import python_package
from lib.cluster import BUILD, RAFTKV_BENCH, RAFTKVCTL, free_port, run
from lib.console import Console
from lib.ctl import Ctl
from lib.machines import write
from lib.terminal import Terminal

USAGE = 2


class Home:
    """A user whose ordinary settings lead to `usual`, and who has named `staging`."""

    def __init__(self, directory, usual, staging):
        self.path, self.usual, self.staging = directory / "home", usual, staging
        write(self.path / ".config/raftkv/client.conf", "[Client]", f"Endpoints={usual.client_address}")
        self.name("staging", f"Endpoints={staging.client_address}")
        self.variables = {
            "HOME": str(self.path), "XDG_CONFIG_HOME": "", "RAFTKV_CONFIG": "", "RAFTKV_TLS": "",
            "PATH": f"{RAFTKVCTL.parent}:{os.environ['PATH']}", **python_package.VARIABLES,
        }  # fmt: skip

    def name(self, name, *settings):
        write(self.path / f".config/raftkv/clusters/{name}/client.conf", "[Client]", *settings)

    def ctl(self, *words, status=0, **variables):
        return Ctl()(*words, status=status, variables=self.variables | variables)

    def python(self, text, **variables):
        python_package.load()
        return run(sys.executable, "-c", f"import raftkv\n{text}", variables=self.variables | variables)

    def keys(self):
        return set(self.usual.contents()), set(self.staging.contents())


@pytest.fixture
def home(make_cluster, directory):
    return Home(directory, make_cluster(1).leader(), make_cluster(1).leader())


def test_the_option_and_the_variable_select_the_cluster_and_nothing_is_remembered(home):
    home.ctl("--cluster=staging", "put", "option", "")
    home.ctl("put", "variable", "", RAFTKV_CLUSTER="staging")
    home.ctl("put", "both", "", "--cluster", "staging", RAFTKV_CLUSTER="other")
    home.ctl("put", "usual", "")
    home.ctl("put", "file", "", f"--config={home.path}/.config/raftkv/client.conf", RAFTKV_CLUSTER="staging")
    assert home.keys() == ({b"usual", b"file"}, {b"option", b"variable", b"both"})


def test_the_settings_of_other_clusters_do_not_apply(home):
    write(home.path / ".config/raftkv/ca.crt", "not a certificate")
    others = {
        "RAFTKV_ENDPOINTS": home.usual.client_address, "RAFTKV_CONFIG": "/nonexistent", "RAFTKV_USER": "bob",
        "RAFTKV_PASSWORD_FILE": "/nonexistent", "RAFTKV_TLS": "/nonexistent", "RAFTKV_CACERT": "/nonexistent",
    }  # fmt: skip
    home.ctl("--cluster=staging", "put", "own", "", **others)
    home.ctl("--cluster=staging", "lock", "job", "--", "raftkvctl", "put", "child", "", **others)
    assert home.keys() == (set(), {b"own", b"child"})


def test_a_name_that_cannot_be_used_never_leads_to_another_cluster(home):
    home.name("bare")
    home.name("broken", "Endpoint=a:1")
    complaints = {
        "stagign": "no cluster named stagign in .* bare, broken, staging", "": "empty",
        "..": "must have 1 to 63", "../../raftkv": "must have 1 to 63", "x" * 100_000: "must have 1 to 63",
        "bare": "has no Endpoints=", "broken": "client.conf:2: unknown key",
    }  # fmt: skip
    for name, complaint in complaints.items():
        for result in (
            home.ctl(f"--cluster={name}", "put", "a", "", status=USAGE),
            home.ctl("put", "a", "", status=USAGE, RAFTKV_CLUSTER=name),
            home.ctl("import", f"--source-cluster={name}", status=USAGE),
            run(RAFTKV_BENCH, "put", variables=home.variables | {"RAFTKV_CLUSTER": name}),
        ):
            assert result.returncode == USAGE and re.search(complaint, result.stderr), result.stderr
    assert home.keys() == (set(), set())


def test_two_choices_of_a_cluster_are_refused(home):
    usual, file = home.usual.client_address, home.path / ".config/raftkv/client.conf"
    for variable, value in ("RAFTKV_ENDPOINTS", usual), ("RAFTKV_CONFIG", str(file)):
        result = home.ctl("put", "a", "", status=USAGE, RAFTKV_CLUSTER="staging", **{variable: value})
        assert f"Both $RAFTKV_CLUSTER and ${variable}" in result.stderr
    for words in [f"--config={file}"], ["--bus=session", "--node=a"], [f"--endpoints={usual}"]:
        home.ctl("--cluster=staging", "put", "a", "", *words, status=USAGE)
    home.ctl("put", "a", "", f"--endpoints={usual}", status=USAGE, RAFTKV_CLUSTER="staging")
    home.ctl("--cluster=staging", "put", "member", "", f"--endpoints={home.staging.client_address}")
    assert home.keys() == (set(), {b"member"})


def test_commands_without_a_cluster_ignore_the_variable(home):
    home.ctl("help", RAFTKV_CLUSTER="unknown")
    assert "No such file" in home.ctl("check", "/nonexistent", status=1, RAFTKV_CLUSTER="unknown").stderr


def test_a_script_inherits_the_cluster_and_can_choose_another(home):
    home.name("production", f"Endpoints={home.usual.client_address}")
    script = """
        raftkvctl put "inherited-$RAFTKV_CLUSTER" "" > /dev/null
        raftkvctl whoami -o json
        RAFTKV_CLUSTER=production raftkvctl put variable "" > /dev/null
        raftkvctl --cluster=production lock job -- raftkvctl put grandchild "" > /dev/null
        raftkvctl --config="$HOME/.config/raftkv/client.conf" lock job -- raftkvctl whoami -o json"""
    output = home.ctl("--cluster=staging", "lock", "job", "--", "sh", "-ec", script).stdout
    assert [json.loads(line).get("cluster") for line in output.splitlines()] == ["staging", None]
    assert home.keys() == ({b"variable", b"grandchild"}, {b"inherited-staging"})


def test_status_and_whoami_name_the_cluster(home):
    for command in "status", "whoami":
        header, row = home.ctl("--cluster=staging", command).stdout.splitlines()[:2]
        assert (header.split()[-1], row.split()[-1]) == ("CLUSTER", "staging")
        shown = json.loads(home.ctl(command, "-ojson", RAFTKV_CLUSTER="staging").stdout)
        assert shown["cluster"] == "staging"
        assert "CLUSTER" not in home.ctl(command).stdout
        assert "cluster" not in json.loads(home.ctl(command, "-ojson").stdout)
    with Terminal("env", f"HOME={home.path}", RAFTKVCTL, "--cluster=staging", "status") as terminal:
        terminal.wait_for("Cluster: staging")


def test_the_commands_in_hints_name_the_cluster_if_they_connect_to_one(home):
    errors = home.ctl("--cluster=staging", "await", "wrong", status=USAGE).stderr
    assert 'Run "raftkvctl --cluster=staging operations"' in errors
    assert 'Run "raftkvctl operations"' in home.ctl("await", "wrong", status=USAGE).stderr
    home.name("down", f"Endpoints=127.0.0.1:{free_port()}")
    errors = home.ctl("--cluster=down", "health", "--timeout=1", status=1).stderr
    assert "clusters/down/client.conf:2" in errors


def test_a_password_prompt_names_the_cluster(home):
    home.name("private", f"Endpoints={home.staging.client_address}", "User=bob")
    for words in ["--cluster=private", "whoami"], ["--cluster=staging", "import", "--source-cluster=private"]:
        with Terminal("env", f"HOME={home.path}", RAFTKVCTL, *words, controlling=True) as terminal:
            terminal.wait_for("Password of bob in cluster private: ")
    words = "--cluster=staging", "--no-ask-password", "import", "--source-cluster=private"
    with Terminal("env", f"HOME={home.path}", RAFTKVCTL, *words, controlling=True) as terminal:
        terminal.wait_for("No key was written")
        assert "Password of" not in terminal.read()


def test_the_library_reads_the_variable_unless_the_program_has_chosen(home):
    variables = home.variables | {"RAFTKV_CLUSTER": "staging"}
    with Console(**variables) as program:
        assert program.put("plain") == "ok"
    for key, file in ("configured", ""), ("file", home.path / ".config/raftkv/client.conf"):
        with Console(**variables) as program:
            program.send(f"configure {file}")
            assert program.next("configure") == "ok" and program.put(key) == "ok"
    with Console(home.usual.client_address, **variables) as program:
        assert program.put("endpoints") == "ok"
    assert home.keys() == ({b"file", b"endpoints"}, {b"plain", b"configured"})


def test_a_program_can_name_its_cluster(home):
    with Console(home.usual.client_address, **home.variables) as program:
        program.send("cluster stagign", "cluster staging")
        assert "no cluster named stagign" in program.next("cluster")
        assert program.next("cluster") == "ok" and program.put("named") == "ok"
    assert home.keys() == (set(), {b"named"})


def test_the_library_creates_no_client_for_an_unknown_name(home):
    console = BUILD / "tests/lib/programs/library-console"
    assert run(console, input="", variables=home.variables | {"RAFTKV_CLUSTER": "staging"}).returncode == 0
    assert run(console, input="", variables=home.variables | {"RAFTKV_CLUSTER": "stagign"}).returncode != 0


def test_python_takes_the_name_from_an_argument_or_the_variable(home):
    assert not home.python("raftkv.Client().put('variable', '')", RAFTKV_CLUSTER="staging").stderr
    assert not home.python("raftkv.Client(cluster='staging').put('argument', '')", RAFTKV_CLUSTER="x").stderr
    for text, variables, complaint in [
        ("raftkv.Client()", {"RAFTKV_CLUSTER": "stagign"}, "no cluster named stagign"),
        ("raftkv.Client()", {"RAFTKV_CLUSTER": ""}, "$RAFTKV_CLUSTER is empty"),
        ("raftkv.AsyncClient(cluster='stagign')", {}, "no cluster named stagign"),
        ("raftkv.Client(cluster='')", {"RAFTKV_CLUSTER": "staging"}, "must not be empty"),
        ("raftkv.Client('a:1', cluster='staging')", {}, "cannot be used with endpoints"),
    ]:
        assert complaint in home.python(f"{text}.put('wrong', '')", **variables).stderr
    assert home.keys() == (set(), {b"variable", b"argument"})
