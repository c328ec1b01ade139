/*
 * A service that is starting during an update may have read the old files. Reloading it does not
 * help: systemd merges the reload into the running start, and reports success. So pull waits for
 * such services before it runs the user's command.
 *
 * Pull waits only for services that are ordered after pull's unit, or whose names appear in the
 * user's command. Without systemd, no service is found.
 */
#pragma once

#include "raftkvctl/process/process.h"

enum { STARTING_SERVICES_MAX = 64 };

struct starting_services {
    struct starting_service {
        char name[256];
        uint64_t since; /* distinguishes this start of the service from a later one */
    } list[STARTING_SERVICES_MAX];
    size_t count;
};

enum start_state { START_REPLACED, START_FINISHED, START_RUNNING };

void starting_services_find(struct starting_services *ret, char **command);
/* Waits until the services have started, `limit_ms` has passed, or a signal ends pull. A service is
 * removed from the list once its start has ended. */
void starting_services_wait(struct starting_services *services, uint64_t limit_ms,
                            struct job_background background);
/* Asks systemd whether the service is still starting (START_RUNNING) or no longer is
 * (START_FINISHED). Returns START_REPLACED if the service has been started again since
 * starting_services_find(). */
enum start_state starting_service_state(const struct starting_service *service);

/* Whether systemd is shutting the machine down. Returns false if systemd cannot be asked. */
bool system_is_shutting_down(void);
