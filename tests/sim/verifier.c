#include "verifier.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "admin.h"
#include "clients.h"
#include "model.h"
#include "requests.h"
#include "service/service.h"

#define SCHEME "http://"

static struct {
    bool active, stopping;
    struct happening happening;
} all;

static uint64_t keys_at(uint64_t revision) {
    uint64_t count = 0;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        count += model_at(key, revision)->exists;
    return count;
}

static void check_verdicts(const Raftkv__V1__VerifyResponse *result) {
    for (size_t i = 0; i < result->n_members; i++) {
        const Raftkv__V1__VerifiedMember *member = result->members[i];

        must(member->verdict != RAFTKV__V1__VERDICT__VERDICT_DIFFERS,
             "a false alarm for %s at revision %" PRIu64 ": %s", member->name, result->revision,
             member->detail);
        must(member->hash == 0 || member->keys == keys_at(result->revision),
             "%s hashed %" PRIu64 " keys at revision %" PRIu64, member->name, member->keys,
             result->revision);
    }
}

static void next(struct happening *happening);

/* `response` is NULL if the node has crashed. */
static void told(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    if (response && response->body_case == RAFTKV__V1__RESPONSE__BODY_VERIFY)
        check_verdicts(response->verify);
    if (response && response->body_case == RAFTKV__V1__RESPONSE__BODY_USAGE)
        must(response->usage->total->keys == keys_at(response->usage->revision),
             "usage counted %" PRIu64 " keys at revision %" PRIu64, response->usage->total->keys,
             response->usage->revision);
    if (!all.stopping)
        world_after(chance_between(MS, 2 * SECOND), &all.happening, next);
}

static void next(struct happening *happening) {
    Raftkv__V1__VerifyRequest verify = RAFTKV__V1__VERIFY_REQUEST__INIT;
    Raftkv__V1__UsageRequest usage = RAFTKV__V1__USAGE_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    struct machine *machine = clients_choose_machine();

    if (all.stopping)
        return;
    if (chance_one_in(4)) {
        request.body_case = RAFTKV__V1__REQUEST__BODY_USAGE;
        request.usage = &usage;
    } else {
        request.body_case = RAFTKV__V1__REQUEST__BODY_VERIFY;
        request.verify = &verify;
    }
    if (machine)
        clients_ask(machine, requests_copy(&request), chance_between(50 * MS, 3 * SECOND), told,
                    NULL);
    else
        world_after(SECOND, happening, next);
}

void verifier_start(uint64_t seed) {
    all.active = seed % 3 == 0;
    if (all.active)
        world_after(SECOND, &all.happening, next);
}

void verifier_stop(void) {
    all.stopping = true;
}

void verifier_prepare(struct machine *machine) {
    char url[sizeof SCHEME + sizeof machine->client_address];

    snprintf(url, sizeof url, SCHEME "%s", machine->client_address);
    if (all.active)
        service_set_etcd_url(node_service(machine->node), url);
}

static void compare_urls(void *data, const Raftkv__V1__Response *response) {
    bool *missing = data;

    *missing = response->error;
    for (size_t i = 0; !*missing && i < response->members->n_members; i++) {
        const Raftkv__V1__Member *member = response->members->members[i];

        *missing = !member->etcd_url[0] ||
                   strcmp(member->etcd_url + strlen(SCHEME), member->client_address) != 0;
    }
}

bool verifier_urls_missing(void) {
    Raftkv__V1__MembersRequest members = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    struct machine *machine = all.active ? admin_any_member() : NULL;
    bool missing = all.active;
    const struct service_caller caller = {.door = "", .reply = compare_urls, .data = &missing};

    members.stale = true;
    request.body_case = RAFTKV__V1__REQUEST__BODY_MEMBERS;
    request.members = &members;
    must(!machine ||
             !service_handle_for(node_service(machine->node), requests_copy(&request), &caller),
         "the local list of members was not returned at once");
    return missing;
}
