// The users who cause load on the cluster, and the node's busiest connections.

import { h } from "../ui/dom.js";
import { NONE, count, size } from "../ui/format.js";
import { card, table } from "../ui/widgets.js";

export const tab = "clients";

export function load({ node }) {
    return node.request("Node.ListClients", { limit: 50 });
}

function usersCard({ users = [], missing_members: missing = [] }) {
    const without = missing.length ? `, without ${missing.join(", ")}` : "";

    return card("Load on the cluster", h("span.muted", `in the last minute${without}`),
        table(users, row => row.user, {
            User: row => row.user,
            "Cost (ms)": row => count(Math.round(Number(row.cost_microseconds) / 1000)),
            Requests: row => count(row.requests),
            Received: row => size(row.received_bytes),
            Read: row => size(row.read_bytes),
            "Refused writes": row => count(row.refused_writes),
            Connections: row => count(row.connections),
            "Busiest machine": row => row.address || NONE,
        }, "No load was reported."));
}

function connectionsCard(node, { clients, total }) {
    return card(`Clients of ${node.name}`, h("span.muted", `${clients.length} of ${count(total)}, busiest first`),
        table(clients, client => client.address, {
            Address: client => client.address,
            Interface: client => client.interface,
            User: client => client.user || NONE,
            "Requests/min": client => count(client.requests_per_minute),
            Received: client => size(client.received_bytes),
            Sent: client => size(client.sent_bytes),
            Watches: client => count(client.watches),
            Leases: client => count(client.leases),
        }, "No client is connected."));
}

export function render({ node }, data) {
    return [usersCard(data), connectionsCard(node, data)];
}
