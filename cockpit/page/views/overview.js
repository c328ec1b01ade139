// The cluster's health, members and traffic. Any user may see these.

import { h } from "../ui/dom.js";
import { NONE, capitalize, count, duration, hexId, rounded, size } from "../ui/format.js";
import { plot } from "../ui/plot.js";
import { badge, button, card, details, table } from "../ui/widgets.js";
import { alarms } from "./alarms.js";
import { certificates } from "./certificates.js";
import { invite } from "./invitations.js";
import { addMember, progress, promoteMember, removeMember, transferLeadership } from "./membership.js";

const HEALTH_KINDS = { healthy: "success", degraded: "warning", unavailable: "danger" };

export const tab = "overview";

export async function load({ node }) {
    // The index is read first, so that it is never newer than the members.
    const index = await node.configurationIndex().catch(error => {
        if (error.code !== "Unavailable")
            throw error;
        return 0;
    });
    const [members, health, operations] = await Promise.all([node.members(), node.health(), node.runningOperations()]);

    return { index, members, health, operations };
}

function verdict(health) {
    return [
        badge(HEALTH_KINDS[health.state] || "plain", capitalize(health.state)),
        [...health.problems, ...health.notes].map(problem => h("div.muted", problem)),
    ];
}

function backupAge(time) {
    return Number(time) ? `${duration(Math.max(0, Date.now() - Number(time) * 1000))} ago` : "None known";
}

function summary({ status, traffic }, health) {
    return card("Cluster", h("span.muted", `ID ${hexId(status.ClusterID)}`), details({
        Health: verdict(health),
        "Tolerated failures": health.state !== "unknown" ? String(health.tolerated) : NONE,
        Leader: status.Leader || "None",
        Term: status.Term,
        Revision: status.AppliedIndex,
        Keys: count(traffic.value("raftkv_keys")),
        "State on disk": size(traffic.value("raftkv_state_bytes")),
        "Free space": size(traffic.value("raftkv_disk_free_bytes")),
        "Last backup": backupAge(status.LastBackup),
    }));
}

const milliseconds = microseconds => microseconds ? `${rounded(microseconds / 1000)} ms` : NONE;

function membersCard(context, { members, index, health }) {
    const times = member => health.times.get(member.name) || {};
    const disabled = !context.mayAdminister();
    const action = (label, open, member) => button(label, () => open(context, member, index, members),
        { kind: "link", disabled, "aria-label": `${label}: ${member.name}` });
    const additions = [
        button("Invite node", () => invite(context, "node"), { disabled }),
        button("Add member", () => addMember(context, index), { disabled }),
    ];

    return card("Members", additions,
        table(members, member => member.id, {
            Name: ({ name, id }) => h("b", { title: `ID ${hexId(id)}` }, name),
            State: ({ responds, state, reason }) => responds
                ? badge(state === "leader" ? "info" : "plain", capitalize(state))
                : h("span", { title: reason }, badge("danger", "Unreachable")),
            Role: member => capitalize(member.role),
            "Lag (entries)": member => member.responds ? count(member.lag) : NONE,
            Sync: member => milliseconds(times(member).sync),
            "Round trip": member => milliseconds(times(member).roundTrip),
            "Peer address": member => member.address,
            Version: member => member.version || NONE,
            Actions: member => [
                member.role === "non-voter" && action("Promote", promoteMember, member),
                member.role === "voter" && member.state === "follower" &&
                    action("Make leader", transferLeadership, member),
                action("Remove", removeMember, member),
            ],
        }));
}

export function render(context, data) {
    const { status, traffic: { points } } = context;

    return [
        alarms(status, data.members),
        summary(context, data.health),
        data.operations.length > 0 && card("In progress", null, data.operations.map(progress)),
        membersCard(context, data),
        certificates(context),
        h("div.columns",
            card("Rate", null,
                plot(points, { requests: `Requests to ${status.Name}`, commits: "Cluster commits" }, "/s")),
            card("Latency", null, plot(points, { median: "Median", p99: "99th percentile" }, " ms"))),
    ];
}
