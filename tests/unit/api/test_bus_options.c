/* Methods whose options and results are dictionaries, and their form on both sides of the bus. */
#include "tests/support/net/bus_fixture.h"

#include <string.h>

#include "base/limits.h"
#include "base/memory.h"
#include "proto/dbus/fields.h"
#include "proto/dbus/mapping.h"
#include "proto/requests.h"

#define BYTES(text) ((ProtobufCBinaryData){.data = (uint8_t *)(text), .len = sizeof(text) - 1})
#define INVALID "org.raftkv1.Error.InvalidArgument"

static void assert_bytes(ProtobufCBinaryData data, const char *expected) {
    assert_int_equal(data.len, strlen(expected));
    assert_memory_equal(data.data, expected, data.len);
}

/* ---- a node ---- */

static const Raftkv__V1__Response *put_response(Raftkv__V1__KeyValue *previous) {
    static Raftkv__V1__PutResponse put;
    static Raftkv__V1__Response response;

    raftkv__v1__put_response__init(&put);
    put.revision = 9;
    put.previous = previous;
    raftkv__v1__response__init(&response);
    response.body_case = RAFTKV__V1__RESPONSE__BODY_PUT;
    response.put = &put;
    return &response;
}

static void a_put_takes_text_or_bytes_and_a_condition(void **state) {
    _cleanup_message_ sd_bus_message *reply = NULL;
    const Raftkv__V1__PutRequest *put;

    fake.response = put_response(NULL);
    reply = call(*state, KV, "PutWithOptions", "vva{sv}", "s", "k", "ay", 2, 'v', 'w', 2, "only_if",
                 "a{sv}", 2, "version", "t", UINT64_C(5), "relation", "s", "less", "previous", "b",
                 true);
    assert_success(reply);
    put = fake.last->put;
    assert_int_equal(fake.last->body_case, RAFTKV__V1__REQUEST__BODY_PUT);
    assert_bytes(put->key, "k");
    assert_bytes(put->value, "vw");
    assert_true(put->previous);
    assert_int_equal(put->only_if->target_case, RAFTKV__V1__COMPARE__TARGET_VERSION);
    assert_int_equal(put->only_if->version, 5);
    assert_int_equal(put->only_if->relation, RAFTKV__V1__RELATION__RELATION_LESS);
}

static void the_results_are_named_and_what_is_not_there_is_left_out(void **state) {
    _cleanup_message_ sd_bus_message *without = NULL, *with = NULL;
    Raftkv__V1__KeyValue item = RAFTKV__V1__KEY_VALUE__INIT;
    const char *names[3];
    uint64_t revision;
    int created;

    fake.response = put_response(NULL);
    without = call(*state, KV, "PutWithOptions", "vva{sv}", "s", "k", "s", "v", 0);
    assert_success(without);
    assert_true(sd_bus_message_read(without, "a{sv}", 2, &names[0], "t", &revision, &names[1], "b",
                                    &created) > 0);
    assert_string_equal(names[0], "revision");
    assert_string_equal(names[1], "created");
    assert_int_equal(revision, 9);
    item.version = 3;
    fake.response = put_response(&item);
    with = call(*state, KV, "PutWithOptions", "vva{sv}", "s", "k", "s", "v", 0);
    assert_success(with);
    assert_true(sd_bus_message_read(with, "a{sv}", 3, &names[0], "t", &revision, &names[1], "b",
                                    &created, &names[2], "(ayayttt)", 0, 0, &revision, &revision,
                                    &revision) > 0);
    assert_string_equal(names[2], "previous");
    assert_int_equal(revision, 3);
}

static void a_wrong_option_is_refused_with_what_is_allowed(void **state) {
    _cleanup_message_ sd_bus_message *unknown = NULL, *type = NULL, *nested = NULL, *word = NULL,
                                     *twice = NULL, *two = NULL, *key = NULL, *none = NULL;

    unknown = call(*state, KV, "PutWithOptions", "vva{sv}", "s", "k", "s", "v", 1, "if_absent", "b",
                   true);
    assert_error(
        unknown, INVALID,
        "PutWithOptions does not accept \"if_absent\". Valid names: only_if (a{sv}), previous (b), "
        "lease (t), ignore_value (b), ignore_lease (b), ttl_ms (t), session (t), number (t), "
        "answered (t).");
    type = call(*state, KV, "ListWithOptions", "a{sv}", 1, "limit", "d", 5.0);
    assert_error(type, INVALID, "ListWithOptions takes limit (u), but it was given the type d.");
    nested = call(*state, KV, "DeleteWithOptions", "va{sv}", "s", "k", 1, "only_if", "a{sv}", 1,
                  "is", "s", "x");
    assert_error(nested, INVALID, "only_if does not accept \"is\". Valid names: ");
    assert_error(nested, INVALID, "value (s or ay)");
    word = call(*state, KV, "DeleteWithOptions", "va{sv}", "s", "k", 1, "only_if", "a{sv}", 1,
                "relation", "s", "<");
    assert_error(word, INVALID, "relation \"<\". Valid values: equal, not-equal, less, greater.");
    twice = call(*state, KV, "GetWithOptions", "va{sv}", "s", "k", 2, "stale", "b", true, "stale",
                 "b", false);
    assert_error(twice, INVALID, "GetWithOptions was given stale twice.");
    two = call(*state, KV, "DeleteWithOptions", "va{sv}", "s", "k", 1, "only_if", "a{sv}", 2,
               "exists", "b", true, "version", "t", UINT64_C(1));
    assert_error(two, INVALID, "only_if was given version together with one of its alternatives");
    key = call(*state, KV, "GetWithOptions", "va{sv}", "u", 7, 0);
    assert_error(key, INVALID, "The key of GetWithOptions must be a string or an array of bytes");
    none =
        call(*state, KV, "RenewLeases", "ata{sv}", 1, UINT64_C(7), 1, "session", "t", UINT64_C(5));
    assert_error(none, INVALID,
                 "RenewLeases does not accept \"session\". Valid names: with_ttl (b).");
    assert_int_equal(fake.handled, 0);
}

static void a_write_can_have_a_lease_and_belong_to_a_session(void **state) {
    _cleanup_message_ sd_bus_message *reply = NULL, *nested = NULL;

    fake.response = put_response(NULL);
    reply = call(*state, KV, "PutWithOptions", "vva{sv}", "s", "k", "s", "v", 4, "lease", "t",
                 UINT64_C(7), "session", "t", UINT64_C(8), "number", "t", UINT64_C(3), "answered",
                 "t", UINT64_C(2));
    assert_success(reply);
    assert_int_equal(fake.last->put->lease, 7);
    assert_int_equal(fake.last->session, 8);
    assert_int_equal(fake.last->number, 3);
    assert_int_equal(fake.last->answered, 2);
    nested = call(*state, KV, "PutWithOptions", "vva{sv}", "s", "k", "s", "v", 1, "only_if",
                  "a{sv}", 1, "session", "t", UINT64_C(8));
    assert_error(nested, INVALID, "only_if does not accept \"session\"");
}

static void leases_are_renewed_many_at_a_time(void **state) {
    struct fixture *f = *state;
    static Raftkv__V1__RenewLeasesResponse renewed = RAFTKV__V1__RENEW_LEASES_RESPONSE__INIT;
    static Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    static const uint64_t leases[LEASES_RENEWED_MAX + 1] = {5, 6};

    response.body_case = RAFTKV__V1__RESPONSE__BODY_RENEW_LEASES;
    response.renew_leases = &renewed;
    fake.response = &response;
    for (size_t count = LEASES_RENEWED_MAX; count <= LEASES_RENEWED_MAX + 1; count++) {
        _cleanup_message_ sd_bus_message *message = new_call(f->client, KV, "RenewLeases"),
                                         *reply = NULL;

        assert_true(sd_bus_message_append_array(message, 't', leases, count * sizeof *leases) >= 0);
        assert_true(sd_bus_message_append(message, "a{sv}", 0) >= 0);
        reply = call_message(f, f->client, message);
        if (count > LEASES_RENEWED_MAX) {
            assert_error(reply, INVALID, "Too many leases; the limit is 10000.");
            break;
        }
        assert_success(reply);
        assert_int_equal(fake.last->renew_leases->n_leases, count);
        assert_int_equal(fake.last->renew_leases->leases[1], 6);
    }
}

/* Clients depend on the type of an item, so newer fields are returned separately. */
static void the_lease_of_an_item_stands_beside_it(void **state) {
    _cleanup_message_ sd_bus_message *reply = NULL;
    Raftkv__V1__ListResponse list = RAFTKV__V1__LIST_RESPONSE__INIT;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__KeyValue without = RAFTKV__V1__KEY_VALUE__INIT, with = without,
                         *items[] = {&without, &with};
    const char *names[2];
    uint64_t leases[2], number;

    with.lease = 7;
    list.items = items;
    list.n_items = 2;
    response.body_case = RAFTKV__V1__RESPONSE__BODY_LIST;
    response.list = &list;
    fake.response = &response;
    reply = call(*state, KV, "ListWithOptions", "a{sv}", 0);
    assert_success(reply);
    assert_true(sd_bus_message_enter_container(reply, 'a', "{sv}") > 0);
    assert_true(sd_bus_message_read(reply, "{sv}", &names[0], "a(ayayttt)", 2, 0, 0, &number,
                                    &number, &number, 0, 0, &number, &number, &number) > 0);
    assert_true(sd_bus_message_read(reply, "{sv}", &names[1], "at", 2, &leases[0], &leases[1]) > 0);
    assert_string_equal(names[0], "items");
    assert_string_equal(names[1], "items_leases");
    assert_int_equal(leases[0], 0);
    assert_int_equal(leases[1], 7);
}

static void a_transaction_has_compares_and_operations(void **state) {
    _cleanup_message_ sd_bus_message *reply = NULL, *unknown = NULL;
    Raftkv__V1__TransactionResponse transaction = RAFTKV__V1__TRANSACTION_RESPONSE__INIT;
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    const Raftkv__V1__TransactionRequest *asked;

    response.body_case = RAFTKV__V1__RESPONSE__BODY_TRANSACTION;
    response.transaction = &transaction;
    fake.response = &response;
    reply = call(*state, KV, "Transact", "aa{sv}a(sa{sv})a{sv}", 1, 2, "key", "s", "lock", "exists",
                 "b", false, 2, "put", 2, "key", "s", "lock", "value", "s", "me", "delete", 1,
                 "range", "a{sv}", 1, "prefix", "s", "old/", 1, "otherwise", "a(sa{sv})", 1, "get",
                 1, "key", "s", "lock");
    assert_success(reply);
    asked = fake.last->transaction;
    assert_int_equal(asked->n_compares, 1);
    assert_bytes(asked->compares[0]->key, "lock");
    assert_int_equal(asked->n_operations, 2);
    assert_bytes(asked->operations[0]->put->value, "me");
    assert_bytes(asked->operations[1]->delete_->range->prefix, "old/");
    assert_int_equal(asked->n_otherwise, 1);
    assert_bytes(asked->otherwise[0]->get->key, "lock");
    unknown = call(*state, KV, "Transact", "aa{sv}a(sa{sv})a{sv}", 0, 1, "add", 0, 0);
    assert_error(unknown, INVALID,
                 "Unknown entry in operations: \"add\". Valid entries: get, list, put, delete, "
                 "transaction.");
}

static void a_long_transaction_is_refused_before_it_takes_memory(void **state) {
    struct fixture *f = *state;
    _cleanup_message_ sd_bus_message *message = new_call(f->client, KV, "Transact"), *reply = NULL;

    assert_true(sd_bus_message_open_container(message, 'a', "a{sv}") >= 0);
    for (int i = 0; i <= OPERATIONS_OF_TRANSACTION_MAX; i++)
        assert_true(sd_bus_message_append(message, "a{sv}", 0) >= 0);
    assert_true(sd_bus_message_close_container(message) >= 0);
    assert_true(sd_bus_message_append(message, "a(sa{sv})a{sv}", 0, 0) >= 0);
    reply = call_message(f, f->client, message);
    assert_error(reply, INVALID, "Too many compares; the limit is 128.");
}

/* ---- both sides ---- */

/* Gives every field of the message a value of its own. */
static void fill(ProtobufCMessage *message);

static void fill_value(const ProtobufCFieldDescriptor *field, void *value) {
    static unsigned number;

    number++;
    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        *(ProtobufCBinaryData *)value =
            (ProtobufCBinaryData){.data = xmemdup(&number, 2), .len = 2};
        break;
    case PROTOBUF_C_TYPE_MESSAGE: {
        const ProtobufCMessageDescriptor *type = field->descriptor;
        ProtobufCMessage *message = xmalloc(type->sizeof_message);

        protobuf_c_message_init(type, message);
        fill(message);
        *(ProtobufCMessage **)value = message;
        break;
    }
    case PROTOBUF_C_TYPE_STRING:
        *(char **)value = xasprintf("text %u", number);
        break;
    case PROTOBUF_C_TYPE_UINT64:
        *(uint64_t *)value = UINT64_MAX - number;
        break;
    case PROTOBUF_C_TYPE_UINT32:
        *(uint32_t *)value = number;
        break;
    default: /* a flag, or the second value of an enumeration */
        *(int *)value = 1;
    }
}

static void fill(ProtobufCMessage *message) {
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        char *value = (char *)message + field->offset,
             *count = (char *)message + field->quantifier_offset;

        /* A Member is sent as a tuple. Skip its other fields, which the tuple does not carry. */
        if (message->descriptor == &raftkv__v1__member__descriptor &&
            !names_contain(tuple_of(message->descriptor)->fields, field->name))
            continue;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            *(size_t *)count = 1;
            *(void **)value = xcalloc(1, 16);
            fill_value(field, *(void **)value);
        } else if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) {
            fill_value(field, value);
        } else if (*(int *)count == 0) {
            *(int *)count = (int)field->id;
            fill_value(field, value);
        }
    }
}

/* Allocates a message with a body of the kind `body`, and gives all fields of the body a value. */
static ProtobufCMessage *filled(const ProtobufCMessageDescriptor *type, unsigned body) {
    const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(type, body);
    ProtobufCMessage *message = xmalloc(type->sizeof_message);

    protobuf_c_message_init(type, message);
    *(unsigned *)((char *)message + field->quantifier_offset) = body;
    fill_value(field, (char *)message + field->offset);
    return message;
}

static void assert_equal_messages(const ProtobufCMessage *a, const ProtobufCMessage *b) {
    size_t size = protobuf_c_message_get_packed_size(a);
    _cleanup_free_ uint8_t *packed = xmalloc(size), *other = xmalloc(size);

    assert_int_equal(protobuf_c_message_get_packed_size(b), size);
    protobuf_c_message_pack(a, packed);
    protobuf_c_message_pack(b, other);
    assert_memory_equal(packed, other, size);
}

static bool has_name(const char *const *names, const char *name) {
    for (; *names; names++)
        if (strcmp(*names, name) == 0)
            return true;
    return false;
}

static void clear_bytes(ProtobufCBinaryData *field) {
    free(field->data);
    *field = (ProtobufCBinaryData){0};
}

/* Clears the fields that belong to other methods with the same kind of request, or that only nodes
 * send. */
static void keep_only_those_of(const struct mapped_method *method, Raftkv__V1__Request *request) {
    Raftkv__V1__DeleteRequest *delete = request->delete_;

    if (method->body == RAFTKV__V1__REQUEST__BODY_CREATE_INVITATION)
        clear_bytes(&request->create_invitation->secret_hash);
    if (method->body == RAFTKV__V1__REQUEST__BODY_INVITATIONS)
        clear_bytes(&request->invitations->secret_hash);
    if (method->body == RAFTKV__V1__REQUEST__BODY_TRANSACTION)
        request->transaction->long_lists = false; /* only for the etcd port */
    /* Early grants are for the sessions of raftkvctl, which has none over the bus. */
    if (method->body == RAFTKV__V1__REQUEST__BODY_GRANT_LEASE) {
        request->grant_lease->early = false;
        raftkv__v1__pending_grant__free_unpacked(TAKE(request->grant_lease->replaces), NULL);
    }
    if (method->body == RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE)
        request->revoke_lease->deferrable = false;
    if (method->body != RAFTKV__V1__REQUEST__BODY_DELETE)
        return;
    if (!has_name(method->arguments, "key")) {
        clear_bytes(&delete->key);
        raftkv__v1__compare__free_unpacked(TAKE(delete->only_if), NULL);
    } else {
        raftkv__v1__key_range__free_unpacked(TAKE(delete->range), NULL);
    }
}

static void all_that_tcp_asks_can_be_asked(void **state) {
    struct fixture *f = *state;

    for (const struct mapped_method *m = mapped_methods; m->name; m++) {
        if (!m->options)
            continue;

        _cleanup_message_ sd_bus_message *message = new_call(f->client, m->interface, m->name);
        Raftkv__V1__Request *request =
            (Raftkv__V1__Request *)filled(&raftkv__v1__request__descriptor, m->body);
        Raftkv__V1__Request *read = xmalloc(sizeof *read);
        struct failure failure;

        keep_only_those_of(m, request);
        if (request_kind(m->body)->flags & REQUEST_SESSION) {
            request->session = 7;
            request->number = 3;
            request->answered = 2;
        }
        assert_true(mapping_append_request(message, m, request) >= 0);
        assert_true(sd_bus_message_seal(message, 1, 0) >= 0);
        assert_true(sd_bus_message_rewind(message, true) >= 0);
        raftkv__v1__request__init(read);
        assert_int_equal(mapping_read_request(message, m, read, &failure), 0);
        assert_equal_messages(&read->base, &request->base);
        raftkv__v1__request__free_unpacked(read, NULL);
        raftkv__v1__request__free_unpacked(request, NULL);
    }
}

/* An entry of AccessResponse.revocations has only `serial` and `revoked`. */
static void trim_revocation(Raftkv__V1__UserCertificate *entry) {
    entry->invitation = entry->issued = 0;
    entry->host[0] = entry->address[0] = '\0';
}

static void all_that_tcp_answers_is_answered(void **state) {
    struct fixture *f = *state;

    for (const struct mapped_method *m = mapped_methods; m->name; m++) {
        _cleanup_message_ sd_bus_message *message = new_call(f->client, m->interface, m->name),
                                         *reply = NULL;
        Raftkv__V1__Request *request;
        Raftkv__V1__Response *response, *read;

        if (!m->options || m->body == RAFTKV__V1__REQUEST__BODY_WATCH)
            continue; /* Watch returns an object, not results */
        request = (Raftkv__V1__Request *)filled(&raftkv__v1__request__descriptor, m->body);
        response = (Raftkv__V1__Response *)filled(&raftkv__v1__response__descriptor, m->body);
        read = xmalloc(sizeof *read);
        keep_only_those_of(m, request);
        if (m->body == RAFTKV__V1__REQUEST__BODY_ACCESS)
            trim_revocation(response->access->revocations[0]);
        fake.response = response;
        assert_true(mapping_append_request(message, m, request) >= 0);
        reply = call_message(f, f->client, message);
        assert_success(reply);
        raftkv__v1__response__init(read);
        assert_int_equal(mapping_read_response(reply, m, read), 0);
        assert_equal_messages(&read->base, &response->base);
        raftkv__v1__request__free_unpacked(request, NULL);
        raftkv__v1__response__free_unpacked(response, NULL);
        raftkv__v1__response__free_unpacked(read, NULL);
    }
}

static Raftkv__V1__Response *call_with_filled_request(struct fixture *f,
                                                      const struct mapped_method *m,
                                                      Raftkv__V1__Response *response) {
    _cleanup_message_ sd_bus_message *message = new_call(f->client, m->interface, m->name),
                                     *reply = NULL;
    Raftkv__V1__Request *request =
        (Raftkv__V1__Request *)filled(&raftkv__v1__request__descriptor, m->body);
    Raftkv__V1__Response *read = xmalloc(sizeof *read);

    fake.response = response;
    assert_true(mapping_append_request(message, m, request) >= 0);
    reply = call_message(f, f->client, message);
    assert_success(reply);
    raftkv__v1__response__init(read);
    assert_true(mapping_read_response(reply, m, read) >= 0);
    assert_true(sd_bus_message_at_end(reply, true) > 0);
    raftkv__v1__request__free_unpacked(request, NULL);
    return read;
}

/* A method with a fixed signature carries only some fields of a response. The first call finds out
 * which, and the second must return those unchanged. */
static void a_client_reads_all_results_of_a_method_without_options(void **state) {
    for (const struct mapped_method *m = mapped_methods; m->name; m++) {
        Raftkv__V1__Response *all, *first, *second;

        if (m->options || m->text)
            continue;
        all = (Raftkv__V1__Response *)filled(&raftkv__v1__response__descriptor,
                                             request_kind(m->body)->answer);
        first = call_with_filled_request(*state, m, all);
        second = call_with_filled_request(*state, m, first);
        assert_equal_messages(&first->base, &second->base);
        raftkv__v1__response__free_unpacked(all, NULL);
        raftkv__v1__response__free_unpacked(first, NULL);
        raftkv__v1__response__free_unpacked(second, NULL);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_put_takes_text_or_bytes_and_a_condition),
        TEST(the_results_are_named_and_what_is_not_there_is_left_out),
        TEST(a_wrong_option_is_refused_with_what_is_allowed),
        TEST(a_write_can_have_a_lease_and_belong_to_a_session),
        TEST(leases_are_renewed_many_at_a_time),
        TEST(the_lease_of_an_item_stands_beside_it),
        TEST(a_transaction_has_compares_and_operations),
        TEST(a_long_transaction_is_refused_before_it_takes_memory),
        TEST(all_that_tcp_asks_can_be_asked),
        TEST(all_that_tcp_answers_is_answered),
        TEST(a_client_reads_all_results_of_a_method_without_options),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
