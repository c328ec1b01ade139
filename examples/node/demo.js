// Uses raftkv through the JSON gateway of its etcd port, with only the modules of Node.js 26.
//
// $ETCD_ENDPOINTS lists the URLs of the etcd ports. For https, $RAFTKV_TLS is the directory from "raftkvctl join".
// The lock is held until you press Enter.
"use strict";

const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const https = require("node:https");
const { hostname } = require("node:os");
const { performance } = require("node:perf_hooks");
const { setTimeout: sleep } = require("node:timers/promises");

const UNAVAILABLE = 14; // nothing was changed, and another node may succeed
const TIMED_OUT = "etcdserver: request timed out";
const ATTEMPT_MS = 5000, CALL_MS = 20000, PAUSE_MS = 200, TTL_MS = 30000;

const encode = text => Buffer.from(text).toString("base64");
const decode = (base64 = "") => Buffer.from(base64, "base64").toString();
const now = () => performance.now();
const after = revision => String(BigInt(revision) + 1n);
const failure = (message, properties) => Object.assign(new Error(message), properties);

// The prefix must not be empty.
function rangeOf(prefix) {
    const end = Buffer.from(prefix);
    end[end.length - 1]++;
    return { key: encode(prefix), range_end: encode(end) };
}

function ignoreTemporary(error) {
    if (!error.temporary)
        throw error;
}

function parse(line) {
    if (!line.startsWith("{"))
        throw new Error(`Unexpected response: ${line}`);
    const response = JSON.parse(line);
    if (!response.error)
        return response.result || response;
    const { code, message } = response.code ? response : response.error;
    const outcomeUnknown = code !== UNAVAILABLE && message === TIMED_OUT;
    throw failure(message, { temporary: code === UNAVAILABLE || outcomeUnknown, outcomeUnknown });
}

class Client {
    constructor(directory, endpoints) {
        this.directory = directory;
        this.endpoints = endpoints;
        this.current = 0;
        this.tlsFailures = new Set(); // the endpoints whose TLS has failed since the last response
    }

    // Opens a request. The TLS files are read each time, because certificates get renewed.
    open(url, timeout) {
        const options = { method: "POST", headers: { hasleader: "true" }, agent: false, timeout };
        if (url.startsWith("http:"))
            return http.request(url, options);
        const [ca, cert, key] = ["ca.crt", "tls.crt", "tls.key"].map(
            name => fs.readFileSync(`${this.directory}/${name}`));
        return https.request(url, { ...options, ca, cert, key });
    }

    // Yields the lines of one node's response.
    async *post(endpoint, path, body, timeout) {
        const request = this.open(`${endpoint}/v3/${path}`, timeout);
        let connected = false, mayAsk = false, rest = "";

        // A node that hangs looks like one without changes, so a silent watch asks for a response.
        const onSilence = () => {
            if (mayAsk)
                request.write(JSON.stringify({ progress_request: {} }));
            else
                request.destroy(new Error("timed out"));
            mayAsk = false;
        };
        request.on("socket", socket => socket.on("timeout", onSilence).on("connect", () => connected = true));
        request.on("error", () => {}); // an error also ends the waits below
        try {
            request.write(JSON.stringify(body));
            const [response] = await once(path === "watch" ? request : request.end(), "response");
            for await (const chunk of response.setEncoding("utf8")) {
                const lines = (rest + chunk).split("\n");
                rest = lines.pop();
                mayAsk = path === "watch";
                this.tlsFailures.clear();
                yield* lines;
            }
            if (rest)
                yield rest;
        } catch (error) {
            // One node may have a bad certificate of its own. If TLS fails with most, no retry helps.
            if (/SSL|TLS|CERT|SIGNATURE|EPROTO/.test(error.code))
                this.tlsFailures.add(endpoint);
            const temporary = this.tlsFailures.size <= this.endpoints.length / 2;
            throw failure(`${endpoint}: ${error.message}`, { temporary, outcomeUnknown: connected });
        } finally {
            request.destroy();
        }
    }

    // Yields the current node's messages. If that node fails, the next request goes to another.
    async *request(path, body, timeout = ATTEMPT_MS) {
        const index = this.current;
        try {
            for await (const line of this.post(this.endpoints[index], path, body, timeout))
                yield parse(line);
            throw failure("The response has ended early.", { temporary: true, outcomeUnknown: true });
        } catch (error) {
            this.current = (index + 1) % this.endpoints.length;
            throw error;
        }
    }

    // Makes a call, with retries. Set `repeatable` if the call does no harm when it takes effect twice. Adds `sentAt`
    // to the response.
    async call(path, body, { repeatable = false } = {}) {
        const deadline = now() + CALL_MS;
        const writes = !repeatable || /put|txn|delete|grant|revoke/.test(path);
        // The error of an attempt that may have taken effect. If the retries fail too, this error is the one to throw.
        let doubt;
        for (;; await sleep(PAUSE_MS)) {
            if (!repeatable) // send it only to a node that serves
                await this.call("cluster/member/list", { linearizable: true }, { repeatable: true });
            try {
                const sentAt = now();
                for await (const message of this.request(path, body, repeatable ? ATTEMPT_MS : CALL_MS))
                    return { ...message, sentAt };
            } catch (error) {
                if (error.outcomeUnknown && writes) {
                    const details = { outcomeUnknown: true, temporary: repeatable && error.temporary };
                    doubt = failure(`The write may still take effect: ${error.message}`, details);
                }
                if (!error.temporary || now() > deadline || (doubt && !repeatable))
                    throw doubt || error;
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

    // Yields each change. The value of a deleted key is null.
    async *watch(prefix) {
        const count = { ...rangeOf(prefix), count_only: true };
        const { header } = await this.call("kv/range", count, { repeatable: true });
        const watch = { ...rangeOf(prefix), start_revision: after(header.revision) };

        for (;; await sleep(PAUSE_MS)) {
            try {
                for await (const message of this.request("watch", { create_request: watch })) {
                    if (message.canceled)
                        throw new Error(message.cancel_reason || "The changes are no longer in the history.");
                    for (const { type, kv } of message.events || [])
                        yield { key: decode(kv.key), value: type === "DELETE" ? null : decode(kv.value) };
                    const isComplete = !message.created && !message.fragment;
                    if (isComplete && BigInt(message.header.revision) >= BigInt(watch.start_revision))
                        watch.start_revision = after(message.header.revision);
                }
            } catch (error) {
                ignoreTemporary(error);
            }
        }
    }

    async grant() {
        return (await this.call("lease/grant", { TTL: TTL_MS / 1000 }, { repeatable: true })).ID;
    }

    // Returns the time until which it is safe to rely on the lease, or 0 if the lease has ended.
    async renew(ID) {
        const { TTL, sentAt } = await this.call("lease/keepalive", { ID }, { repeatable: true });
        return TTL > 0 ? sentAt + TTL_MS * 5 / 6 : 0;
    }

    // Renews the lease, and then joins the queue, waits a few seconds in it, or sets `lock.token`.
    // The call lock/lock would be shorter, but a waiter loses its place whenever that call is interrupted.
    async advance(lock) {
        const list = { ...rangeOf(lock.prefix), sort_target: "CREATE", sort_order: "ASCEND" };
        const { kvs = [], header } = await this.call("kv/range", list, { repeatable: true });
        const key = encode(lock.prefix + lock.lease), place = kvs.findIndex(item => item.key === key);

        lock.safeUntil = await this.renew(lock.lease);
        if (!lock.safeUntil) {
            lock.lease = await this.grant();
        } else if (place < 0) {
            await this.call("kv/put", { key, value: encode(hostname()), lease: lock.lease }, { repeatable: true });
        } else if (place === 0) {
            lock.token = kvs[0].create_revision;
        } else {
            const watch = { key: kvs[place - 1].key, start_revision: after(header.revision) };
            for await (const message of this.request("watch", { create_request: watch })) {
                if (!message.created)
                    break;
            }
        }
    }

    // Renews the lease until `signal` aborts. Fails before the lease can expire.
    async hold(lock, signal) {
        const renewals = async () => {
            while (lock.safeUntil) {
                await sleep(TTL_MS / 6, null, { signal });
                lock.safeUntil = await this.renew(lock.lease);
            }
        };
        const expiry = async () => {
            while (now() < lock.safeUntil)
                await sleep(lock.safeUntil - now(), null, { signal });
        };
        await Promise.race([renewals(), expiry()]);
        throw new Error("Its lease could not be renewed.");
    }

    // Runs `work` under the lock of "raftkvctl lock NAME". `onLost` must stop the work.
    async withLock(name, onLost, work) {
        const lock = { prefix: `locks/${name}/`, lease: await this.grant() }, release = new AbortController();
        try {
            while (!lock.token)
                await this.advance(lock).catch(ignoreTemporary);
            this.hold(lock, release.signal).catch(error => release.signal.aborted || onLost(error));
            return await work(lock.token);
        } finally {
            release.abort();
            // If this fails, the lease expires by itself.
            await this.call("lease/revoke", { ID: lock.lease }, { repeatable: true }).catch(() => {});
        }
    }
}

function exit(message) {
    console.error(message);
    process.exit(1);
}

async function main(command, name, newValue) {
    const { RAFTKV_TLS, ETCD_ENDPOINTS } = process.env;
    if (!ETCD_ENDPOINTS || (ETCD_ENDPOINTS.includes("https:") && !RAFTKV_TLS))
        exit("Set ETCD_ENDPOINTS, and RAFTKV_TLS for https.");
    const store = new Client(RAFTKV_TLS, ETCD_ENDPOINTS.split(","));

    if (command === "get" && name) {
        console.log((await store.get(name)).value);
    } else if (command === "put" && newValue !== undefined) {
        await store.put(name, newValue);
    } else if (command === "watch" && name) {
        for await (const { key, value } of store.watch(name))
            console.log(value === null ? `delete ${key}` : `put ${key} ${value}`);
    } else if (command === "lock" && name) {
        await store.withLock(name, error => exit(`The lock is lost. ${error.message}`), async token => {
            console.log(`locked with token ${token}`);
            await once(process.stdin, "readable");
            process.stdin.destroy();
        });
    } else {
        exit("Usage: node demo.js get KEY | put KEY VALUE | watch PREFIX | lock NAME");
    }
}

main(...process.argv.slice(2)).catch(error => exit(error.message));
