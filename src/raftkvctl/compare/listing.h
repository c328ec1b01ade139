/*
 * Reads the rows that "list" shows, page by page and all at one revision. A row is a key that the
 * patterns select or, with --depth, a folder that holds such a key.
 *
 * The nodes know neither patterns nor folders. When a page ends inside a folder that needs no
 * further reading, the next page starts after that folder. The size of the pages adapts, so that a
 * large folder costs one small page, and many small folders share one large page.
 */
#pragma once

#include "raftkvctl/core/invocation.h"

struct listing_row {
    struct bytes name;                /* of the key, or of the folder with its final slash */
    const Raftkv__V1__KeyValue *item; /* NULL for a folder */
};

struct listing {
    /* The results of listing_next(). They are valid until its next call. */
    Response *page;
    struct listing_row *rows;
    size_t count;    /* may be 0 before the end */
    uint64_t passed; /* how many keys have been read so far */
    bool has_ended;

    struct invocation *invocation;
    struct bytes prefix;             /* the command line's, from which the depth is counted */
    Raftkv__V1__ListRequest request; /* for the next page */
    struct buffer bound;             /* its start, after a folder was skipped */
    struct buffer folder;            /* the last one that needs no further reading */
    uint32_t scale;                  /* the size of the next page, in smallest pages */
    unsigned probes;                 /* how many of the next pages have only one key instead */
};

/* Whether the command line has patterns or --depth, so that not every key is a row. */
bool listing_is_filtered(const struct arguments *arguments);

/* Starts the list that the command line selects. Returns an exit status, which is not 0 if the
 * options exceed a limit. An unfiltered list with --count has only a count in each page. */
[[nodiscard]] int listing_open(struct listing *listing, struct invocation *invocation);
/* Reads the next page. `wanted` is the number of rows that the caller still needs, or 0 for all;
 * the page may have more. Returns an exit status. */
[[nodiscard]] int listing_next(struct listing *listing, uint64_t wanted);
void listing_close(struct listing *listing);
