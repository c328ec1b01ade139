// The D-Bus interface of one node, org.raftkv1(5), with named fields and byte strings.

import { call } from "./bus.js";

const BUS_PREFIX = "org.raftkv1.";
const STATUS_TIMEOUT_MS = 5000;
const CHANGE_TIMEOUT_MS = 3700 * 1000; // longer than the node's own limit
const NO_HISTORY = ["Compacted", "Unavailable"];
const MODES_ROOT = ".file-modes/";
const KEY_SIZE_MAX = 4096;
const OPTION_TYPES = { limit: "u", roles: "as", sort: "s" };

function variant(value, type) {
    if (type)
        return { t: type, v: value };
    switch (typeof value) {
    case "string":
        return { t: "ay", v: btoa(value) };
    case "boolean":
        return { t: "b", v: value };
    case "object":
        return { t: "a{sv}", v: dictionary(value) };
    default:
        return { t: "t", v: value };
    }
}

function dictionary(options) {
    return Object.fromEntries(Object.entries(options).map(([name, v]) => [name, variant(v, OPTION_TYPES[name])]));
}

function toItem([key, value, created, modified, version], lease = 0) {
    return { key: atob(key), value: atob(value), created, modified, version, lease };
}

// raftkvctl push stores the mode of a private or executable file in a second key, which must go wherever the file's
// key goes. Returns null if the key cannot have one.
function toModeKey(key) {
    return key.startsWith(MODES_ROOT) || MODES_ROOT.length + key.length > KEY_SIZE_MAX ? null : MODES_ROOT + key;
}

// Returns the operations that give a key this mode. null is the ordinary mode, and undefined keeps the current one.
function writeMode(file, mode) {
    const key = toModeKey(file);

    if (!key || mode === undefined)
        return [];
    return [mode === null ? ["delete", { key }] : ["put", { key, value: mode }]];
}

function toMember(fields) {
    const [name, id, role, state, , , , applied, , lag, responds, reason, version, address, , , , alarm] = fields;

    return { name, id, role, state, applied, lag, responds, reason, version, address, alarm };
}

// An element of a bus name cannot start with a digit, so a dash is inserted before such a digit.
function toBusName(name) {
    return (BUS_PREFIX + name).replace(/\.(\d)/g, ".-$1");
}

function toNodeName(busName) {
    return busName.replace(/\.-/g, ".").slice(BUS_PREFIX.length);
}

export async function runningNodes() {
    const name = "org.freedesktop.DBus";
    const [names] = await call({ name, path: "/org/freedesktop/DBus", method: `${name}.ListNames` });

    return names.filter(each => each.startsWith(BUS_PREFIX)).map(toNodeName).sort();
}

export class Node {
    constructor(name) {
        this.name = name;
    }

    call(method, type, args, timeout) {
        return call({ name: toBusName(this.name), path: "/org/raftkv1", method, type, args, timeout });
    }

    // Calls a method that takes byte strings and options, and returns a dictionary.
    async request(method, options, ...bytes) {
        const args = [...bytes.map(each => variant(each)), dictionary(options)];

        return (await this.call(BUS_PREFIX + method, `${"v".repeat(bytes.length)}a{sv}`, args))[0];
    }

    async status() {
        const method = "org.freedesktop.DBus.Properties.GetAll";

        return (await this.call(method, "s", ["org.raftkv1.Node"], STATUS_TIMEOUT_MS))[0];
    }

    async members() {
        return (await this.call("org.raftkv1.Node.GetStatus"))[0].map(toMember);
    }

    // The verdict, and each member's times in microseconds.
    async health() {
        const { health, members = [] } = await this.request("Node.GetStatusWithOptions", { cluster: true });
        const { state, tolerated_failures: tolerated, problems, warnings = [], slowness } = health;
        const times = members.map(each =>
            [each.name, { sync: each.sync_microseconds, roundTrip: each.round_trip_microseconds }]);
        const notes = slowness ? [...warnings, slowness] : warnings;

        return { state, tolerated, problems, notes, times: new Map(times) };
    }

    async configurationIndex() {
        return (await this.call("org.raftkv1.Cluster.GetConfigurationStale"))[1];
    }

    async memberNames() {
        return (await this.call("org.raftkv1.Cluster.GetConfigurationStale"))[0].map(([name]) => name);
    }

    // What the caller's roles allow. polkit may still refuse it.
    async rights() {
        const { administers, open, unwritable = [] } = await this.request("Access.WhoAmI", {});

        return {
            administers: administers || open,
            unwritable: unwritable.map(({ from = "", to = "" }) => ({ from: atob(from), to: atob(to) })),
        };
    }

    async runningOperations() {
        const [objects] = await this.call("org.freedesktop.DBus.ObjectManager.GetManagedObjects");

        return Object.values(objects).map(object => object["org.raftkv1.Operation"])
            .filter(operation => operation && operation.State === "running");
    }

    changeCluster(method, type, ...args) {
        return this.call(`org.raftkv1.Cluster.${method}`, type, args, CHANGE_TIMEOUT_MS);
    }

    async createInvitation(kind, name, roles, ttl) {
        const options = dictionary({ roles, ttl_ms: ttl });

        return (await this.call("org.raftkv1.Cluster.CreateInvitation", "ssa{sv}", [kind, name, options]))[0];
    }

    revokeInvitation(id) {
        return this.call("org.raftkv1.Cluster.RevokeInvitation", "ta{sv}", [id, {}]);
    }

    // Reads are local, so they work without a leader. Listed items have a size, but no value.
    async list(options) {
        const page = await this.request("KV.ListWithOptions",
            { ...options, stale: true, keys_only: true, with_sizes: true });
        const { items_leases: leases = [], items_value_sizes: sizes = [] } = page;

        return {
            items: page.items.map((item, i) => ({ ...toItem(item, leases[i]), value: null, size: sizes[i] || 0 })),
            more: Boolean(page.continuation),
        };
    }

    // Resolves to null if the key does not exist.
    async get(key, options = { stale: true }) {
        const found = await this.request("KV.GetWithOptions", { ...options, allow_missing: true }, key);

        return found.item ? { ...toItem(found.item, found.item_lease), readAt: found.revision } : null;
    }

    // Resolves to the stored mode of one version of a key, or to null. `revision` is one at which that version was the
    // current one.
    async modeOf({ key, modified }, revision) {
        const modeKey = toModeKey(key);

        if (!modeKey)
            return null;

        const [{ items: [file] }, mode] = await Promise.all([
            this.list({ from: key, to: `${key}\0`, revision }), this.get(modeKey, { revision, stale: true }),
        ]);

        if (!file || file.modified !== modified)
            throw new Error("The history no longer shows whether this version was a private file.");
        return mode && mode.value;
    }

    async transact(compares, operations, options = {}) {
        const args = [compares.map(dictionary), operations.map(([kind, fields]) => [kind, dictionary(fields)])];

        return (await this.call("org.raftkv1.KV.Transact", "aa{sv}a(sa{sv})a{sv}", [...args, dictionary(options)]))[0];
    }

    async getValues(keys) {
        const { results } = await this.transact([], keys.map(key => ["get", { key }]), { stale: true });

        return results.map(([, { item }]) => item ? toItem(item).value : null);
    }

    async history(key, options) {
        const page = await this.request("KV.GetHistory", { ...options, stale: true }, key);
        const toVersion = event => ({
            ...toItem(event.item, event.item_lease), deleted: event.kind === "delete", endedLease: event.ended_lease,
            time: event.time,
        });

        return { versions: page.events.map(toVersion), next: page.next, compacted: page.compacted_revision };
    }

    // put() and delete() fail with CompareFailed if the key has changed since `base` was read. `base` is an item; for
    // put(), null means that the key must not exist. `mode` is as for writeMode().
    put(key, value, base, mode) {
        const { modified, lease } = base || { modified: 0, lease: 0 };
        const keep = lease ? { ignore_lease: true } : {};

        return this.transact([{ key, modify_revision: modified }],
            [["put", { key, value, ...keep }], ...writeMode(key, mode)]);
    }

    // Creates a deleted key again. Fails with CompareFailed if the key has existed since `revision`. If the cluster
    // cannot check that, it only checks that the key does not exist now.
    async recreate(key, value, revision, mode) {
        try {
            await this.transact([{ key, absent_since: revision }], [["put", { key, value }], ...writeMode(key, mode)]);
        } catch (error) {
            if (!NO_HISTORY.includes(error.code))
                throw error;
            await this.put(key, value, null, mode);
        }
    }

    delete({ key, modified }) {
        return this.transact([{ key, modify_revision: modified }], [["delete", { key }], ...writeMode(key, null)]);
    }

    revokeLease(id) {
        return this.call("org.raftkv1.KV.RevokeLease", "ta{sv}", [id, {}]);
    }
}
