/* The protocol version that the options of a request need. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/limits.h"
#include "proto/requests.h"
#include "proto/versions.h"

enum { NEXT = PROTOCOL_MAX + 1, LATER };

/* Replaces the product's table, and pretends that released fields are new. */
const struct request_addition request_additions[] = {
    {&raftkv__v1__request__descriptor, RAFTKV__V1__REQUEST__BODY_COMPACT, .protocol = NEXT},
    {&raftkv__v1__request__descriptor, 4, .protocol = LATER},            /* session */
    {&raftkv__v1__put_request__descriptor, 4, .protocol = PROTOCOL_MIN}, /* previous */
    {&raftkv__v1__put_request__descriptor, 5, .protocol = NEXT},         /* lease */
    {&raftkv__v1__put_request__descriptor, 8, .protocol = LATER,
     .is_translated = true}, /* ttl_ms */
    {},
};

static struct request_option assert_needs(const Raftkv__V1__Request *request, uint32_t protocol,
                                          const char *name) {
    struct request_option option = request_newest_option(request);

    assert_int_equal(option.protocol, protocol);
    assert_string_equal(option.name ? option.name : "", name);
    return option;
}

static void only_new_fields_that_are_set_count(void **) {
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__Request *request = REQUEST_OF(PUT, put, &put, .timeout_ms = 5);

    assert_needs(&(Raftkv__V1__Request)RAFTKV__V1__REQUEST__INIT, 0, "");
    put.ignore_value = put.previous = true;
    assert_needs(request, 0, "");
    put.lease = UINT64_C(1) << 32;
    assert_int_equal(assert_needs(request, NEXT, "lease").log_protocol, NEXT);
    request->session = 1;
    assert_int_equal(assert_needs(request, LATER, "session").log_protocol, LATER);
}

static void a_translated_field_needs_nothing_new_in_the_log(void **) {
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;

    put.ttl_ms = 1000;
    assert_int_equal(assert_needs(REQUEST_OF(PUT, put, &put), LATER, "ttl_ms").log_protocol, 0);
}

static void a_new_field_is_found_inside_a_transaction(void **) {
    Raftkv__V1__TransactionRequest transaction = RAFTKV__V1__TRANSACTION_REQUEST__INIT;
    Raftkv__V1__TransactionOperation first = RAFTKV__V1__TRANSACTION_OPERATION__INIT;
    Raftkv__V1__TransactionOperation second = first, *operations[] = {&first, &second};
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    const Raftkv__V1__Request *request = REQUEST_OF(TRANSACTION, transaction, &transaction);

    transaction.otherwise = operations;
    transaction.n_otherwise = 2;
    second.body_case = RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT;
    second.put = &put;
    assert_needs(request, 0, "");
    put.lease = 1;
    assert_needs(request, NEXT, "lease");
}

static void a_new_kind_of_request_is_refused_by_its_name(void **) {
    Raftkv__V1__CompactRequest compact = RAFTKV__V1__COMPACT_REQUEST__INIT;
    struct request_option option =
        assert_needs(REQUEST_OF(COMPACT, compact, &compact), NEXT, "compact");
    struct failure failure;

    assert_int_equal(option.log_protocol, 0);
    assert_int_equal(request_option_refuse(option, &failure), ERROR_UNSUPPORTED);
    assert_non_null(strstr(failure.message, "The request \"compact\""));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_new_fields_that_are_set_count),
        cmocka_unit_test(a_translated_field_needs_nothing_new_in_the_log),
        cmocka_unit_test(a_new_field_is_found_inside_a_transaction),
        cmocka_unit_test(a_new_kind_of_request_is_refused_by_its_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
