/* scrubbing: paces the search for damaged files (store/scrub/scrub.h) on the background lane, and
 * raises and clears the alarm file-damaged. */
#pragma once

#include "cluster/host.h"
#include "store/scrub/scrub.h"

struct node;
struct statistics;

struct scrubbing {
    struct scrub *scrub;
    uint64_t interval; /* ms between passes; 0 disables the passes */
    size_t step_bytes;
    uint64_t step_at, look_at;        /* host times */
    struct scrub_status status;       /* after the last step */
    uint64_t quiet_until;             /* failed reads are not logged before this host time */
    uint64_t damaged_since, retry_at; /* host times, while the alarm is raised */

    bool under_way;
    struct job job;
    struct scrub_options options;
    bool lacks_incarnations; /* the job found that the file `runs` (incarnations.c) is missing */
};

/* Raises the alarm for damage that earlier incarnations found. node->service must already exist. */
void scrubbing_start(struct node *node, size_t step_bytes);
/* Reports that a read of the state for a client or a follower has failed. If the cause is damage,
 * the next step raises the alarm. `data` is the node. */
void scrubbing_note_failed_read(void *data, int error);
void scrubbing_tick(struct node *node);
uint64_t scrubbing_deadline(const struct node *node);
bool scrubbing_busy(const struct node *node);
void scrubbing_deinit(struct node *node);
void scrubbing_add_statistics(const struct node *node, struct statistics *statistics);
