// Leases, and the locks that are built from them. A lock is a queue of keys NAME/LEASE, and the oldest key holds it.

import { ROWS, addValues } from "./browse.js";

const LEASES = 20;
const CONTENDERS = 500;
const KEYS_MAX_AGE_MS = 10000;
const OWN_PREFIXES = ["elections/", "locks/"];

const folderOf = key => key.slice(0, key.lastIndexOf("/") + 1);
const isOwn = key => OWN_PREFIXES.some(prefix => key.startsWith(prefix));
const endsWithHex = (key, id) => key.endsWith(`/${BigInt.asIntN(64, BigInt(id)).toString(16)}`);
const isOfLock = ({ key, lease }) => lease && (isOwn(key) || key.endsWith(`/${lease}`) || endsWithHex(key, lease));

export async function readLease(node, id, from = "") {
    const { leases: [lease], next_key: next } = await node.request("KV.ListLeases", { lease: id, keys_from: from });
    const keys = (lease.keys || []).map(key => atob(key));

    return { ...lease, keys: keys.slice(0, ROWS), next: keys[ROWS] || atob(next || "") };
}

// Adds its keys to `lease`. Reading them costs one request for each lease, so the keys in `known`, the previous
// result, are reused for a while. The remaining time is always updated.
async function withKeys(node, lease, known) {
    const now = performance.now();

    if (known && known.key_count === lease.key_count && now - known.time < KEYS_MAX_AGE_MS)
        return { ...known, remaining_ms: lease.remaining_ms };
    try {
        return { keys: [], ...(lease.key_count > 0 ? await readLease(node, lease.id) : lease), time: now };
    } catch (error) {
        if (error.code === "OutOfRange")
            return { ...lease, keys: [], time: now };
        if (error.code !== "NotFound")
            throw error;
        return null;
    }
}

export async function listLeases(node, from, known) {
    const { leases, next } = await node.request("KV.ListLeases", { from, limit: LEASES });
    const all = await Promise.all(leases.map(lease => withKeys(node, lease, known.find(({ id }) => id === lease.id))));

    return { leases: all.filter(Boolean), next };
}

// Returns the prefixes below which to look for locks. raftkv's clients use two fixed prefixes. etcd's clients use any
// name, and end the key with the lease ID in hexadecimal.
export function lockPrefixes(leases) {
    const etcd = leases.flatMap(({ id, keys }) => keys.filter(key => endsWithHex(key, id)).map(folderOf));
    const all = [...new Set([...OWN_PREFIXES, ...etcd])].slice(0, ROWS);

    return all.filter(prefix => !all.some(other => other !== prefix && prefix.startsWith(other)));
}

// What a person has entered may be a prefix, or the name of a lock or an election.
export function prefixesOfName(name) {
    const coversOwn = isOwn(name) || OWN_PREFIXES.some(prefix => prefix.startsWith(name));
    const folder = name.replace(/\/?$/, "/");

    return [...new Set([name, folder, ...coversOwn ? [] : OWN_PREFIXES.map(prefix => prefix + folder)])];
}

// Keys are read oldest first, so the holders are correct even if the list is incomplete. With `areGuesses`, the list
// is complete without the prefixes that the user may not read.
export async function listLocks(node, prefixes, areGuesses) {
    const found = new Map();
    const [denials, read] = [[], []];
    let incomplete = false;

    for (const prefix of prefixes) {
        if (read.some(other => prefix.startsWith(other)))
            continue;

        const page = await node.list({ prefix, sort: "create-revision", limit: CONTENDERS }).catch(error => {
            // A role may permit only some of the prefixes.
            if (!error.denied || denials.push(error) === prefixes.length)
                throw error;
            return null;
        });

        incomplete = incomplete || (page ? page.more : !areGuesses);
        if (!page)
            continue;
        read.push(prefix);
        for (const item of page.items.filter(isOfLock)) {
            const name = folderOf(item.key);

            if (found.has(name))
                found.get(name).waiting++;
            else
                found.set(name, { name, holder: item, waiting: 0 });
        }
    }

    const locks = [...found.keys()].sort().slice(0, ROWS).map(name => found.get(name));

    await addValues(node, locks.map(lock => lock.holder));
    return { locks, incomplete: incomplete || found.size > ROWS };
}
