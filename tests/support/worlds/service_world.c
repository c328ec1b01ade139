#include "service_world.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "tests/support/as_root.h"
#include "base/journal.h"
#include "tests/support/journal_fields.h"
#include "kv/invitations.h"
#include "kv/members.h"
#include "kv/mvcc/sizes.h"
#include "kv/mvcc/view.h"
#include "metrics/statistics.h"
#include "proto/bytes.h"
#include "kv/mvcc/change_page.h"
#include "kv/mvcc/events.h"
#include "kv/mvcc/gaps.h"
#include "kv/mvcc/history.h"
#include "kv/mvcc/times.h"
#include "service/core/validate.h"
#include "service/feature_list.h"

struct world world;

/* ---- the host ---- */

static void do_nothing(struct job *job) {
    (void)job;
}

static void host_submit(struct host *host, enum lane lane, struct job *job) {
    if (lane == LANE_PASSWORDS && world.skips_passwords)
        job->run = do_nothing;
    fake_host_submit(host, lane, job);
    world.jobs_submitted++;
}

static void host_send(struct host *host, uint64_t member, bool urgent, uint8_t *message,
                      size_t size) {
    const char *reason;
    struct sent *sent = &world.sent[world.sent_count++];
    ProtobufCMessage *decoded;

    (void)host;
    assert_true(world.sent_count <= SENT_MAX);
    assert_int_equal(unpack(&raftkv__v1__peer_message__descriptor, message, size,
                            &unpack_peer_limits, &decoded, &reason),
                     0);
    free(message);
    *sent = (struct sent){member, urgent, (Raftkv__V1__PeerMessage *)decoded};
}

static bool host_linked(struct host *host, uint64_t member) {
    (void)host;
    return !world.unlinked[member & 15];
}

void pass(uint64_t ms) {
    world.now += ms;
    if (service_next_deadline(world.service) <= world.now)
        service_tick(world.service);
    service_flush(world.service);
}

size_t run_jobs(void) {
    size_t count = fake_host_run_queued(&world.host);

    if (world.service)
        service_flush(world.service);
    return count;
}

/* ---- the member ---- */

void member_event(struct journal_event *event, const struct member *member, const char *about) {
    (void)member, (void)about;
    journal_field(event, "RAFTKV_TERM=%llu", (unsigned long long)world.view.term);
}

void member_event_at(struct journal_event *event, const struct member *member, const char *about,
                     const char *peer_address) {
    (void)member;
    journal_field(event, "RAFTKV_TERM=%llu", (unsigned long long)world.view.term);
    journal_field(event, "RAFTKV_MEMBER=%s", about);
    journal_field(event, "RAFTKV_PEER=%s", peer_address);
}

bool member_is_leader(const struct member *member) {
    (void)member;
    return world.view.state == MEMBER_LEADER;
}

uint16_t member_capacity(const struct member *member) {
    (void)member;
    return world.free_mib;
}

void member_get_view(const struct member *member, struct member_view *ret) {
    (void)member;
    *ret = world.view;
}

void member_note_access(struct member *member, uint64_t revision) {
    (void)member, (void)revision;
}

void member_set_handicap(struct member *member, enum handicap handicap, bool present) {
    (void)member;
    world.view.handicaps = (world.view.handicaps & ~handicap) | (present ? handicap : 0);
}

const struct configuration *member_configuration(const struct member *member) {
    (void)member;
    return &world.configuration;
}

void member_delay_transfers(struct member *member, bool delayed) {
    (void)member;
    world.transfers_delayed = delayed;
}

bool member_transfer_is_ready(const struct member *member) {
    (void)member;
    return world.transfer_is_ready;
}

bool member_hears_majority(const struct member *member) {
    (void)member;
    return !world.hears_nobody;
}

bool member_progress(const struct member *member, uint64_t id, uint64_t *ret_match,
                     uint64_t *ret_last_contact) {
    (void)member;
    if (world.view.state != MEMBER_LEADER)
        return false;
    *ret_match = 10 * id;
    *ret_last_contact = id == world.identity.member_id ? 0 : world.now;
    return true;
}

const struct server *configuration_find(const struct configuration *c, uint64_t id) {
    for (size_t i = 0; i < c->count; i++)
        if (c->servers[i].id == id)
            return &c->servers[i];
    return NULL;
}

bool server_is_vacant(const struct server *server) {
    return server->reserved_role != MEMBER_NONE;
}

/* No node of this world fills a vacancy. */
const struct server *configuration_find_vacancy(const struct configuration *c, const char *name,
                                                const char *peer_address) {
    (void)c, (void)name, (void)peer_address;
    return NULL;
}

uint64_t member_public_id(const struct member *member) {
    (void)member;
    return world.view.id;
}

const char *configuration_name_of(const struct configuration *c, uint64_t id) {
    return configuration_find(c, id) ? configuration_find(c, id)->name : "";
}

void member_get_statistics(const struct member *member, struct member_statistics *ret) {
    (void)member;
    *ret = world.statistics;
}

void member_change_progress(const struct member *member, const struct change *change,
                            struct change_progress *ret) {
    (void)member;
    assert_ptr_equal(change, world.change);
    *ret = world.progress;
}

void member_propose(struct member *member, struct proposal *proposal) {
    struct failure failure;

    (void)member;
    if (world.refuse_proposals) {
        free(proposal->data);
        failure_set(&failure, ERROR_NOT_LEADER, "Not the leader.");
        proposal->done(proposal, &failure, NULL);
        return;
    }
    assert_true(world.proposed_count < PROPOSED_MAX);
    world.proposed[world.proposed_count++] = proposal;
}

/* In these tests a confirmation is one more barrier. */
void member_confirm(struct member *member, struct proposal *proposal) {
    proposal->type = ENTRY_BARRIER;
    proposal->index = world.view.commit_index;
    member_propose(member, proposal);
}

uint64_t member_read_index(const struct member *member, uint64_t asking, uint64_t term) {
    (void)member, (void)asking, (void)term;
    return world.needs_no_round ? world.view.commit_index : 0;
}

void member_send_commit_index(struct member *member, uint64_t id) {
    (void)member, (void)id;
}

void member_change(struct member *member, struct change *change) {
    (void)member;
    world.change = change;
    world.changes++;
}

void finish_proposal(const struct failure *failure, const struct kv_result *result) {
    struct proposal *proposal = world.proposed[0];

    assert_true(world.proposed_count > 0);
    world.proposed_count--;
    memmove(world.proposed, world.proposed + 1, world.proposed_count * sizeof world.proposed[0]);
    free(proposal->data);
    proposal->done(proposal, failure, proposal->type == ENTRY_COMMAND ? result : NULL);
}

void apply_result(const struct kv_result *result) {
    struct service_batch batch = {
        .first_index = result->revision,
        .entries = &(struct log_entry){0},
        .results = result,
        .count = 1,
    };

    service_applied(world.service, &batch);
}

void apply_proposal(uint64_t revision, bool existed) {
    struct kv_result result = {.revision = revision, .existed = existed};

    finish_proposal(NULL, &result);
}

void fail_proposal(enum error_code code, bool outcome_unknown) {
    struct failure failure;

    failure_set(&failure, code, "The proposal failed.");
    failure.outcome_unknown = outcome_unknown;
    finish_proposal(&failure, NULL);
}

void begin_to_serve(void) {
    world.view.state = MEMBER_LEADER;
    world.view.leader = NODE_A;
    world.view.serving = true;
    world.view.term++;
    service_member_changed(world.service);
    service_flush(world.service);
}

void become_leader(void) {
    size_t submitted = world.jobs_submitted;

    begin_to_serve();
    if (submitted == 0)
        run_jobs();
    world.jobs_submitted = submitted;
}

void follow(uint64_t leader) {
    world.view.state = MEMBER_FOLLOWER;
    world.view.leader = leader;
    world.view.serving = false;
    world.view.term++;
    service_member_changed(world.service);
    service_flush(world.service);
}

/* ---- the state machine: every key is there but "missing", and its value is as long as the test
 * wants ---- */

static struct kv_item make_item(const void *key, size_t key_size) {
    struct kv_item item = {.key_size = key_size, .value_size = world.value_size};

    item.key = xcalloc(1, key_size + world.value_size);
    memcpy(item.key, key, key_size);
    item.value = item.key + key_size;
    item.create_revision = 3;
    item.modify_revision = 5;
    item.version = 2;
    return item;
}

int kv_read_events(struct state *state, struct kv_position from, const struct kv_interest *interests,
                   size_t count, struct kv_event_slice *result) {
    (void)state, (void)from, (void)interests, (void)count;
    result->next.revision = world.view.applied_index + 1;
    return 0;
}

struct kv_gap_result kv_check_gaps(struct state *state, struct kv_gap *gaps, size_t count) {
    (void)state, (void)gaps;
    return (struct kv_gap_result){.checked = count};
}

int kv_read_versions(struct state *state, const Raftkv__V1__HistoryRequest *request,
                     struct kv_versions *versions) {
    (void)state, (void)request, (void)versions;
    return 0;
}

int kv_find_time(struct state *state, uint64_t time, struct kv_found_moment *ret) {
    (void)state, (void)time, (void)ret;
    return 0;
}

int kv_find_revision(struct state *state, uint64_t revision, struct kv_found_moment *ret) {
    (void)state, (void)revision, (void)ret;
    return 0;
}

int kv_read_change_page(struct state *state, const Raftkv__V1__ChangePosition *after, size_t work,
                        struct kv_change_page *page) {
    (void)state, (void)after, (void)work;
    raftkv__v1__change_position__init(&page->through);
    return 0;
}

void kv_encode_compact(const Raftkv__V1__CompactCommand *compact, uint8_t **ret_data,
                       size_t *ret_size) {
    *ret_data = pack(&compact->base, 0, ret_size);
}

void kv_encode_whole_ranges(uint8_t **data, size_t *size) {
    (void)data, (void)size;
}

struct kv_slice kv_slice_latest(struct state *state) {
    return (struct kv_slice){.state = state, .revision = world.view.applied_index, .latest = true};
}

int kv_slice_rewind(struct kv_slice *slice, uint64_t revision, bool logged) {
    (void)logged;
    if (revision > slice->revision)
        return KV_FUTURE_REVISION;
    slice->revision = revision;
    return 0;
}

void kv_retain_from(struct state *state, uint64_t revision) {
    (void)state;
    world.pinned = revision;
}

/* A view is a counter's address, and reads like the state. */
struct state *kv_view_open(struct state *state) {
    (void)state;
    world.views++;
    return (struct state *)&world.views;
}

struct state *kv_view_close(struct state *view) {
    world.views -= view != NULL;
    return NULL;
}

bool kv_view_is_outdated(const struct state *view) {
    (void)view;
    return false;
}

bool kv_enter_views(struct state *owner, const struct state *view) {
    (void)owner, (void)view;
    if (world.stale_views == 0)
        return true;
    world.stale_views--;
    return false;
}

void kv_leave_views(struct state *owner) {
    (void)owner;
}

uint64_t kv_flushes(const struct state *state) {
    return state ? 0 : world.flushes;
}

void kv_refuse_waiting(struct state *state, size_t bytes) {
    (void)state;
    world.refuses_from = bytes;
}

uint64_t kv_generation(const struct state *state) {
    (void)state;
    return world.generation;
}

int kv_get(struct kv_slice *slice, struct bytes key, struct kv_item *ret) {
    (void)slice;
    if (world.is_cold && world.refuses_from > 0 && world.value_size >= world.refuses_from)
        return -EAGAIN;
    world.reads++;
    if (world.read_error)
        return world.read_error;
    if (key.size == 7 && memcmp(key.data, "missing", 7) == 0)
        return ERROR_NOT_FOUND;
    *ret = make_item(key.data, key.size);
    return 0;
}

int kv_list(struct kv_slice *slice, const struct kv_list_options *options, struct kv_list *ret) {
    world.reads++;
    ret->bytes = 2 * world.value_size;
    if (world.list_unfinished)
        return KV_AGAIN;
    ret->total = options->with_total ? 100 : 0;
    world.listed = *options;
    ret->items = xcalloc(2, sizeof *ret->items);
    ret->count = 2;
    ret->items[0] = make_item("k1", 2);
    ret->items[1] = make_item("k2", 2);
    ret->revision = slice->revision;
    if (world.list_more) {
        ret->more = true;
        buffer_append(&ret->last, "k2", 2);
        buffer_append(&ret->next, "k3", 2);
    }
    return 0;
}

bool kv_list_matches(const struct kv_list_options *options, const struct state_record *record) {
    (void)options, (void)record;
    return true;
}

int kv_get_access(struct state *state, struct kv_access **ret) {
    (void)state;
    *ret = kv_access_ref(world.access);
    return 0;
}

int kv_scan(struct kv_slice *slice, struct kv_scan *scan, state_visit visit, void *data) {
    (void)scan, (void)visit, (void)data;
    kv_slice_spend(slice, world.scan_work);
    return 0;
}

int kv_lookup(struct kv_slice *slice, struct bytes key, bool headers_only,
              struct state_record *ret) {
    (void)slice, (void)key, (void)headers_only;
    *ret = (struct state_record){.value_size = world.value_size};
    return 0;
}

int kv_scan_sizes(struct kv_slice *slice, struct kv_size_scan *scan, kv_visit_size visit,
                  void *data) {
    (void)slice, (void)scan, (void)visit, (void)data;
    return 0;
}

uint64_t kv_compacted_revision(const struct state *state) {
    (void)state;
    return 0;
}

int kv_read_members(struct state *state, Raftkv__V1__StoredMembers **ret) {
    (void)state;
    *ret = NULL;
    return 0;
}

int kv_read_invitations(struct state *state, uint64_t id, struct kv_invitations *list) {
    (void)state, (void)id, (void)list;
    return 0;
}

int kv_read_leases(struct state *state, uint64_t from, size_t count, struct kv_lease *ret,
                   size_t *ret_count) {
    (void)state;
    *ret_count = 0;
    if (world.read_error)
        return world.read_error;
    for (uint64_t id = from > 0 ? from : 1; id <= world.lease_count && *ret_count < count; id++)
        ret[(*ret_count)++] =
            (struct kv_lease){.id = id, .ttl_ms = LEASE_TTL, .keys = 2, .user = world.lease_user};
    if (*ret_count > 0 && ret[0].id == 1) {
        ret[0].expires_at = world.saved_expiry.expires_at;
        ret[0].idle_ms = world.saved_expiry.idle_ms;
        ret[0].cluster_id = world.saved_by_cluster;
    }
    return 0;
}

int kv_read_lease_clock(struct state *state, uint64_t *ret) {
    (void)state;
    *ret = world.lease_clock;
    return 0;
}

void kv_encode_lease_checkpoint(uint64_t clock, uint64_t cluster_id,
                                const struct kv_lease_expiry *items, size_t count,
                                uint8_t **ret_data, size_t *ret_size) {
    size_t size = sizeof(struct fake_checkpoint) + count * sizeof *items;
    struct fake_checkpoint *checkpoint = xmalloc(size);

    *checkpoint = (struct fake_checkpoint){'c', clock, cluster_id, count};
    for (size_t i = 0; i < count; i++)
        checkpoint->items[i] = items[i];
    *ret_data = (uint8_t *)checkpoint;
    *ret_size = size;
}

int kv_walk_lease_keys(struct state *state, uint64_t lease, kv_visit_key visit, void *data) {
    (void)state, (void)lease;
    if (visit(data, (struct bytes){(const uint8_t *)"k1", 2}))
        visit(data, (struct bytes){(const uint8_t *)"k2", 2});
    return 0;
}

int kv_read_lease_keys(struct state *state, uint64_t lease, struct bytes from, size_t count,
                       struct kv_list *ret) {
    (void)state, (void)lease, (void)from, (void)count;
    ret->items = xcalloc(2, sizeof *ret->items);
    ret->count = 2;
    ret->items[0] = make_item("k1", 2);
    ret->items[1] = make_item("k2", 2);
    return 0;
}

void kv_encode_grant_lease(uint64_t ttl_ms, uint64_t lease, uint8_t **ret_data, size_t *ret_size) {
    (void)lease;
    *ret_data = (uint8_t *)xasprintf("grant %llu", (unsigned long long)ttl_ms);
    *ret_size = strlen((char *)*ret_data);
}

void kv_encode_end_lease(uint64_t lease, uint64_t granted, uint8_t **ret_data, size_t *ret_size) {
    (void)granted;
    *ret_data = (uint8_t *)xasprintf("end %llu", (unsigned long long)lease);
    *ret_size = strlen((char *)*ret_data);
}

int kv_next_range_delete(struct state *state, uint64_t *ret_revision) {
    (void)state;
    if (world.read_error)
        return world.read_error;
    *ret_revision = world.next_range_delete;
    return 0;
}

void kv_encode_delete_range(const Raftkv__V1__KeyRange *range, const struct kv_step *step,
                            uint8_t **ret_data, size_t *ret_size) {
    *ret_data = (uint8_t *)xasprintf("delete %.*s, %u keys", (int)range->prefix.len,
                                     range->prefix.data, step->keys);
    *ret_size = strlen((char *)*ret_data);
}

void kv_encode_continue_delete(uint64_t revision, const struct kv_step *step, uint8_t **ret_data,
                               size_t *ret_size) {
    *ret_data =
        (uint8_t *)xasprintf("go on with %llu, %u keys", (unsigned long long)revision, step->keys);
    *ret_size = strlen((char *)*ret_data);
}

/* Replaces the command: what it was, other tests look at. */
void kv_encode_session(const struct kv_session_write *write, uint8_t **data, size_t *size) {
    free(*data);
    *data = (uint8_t *)xasprintf("write %llu of %llu", (unsigned long long)write->number,
                                 (unsigned long long)write->session);
    *size = strlen((char *)*data);
}

void kv_encode_sharing(uint8_t **data, size_t *size) {
    (void)data;
    (void)size;
}

void kv_encode_asker(uint64_t user, uint64_t access, uint8_t **data, size_t *size) {
    free(*data);
    *data = (uint8_t *)xasprintf("by %llu at %llu", (unsigned long long)user,
                                 (unsigned long long)access);
    *size = strlen((char *)*data);
}

void kv_encode_access(const Raftkv__V1__Command *command, uint8_t **ret_data, size_t *ret_size) {
    *ret_data = pack(&command->base, 0, ret_size);
}

uint32_t kv_protocol(const struct state *state) {
    (void)state;
    return world.applied_protocol;
}

static uint32_t common_protocol(void *data) {
    (void)data;
    return world.common_protocol;
}

static uint32_t member_protocol(void *data, uint64_t member) {
    (void)data;
    (void)member;
    return world.leader_protocol;
}

void kv_encode_transaction(const Raftkv__V1__TransactionRequest *transaction, uint8_t **ret_data,
                           size_t *ret_size) {
    *ret_data = pack(&transaction->base, 0, ret_size);
}

void kv_encode_rules(uint32_t protocol, uint32_t response_limit, uint8_t **data, size_t *size) {
    (void)protocol, (void)data, (void)size;
    world.response_limit = response_limit;
}

int kv_read_transaction(struct kv_slice *slice, const Raftkv__V1__TransactionRequest *request,
                        struct kv_transaction *transaction) {
    (void)request;
    world.reads++;
    if (world.list_unfinished)
        return KV_AGAIN;
    transaction->response = xmalloc(sizeof *transaction->response);
    raftkv__v1__transaction_response__init(transaction->response);
    transaction->response->revision = slice->revision;
    transaction->response->succeeded = true;
    return 0;
}

void kv_transaction_deinit(struct kv_transaction *transaction) {
    free(transaction->response);
}

void kv_item_deinit(struct kv_item *item) {
    free(item->key);
}

void kv_list_deinit(struct kv_list *list) {
    for (size_t i = 0; i < list->count; i++)
        kv_item_deinit(&list->items[i]);
    free(list->items);
    buffer_deinit(&list->last);
    buffer_deinit(&list->next);
}

void kv_encode_put(const uint8_t *key, size_t key_size, const uint8_t *value, size_t value_size,
                   uint8_t **ret_data, size_t *ret_size) {
    *ret_data = xmalloc(key_size + value_size);
    memcpy(*ret_data, key, key_size);
    if (value_size)
        memcpy(*ret_data + key_size, value, value_size);
    *ret_size = key_size + value_size;
}

void kv_encode_delete(const uint8_t *key, size_t key_size, uint8_t **ret_data, size_t *ret_size) {
    *ret_data = xmemdup(key, key_size);
    *ret_size = key_size;
}

static void count_state_failure(void *data, int error) {
    (void)data, (void)error;
    world.state_failures++;
}

static void fill_nothing(void *data, Raftkv__V1__MemberStatus *status) {
    (void)data, (void)status;
}

static void count_measurement(void *data) {
    (void)data;
    world.measurements++;
}

static void add_log_entries(void *data, struct statistics *statistics) {
    (void)data;
    statistics_add(statistics, STATISTIC_LOG_ENTRIES, NULL, 12);
}

static void compact_nothing(void *data) {
    (void)data;
}

static bool report_flush(void *data, uint64_t *ret_done, uint64_t *ret_total) {
    (void)data;
    *ret_done = world.flush_done;
    *ret_total = world.flush_total;
    return world.flush_total > 0;
}

/* ---- setup ---- */

static void check_message(void *data, int priority, const char *message, const char *const *fields,
                          size_t count) {
    (void)data, (void)priority;
    assert_fields_are_documented(message, fields, count);
}

static void add_server(uint64_t id, const char *name, const char *peer, const char *client) {
    struct server *server = &world.configuration.servers[world.configuration.count++];

    *server = (struct server){.id = id, .role = MEMBER_VOTER};
    strcpy(server->name, name);
    strcpy(server->peer_address, peer);
    strcpy(server->client_address, client);
}

void set_access(struct kv_access *access) {
    kv_access_unref(world.access);
    world.access = access;
}

int world_setup(void **state) {
    struct service_options options = {
        .node = &world.node, .host = &world.host.base, .identity = &world.identity};

    (void)state;
    journal_set_sink(check_message, NULL, "console");
    memset(&world, 0, sizeof world);
    fake_host_init(&world.host, &world.now, &world.random,
                   LANE_BIT(LANE_STATE) | LANE_BIT(LANE_PASSWORDS) | LANE_BIT(LANE_READERS));
    world.host.wall_clock_error = -FAKE_HOST_EPOCH; /* both clocks read world.now */
    world.host.base.submit = host_submit;
    world.host.base.send = host_send;
    world.host.base.linked = host_linked;
    world.node = (struct service_node){
        .compact = compact_nothing,
        .compacting = report_flush,
        .common_protocol = common_protocol,
        .member_protocol = member_protocol,
        .state_failed = count_state_failure,
        .fill_status = fill_nothing,
        .measure = count_measurement,
        .add_statistics = add_log_entries,
    };
    world.now = 1000000;
    world.common_protocol = world.leader_protocol = PROTOCOL_MAX;
    world.progress.phase = "";
    world.identity = (struct identity){.cluster_id = 77, .member_id = NODE_A, .incarnation = 1};
    strcpy(world.identity.name, "nodeA");
    strcpy(world.identity.peer_address, "hostA:4712");
    strcpy(world.identity.client_address, "hostA:4711");
    add_server(NODE_A, "nodeA", "hostA:4712", "hostA:4711");
    add_server(NODE_B, "nodeB", "hostB:4712", "hostB:4711");
    add_server(NODE_C, "nodeC", "hostC:4712", "hostC:4711");
    world.configuration.index = 9;
    world.view = (struct member_view){
        .id = NODE_A,
        .role = MEMBER_VOTER,
        .term = 4,
        .commit_index = 20,
        .applied_index = 18,
        .first_index = 1,
        .last_index = 21,
        .readable = true,
    };
    world.value_size = 5;
    options.reader_lanes = world.reader_lanes = reader_lanes_new(&world.host.base, NULL);
    world.service = service_new(&options);
    return 0;
}

int world_teardown(void **state) {
    (void)state;
    world.service = service_free(world.service);
    /* What the member and the lanes still have outlives the service. */
    while (world.proposed_count > 0)
        fail_proposal(ERROR_UNAVAILABLE, true);
    if (world.change)
        world.change->done(world.change, NULL, 10, NULL);
    fake_host_drain(&world.host);
    reader_lanes_free(world.reader_lanes);
    assert_int_equal(world.views, 0);
    set_access(NULL);
    for (size_t i = 0; i < world.sent_count; i++)
        raftkv__v1__peer_message__free_unpacked(world.sent[i].message, NULL);
    return 0;
}

/* ---- callers ---- */

void caller_clear(struct caller *caller) {
    if (caller->response)
        raftkv__v1__response__free_unpacked(caller->response, NULL);
    if (caller->progress)
        raftkv__v1__operation__free_unpacked(caller->progress, NULL);
    *caller = (struct caller){0};
}

void caller_reply(void *data, const Raftkv__V1__Response *response) {
    struct caller *caller = data;
    size_t size = raftkv__v1__response__get_packed_size(response);
    _cleanup_free_ uint8_t *packed = xmalloc(size);

    raftkv__v1__response__pack(response, packed);
    if (caller->response)
        raftkv__v1__response__free_unpacked(caller->response, NULL);
    caller->response = raftkv__v1__response__unpack(NULL, size, packed);
    assert_non_null(caller->response);
    caller->answers++;
    if (caller->cancels)
        service_cancel(world.service, TAKE(caller->cancels));
}

void ask(struct caller *caller, Raftkv__V1__Request *request) {
    caller->call = handle_as_root(world.service, request, caller_reply, caller);
    service_flush(world.service);
}

static void caller_progress(void *data, const Raftkv__V1__Response *response) {
    struct caller *caller = data;
    size_t size = raftkv__v1__operation__get_packed_size(response->progress);
    _cleanup_free_ uint8_t *packed = xmalloc(size);

    assert_int_equal(response->body_case, RAFTKV__V1__RESPONSE__BODY_PROGRESS);
    assert_int_equal(response->id, 42);
    assert_int_equal(caller->answers, 0);
    raftkv__v1__operation__pack(response->progress, packed);
    if (caller->progress)
        raftkv__v1__operation__free_unpacked(caller->progress, NULL);
    caller->progress = raftkv__v1__operation__unpack(NULL, size, packed);
    caller->told++;
}

void ask_with_progress(struct caller *caller, Raftkv__V1__Request *request) {
    struct service_caller door = {
        .door = "TCP", .reply = caller_reply, .progress = caller_progress, .data = caller};

    request->progress = true;
    caller->call = service_handle_for(world.service, request, &door);
    service_flush(world.service);
}

const Raftkv__V1__Error *assert_error(const struct caller *caller, enum error_code code) {
    assert_int_equal(caller->answers, 1);
    assert_non_null(caller->response->error);
    assert_int_equal(caller->response->error->code, code);
    assert_int_equal(caller->response->body_case, 0);
    assert_true(caller->response->error->message[0] != 0);
    return caller->response->error;
}

void assert_body(const struct caller *caller, Raftkv__V1__Response__BodyCase body) {
    assert_int_equal(caller->answers, 1);
    assert_null(caller->response->error);
    assert_int_equal(caller->response->body_case, body);
}

void assert_verdict(Raftkv__V1__Request__BodyCase body, void *message, int code,
                    const char *expected) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    struct failure failure = {0};

    request.body_case = body;
    request.put = message;
    assert_int_equal(validate_request(features_find_handler(request.body_case), &request, &failure),
                     code);
    if (code == 0)
        return;
    assert_int_equal(failure.code, code);
    assert_false(failure.outcome_unknown);
    if (!strstr(failure.message, expected))
        fail_msg("'%s' does not say '%s'", failure.message, expected);
}

/* ---- requests ---- */

/* A copy of `like` on the heap, as unpack() would have made it. */
Raftkv__V1__Request *new_request(Raftkv__V1__Request__BodyCase body, const ProtobufCMessage *like) {
    Raftkv__V1__Request *request = xmalloc(sizeof *request);
    size_t size = protobuf_c_message_get_packed_size(like);
    _cleanup_free_ uint8_t *packed = xmalloc(size);

    raftkv__v1__request__init(request);
    request->id = 42;
    request->body_case = body;
    protobuf_c_message_pack(like, packed);
    request->put =
        (Raftkv__V1__PutRequest *)protobuf_c_message_unpack(like->descriptor, NULL, size, packed);
    assert_non_null(request->put);
    return request;
}

Raftkv__V1__Request *put_request(const char *key, const char *value) {
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;

    put.key = bytes_field_of(key);
    put.value = bytes_field_of(value);
    return new_request(RAFTKV__V1__REQUEST__BODY_PUT, &put.base);
}

Raftkv__V1__Request *get_request(const char *key, bool stale) {
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;

    get.key = bytes_field_of(key);
    get.stale = stale;
    return new_request(RAFTKV__V1__REQUEST__BODY_GET, &get.base);
}

Raftkv__V1__Request *delete_request(const char *key) {
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;

    delete.key = bytes_field_of(key);
    return new_request(RAFTKV__V1__REQUEST__BODY_DELETE, &delete.base);
}

Raftkv__V1__Request *list_request(const char *prefix) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;

    list.prefix = bytes_field_of(prefix);
    return new_request(RAFTKV__V1__REQUEST__BODY_LIST, &list.base);
}

Raftkv__V1__Request *stale_list_request(void) {
    Raftkv__V1__Request *request = list_request("k");

    request->list->stale = true;
    return request;
}

Raftkv__V1__Request *status_request(bool cluster) {
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;

    status.cluster = cluster;
    return new_request(RAFTKV__V1__REQUEST__BODY_STATUS, &status.base);
}

Raftkv__V1__Request *members_request(bool stale) {
    Raftkv__V1__MembersRequest members = RAFTKV__V1__MEMBERS_REQUEST__INIT;

    members.stale = stale;
    return new_request(RAFTKV__V1__REQUEST__BODY_MEMBERS, &members.base);
}

Raftkv__V1__Request *add_voter_request(const char *name, const char *address) {
    Raftkv__V1__AddVoterRequest add;

    raftkv__v1__add_voter_request__init(&add);
    add.name = without_const(name);
    add.peer_address = without_const(address);
    add.expected_configuration_index = 9;
    return new_request(RAFTKV__V1__REQUEST__BODY_ADD_VOTER, &add.base);
}

Raftkv__V1__Request *transfer_request(const char *name) {
    Raftkv__V1__TransferLeadershipRequest transfer;

    raftkv__v1__transfer_leadership_request__init(&transfer);
    transfer.name = without_const(name);
    return new_request(RAFTKV__V1__REQUEST__BODY_TRANSFER_LEADERSHIP, &transfer.base);
}

Raftkv__V1__Request *barrier_request(void) {
    Raftkv__V1__BarrierRequest barrier = RAFTKV__V1__BARRIER_REQUEST__INIT;

    return new_request(RAFTKV__V1__REQUEST__BODY_BARRIER, &barrier.base);
}

Raftkv__V1__Request *stats_request(void) {
    Raftkv__V1__StatsRequest stats = RAFTKV__V1__STATS_REQUEST__INIT;

    return new_request(RAFTKV__V1__REQUEST__BODY_STATS, &stats.base);
}

Raftkv__V1__Request *operations_request(void) {
    Raftkv__V1__OperationsRequest operations = RAFTKV__V1__OPERATIONS_REQUEST__INIT;

    return new_request(RAFTKV__V1__REQUEST__BODY_OPERATIONS, &operations.base);
}

Raftkv__V1__Request *operation_request(uint64_t token, Raftkv__V1__OperationAction action) {
    Raftkv__V1__OperationRequest operation = RAFTKV__V1__OPERATION_REQUEST__INIT;

    operation.token = token;
    operation.action = action;
    return new_request(RAFTKV__V1__REQUEST__BODY_OPERATION, &operation.base);
}

Raftkv__V1__Request *verify_leader_request(void) {
    Raftkv__V1__VerifyLeaderRequest verify = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;

    return new_request(RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER, &verify.base);
}

/* ---- other members ---- */

void forward_to_us(uint64_t from, uint64_t forward_id, Raftkv__V1__Request *request) {
    Raftkv__V1__ForwardRequest message = RAFTKV__V1__FORWARD_REQUEST__INIT;

    message.forward_id = forward_id;
    message.request = request;
    service_forward_request(world.service, from, &message);
    service_flush(world.service);
    assert_null(message.request);
}

void answer_question(uint64_t from, uint64_t forward_id, Raftkv__V1__Response *response) {
    Raftkv__V1__ForwardResponse message = RAFTKV__V1__FORWARD_RESPONSE__INIT;

    message.forward_id = forward_id;
    message.response = response;
    service_forward_response(world.service, from, &message);
}

void answer_question_with_error(uint64_t from, uint64_t forward_id, enum error_code code) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__Error error;

    raftkv__v1__error__init(&error);
    error.code = (Raftkv__V1__ErrorCode)code;
    error.message = without_const("It failed there.");
    response.error = &error;
    answer_question(from, forward_id, &response);
}

void answer_question_with_put(uint64_t from, uint64_t forward_id, uint64_t revision) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__PutResponse put = RAFTKV__V1__PUT_RESPONSE__INIT;

    put.revision = revision;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_PUT;
    response.put = &put;
    answer_question(from, forward_id, &response);
}

const Raftkv__V1__ForwardRequest *question(size_t n) {
    assert_true(n < world.sent_count);
    assert_int_equal(world.sent[n].message->body_case,
                     RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_REQUEST);
    return world.sent[n].message->forward_request;
}

const Raftkv__V1__ForwardResponse *answer(size_t n) {
    assert_true(n < world.sent_count);
    assert_int_equal(world.sent[n].message->body_case,
                     RAFTKV__V1__PEER_MESSAGE__BODY_FORWARD_RESPONSE);
    return world.sent[n].message->forward_response;
}
