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
/* Waits until the services have started, `limit_ms` has passed, or a signal ends pull. Removes the
 * services whose starts have ended from the list. */
void starting_services_wait(struct starting_services *services, uint64_t limit_ms,
                            struct job_background background);
/* Returns what has become of the start. START_REPLACED means that a later start has replaced it. */
enum start_state starting_service_state(const struct starting_service *service);
