/* The command line of the bench programs. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bench/workload.h"

enum { BENCH_ENDPOINTS_MAX = 64, BENCH_CLIENTS_MAX = 65535 };

struct bench_options {
    const char *program;
    const char *operation; /* put, get or mixed */
    unsigned reads;        /* of 100 operations */
    char *endpoints_text;
    const char *endpoints[BENCH_ENDPOINTS_MAX];
    size_t endpoints_count;
    unsigned clients;
    unsigned pipeline; /* clients that share a connection; 0: none while connections last */
    uint64_t rate;     /* operations a second that begin; 0: as answers come */
    double seconds;
    double warmup; /* seconds, not counted */
    size_t value_size;
    uint64_t ttl_ms; /* of each put; 0: none */
    uint32_t keys;
    enum distribution distribution;
    uint64_t seed;
    bool stale;
    bool json;
    bool loaded; /* the keys to read are there already */
    bool leader; /* send everything to the leader's client address */
    bool remove; /* delete the keys at the end */
};

/*
 * Reads argv. Returns 0; -EINVAL after saying on standard error what is wrong; or 1 when help or
 * the version was asked for and shown.
 */
int bench_options_parse(struct bench_options *options, const char *program,
                        const char *default_endpoint, bool is_raftkv, int argc, char **argv);
void bench_options_deinit(struct bench_options *options);
