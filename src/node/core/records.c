#include "node/core/records.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "node/core/core.h"
#include "node/core/retry.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

enum { RETRY_MS = 5000 };

/* A write of a record. It stays in node.records until it has succeeded or is no longer needed. */
struct record_write {
    struct record_write *next;
    struct job job;
    struct node *node;
    const struct node_record *record;
    struct retry retry;
    int result;
    _Alignas(uint64_t) char content[];
};

/* Returns the newest write of `record`, or NULL. The list is ordered newest first. */
static struct record_write *find_newest(const struct node *node, const struct node_record *record) {
    for (struct record_write *write = node->records; write; write = write->next)
        if (write->record == record)
            return write;
    return NULL;
}

static void discard(struct node *node, struct record_write *write) {
    struct record_write **link = &node->records;

    while (*link != write)
        link = &(*link)->next;
    *link = write->next;
    free(write);
}

static void write_work(struct job *job) {
    struct record_write *write = container_of(job, struct record_write, job);
    const struct node_record *record = write->record;
    int r;

    if (record->write)
        r = record->write(write->node, write->content);
    else
        r = store_replace_file(write->node->directory.path, record->file, write->content);
    write->result = store_space_error(r);
}

static bool is_fatal(const struct node_record *record, int result) {
    if (result >= 0 || result == -ENOSPC || record->is_optional)
        return false;
    /* A missing directory is fatal only if the caller waits for the write. Otherwise the scrub
     * reports it. */
    return result != -ENOENT || record->is_awaited;
}

static void write_done(struct job *job) {
    struct record_write *write = container_of(job, struct record_write, job);
    const struct node_record *record = write->record;
    struct node *node = write->node;
    int result = write->result;

    if (is_fatal(record, result)) {
        _cleanup_free_ char *what = xasprintf("Cannot write the file `%s`", record->file);

        discard(node, write);
        node_fatal(node, what, result);
        return;
    }
    if (result < 0 && !record->is_awaited && find_newest(node, record) == write)
        retry_later(&write->retry, node_now(node) + RETRY_MS);
    else
        discard(node, write);
    if (record->done)
        record->done(node, result >= 0);
}

static void submit(struct record_write *write) {
    struct host *host = write->node->host;

    write->job = (struct job){.run = write_work, .done = write_done};
    host->submit(host, write->record->lane, &write->job);
}

void records_write(struct node *node, const struct node_record *record, const void *content,
                   size_t size) {
    struct record_write *earlier = find_newest(node, record);
    struct record_write *write = xmalloc(sizeof *write + size);

    if (earlier && retry_waits(&earlier->retry))
        discard(node, earlier);
    *write = (struct record_write){.next = node->records, .node = node, .record = record};
    if (size > 0)
        memcpy(write->content, content, size);
    node->records = write;
    submit(write);
}

void records_write_text(struct node *node, const struct node_record *record, const char *text) {
    records_write(node, record, text, strlen(text) + 1);
}

bool records_is_writing(const struct node *node, const struct node_record *record) {
    const struct record_write *write = find_newest(node, record);

    return write && !retry_waits(&write->retry);
}

void records_tick(struct node *node) {
    for (struct record_write *write = node->records; write && !node->stopping; write = write->next)
        if (retry_begin(&write->retry, node_now(node)))
            submit(write);
}

uint64_t records_deadline(const struct node *node) {
    uint64_t earliest = UINT64_MAX;

    for (const struct record_write *write = node->records; write; write = write->next)
        earliest = MIN(earliest, retry_deadline(&write->retry));
    return node->stopping ? UINT64_MAX : earliest;
}

bool records_busy(const struct node *node) {
    for (const struct record_write *write = node->records; write; write = write->next)
        if (!retry_waits(&write->retry))
            return true;
    return false;
}

void records_deinit(struct node *node) {
    while (node->records)
        discard(node, node->records);
}
