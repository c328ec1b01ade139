/* The caller's options and callbacks for reading the keys of a backup, or for building a backup. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* All members but `temporary` may be zero. */
struct backup_context {
    const char *temporary; /* the directory for temporary files */
    struct bytes prefix;   /* only keys with this prefix are wanted */
    bool with_file_modes;  /* so are the keys that hold their modes (base/file_modes_root.h) */
    bool keys_only;        /* users, roles and the leases' lists of keys are not wanted */
    /* Gets a sentence about data that is left out, exceeds a limit, or may be missing. */
    void (*warn)(void *data, const char *sentence);
    bool *has_left_out; /* set if something that the input holds is not in the result */
    /* Reports progress in bytes. `total` is 0 if it is unknown. */
    void (*progress)(void *data, const char *phase, uint64_t done, uint64_t total);
    /* Asked after about each MiB that an export reads or writes. A result other than 0 ends it. */
    int (*may_continue)(void *data, struct failure *failure);
    void *data;
};

void backup_warn(const struct backup_context *context, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* A warning about something that the result lacks. */
#define backup_warn_of_loss(context, ...) \
    (backup_note_loss(context), backup_warn(context, __VA_ARGS__))
void backup_note_loss(const struct backup_context *context);
void backup_show_progress(const struct backup_context *context, const char *phase, uint64_t done,
                          uint64_t total);
[[nodiscard]] int backup_may_continue(const struct backup_context *context,
                                      struct failure *failure);
/* Whether the context's `prefix` and `with_file_modes` select this key. */
bool backup_wants(const struct backup_context *context, struct bytes key);

/* Returns 0 if `key` starts with `prefix`. Otherwise the result is negative if `key` sorts before
 * the keys with that prefix, and positive if it sorts after them. */
[[nodiscard]] int compare_with_prefix(struct bytes key, struct bytes prefix);
