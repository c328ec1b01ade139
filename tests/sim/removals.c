#include "removals.h"

#include <stdio.h>
#include <string.h>

#include "admin.h"
#include "clients.h"
#include "service/auth/revocations.h"

enum { USERS = 8, OF_FILE = 0xff, OF_MACHINE = 0xfe };

static struct removal {
    char name[8];
    bool is_done;
    struct happening happening;
} removals[USERS];

/* What each machine's service has last reported. */
static struct buffer listed[MACHINES_MAX + 1];

static void serial_of_user(const char *name, uint8_t ret[static CERTIFICATE_SERIAL_SIZE]) {
    memset(ret, 0, CERTIFICATE_SERIAL_SIZE);
    memcpy(ret, name, strnlen(name, CERTIFICATE_SERIAL_SIZE));
}

static void serial_of_machine(const char *name, uint8_t ret[static CERTIFICATE_SERIAL_SIZE]) {
    serial_of_user(name, ret);
    ret[CERTIFICATE_SERIAL_SIZE - 1] = OF_MACHINE;
}

static void take_change(void *data, const struct buffer *list, const struct buffer *all) {
    (void)all;
    buffer_set(data, buffer_bytes(list));
}

/* Each machine's CRL file has one entry of its own. */
static void keep_revocations(struct machine *machine) {
    const uint8_t serial[CERTIFICATE_SERIAL_SIZE] = {OF_FILE, (uint8_t)(machine - machines)};
    const struct revocation_keeper keeper = {serial_of_user, take_change,
                                             &listed[machine - machines], serial_of_machine};
    _cleanup_(buffer_deinit) struct buffer in_files = BUFFER_NULL;

    revoked_set_add(&in_files, serial, 1);
    service_keep_revocations(node_service(machine->node), &keeper, &in_files);
}

void removals_init(void) {
    machine_opened = keep_revocations;
}

static void ask(const Raftkv__V1__Request *request, service_reply told, void *data) {
    struct machine *machine = admin_any_member();

    if (!machine) {
        told(data, NULL);
        return;
    }
    clients_ask_on(machine, NULL, &(struct asker){.machine = true}, requests_copy(request),
                   chance_latency(SECOND, 10 * SECOND), told, data);
    machine_turn(machine);
}

static void remove_user(struct happening *happening);

static void removed(void *data, const Raftkv__V1__Response *response) {
    struct removal *removal = data;

    removal->is_done =
        response &&
        (!response->error || response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND);
    if (!removal->is_done)
        world_after(SECOND, &removal->happening, remove_user);
}

static void remove_user(struct happening *happening) {
    struct removal *removal = container_of(happening, struct removal, happening);
    Raftkv__V1__RemoveUserRequest body;

    raftkv__v1__remove_user_request__init(&body);
    body.name = removal->name;
    ask(REQUEST_OF(REMOVE_USER, remove_user, &body), removed, removal);
}

static void created(void *data, const Raftkv__V1__Response *response) {
    must(response && !response->error, "a user was not created");
    *(bool *)data = true;
}

void removals_start(uint64_t duration) {
    for (unsigned i = 0; i < USERS; i++) {
        Raftkv__V1__SetUserRequest body;
        Raftkv__V1__User user;
        bool exists = false;

        snprintf(removals[i].name, sizeof removals[i].name, "gone%u", i);
        raftkv__v1__set_user_request__init(&body);
        raftkv__v1__user__init(&user);
        user.name = removals[i].name;
        body.user = &user;
        ask(REQUEST_OF(SET_USER, set_user, &body), created, &exists);
        while (!exists)
            must(world_step(), "nothing is left to happen");
    }
    for (unsigned i = 0; i < USERS; i++)
        world_after(chance_below(duration), &removals[i].happening, remove_user);
}

bool removals_are_done(void) {
    for (unsigned i = 0; i < USERS; i++)
        if (!removals[i].is_done)
            return false;
    for (unsigned i = 1; i <= machine_count; i++)
        if (revoked_set_date(&listed[1], (uint8_t[CERTIFICATE_SERIAL_SIZE]){OF_FILE, (uint8_t)i}) ==
            0)
            return false;
    return true;
}

void removals_check(void) {
    /* A member that has just installed a snapshot has yet to load its users. */
    for (uint64_t end = world_now() + 2 * SECOND; world_now() < end;)
        must(world_step(), "nothing is left to happen");
    for (unsigned number = 1; number <= machine_count; number++) {
        for (unsigned i = 0; i < USERS; i++) {
            uint8_t serial[CERTIFICATE_SERIAL_SIZE];

            serial_of_user(removals[i].name, serial);
            must(revoked_set_date(&listed[number], serial) > 0,
                 "machine %u admits the certificates of the removed user %s", number,
                 removals[i].name);
        }
    }
}

/* ---- a member ---- */

static bool knows_revocation(unsigned number, const struct machine *of) {
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];

    serial_of_machine(of->name, serial);
    return revoked_set_date(&listed[number], serial) > 0;
}

static void note_answer(void *data, const Raftkv__V1__Response *) {
    *(bool *)data = true;
}

/* The machine that removes the member is another one, so that the answer cannot be lost. */
void removals_remove_member(void) {
    unsigned gone = (unsigned)chance_between(1, machine_count), other = gone % machine_count + 1;
    Raftkv__V1__RemoveServerRequest body;
    bool is_answered = false;

    raftkv__v1__remove_server_request__init(&body);
    body.name = machines[gone].name;
    clients_ask_on(&machines[other], NULL, &(struct asker){.machine = true},
                   requests_copy(REQUEST_OF(REMOVE_SERVER, remove_server, &body)), 30 * SECOND,
                   note_answer, &is_answered);
    machine_turn(&machines[other]);
    while (!is_answered)
        must(world_step(), "nothing is left to happen");
    must(admin_voters() == machine_count - 1, "the member is not removed");
    for (uint64_t end = world_now() + 5 * SECOND; world_now() < end;)
        must(world_step(), "nothing is left to happen");
    must(!knows_revocation(gone, &machines[gone]), "the removed machine knows its revocation");
    for (unsigned number = 1; number <= machine_count; number++)
        for (unsigned of = 1; number != gone && of <= machine_count; of++)
            must(knows_revocation(number, &machines[of]) == (of == gone),
                 "machine %u %s root of machine %u", number, of == gone ? "admits" : "refuses", of);
}
