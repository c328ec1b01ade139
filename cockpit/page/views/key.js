// One key: its value and its history.

import { fromEscaped, toArray, toEscaped } from "../model/bytes.js";
import { Dialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { NONE, breadcrumbs, leaseLink, preview, size, time, valueBlock } from "../ui/format.js";
import { badge, button, card, details, pager, table } from "../ui/widgets.js";
import { EDIT_LIMIT, EDIT_MAX, deleteKey, editKey, restoreVersion } from "./editor.js";

const VERSIONS = 20;

export const tab = "keys";

export async function load({ node }, options, previous) {
    const key = fromEscaped(options.key);
    const { versions: [latest], compacted } = await node.history(key, { limit: 1, keys_only: true });
    const modified = latest ? latest.modified : 0;

    // Values can be large, so they are read only after a change.
    if (previous && previous.modified === modified && previous.compacted === compacted)
        return previous;

    const revision = options.from ? Math.max(Number(options.from), compacted) : 0;
    const [item, history] = await Promise.all([node.get(key), node.history(key, { revision, limit: VERSIONS })]);
    const mode = item && await node.modeOf(item, item.readAt);

    return { key, modified, item: item && { ...item, mode }, ...history };
}

function download({ key, value }) {
    const href = URL.createObjectURL(new Blob([toArray(value)], { type: "application/octet-stream" }));

    h("a", { href, download: toEscaped(key).split("/").pop() || "value" }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60000);
}

function showVersion(version) {
    new Dialog({
        title: `Value at revision ${version.modified}`,
        body: [valueBlock(version.value), h("div", button("Download", () => download(version)))],
    });
}

function valueCard(context, { key, item }) {
    const disabled = !context.mayWrite(key);

    if (!item) {
        return card("Current value", button("Create key", () => editKey(context, key, null), { disabled }),
            h("p.no-rows", "This key does not exist."));
    }

    const large = item.value.length > EDIT_MAX;
    const actions = [
        button("Edit", () => editKey(context, key, item, item.value), { kind: "primary", disabled: disabled || large }),
        button("Download", () => download(item)),
        button("Delete", () => deleteKey(context, item), { kind: "danger", disabled }),
    ];

    return card("Current value", actions, valueBlock(item.value), large && h("p.muted", EDIT_LIMIT), details({
        Revision: item.modified, "Create revision": item.created, Version: item.version, Lease: leaseLink(item.lease),
        ...item.mode && { "File mode": toEscaped(item.mode) },
    }));
}

function historyCard(context, data) {
    const { item, versions, next, compacted } = data;
    const action = (label, { modified }, onclick, disabled) =>
        button(label, onclick, { kind: "link", disabled, "aria-label": `${label} revision ${modified}` });

    return card("History", compacted > 1 && h("span.muted", `Retained since revision ${compacted}`),
        table(versions, version => version.modified, {
            Revision: version => version.modified,
            Written: version => version.time ? time(version.time, "medium") : NONE,
            Change: ({ deleted, endedLease, version }) => deleted
                ? badge("danger", endedLease ? "Lease ended" : "Deleted")
                : badge("plain", version === 1 ? "Created" : "Updated"),
            Value: version => !version.deleted && preview(version.value),
            Size: version => !version.deleted && size(version.value.length),
            Actions: version => !version.deleted && [
                !(item && item.modified === version.modified) &&
                    action("Restore", version, () => restoreVersion(context, data, version),
                        !context.mayWrite(data.key)),
                action("View", version, () => showVersion(version)),
            ],
        }, "No versions are retained."), pager(next));
}

export function render(context, data) {
    return [breadcrumbs(data.key), valueCard(context, data), historyCard(context, data)];
}
