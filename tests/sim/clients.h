/*
 * clients: what users do, and what they were told. Each client has one request under way at a time,
 * at a node by chance. Every answer is held against the model: by its revision, and by what had
 * been answered before the request began.
 */
#pragma once

#include "machine.h"
#include "requests.h"
#include "service/service.h"

struct clients_options {
    unsigned count;
    unsigned sessions; /* so many of them have one */
    uint64_t pause;    /* microseconds between two requests of a client, at most */
    struct requests_options requests;
};
void clients_start(const struct clients_options *options);
void clients_stop(void);
/* One that is up, for whoever wants something; NULL: there is none. */
struct machine *clients_choose_machine(void);
/* A request whose answer the caller looks at; NULL instead of it: the machine has died. Takes the
 * request. */
void clients_ask(struct machine *machine, Raftkv__V1__Request *message, uint64_t timeout,
                 void (*told)(void *data, const Raftkv__V1__Response *response), void *data);
/* The same for a read of a revision that the caller holds (service_pin()). */
void clients_ask_held(struct machine *machine, Raftkv__V1__Request *message, uint64_t timeout,
                      void (*told)(void *data, const Raftkv__V1__Response *response), void *data);
/* The same on a connection, and as the asker. Follow it with machine_turn(). */
void clients_ask_on(struct machine *machine, struct service_client *connection,
                    const struct asker *asker, Raftkv__V1__Request *message, uint64_t timeout,
                    service_reply told, void *data);
/* The machine has died, and with it the answers to what it was asked. */
void clients_lose(struct machine *machine);
/* The machine is paused: some requests wait for it, and are what it sees first when it goes on. */
void clients_wait_for(struct machine *machine);
/* Lets many read through a machine from now until then. */
void clients_read_until(struct machine *machine, uint64_t time);
/* No request is under way. */
bool clients_idle(void);
/* One write; true in *ret_done when it has been acknowledged. */
void clients_write(struct machine *machine, bool *ret_done);
/* At the end: what was refused never happened, and what was acknowledged did. */
void clients_check(void);

struct clients_figures {
    uint64_t acknowledged, refused, unknown, reads;
    uint64_t transactions; /* that were answered, also those that only read */
    uint64_t conditions;   /* of writes, that did not hold */
    uint64_t again;        /* writes of sessions that were sent once more */
};
const struct clients_figures *clients_figures(void);
