/*
 * The services that are starting, and may have read the previous files. systemd merges a reload
 * into a running start, so that it succeeds without any effect.
 *
 * A service counts if it is ordered after pull's unit, or if the command has its name as a word.
 * Without systemd, there is none.
 */
#pragma once

#include "client/job/job.h"

enum { STARTING_SERVICES_MAX = 64 };

struct starting_services {
    struct starting_service {
        char name[256];
        uint64_t since; /* tells this start from a later one */
    } list[STARTING_SERVICES_MAX];
    size_t count;
};

enum start_state { START_REPLACED, START_FINISHED, START_RUNNING };

void starting_services_find(struct starting_services *ret, char **command);
/* Waits for at most this long or until an ending signal, and removes the starts that have ended. */
void starting_services_wait(struct starting_services *services, uint64_t limit_ms,
                            struct job_background background);
/* START_REPLACED: the service has been started again. */
enum start_state starting_service_state(const struct starting_service *service);
