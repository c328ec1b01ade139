// Invitations for new nodes and users. A token is shown once; the cluster does not store it.

import { Dialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { NONE, capitalize, time } from "../ui/format.js";
import { badge, button, card, field, table } from "../ui/widgets.js";

const HOUR_MS = 3600 * 1000;
const VALIDITIES = { "1 hour": HOUR_MS, "1 day": 24 * HOUR_MS, "1 week": 7 * 24 * HOUR_MS };
const STATE_KINDS = { open: "info", used: "success", joined: "success" };
const ADVICE = {
    node: "Run \"raftkvctl join\" as root on the new machine, and enter this token. " +
        "It gives that machine the key of the cluster's CA.",
    user: "Run \"raftkvctl join\" as the account that will use the certificate, and enter this token.",
};

export const tab = "invitations";

export async function load({ node, status }) {
    return status.Leader ? node.request("Cluster.ListInvitations", {}) : {};
}

function showToken({ token, invitation: { kind, name, expires } }) {
    const shown = h("pre", { tabindex: 0, role: "region", "aria-label": "Token" }, token);
    // navigator.clipboard is missing if Cockpit is served without TLS.
    const copy = ({ target }) => {
        window.getSelection().selectAllChildren(shown);
        target.textContent = document.execCommand("copy") ? "Copied" : "Press Ctrl+C";
    };

    new Dialog({
        title: `Invitation for ${name}`,
        body: [
            h("p", ADVICE[kind]), shown, h("div.actions", button("Copy", copy)),
            h("p.muted", `It works once, until ${time(expires)}. Keep it secret. It will not be shown again.`),
        ],
    });
}

export function invite(context, kind) {
    const submit = async ({ invited, roles, validity }) => showToken(await context.node.createInvitation(
        kind, invited.value.trim(), roles ? roles.value.split(/[\s,]+/).filter(Boolean) : [], Number(validity.value)));

    new Dialog({
        title: `Invite a ${kind}`,
        action: "Invite",
        body: [
            field("Name", h("input", { name: "invited", required: true }),
                kind === "node" ? "Usually the host name of the new machine." : "The user is created if necessary."),
            kind === "user" && field("Roles", h("input", { name: "roles" }),
                "Separated by commas. They replace the user's roles when the token is used; " +
                "leave this empty to keep them."),
            field("Valid for", h("select", { name: "validity" }, Object.entries(VALIDITIES).map(([label, value]) =>
                h("option", { value, selected: label === "1 day" }, label)))),
        ],
        submit,
    });
}

function revoke(context, { id, name, kind, state }) {
    const yielded = kind === "node" ? "the CA's key" : "a certificate";

    new Dialog({
        title: `Revoke the invitation for ${name}?`,
        action: "Revoke",
        danger: true,
        body: h("p", state === "used"
            ? `Its token has already been used to obtain ${yielded}, which stays valid.`
            : "Its token will no longer work."),
        submit: () => context.node.revokeInvitation(id),
    });
}

export function render(context, { invitations = [] }) {
    const disabled = !context.mayAdminister();
    const actions = ["node", "user"].map(kind => button(`Invite ${kind}`, () => invite(context, kind), { disabled }));

    return card("Invitations", actions,
        table([...invitations].reverse(), invitation => invitation.id, {
            Name: ({ name, id }) => h("b", { title: `ID ${id}` }, name),
            Kind: ({ kind }) => capitalize(kind),
            Roles: ({ roles = [] }) => roles.join(", ") || NONE,
            State: ({ state, key }) => badge(
                STATE_KINDS[state] || "plain",
                state === "revoked" && key ? "Revoked after use" : capitalize(state),
            ),
            "Created by": ({ creator }) => creator,
            Expires: ({ expires }) => time(expires),
            Actions: invitation => ["open", "used"].includes(invitation.state) &&
                button("Revoke", () => revoke(context, invitation),
                    { kind: "link", disabled, "aria-label": `Revoke: ${invitation.name}` }),
        }, context.status.Leader ? "There are no invitations." : "Invitations cannot be listed without a leader."));
}
