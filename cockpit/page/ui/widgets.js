// The components of the page, styled after those of Cockpit.

import { h } from "./dom.js";
import { href, link } from "./format.js";

const ICONS = {
    danger: "M8 1.5a6.5 6.5 0 100 13 6.5 6.5 0 000-13M8 4.8v3.7M8 11v.2",
    folder: "M1.5 3h4.5l1.5 2h7v8h-13z",
    lock: "M3 7h10v7h-10zM5 7v-2a3 3 0 016 0v2",
    node: "M2 2h12v5h-12zM2 9h12v5h-12zM4.5 4.5h.2M4.5 11.5h.2",
    warning: "M8 2l6.5 12h-13zM8 6.5v3M8 11.7v.1",
};

export const ACCESS_HINT = "Turn on administrative access, or ask an administrator for permission.";

export function icon(name) {
    return h("svg.icon", { viewBox: "0 0 16 16", "aria-hidden": true }, h("path", { d: ICONS[name] }));
}

export function button(label, onclick, { kind = "secondary", ...attributes } = {}) {
    return h(`button.${kind}`, { type: "button", "data-key": label, onclick, ...attributes }, label);
}

export const badge = (kind, text) => h(`span.badge.${kind}`, text);
export const field = (label, control, help) => h("label.field", h("b", label), control, help && h("small", help));
export const details = entries => h("dl", Object.entries(entries).map(([k, v]) => h("div", h("dt", k), h("dd", v))));

export function alert(kind, title, ...body) {
    return h(`div.alert.${kind}`, { role: "alert", "data-key": title }, icon(kind), h("div", h("b", title), body));
}

export function card(title, actions, ...body) {
    return h("section.card", { "aria-label": title, "data-key": title },
        h("div.card-header", h("h2", title), h("div.actions", actions)), body);
}

export function emptyState(symbol, title, ...paragraphs) {
    return h("div.empty", { role: "status", "data-key": title },
        icon(symbol), h("h2", title), paragraphs.map(paragraph => h("p", paragraph)));
}

export const spinner = () => h("div.spinner", { role: "progressbar", "aria-label": "Loading" });

// `columns` maps each heading to the function that renders its cells. `keyOf` identifies a row across updates.
export function table(rows, keyOf, columns, whenEmpty) {
    const headings = Object.keys(columns);
    const cells = row => headings.map(name => h("td", { "data-label": name }, h("div", columns[name](row))));

    if (rows.length === 0)
        return h("p.no-rows", whenEmpty);
    return h("table",
        h("thead", h("tr", headings.map(name => h("th", { scope: "col", "data-label": name }, name)))),
        h("tbody", rows.map(row => h("tr", { "data-key": keyOf(row) }, cells(row)))));
}

// Returns the links to the first and the next page of the current view. The view's option "from" says where a page
// starts, and `next` is its value for the next page.
export function pager(next) {
    const { path: [view], options } = cockpit.location;

    return Boolean(options.from || next) && h("nav.pager", { "aria-label": "Pages" },
        h("span", options.from && link("First page", view, { ...options, from: "" })),
        h("span", Boolean(next) && link("Next page", view, { ...options, from: String(next) })));
}

export function prefixForm(view, prefix = "") {
    const onsubmit = event => {
        event.preventDefault();
        location.hash = href(view, { prefix: event.target.elements.prefix.value });
    };

    return h("form.actions", { role: "search", "data-key": prefix, onsubmit },
        h("input", { name: "prefix", value: prefix, placeholder: "Prefix", "aria-label": "Prefix" }),
        h("button.secondary", "Filter"));
}
