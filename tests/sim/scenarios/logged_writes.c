/*
 * LogWrites= under random requests through all members, with leases, short timeouts and leaders
 * that are cut off. Each message must describe a change of the model, name its client, and appear
 * once. Until machines start to crash, no change of a logged key may be missing.
 */
#include <inttypes.h>
#include <stdio.h>

#include "advice.h"
#include "base/starts_with.h"
#include "network.h"
#include "oracle.h"
#include "proto/bytes.h"
#include "requests.h"
#include "scenario.h"
#include "service/keys/write_log.h"

enum { VOTERS = 3, ROUNDS = 4, REQUESTS = 150, REVISIONS_MAX = 10000 };

#define PREFIXES "k0 k03 k12"
#define LOGGED_KEYS UINT64_C(0x13ff)

/* What was logged, by revision. Each request uses its own number as the client's address. */
static struct logged {
    uint64_t put, deleted;
    uint64_t client, acknowledged_to;
} logged[REVISIONS_MAX];

static const char *field(const char *const *fields, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (starts_with(fields[i], name))
            return fields[i] + strlen(name);
    return "";
}

static struct logged *logged_at(uint64_t revision) {
    must(revision < REVISIONS_MAX, "there are too many revisions");
    return &logged[revision];
}

static void read_message(void *data, int priority, const char *message, const char *const *fields,
                         size_t count) {
    const ProtobufCBinaryData name = bytes_field_of(field(fields, count, "RAFTKV_KEY="));
    struct logged *entry;
    uint64_t key;

    (void)data, (void)priority;
    if (count == 0 || strcmp(fields[0], MESSAGE_KEY_WRITTEN) != 0)
        return;
    entry = logged_at(strtoull(field(fields, count, "RAFTKV_INDEX="), NULL, 10));
    key = UINT64_C(1) << model_key_of(&name);
    must(!((entry->put | entry->deleted) & key), "a change is logged twice: %s", message);
    if (strcmp(field(fields, count, "RAFTKV_OPERATION="), "put") == 0)
        entry->put |= key;
    else
        entry->deleted |= key;
    entry->client = strtoull(field(fields, count, "RAFTKV_PEER="), NULL, 10);
}

static void note_answer(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_DELETE)
        logged_at(response->delete_->revision)->acknowledged_to = response->id;
}

static Raftkv__V1__Request *draw_request(uint64_t number) {
    static const struct requests_options options = {.keys = 16, .value_max = 64};
    static uint64_t lease = UINT64_C(1) << 40;
    Raftkv__V1__Request *request;

    if (chance_one_in(20))
        return chance_one_in(3) ? requests_revoke_lease(lease)
                                : requests_grant_lease(1000, ++lease);
    if (!chance_one_in(8))
        return requests_draw(&options, number, model_last());
    request = requests_put(number, (unsigned)chance_below(options.keys), options.value_max);
    requests_add_lease(request, lease);
    return request;
}

static void send_request(struct machine *machine) {
    static uint64_t number;
    struct service_caller caller = {.door = "TCP", .reply = note_answer};
    Raftkv__V1__Request *request = draw_request(++number);

    request->id = number;
    request->timeout_ms = chance_one_in(4) ? 2 : 3000;
    snprintf(caller.asker.address, sizeof caller.asker.address, "%" PRIu64, number);
    service_handle_for(node_service(machine->node), requests_copy(request), &caller);
    requests_free(request);
    machine_turn(machine);
}

/* Sends random requests. Setting the prefixes of LogWrites= again imitates restarts and reloads. */
static void send_requests(bool with_crashes) {
    for (unsigned i = 0; i < REQUESTS; i++) {
        struct machine *machine = &machines[chance_between(1, VOTERS)];

        if (with_crashes && chance_one_in(30))
            scenario_inject_fault();
        scenario_start_those_due();
        for (unsigned m = 1; m <= VOTERS; m++)
            if (machine_up(&machines[m]))
                service_set_logged_prefixes(node_service(machines[m].node), PREFIXES);
        if (machine_up(machine))
            send_request(machine);
        scenario_pass(chance_below(50 * MS));
    }
}

static void compare_revision(uint64_t revision, bool is_complete) {
    const struct logged *entry = logged_at(revision);
    const struct changes changes = model_changes(revision);
    uint64_t put = changes.put & LOGGED_KEYS, deleted = changes.deleted & LOGGED_KEYS;
    uint64_t client = entry->put
                          ? model_at((unsigned)__builtin_ctzll(entry->put), revision)->operation
                          : entry->acknowledged_to;

    must(!(entry->put & ~put) && !(entry->deleted & ~deleted),
         "revision %" PRIu64 " is logged with a wrong change", revision);
    must(!is_complete || (entry->put == put && entry->deleted == deleted),
         "a change of revision %" PRIu64 " is not logged", revision);
    /* A put with ignore_value keeps the value, and thus the number, of an earlier request. */
    if (entry->put && model_operation(client) != revision)
        return;
    must(!(entry->put | entry->deleted) || client == 0 || client == entry->client,
         "revision %" PRIu64 " is logged with a wrong client", revision);
}

static void settle_and_compare(bool is_complete) {
    scenario_heal();
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    scenario_pass(10 * SECOND); /* for the last requests and leases */
    for (uint64_t revision = 1; revision <= model_last(); revision++)
        compare_revision(revision, is_complete);
}

void scenario_check(void) {
}

static void configure(struct machine *machine) {
    machine->delete_step_keys = 2;
}

void scenario_run(void) {
    advice_share_journal(read_message);
    scenario_form_cluster(VOTERS, configure);
    for (unsigned round = 0; round < ROUNDS; round++) {
        send_requests(false);
        if (oracle_leader())
            scenario_isolate(oracle_leader()->number, true);
        send_requests(false);
        network_heal();
    }
    settle_and_compare(true);
    for (unsigned round = 0; round < ROUNDS; round++)
        send_requests(true);
    settle_and_compare(false);
}
