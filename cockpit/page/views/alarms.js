// The members' alarms, each with advice.

import { h } from "../ui/dom.js";
import { alert } from "../ui/widgets.js";

const ADVICE = {
    "certificate-ends": "A certificate has expired or expires soon. Renew it, or if it is the CA's, replace the CA.",
    "data-differs": "This member's data differs from that of the others. Run raftkvctl verify.",
    "disk-slow": "The disk is slow or hangs. Check the storage, and the kernel log.",
    "file-damaged": "A file in the data directory is damaged or missing. If another voter is intact, " +
        "replace the member unless it repairs itself. Otherwise back it up or salvage it.",
    "no-space": "The disk is full. Free some space, or delete keys.",
    "quota-reached": "The data has reached its quota. Delete keys, or raise QuotaBytes=.",
    "quota-near": "The data is close to its quota. Delete keys, or raise QuotaBytes=.",
    "no-space-for-snapshot": "The disk has no room to receive a snapshot. Free some space.",
    "old-ca-trusted": "The replacement of the CA is not finished. Repeat raftkvctl certificate rotate.",
    "other-cluster":
        "Members from before a recovery or restore are running. Stop the cluster that you do not want to keep.",
    overloaded: "Clients ask for more large reads than this member can serve. Run raftkvctl clients.",
    "repair-blocked": "A repair cannot go on, or this member waits for another one's writes. Run raftkvctl status.",
    repaired: "This member has repaired itself. Check its disk, its memory and the kernel log.",
    repairing: "This member is getting its data from the others. No action is needed.",
    "writes-lost": "Disk images were restored, and this member has kept later writes. Run raftkvctl health.",
};

const ALARM_KINDS = { repaired: "warning", repairing: "warning" };

function alarmOn(name, kind, message) {
    return alert(ALARM_KINDS[kind] || "danger", `Alarm on ${name}: ${kind}`,
        message && h("p", message), h("p", ADVICE[kind]));
}

export function isInRepair(status) {
    return status.Alarms.some(([kind]) => kind === "repairing" || kind === "repair-blocked");
}

// Returns an alert for each alarm. The selected node lists all of its own alarms. Of another member, only the most
// severe alarm is known. A node in repair may know no members.
export function alarms(status, members = []) {
    return [
        status.Alarms.map(([kind, message]) => alarmOn(status.Name, kind, message)),
        members.filter(({ name, alarm }) => alarm && name !== status.Name)
            .map(({ name, alarm }) => alarmOn(name, alarm)),
    ];
}
