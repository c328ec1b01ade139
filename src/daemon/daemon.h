/*
 * daemon: the executable raftkvd. It starts, reloads and stops one node, using its subfolders
 * host, systemd and ports. It decides nothing about requests, raft or storage. May use all
 * folders but raftkvctl and library.
 */
#pragma once

#include <stdbool.h>

#include "config/options.h"

/*
 * The exit statuses of raftkvd that are its own; 2 is wrong usage, and a wrong configuration is
 * EX_CONFIG of sysexits.h. systemd/raftkv@.service.in and raftkvd(8) name them too.
 */
enum {
    /* The cluster has removed this node: there is nothing to do for it until it is added again, so
       systemd does not restart it. */
    EXIT_STATUS_REMOVED = 3,
    /* The data directory must not be used: it is an outdated copy, or holds a second cluster. */
    EXIT_STATUS_WRONG_DIRECTORY = 4,
};

struct daemon_start {
    struct options *options; /* that were read from ... */
    const char *file;        /* ... this file, and are read again by a reload (SIGHUP) */
    option_report report;    /* of what is wrong in it then */
    const char *bus;         /* as struct bus_options has it; NULL: none */
    bool bus_required;       /* otherwise a bus that can't be reached is a warning */
};

/* What the process needs before anything else is opened: signals, malloc, the hook for a
 * failed sync. */
void daemon_prepare(void);
/* Runs the node until it is told to stop (SIGTERM, SIGINT). Returns the exit status. */
int daemon_run(const struct daemon_start *start);
