// Dialogs that change the cluster. `index` identifies the configuration that the user saw. The node refuses the change
// if the configuration has changed since.

import { Poller } from "../model/poller.js";
import { Dialog } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { count, duration, size } from "../ui/format.js";
import { field } from "../ui/widgets.js";

export function progress({ Kind, Subject, Phase, Progress: [done, total], Unit, Milliseconds }) {
    const amount = Unit === "bytes" ? `${size(done)} of ${size(total)}` : `${count(done)} of ${count(total)} ${Unit}`;

    return h("label.field", h("b", `${Kind} ${Subject}`), h("progress", total ? { value: done, max: total } : {}),
        h("small", [Phase, total && amount, duration(Milliseconds)].filter(Boolean).join(", ")));
}

async function change({ node }, dialog, method, type, name, ...args) {
    const poller = new Poller(() => node.runningOperations(), () => {
        const operation = (poller.result || []).find(({ Subject }) => Subject === name);

        if (operation)
            dialog.show(progress(operation));
    });

    await node.changeCluster(method, type, name, ...args).finally(() => poller.stop());
}

export function addMember(context, index) {
    new Dialog({
        title: "Add a member",
        action: "Add",
        body: [
            h("p", "For a new machine, choose Invite node instead, which also gives it a certificate."),
            h("p", "This adds a node that you have configured and started. It will receive a copy of all data."),
            field("Name", h("input", { name: "member", required: true })),
            field("Peer address", h("input", { name: "address", required: true, placeholder: "HOST:PORT" })),
            field("Role", h("select", { name: "kind" },
                h("option", { value: "AddVoter" }, "Voter"), h("option", { value: "AddNonvoter" }, "Non-voter"))),
        ],
        submit: ({ member, address, kind }, dialog) =>
            change(context, dialog, kind.value, "sst", member.value.trim(), address.value.trim(), index),
    });
}

export function promoteMember(context, { name, address }, index) {
    new Dialog({
        title: `Make ${name} a voter?`,
        action: "Promote",
        body: h("p", "It will count towards the majority as soon as it has caught up."),
        submit: (_, dialog) => change(context, dialog, "AddVoter", "sst", name, address, index),
    });
}

export function removeMember(context, { name }, index, members) {
    const voters = members.filter(member => member.role === "voter" && member.name !== name).length;

    new Dialog({
        title: `Remove ${name}?`,
        action: "Remove",
        danger: true,
        body: h("p", `${name} will leave the cluster and stop. `,
            voters > 0 && `Writes will then need ${Math.floor(voters / 2) + 1} of ${voters} voters.`),
        async submit(_, dialog) {
            await change(context, dialog, "RemoveServer", "st", name, index);
            context.isRemoved = context.isRemoved || name === context.selected;
        },
    });
}

export function transferLeadership(context, { name }) {
    new Dialog({
        title: `Transfer leadership to ${name}?`,
        action: "Transfer",
        body: h("p", "Writes pause briefly while the leader changes."),
        submit: (_, dialog) => change(context, dialog, "TransferLeadership", "s", name),
    });
}
