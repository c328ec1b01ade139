// Modal dialogs. The browser's <dialog> confines the focus, closes on Escape, and restores the focus.

import { h, update } from "./dom.js";
import { ACCESS_HINT, alert, button, spinner } from "./widgets.js";

export function failure(error) {
    if (error.denied)
        return alert("danger", "Permission denied", h("p", error.message), h("p", ACCESS_HINT));
    if (["Disconnected", "NoReply"].includes(error.code))
        return alert("warning", "The node did not respond", h("p", "The request may or may not have taken effect."));
    if (error.code === "ConfigurationConflict") {
        return alert("warning", "The members have changed since this dialog was opened",
            h("p", "Nothing was changed. Close the dialog, and check the members again."));
    }
    return alert("danger", error.message);
}

// A dialog in which the user has entered something has this attribute, and only its own buttons close it.
const WITH_INPUT = "dialog[closedby=none]";

export function closeDialogs() {
    document.querySelectorAll(`dialog:not(${WITH_INPUT})`).forEach(dialog => dialog.close());
}

addEventListener("beforeunload", event => {
    if (document.querySelector(WITH_INPUT))
        event.preventDefault();
});

export class Dialog {
    // `submit` is called with the form's controls and the dialog. The dialog then closes, unless `submit` throws or
    // resolves to false. Without an `action`, the dialog only shows information.
    constructor({ title, body, action, danger, submit }) {
        const onsubmit = event => {
            event.preventDefault();
            this.run(() => submit(event.target.elements, this));
        };

        this.status = h("div", { "aria-live": "polite" });
        this.confirm = action && h(danger ? "button.danger" : "button.primary", action);
        this.cancel = button(action ? "Cancel" : "Close", () => this.element.close(),
            { kind: "link", autofocus: danger });
        this.element = h("dialog", { "aria-label": title },
            h("form", { onsubmit }, h("h2", title), body, this.status, h("div.actions", this.confirm, this.cancel)));
        this.element.addEventListener("close", () => this.element.remove());
        this.element.addEventListener("input", () => this.element.setAttribute("closedby", "none"));
        // Not all browsers know that attribute, and they ignore a refusal of the second "cancel" event.
        this.element.addEventListener("keydown", event => {
            if (event.key !== "Escape" || !this.element.matches(WITH_INPUT))
                return;
            event.preventDefault();
            this.show(alert("warning", "Choose Cancel to discard what you have entered"));
        });
        this.open();
    }

    open() {
        document.body.append(this.element);
        this.element.showModal();
    }

    show(...content) {
        update(this.status, content);
    }

    async run(submit) {
        this.confirm.disabled = true;
        this.cancel.textContent = "Close";
        this.cancel.focus();
        this.show(spinner());

        const result = await submit().catch(error => {
            this.show(failure(error));
            return false;
        });

        this.confirm.disabled = false;
        this.cancel.textContent = "Cancel";
        if (result !== false)
            this.element.close();
        else if (!this.element.open)
            this.open(); // Closing does not cancel a request, so its failure must still be reported.
    }
}
