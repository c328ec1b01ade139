// The keys and folders below a prefix.

import { browse } from "../model/browse.js";
import { fromEscaped, toEscaped } from "../model/bytes.js";
import { Dialog, failure } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { breadcrumbs, code, count, keyLink, leaseLink, link, prefixLink, preview, size } from "../ui/format.js";
import { button, card, details, icon, pager, prefixForm, spinner, table } from "../ui/widgets.js";
import { editKey } from "./editor.js";

export const tab = "keys";
export const takesPrefix = true;

export async function load({ node, status }, options, previous) {
    const prefix = fromEscaped(options.prefix);

    if (previous && previous.revision === status.AppliedIndex)
        return previous;
    return { prefix, revision: status.AppliedIndex, ...await browse(node, prefix, fromEscaped(options.from)) };
}

// This reads every key below the prefix, so it runs only on request.
function showUsage(node, prefix) {
    const dialog = new Dialog({ title: "Usage", body: h("p", prefix ? code(prefix) : "All keys") });

    dialog.show(spinner());
    node.request("KV.GetUsage", { prefix }).then(({ total, groups, omitted }) => dialog.show(
        details({ Keys: count(total.keys), Size: size(total.bytes), History: size(total.history_bytes) }),
        table(groups, group => group.prefix, {
            Prefix: group => prefixLink(atob(group.prefix)),
            Keys: group => count(group.keys),
            Size: group => size(group.bytes),
            History: group => size(group.history_bytes),
        }),
        omitted > 0 && h("p.muted", `Smaller prefixes not shown: ${count(omitted)}`)
    ), error => dialog.show(failure(error)));
}

export function render(context, { prefix, rows, next }, options) {
    const name = row => row.key.slice(prefix.lastIndexOf("/") + 1) || row.key;
    const actions = [
        prefixForm("keys", options.prefix),
        button("Usage", () => showUsage(context.node, prefix), { disabled: !context.status.Leader }),
        button("Create key", () => editKey(context, prefix, null),
            { kind: "primary", disabled: !context.mayWriteAnyKey() }),
    ];

    return [
        breadcrumbs(prefix),
        card("Keys", actions, table(rows, row => row.key, {
            Key: row => row.folder ? [icon("folder"), prefixLink(row.key, name(row))] : keyLink(row.key, name(row)),
            Value: row => !row.folder && preview(row.value),
            Size: row => !row.folder && size(row.size),
            Revision: row => row.modified,
            Lease: row => !row.folder && leaseLink(row.lease),
        }, prefix ? "No key has this prefix." : "There are no keys."), pager(toEscaped(next))),
        Boolean(prefix) && !rows.some(row => row.key === prefix) &&
            h("p", link("Look for a deleted key with this name", "key", { key: toEscaped(prefix) })),
    ];
}
