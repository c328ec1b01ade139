#include "nodes.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/list.h"
#include "handshake.h"
#include "proto/bytes.h"
#include "proto/receipts.h"
#include "store.h"

enum {
    CLUSTER_ID = 7,
    NEWEST_PROTOCOL = 1000,
    PASSWORD_TIME = 100,
    PROGRESS_INTERVAL = 5 * SECOND,
};

/* A request that waits for a leader or for its answer to leave, or a running watch. */
struct task {
    struct list entry;
    Raftkv__V1__Request *request;
    uint64_t deadline, due_at;
    struct buffer answer;
    bool is_watching, told_no_leader;
    size_t next_change;
};

/* A node's end of a connection. */
struct peer {
    struct list entry;
    struct tcp *tcp;
    enum { AWAITS_DATA, AWAITS_HELLO, AWAITS_CERTIFICATE, OPEN } stage;
    struct list tasks;
    uint64_t receipt_at;
    bool is_logged_in;
};

struct cluster cluster;

static struct list peers;
static char names[MEMBERS][2] = {"a", "b", "c", "d", "e"};

char *node_address(unsigned member, char ret[static 32]) {
    snprintf(ret, 32, "192.0.2.1:%u", FIRST_PORT + member);
    return ret;
}

static const struct node *node_of(const struct peer *peer) {
    return &cluster.nodes[peer->tcp->member];
}

static bool has_leader(const struct peer *peer) {
    return !cluster.elects && !node_of(peer)->is_isolated;
}

static void send_response(const struct peer *peer, uint64_t id, Raftkv__V1__Response *response) {
    _cleanup_(buffer_deinit) struct buffer frame = BUFFER_NULL;

    frame_response(&frame, id, response);
    tcp_write(&peer->tcp->flows[TO_CLIENT], frame.data, frame.size);
}

static void serve(void *data);

static void wake_at(struct peer *peer, struct task *task, uint64_t when) {
    task->due_at = when;
    world_at(when, serve, peer);
}

static void task_free(struct task *task) {
    list_remove(&task->entry);
    raftkv__v1__request__free_unpacked(task->request, NULL);
    buffer_deinit(&task->answer);
    free(task);
}

/* ---- watches ---- */

static bool matches(const Raftkv__V1__WatchRequest *watch, const struct change *change) {
    if (change->revision < watch->from_revision)
        return false;
    for (size_t i = 0; i < watch->n_keys; i++)
        if (bytes_compare((struct bytes){watch->keys[i].data, watch->keys[i].len},
                          text_bytes(change->key)) == 0)
            return true;
    for (size_t i = 0; i < watch->n_ranges; i++) {
        const ProtobufCBinaryData prefix = watch->ranges[i]->prefix;

        if (strncmp(change->key, (const char *)prefix.data, prefix.len) == 0)
            return true;
    }
    return false;
}

/* Sends one change in each response, so that a failure can split a revision. */
static void send_change(const struct peer *peer, const struct task *task, struct change *change) {
    Raftkv__V1__WatchResponse body = RAFTKV__V1__WATCH_RESPONSE__INIT;
    Raftkv__V1__Event event = RAFTKV__V1__EVENT__INIT, *events = &event;
    Raftkv__V1__KeyValue item = RAFTKV__V1__KEY_VALUE__INIT;

    item.key = bytes_field_of(change->key);
    item.modify_revision = change->revision;
    event.item = &item;
    if (change->is_delete)
        event.kind = RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE;
    body.events = &events;
    body.n_events = 1;
    body.more = change[1].revision == change->revision;
    body.revision = change->revision - body.more;
    send_response(peer, task->request->id, RESPONSE_OF(WATCH, watch, &body));
}

static void send_progress(struct peer *peer, struct task *task) {
    Raftkv__V1__WatchResponse body = RAFTKV__V1__WATCH_RESPONSE__INIT;
    uint64_t from = task->request->watch->from_revision;

    body.revision = task->next_change > 0 ? store.changes[task->next_change - 1].revision : 0;
    body.revision = MAX(body.revision, from - 1);
    body.no_leader = task->told_no_leader = node_of(peer)->is_isolated;
    send_response(peer, task->request->id, RESPONSE_OF(WATCH, watch, &body));
    wake_at(peer, task, world.now + PROGRESS_INTERVAL);
}

static void serve_watch(struct peer *peer, struct task *task) {
    if (task->due_at <= world.now || task->told_no_leader != node_of(peer)->is_isolated)
        send_progress(peer, task);
    while (has_leader(peer) && task->next_change < store.changes_count) {
        struct change *change = &store.changes[task->next_change++];

        if (matches(task->request->watch, change))
            send_change(peer, task, change);
    }
}

static void unwatch(const struct peer *peer, const Raftkv__V1__Request *request) {
    Raftkv__V1__UnwatchResponse body = RAFTKV__V1__UNWATCH_RESPONSE__INIT;

    LIST_EACH (struct task, task, &peer->tasks, entry) {
        if (task->request->id == request->unwatch->watch)
            task_free(task);
    }
    send_response(peer, request->id, RESPONSE_OF(UNWATCH, unwatch, &body));
}

/* ---- requests that need a leader ---- */

static void log_in(struct peer *peer, struct task *task) {
    Raftkv__V1__AuthenticateResponse body;
    const Raftkv__V1__Request *request = task->request;

    raftkv__v1__authenticate_response__init(&body);
    if (node_of(peer)->refuses_passwords)
        frame_error(&task->answer, request->id, ERROR_PERMISSION_DENIED);
    else if (!*request->authenticate->user)
        frame_error(&task->answer, request->id, ERROR_UNAUTHENTICATED);
    else
        frame_response(&task->answer, request->id, RESPONSE_OF(AUTHENTICATE, authenticate, &body));
    peer->is_logged_in |= *request->authenticate->user && !node_of(peer)->refuses_passwords;
}

static void verify_leader(struct task *task) {
    Raftkv__V1__VerifyLeaderResponse body;

    raftkv__v1__verify_leader_response__init(&body);
    body.leader = names[cluster.leader];
    frame_response(&task->answer, task->request->id,
                   RESPONSE_OF(VERIFY_LEADER, verify_leader, &body));
}

static void execute(struct peer *peer, struct task *task) {
    const Raftkv__V1__Request *request = task->request;
    uint32_t duration = between(1, 20);

    if (request->body_case == RAFTKV__V1__REQUEST__BODY_WATCH) {
        task->is_watching = true;
        duration = 0;
    } else if (request->body_case == RAFTKV__V1__REQUEST__BODY_AUTHENTICATE) {
        log_in(peer, task);
        duration += *request->authenticate->user ? PASSWORD_TIME : 0;
    } else if (request->body_case == RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER) {
        verify_leader(task);
    } else {
        store_execute(request, &task->answer);
    }
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_RENEW_LEASES)
        cluster.last_renewer = peer->tcp->member;
    wake_at(peer, task, world.now + duration);
}

static void advance(struct peer *peer, struct task *task) {
    if (task->is_watching) {
        serve_watch(peer, task);
        return;
    }
    if (task->answer.size == 0 && has_leader(peer))
        execute(peer, task);
    else if (task->answer.size == 0 && task->deadline <= world.now)
        frame_error(&task->answer, task->request->id, ERROR_NO_LEADER);
    if (task->answer.size == 0 || task->due_at > world.now)
        return;
    tcp_write(&peer->tcp->flows[TO_CLIENT], task->answer.data, task->answer.size);
    task_free(task);
}

/* ---- requests that a node answers itself ---- */

static void send_members(const struct peer *peer, const Raftkv__V1__Request *request) {
    Raftkv__V1__MembersResponse body = RAFTKV__V1__MEMBERS_RESPONSE__INIT;
    Raftkv__V1__Member members[MEMBERS], *pointers[MEMBERS];
    char addresses[MEMBERS][32];

    for (unsigned i = 0; i < cluster.size; i++) {
        raftkv__v1__member__init(&members[i]);
        members[i].client_address = node_address(i, addresses[i]);
        members[i].name = names[i];
        members[i].leader = i == cluster.leader && !node_of(peer)->is_isolated;
        pointers[i] = &members[i];
    }
    body.members = pointers;
    body.n_members = cluster.size;
    body.cluster_id = CLUSTER_ID;
    send_response(peer, request->id, RESPONSE_OF(MEMBERS, members, &body));
}

static void send_status(const struct peer *peer, const Raftkv__V1__Request *request) {
    Raftkv__V1__StatusResponse body = RAFTKV__V1__STATUS_RESPONSE__INIT;
    Raftkv__V1__MemberStatus self;

    raftkv__v1__member_status__init(&self);
    body.self = &self;
    body.protocol = NEWEST_PROTOCOL;
    send_response(peer, request->id, RESPONSE_OF(STATUS, status, &body));
}

/* ---- connections ---- */

static void take_request(struct peer *peer, Raftkv__V1__Request *request) {
    struct task *task;

    check(request);
    trace("member %u gets %s on connection %u", peer->tcp->member,
          request_kind(request->body_case)->name, peer->tcp->number);
    task = xcalloc(1, sizeof *task);
    task->request = request;
    list_append(&peer->tasks, &task->entry);
    switch (request->body_case) {
    case RAFTKV__V1__REQUEST__BODY_MEMBERS:
        send_members(peer, request);
        break;
    case RAFTKV__V1__REQUEST__BODY_STATUS:
        send_status(peer, request);
        break;
    case RAFTKV__V1__REQUEST__BODY_UNWATCH:
        unwatch(peer, request);
        break;
    default:
        task->deadline = world.now + (request->timeout_ms ?: REQUEST_TIMEOUT_DEFAULT_MS);
        world_at(task->deadline, serve, peer);
        return;
    }
    task_free(task);
}

static void take_frames(struct peer *peer, struct flow *input) {
    while (flow_unread(input) >= sizeof(uint32_t) + RECEIPT_MARK_SIZE) {
        const uint8_t *body = input->bytes.data + input->taken + sizeof(uint32_t);
        uint32_t size;

        memcpy(&size, body - sizeof size, sizeof size);
        size = be32toh(size);
        if (flow_unread(input) >= sizeof size + size) {
            input->taken += sizeof size + size;
            take_request(peer, raftkv__v1__request__unpack(NULL, size, body));
            continue;
        }
        if (memcmp(body, RECEIPT_MARK, RECEIPT_MARK_SIZE) == 0 && input->arrived_at == world.now &&
            peer->receipt_at <= world.now) {
            peer->receipt_at = world.now + RECEIPT_INTERVAL_MS;
            send_response(peer, RECEIPT_ID, RESPONSE_OF_ERROR(NULL));
        }
        return;
    }
}

static void shake_hands(struct peer *peer, struct flow *input) {
    static const uint8_t reply[REPLY_SIZE];

    if (peer->stage == AWAITS_HELLO && flow_unread(input) >= HELLO_SIZE) {
        input->taken += HELLO_SIZE;
        tcp_write(&peer->tcp->flows[TO_CLIENT], reply, sizeof reply);
        peer->stage = AWAITS_CERTIFICATE;
    }
    if (peer->stage == AWAITS_CERTIFICATE && flow_unread(input) >= CERTIFICATE_SIZE) {
        input->taken += CERTIFICATE_SIZE;
        peer->stage = OPEN;
    }
}

static void serve(void *data) {
    struct peer *peer = data;
    struct flow *input = &peer->tcp->flows[TO_NODE];

    if (node_of(peer)->is_frozen || peer->tcp->flows[TO_CLIENT].ends)
        return;
    shake_hands(peer, input);
    if (peer->stage == OPEN)
        take_frames(peer, input);
    LIST_EACH (struct task, task, &peer->tasks, entry) {
        if (task->is_watching && peer->tcp->is_closed)
            task_free(task);
        else
            advance(peer, task);
    }
}

static void on_data(struct tcp *tcp) {
    struct peer *peer = tcp->peer;

    if (peer->stage == AWAITS_DATA) {
        peer->stage = uses_tls ? AWAITS_HELLO : OPEN;
        cluster.handshake();
    }
    serve(peer);
}

static bool on_accept(struct tcp *tcp) {
    struct peer *peer;

    if (cluster.nodes[tcp->member].is_down)
        return false;
    tcp->peer = peer = xcalloc(1, sizeof *peer);
    peer->tcp = tcp;
    list_init(&peer->tasks);
    list_append(&peers, &peer->entry);
    return true;
}

static bool has_watch(const struct peer *peer) {
    LIST_EACH (const struct task, task, &peer->tasks, entry) {
        if (task->is_watching)
            return true;
    }
    return false;
}

unsigned nodes_count_watching(unsigned except) {
    unsigned count = 0;

    LIST_EACH (const struct peer, peer, &peers, entry) {
        count += peer->tcp->member != except && !peer->tcp->is_closed && has_watch(peer);
    }
    return count;
}

bool nodes_have_login(void) {
    LIST_EACH (const struct peer, peer, &peers, entry) {
        if (peer->is_logged_in && !peer->tcp->is_closed)
            return true;
    }
    return false;
}

static void update(void *data) {
    (void)data;
    LIST_EACH (struct peer, peer, &peers, entry) {
        if (node_of(peer)->is_down)
            tcp_hang_up(peer->tcp);
        serve(peer);
    }
}

void nodes_update(void) {
    world_at(world.now, update, NULL);
}

void nodes_init(void) {
    list_init(&peers);
    network.accept = on_accept;
    network.receive = on_data;
    store.changed = nodes_update;
}
