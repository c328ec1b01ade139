#include "service/core/load.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "metrics/statistics.h"
#include "proto/before_login.h"
#include "service/core/clients.h"
#include "service/core/core.h"

/* Only the proportions matter. A write and its bytes are replicated, logged and merged. */
enum {
    REQUEST_WORK = 64,
    WRITE_WORK = 192,
    EVENT_WORK = 16,
    CONNECTION_WORK = KV_SLICE_WORK / 2,
    RECEIVED_BYTES_PER_WORK = 16,
    READ_BYTES_PER_WORK = 128,
};

enum { BUCKET_SIZE = 8 }; /* places in the table that one name can have */

/* ---- periods ---- */

static void advance(struct user_load *user, uint64_t now) {
    for (size_t i = 0; i < LOAD_PERIODS && now >= user->period_end; i++) {
        memmove(user->periods + 1, user->periods, sizeof user->periods - sizeof *user->periods);
        user->periods[0] = (struct load_counts){0};
        user->period_end += LOAD_PERIOD_MS;
    }
    if (now >= user->period_end)
        user->period_end = now + LOAD_PERIOD_MS;
}

struct load_counts load_recent(struct user_load *user, uint64_t now) {
    struct load_counts sum = {0};

    advance(user, now);
    for (size_t i = 0; i < LOAD_PERIODS; i++) {
        sum.work += user->periods[i].work;
        sum.requests += user->periods[i].requests;
        sum.received_bytes += user->periods[i].received_bytes;
        sum.read_bytes += user->periods[i].read_bytes;
        sum.refused_writes += user->periods[i].refused_writes;
    }
    return sum;
}

/* ---- the table ---- */

/* FNV-1a. */
static struct user_load **bucket_of(struct loads *loads, const char *name) {
    uint32_t hash = 2166136261U;

    for (; *name; name++)
        hash = (hash ^ (uint8_t)*name) * 16777619U;
    return &loads->users[(size_t)hash % (LOAD_USERS_MAX / BUCKET_SIZE) * BUCKET_SIZE];
}

/* Idle connections count too, so that a leak stays visible. */
static struct user_load *find_quietest(struct user_load **bucket, uint64_t now) {
    struct user_load *quietest = bucket[0];
    uint64_t least = UINT64_MAX;

    for (size_t i = 0; i < BUCKET_SIZE; i++) {
        uint64_t work = load_recent(bucket[i], now).work + bucket[i]->connections * REQUEST_WORK;

        if (work < least) {
            least = work;
            quietest = bucket[i];
        }
    }
    return quietest;
}

static struct user_load *find_or_add(struct loads *loads, const char *name, uint64_t now) {
    struct user_load **bucket = bucket_of(loads, name), *user;
    size_t i;

    for (i = 0; i < BUCKET_SIZE && bucket[i]; i++)
        if (strcmp(bucket[i]->name, name) == 0)
            return bucket[i];
    if (i < BUCKET_SIZE)
        user = bucket[i] = xcalloc(1, sizeof *user);
    else
        user = find_quietest(bucket, now);
    *user =
        (struct user_load){.generation = user->generation + 1, .period_end = now + LOAD_PERIOD_MS};
    memcpy(user->name, name, strnlen(name, USER_NAME_MAX));
    return user;
}

void loads_deinit(struct loads *loads) {
    for (size_t i = 0; i < LOAD_USERS_MAX; i++)
        free(TAKE(loads->users[i]));
}

/* ---- whose load it is ---- */

const struct user_load *load_of_client(const struct service_client *client) {
    return client->load && client->load->generation == client->load_generation ? client->load
                                                                               : NULL;
}

void load_forget_client(struct service_client *client) {
    if (load_of_client(client))
        client->load->connections--;
    client->load = NULL;
}

/* Empty over D-Bus. A name that is only claimed must not put the blame on its user. */
static const char *name_of(const struct asker *asker) {
    return asker->user[0] && asker->password_revision != PASSWORD_UNVERIFIED ? asker->user
                                                                             : asker->address;
}

static struct user_load *find_local_user(struct service *service, const struct asker *asker,
                                         uint64_t now) {
    const struct kv_user *user;
    char name[sizeof "account 4294967295"];

    if (asker->machine)
        return find_or_add(&service->loads, "root", now);
    user = service->authorizer->find_user(service->access, asker);
    if (user)
        return find_or_add(&service->loads, user->stored->user->name, now);
    snprintf(name, sizeof name, "account %u", asker->account);
    return find_or_add(&service->loads, asker->account > 0 ? name : "nobody", now);
}

/* Also makes it the user of the connection, which may be NULL. */
static struct user_load *look_up(struct service *service, struct service_client *client,
                                 const struct asker *asker, const char *name, uint64_t now) {
    struct user_load *user =
        name[0] ? find_or_add(&service->loads, name, now) : find_local_user(service, asker, now);

    advance(user, now);
    if (!client)
        return user;
    if (!client->load && asker->address[0])
        user->periods[0].work += CONNECTION_WORK;
    load_forget_client(client);
    client->load = user;
    client->load_generation = user->generation;
    user->connections++;
    return user;
}

/* Returns the current period, for the other counts. */
static inline struct load_counts *add_work(struct service *service, struct service_client *client,
                                           const struct asker *asker, const char *name,
                                           uint64_t work, uint64_t now) {
    struct user_load *user = client->load;

    if (!load_of_client(client) || now >= user->period_end || strcmp(user->name, name) != 0)
        user = look_up(service, client, asker, name, now);
    client->current.work += work;
    user->periods[0].work += work;
    return &user->periods[0];
}

/* Takes the cost of a new connection back from its address or certificate, and returns it. */
static uint64_t refund_setup(const struct service_client *client, uint64_t now) {
    uint64_t cost, refunded = 0;

    if (!load_of_client(client) || now >= client->opened + LOAD_PERIOD_MS)
        return 0;
    cost = CONNECTION_WORK + MIN(client->requests - 1, REQUESTS_BEFORE_LOGIN) * REQUEST_WORK;
    for (size_t i = 0; i < 2; i++) {
        uint64_t part = MIN(cost - refunded, client->load->periods[i].work);

        client->load->periods[i].work -= part;
        refunded += part;
    }
    return refunded;
}

/* ---- counting ---- */

static bool is_refusal(enum error_code code) {
    return code == ERROR_NO_SPACE || code == ERROR_BUSY || code == ERROR_TOO_LARGE ||
           code == ERROR_UNAUTHENTICATED || code == ERROR_PERMISSION_DENIED;
}

/* The node that received the request has counted it, but cannot know of unusual work. */
static void count_forwarded(const struct call *call, const char *name, uint64_t work,
                            uint64_t now) {
    const struct asker *asker = &call->caller.asker;
    struct user_load *user;

    if (work <= WRITE_WORK || !(name[0] || asker->machine || asker->account > 0))
        return;
    user = look_up(call->service, NULL, asker, name, now);
    user->periods[0].work += work;
    user->periods[0].read_bytes += call->cost.read_bytes;
}

void load_count_call(const struct call *call, const Raftkv__V1__Response *response, uint64_t now) {
    uint64_t work = call->cost.work + call->cost.read_bytes / READ_BYTES_PER_WORK;
    uint64_t received = call->bytes - sizeof *call;
    bool logged_in = response && response->body_case == RAFTKV__V1__RESPONSE__BODY_AUTHENTICATE;
    const char *name = logged_in ? response->authenticate->user : name_of(&call->caller.asker);
    struct load_counts *counts;

    if (!call->caller.client) {
        if (call->from)
            count_forwarded(call, name, work, now);
        return;
    }
    if (logged_in)
        work += refund_setup(call->caller.client, now);
    work += call->writes ? WRITE_WORK + received / RECEIVED_BYTES_PER_WORK : REQUEST_WORK;
    counts = add_work(call->service, call->caller.client, &call->caller.asker, name, work, now);
    counts->requests++;
    counts->received_bytes += received;
    counts->read_bytes += call->cost.read_bytes;
    if (call->writes && response && response->error)
        counts->refused_writes += is_refusal((enum error_code)response->error->code);
}

void load_count_watch_request(struct service *service, struct service_client *client,
                              const struct asker *asker, uint64_t now) {
    add_work(service, client, asker, name_of(asker), REQUEST_WORK, now)->requests++;
}

static size_t size_of(const Raftkv__V1__KeyValue *item) {
    return item ? item->key.len + item->value.len : 0;
}

void load_count_events(struct service *service, struct service_client *client,
                       const struct asker *asker, const Raftkv__V1__WatchResponse *response,
                       uint64_t now) {
    uint64_t bytes = 0, work;

    for (size_t i = 0; i < response->n_events; i++)
        bytes += size_of(response->events[i]->item) + size_of(response->events[i]->previous);
    work = (response->n_events + 1) * EVENT_WORK + bytes / READ_BYTES_PER_WORK;
    client_advance_window(client, now);
    add_work(service, client, asker, name_of(asker), work, now)->read_bytes += bytes;
}

void loads_add_statistics(struct service *service, struct statistics *statistics) {
    uint64_t now = service->host->now(service->host);

    for (size_t i = 0; i < LOAD_USERS_MAX; i++) {
        struct user_load *user = service->loads.users[i];
        struct load_counts recent;

        if (!user || !kv_find_user(service->access, user->name))
            continue;
        recent = load_recent(user, now);
        if (recent.work == 0)
            continue;
        statistics_add(statistics, STATISTIC_USER_COST, user->name, load_microseconds(recent.work));
        statistics_add(statistics, STATISTIC_USER_REFUSED_WRITES, user->name,
                       recent.refused_writes);
    }
}
