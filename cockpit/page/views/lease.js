// One lease and its keys.

import { unlessDenied } from "../model/bus.js";
import { fromEscaped, toEscaped } from "../model/bytes.js";
import { readLease } from "../model/leases.js";
import { Dialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { count, duration, hexId, keyLink, link } from "../ui/format.js";
import { button, card, details, emptyState, pager, table } from "../ui/widgets.js";
import { deleteKey } from "./editor.js";

export const tab = "locks";

export function load({ node }, options, previous) {
    return readLease(node, BigInt(options.id), fromEscaped(options.from)).catch(async error => {
        if (error.code !== "NotFound")
            throw error;
        if (previous && (previous.isGone || !previous.of_other_user))
            return previous.isGone ? previous : { isGone: true };

        // Without the permission inspect, a lease of someone else exists only while it has a key that one may read.
        const mayBeHidden = await node.request("KV.ListLeases", { limit: 1 }).then(() => false, unlessDenied(true));

        return { isGone: true, mayBeHidden, wasShown: Boolean(previous) };
    });
}

async function openDelete(context, key) {
    const item = await context.node.get(key);

    if (item)
        deleteKey(context, item);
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
    const all = link("Show all leases", "locks");
    const deletion = key => button("Delete", () => openDelete(context, key),
        { kind: "link", disabled: !context.mayWrite(key), "aria-label": `Delete: ${toEscaped(key)}` });

    if (lease.mayBeHidden && lease.wasShown)
        return emptyState("lock", "The lease has no more keys that you may read", all);
    if (lease.mayBeHidden)
        return emptyState("lock", "Permission denied", "You may see only your own leases, while they last.");
    if (lease.isGone)
        return emptyState("lock", "The lease has ended", all);
    return card(`Lease ${lease.id}`,
        button("Revoke", () => revoke(context, lease.id),
            { kind: "danger", disabled: !context.status.Leader || lease.of_other_user }),
        lease.of_other_user &&
            h("p.muted", "Only its owner or an administrator can revoke this lease. To break a lock, delete its key."),
        details({
            "Hexadecimal ID": hexId(lease.id),
            "Time to live": duration(lease.ttl_ms),
            Remaining: duration(lease.remaining_ms),
            Keys: count(lease.key_count),
        }),
        table(lease.keys, key => key, { Key: keyLink, ...lease.of_other_user && { Actions: deletion } },
            "There are no keys to show."),
        pager(toEscaped(lease.next)));
}
