#include "service/keys/write_messages.h"

#include <inttypes.h>
#include <sys/param.h>

#include "base/escape.h"
#include "base/journal.h"

enum {
    TOKENS_MAX = 5000,
    TOKEN_MS = 10,            /* the bucket gains one token in this time */
    RESERVE_BY_KEY = 5,       /* tokens that must remain, for each recent write of the key */
    RESERVE_BY_CLIENT = 35,   /* further tokens, if that write came from the same client */
    HALF_LIFE_MS = 10 * 1000, /* the half-life of the counts of recent writes */
    REPORT_DELAY_MS = 5000,
    SHOWN_KEY_SIZE = 400, /* in a message's text; RAFTKV_KEY has the whole key */
};

/* ---- the rate limit ---- */

/* Adds bytes to a hash. Each row of the sketch takes 16 bits of the result, so the high bits are
 * mixed into the low bits. */
static uint64_t hash_more(uint64_t hash, struct bytes bytes) {
    for (size_t i = 0; i < bytes.size; i++) {
        hash = (hash ^ bytes.data[i]) * UINT64_C(0x9e3779b97f4a7c15);
        hash ^= hash >> 32;
    }
    return hash;
}

static void age_counts(struct write_messages *messages, uint64_t now) {
    uint64_t halvings = MIN(now / HALF_LIFE_MS - messages->period, CHAR_BIT);

    messages->period = now / HALF_LIFE_MS;
    for (size_t row = 0; halvings > 0 && row < SKETCH_ROWS; row++)
        for (size_t column = 0; column < SKETCH_COLUMNS; column++)
            messages->recent[row][column] >>= halvings;
}

/* Counts the hash in the sketch, and returns an estimate of its recent count before this call. */
static uint64_t count_hash(struct write_messages *messages, uint64_t hash) {
    uint64_t least = UINT8_MAX;

    for (size_t row = 0; row < SKETCH_ROWS; row++, hash >>= 16) {
        uint8_t *count = &messages->recent[row][hash % SKETCH_COLUMNS];

        least = MIN(least, *count);
        *count += *count < UINT8_MAX;
    }
    return least;
}

/* Counts a write, and returns how many tokens of the rate limit it must leave for other writes.
 * Writes are counted by key and client, and also by key alone, because many machines can keep a key
 * busy although each writes rarely. */
static uint64_t count_write(struct write_messages *messages, struct bytes key,
                            const struct write_origin *origin) {
    uint64_t hash = hash_more(key.size, key);
    uint64_t reserve = RESERVE_BY_KEY * count_hash(messages, hash);

    hash = hash_more(~hash, text_bytes(origin->user.text));
    hash = hash_more(hash, text_bytes(origin->address));
    return reserve + RESERVE_BY_CLIENT * count_hash(messages, hash);
}

static bool take_token(struct write_messages *messages, uint64_t reserve, uint64_t now) {
    messages->full_at = MAX(messages->full_at, now);
    if ((messages->full_at - now) / TOKEN_MS + reserve >= TOKENS_MAX)
        return false;
    messages->full_at += TOKEN_MS;
    return true;
}

/* ---- messages ---- */

/* Adds the field RAFTKV_KEY without journal_field(), which would truncate a long key. The caller
 * frees the result after logging. */
static char *add_key_field(struct journal_event *event, struct bytes key) {
    _cleanup_free_ char *text = text_escape(key.data, key.size);
    char *field = xasprintf("RAFTKV_KEY=%s", text);

    event->fields[event->count++] = field;
    return field;
}

static void log_change(const struct kv_change *change, const struct write_origin *origin) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_KEY_WRITTEN);
    _cleanup_free_ char *key = escape_quoted(change->key, SHOWN_KEY_SIZE);
    _cleanup_free_ char *cause = write_origin_describe(origin);
    const char *operation = change->deleted ? "delete" : "put";
    bool is_revoked = change->deleted && change->lease != 0 && origin->user.text[0];
    char *field = add_key_field(&event, change->key);

    journal_field(&event, "RAFTKV_OPERATION=%s", operation);
    journal_field(&event, "RAFTKV_INDEX=%" PRIu64, change->revision);
    journal_field(&event, "RAFTKV_USER=%s", origin->user.text);
    journal_field(&event, "RAFTKV_PEER=%s", origin->address);
    journal_field(&event, "RAFTKV_ACCOUNT=%s", origin->account);
    journal_field(&event, "RAFTKV_MEMBER=%s", origin->member);
    journal_with(LOG_NOTICE, event.fields, "Key %s: %s at revision %" PRIu64 " %s%s.", key,
                 operation, change->revision, is_revoked ? "because its lease was revoked " : "",
                 cause);
    free(field);
}

static void log_omitted_key(const struct omitted_key *omitted) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_KEY_WRITES_OMITTED);
    _cleanup_free_ char *key = escape_quoted(buffer_bytes(&omitted->key), SHOWN_KEY_SIZE);
    _cleanup_free_ char *cause = write_origin_describe(&omitted->origin);
    char *field = add_key_field(&event, buffer_bytes(&omitted->key));

    journal_field(&event, "RAFTKV_OMITTED=%" PRIu64, omitted->count);
    journal_with(LOG_NOTICE, event.fields,
                 "%" PRIu64 " %s not logged for the key %s, the last at revision %" PRIu64 " %s.",
                 omitted->count, omitted->count == 1 ? "write was" : "writes were", key,
                 omitted->revision, cause);
    free(field);
}

/* ---- omissions ---- */

/* Returns NULL if the key is new and the table is full. */
static struct omitted_key *find_or_add(struct write_messages *messages, struct bytes key) {
    struct omitted_key *omitted = messages->omitted;

    for (; omitted < messages->omitted + messages->omitted_count; omitted++)
        if (bytes_compare(buffer_bytes(&omitted->key), key) == 0)
            return omitted;
    if (messages->omitted_count == OMITTED_KEYS_MAX)
        return NULL;
    messages->omitted_count++;
    *omitted = (struct omitted_key){0};
    buffer_set(&omitted->key, key);
    return omitted;
}

void write_messages_add(struct write_messages *messages, const struct kv_change *change,
                        const struct write_origin *origin, uint64_t now) {
    struct omitted_key *omitted;

    age_counts(messages, now);
    if (take_token(messages, count_write(messages, change->key, origin), now)) {
        log_change(change, origin);
        return;
    }
    messages->report_at = messages->report_at ?: now + REPORT_DELAY_MS;
    omitted = find_or_add(messages, change->key);
    if (!omitted) {
        messages->omitted_others++;
        return;
    }
    omitted->count++;
    omitted->revision = change->revision;
    omitted->origin = *origin;
}

void write_messages_add_unknown(struct write_messages *messages, uint64_t now) {
    messages->report_at = messages->report_at ?: now + REPORT_DELAY_MS;
    messages->omitted_others++;
    messages->is_incomplete = true;
}

void write_messages_report(struct write_messages *messages) {
    struct journal_event event = JOURNAL_EVENT(MESSAGE_WRITES_OMITTED);

    for (size_t i = 0; i < messages->omitted_count; i++) {
        log_omitted_key(&messages->omitted[i]);
        buffer_deinit(&messages->omitted[i].key);
    }
    journal_field(&event, "RAFTKV_OMITTED=%" PRIu64, messages->omitted_others);
    if (messages->omitted_others > 0)
        journal_with(LOG_NOTICE, event.fields,
                     "%s%" PRIu64 " %s not logged for further keys of LogWrites=.",
                     messages->is_incomplete ? "At least " : "", messages->omitted_others,
                     messages->omitted_others == 1 ? "write was" : "writes were");
    messages->report_at = messages->omitted_others = messages->omitted_count = 0;
    messages->is_incomplete = false;
}
