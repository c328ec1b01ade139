// When the certificates of the selected node expire.

import { time } from "../ui/format.js";
import { card, details } from "../ui/widgets.js";

const KINDS = { node: "Node expires", issuing_ca: "CA expires", other_ca: "Other CA expires", crl: "CRL expires" };

// Shows nothing for a node without TLS.
export function certificates({ status, traffic }) {
    const entries = Object.entries(KINDS)
        .map(([kind, label]) => [label, traffic.value(`raftkv_certificate_expiry_timestamp_seconds{kind="${kind}"}`)])
        .filter(([, seconds]) => seconds)
        .map(([label, seconds]) => [label, time(seconds)]);

    return entries.length > 0 && card(`Certificates of ${status.Name}`, null, details(Object.fromEntries(entries)));
}
