// One lease and its keys.

import { unlessDenied } from "../model/bus.js";
import { fromEscaped, toEscaped } from "../model/bytes.js";
import { readLease } from "../model/leases.js";
import { Dialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { count, duration, hexId, keyLink, link } from "../ui/format.js";
import { button, card, details, emptyState, pager, table } from "../ui/widgets.js";

export const tab = "locks";

export function load({ node }, options) {
    return readLease(node, BigInt(options.id), fromEscaped(options.from)).catch(async error => {
        if (error.code !== "NotFound")
            throw error;
        // To other users than administrators, the node denies that a lease of someone else exists.
        const denied = await node.request("KV.ListLeases", { limit: 1 }).then(() => false, unlessDenied(true));

        return { ended: true, denied };
    });
}

function revoke(context, id) {
    new Dialog({
        title: `Revoke lease ${id}?`,
        action: "Revoke",
        danger: true,
        body: h("p", "Its keys will be deleted, and its holder will lose its locks."),
        submit: () => context.node.revokeLease(id),
    });
}

export function render(context, lease) {
    if (lease.denied)
        return emptyState("lock", "Permission denied", "You may see only your own leases, while they last.");
    if (lease.ended)
        return emptyState("lock", "The lease has ended", link("Show all leases", "locks"));
    return card(`Lease ${lease.id}`,
        button("Revoke", () => revoke(context, lease.id), { kind: "danger", disabled: !context.status.Leader }),
        details({
            "Hexadecimal ID": hexId(lease.id),
            "Time to live": duration(lease.ttl_ms),
            Remaining: duration(lease.remaining_ms),
            Keys: count(lease.key_count),
        }),
        table(lease.keys, key => key, { Key: keyLink }, "There are no keys to show."), pager(toEscaped(lease.next)));
}
