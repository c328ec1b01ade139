/* Seeds for archives: each kind of change, two bases, a gap and some damage. */
#include "base/without_const.h"
#include "fuzz.h"
#include "proto/unpack.h"
#include "seeds.h"

#define FIELD(text) ((ProtobufCBinaryData){sizeof(text) - 1, without_const(text)})
#define KIND(name) RAFTKV__V1__CHANGE_KIND__CHANGE_KIND_##name
#define ADD(seed, ...) \
    buffer_append(seed, (const uint8_t[]){__VA_ARGS__}, sizeof((const uint8_t[]){__VA_ARGS__}))

/* One file with one change. */
static void add_change(struct buffer *seed, uint64_t revision, Raftkv__V1__ChangeKind kind,
                       ProtobufCBinaryData key) {
    Raftkv__V1__Change change = RAFTKV__V1__CHANGE__INIT;
    _cleanup_free_ uint8_t *data = NULL;
    size_t size;

    change.revision = change.time = revision;
    change.kind = kind;
    change.key = key;
    change.value = FIELD("\x08\x01");
    change.range_end = FIELD("x");
    change.create_revision = change.version = change.lease = 2;
    data = pack(&change.base, 0, &size);
    ADD(seed, STEP_RECORD, (uint8_t)size);
    buffer_append(seed, data, size);
    ADD(seed, STEP_CHANGES, 0, 1, 1);
}

void seeds_of_archives(void) {
    static const char name[] = "1-0000000000000007-20260301T000000Z-1-20260301T000001Z-2.changes";
    _cleanup_(buffer_deinit) struct buffer seed = BUFFER_NULL;

    ADD(&seed, STEP_BASE);
    add_change(&seed, 2, KIND(SET_RECORD), FIELD("L\0\0\0\0\0\0\0\2"));
    add_change(&seed, 3, KIND(PUT), FIELD("m"));
    add_change(&seed, 4, KIND(DELETE_RANGE), FIELD("a"));
    write_with("archive", "\3", 1, seed.data, seed.size);
    write_with("archive", "\0", 1, seed.data, seed.size);
    ADD(&seed, STEP_BASE);
    add_change(&seed, 5, KIND(DELETE), FIELD("k"));
    add_change(&seed, 6, KIND(REMOVE_RECORD), FIELD("U\0\0\0\0\0\0\0\0ann"));
    write_with("archive", "\x86", 1, seed.data, seed.size);
    ADD(&seed, STEP_DAMAGE, 2, 1, 60, STEP_RECORD, 1, '?', STEP_GAP, 4, STEP_BASE);
    write_with("archive", "\3", 1, seed.data, seed.size);
    ADD(&seed, STEP_NAME, sizeof name - 1);
    buffer_append(&seed, name, sizeof name - 1);
    write_with("archive", "\5", 1, seed.data, seed.size);
}
