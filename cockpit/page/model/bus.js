// Method calls on the system bus. cockpit.dbus() rounds integers above 2^53, such as lease IDs, so this module
// encodes the messages of Cockpit's D-Bus channel itself. Such integers are BigInts; all others are numbers.

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+/g;

const connections = new Map();

export class BusError extends Error {
    constructor(name, message) {
        super(message);
        this.code = name.split(".").pop();
        this.denied = ["PermissionDenied", "Unauthenticated", "AccessDenied"].includes(this.code);
    }
}

// Returns a handler for catch() that turns a lack of permission into `result`.
export const unlessDenied = result => error => {
    if (!error.denied)
        throw error;
    return result;
};

// A node sends only unsigned integers, but the bridge of Cockpit 287 prints them as signed.
function parse(text) {
    const isExact = token => token[0] === "\"" || (token[0] !== "-" && Number.isSafeInteger(Number(token)));
    const marked = text.replace(STRING_OR_NUMBER, token => isExact(token) ? token : `{"uint64":"${token}"}`);

    return JSON.parse(marked, (_, value) => {
        if (value === null || typeof value !== "object")
            return value;
        if ("uint64" in value)
            return BigInt.asUintN(64, BigInt(value.uint64));
        return "t" in value && "v" in value ? value.v : value;
    });
}

function stringify(message) {
    return JSON.stringify(message, (_, value) => typeof value === "bigint" ? { uint64: String(value) } : value)
        .replace(/\{"uint64":"(\d+)"\}/g, "$1");
}

function toError([name, [message]]) {
    if (name.startsWith("org.freedesktop.") && /not in range/.test(message))
        return new BusError("OutOfRange", "This version of Cockpit cannot send IDs of 2^63 or more. Use raftkvctl.");
    return new BusError(name, message);
}

class Connection {
    constructor(name) {
        this.calls = new Map();
        this.serial = 0;
        this.channel = cockpit.channel({ payload: "dbus-json3", bus: "system", name, superuser: "try" });
        this.channel.addEventListener("message", (_, text) => this.receive(parse(text)));
        this.channel.addEventListener("close", () => {
            connections.delete(name);
            for (const { reject } of this.calls.values())
                reject(new BusError("Disconnected", `There is no connection to ${name}.`));
        });
    }

    receive({ id, reply, error }) {
        const pending = this.calls.get(id);

        if (!this.calls.delete(id))
            return;
        if (error)
            pending.reject(toError(error));
        else
            pending.resolve(reply[0]);
    }

    send(message) {
        const id = String(++this.serial);

        return new Promise((resolve, reject) => {
            this.calls.set(id, { resolve, reject });
            this.channel.send(stringify({ ...message, id }));
        });
    }
}

// Resolves to the array of results, with variants replaced by their contents. `method` includes its interface.
export function call({ name, path, method, type = "", args = [], timeout = 25000 }) {
    const dot = method.lastIndexOf(".");

    if (!connections.has(name))
        connections.set(name, new Connection(name));
    return connections.get(name).send({
        call: [path, method.slice(0, dot), method.slice(dot + 1), args], type, timeout,
    });
}

// Calls `callback` when administrative access changes. It also closes all channels, because a channel keeps the
// privileges that it was opened with.
export function onAccessChanged(callback) {
    const superuser = cockpit.dbus(null, { bus: "internal" }).proxy("cockpit.Superuser", "/superuser");

    superuser.wait(() => superuser.addEventListener("changed", () => {
        for (const { channel } of [...connections.values()])
            channel.close();
        callback();
    }));
}
