/* Every limit of a request, and what its error says. */
#include <stdio.h>
#include <string.h>

#include "service/core/validate.h"
#include "service/feature_list.h"
#include "tests/support/worlds/service_world.h"

static uint8_t long_bytes[VALUE_SIZE_MAX + 1];

static ProtobufCBinaryData of_size(size_t size) {
    return (ProtobufCBinaryData){size, long_bytes};
}

static void keys_have_1_to_4096_bytes(void **state) {
    static const struct {
        size_t size;
        int code;
    } sizes[] = {{0, ERROR_INVALID_ARGUMENT}, {1, 0}, {4096, 0}, {4097, ERROR_TOO_LARGE}};
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;
    Raftkv__V1__DeleteRequest delete = RAFTKV__V1__DELETE_REQUEST__INIT;

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        put.key = get.key = delete.key = of_size(sizes[i].size);
        assert_verdict(RAFTKV__V1__REQUEST__BODY_PUT, &put, sizes[i].code, "1 to 4096 bytes");
        assert_verdict(RAFTKV__V1__REQUEST__BODY_GET, &get, sizes[i].code, "1 to 4096 bytes");
        assert_verdict(RAFTKV__V1__REQUEST__BODY_DELETE, &delete, sizes[i].code, "1 to 4096 bytes");
    }
}

static void values_have_at_most_4_mib(void **state) {
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;

    (void)state;
    put.key = of_size(1);
    put.value = of_size(0);
    assert_verdict(RAFTKV__V1__REQUEST__BODY_PUT, &put, 0, "");
    put.value = of_size(VALUE_SIZE_MAX);
    assert_verdict(RAFTKV__V1__REQUEST__BODY_PUT, &put, 0, "");
    put.value = of_size(VALUE_SIZE_MAX + 1);
    assert_verdict(RAFTKV__V1__REQUEST__BODY_PUT, &put, ERROR_TOO_LARGE, "limit is 4194304 bytes");
}

static void lists_keep_within_their_limits(void **state) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;

    (void)state;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LIST, &list, 0, "");
    list.limit = 10000;
    list.max_bytes = LIST_BYTES_MAX;
    list.prefix = of_size(4096);
    list.from = of_size(4096);
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LIST, &list, 0, "");
    list.limit = 10001;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LIST, &list, ERROR_INVALID_ARGUMENT,
                   "limit is 10000 (0 means 1000)");
    list.limit = 0;
    list.max_bytes = LIST_BYTES_MAX + 1;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LIST, &list, ERROR_INVALID_ARGUMENT,
                   "limit is 4194304 (0 means 1048576)");
    list.max_bytes = 0;
    list.prefix = of_size(4097);
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LIST, &list, ERROR_TOO_LARGE, "prefix");
    list.prefix = of_size(0);
    list.from = of_size(4097);
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LIST, &list, ERROR_TOO_LARGE, "start of the range");
}

static void names_are_words(void **state) {
    char empty[] = "", dot[] = "a.", dash[] = "-a", good[] = "1_Node-a.b", wild[300];
    char *bad[] = {empty, dot, dash, wild};
    Raftkv__V1__RemoveServerRequest removal;
    Raftkv__V1__DemoteVoterRequest demotion;
    Raftkv__V1__TransferLeadershipRequest transfer;

    (void)state;
    memset(wild, 0xc3, sizeof wild - 1);
    wild[sizeof wild - 1] = 0;
    raftkv__v1__remove_server_request__init(&removal);
    raftkv__v1__demote_voter_request__init(&demotion);
    raftkv__v1__transfer_leadership_request__init(&transfer);
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        removal.name = demotion.name = transfer.name = bad[i];
        assert_verdict(RAFTKV__V1__REQUEST__BODY_REMOVE_SERVER, &removal, ERROR_INVALID_ARGUMENT,
                       "1 to 63 letters");
        assert_verdict(RAFTKV__V1__REQUEST__BODY_DEMOTE_VOTER, &demotion, ERROR_INVALID_ARGUMENT,
                       "1 to 63 letters");
        /* An empty one means any voter here. */
        assert_verdict(RAFTKV__V1__REQUEST__BODY_TRANSFER_LEADERSHIP, &transfer,
                       i == 0 ? 0 : ERROR_INVALID_ARGUMENT, "1 to 63 letters");
    }
    removal.name = demotion.name = transfer.name = good;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_REMOVE_SERVER, &removal, 0, "");
    assert_verdict(RAFTKV__V1__REQUEST__BODY_DEMOTE_VOTER, &demotion, 0, "");
    assert_verdict(RAFTKV__V1__REQUEST__BODY_TRANSFER_LEADERSHIP, &transfer, 0, "");
}

static void peer_addresses_can_be_dialled(void **state) {
    static char good[][32] = {"host:4712", "10.0.0.1:1", "[::1]:65535"};
    static char bad[][32] = {"", "host", "host:0", "host:65536", ":4712", "[::1:4712"};
    static char wildcards[][32] = {"0.0.0.0:4712", "[::]:4712"};
    char name[] = "nodeB", bad_name[] = "node B";
    Raftkv__V1__AddVoterRequest add;
    Raftkv__V1__AddNonvoterRequest standby;

    (void)state;
    raftkv__v1__add_voter_request__init(&add);
    raftkv__v1__add_nonvoter_request__init(&standby);
    add.name = standby.name = name;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        add.peer_address = good[i];
        assert_verdict(RAFTKV__V1__REQUEST__BODY_ADD_VOTER, &add, 0, "");
        standby.peer_address = good[i];
        assert_verdict(RAFTKV__V1__REQUEST__BODY_ADD_NONVOTER, &standby, 0, "");
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        add.peer_address = bad[i];
        assert_verdict(RAFTKV__V1__REQUEST__BODY_ADD_VOTER, &add, ERROR_INVALID_ARGUMENT,
                       "HOST:PORT");
    }
    for (size_t i = 0; i < sizeof wildcards / sizeof wildcards[0]; i++) {
        add.peer_address = wildcards[i];
        assert_verdict(RAFTKV__V1__REQUEST__BODY_ADD_VOTER, &add, ERROR_INVALID_ARGUMENT,
                       "wildcard");
        standby.peer_address = wildcards[i];
        assert_verdict(RAFTKV__V1__REQUEST__BODY_ADD_NONVOTER, &standby, ERROR_INVALID_ARGUMENT,
                       "wildcard");
    }
    add.peer_address = good[0];
    add.name = bad_name;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_ADD_VOTER, &add, ERROR_INVALID_ARGUMENT,
                   "'node B' is not");
}

static void timeouts_are_at_most_an_hour(void **state) {
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;
    struct failure failure;

    (void)state;
    request.body_case = RAFTKV__V1__REQUEST__BODY_STATUS;
    request.status = &status;
    request.timeout_ms = 3600000;
    assert_int_equal(validate_request(features_find_handler(request.body_case), &request, &failure),
                     0);
    request.timeout_ms = 3600001;
    assert_int_equal(validate_request(features_find_handler(request.body_case), &request, &failure),
                     ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(failure.message, "limit is 3600000 ms"));
}

static void leases_keep_within_their_limits(void **state) {
    static const struct {
        uint64_t ttl_ms;
        int code;
    } times[] = {{0, ERROR_INVALID_ARGUMENT},
                 {999, ERROR_INVALID_ARGUMENT},
                 {1000, 0},
                 {LEASE_TTL_MAX_MS, 0},
                 {LEASE_TTL_MAX_MS + 1, ERROR_INVALID_ARGUMENT}};
    static uint64_t ids[LEASES_RENEWED_MAX + 1];
    Raftkv__V1__GrantLeaseRequest grant = RAFTKV__V1__GRANT_LEASE_REQUEST__INIT;
    Raftkv__V1__RenewLeasesRequest renew = RAFTKV__V1__RENEW_LEASES_REQUEST__INIT;
    Raftkv__V1__RevokeLeaseRequest revoke = RAFTKV__V1__REVOKE_LEASE_REQUEST__INIT;
    Raftkv__V1__LeasesRequest leases = RAFTKV__V1__LEASES_REQUEST__INIT;

    (void)state;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        grant.ttl_ms = times[i].ttl_ms;
        assert_verdict(RAFTKV__V1__REQUEST__BODY_GRANT_LEASE, &grant, times[i].code,
                       "9000000000000 ms");
    }
    renew.leases = ids;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_RENEW_LEASES, &renew, ERROR_INVALID_ARGUMENT,
                   "1 to 10000");
    renew.n_leases = LEASES_RENEWED_MAX;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_RENEW_LEASES, &renew, 0, "");
    renew.n_leases++;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_RENEW_LEASES, &renew, ERROR_INVALID_ARGUMENT,
                   "10001 leases");
    assert_verdict(RAFTKV__V1__REQUEST__BODY_REVOKE_LEASE, &revoke, ERROR_INVALID_ARGUMENT,
                   "greater than 0");
    leases.limit = LEASES_LISTED_MAX + 1;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LEASES, &leases, ERROR_INVALID_ARGUMENT, "maximum is");
    leases.limit = LEASES_LISTED_MAX;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LEASES, &leases, 0, "");
    leases.lease = 7;
    assert_verdict(RAFTKV__V1__REQUEST__BODY_LEASES, &leases, ERROR_INVALID_ARGUMENT,
                   "cannot be combined");
}

static void writes_of_sessions_are_numbered(void **state) {
    static const struct {
        uint64_t session, number, answered;
        bool reads;
        const char *says; /* NULL: it is allowed */
    } requests[] = {
        {7, 1, 0, false, NULL},
        {7, 5, 4, false, NULL},
        {0, 1, 0, false, "no session"},
        {0, 0, 3, false, "no session"},
        {7, 0, 0, false, "no 'number'"},
        {7, 5, 5, false, "greater than 'answered' (5)"},
        {7, 1, 0, true, "part of a session"},
    };
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__GetRequest get = RAFTKV__V1__GET_REQUEST__INIT;

    (void)state;
    get.key = put.key = of_size(1);
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
        struct failure failure = {0};

        request.session = requests[i].session;
        request.number = requests[i].number;
        request.answered = requests[i].answered;
        request.body_case =
            requests[i].reads ? RAFTKV__V1__REQUEST__BODY_GET : RAFTKV__V1__REQUEST__BODY_PUT;
        if (requests[i].reads)
            request.get = &get;
        else
            request.put = &put;
        assert_int_equal(
            validate_request(features_find_handler(request.body_case), &request, &failure),
            requests[i].says ? ERROR_INVALID_ARGUMENT : 0);
        if (requests[i].says)
            assert_non_null(strstr(failure.message, requests[i].says));
    }
}

static void a_request_without_a_known_body_is_unsupported(void **state) {
    Raftkv__V1__StatusRequest status = RAFTKV__V1__STATUS_REQUEST__INIT;

    (void)state;
    assert_verdict(RAFTKV__V1__REQUEST__BODY__NOT_SET, NULL, ERROR_UNSUPPORTED, "no body");
    assert_verdict(RAFTKV__V1__REQUEST__BODY_PUT, NULL, ERROR_UNSUPPORTED, "no body");
    assert_verdict((Raftkv__V1__Request__BodyCase)9, &status, ERROR_UNSUPPORTED, "no body");
    assert_verdict((Raftkv__V1__Request__BodyCase)1000, &status, ERROR_UNSUPPORTED, "no body");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_have_1_to_4096_bytes),
        cmocka_unit_test(values_have_at_most_4_mib),
        cmocka_unit_test(lists_keep_within_their_limits),
        cmocka_unit_test(names_are_words),
        cmocka_unit_test(peer_addresses_can_be_dialled),
        cmocka_unit_test(timeouts_are_at_most_an_hour),
        cmocka_unit_test(leases_keep_within_their_limits),
        cmocka_unit_test(writes_of_sessions_are_numbered),
        cmocka_unit_test(a_request_without_a_known_body_is_unsupported),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
