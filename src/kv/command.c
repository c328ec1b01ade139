/* Commands as they stand in the raft log: proto/command.proto. */
#include "kv/command.h"

#include "base/limits.h"
#include "base/memory.h"
#include "base/varint.h"
#include "kv/mvcc/history.h"
#include "kv/kv.h"
#include "kv/mvcc/times.h"
#include "proto/bytes.h"
#include "proto/encode.h"
#include "proto/wire.h"

/* Transactions nest, so the depth needs a limit. The size of an entry bounds the rest. */
static const Raftkv__V1__Command *decode_with_any_body(struct arena *arena, const uint8_t *data, size_t size) {
    const struct unpack_limits limits = {SIZE_MAX, SIZE_MAX, SIZE_MAX, unpack_peer_limits.depth};
    const struct decode_memory memory = {arena, .borrows = true};
    ProtobufCMessage *message;
    const char *reason;

    if (unpack_into(memory, &raftkv__v1__command__descriptor, (struct bytes){data, size}, &limits,
                    &message, &reason) < 0)
        return NULL;
    return (const Raftkv__V1__Command *)message;
}

const Raftkv__V1__Command *command_decode(struct arena *arena, const uint8_t *data, size_t size) {
    const Raftkv__V1__Command *command = decode_with_any_body(arena, data, size);

    return command && command->body_case != RAFTKV__V1__COMMAND__BODY__NOT_SET ? command : NULL;
}

bool command_is_newer(struct arena *arena, const uint8_t *data, size_t size) {
    const Raftkv__V1__Command *command = decode_with_any_body(arena, data, size);

    return command && command->protocol > PROTOCOL_MAX;
}

static bool enter_first_field(struct bytes *message) {
    struct bytes rest = *message;
    uint64_t tag, size;

    return varint_take(&rest, &tag) && tag == (1 << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) &&
           varint_take(&rest, &size) && wire_take_bytes(&rest, size, message);
}

bool command_peek_key(struct bytes command, struct bytes *ret) {
    if (!enter_first_field(&command))
        return false;
    *ret = command;
    return enter_first_field(ret);
}

#define COMMAND(...)                                                                           \
    (&(Raftkv__V1__Command){.base = PROTOBUF_C_MESSAGE_INIT(&raftkv__v1__command__descriptor), \
                            __VA_ARGS__})
#define COMMAND_OF(KIND, member, body) \
    COMMAND(.body_case = RAFTKV__V1__COMMAND__BODY_##KIND, .member = (body))

static void encode(const Raftkv__V1__Command *command, uint8_t **ret_data, size_t *ret_size) {
    *ret_data = pack(&command->base, 0, ret_size);
}

/* In protobuf, concatenating messages merges them. */
static void append_fields(const Raftkv__V1__Command *command, uint8_t **data, size_t *size) {
    size_t more = encoded_size(&command->base);

    *data = xrealloc(*data, *size + more);
    encode_into(&command->base, *data + *size, more);
    *size += more;
}

void kv_encode_put(const uint8_t *key, size_t key_size, const uint8_t *value, size_t value_size,
                   uint8_t **ret_data, size_t *ret_size) {
    Raftkv__V1__PutCommand put = RAFTKV__V1__PUT_COMMAND__INIT;

    put.key = bytes_field(key, key_size);
    put.value = bytes_field(value, value_size);
    encode(COMMAND_OF(PUT, put, &put), ret_data, ret_size);
}

void kv_encode_delete(const uint8_t *key, size_t key_size, uint8_t **ret_data, size_t *ret_size) {
    Raftkv__V1__DeleteCommand delete = RAFTKV__V1__DELETE_COMMAND__INIT;

    delete.key = bytes_field(key, key_size);
    encode(COMMAND_OF(DELETE, delete_, &delete), ret_data, ret_size);
}

void kv_encode_transaction(const Raftkv__V1__TransactionRequest *transaction, uint8_t **ret_data,
                           size_t *ret_size) {
    encode(COMMAND_OF(TRANSACTION, transaction, without_const(transaction)), ret_data, ret_size);
}

void kv_encode_grant_lease(uint64_t ttl_ms, uint64_t lease, uint8_t **ret_data, size_t *ret_size) {
    Raftkv__V1__GrantLeaseCommand grant = RAFTKV__V1__GRANT_LEASE_COMMAND__INIT;

    grant.ttl_ms = ttl_ms;
    grant.lease = lease;
    encode(COMMAND_OF(GRANT_LEASE, grant_lease, &grant), ret_data, ret_size);
}

void kv_encode_generated_lease(uint64_t ttl_ms, uint64_t lease, uint8_t **ret_data,
                               size_t *ret_size) {
    Raftkv__V1__GrantLeaseCommand grant = RAFTKV__V1__GRANT_LEASE_COMMAND__INIT;

    grant.ttl_ms = ttl_ms;
    grant.lease = lease;
    grant.generated = true;
    encode(COMMAND_OF(GRANT_LEASE, grant_lease, &grant), ret_data, ret_size);
    kv_encode_rules(PROTOCOL_V8, 0, ret_data, ret_size);
}

void kv_encode_end_lease(uint64_t lease, uint64_t granted, uint8_t **ret_data, size_t *ret_size) {
    Raftkv__V1__EndLeaseCommand end = RAFTKV__V1__END_LEASE_COMMAND__INIT;

    end.lease = lease;
    end.granted = granted;
    encode(COMMAND_OF(END_LEASE, end_lease, &end), ret_data, ret_size);
}

void kv_encode_lease_checkpoint(uint64_t clock, uint64_t cluster_id,
                                const struct kv_lease_expiry *items, size_t count,
                                uint8_t **ret_data, size_t *ret_size) {
    Raftkv__V1__LeaseCheckpointCommand checkpoint = RAFTKV__V1__LEASE_CHECKPOINT_COMMAND__INIT;
    _cleanup_free_ uint64_t *lists = xmalloc(4 * count * sizeof *lists);

    checkpoint.clock = clock;
    checkpoint.cluster_id = cluster_id;
    checkpoint.n_leases = checkpoint.n_expires_at = checkpoint.n_idle_ms = checkpoint.n_granted =
        count;
    checkpoint.leases = lists;
    checkpoint.expires_at = lists + count;
    checkpoint.idle_ms = lists + 2 * count;
    checkpoint.granted = lists + 3 * count;
    for (size_t i = 0; i < count; i++) {
        checkpoint.leases[i] = items[i].lease;
        checkpoint.expires_at[i] = items[i].expires_at;
        checkpoint.idle_ms[i] = items[i].idle_ms;
        checkpoint.granted[i] = items[i].granted;
    }
    encode(COMMAND_OF(LEASE_CHECKPOINT, lease_checkpoint, &checkpoint), ret_data, ret_size);
}

void kv_encode_session(const struct kv_session_write *write, uint8_t **data, size_t *size) {
    append_fields(
        COMMAND(.session = write->session, .number = write->number, .answered = write->answered),
        data, size);
}

void kv_encode_asker(uint64_t user, uint64_t access, uint8_t **data, size_t *size) {
    append_fields(COMMAND(.user = user, .access = access), data, size);
}

void kv_encode_sharing(uint8_t **data, size_t *size) {
    append_fields(COMMAND(.shares_leases = true), data, size);
}

void kv_encode_quota(uint64_t quota, uint8_t **data, size_t *size) {
    append_fields(COMMAND(.quota = quota), data, size);
}

void kv_encode_rules(uint32_t protocol, uint32_t response_limit, uint8_t **data, size_t *size) {
    append_fields(COMMAND(.protocol = protocol, .response_limit = response_limit), data, size);
}

void kv_encode_delete_range(const Raftkv__V1__KeyRange *range, const struct kv_step *step,
                            uint8_t **ret_data, size_t *ret_size) {
    Raftkv__V1__DeleteRangeCommand delete = RAFTKV__V1__DELETE_RANGE_COMMAND__INIT;

    delete.range = without_const(range);
    delete.keys = step->keys;
    delete.bytes = step->bytes;
    encode(COMMAND_OF(DELETE_RANGE, delete_range, &delete), ret_data, ret_size);
}

void kv_encode_continue_delete(uint64_t revision, const struct kv_step *step, uint8_t **ret_data,
                               size_t *ret_size) {
    Raftkv__V1__ContinueDeleteCommand go_on = RAFTKV__V1__CONTINUE_DELETE_COMMAND__INIT;

    go_on.revision = revision;
    go_on.keys = step->keys;
    go_on.bytes = step->bytes;
    encode(COMMAND_OF(CONTINUE_DELETE, continue_delete, &go_on), ret_data, ret_size);
}

void kv_encode_whole_ranges(uint8_t **data, size_t *size) {
    append_fields(COMMAND(.whole_ranges = true), data, size);
}

void kv_encode_time(uint64_t time, bool clock_step, uint8_t **data, size_t *size) {
    append_fields(COMMAND(.time = time, .clock_step = clock_step), data, size);
}

uint64_t kv_last_time_in(const struct log_entry *entries, size_t count) {
    while (count-- > 0) {
        ARENA_ON_STACK(arena, 1024);
        const struct log_entry *entry = &entries[count];
        const Raftkv__V1__Command *command =
            entry->type == ENTRY_COMMAND ? command_decode(&arena, entry->data, entry->size) : NULL;

        if (command && command->time > 0)
            return command->time;
    }
    return 0;
}

bool kv_may_restrict_reads(const struct log_entry *entry) {
    ARENA_ON_STACK(arena, 1024);
    const Raftkv__V1__Command *command;

    if (entry->type != ENTRY_COMMAND)
        return false;
    command = command_decode(&arena, entry->data, entry->size);
    if (!command)
        return true;
    switch (command->body_case) {
    case RAFTKV__V1__COMMAND__BODY_PUT:
    case RAFTKV__V1__COMMAND__BODY_DELETE:
    case RAFTKV__V1__COMMAND__BODY_TRANSACTION:
    case RAFTKV__V1__COMMAND__BODY_GRANT_LEASE:
    case RAFTKV__V1__COMMAND__BODY_END_LEASE:
    case RAFTKV__V1__COMMAND__BODY_LEASE_CHECKPOINT:
    case RAFTKV__V1__COMMAND__BODY_DELETE_RANGE:
    case RAFTKV__V1__COMMAND__BODY_CONTINUE_DELETE:
    case RAFTKV__V1__COMMAND__BODY_COMPACT:
        return false;
    default:
        return true;
    }
}

void kv_encode_compact(const Raftkv__V1__CompactCommand *compact, uint8_t **ret_data,
                       size_t *ret_size) {
    encode(COMMAND_OF(COMPACT, compact, without_const(compact)), ret_data, ret_size);
}
