"""The commands that raftkvctl lock, elect and watch run: their descendants, signals and terminal."""

import os
import pty
from contextlib import suppress
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGSTOP, SIGTERM

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.locks import Program, ask_cluster, endpoints, waits_for
from lib.processes import signal_process
from lib.waiting import wait_until

# Prints the ids of the supervisor and of an orphan in a session of its own.
DAEMON = 'setsid --fork sh -c "echo $PPID \\$\\$; exec sleep 600"'


def state(pid):
    """The state of a process, as in proc_pid_stat(5); "X" if the process is gone."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return "X"


def wait_for_state(pid, states):
    wait_until(f"{pid} is in state {states}", lambda: state(pid) in states)


@pytest.fixture
def lock(cluster, tmp_path):
    return [RAFTKVCTL, endpoints(cluster), "lock", tmp_path.name, "--ttl=60", "--"]


@pytest.fixture
def watch(cluster, tmp_path):
    with cluster.nodes[0].client() as client:
        revision = client.put(tmp_path.name.encode(), b"").revision
    return [RAFTKVCTL, endpoints(cluster), "watch", tmp_path.name, f"--from-revision={revision}", "--"]


@pytest.fixture
def elect(cluster, tmp_path):
    return [RAFTKVCTL, endpoints(cluster), "elect", tmp_path.name, "--value=v", "--ttl=60", "--"]


@pytest.fixture(params=["lock", "elect", "watch"])
def either(request):
    return request.getfixturevalue(request.param)


@pytest.mark.parametrize("how", ["terminated", "killed", "group killed", "supervisor killed"])
def test_no_descendant_survives(either, tmp_path, how):
    with Program(tmp_path, "job", "setsid", *either, "sh", "-c", f"{DAEMON}; sleep 600") as job:
        supervisor, daemon = map(int, job.lines(1)[0].split())
        target = {"group killed": -job.process.pid, "supervisor killed": supervisor}.get(how, job.process.pid)
        os.kill(target, SIGTERM if how == "terminated" else SIGKILL)
        wait_for_state(daemon, "XZ")


def test_a_child_that_raftkvctl_has_inherited_is_left_alone(lock, tmp_path):
    wrapper = ["sh", "-c", 'sleep 600 & echo $!; exec "$@"', "sh"]
    with Program(tmp_path, "job", *wrapper, *lock, "sh", "-c", "kill -9 $PPID") as job:
        inherited = int(job.lines(1)[0])
        assert job.wait() == 128 + SIGKILL and state(inherited) not in "XZ"
        os.kill(inherited, SIGKILL)


def run_once(directory, words, script):
    """Runs the script once, without a terminal, until raftkvctl exits. Returns the numbers that the script
    has printed."""
    with Program(directory, "job", "setsid", *words, "sh", "-c", f"echo $PPID; {script}") as job:
        wait_for_state(int(job.lines(1)[0]), "X")
        if "watch" in words:
            job.end()
        job.wait()
        return [int(line) for line in job.said().splitlines()[1:] if line.isdigit()]


def assert_survives(pid):
    wait_for_state(pid, "SXZ")
    assert state(pid) not in "XZ"
    os.kill(pid, SIGKILL)


def test_a_daemon_survives_the_command_although_it_detaches_only_afterwards(either, tmp_path):
    detaches_late = "while [ -e /proc/$$ ]; do :; done; exec setsid sleep 600"
    [daemon] = run_once(tmp_path, either, f"({detaches_late}) & echo $!; exit 3")
    assert_survives(daemon)


DETACHED = "echo $(setsid --fork sh -c 'echo $$; exec sleep 600 > /dev/null')"


def test_an_option_kills_the_daemon(either, tmp_path):
    [daemon] = run_once(tmp_path, [*either[:-1], "--kill-descendants", "--"], DETACHED)
    assert state(daemon) == "X"


def test_the_daemon_of_a_command_that_is_killed_is_killed_too(lock, tmp_path):
    [daemon] = run_once(tmp_path, lock, f"{DETACHED}; kill -9 $$")
    assert state(daemon) == "X"


def test_the_rest_of_the_process_group_is_gone_when_the_lock_is_released(lock, tmp_path):
    [helper] = run_once(tmp_path, lock, "sleep 600 & echo $!")
    assert state(helper) == "X"


def test_of_a_terminated_command_only_daemons_survive(lock, tmp_path):
    in_other_group = "echo $(timeout 600 sh -c 'echo $$; exec sleep 600 > /dev/null' > fifo & head -n 1 fifo)"
    os.mkfifo(tmp_path / "fifo")
    daemon, helper = run_once(tmp_path, lock, f"trap 'kill 0' EXIT; {DETACHED}; {in_other_group}")
    assert state(helper) == "X"
    assert_survives(daemon)


def test_a_lost_lock_kills_the_daemon(cluster, lock, tmp_path):
    with Program(tmp_path, "job", *lock, "sh", "-c", f"{DETACHED}; sleep 600") as job:
        daemon = int(job.lines(1)[0])
        ask_cluster(cluster, "delete", f"--prefix=locks/{tmp_path.name}/")
        assert job.wait() == 4 and state(daemon) == "X"


def test_kill_0_without_a_terminal_spares_the_calling_script(either, tmp_path):
    script = ["sh", "-c", '"$@"; echo "went on after $?"', "sh"]
    ends_the_watch = "kill $PPID" if "watch" in either else ":"
    result = run("setsid", "--wait", *script, *either, "sh", "-c", f"trap '' TERM; kill 0; {ends_the_watch}")
    assert (result.returncode, result.stdout) == (0, "went on after 0\n")


def test_setsid_as_the_command_runs_under_the_lock(lock):
    assert run("setsid", "--wait", *lock, "setsid", "sh", "-c", "exit 7").returncode == 7


def test_orphans_do_not_stay_zombies(lock, tmp_path):
    with Program(tmp_path, "job", *lock, "sh", "-c", f"{DAEMON}; sleep 600") as job:
        orphan = int(job.lines(1)[0].split()[1])
        os.kill(orphan, SIGKILL)
        wait_for_state(orphan, "X")


def test_the_command_is_killed_in_time_when_the_supervisor_is_stopped(lock, tmp_path):
    with Program(tmp_path, "job", *lock[:-2], "--ttl=3", "--", "sh", "-c", f"{DAEMON}; sleep 600") as job:
        supervisor, daemon = map(int, job.lines(1)[0].split())
        signal_process(supervisor, SIGSTOP)
        try:
            wait_for_state(daemon, "XZ")
        finally:
            os.kill(supervisor, SIGCONT)


def test_a_waiter_survives_a_hangup_under_nohup_and_lets_others_pass_while_stopped(cluster, lock, tmp_path):
    folder = f"locks/{tmp_path.name}/"
    ask_cluster(cluster, "put", f"{folder}holder", "")
    with Program(tmp_path, "waiter", "nohup", *lock, "echo", "ran") as waiter:
        waits_for(cluster, folder, 2)
        waiter.process.send_signal(SIGHUP)
        waiter.process.send_signal(SIGSTOP)
        wait_for_state(waiter.process.pid, "T")
        ask_cluster(cluster, "delete", f"{folder}holder")
        waits_for(cluster, folder, 0)
        assert waiter.said() == ""
        assert waiter.end(SIGCONT) == 0 and waiter.said() == "ran\n"


class Shell(Program):
    """An interactive shell on a terminal of its own."""

    def __init__(self, directory, lock):
        self.master, self.slave = pty.openpty()
        self.screen = ""
        os.set_blocking(self.master, False)
        start = "exec env --default-signal setsid --ctty bash --norc --noediting -i <> $0 >&0 2>&0"
        variables = {"HISTFILE": "", "PS1": "[$?]", "LC_ALL": "C"}
        variables["LOCK"] = " ".join([lock[0].name, *lock[1:]])
        variables["PATH"] = f"{lock[0].parent}:{os.environ['PATH']}"  # $LOCK is split at spaces
        super().__init__(directory, "shell", "sh", "-c", start, os.ttyname(self.slave), **variables)
        self.type("", "[0]")

    def __exit__(self, *_):
        super().__exit__()
        os.close(self.master)
        os.close(self.slave)

    def read(self):
        with suppress(BlockingIOError):
            self.screen += os.read(self.master, 65536).decode()
        return self.screen

    def type(self, keys, expected):
        self.screen = ""
        os.write(self.master, keys.encode())
        wait_until(f"the terminal shows {expected}", lambda: expected in self.read())


ASK = "echo ready; read -r word < /dev/tty; echo got $word"


@pytest.mark.parametrize(
    "line", ["$LOCK sh ask < /dev/null", "$LOCK yes | { read -r _; sh ask; }"], ids=["prompt", "pager"]
)
def test_the_terminal_can_be_read(lock, tmp_path, line):
    (tmp_path / "ask").write_text(ASK)
    with Shell(tmp_path, lock) as shell:
        shell.type(f"{line}\n", "ready")
        shell.type("it\n", "got it\r\n[0]")


@pytest.mark.parametrize("wrapper", ["", "setsid"])
def test_ctrl_c_ends_the_surrounding_script(cluster, lock, tmp_path, wrapper):
    (tmp_path / "ready").write_text("ready\n")
    (tmp_path / "script").write_text(f"$LOCK {wrapper} tail -f ready; true")
    with Shell(tmp_path, lock) as shell:
        shell.type("bash script\n", "ready")
        shell.type("\x03", f"[{128 + SIGINT}]")
    assert ask_cluster(cluster, "lock", tmp_path.name, "--nonblock", "--", "true").returncode == 0


def test_ctrl_z_suspends_the_command_and_keeps_the_lock(cluster, lock, tmp_path):
    (tmp_path / "ask").write_text(ASK)
    with Shell(tmp_path, [*lock[:-2], "--ttl=6", "--"]) as shell:
        shell.type("$LOCK sh ask\n", "ready")
        shell.type("\x1a", "Stopped")
        assert ask_cluster(cluster, "lock", tmp_path.name, "--timeout=6", "--", "true").returncode == 5
        shell.type("fg\nit\n", "got it\r\n[0]")


def test_kill_0_in_a_redirected_background_job_spares_the_calling_script(lock, tmp_path):
    (tmp_path / "script").write_text("$LOCK sh -c 'kill 0'; exit 42")
    with Shell(tmp_path, lock) as shell:
        shell.type("sh script < /dev/null > /dev/null 2>&1 & wait $!\n", "[42]")
