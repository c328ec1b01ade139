/* arguments: the command line of raftkvd. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "cluster/cluster_ids.h"
#include "base/moment.h"

enum { EXIT_WRONG_USAGE = 2 }; /* EXIT_INVALIDARGUMENT of systemd */

enum work {
    WORK_RUN,
    WORK_CHECK_CONFIG,
    WORK_CHECK_RESTART,
    WORK_VERIFY,
    WORK_RESTORE,
    WORK_RECOVER,
    WORK_SALVAGE
};

struct arguments {
    const char *name;   /* of the node; NULL: the file of --config= says it */
    const char *config; /* NULL: /etc/raftkv/NAME.conf */
    const char *bus;    /* "system", "session" or an address; NULL: no bus */
    bool bus_required;  /* asked for with --bus= */
    char **overrides;   /* of --set=; ends with NULL. NULL if there is none, else malloc'd */
    size_t overrides_count;
    bool temporary;
    enum work work;
    int running;           /* WORK_CHECK_RESTART: the process ID of the node */
    const char *directory; /* WORK_VERIFY, WORK_SALVAGE: instead of a name and a configuration */
    const char *backup;    /* WORK_RESTORE: from this path; WORK_SALVAGE: to it */
    struct point until;    /* WORK_RESTORE */
    bool yes;              /* WORK_RECOVER: don't ask */
    uint64_t min_revision; /* WORK_RESTORE, WORK_RECOVER; 0: not given */
    bool continues_revisions; /* WORK_RESTORE */
    bool secures;             /* WORK_RESTORE */
    bool has_replaces;        /* WORK_RESTORE, WORK_RECOVER */
    struct cluster_ids replaces;
};

/*
 * Returns -1 when there is something to do with *ret, which points into argv; otherwise the exit
 * status: what had to be said (help, version, wrong usage) was said.
 */
int arguments_parse(struct arguments *ret, int argc, char **argv);
