// The page's frame: navigation, the choice of a node, and the states in which there is nothing to show.
//
// model/ talks to the node and creates no elements. ui/ has the components. Each view in views/ exports:
//   tab                               the tab that it belongs to
//   takesPrefix                       whether to offer a narrower prefix after an error
//   load(context, options, previous)  reads its data; called about once a second
//   render(context, data, options)    returns its elements

import { onAccessChanged } from "./model/bus.js";
import { Poller } from "./model/poller.js";
import { Context } from "./model/context.js";
import { closeDialogs } from "./ui/dialog.js";
import { h, update } from "./ui/dom.js";
import { href } from "./ui/format.js";
import { followTheme } from "./ui/theme.js";
import { ACCESS_HINT, alert, button, emptyState, prefixForm, spinner } from "./ui/widgets.js";
import { alarms, isInRepair } from "./views/alarms.js";
import * as clients from "./views/clients.js";
import * as invitations from "./views/invitations.js";
import * as key from "./views/key.js";
import * as keys from "./views/keys.js";
import * as lease from "./views/lease.js";
import * as locks from "./views/locks.js";
import * as overview from "./views/overview.js";
import * as rollouts from "./views/rollouts.js";

const VIEWS = new Map(Object.entries({ overview, keys, key, locks, lease, rollouts, clients, invitations }));
const TABS = {
    overview: "Overview", keys: "Keys", locks: "Locks and leases", rollouts: "Rollouts", clients: "Clients",
    invitations: "Invitations",
};

let view, options, context, contextPoller, viewPoller;

function header() {
    const { selected } = context;
    const names = [...new Set([...context.running || [], selected])].filter(Boolean).sort();
    const onchange = event => { location.hash = href(view.tab, { node: event.target.value }); };

    return h("header", h("h1", "raftkv"),
        h("nav.tabs", { "aria-label": "Views" }, Object.entries(TABS).map(([tab, label]) =>
            h("a", { href: href(tab), "aria-current": tab === view.tab && "page" }, label))),
        names.length > 0 && h("label.actions", "Node", h("select", { name: "node", "data-key": selected, onchange },
            names.map(name => h("option", { "data-key": name, selected: name === selected }, name)))));
}

function noNode() {
    const name = context.selected || context.running[0];
    const service = () => cockpit.jump(`/system/services#/raftkv@${encodeURIComponent(name)}.service`);

    if (!name) {
        return emptyState("node", "No node is running on this machine",
            ["Create ", h("code", "/etc/raftkv/NAME.conf"), " as described in raftkv(7), and start the node:"],
            h("code", "systemctl enable --now raftkv@NAME"));
    }
    if (context.isRemoved)
        return emptyState("node", `${name} was removed from the cluster`, "Use another member to see the cluster.");
    return emptyState("node", `${name} is not ${context.running.includes(name) ? "responding" : "running"}`,
        "This page reconnects automatically.", button("View service", service, { kind: "primary" }));
}

function notices() {
    const { selected, status } = context;
    const absence = context.isRemoved ? "was removed from the cluster" : "is unavailable";

    return [
        selected !== status.Name && alert("warning", `${selected} ${absence}`,
            h("p", `This page uses ${status.Name}, a member of the same cluster.`)),
        !status.Leader && alert("danger", "No leader",
            h("p", "Nothing can be changed here until this node reaches a majority of the voters. ",
                `The data shown is from ${status.Name}, and may be out of date.`)),
    ];
}

function loadFailure(error) {
    const narrow = view.takesPrefix && prefixForm(view.tab, options.prefix);

    if (!error.denied)
        return emptyState("danger", "Cannot read from the node", error.message, narrow);
    return emptyState("lock", "Permission denied", error.message, ACCESS_HINT,
        button("Try again", reload, { kind: "primary" }),
        narrow && "If your role covers only some keys, enter their prefix.", narrow);
}

function content() {
    const { status } = context;
    const { result, error } = viewPoller;

    if (contextPoller.error)
        return emptyState("danger", "Cannot reach the system bus", contextPoller.error.message);
    if (!status)
        return context.running ? noNode() : spinner();
    if (isInRepair(status) && status.Role === "none") {
        return [alarms(status),
            emptyState("node", `${status.Name} is in repair`, "Use another member to see the cluster.")];
    }
    if (!status.ClusterID) {
        return emptyState("node", `${status.Name} has not joined a cluster`,
            ["Add it from a member of the cluster, with the peer address ", h("code", status.PeerAddress), "."]);
    }
    // The text names no cause, because even a current member briefly has no role while it replays its log.
    if (status.Role === "none" && !status.Leader) {
        return [alarms(status), emptyState("node", `${status.Name} is not an active member`,
            "Use another member to see the cluster. The status of this node's service gives the reason.")];
    }
    if (error)
        return [notices(), loadFailure(error)];
    return [notices(), result ? view.render(context, result, options) : spinner()];
}

function render() {
    const app = document.getElementById("app");
    const hadFocus = document.hasFocus() && app.contains(document.activeElement);

    update(app, header(), h("main", { tabindex: -1 }, content()));
    if (hadFocus && !app.contains(document.activeElement))
        app.querySelector("main").focus({ preventScroll: true });
}

function reload() {
    if (viewPoller)
        viewPoller.stop();
    viewPoller = new Poller(previous => context.status && view.load(context, options, previous), render);
    render();
}

function selectNode(name) {
    let shown = null;

    if (contextPoller)
        contextPoller.stop();
    context = new Context(name);
    contextPoller = new Poller(() => context.update(), () => {
        if (context.node === shown)
            render();
        else
            reload();
        shown = context.node;
    });
}

function navigate() {
    const { path, options: next } = cockpit.location;

    if (!context || next.node !== options.node)
        selectNode(next.node);
    view = VIEWS.get(path[0]) || overview;
    options = next;
    closeDialogs();
    reload();
}

followTheme();
navigate();
cockpit.addEventListener("locationchanged", navigate);
onAccessChanged(reload);
