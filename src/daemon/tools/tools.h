/*
 * tools: raftkvd --verify, --restore=, --recover and --salvage=. It opens files, asks for
 * confirmation and prints; src/offline does the work. May use base, store, offline, backup
 * and tls.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "cluster/cluster_ids.h"
#include "base/moment.h"

struct tool_options {
    const char *name, *data_directory, *advertise_peers, *advertise_clients;
    const char *signing_directory; /* may be empty */
    const char *backup;    /* the file or archive to restore from, or the file to salvage to */
    struct point until;    /* of that archive */
    bool yes;              /* recover without asking */
    bool initial_cluster;  /* InitialCluster= is set */
    uint64_t min_revision; /* for a restore or a recovery; 0: not given */
    bool continues_revisions; /* for a restore */
    bool secures;             /* for a restore: --access-control */
    const struct cluster_ids *replaces; /* for a restore or a recovery; NULL: not given */
};

/* Each prints results on stdout and errors on stderr, and returns the exit status. */
int tools_verify(const struct tool_options *options);
int tools_restore(const struct tool_options *options);
int tools_recover(const struct tool_options *options);
int tools_salvage(const struct tool_options *options);
