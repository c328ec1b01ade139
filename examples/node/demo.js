// Uses raftkv through the JSON gateway of its etcd port, with only the modules of Node.js.
//
// $RAFTKV_TLS is the directory from "raftkvctl join", and $ETCD_ENDPOINTS lists the URLs of the etcd ports.
// The lock is held until you press Enter.
"use strict";

const { once } = require("events");
const fs = require("fs");
const https = require("https");
const { setTimeout: sleep } = require("timers/promises");

const UNAVAILABLE = 14; // nothing was changed, and another node may succeed
const ATTEMPT_MS = 5000, CALL_MS = 20000, PAUSE_MS = 200, TTL_MS = 30000;
const SILENCE_MS = 30000; // a node that hangs looks like one that has nothing to report

const encode = text => Buffer.from(text).toString("base64");
const decode = (base64 = "") => Buffer.from(base64, "base64").toString();
const failure = (message, properties) => Object.assign(new Error(message), properties);

class Client {
    constructor(directory, endpoints) {
        this.directory = directory;
        this.endpoints = endpoints;
        this.current = 0;
    }

    // Yields the lines of one node's response. The files are read each time, because they are renewed.
    async *post(endpoint, path, body, timeout) {
        const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map(
            name => fs.readFileSync(`${this.directory}/${name}`));
        const options = { method: "POST", headers: { hasleader: "true" }, agent: false, ca, cert, key, timeout };
        const request = https.request(`${endpoint}/v3/${path}`, options);
        let connected = false, rest = "";

        request.on("socket", socket => socket.on("secureConnect", () => connected = true));
        request.on("timeout", () => request.destroy(new Error("timed out")));
        request.on("error", () => {}); // it also ends the waits below
        try {
            const [response] = await once(request.end(JSON.stringify(body)), "response");
            for await (const chunk of response.setEncoding("utf8")) {
                const lines = (rest + chunk).split("\n");
                rest = lines.pop();
                yield* lines;
            }
            if (rest)
                yield rest;
        } catch (error) {
            throw failure(`${endpoint}: ${error.message}`, { code: UNAVAILABLE, outcomeUnknown: connected });
        } finally {
            request.destroy();
        }
    }

    // Yields the current node's messages. If that node fails, the next request goes to another.
    async *request(path, body, timeout) {
        const index = this.current;
        try {
            for await (const line of this.post(this.endpoints[index], path, body, timeout)) {
                const message = JSON.parse(line);
                if (message.error) {
                    const error = message.code ? message : message.error;
                    throw failure(error.message, { code: error.code });
                }
                yield message.result || message;
            }
        } catch (error) {
            this.current = (index + 1) % this.endpoints.length;
            throw error;
        }
    }

    // `repeatable`: the call does no harm if it takes effect twice.
    async call(path, body, { repeatable = false } = {}) {
        const deadline = Date.now() + CALL_MS;
        for (;; await sleep(PAUSE_MS)) {
            try {
                for await (const message of this.request(path, body, ATTEMPT_MS))
                    return message;
            } catch (error) {
                if (error.code !== UNAVAILABLE || (error.outcomeUnknown && !repeatable) || Date.now() > deadline)
                    throw error;
            }
        }
    }

    async get(key) {
        const { kvs } = await this.call("kv/range", { key: encode(key) }, { repeatable: true });
        if (!kvs)
            throw new Error("There is no such key.");
        return { value: decode(kvs[0].value), createRevision: kvs[0].create_revision };
    }

    async put(key, value) {
        await this.call("kv/put", { key: encode(key), value: encode(value) });
    }

    // Yields each change. The value of a deleted key is null. The prefix must not be empty.
    async *watch(prefix) {
        const end = Buffer.from(prefix);
        end[end.length - 1]++;
        const watch = { key: encode(prefix), range_end: encode(end) };
        const resumeAfter = revision => watch.start_revision = String(BigInt(revision) + BigInt(1));

        for (;; await sleep(PAUSE_MS)) {
            try {
                for await (const message of this.request("watch", { create_request: watch }, SILENCE_MS)) {
                    if (message.canceled)
                        throw new Error(message.cancel_reason || "The changes are no longer in the history.");
                    if (!watch.start_revision)
                        resumeAfter(message.header.revision);
                    for (const { type, kv } of message.events || []) {
                        yield { key: decode(kv.key), value: type === "DELETE" ? null : decode(kv.value) };
                        resumeAfter(kv.mod_revision);
                    }
                }
            } catch (error) {
                if (error.code !== UNAVAILABLE)
                    throw error;
            }
        }
    }

    // Keeps a lease alive while `work` runs. If that fails, it calls `onLost`, which must stop the work.
    async withLease(onLost, work) {
        let expiry, released = false;
        const confirm = (sentAt, isAlive) => {
            clearTimeout(expiry);
            if (!released)
                expiry = setTimeout(onLost, isAlive ? TTL_MS * 5 / 6 - (process.uptime() - sentAt) * 1000 : 0);
        };
        const requestedAt = process.uptime();
        const { ID } = await this.call("lease/grant", { TTL: TTL_MS / 1000 }, { repeatable: true });
        const renewals = setInterval(() => {
            const sentAt = process.uptime();
            this.call("lease/keepalive", { ID }, { repeatable: true })
                .then(({ TTL }) => confirm(sentAt, TTL > 0), error => console.error(error.message));
        }, TTL_MS / 6);

        confirm(requestedAt, true);
        try {
            return await work(ID);
        } finally {
            released = true;
            clearInterval(renewals);
            clearTimeout(expiry);
            await this.call("lease/revoke", { ID }).catch(() => {}); // it then expires by itself
        }
    }

    // Returns the fencing token, or null if the wait was interrupted.
    async waitForLock(name, lease) {
        try {
            for await (const { key } of this.request("lock/lock", { name: encode(`locks/${name}`), lease }, SILENCE_MS))
                return (await this.get(decode(key))).createRevision;
        } catch (error) {
            if (error.code !== UNAVAILABLE)
                throw error;
        }
        return null;
    }

    // Runs `work` under the lock of "raftkvctl lock NAME". Each attempt has a lease of its own, because a node
    // deletes the key of an abandoned attempt, and may do so late.
    async withLock(name, onLost, work) {
        const attempt = async lease => {
            const token = await this.waitForLock(name, lease);
            if (token)
                await work(token);
            return token;
        };
        while (!await this.withLease(onLost, attempt))
            await sleep(PAUSE_MS);
    }
}

function exit(message) {
    console.error(message);
    process.exit(1);
}

async function main(command, name, newValue) {
    const { RAFTKV_TLS, ETCD_ENDPOINTS } = process.env;
    if (!RAFTKV_TLS || !ETCD_ENDPOINTS)
        exit("Set RAFTKV_TLS and ETCD_ENDPOINTS.");
    const store = new Client(RAFTKV_TLS, ETCD_ENDPOINTS.split(","));

    if (command === "get" && name) {
        console.log((await store.get(name)).value);
    } else if (command === "put" && newValue !== undefined) {
        await store.put(name, newValue);
    } else if (command === "watch" && name) {
        for await (const { key, value } of store.watch(name))
            console.log(value === null ? `delete ${key}` : `put ${key} ${value}`);
    } else if (command === "lock" && name) {
        await store.withLock(name, () => exit("The lock is lost."), async token => {
            console.log(`locked with token ${token}`);
            await once(process.stdin, "readable");
            process.stdin.destroy();
        });
    } else {
        exit("Usage: node demo.js get KEY | put KEY VALUE | watch PREFIX | lock NAME");
    }
}

main(...process.argv.slice(2)).catch(error => exit(error.message));
