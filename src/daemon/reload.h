/* reload: the configuration of a running node is read again. */
#pragma once

#include <stdbool.h>

#include "cluster/host.h"
#include "daemon/ports/certificates.h"
#include "config/options.h"

/*
 * Reads `file` and its drop-ins, takes over into *options what can change while the node runs, and
 * says in the journal what that is, and what waits for a restart. With anything wrong in the files
 * all stays as it is. Returns whether the files were good.
 */
bool reload_options(struct options *options, const char *file, option_report report);

/* Reads the TLS files again. Long CRLs are read on the background lane. */
struct reload_reading {
    struct job job;
    struct options options; /* a copy, for the job */
    const char *file;
    struct certificates newer; /* the caller releases it in any case */
    int result;
    struct failure failure;
};

/* done() gets reading->job, and may be called before this function returns. */
void reload_read_certificates(struct reload_reading *reading, const struct options *options,
                              const char *file, struct host *host, void (*done)(struct job *job));
/* Validates reading->newer. With anything wrong in the files, logs that and returns false. */
bool reload_accepts_certificates(struct reload_reading *reading,
                                 const struct certificates *current);
