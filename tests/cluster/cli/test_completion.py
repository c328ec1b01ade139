"""What bash and zsh offer for a command line of raftkvctl, with a real cluster behind it."""

import os
import pty
import re
import shlex
import signal
import subprocess
import threading

import pytest

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, WITHOUT_LEAKS, environment, run
from lib.etcd_command import RAFTKV_ETCD
from lib.machines import write
from lib.rights import needs_namespaces
from lib.waiting import LIMIT, wait_until

COMPLETIONS = {
    "raftkvctl": REPOSITORY / "src/raftkvctl/completion",
    "raftkv-etcd": REPOSITORY / "src/etcd_command/completion",
}
# As the key TAB would, but for all that is possible.
ZSH = """
autoload -Uz compinit && fpath=({completions} $fpath) && compinit -u -d {dump}
everything() {{ _main_complete; compstate[insert]=all }}
zle -C everything complete-word everything
zle-line-init() {{
    BUFFER={line} CURSOR=$#BUFFER
    zle everything
    print -r -- "$BUFFER" > {answer}
    exit
}}
zle -N zle-line-init
"""


class Completer:
    def __init__(self, node, directory):
        self.directory = directory
        self.shared = node.data.parent  # by all tests, so that zsh reads its completions once
        self.variables = environment(
            PATH=f"{RAFTKVCTL.parent}:{RAFTKV_ETCD.parent}:{os.environ['PATH']}",
            RAFTKV_ENDPOINTS=node.client_address,
            TERM="dumb",
        )


class Bash(Completer):
    def offers(self, *words):
        """What it offers for the last of these words of a command line."""
        # bash gives "=" and ":" as words of their own.
        split = [part for word in words for part in re.split(r"([=:])", word) if part or word == ""]
        line = " ".join(shlex.quote(word) for word in split)
        script, function = COMPLETIONS[words[0]] / f"{words[0]}.bash", "_" + words[0].replace("-", "_")
        command = f"compopt() {{ :; }}; . {shlex.quote(str(script))}; "
        command += f"COMP_LINE={shlex.quote(' '.join(words))}; COMP_POINT=${{#COMP_LINE}}; "
        command += f"COMP_WORDS=({line}); COMP_CWORD={len(split) - 1}; {function} {words[0]} {shlex.quote(split[-1])}; "
        result = run("bash", "-c", command + 'printf "%s\\n" "${COMPREPLY[@]}"', variables=self.variables)
        assert result.returncode == 0 and not result.stderr, result.stderr
        return result.stdout.split()


def drain(terminal):
    try:
        while os.read(terminal, 4096):
            pass
    except OSError:  # its other end is closed
        pass


class Zsh(Completer):
    def offers(self, *words):
        line = " ".join(words)
        script, answer = self.directory / "complete.zsh", self.directory / "answer"
        dump, folder = self.shared / f"{words[0]}.zcompdump", COMPLETIONS[words[0]]
        values = dict(completions=folder, dump=dump, line=line, answer=answer)
        script.write_text(ZSH.format(**{name: shlex.quote(str(value)) for name, value in values.items()}))
        # The leak check stops its process, and waits forever if a SIGCONT from the shell cancels that.
        variables = {**self.variables, **WITHOUT_LEAKS}
        ours, theirs = pty.openpty()
        with subprocess.Popen(
            ["zsh", "-f", "-i"], stdin=theirs, stdout=theirs, stderr=theirs, env=variables, start_new_session=True
        ) as process:
            os.close(theirs)
            reader = threading.Thread(target=drain, args=[ours])
            reader.start()
            os.write(ours, f"source {shlex.quote(str(script))}\n".encode())
            try:
                process.wait(LIMIT)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                raise
            reader.join()
            os.close(ours)
        completed = answer.read_text().removesuffix("\n")
        if completed == line:
            return []
        offered = shlex.split(completed)[len(words) - 1 :]
        # bash is given what stands behind "=" alone.
        return [word.partition("=")[2] or word for word in offered]


@pytest.fixture(params=[Bash, Zsh])
def completer(request, cluster, directory):
    shell = request.param.__name__.lower()
    if run("sh", "-c", f"command -v {shell}").returncode != 0:
        pytest.skip(f"needs {shell}")
    return request.param(cluster.nodes[0], directory)


def test_the_flags_of_raftkv_etcd_are_completed(completer):
    assert completer.offers("raftkv-etcd", "--data-d") == ["--data-dir="]
    assert completer.offers("raftkv-etcd", "--initial-cluster-state=e") == ["existing"]
    assert completer.offers("raftkv-etcd", "sn") == ["snapshot"]


def test_commands_and_options_are_completed(completer):
    assert completer.offers("raftkvctl", "dem") == ["demote-voter"]
    assert completer.offers("raftkvctl", "--out") == ["--output="]
    assert completer.offers("raftkvctl", "--output=j") == ["json"]
    assert completer.offers("raftkvctl", "--timeout=3", "get", "--st") == ["--stale"]
    assert completer.offers("raftkvctl", "put", "--st") == []
    assert completer.offers("raftkvctl", "help", "transfer") == ["transfer-leadership"]
    assert completer.offers("raftkvctl", "--endpoints", "127.0.0.1:4711", "dem") == ["demote-voter"]
    assert completer.offers("raftkvctl", "-o", "json", "get", "--st") == ["--stale"]
    assert completer.offers("raftkvctl", "--output", "j") == ["json"]
    assert completer.offers("raftkvctl", "member", "rem") == ["remove"]
    assert completer.offers("raftkvctl", "certificate", "ren") == ["renew"]
    assert completer.offers("raftkvctl", "certificate", "node", "--add") == ["--address="]
    assert completer.offers("raftkvctl", "certificate", "rotate", "--add") == []


def test_every_command_and_option_of_the_manual_page_is_offered(completer):
    page = (REPOSITORY / "man/raftkvctl.1.scd").read_text()
    sections = dict(re.findall(r"^# (.*)\n((?:(?!# ).*\n)*)", page, re.MULTILINE))
    commands = dict(re.findall(r"^\*([a-z-]+)\*.*\n((?:\t.*\n|\n(?=\t))+)", sections["COMMANDS"], re.MULTILINE))
    overall = re.findall(r"^\*(--[a-z-]+)", sections["OPTIONS"], re.MULTILINE)
    assert sorted(completer.offers("raftkvctl", "")) == sorted(commands)
    for name, text in commands.items():
        offered = {option.rstrip("=") for option in completer.offers("raftkvctl", name, "--")}
        assert offered == {*overall, *re.findall(r"^\t\*(--[a-z-]+)", text, re.MULTILINE)}, name


def test_only_commands_with_actions_offer_them(completer):
    assert sorted(completer.offers("raftkvctl", "auth", "")) == ["disable", "enable", "status"]
    assert completer.offers("raftkvctl", "certificate", "--days", "7", "rev") == ["revoke"]
    assert completer.offers("raftkvctl", "auth", "status", "e") == []
    assert completer.offers("raftkvctl", "txn", "p") == []
    assert completer.offers("raftkvctl", "no-such-command", "p") == []


def test_file_names_are_completed_where_a_file_is_expected(completer, directory):
    (directory / "saved.raftkv").touch()
    start, whole = f"{directory}/sav", [f"{directory}/saved.raftkv"]
    assert completer.offers("raftkvctl", "check", start) == whole
    assert completer.offers("raftkvctl", "put", f"--file={start}") == whole
    assert completer.offers("raftkvctl", "--config", start) == whole
    assert completer.offers("raftkvctl", "get", f"--prefix={start}") == []


# raftkvctl is given a second then, so a machine under load may offer nothing at first.


def wait_until_offered(completer, words, names):
    wait_until(f"{words} is completed with {names}", lambda: sorted(completer.offers(*words)) == sorted(names))


def test_names_of_clusters_are_completed(completer, directory):
    completer.variables["HOME"] = str(directory)
    for name in "staging", "production", "$(touch ran)":
        write(directory / f".config/raftkv/clusters/{name}/client.conf")
    assert completer.offers("raftkvctl", "--cluster=st") == ["staging"]
    assert completer.offers("raftkvctl", "diff", "--source-cluster=p") == ["production"]


def test_names_of_members_are_completed(cluster, completer):
    node, names = cluster.nodes[0], [member.name for member in cluster.nodes]
    wait_until_offered(completer, ["raftkvctl", "remove-server", ""], names)
    wait_until_offered(completer, ["raftkvctl", "transfer-leadership", names[1]], [names[1]])
    wait_until_offered(completer, ["raftkvctl", "member", "remove", ""], names)
    completer.variables["RAFTKV_ENDPOINTS"] = "127.0.0.1:1"
    wait_until_offered(completer, ["raftkvctl", f"--endpoints={node.client_address}", "demote-voter", "n"], names)
    wait_until_offered(completer, ["raftkvctl", "--endpoints", node.client_address, "demote-voter", "n"], names)
    bus = [f"--bus={cluster.bus.address}", f"--node={node.name}"]
    wait_until_offered(completer, ["raftkvctl", *bus, "remove-server", ""], names)


def test_tokens_of_operations_are_completed(cluster, completer):
    with cluster.nodes[0].client() as client:
        client.call("snapshot")
        tokens = [f"{operation.token:016x}" for operation in client.call("operations").operations]
    assert tokens
    wait_until_offered(completer, ["raftkvctl", "await", ""], tokens)
    wait_until_offered(completer, ["raftkvctl", "cancel", tokens[0][:15]], [t for t in tokens if t[:15] == tokens[0][:15]])


def test_names_of_nodes_that_ask_to_join_are_completed(cluster, completer):
    node = cluster.make_node("joiner" + type(completer).__name__)
    node.settings = [f"Join={cluster.nodes[0].peer_address}"]
    node.write_configuration()
    node.start()
    try:
        for command in ("accept", "reject"):
            wait_until_offered(completer, ["raftkvctl", command, node.name[:-2]], [node.name])
    finally:
        node.stop()


@needs_namespaces
def test_the_completion_of_raftkvd_takes_file_names_as_data(directory):
    for name in "db-1", "$(touch ran)":
        write(directory / f"etc/raftkv/{name}.conf")
    script = f"""mount --bind etc /etc; . {REPOSITORY}/src/daemon/completion/raftkvd.bash
        COMP_WORDS=(raftkvd '') COMP_CWORD=1; _raftkvd raftkvd '' raftkvd; echo "${{COMPREPLY[*]}}" """
    assert run("unshare", "--mount", "bash", "-c", script, cwd=directory).stdout == "db-1\n"
    assert not (directory / "ran").exists()
