// For each pushed prefix, the last push and the machines that pull it.

import { listRollouts } from "../model/rollouts.js";
import { h } from "../ui/dom.js";
import { NONE, time } from "../ui/format.js";
import { alert, badge, card, emptyState, table } from "../ui/widgets.js";

export const tab = "rollouts";
export const takesPrefix = true;

const BADGES = { current: "success", rejected: "danger", failed: "danger", denied: "danger" };

export function load({ node }, options, previous) {
    return listRollouts(node, options.prefix, previous);
}

const problem = ({ reason, output }) => [h("p", reason), output && h("pre", output)];

function lastPush(push) {
    return h("p", `Last push: ${push.user} on ${push.host}, ${time(Date.parse(push.time) / 1000)}, `,
        `revision ${push.revision}.`, push.changed_since && " The keys have changed since.");
}

function rolloutCard({ prefix = NONE, version, last_push: push, stopped_by: stop, machines }) {
    return card(prefix, h("span.muted", `version ${version || NONE}`),
        stop && alert("danger", `The rollout has stopped at ${stop.host}`, h("p", stop.reason),
            h("p", "Push a fix, revert, or run ", h("code", "raftkvctl rollout --retry PREFIX"), ".")),
        push && lastPush(push),
        table(machines, machine => machines.indexOf(machine), {
            Host: ({ host }) => host,
            Directory: ({ directory }) => directory,
            Version: machine => machine.version || NONE,
            Revision: ({ revision }) => revision || NONE,
            State: ({ state }) => badge(BADGES[state] || "warning", state),
            Reason: machine => machine.reason ? problem(machine) : NONE,
        }, "No machine has reported."));
}

export function render(context, { rollouts }) {
    return rollouts.length > 0
        ? rollouts.map(rolloutCard)
        : emptyState("node", "No rollouts",
            ["Machines appear here once they run ", h("code", "raftkvctl pull --follow"), "."]);
}
