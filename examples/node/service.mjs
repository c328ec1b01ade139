// A service with flags, a registration and a leader. After "npm install", run both commands on each machine:
//
//     raftkvctl proxy -- node service.mjs NAME
//     raftkvctl elect shop --value=NAME --ttl=30 --retry -- raftkvctl proxy -- node service.mjs NAME --lead
//
// etcd3 can take two TTLs to notice that a lease is lost, and another leader may work by then. So raftkvctl holds the
// election, and ends the leader's process in time.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const [name, role] = process.argv.slice(2);
const client = new Etcd3({ hosts: process.env.ETCD_ENDPOINTS });

// The current flags, for the rest of the program.
let flags = {};

// Reads all flags, and does so again after each change or reconnection. Only a failure ends it.
async function followFlags() {
    const watcher = await client.watch().prefix('app/flags/').create();
    let isStale = true, failure, wake = () => {};
    const notice = () => { isStale = true; wake(); };
    for (const event of ['put', 'delete', 'connected'])
        watcher.on(event, notice);
    watcher.on('error', error => { failure = error; wake(); });
    try {
        while (!failure) {
            if (!isStale) {
                await new Promise(resolve => { wake = resolve; });
                continue;
            }
            isStale = false;
            flags = await client.namespace('app/flags/').getAll().strings();
            console.log('flags:', JSON.stringify(flags));
        }
        throw failure;
    } finally {
        watcher.cancel().catch(() => {});
    }
}

// Keeps this instance's key until its lease is lost.
let lease;
async function register() {
    lease = client.lease(30);
    const lost = once(lease, 'lost');
    try {
        await lease.put(`app/instances/${name}`).value('up');
        console.log('registered');
        throw (await lost)[0];
    } finally {
        lease.release();
    }
}

// The leader's work. The condition stops a late write of a leader that has been replaced.
async function report() {
    await client.if(process.env.RAFTKV_LOCK_KEY, 'Create', '==', process.env.RAFTKV_LOCK_TOKEN)
        .then(client.put('app/report').value(name)).commit();
}

async function repeat(task) {
    for (;; await sleep(1000))
        await task().catch(error => console.error(`${task.name} starts again: ${error.message}`));
}

if (role === '--lead') {
    console.log('leads');
    repeat(report);
} else {
    for (const signal of ['SIGINT', 'SIGTERM'])
        process.on(signal, () => Promise.race([lease.revoke(), sleep(5000)]).finally(() => process.exit(0)));
    repeat(followFlags);
    repeat(register);
}
