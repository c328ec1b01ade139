#include "net/peer/resume.h"

#include <openssl/sha.h>
#include <string.h>

#include "base/check.h"
#include "net/peer/links_private.h"

enum {
    PART_SIZE_MIN = 16 * 1024,
    MISSES_MAX = 4,
    KEPT_MS = 10 * 60 * 1000, /* after the link has ended, and after each offer */
    OFFER_MS = KEPT_MS / 2,   /* the margin is for data in flight */
};

struct kept_part {
    LIST_ENTRY(kept_part) entry;
    struct links *links;
    uint64_t member_id;
    struct buffer bytes;
    struct deadline expiry;
};

static void digest_of(const uint8_t *part, size_t size, uint8_t ret[static RESUME_DIGEST_SIZE]) {
    check(SHA256(part + RESUME_HEAD_SIZE, size - RESUME_HEAD_SIZE, ret));
}

static struct kept_part *find(const struct links *links, uint64_t member_id) {
    struct kept_part *kept;

    LIST_FOREACH (kept, &links->kept_parts, entry) {
        if (kept->member_id == member_id)
            return kept;
    }
    return NULL;
}

static void drop(struct kept_part *kept) {
    if (!kept)
        return;
    LIST_REMOVE(kept, entry);
    deadline_stop(&kept->expiry);
    kept->links->assembling -= kept->bytes.capacity;
    buffer_deinit(&kept->bytes);
    free(kept);
}

static void on_expiry(struct deadline *deadline) {
    drop(container_of(deadline, struct kept_part, expiry));
}

void resume_keep(struct links *links, uint64_t member_id, struct buffer *part) {
    struct kept_part *kept;

    /* Most of the memory is left to the links that are up. */
    if (part->size < PART_SIZE_MIN || links->assembling > LINKS_RECEIVE_MAX / 4)
        return;
    drop(find(links, member_id));
    kept = xmalloc(sizeof *kept);
    *kept = (struct kept_part){
        .links = links, .member_id = member_id, .bytes = *part, .expiry.passed = on_expiry};
    *part = BUFFER_NULL;
    LIST_INSERT_HEAD(&links->kept_parts, kept, entry);
    deadline_start(&links->network, &kept->expiry, KEPT_MS);
}

struct resume_offer resume_make_offer(struct links *links, uint64_t member_id) {
    struct kept_part *kept = find(links, member_id);
    struct resume_offer offer = {0};

    if (!kept)
        return offer;
    offer.size = kept->bytes.size;
    digest_of(kept->bytes.data, offer.size, offer.digest);
    deadline_start(&links->network, &kept->expiry, KEPT_MS);
    return offer;
}

struct buffer resume_take(struct links *links, uint64_t member_id,
                          const uint8_t head[static RESUME_HEAD_SIZE]) {
    struct kept_part *kept = find(links, member_id);
    struct buffer part;

    if (!kept)
        return BUFFER_NULL;
    part = kept->bytes;
    kept->bytes = BUFFER_NULL;
    drop(kept);
    memcpy(part.data, head, RESUME_HEAD_SIZE);
    return part;
}

void resume_drop_all(struct links *links) {
    struct kept_part *next;

    for (struct kept_part *kept = LIST_FIRST(&links->kept_parts); kept; kept = next) {
        next = LIST_NEXT(kept, entry);
        drop(kept);
    }
}

size_t resume_use_offer(struct resume_offer *offer, uint64_t age_ms, struct bytes message) {
    uint8_t digest[RESUME_DIGEST_SIZE];
    size_t size = offer->size;

    if (size < PART_SIZE_MIN || message.size <= size || offer->misses == MISSES_MAX ||
        age_ms > OFFER_MS)
        return 0;
    digest_of(message.data, size, digest);
    if (memcmp(digest, offer->digest, sizeof digest) != 0) {
        offer->misses++;
        return 0;
    }
    offer->size = 0;
    return size;
}
