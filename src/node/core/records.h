/*
 * records: writes the small files of the data directory while the node runs. Writes on the same
 * lane stay in order, so a record on the log lane is durable before any later log entry is.
 *
 * If the disk is full or the directory is missing, the newest content of each record is written
 * again later. Any other error ends the process.
 */
#pragma once

#include "cluster/host.h"

struct node;

/* Describes one of the small files. Define each as a constant, because its address identifies the
 * record. */
struct node_record {
    const char *file;
    enum lane lane;
    /* Writes the file. Runs on the lane, and returns 0 or a negative errno. If this is NULL, the
     * content is written as the file's text. */
    int (*write)(struct node *node, const void *content);
    /* Runs on the loop after each attempt. May be NULL. */
    void (*done)(struct node *node, bool is_written);
    bool is_optional; /* write errors never end the process */
    bool is_awaited;  /* the caller cannot continue without this write, and retries it itself */
};

/* These two functions queue a write of the record at once, with a copy of the content. A caller
 * whose record can change while the disk hangs must check records_is_writing() first, so that
 * writes do not pile up. */
void records_write(struct node *node, const struct node_record *record, const void *content,
                   size_t size);
void records_write_text(struct node *node, const struct node_record *record, const char *text);
/* Whether a write of this record is queued or running on its lane. */
bool records_is_writing(const struct node *node, const struct node_record *record);

void records_tick(struct node *node);
uint64_t records_deadline(const struct node *node);
bool records_busy(const struct node *node);
void records_deinit(struct node *node);
