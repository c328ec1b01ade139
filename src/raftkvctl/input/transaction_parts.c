#include "raftkvctl/input/transaction_parts.h"

#include <stdcountof.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/moment.h"
#include "raftkvctl/input/transaction_input.h"

typedef Raftkv__V1__TransactionRequest Transaction;
typedef Raftkv__V1__TransactionOperation Operation;

#define BODY(NAME, name) \
    RAFTKV__V1__TRANSACTION_OPERATION__BODY_##NAME, &raftkv__v1__##name##_request__descriptor

static const struct part_kind compare_kind = {
    .name = "if",
    .arguments = {"key"},
    .required = 1,
    .members = {"key", "relation", "exists", "value", "version", "create_revision",
                "modify_revision"},
    .usage =
        "if KEY exists, if KEY absent, or if KEY value|version|create_revision|modify_revision "
        "=|!=|<|> VALUE",
    .descriptor = &raftkv__v1__compare__descriptor,
};

static const struct part_kind operation_kinds[] = {
    {"put",
     {"key", "value"},
     2,
     {"key", "value", "previous", "lease"},
     "put KEY VALUE [--previous] [--lease=ID]",
     BODY(PUT, put)},
    {"get", {"key"}, 1, {"key", "revision"}, "get KEY [--revision=N]", BODY(GET, get)},
    {"delete",
     {"key"},
     0,
     {"key", "prefix", "from", "to", "previous"},
     "delete KEY [--previous], delete --prefix=PREFIX, or delete --from=KEY --to=KEY",
     BODY(DELETE, delete)},
    {"list",
     {"prefix"},
     0,
     {"prefix", "from", "to", "reverse", "limit", "keys_only", "count", "revision"},
     "list [PREFIX] [--from=KEY] [--to=KEY] [--reverse] [--limit=NUMBER] [--keys-only] [--count] "
     "[--revision=N]",
     BODY(LIST, list)},
};

/* ---- parts ---- */

static ProtobufCMessage *message_new(const ProtobufCMessageDescriptor *descriptor) {
    ProtobufCMessage *message = xcalloc(1, descriptor->sizeof_message);

    protobuf_c_message_init(descriptor, message);
    return message;
}

int transaction_check_parts(const Transaction *transaction, struct failure *failure) {
    if (transaction->n_compares + transaction->n_operations + transaction->n_otherwise <=
        3 * LIST_ITEMS_MAX)
        return 0;
    return failure_set(failure, ERROR_TOO_LARGE,
                       "The input has too many comparisons and operations. A transaction can have "
                       "%d comparisons, and as many operations in each branch.",
                       OPERATIONS_OF_TRANSACTION_MAX);
}

struct part transaction_add_compare(Transaction *transaction, struct place place) {
    struct part part = {&compare_kind, place, message_new(compare_kind.descriptor)};

    transaction->compares = xrealloc(transaction->compares,
                                     (transaction->n_compares + 1) * sizeof *transaction->compares);
    transaction->compares[transaction->n_compares++] = (Raftkv__V1__Compare *)part.message;
    return part;
}

int transaction_add_operation(Transaction *transaction, bool otherwise, struct place place,
                              const char *name, struct part *ret, struct failure *failure) {
    Operation ***list = otherwise ? &transaction->otherwise : &transaction->operations;
    size_t *count = otherwise ? &transaction->n_otherwise : &transaction->n_operations;
    const struct part_kind *kind = operation_kinds;
    Operation *operation;

    while (strcmp(kind->name, name) != 0)
        if (++kind == operation_kinds + countof(operation_kinds))
            return fail_at(failure, place,
                           "Unknown operation. The operations are put, get, delete and list.");
    operation = (Operation *)message_new(&raftkv__v1__transaction_operation__descriptor);
    *ret = (struct part){kind, place, message_new(kind->descriptor)};
    operation->body_case = kind->body;
    operation->get = (Raftkv__V1__GetRequest *)ret->message; /* all kinds share a union */
    *list = xrealloc(*list, (*count + 1) * sizeof **list);
    (*list)[(*count)++] = operation;
    return 0;
}

/* ---- members ---- */

static void *place_of(const struct part_field *member) {
    return (char *)member->message + member->field->offset;
}

static uint32_t *case_of(const struct part_field *member) {
    if (!(member->field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF))
        return NULL;
    return (uint32_t *)((char *)member->message + member->field->quantifier_offset);
}

static bool is_set(const struct part_field *member) {
    const uint32_t *chosen = case_of(member);

    if (chosen)
        return *chosen != 0;
    if (member->field->type == PROTOBUF_C_TYPE_UINT64)
        return *(uint64_t *)place_of(member) != 0;
    if (member->field->type == PROTOBUF_C_TYPE_UINT32)
        return *(uint32_t *)place_of(member) != 0;
    return member->field->type == PROTOBUF_C_TYPE_BYTES &&
           ((ProtobufCBinaryData *)place_of(member))->data;
}

/* Returns the range of a delete, creating it if necessary. */
static ProtobufCMessage *range_of(const struct part *part) {
    Raftkv__V1__DeleteRequest *delete = (Raftkv__V1__DeleteRequest *)part->message;

    if (!delete->range)
        delete->range = (Raftkv__V1__KeyRange *)message_new(&raftkv__v1__key_range__descriptor);
    return &delete->range->base;
}

static int fail_unknown(const struct part *part, struct place place, struct failure *failure) {
    char allowed[256] = "";

    for (const char *const *member = part->kind->members; *member; member++) {
        strcat(allowed, *member);
        if (member[1])
            strcat(allowed, member[2] ? ", " : " and ");
    }
    return fail_at(failure, place, "%s accepts only %s.",
                   part->kind == &compare_kind ? "A comparison" : part->kind->name, allowed);
}

int part_find(const struct part *part, struct place place, const char *name, struct part_field *ret,
              struct failure *failure) {
    const char *const *known = part->kind->members;
    struct part_field member = {.message = part->message};

    while (*known && strcmp(*known, name) != 0)
        known++;
    if (!*known)
        return fail_unknown(part, place, failure);
    if (part->kind->body == RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE &&
        strcmp(name, "key") != 0 && strcmp(name, "previous") != 0)
        member.message = range_of(part);
    member.field = protobuf_c_message_descriptor_get_field_by_name(
        member.message->descriptor, strcmp(name, "count") == 0 ? "count_only" : name);
    check(member.field);
    if (is_set(&member))
        return fail_at(failure, place, "Unexpected %s: %s.", name,
                       case_of(&member) ? "a comparison tests only one field"
                                        : "it can be given only once");
    *ret = member;
    return 0;
}

static void choose(const struct part_field *member) {
    uint32_t *chosen = case_of(member);

    if (chosen)
        *chosen = member->field->id;
}

void field_set_bytes(const struct part_field *member, const uint8_t *data, size_t size) {
    ProtobufCBinaryData *bytes = place_of(member);

    choose(member);
    *bytes = (ProtobufCBinaryData){.len = size, .data = xmalloc(size + 1)};
    if (size > 0)
        memcpy(bytes->data, data, size);
}

void field_set_flag(const struct part_field *member, bool value) {
    choose(member);
    *(protobuf_c_boolean *)place_of(member) = value;
}

static bool is_revision(const struct part_field *member) {
    return strcmp(member->field->name, "revision") == 0;
}

const char *member_describe_number(const struct part_field *member) {
    return is_revision(member) ? POINT_RULE : "a non-negative integer";
}

bool field_set_time(const struct part_field *member, const char *text) {
    struct point point;

    if (!is_revision(member) || !point_parse(text, time(NULL), &point) || point.time == 0)
        return false;
    *(uint64_t *)place_of(member) = REVISION_IS_TIME | (uint64_t)point.time;
    return true;
}

char *member_explain_time(const struct part_field *member, const char *text) {
    return is_revision(member) ? point_explain(text, time(NULL)) : NULL;
}

bool field_set_number(const struct part_field *member, uint64_t number) {
    if (is_revision(member) && number >= REVISION_IS_TIME)
        number = REVISION_IS_TIME - 1; /* still a future revision, but not taken for a time */
    choose(member);
    if (member->field->type == PROTOBUF_C_TYPE_UINT64)
        *(uint64_t *)place_of(member) = number;
    else if (number <= UINT32_MAX)
        *(uint32_t *)place_of(member) = (uint32_t)number;
    else
        return false;
    return true;
}

bool field_set_relation(const struct part_field *member, const char *text) {
    static const char *const relations[] = {
        [RAFTKV__V1__RELATION__RELATION_EQUAL] = "=",
        [RAFTKV__V1__RELATION__RELATION_NOT_EQUAL] = "!=",
        [RAFTKV__V1__RELATION__RELATION_LESS] = "<",
        [RAFTKV__V1__RELATION__RELATION_GREATER] = ">",
    };

    for (size_t i = 0; i < countof(relations); i++)
        if (strcmp(relations[i], text) == 0) {
            *(Raftkv__V1__Relation *)place_of(member) = (Raftkv__V1__Relation)i;
            return true;
        }
    return false;
}

/* ---- what has to be there ---- */

/* Returns why a delete is invalid, or NULL. As on the command line, an empty bound is refused: it
 * may come from an unset variable, and would delete more than intended. */
static const char *wrong_delete(const Raftkv__V1__DeleteRequest *delete) {
    const Raftkv__V1__KeyRange *range = delete->range;

    if (!delete->key.data == !range)
        return "delete requires exactly one of: key, prefix, or from with to.";
    if (!range)
        return NULL;
    if (delete->previous)
        return "previous cannot be used when deleting a range.";
    if (range->prefix.data ? range->from.data || range->to.data
                           : !range->from.data || !range->to.data)
        return "Deleting a range requires either prefix, or from with to.";
    if (range->prefix.data ? !range->prefix.len : !range->from.len || !range->to.len)
        return "delete does not accept an empty prefix, from or to.";
    return NULL;
}

static const char *wrong_compare(const Raftkv__V1__Compare *compare) {
    if (compare->target_case == RAFTKV__V1__COMPARE__TARGET__NOT_SET)
        return "A comparison requires one of exists, value, version, create_revision and "
               "modify_revision.";
    return NULL;
}

int part_finish(const struct part *part, struct failure *failure) {
    const char *wrong = NULL;

    for (size_t i = 0; i < part->kind->required; i++) {
        const char *name = part->kind->arguments[i];
        const struct part_field member = {
            part->message,
            protobuf_c_message_descriptor_get_field_by_name(part->kind->descriptor, name)};

        if (!is_set(&member))
            return fail_at(failure, part->place, "The %s is missing.", name);
    }
    if (part->kind == &compare_kind)
        wrong = wrong_compare((const Raftkv__V1__Compare *)part->message);
    else if (part->kind->body == RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE)
        wrong = wrong_delete((const Raftkv__V1__DeleteRequest *)part->message);
    return wrong ? fail_at(failure, part->place, "%s", wrong) : 0;
}
