"""raftkvctl edit loses neither the user's text nor somebody else's write."""

import json
import os
import random
import re
import shlex
import signal
import stat

import pytest

from documents import blocks, section
from lib.cluster import RAFTKVCTL, run
from lib.ctl import Ctl, over_tcp
from lib.proxy import Proxy
from lib.terminal import Terminal
from lib.waiting import wait_until

KEY = "app/settings.json"
LOCAL, USAGE, INVALID, NOT_FOUND, CONFLICT, TOO_LARGE, DENIED = 1, 2, 11, 12, 14, 18, 24
VALUE_SIZE_MAX = 4 << 20


class Desk:
    """An editor here is a shell script. It gets the file as $1, and `ctl` runs raftkvctl as somebody else."""

    def __init__(self, node, directory):
        self.node, self.directory, self.ctl = node, directory, over_tcp(node)
        self.temporary = directory / "temporary"
        self.temporary.mkdir()
        self.put(b"old")

    def put(self, value, **options):
        with self.node.client() as client:
            return client.put(KEY.encode(), value, **options).revision

    def item(self):
        with self.node.client() as client:
            return client.call("get", key=KEY.encode(), allow_missing=True).item

    def variables(self, *scripts):
        """The editor runs the next script each time it is started."""
        for number, script in enumerate(scripts):
            (self.directory / f"script{number}").write_text(script)
        (self.directory / "runs").write_text("")
        (self.directory / "editor").write_text(
            f"""cd {self.directory}; ctl() {{ {RAFTKVCTL} {self.ctl.where[0]} "$@" > /dev/null; }}
            run=$(wc -l < runs); echo >> runs; . ./script$run"""
        )
        return {"VISUAL": f"sh -e {self.directory}/editor", "TMPDIR": str(self.temporary)}

    def edit(self, script, *words, status=0, ctl=None):
        return (ctl or self.ctl)("edit", KEY, *words, status=status, variables=self.variables(script))

    def on_terminal(self, *scripts, words=None, **variables):
        words, variables = words or self.ctl.where, self.variables(*scripts) | variables
        return Terminal(RAFTKVCTL, *words, "edit", KEY, controlling=True, **variables)

    def left(self):
        return {path.name: path.read_bytes() for path in self.temporary.glob("*/*")}

    def kept(self, message):
        return open(re.search(r"kept in (\S+)", message)[1], "rb").read()

    def follow_advice(self, message):
        command = re.search(r"(?:with|run): (.*)", message)[1].replace("SECONDS", "600")
        words = shlex.split(command.partition("raftkvctl ")[2])
        run(RAFTKVCTL, *words, *["--yes"] * ("revert" in words), check=True)


@pytest.fixture
def desk(cluster, directory):
    desk = Desk(cluster.nodes[0], directory)
    yield desk
    desk.ctl("delete", KEY)


def writes(text):
    """An editor that ends the last line, as most do."""
    return f"printf '%s\\n' {shlex.quote(text)} > \"$1\"\n"


def answer(terminal, question, letter):
    terminal.wait_for(f"(?s){question}.*keep the file\\? $")
    terminal.type(f"{letter}\n")
    terminal.wait_for(f"(?s){question}.*keep the file\\? {letter}")


@pytest.mark.parametrize(
    "value",
    [b"old", b"old\n", b"old\n\n", b"old\r\nb", b"old\r\nb\r\n", b"old\r\nb\nc", b"old\r",
     b"old\t\\x41 \x1b ", b"\xef\xbb\xbfold \xc3\xa4", b"old \xe4\\n\n",
     b"old" + bytes(range(256)) + b"\r\n\0"],
)  # fmt: skip
def test_vim_changes_only_what_was_edited(desk, value):
    revision, vim = desk.put(value), "vim -u NONE -i NONE -N -e -s"
    unchanged = desk.edit(f'{vim} -c wq "$1"', "--output=json")
    assert json.loads(unchanged.stdout) == {"revision": revision, "changed": False}
    changed = desk.edit(f'{vim} -c 1s/old/new/ -c wq "$1"')
    assert desk.item().value == value.replace(b"old", b"new")
    assert changed.stdout == f"revision {desk.item().modify_revision}\n" and not os.listdir(desk.temporary)


def test_the_default_editor_on_a_terminal(desk):
    (desk.directory / "bin").mkdir()
    (desk.directory / "bin/vi").symlink_to("/usr/bin/vim")
    command = "env", f"PATH={desk.directory}/bin", RAFTKVCTL, *desk.ctl.where, "edit", KEY
    variables = dict(VISUAL="", EDITOR="", TERM="vt100", HOME=str(desk.directory), TMPDIR=str(desk.temporary))
    with Terminal(*command, controlling=True, **variables) as terminal:
        terminal.wait_for("old")
        terminal.type("\x03")  # belongs to the editor
        terminal.wait_for(":qa")
        terminal.type("Aer\x1b:wq\r")
        terminal.wait()
    assert desk.item().value == b"older" and not os.listdir(desk.temporary)


def test_the_guides_recipe(desk):
    [recipe] = blocks(section("docs/guide/keys.md#basics", "## Change a value"), "sh")
    desk.ctl("put", "app/colour", "blue")
    path = f"{RAFTKVCTL.parent}:{os.environ['PATH']}"
    variables = {"PATH": path, "RAFTKV_ENDPOINTS": desk.node.client_address}
    run("sh", "-c", recipe, variables=variables, check=True)
    assert desk.ctl("get", "app/colour", "--raw").stdout == "green"


def test_the_file_is_private_and_harmlessly_named(desk):
    key = "app/.$(touch ran) -x.conf"
    desk.ctl("put", key, "old")
    script = 'stat -c "%a %n" "$1" "${1%/*}" > seen; cp "$1" "$1~"; ' + writes("new")
    desk.ctl("edit", key, variables=desk.variables(script), umask=0)
    file, folder = (line.split() for line in (desk.directory / "seen").read_text().splitlines())
    assert file[0] == "600" and folder[0] == "700" and file[1] == f"{folder[1]}/___touch_ran__-x.conf"
    assert not os.listdir(desk.temporary)


@pytest.mark.parametrize("over_bus", [False, True])
def test_the_lease_stays(desk, over_bus):
    desk.put(b"old", ttl_ms=3600_000)
    lease, bus = desk.item().lease, Ctl(f"--bus={desk.node.bus.address}", f"--node={desk.node.name}")
    desk.edit(writes("new"), ctl=bus if over_bus else None)
    assert (desk.item().value, desk.item().lease) == (b"new", lease)


def test_a_repeated_put_of_the_old_value_is_no_conflict(desk):
    desk.edit(writes("new") + f"ctl put {KEY} old --ttl=3600")
    assert desk.item().value == b"new" and desk.item().lease


def test_nothing_is_created_or_started_by_mistake(desk):
    variables = desk.variables(writes("new"))
    assert "raftkvctl put" in desk.ctl("edit", "app/typo", variables=variables, status=NOT_FOUND).stderr
    desk.ctl("edit", "k" * 4097, variables=variables, status=TOO_LARGE)
    desk.ctl("edit", KEY, variables=variables | {"VISUAL": "", "EDITOR": ""}, status=USAGE)
    for editor in "no-such-editor", "vi | cat", " ":
        result = desk.ctl("edit", KEY, variables=variables | {"VISUAL": editor}, status=LOCAL)
        assert "Cannot run the editor" in result.stderr
    result = desk.ctl("edit", KEY, variables=variables | {"TMPDIR": "/nowhere"}, status=LOCAL)
    assert "TMPDIR" in result.stderr
    assert not (desk.directory / "runs").read_text() and not os.listdir(desk.temporary)


def test_a_failed_editor_writes_nothing(desk):
    desk.put(b"old", ttl_ms=3600_000)
    before = desk.item()
    desk.edit("exit 3", status=LOCAL)
    assert not os.listdir(desk.temporary)
    message = desk.edit(writes("new") + "exit 3", status=LOCAL).stderr
    assert desk.item() == before and desk.kept(message) == b"new"
    desk.follow_advice(message)
    assert (desk.item().value, desk.item().lease) == (b"new", before.lease)


@pytest.mark.parametrize(
    "old, script, status, kept",
    [
        (b"old", ': > "$1"', INVALID, b""),
        (b"old", f'head -c {VALUE_SIZE_MAX + 1} /dev/zero > "$1"', TOO_LARGE, bytes(VALUE_SIZE_MAX + 1)),
        (b"\0", writes("a\\x0"), INVALID, b"a\\x0\n"),
    ],
    ids=["empty", "too large", "invalid escape"],
)
def test_a_doubtful_value_is_kept_and_not_written(desk, old, script, status, kept):
    desk.put(old)
    assert desk.kept(desk.edit(script, status=status).stderr) == kept and desk.item().value == old


def test_a_missing_or_endless_file_is_not_written(desk):
    desk.edit('rm "$1"', status=INVALID)
    desk.edit('ln -sf /dev/zero "$1"', status=TOO_LARGE)
    assert desk.item().value == b"old"


def test_json_is_checked_strictly(desk):
    valid = ["{}", ' [ 1, -0.5e+3, [], {"a": {"b": null}}, "\\u00e4ä\\n" ]', "true"]
    valid += ["[" * 10000 + "]" * 10000]
    invalid = ["{'a': 1}", '{"a": 1,}', "[1,]", "[01]", "NaN", '"a\tb"', "{} {}"]
    invalid += ["[1}", '{"a"}', '"\\x"', "[", "1."]
    desk.put(b"0")
    for text in valid + invalid:
        desk.edit(writes(text), status=0 if text in valid else INVALID)
    assert desk.item().value == valid[-1].encode()


def test_broken_json_can_be_corrected_or_written(desk):
    desk.put(b"[1]")
    with desk.on_terminal(writes("[1,\n2,]"), """sed -i 's/,]/]/' "$1" """) as terminal:
        answer(terminal, "is not: see line 2", "e")
        terminal.wait()
    assert desk.item().value == b"[1,\n2]"
    with desk.on_terminal(writes("plain")) as terminal:
        answer(terminal, "JSON", "w")
        terminal.wait()
    assert desk.item().value == b"plain" and not os.listdir(desk.temporary)


def test_an_overlapping_change_is_shown_and_both_versions_stay(desk):
    result = desk.edit(writes("mine") + f"ctl put {KEY} theirs", status=CONFLICT)
    assert "\n-old\n+theirs\n" in result.stderr and desk.item().value == b"theirs"
    assert desk.left() == {
        "settings.json": b"<<<<<<< yours\nmine\n=======\ntheirs\n>>>>>>> theirs",
        "settings.json.yours": b"mine",
    }


def test_conflicts_are_resolved_on_a_terminal(desk):
    scripts = writes("mine") + f"ctl put {KEY} first", "true"
    scripts += writes("both") + f"ctl put {KEY} second", writes("all")
    with desk.on_terminal(*scripts) as terminal:
        answer(terminal, r"\+first.*overlap", "e")
        answer(terminal, "overlap.*overlap", "e")
        answer(terminal, r"\+second.*overlap", "e")
        terminal.wait()
    assert desk.item().value == b"all" and not os.listdir(desk.temporary)


def test_separate_changes_are_merged_after_a_question(desk):
    desk.put(b"a\nb\nc")
    with desk.on_terminal(writes("A\nb\nc") + f"ctl put {KEY} 'a\nb\nC'") as terminal:
        answer(terminal, "do not overlap", "w")
        terminal.wait()
    assert desk.item().value == b"A\nb\nC"


def test_a_merge_has_both_changes(desk):
    choose = random.Random(1)

    def changed(lines, name):
        result = []
        for line in lines:
            changes = [[], [line + name], [line, line + name], [name + line, line]]
            result += choose.choice([[line]] * 8 + changes)
        return result

    for _ in range(25):
        base = [str(number) for number in range(12)]
        mine, theirs = changed(base, "mine") + ["end"], changed(base, "theirs")
        desk.put("\n".join(base).encode())
        if theirs == base:
            continue
        script = writes("\n".join(mine)) + f"ctl put {KEY} " + shlex.quote("\n".join(theirs))
        merged = desk.kept(desk.edit(script, status=CONFLICT).stderr).decode() + "\n"
        for side, (own, other) in enumerate([(mine, theirs), (theirs, mine)], 1):
            conflict = r"(?s)<<<<<<< yours\n(.*?)=======\n(.*?)>>>>>>> theirs\n"
            lines = re.sub(conflict, rf"\{side}", merged).splitlines()
            assert [line for line in lines if line in own] == [line for line in own if line in lines]
            assert set(own) - set(base) | set(own) & set(other) <= set(lines)
            assert not set(lines) & (set(base) - set(own)) and len(set(lines)) == len(lines)


def test_the_same_change_by_somebody_else_is_a_success(desk):
    desk.edit(writes("new") + f"ctl put {KEY} new")
    assert not os.listdir(desk.temporary)


def test_a_deleted_key_comes_back_only_on_request_and_with_its_mode(desk):
    (source := desk.directory / "source").mkdir()
    (source / "settings.json").write_text("old")
    (source / "settings.json").chmod(0o600)
    desk.ctl("push", source, "app/", "--yes")
    script = writes("new") + f"ctl delete {KEY}"
    message = desk.edit(script, status=CONFLICT).stderr
    assert desk.kept(message) == b"new" and not desk.item().version
    desk.follow_advice(message)
    with desk.on_terminal(script) as terminal:
        answer(terminal, "deleted meanwhile", "w")
        terminal.wait()
    desk.ctl("pull", "app/", desk.directory / "pulled")
    pulled = desk.directory / "pulled/settings.json"
    assert pulled.read_text() == "new" and stat.S_IMODE(pulled.stat().st_mode) == 0o600


def test_a_key_that_appears_during_the_question_is_not_overwritten(desk):
    with desk.on_terminal(writes("mine") + f"ctl delete {KEY}") as terminal:
        terminal.wait_for("deleted meanwhile")
        desk.put(b"theirs")
        answer(terminal, "deleted meanwhile", "w")
        answer(terminal, "overlap", "q")
        terminal.wait(CONFLICT)
    assert desk.item().value == b"theirs"


def test_a_key_whose_lease_has_ended_does_not_become_permanent(desk):
    desk.put(b"old", ttl_ms=3600_000)
    with desk.on_terminal(writes("new") + f"ctl lease revoke {desk.item().lease}") as terminal:
        answer(terminal, "expired", "w")
        answer(terminal, r"\? w", "q")
        message = terminal.wait(CONFLICT).replace("\r", "")
    assert desk.kept(message) == b"new" and not desk.item().version
    desk.follow_advice(message)
    assert desk.item().value == b"new" and desk.item().lease


def test_a_broken_connection_is_replaced(desk):
    with Proxy(int(desk.node.client_address.rpartition(":")[2])) as proxy:
        script = writes("new") + "echo EDITING; read key"
        with desk.on_terminal(script, words=[f"--endpoints={proxy.address}"]) as terminal:
            terminal.wait_for("EDITING")
            proxy.cut()
            terminal.type("\n")
            terminal.wait()
    assert desk.item().value == b"new"


def test_a_write_can_be_repeated_after_an_outage(make_cluster, directory):
    desk = Desk(make_cluster(1).nodes[0], directory)
    words = f"--bus={desk.node.bus.address}", f"--node={desk.node.name}"  # there, an outage is known at once
    with desk.on_terminal(writes("new") + "echo EDITING; read key", words=words) as terminal:
        terminal.wait_for("EDITING")
        desk.node.stop()
        terminal.type("\n")
        terminal.wait_for("again, or")
        desk.node.start()
        wait_until("the node is on the bus", lambda: run(RAFTKVCTL, *words, "get", KEY).returncode == 0)
        answer(terminal, "again", "w")
        terminal.wait()
    assert desk.item().value == b"new" and not os.listdir(desk.temporary)


def test_a_refused_write_keeps_the_text(make_cluster, directory):
    desk = Desk(make_cluster(1).nodes[0], directory)
    (directory / "password").write_text("correct horse\n")
    login = f"--password-file={directory}/password"
    for user in "root", "reader":
        desk.ctl("user", "set", user, user)
        desk.ctl("user", "password", user, f"--file={directory}/password")
    desk.ctl("role", "set", "root", "administer")
    desk.ctl("--user=root", login, "role", "set", "reader", f"read:{KEY}")
    assert desk.kept(desk.edit(writes("new"), "--user=reader", login, status=DENIED).stderr) == b"new"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_after_a_signal_the_editor_can_rescue_the_text(desk, number):
    script = """trap 'echo unsaved > "$1.save"; exit' TERM HUP; echo EDITING; while sleep 0.1; do :; done"""
    with desk.on_terminal(script) as terminal:
        terminal.wait_for("EDITING")
        terminal.process.send_signal(number)
        assert str(desk.temporary) in terminal.wait(-number)
    assert desk.left()["settings.json.save"] == b"unsaved\n" and desk.item().value == b"old"


@pytest.mark.parametrize("key, status", [("\x03", -signal.SIGINT), ("\x04", CONFLICT)], ids=["^C", "^D"])
def test_leaving_a_question_keeps_the_text(desk, key, status):
    with desk.on_terminal(writes("new") + f"ctl delete {KEY}") as terminal:
        terminal.wait_for("keep the file")
        terminal.type(key)
        assert desk.kept(terminal.wait(status)).strip() == b"new"
