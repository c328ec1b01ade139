/*
 * converter: runs the steps of a spool (offline/export/spool.h) on a thread of its own, one at a
 * time. A conversion can take minutes, so it must not occupy one of the node's lanes.
 */
#pragma once

#include <uv.h>

#include "backup/format/backup.h"

struct converter;

enum converter_step { CONVERTER_APPEND, CONVERTER_CONVERT, CONVERTER_READ, CONVERTER_CLOSE };

/* Runs on the loop after a step. `failure` is NULL if the step has succeeded. `content` is the
 * result of CONVERTER_READ. It may start the next step, or free the converter. */
typedef void (*converter_done)(void *data, enum converter_step step, struct bytes content,
                               const struct failure *failure);

/* The arguments in the middle are those of spool_init(). Returns NULL if no thread can be started.
 */
struct converter *converter_new(uv_loop_t *loop, const char *directory, uint64_t reserve,
                                unsigned count, struct backup_header *header, converter_done done,
                                void *data);
/* Starts a step other than CONVERTER_CLOSE. Copies `content`, which is for CONVERTER_APPEND. */
void converter_start(struct converter *converter, enum converter_step step, struct bytes content);
/* Cancels any step without waiting for it. `done` is not called again. The loop stays alive until
 * the files are closed. */
struct converter *converter_free(struct converter *converter);
