/*
 * To find out which machines still use the old CA, each node with the CA's key keeps a list of the
 * client certificates that connect to it. For each certificate, it notes the user, the client's
 * address, the CA, and the ID of the invitation with which the machine joined. Renewals keep that
 * ID and the private key, so the ID shows which old and new certificates belong to the same
 * machine.
 */
#include "service/invite/machines.h"

#include <search.h>

#include "base/check.h"
#include "service/core/core.h"
#include "service/invite/invite.h"

void machines_init(struct client_machines *machines) {
    list_init(&machines->connected);
    list_init(&machines->idle);
}

void machines_deinit(struct client_machines *machines) {
    tdestroy(machines->tree, free);
}

static int compare(const void *first, const void *second) {
    const struct client_machine *a = first, *b = second;

    if (a->id.invitation != b->id.invitation)
        return a->id.invitation < b->id.invitation ? -1 : 1;
    return strcmp(a->user, b->user) ?: strcmp(a->address, b->address);
}

static bool make_room(struct client_machines *machines) {
    struct client_machine *oldest;

    if (machines->count < CLIENT_MACHINES_MAX)
        return true;
    oldest = list_pop_item(&machines->idle, offsetof(struct client_machine, link));
    if (!oldest)
        return false;
    tdelete(oldest, &machines->tree, compare);
    free(oldest);
    machines->count--;
    return true;
}

/* Returns NULL if the machine is new and the table is full of connected machines. */
static struct client_machine *find_or_add(struct client_machines *machines,
                                          const struct asker *asker) {
    struct client_machine wanted = {.id = asker->certificate}, **found, *machine;

    strcpy(wanted.user, asker->user);
    strcpy(wanted.address, asker->address);
    found = tfind(&wanted, &machines->tree, compare);
    if (found)
        return *found;
    if (!make_room(machines))
        return NULL;
    machine = xmalloc(sizeof *machine);
    *machine = wanted;
    list_init(&machine->link);
    check(tsearch(machine, &machines->tree, compare));
    machines->count++;
    return machine;
}

void service_client_certified(struct service *service, struct service_client *client,
                              const struct asker *asker, struct client_certificate certificate) {
    struct client_machines *machines = &service->invite->machines;
    struct client_machine *machine =
        service->signer && certificate.issuer != 0 ? find_or_add(machines, asker) : NULL;

    client->asker = asker;
    client->expires = certificate.expires;
    client->warn_from = certificate.warn_from;
    client->is_revoked = kv_certificate_is_revoked(service->access, &asker->certificate);
    if (!machine)
        return;
    client->machine = machine;
    machine->id = asker->certificate;
    machine->certificate = certificate;
    machine->connections++;
    machine_note_issuer(machine, certificate.issuer, service->host->now(service->host));
    list_remove(&machine->link);
    list_append(&machines->connected, &machine->link);
}

void machines_client_closed(struct service *service, struct service_client *client) {
    struct client_machine *machine = TAKE(client->machine);

    if (!machine || --machine->connections > 0)
        return;
    machine->left_at = service->host->now(service->host);
    list_remove(&machine->link);
    list_append(&service->invite->machines.idle, &machine->link);
}

void machine_note_issuer(struct client_machine *machine, uint64_t issuer, uint64_t now) {
    if (machine->presented[0].issuer != issuer)
        machine->presented[1] = machine->presented[0];
    machine->presented[0].issuer = issuer;
    machine->presented[0].at = now;
}

uint64_t machine_issuer_age(const struct client_machine *machine, uint64_t issuer, uint64_t now) {
    for (size_t i = 0; issuer != 0 && i < 2; i++)
        if (machine->presented[i].issuer == issuer)
            return now - machine->presented[i].at;
    return UINT64_MAX;
}
