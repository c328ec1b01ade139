/* Sessions that talk to each other, without any socket. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/support/certificates.h"
#include "tests/support/directories.h"
#include "tls/expiry.h"
#include "tls/private.h"
#include "tls/tls.h"

static struct authority *ours, *theirs;

static int set_up(void **state) {
    (void)state;
    ours = authority_new("ours");
    theirs = authority_new("theirs");
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    ours = authority_free(ours);
    theirs = authority_free(theirs);
    return 0;
}

static const struct wanted node_a = {"nodeA", USAGE_NODE, "DNS:localhost,IP:127.0.0.1", 0, 0};
static const struct wanted node_b = {"nodeB", USAGE_NODE, "DNS:localhost,IP:127.0.0.1", 0, 0};
static const struct wanted user = {"alice", USAGE_USER, NULL, 0, 0};

struct side {
    struct tls_credentials *credentials;
    struct tls *tls;
    struct buffer received;
    enum tls_result result;
};

static void open_side(struct side *side, const struct authority *authority,
                      const struct wanted *wanted, enum tls_role role, enum tls_demand demand,
                      const char *host) {
    struct tls_options options = {.role = role, .demand = demand, .host = host};

    *side = (struct side){.credentials = authority_credentials(authority, wanted)};
    side->tls = tls_new(side->credentials, &options);
}

static void close_side(struct side *side) {
    tls_free(side->tls);
    tls_credentials_free(side->credentials);
    buffer_deinit(&side->received);
}

/* Passes one side's output to the other, in pieces of `step` bytes. Returns whether there was
 * any. */
static bool carry(struct side *from, struct side *to, size_t step) {
    struct buffer *output = tls_output(from->tls);
    bool any = output->size > 0;

    for (size_t at = 0; at < output->size; at += step) {
        size_t size = output->size - at < step ? output->size - at : step;

        to->result = tls_receive(to->tls, output->data + at, size, &to->received);
    }
    output->size = 0;
    return any;
}

static void talk(struct side *a, struct side *b, size_t step) {
    bool there, back;

    do {
        there = carry(a, b, step);
        back = carry(b, a, step);
    } while (there || back);
}

static void expect_text(struct side *side, const char *text) {
    assert_int_equal(side->received.size, strlen(text));
    assert_memory_equal(side->received.data, text, strlen(text));
    side->received.size = 0;
}

static void two_nodes_know_each_other(void **state) {
    static const size_t steps[] = {1, 7, 1000, SIZE_MAX / 2};
    struct side a, b;

    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        open_side(&a, ours, &node_a, TLS_DIALS_NODE, 0, NULL);
        open_side(&b, ours, &node_b, TLS_ACCEPTS_NODE, 0, NULL);
        assert_false(tls_is_open(a.tls) || tls_is_open(b.tls));
        assert_string_equal(tls_peer_name(a.tls), "");
        talk(&a, &b, steps[i]);
        assert_true(tls_is_open(a.tls) && tls_is_open(b.tls));
        assert_string_equal(tls_peer_name(a.tls), "nodeB");
        assert_string_equal(tls_peer_name(b.tls), "nodeA");
        tls_seal(a.tls, (const uint8_t *)"hello", 5);
        tls_seal(b.tls, (const uint8_t *)"welcome", 7);
        talk(&a, &b, steps[i]);
        expect_text(&b, "hello");
        expect_text(&a, "welcome");
        close_side(&a);
        close_side(&b);
    }
}

/* Returns the size of the dialling side's second message, which has its certificates. */
static size_t size_with_certificates(enum tls_role role) {
    struct side dialling, accepting;
    size_t size;

    open_side(&dialling, ours, &node_a, role, 0, "localhost");
    open_side(&accepting, ours, &node_b, TLS_ACCEPTS_CLIENT, TLS_REQUIRES_CERTIFICATE, NULL);
    carry(&dialling, &accepting, 65536);
    carry(&accepting, &dialling, 65536);
    size = tls_output(dialling.tls)->size;
    talk(&dialling, &accepting, 65536);
    assert_string_equal(tls_peer_name(accepting.tls), "nodeA");
    close_side(&dialling);
    close_side(&accepting);
    return size;
}

static void a_client_does_not_send_the_root_ca(void **state) {
    /* OpenSSL 3.2 and later may compress certificates. A key and a signature do not shrink. */
    enum { CERTIFICATE_SIZE_MIN = 100 };

    (void)state;
    assert_true(size_with_certificates(TLS_DIALS_HOST) + CERTIFICATE_SIZE_MIN <
                size_with_certificates(TLS_DIALS_NODE));
}

static void much_is_sealed_at_once(void **state) {
    enum { SIZE = 9 * 1024 * 1024 + 1 };
    struct buffer data = BUFFER_NULL;
    struct side a, b;

    (void)state;
    open_side(&a, ours, &node_a, TLS_DIALS_NODE, 0, NULL);
    open_side(&b, ours, &node_b, TLS_ACCEPTS_NODE, 0, NULL);
    talk(&a, &b, 65536);
    buffer_reserve(&data, SIZE);
    for (size_t i = 0; i < SIZE; i++)
        data.data[i] = (uint8_t)(i * 7 + (i >> 12));
    tls_seal(a.tls, data.data, SIZE);
    tls_seal(a.tls, data.data, 0);
    carry(&a, &b, 65536);
    assert_int_equal(b.received.size, SIZE);
    assert_memory_equal(b.received.data, data.data, SIZE);
    tls_end(a.tls);
    tls_end(a.tls);
    carry(&a, &b, 65536);
    assert_int_equal(b.result, TLS_ENDED);
    buffer_deinit(&data);
    close_side(&a);
    close_side(&b);
}

static void a_session_outlives_its_credentials(void **state) {
    struct side a, b;

    (void)state;
    open_side(&a, ours, &node_a, TLS_DIALS_NODE, 0, NULL);
    open_side(&b, ours, &node_b, TLS_ACCEPTS_NODE, 0, NULL);
    a.credentials = tls_credentials_free(a.credentials);
    b.credentials = tls_credentials_free(b.credentials);
    talk(&a, &b, 1000);
    assert_true(tls_is_open(a.tls) && tls_is_open(b.tls));
    close_side(&a);
    close_side(&b);
}

/* Asserts that the handshake fails on both sides with these reasons. The side that refuses reports
 * the reason, and sends the other side a TLS alert if one fits. */
static void refuses(const struct authority *dialler, const struct wanted *shown,
                    enum tls_role dials, const char *host, enum tls_role accepts,
                    const char *said_by_dialler, const char *said_by_accepter) {
    struct side a, b;

    open_side(&a, dialler, shown, dials, 0, host);
    open_side(&b, ours, &node_b, accepts, TLS_REQUIRES_CERTIFICATE, NULL);
    talk(&a, &b, 1000);
    assert_int_equal(a.result, TLS_FAILED);
    assert_int_equal(b.result, TLS_FAILED);
    assert_string_equal(tls_reason(a.tls), said_by_dialler);
    assert_string_equal(tls_reason(b.tls), said_by_accepter);
    assert_int_equal(a.received.size + b.received.size, 0);
    assert_false(tls_is_open(a.tls) || tls_is_open(b.tls));
    close_side(&a);
    close_side(&b);
}

static void certificates_are_refused_with_a_reason(void **state) {
    static const struct wanted ended = {"nodeA", USAGE_NODE, NULL, -7200, -3600};
    static const struct wanted early = {"nodeA", USAGE_NODE, NULL, 3600, 7200};
    static const struct wanted server = {"nodeA", "serverAuth", NULL, 0, 0};

    (void)state;
    refuses(ours, &ended, TLS_DIALS_NODE, NULL, TLS_ACCEPTS_NODE,
            "the other side reports that our certificate has expired",
            "the certificate of the other side has expired");
    refuses(ours, &early, TLS_DIALS_NODE, NULL, TLS_ACCEPTS_NODE,
            "the other side rejected our certificate",
            "the certificate of the other side is not valid yet; check both clocks");
    refuses(ours, &user, TLS_DIALS_NODE, NULL, TLS_ACCEPTS_NODE,
            "the other side rejected our certificate",
            "the certificate of the other side is not a node certificate (serverAuth)");
    refuses(ours, &server, TLS_DIALS_HOST, "localhost", TLS_ACCEPTS_CLIENT,
            "the other side rejected our certificate",
            "the certificate of the other side is not for clients (clientAuth)");
    refuses(theirs, &node_a, TLS_DIALS_NODE, NULL, TLS_ACCEPTS_NODE,
            "the certificate of the other side is from an untrusted CA",
            "the other side does not trust the CA of our certificate");
}

static void a_client_looks_at_the_host(void **state) {
    static const char *const right[] = {"localhost", "127.0.0.1"};
    static const char *const wrong[] = {"nodeB", "127.0.0.2", "example.org", "::1"};
    struct side a, b;

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        open_side(&a, ours, &user, TLS_DIALS_HOST, 0, right[i]);
        open_side(&b, ours, &node_b, TLS_ACCEPTS_CLIENT, TLS_REQUIRES_CERTIFICATE, NULL);
        talk(&a, &b, 1000);
        assert_true(tls_is_open(a.tls) && tls_is_open(b.tls));
        assert_string_equal(tls_peer_name(b.tls), "alice");
        close_side(&a);
        close_side(&b);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        refuses(ours, &user, TLS_DIALS_HOST, wrong[i], TLS_ACCEPTS_CLIENT,
                "the certificate of the other side does not match the host name or address",
                "the other side rejected our certificate");
}

/* The client in this test has a CA, but no certificate of its own. */
static void a_certificate_is_required_allowed_or_not_asked_for(void **state) {
    char *directory = make_directory();
    struct tls_files files = files_of(directory), bare = {.authority = files.authority};
    struct failure failure;

    (void)state;
    authority_sign(ours, directory, &user);
    for (enum tls_demand demand = TLS_WANTS_NO_CERTIFICATE; demand <= TLS_REQUIRES_CERTIFICATE;
         demand++) {
        struct tls_options options = {.role = TLS_DIALS_HOST, .host = "localhost"};
        struct side a = {0}, b;

        assert_int_equal(tls_credentials_load(&a.credentials, &bare, &failure), 0);
        a.tls = tls_new(a.credentials, &options);
        open_side(&b, ours, &node_b, TLS_ACCEPTS_CLIENT, demand, NULL);
        talk(&a, &b, 1000);
        assert_string_equal(tls_peer_name(b.tls), "");
        assert_int_equal(tls_is_open(b.tls), demand != TLS_REQUIRES_CERTIFICATE);
        if (demand == TLS_REQUIRES_CERTIFICATE) {
            assert_string_equal(tls_reason(a.tls), "the other side requires a certificate");
            assert_true(tls_is_refused(a.tls));
            assert_string_equal(tls_reason(b.tls),
                                "the other side sent no certificate, but one is required");
        } else {
            assert_null(tls_recheck(b.tls, b.credentials, demand));
            assert_non_null(tls_recheck(b.tls, b.credentials, TLS_REQUIRES_CERTIFICATE));
        }
        close_side(&a);
        close_side(&b);
    }
    files_free(&files);
    remove_directory(directory);
}

static void only_a_crl_that_was_found_by_default_may_be_gone(void **state) {
    char *directory = make_directory();
    _cleanup_free_ char *crl = xasprintf("%s/ca.crl", directory);
    struct tls_files files = files_of(directory);
    const struct tls_files found = {.authority = files.authority, .found_crls = {NULL, crl}};
    const struct tls_files named = {.authority = files.authority, .crl = crl};
    struct tls_credentials *credentials = NULL;
    struct failure failure;

    (void)state;
    authority_sign(ours, directory, &user);
    assert_int_equal(tls_credentials_load(&credentials, &found, &failure), 0);
    credentials = tls_credentials_free(credentials);
    assert_int_equal(tls_credentials_load(&credentials, &named, &failure), ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(failure.message, "ca.crl: No such file"));

    failure = (struct failure){0};
    assert_int_equal(symlink("nowhere", crl), 0);
    assert_int_equal(tls_credentials_load(&credentials, &found, &failure), ERROR_INVALID_ARGUMENT);
    assert_non_null(strstr(failure.message, "ca.crl: No such file"));
    files_free(&files);
    remove_directory(directory);
}

static void what_is_not_tls_is_refused(void **state) {
    static const struct {
        const char *bytes, *reason;
    } cases[] = {
        {"GET / HTTP/1.1\r\n\r\n", "the data from the other side is not TLS"},
        {"\x16\x03\x01\x00\x05\x01\xff\xff\xff\xff",
         "the other side sent a handshake message that is too large"},
    };
    static const size_t sizes[] = {18, 10};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct side b;

        open_side(&b, ours, &node_b, TLS_ACCEPTS_NODE, 0, NULL);
        b.result = tls_receive(b.tls, (const uint8_t *)cases[i].bytes, sizes[i], &b.received);
        assert_int_equal(b.result, TLS_FAILED);
        assert_string_equal(tls_reason(b.tls), cases[i].reason);
        assert_int_equal(tls_receive(b.tls, (const uint8_t *)"x", 1, &b.received), TLS_FAILED);
        close_side(&b);
    }
}

/* ---- files ---- */

/* Asserts that loading the files fails with a message that contains both `path` and `part`. */
static void expect_failure(const struct tls_files *files, const char *path, const char *part) {
    struct tls_credentials *credentials;
    struct failure failure;

    assert_int_equal(tls_credentials_load(&credentials, files, &failure), ERROR_INVALID_ARGUMENT);
    if (!strstr(failure.message, path) || !strstr(failure.message, part))
        fail_msg("%s", failure.message);
    assert_null(strstr(failure.message, "SECRET"));
}

static void write_text(const char *path, const char *text) {
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void files_that_are_wrong_are_named(void **state) {
    char *directory = make_directory(), *other = make_directory();
    struct tls_files files = files_of(directory), others = files_of(other);

    (void)state;
    expect_failure(&files, files.authority, ": No such file or directory.");
    authority_sign(ours, directory, &node_a);
    authority_sign(ours, other, &node_a);
    assert_int_equal(chmod(files.key, 0644), 0);
    expect_failure(&files, files.key, " holds a key that every user can read");
    assert_int_equal(chmod(files.key, 0640), 0);
    assert_int_equal(rename(others.key, files.key), 0);
    expect_failure(&files, files.key, " does not belong to the certificate in ");
    write_text(files.key, "SECRET");
    expect_failure(&files, files.key, "no valid private key");
    write_text(files.certificate, "nothing");
    expect_failure(&files, files.certificate, "no certificate in PEM");
    authority_sign(ours, directory, &node_a);
    assert_int_equal(rename(others.certificate, files.authority), 0);
    expect_failure(&files, files.authority, "not a CA certificate");
    files_free(&files);
    files_free(&others);
    remove_directory(directory);
    remove_directory(other);
}

static void note_own_expiry(void *data, const struct tls_expiry *expiry) {
    if (expiry->kind == TLS_OWN_CERTIFICATE)
        *(int64_t *)data = expiry->end - expiry->warn_from;
}

static void the_warning_period_is_a_tenth_of_the_lifetime(void **state) {
    static const struct wanted brief = {"nodeA", USAGE_NODE, NULL, -1000, 2000};
    _cleanup_(tls_credentials_freep) struct tls_credentials *node =
        authority_credentials(ours, &brief);
    int64_t period = 0;

    (void)state;
    tls_visit_expiries(node, note_own_expiry, &period);
    assert_int_equal(period, 300);
}

static void a_ca_with_the_name_of_a_trusted_one_is_not_trusted(void **state) {
    struct authority *namesake = authority_new("ours");

    (void)state;
    refuses(namesake, &node_a, TLS_DIALS_NODE, NULL, TLS_ACCEPTS_NODE,
            "the certificate of the other side is from an untrusted CA",
            "the other side does not trust the CA of our certificate");
    authority_free(namesake);
}

/* Runs a handshake between a guest that expects the CA `expected`, and a server whose certificate
 * is from the CA `ours`. */
static void meet_guest(struct side *guest, struct side *server, const struct authority *expected,
                       const struct wanted *wanted, bool admits_guests) {
    const struct tls_options options = {.role = TLS_ACCEPTS_CLIENT,
                                        .demand = TLS_REQUIRES_CERTIFICATE,
                                        .admits_guests = admits_guests};
    uint8_t fingerprint[TLS_FINGERPRINT_SIZE];

    authority_fingerprint(expected, fingerprint);
    *guest = (struct side){.tls = tls_guest_new(fingerprint, NULL)};
    *server = (struct side){.credentials = authority_credentials(ours, wanted)};
    server->tls = tls_new(server->credentials, &options);
    talk(guest, server, 1000);
}

static void a_guest_needs_no_certificate_where_guests_are_admitted(void **state) {
    struct side guest, server;

    (void)state;
    for (int admits = false; admits <= true; admits++) {
        meet_guest(&guest, &server, ours, &node_a, admits);
        assert_int_equal(tls_is_open(server.tls), admits);
        assert_int_equal(tls_is_guest(server.tls), admits);
        assert_int_equal(tls_is_guest(guest.tls), admits);
        if (admits)
            assert_null(tls_recheck(server.tls, server.credentials, TLS_REQUIRES_CERTIFICATE));
        close_side(&guest);
        close_side(&server);
    }
}

/* The server asks for another key share, and the client's second hello has no ALPN list. */
static void a_guest_stays_one_whatever_its_second_hello_says(void **state) {
    static const unsigned char protocol[] = "\021raftkv-invitation";
    const struct tls_options options = {
        .role = TLS_ACCEPTS_CLIENT, .demand = TLS_REQUIRES_CERTIFICATE, .admits_guests = true};
    struct side server = {.credentials = authority_credentials(ours, &node_a)};
    _cleanup_(buffer_deinit) struct buffer said = BUFFER_NULL;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *client = SSL_new(context);
    uint8_t sent[4096];

    (void)state;
    assert_int_equal(SSL_CTX_set1_groups_list(server.credentials->context, "P-256"), 1);
    assert_int_equal(SSL_set1_groups_list(client, "X25519:P-256"), 1);
    server.tls = tls_new(server.credentials, &options);
    SSL_set_bio(client, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    assert_int_equal(SSL_set_alpn_protos(client, protocol, sizeof protocol - 1), 0);
    for (int flight = 0; flight < 3; flight++) {
        struct buffer *reply = tls_output(server.tls);
        int size;

        SSL_connect(client);
        assert_int_equal(SSL_set_alpn_protos(client, NULL, 0), 0);
        size = BIO_read(SSL_get_wbio(client), sent, sizeof sent);
        assert_true(size > 0);
        assert_int_equal(tls_receive(server.tls, sent, (size_t)size, &said), TLS_GOES_ON);
        BIO_write(SSL_get_rbio(client), reply->data, (int)reply->size);
        reply->size = 0;
    }
    assert_true(tls_is_open(server.tls));
    assert_true(tls_is_guest(server.tls));
    SSL_free(client);
    SSL_CTX_free(context);
    close_side(&server);
}

static void a_guest_trusts_only_a_valid_node_certificate_of_its_ca(void **state) {
    const struct wanted expired = {"nodeA", USAGE_NODE, NULL, -7200, -3600};
    const struct {
        const struct authority *expected;
        const struct wanted *server;
        const char *reason;
    } cases[] = {
        {theirs, &node_a, "the token is for another cluster"},
        {ours, &user, "is not a node certificate"},
        {ours, &expired, "has expired"},
    };
    struct side guest, server;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        meet_guest(&guest, &server, cases[i].expected, cases[i].server, true);
        assert_false(tls_is_open(guest.tls));
        assert_non_null(strstr(tls_reason(guest.tls), cases[i].reason));
        close_side(&guest);
        close_side(&server);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_nodes_know_each_other),
        cmocka_unit_test(a_client_does_not_send_the_root_ca),
        cmocka_unit_test(much_is_sealed_at_once),
        cmocka_unit_test(a_session_outlives_its_credentials),
        cmocka_unit_test(certificates_are_refused_with_a_reason),
        cmocka_unit_test(a_client_looks_at_the_host),
        cmocka_unit_test(a_certificate_is_required_allowed_or_not_asked_for),
        cmocka_unit_test(only_a_crl_that_was_found_by_default_may_be_gone),
        cmocka_unit_test(what_is_not_tls_is_refused),
        cmocka_unit_test(files_that_are_wrong_are_named),
        cmocka_unit_test(the_warning_period_is_a_tenth_of_the_lifetime),
        cmocka_unit_test(a_ca_with_the_name_of_a_trusted_one_is_not_trusted),
        cmocka_unit_test(a_guest_needs_no_certificate_where_guests_are_admitted),
        cmocka_unit_test(a_guest_stays_one_whatever_its_second_hello_says),
        cmocka_unit_test(a_guest_trusts_only_a_valid_node_certificate_of_its_ca),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
