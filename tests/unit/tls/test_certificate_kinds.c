/* Certificates of CAs, nodes and users: which names are allowed, and what they contain. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>

#include "tls/certificates/crl.h"
#include "tls/certificates/trust.h"

static struct subject make_identity(enum certificate_kind kind, const char *name,
                                    const char *addresses) {
    return (struct subject){kind, xstrdup(name), addresses ? xstrdup(addresses) : NULL};
}

static void assert_identity(enum certificate_kind kind, const char *name, const char *addresses,
                            bool allowed) {
    _cleanup_(subject_deinit) struct subject identity = make_identity(kind, name, addresses);
    struct failure failure = {0};

    assert_int_equal(subject_check(&identity, &failure), allowed ? 0 : ERROR_INVALID_ARGUMENT);
    assert_int_equal(failure.message[0] == 0, allowed);
}

static void names_are_checked(void **state) {
    char longest[CERTIFICATE_NAME_MAX + 2];

    (void)state;
    memset(longest, 'a', sizeof longest);
    longest[CERTIFICATE_NAME_MAX] = 0;
    assert_identity(CERTIFICATE_NODE, "nodeA", NULL, true);
    assert_identity(CERTIFICATE_NODE, "1-a.example", NULL, true);
    assert_identity(CERTIFICATE_NODE, "..", NULL, false);
    assert_identity(CERTIFICATE_NODE, "*.example", NULL, false);
    assert_identity(CERTIFICATE_NODE, longest, NULL, false); /* too long for a member */
    assert_identity(CERTIFICATE_USER, longest, NULL, true);
    assert_identity(CERTIFICATE_USER, "alice.b+c@example.org", NULL, true);
    assert_identity(CERTIFICATE_USER, "../alice", NULL, false);
    assert_identity(CERTIFICATE_USER, "", NULL, false);
    assert_identity(CERTIFICATE_USER, "a,CN=b", NULL, false);
    assert_identity(CERTIFICATE_AUTHORITY, "our own, 2026", NULL, true);
    assert_identity(CERTIFICATE_AUTHORITY, "two\nlines", NULL, false);
    assert_identity(CERTIFICATE_OTHER, "alice", NULL, false);
    longest[CERTIFICATE_NAME_MAX] = 'a';
    longest[CERTIFICATE_NAME_MAX + 1] = 0;
    assert_identity(CERTIFICATE_USER, longest, NULL, false);
}

static void addresses_are_checked(void **state) {
    static const char *const refused[] = {"host:4711", "[::1]", "10.0.0.256", "*.example",
                                          ".example",  "a/b",   "good,DNS:x", "h\xc3\xb6st"};

    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        assert_identity(CERTIFICATE_NODE, "nodeA", refused[i], false);
    assert_identity(CERTIFICATE_NODE, "nodeA", "db-1.example, 10.0.0.1,fe80::1", true);
}

static void a_node_is_always_reached_at_localhost(void **state) {
    _cleanup_(subject_deinit) struct subject identity =
        make_identity(CERTIFICATE_NODE, "nodeA", "::1,db1.localhost,,db1.localhost");

    (void)state;
    assert_int_equal(subject_check(&identity, NULL), 0);
    assert_string_equal(identity.addresses, "::1,db1.localhost,localhost,127.0.0.1");
}

/* Checks the subject and creates its certificate. Asserts that both steps succeed. */
static X509 *make(struct subject identity, const struct authority *authority, EVP_PKEY *key,
                  unsigned days) {
    struct failure failure;
    X509 *certificate;

    assert_int_equal(subject_check(&identity, &failure), 0);
    assert_int_equal(certificate_new(&identity, key, authority, days, &certificate, &failure), 0);
    subject_deinit(&identity);
    return certificate;
}

static EVP_PKEY *make_key(void) {
    EVP_PKEY *key;

    assert_int_equal(certificate_key_new(&key, NULL), 0);
    return key;
}

static struct authority make_authority(unsigned days) {
    EVP_PKEY *key = make_key();

    return (struct authority){
        make(make_identity(CERTIFICATE_AUTHORITY, "ours", NULL), NULL, key, days), key};
}

static void a_certificate_says_whom_it_is_for(void **state) {
    _cleanup_(authority_deinit) struct authority authority = make_authority(100);
    _cleanup_(certificate_key_free) EVP_PKEY *key = make_key();
    _cleanup_(certificate_free) X509 *node =
        make(make_identity(CERTIFICATE_NODE, "nodeA", "db1"), &authority, key, 10);
    _cleanup_(certificate_free) X509 *user =
        make(make_identity(CERTIFICATE_USER, "alice", NULL), &authority, key, 10);
    _cleanup_(certificate_summary_deinit) struct certificate_summary said;

    (void)state;
    certificate_summarize(node, &said);
    assert_int_equal(said.identity.kind, CERTIFICATE_NODE);
    assert_string_equal(said.identity.name, "nodeA");
    assert_string_equal(said.identity.addresses, "db1,localhost,127.0.0.1,::1");
    assert_string_equal(said.issuer, "ours");
    assert_int_equal(X509_check_purpose(node, X509_PURPOSE_SSL_SERVER, 0), 1);
    assert_int_equal(X509_check_purpose(node, X509_PURPOSE_SSL_CLIENT, 0), 1);
    certificate_summary_deinit(&said);

    certificate_summarize(user, &said);
    assert_int_equal(said.identity.kind, CERTIFICATE_USER);
    assert_string_equal(said.identity.addresses, "");
    assert_int_equal(X509_check_purpose(user, X509_PURPOSE_SSL_SERVER, 0), 0);
    certificate_summary_deinit(&said);

    certificate_summarize(authority.certificate, &said);
    assert_int_equal(said.identity.kind, CERTIFICATE_AUTHORITY);
    assert_int_equal(X509_get_pathlen(authority.certificate), 0);
}

static void no_certificate_outlives_its_authority(void **state) {
    _cleanup_(authority_deinit) struct authority authority = make_authority(5);
    _cleanup_(certificate_key_free) EVP_PKEY *key = make_key();
    _cleanup_(certificate_free) X509 *user =
        make(make_identity(CERTIFICATE_USER, "alice", NULL), &authority, key, 10);

    (void)state;
    assert_int_equal(
        ASN1_TIME_compare(X509_get0_notAfter(user), X509_get0_notAfter(authority.certificate)), 0);
}

/* tests/cluster/security/test_32_bits.py runs this with a time_t that ends in 2038. */
static void dates_may_lie_after_2038(void **state) {
    const int64_t in_2100 = INT64_C(4102444800),
                  lifetime = (int64_t)CERTIFICATE_DAYS_MAX * CERTIFICATE_DAY;
    _cleanup_(authority_deinit) struct authority authority = make_authority(CERTIFICATE_DAYS_MAX);
    _cleanup_(subject_deinit) struct subject alice = make_identity(CERTIFICATE_USER, "alice", NULL);
    const struct crl_change change = {.holder = &alice, .issued_until = in_2100};
    _cleanup_(crl_free) X509_CRL *crl = NULL;
    struct failure failure;

    (void)state;
    assert_true(certificate_validity(authority.certificate).until >=
                certificate_start(authority.certificate) + lifetime);
    assert_int_equal(authority_check(&authority, &failure), 0);
    assert_string_equal(certificate_time(in_2100 + 61).text, "2100-01-01T00:01:01Z");
    assert_int_equal(crl_new(&authority, NULL, &change, &crl, &failure), 0);
    assert_true(crl_name_revoked_at(crl, &alice) == in_2100);
}

static void a_new_ca_is_dated_back_and_does_not_count_as_extended(void **state) {
    int64_t before = time(NULL);
    _cleanup_(authority_deinit) struct authority authority = make_authority(5);
    struct failure failure;

    (void)state;
    assert_true(certificate_validity(authority.certificate).from == WALL_CLOCK_EARLIEST);
    assert_in_range(authority_created_at(authority.certificate), before, time(NULL));
    assert_true(authority_extended_at(authority.certificate) == 0);
    assert_int_equal(authority_extend(&authority, 30, &failure), 0);
    assert_true(authority_extended_at(authority.certificate) >= before);
}

static void an_end_is_soon_in_the_last_tenth(void **state) {
    char issuer[] = "ours";
    struct certificate_summary summary = {.issuer = issuer, .from = 1000, .until = 2000};

    (void)state;
    assert_false(certificate_ends_soon(&summary, 1900));
    assert_true(certificate_ends_soon(&summary, 1901));
    assert_true(certificate_ends_soon(&summary, 3000));
    summary.issuer = NULL;
    assert_false(certificate_ends_soon(&summary, 3000));
}

static void only_the_authority_that_signed_is_believed(void **state) {
    _cleanup_(authority_deinit) struct authority ours = make_authority(5),
                                                 other = make_authority(5);
    _cleanup_(certificate_key_free) EVP_PKEY *key = make_key();
    _cleanup_(certificate_free) X509 *user =
        make(make_identity(CERTIFICATE_USER, "alice", NULL), &ours, key, 10);
    STACK_OF(X509) *trusted = sk_X509_new_null();
    const struct trust trust = {.authorities = trusted};

    (void)state;
    sk_X509_push(trusted, other.certificate); /* the other CA has the same name */
    assert_int_equal(trust_verify(&trust, user, NULL, NULL, NULL), TRUST_UNKNOWN_ISSUER);
    sk_X509_push(trusted, ours.certificate);
    assert_int_equal(trust_verify(&trust, user, NULL, NULL, NULL), X509_V_OK);
    sk_X509_free(trusted);
}

static void an_authority_needs_its_own_key_and_time(void **state) {
    _cleanup_(authority_deinit) struct authority authority = make_authority(5);
    _cleanup_(certificate_key_free) EVP_PKEY *key = make_key();
    _cleanup_(certificate_free) X509 *node =
        make(make_identity(CERTIFICATE_NODE, "nodeA", NULL), &authority, key, 10);
    struct failure failure;

    (void)state;
    assert_int_equal(authority_check(&authority, &failure), 0);
    assert_int_equal(authority_check(&(struct authority){authority.certificate, key}, &failure),
                     ERROR_INVALID_ARGUMENT);
    assert_int_equal(authority_check(&(struct authority){node, key}, &failure),
                     ERROR_INVALID_ARGUMENT);
    X509_gmtime_adj(X509_getm_notAfter(authority.certificate), -1);
    assert_int_equal(authority_check(&authority, &failure), ERROR_INVALID_ARGUMENT);
}

static void a_request_says_the_same_as_its_certificate(void **state) {
    _cleanup_(subject_deinit) struct subject identity =
        make_identity(CERTIFICATE_NODE, "nodeA", "db1,10.0.0.1");
    _cleanup_(certificate_summary_deinit) struct certificate_summary said;
    _cleanup_(certificate_request_free) X509_REQ *request = NULL, *read = NULL;
    _cleanup_(certificate_key_free) EVP_PKEY *key = make_key();
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct failure failure;

    (void)state;
    assert_int_equal(subject_check(&identity, &failure), 0);
    assert_int_equal(certificate_request_new(&identity, key, &request, &failure), 0);
    certificate_request_to_pem(request, &text);
    assert_int_equal(
        certificate_request_from_pem((struct bytes){text.data, text.size}, &read, &failure), 0);
    assert_int_equal(certificate_request_check(read, &failure), 0);
    certificate_summarize_request(read, &said);
    assert_int_equal(said.identity.kind, CERTIFICATE_NODE);
    assert_string_equal(said.identity.name, "nodeA");
    assert_string_equal(said.identity.addresses, identity.addresses);
    assert_null(said.issuer);
}

static void a_request_with_a_weak_or_a_foreign_key_is_refused(void **state) {
    _cleanup_(subject_deinit) struct subject identity =
        make_identity(CERTIFICATE_USER, "alice", NULL);
    _cleanup_(certificate_key_free) EVP_PKEY *weak = EVP_RSA_gen(1024), *key = make_key();
    _cleanup_(certificate_request_free) X509_REQ *request = NULL;
    struct failure failure;

    (void)state;
    assert_int_equal(certificate_request_new(&identity, weak, &request, &failure), 0);
    assert_int_equal(certificate_request_check(request, &failure), ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(failure.message, "weak"));
    X509_REQ_set_pubkey(request, key);
    assert_int_equal(certificate_request_check(request, &failure), ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(failure.message, "own key"));
}

static void damaged_and_encrypted_text_is_refused(void **state) {
    static const char damaged[] = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    _cleanup_(certificates_free) STACK_OF(X509) *certificates = NULL;
    _cleanup_(certificate_key_free) EVP_PKEY *key = make_key(), *read = NULL;
    BIO *writer = BIO_new(BIO_s_mem());
    struct failure failure;
    char *text;
    long size;

    (void)state;
    assert_int_equal(
        certificates_from_pem((struct bytes){(const uint8_t *)damaged, strlen(damaged)},
                              &certificates, &failure),
        ERROR_INVALID_ARGUMENT);
    assert_int_equal(certificates_from_pem((struct bytes){0}, &certificates, &failure), 0);
    assert_int_equal(sk_X509_num(certificates), 0);

    PEM_write_bio_PrivateKey(writer, key, EVP_aes_128_cbc(), (const unsigned char *)"x", 1, NULL,
                             NULL);
    size = BIO_get_mem_data(writer, &text);
    assert_int_equal(certificate_key_from_pem((struct bytes){(const uint8_t *)text, (size_t)size},
                                              &read, &failure),
                     ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(failure.message, "encrypted"));
    BIO_free(writer);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_checked),
        cmocka_unit_test(addresses_are_checked),
        cmocka_unit_test(a_node_is_always_reached_at_localhost),
        cmocka_unit_test(a_certificate_says_whom_it_is_for),
        cmocka_unit_test(no_certificate_outlives_its_authority),
        cmocka_unit_test(dates_may_lie_after_2038),
        cmocka_unit_test(a_new_ca_is_dated_back_and_does_not_count_as_extended),
        cmocka_unit_test(an_end_is_soon_in_the_last_tenth),
        cmocka_unit_test(only_the_authority_that_signed_is_believed),
        cmocka_unit_test(an_authority_needs_its_own_key_and_time),
        cmocka_unit_test(a_request_says_the_same_as_its_certificate),
        cmocka_unit_test(a_request_with_a_weak_or_a_foreign_key_is_refused),
        cmocka_unit_test(damaged_and_encrypted_text_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
