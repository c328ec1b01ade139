/*
 * All machines lose power, and one of them boots alone. After an election timeout it must answer
 * stale reads with all but its last writes, unless that could give back access.
 */
#include <inttypes.h>
#include <stdio.h>

#include "model.h"
#include "oracle.h"
#include "proto/bytes.h"
#include "scenario.h"

enum {
    VOTERS = 3,
    ROUNDS = 6,
    ELECTION_TIMEOUT_MS = 1000,
    REPLAY_MS = 300,    /* enough to apply the log of one round */
    SAVED = 3 * SECOND, /* a commit index that is this old survives a power failure */
};

/* What happens last before the power fails. */
enum ending { ENDS_QUIETLY, ENDS_WITH_PUT, ENDS_WITH_LOST_PUT, ENDS_WITH_ACCESS, ENDING_COUNT };

static bool is_answered;
static uint64_t answered_revision; /* 0: the request has failed */

void scenario_check(void) {
}

/* ---- requests ---- */

static void note_response(void *, const Raftkv__V1__Response *response) {
    is_answered = true;
    answered_revision = !response->error && response->body_case == RAFTKV__V1__RESPONSE__BODY_LIST
                            ? response->list->revision
                            : 0;
}

static void ask(struct machine *machine, Raftkv__V1__Request *request) {
    is_answered = false;
    request->timeout_ms = 500;
    scenario_ask(machine, request, note_response);
    while (!is_answered)
        scenario_pass(MS);
}

static void put(struct machine *machine) {
    static uint64_t operation;
    Raftkv__V1__PutRequest body = RAFTKV__V1__PUT_REQUEST__INIT;
    _cleanup_free_ uint8_t *value = model_value(++operation, 32);
    char key[8];

    body.key = (ProtobufCBinaryData){model_key(0, key, sizeof key), (uint8_t *)key};
    body.value = (ProtobufCBinaryData){32, value};
    ask(machine, REQUEST_OF(PUT, put, &body));
}

static void change_access(struct machine *machine, unsigned round) {
    Raftkv__V1__EditAccessRequest edit;
    Raftkv__V1__SetUserRequest set;
    Raftkv__V1__User user;
    char name[16];

    snprintf(name, sizeof name, "name%u", round);
    raftkv__v1__edit_access_request__init(&edit);
    raftkv__v1__set_user_request__init(&set);
    raftkv__v1__user__init(&user);
    edit.edit = RAFTKV__V1__ACCESS_EDIT__ACCESS_EDIT_ADD_ROLE;
    edit.role = user.name = name;
    set.user = &user;
    if (chance_one_in(2))
        ask(machine, REQUEST_OF(EDIT_ACCESS, edit_access, &edit));
    else
        ask(machine, REQUEST_OF(SET_USER, set_user, &set));
}

/* Returns the revision of the answer, or 0 if the read has failed. */
static uint64_t read_stale(struct machine *machine, uint64_t min_revision) {
    Raftkv__V1__ListRequest body = RAFTKV__V1__LIST_REQUEST__INIT;

    body.stale = true;
    body.min_revision = min_revision;
    ask(machine, REQUEST_OF(LIST, list, &body));
    return answered_revision;
}

/* ---- one outage ---- */

static uint64_t applied_index(const struct machine *machine) {
    struct member_view view;

    member_get_view(node_member(machine->node), &view);
    return view.applied_index;
}

static void end_with(enum ending ending, struct machine *survivor, unsigned round) {
    if (ending == ENDS_WITH_LOST_PUT)
        scenario_isolate(survivor->number, true);
    if (ending == ENDS_WITH_ACCESS)
        change_access(survivor, round);
    else if (ending != ENDS_QUIETLY)
        put(survivor);
    while (applied_index(survivor) < oracle_committed())
        scenario_pass(MS);
    scenario_pass(chance_latency(1, 2 * SECOND));
}

static void check_lone_start(struct machine *machine, uint64_t saved, uint64_t shown,
                             bool has_changed_access) {
    uint64_t start, revision;

    machine_start(machine);
    start = machine_clock(machine);
    while ((revision = read_stale(machine, 0)) == 0 &&
           machine_clock(machine) < start + ELECTION_TIMEOUT_MS + REPLAY_MS)
        scenario_pass(10 * MS);
    if (revision == 0) {
        must(has_changed_access, "%s refuses stale reads without a leader", machine->name);
        return;
    }
    must(revision >= saved, "%s lacks old writes: it is at revision %" PRIu64 " of %" PRIu64,
         machine->name, revision, saved);
    must(revision <= oracle_committed(), "%s shows an uncommitted write", machine->name);
    must(revision >= shown || machine_clock(machine) >= start + ELECTION_TIMEOUT_MS,
         "%s goes back in time before a leader could appear", machine->name);
    must(revision >= shown || !has_changed_access, "%s goes back beyond a change of access",
         machine->name);
    must(read_stale(machine, revision + 1) == 0, "%s ignores min_revision", machine->name);
}

static void run_outage(unsigned round) {
    const enum ending ending = (enum ending)chance_below(ENDING_COUNT);
    struct machine *survivor;
    uint64_t saved = 0, shown;

    /* After several writes with pauses, the state is flushed late. */
    for (uint64_t left = chance_between(1, 6); left > 0; left--) {
        put(oracle_leader());
        saved = oracle_committed();
        scenario_pass(SAVED);
    }
    survivor =
        ending == ENDS_WITH_LOST_PUT ? oracle_leader() : &machines[chance_between(1, VOTERS)];
    end_with(ending, survivor, round);
    shown = read_stale(survivor, 0);
    for (unsigned i = 1; i <= VOTERS; i++)
        machine_crash(&machines[i], "the power fails");
    scenario_heal();
    check_lone_start(survivor, saved, shown, ending == ENDS_WITH_ACCESS);
    scenario_wait_for(oracle_agree, 60, "the members do not agree");
    scenario_pass(SECOND);
    must(read_stale(survivor, shown) >= shown, "%s does not catch up", survivor->name);
}

void scenario_run(void) {
    scenario_form_cluster(VOTERS, NULL);
    for (unsigned round = 0; round < ROUNDS; round++)
        run_outage(round);
}
