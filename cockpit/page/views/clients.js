// The node's busiest connections.

import { h } from "../ui/dom.js";
import { NONE, count, size } from "../ui/format.js";
import { card, table } from "../ui/widgets.js";

export const tab = "clients";

export function load({ node }) {
    return node.request("Node.ListClients", { limit: 50 });
}

export function render({ node }, { clients, total }) {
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
