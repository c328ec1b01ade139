/* rotating: installs the stages of a rotation of the CA, and then reloads the TLS files. */
#pragma once

#include "daemon/ports/ports.h"
#include "daemon/ports/preview.h"
#include "daemon/ports/renewal.h"
#include "service/invite/rotator.h"

/* The node's part in a rotation. It is active as long as `renewal` is, and needs no cleanup once
 * the lanes are idle. */
struct rotating {
    struct rotator rotator;
    struct ports *ports;
    struct renewal *renewal;
    struct host *host;
    const char *file;     /* the path of the configuration file */
    const char *obstacle; /* why this node cannot take part, or NULL if it can */
    bool needs_socket;
    struct preview preview;

    bool job_runs;
    struct job job;
    struct buffer packed; /* the rotation to install; if empty, the job deletes an obsolete one */
    int result;           /* the last job's result, kept until it has been reported */
    struct failure failure;

    /* For the job that reads the installed files. */
    struct options options; /* a copy, because a reload changes the node's options */
    uint64_t reloads;       /* certificates->reloads when the job was submitted */
    struct certificates newer;
};

void rotating_start(struct rotating *rotating, struct ports *ports, struct renewal *renewal,
                    struct host *host, const char *file);
