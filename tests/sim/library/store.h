/* store: the state that all members share: the log of changes, the leases and the keys of locks. */
#pragma once

#include "proto/requests.h"
#include "world.h"

#define LOCK_NAME "locks/job"
#define WATCHED_PREFIX "watched/"
#define LARGE_KEY "large" /* a get of it returns `store.large_size` bytes */

enum { CHANGES_MAX = 16384, WRITES_MAX = 4096, KEY_SIZE = 48 };

struct change {
    uint64_t revision;
    char key[KEY_SIZE];
    bool is_delete;
};

struct store {
    uint64_t revision;
    struct change changes[CHANGES_MAX];
    size_t changes_count;
    /* The value of each of the program's puts starts with a uint32_t, its index in this array. */
    bool has_written[WRITES_MAX];
    size_t large_size;
    void (*changed)(void);
    void (*expires)(uint64_t lease); /* called before an expiry takes effect */
};

extern struct store store;

/* Executes a request as the leader does, and returns the encoded response in *ret. */
void store_execute(const Raftkv__V1__Request *request, struct buffer *ret);
/* Writes this many keys with WATCHED_PREFIX in one revision, as another client would. */
void store_write_watched(unsigned count);
/* Deletes the key of this lease's lock, as an administrator would. */
void store_break_lock(uint64_t lease);

/* Appends the frame of a response to *ret. */
void frame_response(struct buffer *ret, uint64_t id, Raftkv__V1__Response *response);
void frame_error(struct buffer *ret, uint64_t id, enum error_code code);
