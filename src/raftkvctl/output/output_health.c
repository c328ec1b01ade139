#include "raftkvctl/output/output_health.h"

#include <inttypes.h>
#include <sys/param.h>
#include <time.h>

#include "backup/origin.h"
#include "base/memory.h"
#include "proto/copy.h"
#include "proto/health.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"

Raftkv__V1__Health *health_of_status(const Raftkv__V1__StatusResponse *status) {
    return status->health ? message_copy(&status->health->base) : health_judge(status, 0);
}

void health_free(Raftkv__V1__Health **health) {
    raftkv__v1__health__free_unpacked(TAKE(*health), NULL);
}

void json_add_health(struct json_object *object, const Raftkv__V1__Health *health) {
    if (!health) {
        json_add_string(object, "state", "unknown");
        return;
    }
    json_add_string(object, "state", health_state_name(health->state));
    json_add_fields(object, health, "tolerated_failures", "problems");
    if (health->n_warnings > 0)
        json_add_fields(object, health, "warnings");
}

static const char *subject_of(const Raftkv__V1__Health *health) {
    return health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNKNOWN
               ? "The health of the cluster"
               : "The cluster";
}

void output_health(const struct output *output, const Raftkv__V1__Health *health) {
    uint32_t tolerated = health->tolerated_failures;

    fprintf(output->file, "%s is %s", subject_of(health), health_state_name(health->state));
    if (health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE ||
        health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNKNOWN)
        fputs(".\n", output->file);
    else if (tolerated == 0)
        fputs(", and tolerates no failure of a voter.\n", output->file);
    else
        fprintf(output->file, ", and tolerates the failure of %" PRIu32 " voter%s.\n", tolerated,
                tolerated == 1 ? "" : "s");
    for (size_t i = 0; i < health->n_problems; i++) {
        _cleanup_free_ char *problem = text_cell(health->problems[i]);

        text_print_wrapped(output->file, output->line_width, "  %s", problem);
    }
    for (size_t i = 0; i < health->n_warnings; i++) {
        _cleanup_free_ char *warning = text_cell(health->warnings[i]);

        text_print_wrapped(output->file, output->line_width, "  %s", warning);
    }
}

char *health_sentence(const Raftkv__V1__Health *health) {
    char *sentence = xasprintf("%s is %s:", subject_of(health), health_state_name(health->state));

    for (size_t i = 0; i < health->n_problems; i++) {
        _cleanup_free_ char *start = sentence;
        _cleanup_free_ char *problem = text_cell(health->problems[i]);

        sentence = xasprintf("%s %s%c", start, problem, i + 1 < health->n_problems ? ';' : '.');
    }
    return sentence;
}

uint64_t last_backup_of_status(const Raftkv__V1__StatusResponse *status) {
    uint64_t last = status->self->last_backup;

    for (size_t i = 0; i < status->n_members; i++)
        last = MAX(last, status->members[i]->last_backup);
    return last;
}

void output_last_backup(const struct output *output, const Raftkv__V1__StatusResponse *status) {
    const uint64_t last = last_backup_of_status(status), now = (uint64_t)time(NULL);

    if (!output->terminal || output->json || status->n_members == 0)
        return;
    if (last == 0)
        fputs("No backup of this cluster is known.\n", output->file);
    else
        fprintf(output->file, "The last backup or archived point is %s old.\n",
                age_format(now - MIN(now, last)).text);
}
