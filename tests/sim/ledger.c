#include "ledger.h"

#include <inttypes.h>
#include <stdio.h>

#include "excuses.h"
#include "network.h"
#include "node/parts.h"
#include "proto/bytes.h"
#include "proto/requests.h"
#include "raft/member_internal.h"
#include "serving.h"

enum {
    KEY_SIZE = 24,
    VALUE_MAX = 2000,
    REACHABLE_AFTER = 12 * SECOND, /* old links have timed out, and new ones were dialled */
};

/* An acknowledged put of a new key. Its revision may be used again in another term. */
struct write {
    struct write *earlier;
    const struct machine *asked;
    uint64_t key, revision, term_id;
};

struct holder {
    uint64_t id, life;
    uint64_t applied, led_term_id;
    const struct write *newest;   /* the newest write applied since the node started */
    const struct write *given_up; /* `newest` when the member agreed to be replaced */
    uint64_t down_at, cut_off_at; /* when the machine was last down, and last cut off */
};

static struct {
    bool active, stopped;
    struct write *last;
    const struct write *must_survive;
    uint64_t keys, count, pause;
    struct holder holders[MACHINES_MAX + 1];
    struct happening writing, watching;
} ledger;

static uint64_t term_id_at(const struct machine *machine, uint64_t index) {
    const struct lineage *lineage = &machine->node->member->divergence.own;

    for (size_t i = 0; i < lineage->count; i++)
        if (lineage->spans[i].first <= index && index <= lineage->spans[i].last)
            return lineage->spans[i].id;
    return TERM_ID_UNKNOWN;
}

static bool holds(const struct machine *machine, const struct write *write) {
    return term_id_at(machine, write->revision) == write->term_id;
}

/* ---- writing ---- */

static ProtobufCBinaryData key_of(const struct write *write, char text[static KEY_SIZE]) {
    snprintf(text, KEY_SIZE, "%" PRIu64, write->key);
    return bytes_field_of(text);
}

static void note_response(void *data, const Raftkv__V1__Response *response) {
    _cleanup_free_ struct write *write = data;

    if (response->error || write->asked->ghost ||
        write->asked->node->member->applied_index < response->put->revision)
        return;
    write->revision = response->put->revision;
    write->term_id = term_id_at(write->asked, write->revision);
    if (write->term_id != member_term_id(write->asked->node->member) || write->term_id == 0)
        return; /* the write may have been forwarded to another history */
    write->earlier = ledger.last;
    ledger.last = TAKE(write);
    ledger.count++;
}

static void put(struct machine *machine) {
    static const char value[VALUE_MAX];
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    struct write *write = xmalloc(sizeof *write);
    char key[KEY_SIZE];

    *write = (struct write){.asked = machine, .key = ++ledger.keys};
    body.key = key_of(write, key);
    body.value = bytes_field(value, chance_below(sizeof value));
    service_submit_as_node(node_service(machine->node), "",
                           REQUEST_OF(PUT, put, &body, .timeout_ms = 2000), note_response, write);
    machine_turn(machine);
}

static void write_to_leaders(struct happening *happening) {
    if (ledger.stopped)
        return;
    for (unsigned i = 1; i <= machine_count; i++)
        if (machine_up(&machines[i]) && member_is_leader(machines[i].node->member))
            put(&machines[i]);
    world_after(chance_between(MS, ledger.pause), happening, write_to_leaders);
}

/* ---- elections ---- */

static void watch_links(struct happening *happening) {
    for (unsigned i = 1; i <= machine_count; i++)
        for (unsigned k = 1; k <= machine_count; k++)
            if (machine_paused(&machines[k]) || network_blocked(i, k) || network_blocked(k, i) ||
                machines[k].excused_until + SECOND > world_now())
                ledger.holders[i].cut_off_at = world_now();
    world_after(50 * MS, happening, watch_links);
}

static bool is_reachable_voter(const struct machine *machine) {
    const struct holder *holder = &ledger.holders[machine->number];
    const struct raft_server *self;

    if (!machine_up(machine) || holder->life != machine->life ||
        world_now() < holder->down_at + REACHABLE_AFTER ||
        world_now() < holder->cut_off_at + REACHABLE_AFTER)
        return false;
    self = member_newest_server(machine->node->member, holder->id);
    return self && self->role == RAFT_VOTER && !machine->node->identity.standing.superseded;
}

/* Whether the survivor's log extends the logs of all running machines. If not, there are two
 * histories, and one of them has to lose writes. */
static bool continues_all_logs(const struct machine *survivor, uint64_t new_term_id) {
    for (unsigned i = 1; i <= machine_count; i++) {
        uint64_t last = machines[i].node ? machines[i].node->member->entries.last_index : 0;

        while (last > 0 && term_id_at(&machines[i], last) == new_term_id)
            last--;
        if (last > 0 && term_id_at(&machines[i], last) != term_id_at(survivor, last))
            return false;
    }
    return true;
}

static unsigned count_voters(const struct raft_configuration *configuration) {
    unsigned count = 0;

    for (unsigned i = 0; i < configuration->n; i++)
        count += configuration->servers[i].role == RAFT_VOTER;
    return count;
}

static void check_election(const struct machine *leader) {
    const struct member *member = leader->node->member;

    /* Skip a sole voter, because it becomes leader before any other member can reach it. */
    if (count_voters(&member->raft.configuration) == 1)
        return;
    for (unsigned i = 1; i <= machine_count; i++) {
        const struct holder *holder = &ledger.holders[i];

        if (!is_reachable_voter(&machines[i]) || !holder->newest ||
            !member_newest_server(member, holder->id) || holds(leader, holder->newest))
            continue;
        excuses_note(FIGURE_EXCUSED_FORK);
        must(!continues_all_logs(&machines[i], member_term_id(member)),
             "%s is elected without revision %" PRIu64 ", which the reachable voter %s has",
             leader->name, holder->newest->revision, machines[i].name);
    }
}

/* ---- holders ---- */

static const struct write *newest_until(const struct machine *machine, uint64_t revision) {
    const struct write *write = ledger.last;

    while (write && (write->revision > revision || !holds(machine, write)))
        write = write->earlier;
    return write;
}

void ledger_look(const struct machine *machine) {
    struct holder *holder = &ledger.holders[machine->number];
    const struct member *member = machine->node->member;

    if (!ledger.active)
        return;
    if (holder->life != machine->life)
        *holder = (struct holder){.id = member->id,
                                  .life = machine->life,
                                  .given_up = holder->given_up,
                                  .down_at = world_now()};
    must(!holder->newest || holds(machine, holder->newest) ||
             term_id_at(machine, holder->newest->revision) == TERM_ID_UNKNOWN,
         "%s overwrites revision %" PRIu64, machine->name, holder->newest->revision);
    if (holder->applied != member->applied_index) {
        holder->applied = member->applied_index;
        holder->newest = newest_until(machine, member->applied_index);
    }
    if (rollback_is_outdated(machine->node) && holder->newest)
        holder->given_up = holder->newest;
    if (member_is_leader(member) && holder->led_term_id != member_term_id(member)) {
        holder->led_term_id = member_term_id(member);
        record("%s leads term %llu", machine->name, member->raft.current_term);
        check_election(machine);
    }
}

/* Forgets the machine's writes. Also clears the writes that other members have given up, because
 * their last copy may have been on this disk. */
void ledger_forget(const struct machine *machine) {
    ledger.holders[machine->number] = (struct holder){0};
    for (unsigned i = 1; i <= machine_count; i++)
        ledger.holders[i].given_up = NULL;
}

void ledger_entrust(const struct machine *machine, uint64_t revision, bool must_survive) {
    const struct write *write = newest_until(machine, revision);

    ledger.holders[machine->number].given_up = write;
    ledger.must_survive = must_survive ? write : NULL;
}

static void note_code(void *data, const Raftkv__V1__Response *response) {
    *(int *)data = response->error ? (int)response->error->code : ERROR_OK;
}

static bool lacks(struct machine *machine, const struct write *write) {
    Raftkv__V1__GetRequest body = RAFTKV__V1__GET_REQUEST__INIT;
    char key[KEY_SIZE];
    int code = -1;

    if (!write || !machine_up(machine))
        return false;
    body.key = key_of(write, key);
    service_submit_as_node(node_service(machine->node), "", REQUEST_OF(GET, get, &body), note_code,
                           &code);
    machine_turn(machine);
    while (code < 0)
        must(world_step(), "nothing is left to happen");
    return code == ERROR_NOT_FOUND;
}

void ledger_check(struct machine *machine) {
    const struct holder *holder = &ledger.holders[machine->number];

    must(!lacks(machine, holder->newest), "%s does not find a write that it has applied",
         machine->name);
    must(!lacks(machine, ledger.must_survive), "a voter with an intact log was outvoted");
    must(!lacks(machine, holder->given_up) || serving_has_alarm(machine, ALARM_WRITES_LOST),
         "%s has silently given up revision %" PRIu64, machine->name, holder->given_up->revision);
}

void ledger_start(void) {
    if (!ledger.active)
        world_after(MS, &ledger.watching, watch_links);
    ledger.active = true;
    ledger.stopped = false;
    ledger.pause = chance_between(300 * MS, 2 * SECOND);
    world_after(MS, &ledger.writing, write_to_leaders);
}

void ledger_stop(void) {
    ledger.stopped = true;
}

uint64_t ledger_count(void) {
    return ledger.count;
}
