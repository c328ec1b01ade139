/*
 * preview: finds out what a reload of the TLS files would load, without putting the files into use.
 * The work runs on the background lane. Any client can request a preview, so the result is cached
 * until the files change or the node reloads.
 */
#pragma once

#include "cluster/host.h"
#include "daemon/ports/certificates.h"

/* A preview needs no cleanup. While its job runs, only the background lane may use the fields. */
struct preview {
    struct job job;
    struct options options; /* a copy, because a reload changes the node's options */
    const char *file;       /* the path of the configuration file */

    bool is_cached; /* the results are valid for `stamps` and `reloads` */
    uint32_t stamps[SIDES];
    uint64_t reloads;

    bool can_load;
    struct crl_summary revocations; /* the summary of the CRLs, if can_load */
    bool lacks_authority_key;
};

/* Returns the job that updates the results. The caller submits it. */
struct job *preview_prepare(struct preview *preview, const struct certificates *certificates,
                            const struct options *options, const char *file,
                            void (*done)(struct job *job));
