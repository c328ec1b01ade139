/*
 * resume: lets a large message continue where a broken link has left it. Otherwise a message that
 * takes longer than the time between two breaks would never arrive.
 *
 * 1. The receiver keeps the part of a bulk message that has arrived when a link ends.
 * 2. Its welcome on the member's next link offers that part, by its size and digest.
 * 3. The sender's queue was lost with the link, but raft and the snapshots send their data again.
 *    If one of the next large messages begins with the offered bytes, the sender skips them.
 *
 * A repeated message may have a newer commit index or another request id. Such fields come first,
 * so the digest leaves out the message's head, which is always sent.
 */
#pragma once

#include <sys/queue.h>

#include "base/memory.h"
#include "net/network.h"

enum { RESUME_HEAD_SIZE = 256, RESUME_DIGEST_SIZE = 32 };

struct links;

struct resume_offer {
    size_t size; /* of the part, with its head; 0: nothing is offered */
    uint8_t digest[RESUME_DIGEST_SIZE];
    unsigned misses; /* the sender's count of large messages that did not match */
};

/* ---- the receiver ---- */

/* Takes over the incomplete message in *part if it is worth keeping, and drops the member's earlier
 * one. The memory stays counted in links->assembling. */
void resume_keep(struct links *links, uint64_t member_id, struct buffer *part);
struct resume_offer resume_make_offer(struct links *links, uint64_t member_id);
/* Returns the member's kept part with a new head, or BUFFER_NULL if there is none. */
struct buffer resume_take(struct links *links, uint64_t member_id,
                          const uint8_t head[static RESUME_HEAD_SIZE]);
void resume_drop_all(struct links *links);

/* ---- the sender ---- */

/* Returns how many bytes of the message the receiver has, or 0. `age_ms` is the offer's age. An
 * offer ends when it is used, and after a few misses, because each costs a digest. */
size_t resume_use_offer(struct resume_offer *offer, uint64_t age_ms, struct bytes message);
