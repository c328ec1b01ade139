// A line plot over time. Its legend gives the latest values as text.

import { WINDOW_MS } from "../model/traffic.js";
import { h } from "./dom.js";
import { NONE, duration, rounded } from "./format.js";

function axisMaximum(values) {
    const highest = Math.max(1, ...values.filter(Number.isFinite));
    const magnitude = 10 ** Math.floor(Math.log10(highest));

    return magnitude * [1, 2, 4, 6, 10].find(factor => factor * magnitude >= highest);
}

// A missing value interrupts the line. "h0" draws an isolated value as a dot.
function line(points, name, end, maximum) {
    return points.map((point, i) => {
        const position = `${100 - 100 * (end - point.time) / WINDOW_MS} ${100 - 100 * point[name] / maximum}`;

        if (!Number.isFinite(point[name]))
            return "";
        return i > 0 && Number.isFinite(points[i - 1][name]) ? `L${position}` : `M${position}h0`;
    }).join("");
}

// `series` maps fields of the points to their labels.
export function plot(points, series, unit) {
    const names = Object.keys(series);
    const last = points[points.length - 1] || {};
    const maximum = axisMaximum(points.flatMap(point => names.map(name => point[name])));
    const format = value => Number.isFinite(value) ? rounded(value) + unit : NONE;

    return h("figure",
        h("div.plot", { "aria-hidden": true },
            h("div.y-axis", [1, 0.5, 0].map(fraction => h("span", format(maximum * fraction)))),
            h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
                h("path.grid", { d: "M0 0h100M0 50h100M0 100h100" }),
                names.map((name, i) => h(`path.series-${i}`, { d: line(points, name, last.time, maximum) }))),
            h("div.x-axis", h("span", `${duration(WINDOW_MS)} ago`), h("span", "now"))),
        h("figcaption", names.map((name, i) => h(`span.series-${i}`, `${series[name]} `, h("b", format(last[name]))))));
}
