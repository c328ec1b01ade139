// Numbers, keys and values as the views show them, and links between the views.

import { head, toEscaped, toHex, toText } from "../model/bytes.js";
import { h } from "./dom.js";

const PREVIEW_BYTES = 80;
const KEY_START_BYTES = 50;
const KEY_END_BYTES = 25;
const SHOWN_BYTES = 64 * 1024;

export const NONE = "–";

export const count = number => number === undefined ? NONE : number.toLocaleString("en");
export const rounded = number => number.toLocaleString("en", { maximumSignificantDigits: 3 });
export const hexId = id => id.toString(16).padStart(16, "0");
export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

export const time = (seconds, timeStyle = "short") =>
    new Date(seconds * 1000).toLocaleString("en", { dateStyle: "medium", timeStyle });

export function size(bytes) {
    if (bytes === undefined)
        return NONE;

    const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));

    return power ? `${rounded(bytes / 1024 ** power)} ${"KMGT"[power - 1]}iB` : `${bytes} B`;
}

export function duration(ms) {
    const seconds = ms / 1000;
    const [unit, length] = [["days", 86400], ["h", 3600], ["min", 60]].find(([, s]) => seconds >= 2 * s) || ["s", 1];

    return `${count(Math.round(seconds / length))} ${unit}`;
}

// The address of a view on the selected node. Empty options are left out.
export function href(view, options = {}) {
    const entries = Object.entries({ node: cockpit.location.options.node, ...options }).filter(([, value]) => value);

    return `#${cockpit.location.encode([view], Object.fromEntries(entries))}`;
}

export const link = (label, view, options) => h("a", { href: href(view, options) }, label);
export const code = bytes => h("code", toEscaped(bytes));

// Long keys often differ only at the end, so the middle is left out. The tooltip has the whole key.
function shortKey(key) {
    if (key.length <= PREVIEW_BYTES)
        return code(key);

    const end = key.slice(head(key, key.length - KEY_END_BYTES).length);

    return h("code", { title: toEscaped(key) }, `${toEscaped(head(key, KEY_START_BYTES))}…${toEscaped(end)}`);
}

export const keyLink = (key, label = key) => link(shortKey(label), "key", { key: toEscaped(key) });
export const prefixLink = (prefix, label = prefix) => link(shortKey(label), "keys", { prefix: toEscaped(prefix) });
export const leaseLink = id => id ? link(String(id), "lease", { id: String(id) }) : NONE;

export function preview(value) {
    if (!value)
        return h("span.muted", value === null ? "No preview" : "Empty");

    const start = head(value, PREVIEW_BYTES);

    return h("code.preview", toText(start) || toEscaped(start), start.length < value.length && "…");
}

export function valueBlock(value) {
    const start = head(value, SHOWN_BYTES);
    const text = toText(start);

    return h("div",
        h("pre", { tabindex: 0, role: "region", "aria-label": "Value" }, text === null ? toHex(start) : text),
        h("p.muted", `${size(value.length)}, shown as ${text === null ? "hexadecimal" : "text"}.`,
            start.length < value.length && ` This is the first ${size(SHOWN_BYTES)}.`));
}

// Links to the folders that contain a key or prefix.
export function breadcrumbs(path) {
    const parts = [...path.matchAll(/[^/]*\/|[^/]+/g)].map(({ 0: part, index }) => {
        const end = index + part.length;

        return end < path.length ? prefixLink(path.slice(0, end), part) : code(part);
    });

    return h("nav.breadcrumbs", { "aria-label": "Path" },
        h("ol", [path ? link("All keys", "keys") : "All keys", ...parts].map(part => h("li", part))));
}
