/* The protocol version that the options of a request need. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/limits.h"
#include "proto/versions.h"

static void assert_needs(const Raftkv__V1__Request *request, uint32_t protocol, const char *name) {
    struct request_option option = request_newest_option(request);

    assert_int_equal(option.protocol, protocol);
    assert_string_equal(option.name ? option.name : "", name);
}

static void only_fields_that_are_set_count(void **state) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__Compare empty = RAFTKV__V1__COMPARE__INIT;

    (void)state;
    assert_needs(&request, 0, "");
    request.body_case = RAFTKV__V1__REQUEST__BODY_PUT;
    request.put = &put;
    request.timeout_ms = 5;
    assert_needs(&request, 0, "");
    put.lease = UINT64_C(1) << 32;
    assert_needs(&request, 2, "lease");
    put.previous = true;
    assert_needs(&request, 2, "previous");
    put.only_if = &empty;
    assert_needs(&request, 2, "only_if");
    request.session = 1;
    assert_needs(&request, 2, "session");
}

static void a_field_that_no_release_has_is_found_inside_a_transaction(void **state) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation first = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation second = first, *operations[] = {&first, &second};
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    ProtobufCMessageDescriptor unreleased = raftkv__v1__list_request__descriptor;

    (void)state;
    request.body_case = RAFTKV__V1__REQUEST__BODY_TRANSACTION;
    request.transaction = &transaction;
    transaction.otherwise = operations;
    transaction.n_otherwise = 2;
    second.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST;
    second.list = &list;
    list.reverse = true;
    assert_needs(&request, 0, ""); /* `reverse` is as old as transactions */
    list.base.descriptor = &unreleased;
    assert_needs(&request, PROTOCOL_MAX, "reverse");
}

static void a_new_field_of_a_released_message_needs_the_current_version(void **state) {
    (void)state;
    assert_int_equal(field_protocol(&raftkv__v1__put_request__descriptor, 2), 1);
    assert_int_equal(field_protocol(&raftkv__v1__put_request__descriptor, 3), 2);
    assert_int_equal(field_protocol(&raftkv__v1__put_request__descriptor, 999), PROTOCOL_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_fields_that_are_set_count),
        cmocka_unit_test(a_field_that_no_release_has_is_found_inside_a_transaction),
        cmocka_unit_test(a_new_field_of_a_released_message_needs_the_current_version),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
