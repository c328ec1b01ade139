/*
 * preview: finds out on the background lane what a reload of the TLS files would load. Any client
 * can ask for that, so the files are parsed again only after a change or a reload.
 */
#pragma once

#include "base/host.h"
#include "daemon/ports/certificates.h"

/* A preview needs no cleanup. While its job runs, only the background lane may use the fields. */
struct preview {
    struct job job;
    struct options options; /* a copy, since a reload changes them */
    const char *file;       /* of the configuration */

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
