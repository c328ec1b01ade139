// Dialogs that write a key. Each write is conditional on the version that the user has seen.

import { fromEscaped, fromHex, fromText, toEscaped, toHex, toShellWord, toText } from "../model/bytes.js";
import { Dialog, failure } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import { code, count, size, valueBlock } from "../ui/format.js";
import { alert, field } from "../ui/widgets.js";

// cockpit-ws limits the size of a WebSocket frame, and not every browser splits a large message.
export const EDIT_MAX = 64 * 1024;
export const EDIT_LIMIT = `Use raftkvctl put to write a value larger than ${size(EDIT_MAX)}.`;

function conflict(base, current) {
    if (!current)
        return alert("warning", "The key was deleted in the meantime", h("p", "Nothing was changed."));
    return alert("warning", base ? "The key was changed in the meantime" : "The key already exists",
        h("p", `Nothing was changed. This is its value at revision ${current.modified}:`), valueBlock(current.value));
}

// Warns if `version` had a lease, and a write on top of `current` keeps none.
function lostLease(version, current) {
    return Boolean(version && version.lease) && !(current && current.lease) &&
        alert("warning", "This version had a lease", h("p", "The written key has none, so it never expires."));
}

// Resolves to false if the condition of a write did not hold.
function succeeds(write) {
    return write.then(() => true, error => {
        if (error.code !== "CompareFailed")
            throw error;
        return false;
    });
}

function valueEditor(value, onError) {
    const text = toText(value);
    const area = h("textarea", { name: "value", rows: 8, spellcheck: "false" }, text === null ? toHex(value) : text);
    const hex = h("input", { type: "checkbox", checked: text === null });
    const crlf = h("input", { type: "checkbox", name: "crlf", checked: Boolean(text) && text.includes("\r") });
    const readText = () => fromText(crlf.checked ? area.value.replaceAll("\n", "\r\n") : area.value);

    // The text area drops the carriage returns of pasted text too. That text chooses the line ends only if no other
    // line is left.
    area.onpaste = ({ clipboardData }) => {
        const pasted = clipboardData.getData("text");
        const left = area.value.slice(0, area.selectionStart) + area.value.slice(area.selectionEnd);

        if (pasted.includes("\n") && !left.includes("\n"))
            crlf.checked = !/(^|[^\r])\n/.test(pasted);
    };
    hex.onchange = () => {
        try {
            const converted = hex.checked ? toHex(readText()) : toText(fromHex(area.value));

            if (converted === null)
                throw new Error("This value is binary, and can only be edited as hexadecimal.");
            area.value = converted;
            crlf.checked = converted.includes("\r");
        } catch (error) {
            hex.checked = true;
            onError(error);
        }
    };
    return {
        fields: [field("Value", area), h("label", hex, " Hexadecimal"), h("label", crlf, " Lines end with CRLF")],
        read: () => hex.checked ? fromHex(area.value) : readText(),
    };
}

// `item` is the key's current version, or null to create a key. `name` and `initial` fill the form.
export function editKey(context, name, item, initial = "") {
    const seen = new Map([[name, item]]);
    const editor = valueEditor(initial, error => dialog.show(failure(error)));
    const input = h("input", { name: "key", value: toEscaped(name), required: true });
    const dialog = new Dialog({
        title: item ? "Edit key" : "Create a key",
        action: "Save",
        body: [
            item ? h("p", code(name)) : field("Key", input, "Enter \\xNN for any byte, and \\\\ for a backslash."),
            editor.fields,
        ],
        async submit() {
            const [key, value] = [fromEscaped(input.value), editor.read()];
            const base = seen.get(key);
            const mode = item && !base ? item.mode : undefined; // it was deleted with the key

            if (value.length > EDIT_MAX)
                throw new Error(`The value has ${count(value.length)} bytes. ${EDIT_LIMIT}`);
            if (await succeeds(context.node.put(key, value, base, mode)))
                return true;
            seen.set(key, await context.node.get(key, { stale: false }));
            dialog.show(conflict(base, seen.get(key)), lostLease(item, seen.get(key)));
            dialog.confirm.textContent = "Save anyway";
            return false;
        },
    });
}

function showRestoreCommand({ node }, key, { modified }, revision) {
    const command = `raftkvctl revert --bus=system --node=${node.name} --to=${revision} -- ${toShellWord(key)}`;

    new Dialog({
        title: `Restore the value of revision ${modified}`,
        body: [h("p", `This page cannot write more than ${size(EDIT_MAX)}. Run this on the machine:`),
            h("pre", command)],
    });
}

// Opens a dialog that writes the value and the mode of `version` back to the key. `item` is the key's current version.
// If `item` is null, `modified` is the revision at which the key was deleted.
export function restoreVersion(context, { key, item, modified, compacted }, version) {
    const { value } = version;
    const revision = compacted > version.modified ? compacted : version.modified;
    let base = item;
    let write = (node, mode) => item ? node.put(key, value, base, mode) : node.recreate(key, value, modified, mode);

    if (version.value.length > EDIT_MAX) {
        showRestoreCommand(context, key, version, revision);
        return;
    }
    new Dialog({
        title: `Restore the value of revision ${version.modified}?`,
        action: "Restore",
        body: [
            h("p", code(key)),
            valueBlock(version.value),
            lostLease(version, item),
        ],
        async submit(_, dialog) {
            if (await succeeds(write(context.node, await context.node.modeOf(version, revision))))
                return true;
            base = await context.node.get(key, { stale: false });
            write = (node, mode) => node.put(key, value, base, mode);
            dialog.show(conflict(item, base), Boolean(item && item.lease) && lostLease(version, base));
            dialog.confirm.textContent = "Restore anyway";
            return false;
        },
    });
}

export function deleteKey(context, item) {
    let base = item;

    new Dialog({
        title: "Delete this key?",
        action: "Delete",
        danger: true,
        body: h("p", code(item.key)),
        async submit(_, dialog) {
            if (await succeeds(context.node.delete(base)))
                return true;
            base = await context.node.get(item.key, { stale: false });
            dialog.show(conflict(item, base));
            dialog.confirm.textContent = "Delete anyway";
            return base === null;
        },
    });
}
