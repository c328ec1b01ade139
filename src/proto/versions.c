#include "proto/versions.h"

#include <stdcountof.h>

#include "base/limits.h"
#include "base/memory.h"
#include "proto/requests.h"

/*
 * For each request field, the protocol version that a node must speak before the field may be sent
 * to it. A field that no row covers needs PROTOCOL_MAX. This default protects older nodes only
 * while no release speaks PROTOCOL_MAX yet. So when you add a field, either raise PROTOCOL_MAX or,
 * if older nodes may ignore the field, add a row at the end. test_releases.py checks this rule, and
 * compares the rows with the released schemas. The kinds of request are not listed here: requests.c
 * has their versions.
 */
static const struct {
    const ProtobufCMessageDescriptor *message;
    uint32_t last_number;
    uint32_t protocol;
} released[] = {
    {&raftkv__v1__request__descriptor, 3, 1},
    {&raftkv__v1__request__descriptor, 6, 2},
    {&raftkv__v1__put_request__descriptor, 2, 1},
    {&raftkv__v1__put_request__descriptor, 5, 2},
    {&raftkv__v1__get_request__descriptor, 2, 1},
    {&raftkv__v1__get_request__descriptor, 3, 2},
    {&raftkv__v1__delete_request__descriptor, 1, 1},
    {&raftkv__v1__delete_request__descriptor, 4, 2},
    {&raftkv__v1__list_request__descriptor, 7, 1},
    {&raftkv__v1__list_request__descriptor, 11, 2},
    {&raftkv__v1__status_request__descriptor, 1, 1},
    {&raftkv__v1__members_request__descriptor, 1, 1},
    {&raftkv__v1__backup_request__descriptor, 3, 1},
    {&raftkv__v1__operation_request__descriptor, 2, 1},
    {&raftkv__v1__add_voter_request__descriptor, 3, 1},
    {&raftkv__v1__remove_server_request__descriptor, 3, 1},
    {&raftkv__v1__demote_voter_request__descriptor, 3, 1},
    {&raftkv__v1__transfer_leadership_request__descriptor, 1, 1},
    {&raftkv__v1__add_nonvoter_request__descriptor, 3, 1},
    {&raftkv__v1__accept_request__descriptor, 3, 1},
    {&raftkv__v1__reject_request__descriptor, 1, 1},
    {&raftkv__v1__transaction_request__descriptor, 3, 2},
    {&raftkv__v1__watch_request__descriptor, 7, 2},
    {&raftkv__v1__unwatch_request__descriptor, 1, 2},
    {&raftkv__v1__grant_lease_request__descriptor, 1, 2},
    {&raftkv__v1__renew_leases_request__descriptor, 1, 2},
    {&raftkv__v1__revoke_lease_request__descriptor, 1, 2},
    {&raftkv__v1__leases_request__descriptor, 3, 2},
    {&raftkv__v1__set_role_request__descriptor, 1, 3},
    {&raftkv__v1__remove_role_request__descriptor, 1, 3},
    {&raftkv__v1__set_user_request__descriptor, 4, 3},
    {&raftkv__v1__remove_user_request__descriptor, 1, 3},
    {&raftkv__v1__authenticate_request__descriptor, 2, 3},
    {&raftkv__v1__compare__descriptor, 7, 2},
    {&raftkv__v1__key_range__descriptor, 3, 2},
    {&raftkv__v1__transaction_operation__descriptor, 4, 2},
    {&raftkv__v1__access_role__descriptor, 3, 3},
    {&raftkv__v1__user__descriptor, 4, 3},
    {&raftkv__v1__permission__descriptor, 3, 3},
    {&raftkv__v1__authenticate_request__descriptor, 3, 5},
    {&raftkv__v1__clients_request__descriptor, 1, 5},
    {&raftkv__v1__compact_request__descriptor, 1, 5},
    {&raftkv__v1__edit_access_request__descriptor, 5, 5},
    {&raftkv__v1__get_request__descriptor, 5, 5},
    {&raftkv__v1__grant_lease_request__descriptor, 2, 5},
    {&raftkv__v1__hash_request__descriptor, 1, 5},
    {&raftkv__v1__history_request__descriptor, 5, 5},
    {&raftkv__v1__leases_request__descriptor, 4, 5},
    {&raftkv__v1__list_request__descriptor, 19, 5},
    {&raftkv__v1__put_request__descriptor, 7, 5},
    {&raftkv__v1__record_backup_request__descriptor, 3, 5},
    {&raftkv__v1__renew_leases_request__descriptor, 2, 5},
    {&raftkv__v1__set_user_request__descriptor, 5, 5},
    {&raftkv__v1__transaction_request__descriptor, 5, 5},
    {&raftkv__v1__update_members_request__descriptor, 1, 5},
    {&raftkv__v1__usage_request__descriptor, 5, 5},
    {&raftkv__v1__watch_progress_request__descriptor, 2, 5},
    {&raftkv__v1__compare__descriptor, 9, 5},
    {&raftkv__v1__transaction_operation__descriptor, 5, 5},
    {&raftkv__v1__member_update__descriptor, 3, 5},
    {&raftkv__v1__add_invited_voter_request__descriptor, 1, 6},
    {&raftkv__v1__change_member_request__descriptor, 3, 6},
    {&raftkv__v1__change_position__descriptor, 6, 6},
    {&raftkv__v1__changes_request__descriptor, 2, 6},
    {&raftkv__v1__compare__descriptor, 10, 6},
    {&raftkv__v1__create_invitation_request__descriptor, 5, 6},
    {&raftkv__v1__invitation_proof__descriptor, 3, 6},
    {&raftkv__v1__invitations_request__descriptor, 2, 6},
    {&raftkv__v1__renew_certificate_request__descriptor, 1, 6},
    {&raftkv__v1__revision_time_request__descriptor, 3, 6},
    {&raftkv__v1__revoke_invitation_request__descriptor, 1, 6},
    {&raftkv__v1__transaction_request__descriptor, 6, 6},
    {&raftkv__v1__update_invitation_request__descriptor, 5, 6},
    {&raftkv__v1__use_invitation_request__descriptor, 4, 6},
    {&raftkv__v1__member_update__descriptor, 4, 7},
    {&raftkv__v1__rotate_authority_request__descriptor, 2, 8},
    {&raftkv__v1__rotation__descriptor, 7, 8},
    /* Since 0.7.0. Earlier nodes ignore these fields, or refuse their request. */
    {&raftkv__v1__access_request__descriptor, 3, 3},
    {&raftkv__v1__update_certificates_request__descriptor, 3, 8},
    {&raftkv__v1__use_invitation_request__descriptor, 5, 8},
    {&raftkv__v1__user__descriptor, 6, 8},
    {&raftkv__v1__user_certificate__descriptor, 6, 8},
    /* Since 0.8.0. Earlier nodes ignore these fields. */
    {&raftkv__v1__grant_lease_request__descriptor, 4, 2},
    {&raftkv__v1__pending_grant__descriptor, 2, 2},
    {&raftkv__v1__revoke_lease_request__descriptor, 2, 2},
    /* Since 0.11.0. */
    {&raftkv__v1__put_request__descriptor, 8, 9},
    /* Since 0.13.0. Earlier nodes refuse `revocations`, and give no `roles`. */
    {&raftkv__v1__update_certificates_request__descriptor, 5, 8},
};

uint32_t field_protocol(const ProtobufCMessageDescriptor *message, uint32_t number) {
    for (size_t i = 0; i < countof(released); i++)
        if (released[i].message == message && number <= released[i].last_number)
            return released[i].protocol;
    return PROTOCOL_MAX;
}

/* Whether the leader translates the field, so that it never reaches the log. */
static bool is_translated(const ProtobufCMessageDescriptor *message, uint32_t number) {
    return message == &raftkv__v1__put_request__descriptor && number == 8; /* ttl_ms */
}

static void note_option(struct request_option *newest, uint32_t protocol, const char *name,
                        bool reaches_log) {
    if (protocol > newest->protocol) {
        newest->protocol = protocol;
        newest->name = name;
    }
    if (reaches_log && protocol > newest->log_protocol)
        newest->log_protocol = protocol;
}

static bool is_default(ProtobufCType type, const void *value) {
    switch (type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        return !*(const ProtobufCMessage *const *)value;
    case PROTOBUF_C_TYPE_STRING:
        return !*(const char *const *)value || !**(const char *const *)value;
    case PROTOBUF_C_TYPE_BYTES:
        return ((const ProtobufCBinaryData *)value)->len == 0;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return *(const uint64_t *)value == 0;
    default:
        return *(const uint32_t *)value == 0;
    }
}

/* How many values of the field are encoded. */
static size_t count_values(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field) {
    const void *quantifier = (const char *)message + field->quantifier_offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *)quantifier;
    if (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        return *(const uint32_t *)quantifier == field->id;
    return !is_default(field->type, (const char *)message + field->offset);
}

static void visit_message(const ProtobufCMessage *message, struct request_option *newest);

static void visit_field(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                        struct request_option *newest) {
    const void *values = (const char *)message + field->offset;
    size_t count = count_values(message, field);

    if (count == 0)
        return;
    note_option(newest, field_protocol(message->descriptor, field->id), field->name,
                !is_translated(message->descriptor, field->id));
    if (field->type != PROTOBUF_C_TYPE_MESSAGE)
        return;
    if (field->label == PROTOBUF_C_LABEL_REPEATED)
        values = *(const void *const *)values;
    for (size_t i = 0; i < count; i++)
        visit_message(((const ProtobufCMessage *const *)values)[i], newest);
}

static void visit_message(const ProtobufCMessage *message, struct request_option *newest) {
    for (size_t i = 0; message && i < message->descriptor->n_fields; i++)
        visit_field(message, &message->descriptor->fields[i], newest);
}

struct request_option request_newest_option(const Raftkv__V1__Request *request) {
    const ProtobufCFieldDescriptor *field = raftkv__v1__request__descriptor.fields;
    const struct request_kind *kind = request_kind(request->body_case);
    struct request_option newest = {0};

    if (!kind)
        return newest;
    newest.protocol = kind->protocol;
    /* The fields that all requests share come before the bodies, which are one union. */
    for (; !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF); field++)
        visit_field(&request->base, field, &newest);
    visit_message(request_body(request), &newest);
    return newest.name ? newest : (struct request_option){0};
}

int request_option_refuse(struct request_option option, struct failure *failure) {
    return failure_set(failure, ERROR_UNSUPPORTED,
                       "The option \"%s\" is not supported by a member that runs an older version "
                       "of raftkv. Nothing was changed. Upgrade all members, then try again.",
                       option.name);
}
