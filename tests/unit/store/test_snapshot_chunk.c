/* Chunks with leases and shared records, as untrusted input. */
#include "base/without_const.h"
#include "tests/support/store/state_fixture.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "backup/format/snapshot_write.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "proto/bytes.h"
#include "proto/unpack.h"

enum { INDEX = 10, RECORDS_MAX = 3 };

struct shared {
    const char *name, *data;
};

/* A chunk as its sender builds it. A record without a key or name ends the list. */
struct sent {
    struct shared shared[RECORDS_MAX];
    const char *key;
    uint64_t lease; /* of the key, which has revision 5 */
    bool last;
    uint64_t more_records, more_bytes; /* added to the true totals */
};

static ProtobufCBinaryData field(const char *text) {
    return (ProtobufCBinaryData){strlen(text), without_const(text)};
}

static void add_key(Raftkv__V1__SnapshotChunk *message, const struct sent *sent,
                    Raftkv__V1__SnapshotRecord *record) {
    if (!sent->key)
        return;
    raftkv__v1__snapshot_record__init(record);
    record->key = field(sent->key);
    record->create_revision = record->modify_revision = 5;
    record->version = 1;
    record->lease = sent->lease;
    message->n_records = 1;
    message->total_records++;
    message->total_bytes += record->key.len;
}

static void add_shared(Raftkv__V1__SnapshotChunk *message, const struct sent *sent,
                       Raftkv__V1__SharedRecord *records) {
    for (size_t i = 0; i < RECORDS_MAX && sent->shared[i].name; i++) {
        raftkv__v1__shared_record__init(&records[i]);
        records[i].name = field(sent->shared[i].name);
        records[i].data = field(sent->shared[i].data);
        message->n_shared++;
        message->total_records++;
        message->total_bytes += records[i].name.len + records[i].data.len;
    }
}

/* Reads the chunk as the next one. */
static int receive(struct snapshot_reader *reader, const struct sent *sent,
                   struct failure *failure) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    Raftkv__V1__SnapshotRecord record, *records[] = {&record};
    Raftkv__V1__SharedRecord shared[RECORDS_MAX],
        *pointers[] = {&shared[0], &shared[1], &shared[2]};
    _cleanup_(buffer_deinit) struct buffer bytes = BUFFER_NULL;
    _cleanup_free_ uint8_t *data = NULL;
    struct snapshot_chunk chunk;
    uint32_t checksum;
    size_t size;
    int r;

    message.index = INDEX;
    message.sequence = reader->chunks;
    message.last = sent->last;
    message.records = records;
    message.shared = pointers;
    message.total_records = reader->records + reader->shared_records + sent->more_records;
    message.total_bytes = reader->bytes + reader->shared_bytes + sent->more_bytes;
    add_key(&message, sent, &record);
    add_shared(&message, sent, shared);
    data = pack(&message.base, 0, &size);
    checksum = htole32(crc32c(reader->checksum, data, size));
    buffer_append(&bytes, data, size);
    buffer_append(&bytes, &checksum, sizeof checksum);
    r = snapshot_reader_decode(reader, bytes.data, bytes.size, &chunk, failure);
    if (r < 0)
        return r;
    snapshot_reader_accept(reader, &chunk);
    snapshot_chunk_deinit(&chunk);
    return 0;
}

static void assert_received(struct snapshot_reader *reader, const struct sent *sent) {
    struct failure failure = {0};

    if (receive(reader, sent, &failure) != 0)
        fail_msg("%s", failure.message);
}

static void assert_refused(struct snapshot_reader *reader, const struct sent *sent,
                           const char *reason) {
    struct failure failure = {0};

    assert_int_equal(receive(reader, sent, &failure), -EBADMSG);
    if (!strstr(failure.message, reason))
        fail_msg("%s", failure.message);
}

static void shared_records_follow_the_keys(void **state) {
    struct snapshot_reader reader;

    (void)state;
    snapshot_reader_init(&reader, INDEX);
    assert_received(&reader, &(struct sent){.key = "m", .lease = 4});
    assert_received(&reader, &(struct sent){.key = "z", .shared = {{"a", ""}, {"b", "data"}}});
    assert_refused(&reader, &(struct sent){.key = "zz"}, "A key follows");
    assert_received(&reader, &(struct sent){.shared = {{"ba", "more"}}});
    assert_int_equal(reader.records, 2);
    assert_int_equal(reader.bytes, 2);
    assert_int_equal(reader.shared_records, 3);
    assert_int_equal(reader.shared_bytes, 12);
    assert_received(&reader, &(struct sent){.last = true});
    assert_true(reader.complete);
    snapshot_reader_deinit(&reader);
}

static void what_can_not_be_is_refused(void **state) {
    _cleanup_free_ char *name = xcalloc(1, SHARED_NAME_MAX + 2);
    _cleanup_free_ char *data = xcalloc(1, SHARED_DATA_MAX + 2);
    struct snapshot_reader reader;

    (void)state;
    memset(name, 'n', SHARED_NAME_MAX + 1);
    memset(data, 'd', SHARED_DATA_MAX + 1);
    snapshot_reader_init(&reader, INDEX);
    assert_refused(&reader, &(struct sent){.key = "a", .lease = 5}, "lease");
    assert_refused(&reader, &(struct sent){.key = "a", .lease = UINT64_MAX}, "lease");
    assert_refused(&reader, &(struct sent){.shared = {{"", "data"}}}, "name is empty");
    assert_refused(&reader, &(struct sent){.shared = {{name, "data"}}},
                   "name is empty or too large");
    assert_refused(&reader, &(struct sent){.shared = {{"a", data}}}, "data is too large");
    assert_refused(&reader, &(struct sent){.shared = {{"b", ""}, {"a", ""}}}, "out of order");
    assert_refused(&reader, &(struct sent){.shared = {{"a", ""}}, .more_records = 1}, "totals");
    assert_refused(&reader, &(struct sent){.shared = {{"a", ""}}, .more_bytes = 1}, "totals");

    name[SHARED_NAME_MAX] = '\0';
    data[SHARED_DATA_MAX] = '\0';
    assert_received(&reader, &(struct sent){.shared = {{"b", ""}, {name, data}}});
    assert_refused(&reader, &(struct sent){.shared = {{"c", ""}}}, "out of order");
    assert_refused(&reader, &(struct sent){.shared = {{name, ""}}}, "out of order");
    snapshot_reader_deinit(&reader);
}

/* Writes a last chunk with these versions, and reads it. */
static int round_trip(struct snapshot_writer writer, uint64_t lease, uint64_t end,
                      uint64_t next_end, uint64_t changes_revision) {
    struct snapshot_record record = {(const uint8_t *)"a", 1, {2, 2, 1, lease, NULL, 0}, end};
    struct snapshot_changes changes = {changes_revision, 0, {record.key, 1}};
    _cleanup_(buffer_deinit) struct buffer bytes = BUFFER_NULL;
    _cleanup_(snapshot_chunk_deinit) struct snapshot_chunk chunk = {0};
    struct snapshot_reader reader;

    snapshot_write_record(&writer, &record, &bytes);
    record.end = next_end;
    snapshot_write_record(&writer, &record, &bytes);
    snapshot_write_changes(&writer, &changes, &bytes);
    snapshot_end_chunk(&writer, true, &bytes);
    snapshot_reader_init(&reader, INDEX);
    return snapshot_reader_decode(&reader, bytes.data, bytes.size, &chunk, NULL);
}

static void a_history_must_be_in_order_and_within_its_span(void **state) {
    struct snapshot_writer writer = {.index = INDEX, .history.from = 5};

    (void)state;
    assert_int_equal(round_trip(writer, 0, 5, INDEX, 5), 0);
    assert_int_equal(round_trip(writer, 0, 4, INDEX, 5), -EBADMSG);
    assert_int_equal(round_trip(writer, 0, 5, INDEX + 1, 5), -EBADMSG);
    assert_int_equal(round_trip(writer, 0, 6, 6, 5), -EBADMSG);
    assert_int_equal(round_trip(writer, 0, 5, INDEX, 4), -EBADMSG);
    writer.history.complete_from = INDEX + 1;
    assert_int_equal(round_trip(writer, 0, 5, INDEX, 5), -EBADMSG);
    writer.history = (struct snapshot_history){0};
    assert_int_equal(round_trip(writer, 0, 5, INDEX, 5), -EBADMSG);
}

static void protocol_5_allows_any_lease_id(void **state) {
    struct snapshot_writer writer = {.index = INDEX, .protocol = 5, .history.from = 5};

    (void)state;
    assert_int_equal(round_trip(writer, UINT64_MAX, 0, 5, 5), 0);
    writer.protocol = 4;
    assert_int_equal(round_trip(writer, UINT64_MAX, 0, 5, 5), -EBADMSG);
}

static void assert_encoded_as_by_protobuf(const struct snapshot_record *record) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    Raftkv__V1__SnapshotRecord item = RAFTKV__V1__SNAPSHOT_RECORD__INIT, *items[] = {&item};
    _cleanup_(buffer_deinit) struct buffer chunk = BUFFER_NULL;
    _cleanup_free_ uint8_t *expected = NULL;
    size_t size;

    item.key = bytes_field(record->key, record->key_size);
    item.value = bytes_field(record->record.value, record->record.value_size);
    item.create_revision = record->record.create_revision;
    item.modify_revision = record->record.modify_revision;
    item.version = record->record.version;
    item.lease = record->record.lease;
    item.end = record->end;
    message.records = message.old_versions = items;
    message.n_records = record->end == 0;
    message.n_old_versions = record->end != 0;
    expected = pack(&message.base, 0, &size);
    snapshot_write_record(&(struct snapshot_writer){0}, record, &chunk);
    assert_int_equal(chunk.size, size);
    assert_memory_equal(chunk.data, expected, size);
}

static void records_are_encoded_as_the_schema_says(void **state) {
    static const uint8_t key[300] = "key", value[20000] = "value";

    (void)state;
    for (size_t size = 0; size < sizeof value; size++) {
        uint64_t n = UINT64_C(1) << size % 64;

        assert_encoded_as_by_protobuf(&(struct snapshot_record){
            key, size % sizeof key, {n - 1, n, n / 2, n - 2, value, size}, size % 3 * n});
    }
}

static void shared_records_are_encoded_as_the_schema_says(void **state) {
    static const uint8_t name[300] = "name", data[20000] = "data";
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    Raftkv__V1__SharedRecord item = RAFTKV__V1__SHARED_RECORD__INIT, *items[] = {&item};

    (void)state;
    message.shared = items;
    message.n_shared = 1;
    for (size_t size = 0; size < sizeof data; size++) {
        const struct snapshot_shared record = {{name, size % sizeof name}, {data, size}};
        _cleanup_(buffer_deinit) struct buffer chunk = BUFFER_NULL;
        _cleanup_free_ uint8_t *expected = NULL;
        size_t expected_size;

        item.name = bytes_field(name, record.name.size);
        item.data = bytes_field(data, size);
        expected = pack(&message.base, 0, &expected_size);
        snapshot_write_shared(&(struct snapshot_writer){0}, &record, &chunk);
        assert_int_equal(chunk.size, expected_size);
        assert_memory_equal(chunk.data, expected, expected_size);
    }
}

static void the_fullest_chunk_is_decoded_without_copies(void **state) {
    _cleanup_(buffer_deinit) struct buffer bytes = BUFFER_NULL;
    _cleanup_(snapshot_chunk_deinit) struct snapshot_chunk chunk = {0};
    struct snapshot_writer writer = {.index = INDEX};
    const struct snapshot_reader reader = {.index = INDEX};

    (void)state;
    for (uint32_t i = 0; i < SNAPSHOT_CHUNK_RECORDS_MAX; i++) {
        const uint8_t key[] = {(uint8_t)(i >> 8), (uint8_t)i};
        const struct snapshot_record record = {key, sizeof key, {5, 5, 1, 4, key, sizeof key}, 0};

        snapshot_write_record(&writer, &record, &bytes);
    }
    snapshot_end_chunk(&writer, true, &bytes);
    assert_int_equal(snapshot_reader_decode(&reader, bytes.data, bytes.size, &chunk, NULL), 0);
    assert_int_equal(chunk.count, SNAPSHOT_CHUNK_RECORDS_MAX);
    assert_true((uintptr_t)chunk.records[0].key - (uintptr_t)bytes.data < bytes.size);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shared_records_follow_the_keys),
        cmocka_unit_test(what_can_not_be_is_refused),
        cmocka_unit_test(a_history_must_be_in_order_and_within_its_span),
        cmocka_unit_test(protocol_5_allows_any_lease_id),
        cmocka_unit_test(records_are_encoded_as_the_schema_says),
        cmocka_unit_test(shared_records_are_encoded_as_the_schema_says),
        cmocka_unit_test(the_fullest_chunk_is_decoded_without_copies),
    };

    return cmocka_run_group_tests_name("snapshot_chunk", tests, NULL, NULL);
}
