"""A write that may have taken effect is never reported as refused, whatever happens to its retry."""

import json
import random
import re
import resource
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from runpy import run_path

import pytest
from documents import REPOSITORY

from lib import python_package
from lib.cluster import RAFTKVCTL, run
from lib.console import Console
from lib.ctl import Ctl, over_tcp
from lib.machines import form_cluster, losing_answers, stop
from lib.protocol import raftkv
from lib.pulling import write_tree
from lib.relay import DOUBT, IGNORE, LAST_WORD, LOSE_ANSWER, LOSE_REQUEST, OLD_DOUBT, PASS, Relay
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

CODES = {name[11:].title().replace("_", ""): code for name, code in raftkv.ErrorCode.items() if code}
CODES["Unknown"] = 99  # a code from a later release
RESULTS = {"InvalidArgument", "NotFound", "AlreadyExists", "CompareFailed", "TooLarge", "Compacted"}
REFUSALS = sorted(CODES.keys() - RESULTS)
CODES_OF_DOUBT = {CODES[name] for name in ("Timeout", "Unavailable", "Internal", "SessionEnded")}
DENIAL = re.compile("nothing happened|nothing was changed|had no effect|No key was written", re.I)


@pytest.fixture
def node(cluster):
    return cluster.leader()


def assert_doubt(code, outcome_unknown, text):
    assert outcome_unknown and code in CODES_OF_DOUBT and not DENIAL.search(text), (code, text)


def meet(node, fates, write, **options):
    """Returns the result of write(address, timeout) through a relay that applies `fates` to its attempts. The
    timeout starts short, because some refusals are retried until it expires. It grows if the machine is too
    slow for the write to meet every fate."""
    for seconds in 1, 4, 16, LIMIT:
        with Relay(node.client_port, *fates, **options) as relay:
            result = write(relay.address, seconds)
            if len(relay.requests) >= len(fates):
                return result
    raise AssertionError(f"the write has not met {fates}: {result}")


def assert_doubt_after_each(refusals, node, first, write):
    with ThreadPoolExecutor(4) as pool:
        for result in pool.map(lambda name: meet(node, [first, CODES[name]], write), refusals):
            assert_doubt(*result)


# ---- every answer to a retry ----


def library_put(address, seconds, *setup):
    with Console(address) as program:
        program.send(*setup, f"timeout {seconds * 1000}")
        outcome, name, _, text = program.put("key").split(" ", 3)
        error = raftkv.Response.FromString(bytes.fromhex(program.next("encoded:key"))).error
    result = CODES[name], outcome == "unknown", text
    assert not error.code or (error.code, error.outcome_unknown, error.message) == result
    return result


def session_put(address, seconds):
    return library_put(address, seconds, "session")


def command_of(*words):
    def write(address, seconds):
        result = run(RAFTKVCTL, f"--endpoints={address}", f"--timeout={seconds}", *words)
        return result.returncode - 10, "outcome is unknown" in result.stderr, result.stderr

    return write


command_put = command_of("put", "key", "value")


@pytest.mark.parametrize("first", [LOSE_ANSWER, DOUBT])
@pytest.mark.parametrize("write", [session_put, command_put])
def test_no_refusal_of_a_retry_ends_the_doubt(node, write, first):
    assert_doubt_after_each(REFUSALS, node, first, write)


@pytest.mark.parametrize("name", sorted(RESULTS))
def test_the_result_of_the_state_machine_ends_the_doubt(node, name):
    with Relay(node.client_port, LOSE_REQUEST, CODES[name]) as relay:
        assert session_put(relay.address, LIMIT)[:2] == (CODES[name], False)


def test_a_refusal_of_the_first_attempt_keeps_its_code(node):
    with Relay(node.client_port, CODES["NoSpace"]) as relay:
        for write in session_put, command_put:
            assert write(relay.address, LIMIT)[:2] == (CODES["NoSpace"], False)


@pytest.mark.parametrize("fate", [OLD_DOUBT, LAST_WORD])
def test_a_misleading_error_of_the_node_is_replaced(node, fate):
    assert_doubt(*meet(node, [fate], library_put))


@pytest.fixture
def package(monkeypatch):
    monkeypatch.setenv("RAFTKV_TLS", "no")
    monkeypatch.setenv("RAFTKV_CONFIG", "none")
    return python_package.load()


def test_python_neither_repeats_nor_denies_a_write_in_doubt(node, package):
    def update(address, seconds):
        with package.Client(address, timeout=seconds) as store, pytest.raises(package.Error) as raised:
            store.update(address, lambda old: "counted")
        return raised.value.code, raised.value.outcome_unknown, str(raised.value)

    assert_doubt_after_each(REFUSALS, node, LOSE_ANSWER, update)


@pytest.mark.parametrize("fates", [[], [LOSE_ANSWER], [LOSE_ANSWER, CODES["SessionEnded"]]], ids=str)
def test_a_registration_keeps_the_doubt_of_a_new_value(node, package, fates):
    with Relay(node.client_port, PASS) as relay, package.Client(relay.address, timeout=LIMIT) as store:
        registration = store.register(relay.address, "old", ttl=600)
        relay.fates = [*fates, CODES["PermissionDenied"]]
        with pytest.raises(package.Unavailable if fates else package.PermissionDenied) as raised:
            registration.set("new")
    assert raised.value.outcome_unknown == bool(fates)


def test_closing_a_registration_leaves_its_new_value_in_doubt(node, package):
    with Relay(node.client_port, PASS) as relay, package.Client(relay.address, timeout=LIMIT) as store:
        registration = store.register(relay.address, "old", ttl=600)
        relay.fates, relay.before_loss = [LOSE_ANSWER], registration.close
        with pytest.raises(package.Closed) as raised:
            registration.set("new")
    assert raised.value.outcome_unknown


def test_the_example_client_has_no_session_that_could_end_the_doubt(node):
    module = run_path(str(REPOSITORY / "examples/python/raftkv_client.py"))

    def put(address, seconds, repeatable=True):
        with module["Client"](endpoints=address, timeout=seconds) as store:
            with pytest.raises(module["Error"]) as raised:
                store.call("put", key=b"key", repeatable=repeatable)
        return raised.value.code, raised.value.outcome_unknown, str(raised.value)

    assert_doubt_after_each(CODES, node, LOSE_ANSWER, put)
    assert_doubt(*meet(node, [LAST_WORD], lambda *where: put(*where, repeatable=False)))


def test_the_example_client_keeps_the_doubt_if_tls_then_fails(node, monkeypatch):
    module = run_path(str(REPOSITORY / "examples/python/raftkv_client.py"))

    def refuse(*_):
        raise ssl.SSLError("the certificate has expired")

    with Relay(node.client_port, LOSE_ANSWER) as relay, module["Client"](endpoints=relay.address) as store:
        relay.before_loss = lambda: monkeypatch.setattr("socket.create_connection", refuse)
        with pytest.raises(module["Error"], match="expired") as raised:
            store.call("put", key=b"key", repeatable=True)
    monkeypatch.undo()
    assert_doubt(raised.value.code, raised.value.outcome_unknown, str(raised.value))


def is_grant(request):
    return request.HasField("grant_lease")


@pytest.mark.parametrize("name", ["NoLeader", "NoSpace", "NotFound"])
def test_a_write_that_is_safe_to_repeat_stays_in_doubt_too(node, name):
    grant = command_of("lease", "grant", "1")
    assert_doubt(*meet(node, [LOSE_ANSWER, CODES[name]], grant, disturbs=is_grant))


def test_the_rejection_of_a_join_request_stays_in_doubt(node):
    fates, reject = [LOSE_ANSWER, CODES["NoLeader"]], command_of("reject", "joiner")
    assert_doubt(*meet(node, fates, reject, disturbs=lambda request: request.HasField("reject")))


@pytest.mark.parametrize("first", [LOSE_ANSWER, DOUBT])
@pytest.mark.parametrize("options", [[], ["--ttl=1"]], ids=str)
def test_a_put_that_was_never_sent_is_not_in_doubt(node, first, options):
    put = command_of("put", "unsent", "value", "--if-absent", *options)
    assert not meet(node, [first, CODES["NoLeader"]], put, disturbs=is_grant)[1]
    assert not node.contents(b"unsent")


def test_a_lock_deletes_a_key_that_it_may_have_put(node):
    fates = LOSE_ANSWER, CODES["NoSpace"], PASS
    with Relay(node.client_port, *fates) as relay, Console(relay.address) as user:
        user.send("session", "lock locks/a")
        assert user.next("lock").startswith("unknown Unavailable")
        wait_until("the queue is empty", lambda: not node.contents(b"locks/"))


# ---- every kind of request ----

# The requests that, with an empty body, change nothing that a caller has to know about. Every other kind,
# including any new one, must report an unknown outcome.
WITHOUT_EFFECT = """get list transaction history revision_time renew_leases leases status members snapshot
    backup changes stats metrics clients barrier verify_leader operation operations pending access
    authenticate who_am_i renew_certificate rotate_authority invitations hash verify usage watch unwatch
    watch_progress""".split()
BODIES_WITH_EFFECT = {
    "transaction": {"operations": [{"put": {"key": b"key"}}]},
    "operation": {"action": raftkv.OPERATION_ACTION_CANCEL},
    "rotate_authority": {"rotation": {}},
}


def kinds_in_doubt(node, bodies):
    """Sends these requests through libraftkv, and lets them time out. Returns the kinds for which the library
    reports an unknown outcome."""
    for seconds in 1, 4, 16, LIMIT:
        encoded = {
            kind: raftkv.Request(timeout_ms=seconds * 1000, **{kind: body}).SerializeToString().hex()
            for kind, body in bodies.items()
        }
        relay = Relay(node.client_port, IGNORE, disturbs=lambda request: not request.members.stale)
        with relay, Console(relay.address) as program:
            program.send(*(f"encoded {digits}" for digits in encoded.values()))
            unknown = {kind for kind in encoded if program.next(encoded[kind]).startswith("unknown")}
        if bodies.keys() <= {request.WhichOneof("body") for request in relay.requests}:
            return unknown
    raise AssertionError("some requests were never sent")


def test_exactly_the_requests_with_an_effect_are_in_doubt_after_a_timeout(node):
    kinds = [field.name for field in raftkv.Request.DESCRIPTOR.oneofs_by_name["body"].fields]
    kinds.sort(key=lambda kind: kind == "authenticate")  # last, because later requests would wait for it
    assert kinds_in_doubt(node, dict.fromkeys(kinds, {})) == set(kinds) - set(WITHOUT_EFFECT)
    assert kinds_in_doubt(node, BODIES_WITH_EFFECT) == BODIES_WITH_EFFECT.keys()


# ---- commands with several writes ----


@pytest.mark.parametrize("command", ["import", "push", "revert"])
@pytest.mark.parametrize(
    "fates", [(PASS, CODES["NoLeader"]), (PASS, CODES["Busy"]), (LOSE_ANSWER, CODES["NoSpace"])], ids=str
)
def test_a_command_that_has_written_does_not_deny_it(node, tmp_path, command, fates):
    ctl, prefix = over_tcp(node), f"{tmp_path.name}/"
    source = write_tree(tmp_path / "source", {f"{number}": "" for number in range(501)})
    ctl("push", source, prefix, "--yes")
    (tmp_path / "export").write_text(ctl("list", "--output=json", prefix).stdout)
    words = {
        "import": [tmp_path / "export"],
        "push": [source, prefix, "--yes"],
        "revert": [f"--prefix={prefix}", f"--to={node.status().applied_index}", "--yes"],
    }

    def write(address, seconds):
        ctl("delete", f"--prefix={prefix}")
        return run(RAFTKVCTL, f"--endpoints={address}", f"--timeout={seconds}", command, *words[command])

    result = meet(node, fates, write)
    assert node.contents(prefix.encode())
    assert result.returncode - 10 in CODES_OF_DOUBT and not DENIAL.search(result.stderr), result.stderr


def through(relay):
    return Ctl(f"--endpoints={relay.address}", f"--timeout={LIMIT}")


def export_of(*keys):
    return json.dumps({"items": [{"key": key, "value": "imported"} for key in keys]})


def test_a_batch_that_has_changed_nothing_does_not_count_as_a_write(node):
    export = export_of(*(f"kept/{number}" for number in range(501)))
    over_tcp(node)("import", "-", input=export)
    with Relay(node.client_port, PASS, CODES["NoSpace"]) as relay:
        result = through(relay)("import", "-", "--keep-existing", input=export, status=20)
    assert "nothing happened" in result.stderr


class WithoutSessions(Relay):
    def _fate_of(self, request):
        return CODES["Busy"] if is_grant(request) else super()._fate_of(request)


def prepare_revert(node, key):
    """Puts and deletes `key`. Returns the arguments of a revert that restores this key."""
    revision = over_tcp(node).json("put", key, "old")["revision"]
    over_tcp(node)("delete", key)
    return "revert", key, f"--to={revision}", "--yes"


@pytest.mark.parametrize("name", sorted(RESULTS))
def test_without_a_session_no_error_ends_the_doubt(node, name):
    with WithoutSessions(node.client_port, LOSE_ANSWER, CODES[name]) as relay:
        assert_doubt(*command_of(*prepare_revert(node, name))(relay.address, LIMIT))
    assert node.contents(name.encode())


def test_a_repeated_revert_admits_that_it_may_have_written_a_skipped_key(node):
    with WithoutSessions(node.client_port, LOSE_ANSWER, PASS) as relay:
        relay.before_loss = lambda: over_tcp(node)("put", "skipped", "newer")
        result = through(relay)(*prepare_revert(node, "skipped"), status=7)
    assert "To undo this" in result.stdout and "may have written" in result.stderr


def test_a_repeated_import_does_not_count_its_own_keys_as_kept(node):
    over_tcp(node)("put", "own/c", "old")
    with WithoutSessions(node.client_port, LOSE_ANSWER, PASS) as relay:
        result = through(relay)("import", "-", "--keep-existing", input=export_of("own/a", "own/b", "own/c"))
    assert result.stdout == "imported 2 keys, kept 1 existing\n"


@needs_mounts
def test_join_does_not_deny_that_it_has_used_its_token(network):
    first, second = form_cluster(network, 2, with_bus=False)
    user, token = network.add(with_bus=False), first.ok("invite", "--user=alice", "--role=app")["token"]
    second.ok("invitation", "list")  # waits until this node has applied the invitation
    # Make the node's next write to a file fail.
    resource.prlimit(second.nodes[second.name].pid, resource.RLIMIT_FSIZE, (0, 0))
    result = user.ctl("--timeout=10", "join", token)
    stop(second)
    second.launch(second.name)
    invitation = first.ok(f"--timeout={LIMIT}", "invitation", "list")["invitations"][-1]
    if invitation["state"] != "open":  # on a slow machine, the request may not have reached the log
        assert result.returncode - 10 in CODES_OF_DOUBT and not DENIAL.search(result.stderr), result.stderr
    user.ok(f"--timeout={LIMIT}", "join", token)


@needs_mounts
def test_init_finishes_after_a_lost_answer(network):
    machine = network.add(with_bus=False)
    machine.launch(machine.ok("init")["name"])
    request = raftkv.Request(create_cluster={}).SerializeToString()
    result = losing_answers(machine, request, 1, f"--timeout={LIMIT}", "init")
    assert result.returncode == 0 and "lost an answer" in result.stderr, result.stderr
    assert json.loads(result.stdout)["finished"] and machine.ok("role", "list")["roles"]


# ---- pairs of faults ----


def second_faults(cluster, node, relay):
    """What can happen between the first attempt of a write at this node, and its retry."""
    others = [other for other in cluster.nodes if other is not node]
    leader = cluster.leader()

    def revoke_session():
        run(RAFTKVCTL, f"--endpoints={node.client_address}", "lease", "revoke", relay.requests[-1].session)

    def refuse(name):
        relay.fates = [CODES[name]]

    return {
        "the leader crashes": leader.kill,
        "the others crash": lambda: [other.kill() for other in others],
        "the others hang": lambda: [other.pause() for other in others],
        "all crash": cluster.kill_all_at_once,
        "the session ends": revoke_session,
        "the disks are full": lambda: refuse("NoSpace"),
        "the node is busy": lambda: refuse("Busy"),
    }


def claims_refusal(report):
    outcome, _, rest = report.partition(" ")
    if outcome == "ok":
        return False
    return outcome == "failed" or CODES[rest.split()[0]] not in CODES_OF_DOUBT or DENIAL.search(rest)


def write_through_faults(cluster, node, first, number):
    """Sends a write that meets the relay's fault `first`, and then fault `number` of second_faults(). Returns
    what the library reports for that write, and for a later one."""
    with Relay(node.client_port, first, PASS) as relay, Console(relay.address) as program:
        name, strike = list(second_faults(cluster, node, relay).items())[number]
        key, pending, striking = f"pair/{first}/{name}".replace(" ", "-"), [strike], threading.Lock()

        def strike_once():
            with striking:
                if pending:
                    pending.pop()()

        relay.before_loss = strike_once
        program.send(f"timeout {LIMIT * 1000}", "session", "timeout 2000")
        assert program.next("session") == "ok"
        reports = {key: program.put(key)}
        strike_once()  # on a slow machine, the put may have timed out first
        program.send("timeout 500")
        return reports | {f"{key}/later": program.put(f"{key}/later")}


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 12))])
def test_each_write_that_is_reported_as_refused_is_absent(make_cluster, seed):
    cluster, chance, reports = make_cluster(), random.Random(seed), {}
    for number in chance.sample(range(7), 7):
        node = chance.choice([cluster.leader(), *cluster.followers()])
        first = chance.choice([LOSE_REQUEST, LOSE_ANSWER, LOSE_ANSWER, DOUBT])
        reports |= write_through_faults(cluster, node, first, number)
        for node in cluster.nodes:
            node.resume()
            if not node.is_running():
                node.start()
        cluster.wait_until_all_have_met()
    cluster.wait_until_all_are_equal()
    with cluster.leader().client() as client:
        versions = {item.key.decode(): item.version for item in client.list_all(b"pair/")}
    refused = {key for key, report in reports.items() if claims_refusal(report)}
    assert not {key: reports[key] for key in refused & versions.keys()}
    assert {key for key, report in reports.items() if report == "ok"} <= versions.keys()
    assert set(versions.values()) == {1}
    assert refused and any(reports[key].startswith("unknown") for key in versions)
