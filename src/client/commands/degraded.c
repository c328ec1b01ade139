#include "client/commands/degraded.h"

#include <inttypes.h>
#include <sys/param.h>
#include <time.h>

#include "base/memory.h"
#include "client/core/session.h"

enum { POLL_MS = 50 };

/* Takes over the sentence. */
static void add(struct json_object *problems, char *sentence) {
    json_object_array_add(problems, json_object_new_string(sentence));
    free(sentence);
}

static void add_faults(struct json_object *problems, const Raftkv__V1__MemberStatus *member) {
    if (!member->answers)
        add(problems, xasprintf("%s does not answer (%s)", member->name, member->error));
    for (size_t i = 0; i < member->n_alarms; i++)
        add(problems, xasprintf("%s has the alarm %s (%s)", member->name, member->alarms[i]->name,
                                member->alarms[i]->message));
    if (member->n_alarms == 0 && member->alarm[0])
        add(problems, xasprintf("%s has the alarm %s", member->name, member->alarm));
}

/* Returns true if the problem may pass in a moment. */
static bool add_delay(struct json_object *problems, const Raftkv__V1__MemberStatus *member,
                      uint64_t target) {
    if (!member->answers)
        return false;
    if (member->applied_index < target)
        add(problems, xasprintf("%s is behind (at revision %" PRIu64 " of %" PRIu64 ")",
                                member->name, member->applied_index, target));
    else if (!member->leader[0])
        add(problems, xasprintf("%s has no contact with the leader", member->name));
    else
        return false;
    return true;
}

static uint64_t highest_commit_index(const Raftkv__V1__StatusResponse *status) {
    uint64_t highest = 0;

    for (size_t i = 0; i < status->n_members; i++)
        highest = MAX(highest, status->members[i]->commit_index);
    return highest;
}

int degraded_find(struct transport *transport, uint64_t give_up, struct json_object *problems,
                  struct failure *failure) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    uint64_t target = 0;

    body.cluster = true;
    request.body_case = RAFTKV__V1__REQUEST__BODY_STATUS;
    request.status = &body;
    for (;;) {
        _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
        int r = transport_call(transport, &request, &response, failure);
        bool delayed = false;

        if (r != 0)
            return r;
        if (response->error)
            return failure_set(failure, (enum error_code)response->error->code, "%s",
                               response->error->message);
        if (target == 0)
            target = highest_commit_index(response->status);
        for (size_t i = 0; i < response->status->n_members; i++) {
            add_faults(problems, response->status->members[i]);
            delayed |= add_delay(problems, response->status->members[i], target);
        }
        if (!delayed || transport_now() + POLL_MS >= give_up)
            return 0;
        json_object_array_del_idx(problems, 0, json_object_array_length(problems));
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
}
