// Singletons, locks and elections with their holders, and the list of leases.

import { unlessDenied } from "../model/bus.js";
import { fromEscaped, toEscaped } from "../model/bytes.js";
import { listLeases, listLocks, lockPrefixes, prefixesOfName } from "../model/leases.js";
import { listEnabled, listSingletons } from "../model/singletons.js";
import { h } from "../ui/dom.js";
import { NONE, count, duration, keyLink, leaseLink, link, prefixLink, preview } from "../ui/format.js";
import { card, pager, prefixForm, table } from "../ui/widgets.js";

export const tab = "locks";
export const takesPrefix = true;

export async function load({ node, status }, options, previous) {
    const page = status.Leader
        ? await listLeases(node, BigInt(options.from || 0), previous ? previous.leases : [])
            .catch(unlessDenied({ leases: [], denied: true }))
        : { leases: [] };
    const prefixes = options.prefix ? prefixesOfName(fromEscaped(options.prefix)) : lockPrefixes(page.leases);
    const enabled = previous ? previous.enabled : await listEnabled();
    const singletons = await listSingletons(node, enabled).catch(unlessDenied([]));

    return { ...page, enabled, singletons, ...await listLocks(node, prefixes, Boolean(options.prefix)) };
}

// etcd's locks have no value, so only the key identifies their holder.
const holderLink = ({ key, value }) => value ? link(preview(value), "key", { key: toEscaped(key) }) : keyLink(key);

export function render({ status }, { singletons, locks, incomplete, leases, next, denied }, options) {
    const holders = new Map(locks.map(({ holder }) => [holder.lease, holder]));

    return [
        singletons.length > 0 && card("Singletons", null,
            table(singletons, ({ unit }) => unit, {
                Unit: ({ unit }) => prefixLink(`locks/${unit}/`, unit),
                State: ({ state }) => toEscaped(state),
                Host: ({ host }) => host ? toEscaped(host) : NONE,
                Standby: ({ standby }) => toEscaped(standby.join(", ")) || NONE,
            })),
        card("Locks and elections", prefixForm("locks", options.prefix),
            table(locks, lock => lock.name, {
                Name: lock => prefixLink(lock.name, lock.name.slice(0, -1)),
                Holder: lock => holderLink(lock.holder),
                Waiting: lock => count(lock.waiting),
                "Fencing token": lock => lock.holder.created,
                Lease: lock => leaseLink(lock.holder.lease),
            }, "No locks were found."),
            incomplete && h("p.muted", "There may be more locks and waiters. Enter a prefix to narrow the list.")),
        card("Leases", null,
            table(leases, lease => lease.id, {
                Lease: lease => leaseLink(lease.id),
                "Time to live": lease => duration(lease.ttl_ms),
                Remaining: lease => duration(lease.remaining_ms),
                "Lock holder": ({ id }) => holders.has(id) ? holderLink(holders.get(id)) : NONE,
                Keys: ({ keys, key_count: total }) => keys.length > 0
                    ? [keyLink(keys[0]), total > 1 && ` and ${count(total - 1)} more`]
                    : count(total),
            }, denied ? "Listing the leases needs the permission inspect."
                : status.Leader ? "There are no leases." : "Leases cannot be listed without a leader."),
            pager(next)),
    ];
}
