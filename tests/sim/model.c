#include "model.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/memory.h"
#include "model_deletes.h"
#include "model_history.h"
#include "model_leases.h"
#include "model_times.h"
#include "rights.h"
#include "world.h"

struct applied {
    uint64_t term, hash;
    struct changes changes;
    bool is_command, acknowledged;
};

static struct {
    struct applied *entries; /* by index; [0] is not used */
    uint64_t last;
    size_t capacity;
    uint64_t commands;
    struct {
        struct version *versions;
        size_t count, capacity;
    } keys[MODEL_KEYS_MAX];
    uint64_t *operations; /* revisions, by number */
    size_t operation_capacity;
    struct model_lease_rules lease_rules;
} model;

static const struct version absent;

/* FNV-1a by words is enough to tell what is the same. */
uint64_t model_hash(const void *data, size_t size) {
    const uint8_t *p = data;
    uint64_t hash = 0xcbf29ce484222325u ^ size;

    for (; size >= 8; size -= 8, p += 8) {
        uint64_t word;

        memcpy(&word, p, 8);
        hash = (hash ^ word) * 0x9e3779b97f4a7c15u;
        hash ^= hash >> 29;
    }
    while (size-- > 0)
        hash = (hash ^ *p++) * 0x100000001b3u;
    return hash;
}

/* ---- keys and values ---- */

size_t model_key(unsigned key, char *ret, size_t size) {
    return (size_t)snprintf(ret, size, "k%02u", key);
}

uint8_t *model_value(uint64_t operation, size_t size) {
    uint8_t *value = xmalloc(size < 24 ? 24 : size);

    memset(value, 'a' + (int)(operation % 26), size);
    memcpy(value, &operation, sizeof operation);
    return value;
}

unsigned model_key_of(const ProtobufCBinaryData *data) {
    unsigned key;
    char text[8] = {0};

    must(data->len == 3, "a key that no client wrote");
    memcpy(text, data->data, data->len);
    key = (unsigned)(10 * (text[1] - '0') + text[2] - '0');
    must(text[0] == 'k' && strspn(text + 1, "0123456789") == 2 && key < MODEL_KEYS_MAX,
         "a key that no client wrote: %s", text);
    return key;
}

static int compare_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b) {
    size_t common = a.len < b.len ? a.len : b.len;
    int order = common > 0 ? memcmp(a.data, b.data, common) : 0;

    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

uint64_t model_keys_in(ProtobufCBinaryData prefix, ProtobufCBinaryData from,
                       ProtobufCBinaryData to) {
    uint64_t keys = 0;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++) {
        char name[8];
        ProtobufCBinaryData whole = {model_key(key, name, sizeof name), (uint8_t *)name};
        ProtobufCBinaryData beginning = {whole.len < prefix.len ? whole.len : prefix.len,
                                         whole.data};

        if (compare_bytes(beginning, prefix) == 0 && compare_bytes(whole, from) >= 0 &&
            (to.len == 0 || compare_bytes(whole, to) < 0))
            keys |= (uint64_t)1 << key;
    }
    return keys;
}

uint64_t model_keys_of_delete(const Raftkv__V1__DeleteRequest *delete) {
    const Raftkv__V1__KeyRange *range = delete->range;

    return range ? model_keys_in(range->prefix, range->from, range->to)
                 : (uint64_t)1 << model_key_of(&delete->key);
}

/* ---- reading ---- */

const struct version *model_at(unsigned key, uint64_t revision) {
    size_t low = 0, high = model.keys[key].count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (model.keys[key].versions[middle].revision <= revision)
            low = middle + 1;
        else
            high = middle;
    }
    return low ? &model.keys[key].versions[low - 1] : &absent;
}

static int compare_numbers(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

int model_order(Raftkv__V1__SortTarget target, const struct version *a, const struct version *b) {
    switch (target) {
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_VERSION:
        return compare_numbers(a->version, b->version);
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_CREATE_REVISION:
        return compare_numbers(a->create_revision, b->create_revision);
    case RAFTKV__V1__SORT_TARGET__SORT_TARGET_MODIFY_REVISION:
        return compare_numbers(a->revision, b->revision);
    default:
        return compare_bytes(a->value, b->value);
    }
}

static bool holds_for(const Raftkv__V1__Compare *compare, const struct version *now) {
    int order = 0;

    switch (compare->target_case) {
    case RAFTKV__V1__COMPARE__TARGET_EXISTS:
        order = now->exists != compare->exists;
        break;
    case RAFTKV__V1__COMPARE__TARGET_CREATE_REVISION:
        order = compare_numbers(now->create_revision, compare->create_revision);
        break;
    case RAFTKV__V1__COMPARE__TARGET_MODIFY_REVISION:
        order = compare_numbers(now->exists ? now->revision : 0, compare->modify_revision);
        break;
    case RAFTKV__V1__COMPARE__TARGET_VERSION:
        order = compare_numbers(now->version, compare->version);
        break;
    case RAFTKV__V1__COMPARE__TARGET_LEASE:
        order = (int64_t)now->lease < (int64_t)compare->lease ? -1 : now->lease != compare->lease;
        break;
    case RAFTKV__V1__COMPARE__TARGET_VALUE:
        if (!now->exists)
            return false;
        order = compare_bytes(now->value, compare->value);
        break;
    default:
        must(false, "a compare that no client wrote");
    }
    switch (compare->relation) {
    case RAFTKV__V1__RELATION__RELATION_EQUAL:
        return order == 0;
    case RAFTKV__V1__RELATION__RELATION_NOT_EQUAL:
        return order != 0;
    case RAFTKV__V1__RELATION__RELATION_LESS:
        return order < 0;
    default:
        return order > 0;
    }
}

bool model_compare(const Raftkv__V1__Compare *compare, unsigned key, uint64_t revision) {
    return holds_for(compare, model_at(key, revision));
}

static bool is_absent(unsigned key, uint64_t first, uint64_t last) {
    for (uint64_t revision = first; revision <= last; revision++)
        if (model_at(key, revision)->exists)
            return false;
    return true;
}

static bool holds_for_all(const Raftkv__V1__Compare *compare, uint64_t revision) {
    const Raftkv__V1__KeyRange *range = compare->range;
    uint64_t keys = range ? model_keys_in(range->prefix, range->from, range->to)
                          : (uint64_t)1 << model_key_of(&compare->key);
    bool any = false;

    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE)
        return is_absent(model_key_of(&compare->key), compare->absent_since, revision);
    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++) {
        if (!(keys >> key & 1) || !model_at(key, revision)->exists)
            continue;
        if (!model_compare(compare, key, revision))
            return false;
        any = true;
    }
    return any || holds_for(compare, &absent);
}

size_t model_failed_compare(const Raftkv__V1__TransactionRequest *transaction, uint64_t revision) {
    size_t i = 0;

    while (i < transaction->n_compares && holds_for_all(transaction->compares[i], revision))
        i++;
    return i;
}

/* ---- applying ---- */

void model_set_lease_rules(const struct model_lease_rules *rules) {
    model.lease_rules = *rules;
}

static bool may_use_lease(uint64_t index, const Raftkv__V1__Command *command, uint64_t lease) {
    return model_lease_lives(lease) &&
           (!model.lease_rules.may_use || model.lease_rules.may_use(index, command, lease));
}

static void note_operation(uint64_t operation, uint64_t revision) {
    if (operation >= model.operation_capacity) {
        size_t capacity = (operation + 1) * 2;

        model.operations = xrealloc(model.operations, capacity * sizeof *model.operations);
        memset(model.operations + model.operation_capacity, 0,
               (capacity - model.operation_capacity) * sizeof *model.operations);
        model.operation_capacity = capacity;
    }
    must(model.operations[operation] == 0 || model.operations[operation] == revision,
         "operation %" PRIu64 " took effect twice: at %" PRIu64 " and at %" PRIu64, operation,
         model.operations[operation], revision);
    model.operations[operation] = revision;
}

static void add_version(unsigned key, const struct version *version) {
    size_t *count = &model.keys[key].count, *capacity = &model.keys[key].capacity;
    struct version **versions = &model.keys[key].versions;

    if (*count == *capacity) {
        *capacity = *capacity ? *capacity * 2 : 64;
        *versions = xrealloc(*versions, *capacity * sizeof **versions);
    }
    (*versions)[(*count)++] = *version;
}

static void put(uint64_t index, unsigned key, ProtobufCBinaryData value, uint64_t lease) {
    const struct version *before = model_at(key, index - 1);
    struct version after = {
        .revision = index,
        .exists = true,
        .create_revision = before->exists ? before->create_revision : index,
        .version = before->version + 1,
        .lease = lease,
        .value = {value.len, xmemdup(value.data, value.len)},
    };

    must(value.len >= sizeof after.operation, "a value that no client wrote");
    memcpy(&after.operation, value.data, sizeof after.operation);
    if (value.data != before->value.data) /* not ignore_value */
        note_operation(after.operation, index);
    add_version(key, &after);
    model.entries[index].changes.put |= (uint64_t)1 << key;
    if (model_deletes_remove(key))
        model.entries[index].changes.put_removed |= (uint64_t)1 << key;
}

static void delete_keys(uint64_t index, uint64_t keys) {
    struct changes *changes = &model.entries[index].changes;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        if (keys >> key & 1 && model_at(key, index - 1)->exists) {
            add_version(key, &(struct version){.revision = index});
            changes->deleted |= (uint64_t)1 << key;
        }
    changes->removed = changes->deleted;
}

static void delete_range(uint64_t index, const Raftkv__V1__DeleteRangeCommand *delete, bool whole) {
    struct changes *changes = &model.entries[index].changes;
    uint64_t keys = model_keys_in(delete->range->prefix, delete->range->from, delete->range->to);

    delete_keys(index, keys);
    changes->removed = model_deletes_begin(index, keys, changes->deleted, whole,
                                           (struct removal_limits){delete->keys, delete->bytes});
}

/* The operations that the conditions of all levels select. */
struct path {
    const Raftkv__V1__TransactionOperation *operations[MODEL_KEYS_MAX];
    size_t count;
    bool unreadable; /* a condition that is evaluated needs history that is not common */
};

static bool is_readable(uint64_t revision, uint64_t index) {
    return revision == 0 || (model_history_is_common(revision) && revision < index);
}

static void find_path(const Raftkv__V1__TransactionRequest *transaction, uint64_t revision,
                      struct path *path) {
    size_t failed = model_failed_compare(transaction, revision);
    bool holds = failed == transaction->n_compares;

    for (size_t i = 0; i < failed + !holds; i++)
        if (transaction->compares[i]->target_case == RAFTKV__V1__COMPARE__TARGET_ABSENT_SINCE)
            path->unreadable |= !is_readable(transaction->compares[i]->absent_since, revision + 1);
    for (size_t i = 0; i < (holds ? transaction->n_operations : transaction->n_otherwise); i++) {
        const Raftkv__V1__TransactionOperation *operation =
            (holds ? transaction->operations : transaction->otherwise)[i];

        check(path->count < MODEL_KEYS_MAX);
        if (operation->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION)
            find_path(operation->transaction, revision, path);
        else
            path->operations[path->count++] = operation;
    }
}

static bool can_run(const Raftkv__V1__TransactionOperation *operation, uint64_t index,
                    const Raftkv__V1__Command *command) {
    const Raftkv__V1__PutRequest *request = operation->put;

    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_GET:
        return is_readable(operation->get->revision, index);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        return is_readable(operation->list->revision, index);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        if ((request->ignore_value || request->ignore_lease) &&
            !model_at(model_key_of(&request->key), index - 1)->exists)
            return false;
        return request->lease == 0 || may_use_lease(index, command, request->lease);
    default:
        return true;
    }
}

static void run_put(uint64_t index, const Raftkv__V1__PutRequest *request) {
    unsigned key = model_key_of(&request->key);
    const struct version *before = model_at(key, index - 1);

    put(index, key, request->ignore_value ? before->value : request->value,
        request->ignore_lease ? before->lease : request->lease);
}

/* No key is changed twice, so each write finds the state before the transaction. */
static void run_transaction(uint64_t index, const Raftkv__V1__Command *command) {
    struct path path = {0};
    uint64_t deleted = 0;

    find_path(command->transaction, index - 1, &path);
    if (path.unreadable)
        return;
    for (size_t i = 0; i < path.count; i++)
        if (!can_run(path.operations[i], index, command))
            return;
    for (size_t i = 0; i < path.count; i++) {
        if (path.operations[i]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT)
            run_put(index, path.operations[i]->put);
        if (path.operations[i]->body_case == RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE)
            deleted |= model_keys_of_delete(path.operations[i]->delete_);
    }
    delete_keys(index, deleted);
}

/* Clients use unordered flows only for single puts. */
static bool exceeds_response_limit(uint64_t index, const Raftkv__V1__Command *command) {
    enum { ITEM_BYTES = 3 + 48 };
    const Raftkv__V1__TransactionRequest *transaction = command->transaction;

    return command->response_limit > 0 &&
           model_failed_compare(transaction, index - 1) == transaction->n_compares &&
           ITEM_BYTES + model_at(model_key_of(&transaction->operations[0]->put->key), index - 1)
                            ->value.len >
               command->response_limit;
}

static void end_lease(uint64_t index, uint64_t lease) {
    uint64_t keys = 0, left = model_deletes_of_lease(lease);

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        if (model_at(key, index - 1)->lease == lease)
            keys |= (uint64_t)1 << key;
    delete_keys(index, keys);
    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++)
        if (left >> key & 1 && model_deletes_remove(key))
            model.entries[index].changes.removed |= (uint64_t)1 << key;
    model_leases_end(lease, index);
    model.entries[index].changes.ended_lease = lease;
}

/* A leader's own command, which changes nothing that anyone can read. */
static void continue_delete(uint64_t index, const Raftkv__V1__ContinueDeleteCommand *command) {
    model.entries[index].changes.removed = model_deletes_continue(
        command->revision, (struct removal_limits){command->keys, command->bytes});
}

/* The scenario with a quota uses only single puts, some with a condition. */
static bool exceeds_quota(uint64_t index, const Raftkv__V1__Command *command) {
    bool is_plain = command->body_case == RAFTKV__V1__COMMAND__BODY_PUT;
    const Raftkv__V1__PutRequest *put = is_plain ? NULL : command->transaction->operations[0]->put;
    ProtobufCBinaryData name = is_plain ? command->put->key : put->key;
    uint64_t before = 0, after = name.len + (is_plain ? command->put->value : put->value).len;

    for (unsigned key = 0; key < MODEL_KEYS_MAX; key++) {
        const struct version *version = model_at(key, index - 1);
        uint64_t bytes = version->exists ? name.len + version->value.len : 0;

        before += bytes;
        after += key == model_key_of(&name) ? 0 : bytes;
    }
    return after > before && after > command->quota;
}

static void run_command(uint64_t index, const Raftkv__V1__Command *command) {
    model.entries[index].is_command = true;
    if (!model_leases_first(command))
        return;
    switch (command->body_case) {
    case RAFTKV__V1__COMMAND__BODY_GRANT_LEASE:
        if (!model_lease_lives(command->grant_lease->lease))
            model.entries[index].changes.granted_lease = command->grant_lease->lease ?: index;
        model_leases_grant(index, command->grant_lease);
        return;
    case RAFTKV__V1__COMMAND__BODY_END_LEASE:
        if (model_lease_is(command->end_lease->lease, command->end_lease->granted) &&
            may_use_lease(index, command, command->end_lease->lease))
            end_lease(index, command->end_lease->lease);
        return;
    case RAFTKV__V1__COMMAND__BODY_PUT:
        if (command->quota > 0 && exceeds_quota(index, command))
            return;
        put(index, model_key_of(&command->put->key), command->put->value, 0);
        break;
    case RAFTKV__V1__COMMAND__BODY_DELETE:
        delete_keys(index, (uint64_t)1 << model_key_of(&command->delete_->key));
        break;
    case RAFTKV__V1__COMMAND__BODY_DELETE_RANGE:
        delete_range(index, command->delete_range, command->whole_ranges);
        break;
    default:
        if (exceeds_response_limit(index, command) ||
            (command->quota > 0 && exceeds_quota(index, command)))
            return;
        run_transaction(index, command);
        break;
    }
    model.commands++;
}

void model_apply(uint64_t index, const struct log_entry *entry) {
    Raftkv__V1__Command *command;

    check(index == model.last + 1);
    if (index >= model.capacity) {
        model.capacity = model.capacity ? model.capacity * 2 : 1024;
        model.entries = xrealloc(model.entries, model.capacity * sizeof *model.entries);
    }
    model.last = index;
    model.entries[index] = (struct applied){
        .term = entry->term,
        .hash = model_hash(entry->data, entry->size) ^ entry->type,
    };
    if (entry->type != ENTRY_COMMAND) {
        model_times_apply(index, 0, false);
        return;
    }
    command = raftkv__v1__command__unpack(NULL, entry->size, entry->data);
    must(command, "entry %" PRIu64 " is not a command", index);
    model_times_apply(index, command->time, command->clock_step);
    if (command->body_case == RAFTKV__V1__COMMAND__BODY_CONTINUE_DELETE)
        continue_delete(index, command->continue_delete);
    else if (command->body_case == RAFTKV__V1__COMMAND__BODY_LEASE_CHECKPOINT)
        model_leases_checkpoint(command->lease_checkpoint);
    else if (command->body_case == RAFTKV__V1__COMMAND__BODY_COMPACT)
        model_history_compact(index, command->compact);
    else if (command->body_case != RAFTKV__V1__COMMAND__BODY_UPDATE_MEMBERS &&
             command->body_case != RAFTKV__V1__COMMAND__BODY_INVITATION &&
             rights_apply(index, command))
        run_command(index, command);
    if (model.lease_rules.applied)
        model.lease_rules.applied(index, command);
    raftkv__v1__command__free_unpacked(command, NULL);
}

/* ---- the log ---- */

uint64_t model_last(void) {
    return model.last;
}

uint64_t model_term(uint64_t index) {
    return model.entries[index].term;
}

uint64_t model_entry_hash(uint64_t index) {
    return model.entries[index].hash;
}

struct changes model_changes(uint64_t revision) {
    return model.entries[revision].changes;
}

uint64_t model_commands(void) {
    return model.commands;
}

bool model_acknowledge(uint64_t revision) {
    struct applied *entry = &model.entries[revision];

    if (revision == 0 || revision > model.last || !entry->is_command || entry->acknowledged)
        return false;
    entry->acknowledged = true;
    return true;
}

bool model_acknowledged(uint64_t revision) {
    return model.entries[revision].acknowledged;
}

uint64_t model_operation(uint64_t operation) {
    return operation < model.operation_capacity ? model.operations[operation] : 0;
}
