"""A Kubernetes control plane on three nodes, as docs/guide/kubernetes.md#with-external-nodes describes."""

import re
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

import kubernetes_programs
from advice import check_advice
from control_plane import CONFIG_MAPS, DEPLOYMENTS, NAMESPACE, PATHS, ControlPlane, WatchExpired, version_of
from documents import blocks, commands, section
from lib.cluster import RAFTKVCTL, RAFTKVD
from lib.real_etcd import RealEtcd
from lib.secured import ask
from lib.waiting import wait_until
from programs import kill_leader, with_addresses

pytestmark = pytest.mark.skipif(not PATHS, reason=kubernetes_programs.MISSING)

GUIDE = "docs/guide/kubernetes.md#with-external-nodes"
COUNTER = f"{CONFIG_MAPS}/counter"
EVENTS = "/api/v1/namespaces/default/events"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
REPLICA_SETS = "/apis/apps/v1/namespaces/shop/replicasets"
ORDERS = "/apis/shop.example/v1/namespaces/shop/orders"


@pytest.fixture
def plane(programs):
    return ControlPlane(programs)


def servers(nodes):
    return "--etcd-servers=" + ",".join(f"http://{node.etcd_address}" for node in nodes)


def guide_commands(heading, guide=GUIDE):
    """The words of each command in the console blocks of a section."""
    listed = blocks(section(guide, heading), "console")
    return [shlex.split(command) for block in listed for _, command, _ in commands(block)]


def count_up(plane, stop):
    """Increments a number with compare-and-swap."""
    while not stop.is_set():
        item = plane.get(COUNTER)
        item["data"]["n"] = str(int(item["data"]["n"]) + 1)
        plane.request("PUT", COUNTER, item, accept=(200, 409))


def expect_count(events, first, last):
    for number in range(first, last + 1):
        kind, item = next(events)
        assert (kind, item["data"]) == ("MODIFIED", {"n": str(number)})


def lists_from_the_cache(plane):
    """Whether the API server has served a consistent list of an idle resource from its cache. It can do so
    only after a progress response from the store."""
    plane.patch(COUNTER, data={"seen": version_of(plane.get(CONFIG_MAPS))})
    plane.get("/api/v1/podtemplates")
    metrics = plane.request("GET", "/metrics").text
    return re.search(r'consistent_read_total{fallback="false".*"podtemplates",success="true"', metrics)


def test_controllers_watches_and_pages_survive_the_leader(plane, make_cluster):
    cluster = make_cluster()
    # ConfigMaps bypass the API server's cache, which would hide the store's watches and pages.
    plane.start_server(servers(cluster.nodes), "--watch-cache-sizes=configmaps#0")
    plane.start_manager()
    plane.deploy(3)
    plane.create(CONFIG_MAPS, "counter", data={"n": "0"})
    plane.create(CONFIG_MAPS, "large", data={"text": "x" * 1_000_000})
    plane.create(CONFIG_MAPS, "old", data={"text": "deleted later"})
    before = plane.get(CONFIG_MAPS)
    page = plane.get(CONFIG_MAPS, limit=1)
    assert page["metadata"]["remainingItemCount"] == 2

    events = plane.watch(CONFIG_MAPS, version_of(before))
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(count_up, plane, stop) for _ in range(2)]
        try:
            expect_count(events, 1, 10)
            plane.scale(20)
            killed = kill_leader(cluster)
            later = int(plane.get(COUNTER)["data"]["n"]) + 10
            expect_count(events, 11, later)
        finally:
            stop.set()
            for writer in writers:
                writer.result()
    expect_count(events, later + 1, int(plane.get(COUNTER)["data"]["n"]))
    plane.wait_for_pods(20)

    plane.request("PUT", COUNTER, before["items"][0], accept=[409])
    plane.delete(f"{CONFIG_MAPS}/old")
    kind, item = next(events)
    assert (kind, item["data"]) == ("DELETED", {"text": "deleted later"})
    rest = plane.get(CONFIG_MAPS, limit=5, **{"continue": page["metadata"]["continue"]})
    assert page["items"] + rest["items"] == before["items"]
    plane.server.wait_until("a list is served from the cache", lambda: lists_from_the_cache(plane))

    killed.start()
    plane.delete(f"{DEPLOYMENTS}/web")
    plane.wait_for_pods(0)


def test_the_guide_sets_up_mutual_tls_and_access_control(plane, programs, secured):
    def local(text):
        return with_addresses(text, cluster.nodes).replace("/etc/kubernetes/pki", str(plane.pki))

    cluster = secured.cluster
    preparation = guide_commands("## Prepare the nodes")
    for words in preparation[:3]:
        plane.kubeadm(*words[1:])
    for name in ("nodeA", "nodeB", "nodeC"):
        for *_, mode, source, target in preparation[3:]:
            target = target.replace("/etc/raftkv/db-1", str(cluster.directory / name))
            programs.run("install", "-D", "-m", mode, local(source), target)
    secured.start(3)
    lines = ("user set alice admin", "user token alice", "role set admin administer")
    for words in [*map(str.split, lines), guide_commands("## Access control")[0][1:]]:
        result = ask(cluster.leader(), secured.user, *words)
        assert result.returncode == 0
    check_advice(shlex.join(words), result.stderr)  # only the last command comes from the guide

    text = local(section(GUIDE, "## Configure the API server"))
    options = blocks(text, "sh")[0].split()
    manifests = programs.directory / "manifests"
    manifests.mkdir()
    plane.kubeadm(
        "init", "phase", "control-plane", "apiserver", "--dry-run",
        settings=yaml.safe_load(blocks(text, "yaml")[0]), KUBEADM_INIT_DRYRUN_DIR=str(manifests),
    )  # fmt: skip
    [manifest] = manifests.rglob("kube-apiserver.yaml")
    assert set(options) < set(yaml.safe_load(manifest.read_text())["spec"]["containers"][0]["command"])

    plane.start_server(*options, "--watch-cache=false", "--etcd-compaction-interval=5s", "--event-ttl=3s")
    token = plane.get("/api/v1/namespaces", limit=1)["metadata"]["continue"]
    [check] = guide_commands("## Configure the API server")
    assert plane.kubectl(*check[1:]) == "ok"
    plane.start_manager()
    plane.deploy(2)
    plane.create(EVENTS, "brief", involvedObject={"namespace": "default"})
    plane.scale(10)
    kill_leader(cluster)
    plane.wait_for_pods(10)
    plane.delete(NAMESPACE)
    plane.wait_until_deleted(NAMESPACE)
    assert not plane.pods()
    plane.wait_until_deleted(f"{EVENTS}/brief")

    def is_compacted():
        return not plane.request("GET", "/api/v1/namespaces", accept=(200, 410), **{"continue": token}).ok

    plane.server.wait_until("the API server has compacted the history", is_compacted)

    # The CA has signed this certificate too, but its user has no role.
    plane.kubeadm("init", "phase", "certs", "etcd-healthcheck-client")
    other = plane.pki / "etcd/healthcheck-client"
    command = ["curl", "-sS", "--cacert", plane.pki / "etcd/ca.crt", "--data", '{"key": "eA=="}']
    command.append(f"https://{cluster.leader().etcd_address}/v3/kv/range")
    assert "permission denied" in programs.run(*command, "--cert", f"{other}.crt", "--key", f"{other}.key")
    programs.run(*command, succeeds=False)


def define_orders(plane):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": "shop.example",
        "scope": "Namespaced",
        "names": {"kind": "Order", "plural": "orders"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    plane.create(DEFINITIONS, "orders.shop.example", spec=spec)
    plane.server.wait_until("orders are served", lambda: plane.exists(ORDERS))


def objects(plane):
    """Everything that the test has created, and some of what Kubernetes creates, with all metadata."""
    core = ["namespaces", "pods", "configmaps", "secrets", "serviceaccounts", "services"]
    paths = [f"/api/v1/{kind}" for kind in core] + [DEPLOYMENTS, DEFINITIONS, ORDERS, f"{NAMESPACE}/events"]
    paths += ["/apis/apps/v1/replicasets", "/apis/rbac.authorization.k8s.io/v1/clusterroles"]
    found = {path: plane.get(path)["items"] for path in paths}
    assert all(found.values())
    return found


def contents_of_namespace(plane):
    """The objects of the namespace, without their resource versions."""
    kinds = ["pods", "configmaps", "secrets", "serviceaccounts"]
    paths = [*(f"{NAMESPACE}/{kind}" for kind in kinds), DEPLOYMENTS, REPLICA_SETS, ORDERS]
    items = [plane.get(NAMESPACE), *(item for path in paths for item in plane.get(path)["items"])]
    return [{**item, "metadata": {**item["metadata"], "resourceVersion": None}} for item in items]


def delete_and_revert_the_namespace(plane, programs, cluster):
    """Follows docs/guide/kubernetes.md#bring-back-a-namespace, while the API server runs with its caches."""

    def is_settled():
        status = plane.get(f"{DEPLOYMENTS}/web")["status"]
        return status["replicas"] == len(pods) and contents_of_namespace(plane)

    def follow_the_guide():
        changes = programs.run(RAFTKVCTL, *history[1:], from_guide=True, **variables)
        marked = re.search(r"(?m)^(\d+) +put +2$", changes)[1]
        for revert in reverts:
            words = [re.sub(r"^--to=\d+", f"--to={int(marked) - 1}", word) for word in revert[1:]]
            programs.run(RAFTKVCTL, *words, "--yes", from_guide=True, **variables)
        assert plane.kubectl(*check[1:]) == "Active"

    title = "# Bring back a namespace"
    history, *reverts, check = guide_commands(title, "docs/guide/kubernetes.md#bring-back-a-namespace")
    endpoints = ",".join(node.client_address for node in cluster.running())
    variables = {"RAFTKV_TLS": "no", "RAFTKV_ENDPOINTS": endpoints}
    pods = plane.pods()
    before = wait_until("nothing changes", lambda: (found := is_settled()) == is_settled() and found)
    plane.delete(NAMESPACE)
    plane.create("/api/v1/namespaces/default/configmaps", "shop", data={"made": "later"})
    plane.wait_until_deleted(NAMESPACE)
    events = plane.watch(CONFIG_MAPS, version_of(plane.get(CONFIG_MAPS)))
    plane.manager.kill()

    follow_the_guide()
    assert next(events)[0] == "ADDED"
    plane.delete(NAMESPACE)
    assert plane.get(NAMESPACE)["status"]["phase"] == "Terminating"
    follow_the_guide()
    assert contents_of_namespace(plane) == before and not plane.get(f"{NAMESPACE}/events")["items"]
    assert plane.exists("/api/v1/namespaces/default/configmaps/shop")

    plane.start_manager("--leader-elect=false")
    plane.scale(len(pods) + 1)
    plane.wait_for_pods(len(pods) + 1)
    assert pods < plane.pods()


@pytest.mark.long
def test_a_control_plane_moves_from_etcd_with_its_resource_versions(plane, programs, make_cluster):
    cluster = make_cluster(0)
    first = cluster.make_node()
    with RealEtcd(programs.directory) as etcd:
        plane.start_server(servers([etcd]))
        plane.start_manager("--leader-elect=false")
        plane.deploy(3)
        define_orders(plane)
        plane.create(ORDERS, "first", apiVersion="shop.example/v1", kind="Order", spec={"items": 2})
        plane.create(CONFIG_MAPS, "settings", data={"store": "etcd"})
        plane.create(f"{NAMESPACE}/secrets", "key", data={"bytes": "AP8A/w=="})
        plane.create(f"{NAMESPACE}/events", "leased", involvedObject={"namespace": "shop"})
        wait_until("Pods are counted", lambda: plane.get(f"{DEPLOYMENTS}/web")["status"].get("replicas") == 3)
        plane.manager.kill()
        before = wait_until("nothing changes", lambda: (found := objects(plane)) == objects(plane) and found)
        pods = plane.pods()
        settings = plane.get(f"{CONFIG_MAPS}/settings")
        plane.server.kill()

        [block] = blocks(
            section("docs/guide/move-from-etcd.md#copy-a-running-etcd", "## Move the data"), "console"
        )
        tools = {"raftkvctl": [RAFTKVCTL], "raftkvd": [RAFTKVD, f"--config={first.configuration}"]}
        for _, command, _ in commands(block):
            name, *words = command.replace("http://192.0.2.1:2379", etcd.url).split()
            programs.run(*tools[name], *words, from_guide=True, RAFTKV_TLS="no")

    first.start()
    cluster.outsiders.remove(first)
    cluster.nodes.append(first)
    for _ in range(2):
        node = cluster.make_node()
        node.start()
        cluster.add(node)
    cluster.wait_until_all_have_met()
    plane.start_server(servers(cluster.nodes))
    plane.server.wait_until("orders are served", lambda: plane.exists(ORDERS))
    assert objects(plane) == before

    # A client that has read the object from etcd can still update it, but only once.
    update = {**settings, "data": {"store": "raftkv"}}
    plane.request("PUT", f"{CONFIG_MAPS}/settings", update, accept=(200, 409))
    updated = plane.get(f"{CONFIG_MAPS}/settings")
    assert updated["data"] == update["data"] and int(version_of(updated)) > int(version_of(settings))
    plane.request("PUT", f"{CONFIG_MAPS}/settings", settings, accept=[409])
    # An informer that resumes at one of etcd's revisions is told to list again.
    with pytest.raises(WatchExpired):
        next(plane.watch(CONFIG_MAPS, version_of(settings)))

    plane.start_manager()
    plane.scale(4)
    plane.wait_for_pods(4)
    assert pods < plane.pods()
    plane.scale(12)
    kill_leader(cluster)
    plane.wait_for_pods(12)

    delete_and_revert_the_namespace(plane, programs, cluster)
