// Singletons, as "raftkvctl singleton" lists them.
// Each machine has a key locks/UNIT/LEASE with the value "HOST PID UNIT [STATE]". No state means "active",
// unless the key was written only once: its machine has then not yet noticed that it has the lock.

import { ROWS, addValues } from "./browse.js";

const LINKS = "/etc/systemd/system/*.wants/raftkv-singleton@?*.service";
const PAGE = 500;
const PAGES = 4;
const SUFFIX = /\.(service|timer|path|socket)$/;

const unitOf = ({ key }) => (key.match(/^locks\/([^/]+)\/[^/]*$/) || ["", ""])[1];

// Lists the singletons that are enabled on this machine. The cluster has no key for a singleton that is
// stopped on all machines.
export async function listEnabled() {
    const links = await cockpit.script(`ls -d ${LINKS}`, [], { err: "ignore" }).catch(() => "");

    return [...links.matchAll(/\/raftkv-singleton@(.+)\.service$/gm)]
        .map(([, name]) => SUFFIX.test(name) ? name : `${name}.service`);
}

async function readQueues(node) {
    const found = [];
    let page = { items: [], more: true };

    for (let i = 0; i < PAGES && page.more; i++) {
        const from = i > 0 ? page.items[page.items.length - 1].key : "";

        page = await node.list({ prefix: "locks/", from, limit: PAGE });
        found.push(...page.items.filter(item => item.key !== from && SUFFIX.test(unitOf(item))));
    }
    for (let i = 0; i < found.length; i += ROWS)
        await addValues(node, found.slice(i, i + ROWS));
    return { items: found.sort((a, b) => a.created < b.created ? -1 : 1), more: page.more };
}

function placeOf(item) {
    const [host, , named, state = item.version === 1 ? "starting" : "active"] = (item.value || "").split(" ");
    const unit = unitOf(item);

    return { unit, host, state: named === unit ? state : "blocked", isSingleton: named === unit };
}

export async function listSingletons(node, enabled) {
    const { items, more } = await readQueues(node);
    const places = items.map(placeOf);
    const queued = places.filter(place => place.isSingleton).map(place => place.unit);
    const units = new Set(more ? queued : [...enabled, ...queued]);

    return [...units].sort().map(unit => {
        const [holder = { unit, state: "stopped" }, ...others] = places.filter(place => place.unit === unit);

        return { ...holder, standby: others.filter(place => place.isSingleton).map(place => place.host) };
    });
}
