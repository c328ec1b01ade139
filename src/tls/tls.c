#include "tls/tls.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "base/without_const.h"
#include "tls/etcd_names.h"
#include "tls/certificates/spare.h"
#include "tls/private.h"

enum {
    RECORD_SIZE = 16 * 1024, /* of plain text (RFC 8446, section 5.1) */
    RECORD_OVERHEAD = 512,   /* the most that encryption adds to a record */
};

/* An ALPN list with the one protocol of guests. */
static const unsigned char guest_protocol[] = "\021raftkv-invitation";

struct tls {
    SSL *ssl;
    enum tls_role role;
    bool can_wait;
    bool client_rereads; /* this side, or for a server the other one */
    bool admits_guests;
    /* The client was admitted as a guest. No certificate is verified, even if a second ClientHello
     * lacks the guest protocol. */
    bool admitted_guest;
    uint8_t fingerprint[TLS_FINGERPRINT_SIZE]; /* for TLS_DIALS_AS_GUEST */
    struct trust trust;                        /* until the handshake is done */
    struct tls_checks checks;
    char *host;         /* the dialled host, for etcd's checks; may be NULL */
    struct bytes input; /* during tls_receive(): the bytes that OpenSSL has not read yet */
    struct buffer output;
    struct tls_failure failure;
    bool greeted; /* the handshake is done */
    bool ended;   /* close_notify has been queued */
    char peer_name[TLS_NAME_MAX + 1];
};

/* ---- a BIO on memory buffers ---- */

static int read_input(BIO *bio, char *data, int size) {
    struct tls *tls = BIO_get_data(bio);
    size_t count = tls->input.size < (size_t)size ? tls->input.size : (size_t)size;

    BIO_clear_retry_flags(bio);
    if (count == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(data, tls->input.data, count);
    tls->input.data += count;
    tls->input.size -= count;
    return (int)count;
}

static int write_output(BIO *bio, const char *data, int size) {
    struct tls *tls = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    buffer_append(&tls->output, data, (size_t)size);
    return size;
}

static long control(BIO *, int command, long, void *) {
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *method;

static void make_method(void) {
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "raftkv");
    check(method && BIO_meth_set_read(method, read_input) == 1 &&
          BIO_meth_set_write(method, write_output) == 1 && BIO_meth_set_ctrl(method, control) == 1);
}

static BIO *new_bio(struct tls *tls) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    BIO *bio;

    check(pthread_once(&once, make_method) == 0);
    bio = BIO_new(method);
    check(bio);
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    return bio;
}

/* ---- the other side's certificate ---- */

void tls_common_name(X509 *certificate, char ret[static TLS_NAME_MAX + 1]) {
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1), size;
    unsigned char *text = NULL;

    ret[0] = 0;
    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
        return;
    size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size > 0 && size <= TLS_NAME_MAX && !memchr(text, 0, (size_t)size)) {
        memcpy(ret, text, (size_t)size);
        ret[size] = 0;
    }
    OPENSSL_free(text);
    ERR_clear_error();
}

static int verify(const struct tls *tls, const struct trust *trust, X509 *certificate,
                  STACK_OF(X509) * intermediates) {
    const struct etcd_purpose purpose = {.is_server = tls->role != TLS_ACCEPTS_CLIENT,
                                         .ignores_time = tls->greeted};
    int error;

    if (tls->checks.skips_hosts && tls->role == TLS_DIALS_HOST)
        return X509_V_OK;
    if (tls->checks.like_etcd)
        return tls_checks_apply(&tls->checks, trust, certificate, intermediates, purpose,
                                tls->host);
    error = trust_verify(trust, certificate, intermediates, SSL_get0_param(tls->ssl), NULL);
    if (error == X509_V_OK && tls->role != TLS_ACCEPTS_CLIENT &&
        !certificate_is_of_node(certificate))
        return X509_V_ERR_INVALID_PURPOSE;
    return error;
}

/* A guest trusts only the CA whose certificate matches tls->fingerprint. The other side has to send
 * that certificate in its chain. */
static int verify_as_guest(const struct tls *tls, X509 *certificate, STACK_OF(X509) * chain) {
    _cleanup_(trust_deinit) struct trust trust = {.authorities = sk_X509_new_null()};

    check(trust.authorities);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *candidate = sk_X509_value(chain, i);
        uint8_t digest[TLS_FINGERPRINT_SIZE];

        if (X509_digest(candidate, EVP_sha256(), digest, NULL) == 1 &&
            memcmp(digest, tls->fingerprint, sizeof digest) == 0)
            check(X509_add_cert(trust.authorities, candidate, X509_ADD_FLAG_UP_REF) == 1);
    }
    return verify(tls, &trust, certificate, chain);
}

int tls_verify_handshake(X509_STORE_CTX *context, void *) {
    SSL *ssl = X509_STORE_CTX_get_ex_data(context, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct tls *tls = SSL_get_app_data(ssl); /* NULL in the trial of tls_validate() */
    X509 *certificate = X509_STORE_CTX_get0_cert(context);
    STACK_OF(X509) *chain = X509_STORE_CTX_get0_untrusted(context);
    int error = X509_V_ERR_UNSPECIFIED;

    if (tls && tls->role == TLS_DIALS_AS_GUEST)
        error = verify_as_guest(tls, certificate, chain);
    else if (tls)
        error = verify(tls, &tls->trust, certificate, chain);
    X509_STORE_CTX_set_error(context, error);
    return error == X509_V_OK;
}

const char *tls_recheck(struct tls *tls, const struct tls_credentials *credentials,
                        enum tls_demand demand) {
    X509 *certificate = SSL_get0_peer_certificate(tls->ssl);
    int error;

    if (tls_is_guest(tls))
        return NULL;
    if (!certificate)
        return demand == TLS_REQUIRES_CERTIFICATE ? "a client certificate is now required" : NULL;
    /* Ignore the dates, except those of a client. After a missed renewal, the other nodes'
     * certificates may have expired too, and the reload that repairs this node must not cut it off
     * from them. */
    if (tls->role != TLS_ACCEPTS_CLIENT)
        X509_VERIFY_PARAM_set_flags(SSL_get0_param(tls->ssl), X509_V_FLAG_NO_CHECK_TIME);
    error = verify(tls, &credentials->trust, certificate, SSL_get_peer_cert_chain(tls->ssl));
    return error == X509_V_OK ? NULL : tls_explain_certificate(error, tls->role);
}

/* ---- ALPN ---- */

int tls_select_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_size,
                        const unsigned char *offered, unsigned offered_size, void *) {
    static const unsigned char supported[] = "\2h2\10http/1.1";
    struct tls *tls = SSL_get_app_data(ssl);
    unsigned char *selected;

    if (tls && tls->admits_guests && offered_size == sizeof guest_protocol - 1 &&
        memcmp(offered, guest_protocol, offered_size) == 0) {
        tls->admitted_guest = true;
        SSL_set_verify(ssl, SSL_VERIFY_NONE, NULL);
        *ret = guest_protocol + 1;
        *ret_size = guest_protocol[0];
        return SSL_TLSEXT_ERR_OK;
    }
    if (!tls || tls->role != TLS_ACCEPTS_CLIENT ||
        SSL_select_next_proto(&selected, ret_size, supported, sizeof supported - 1, offered,
                              offered_size) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    *ret = selected;
    return SSL_TLSEXT_ERR_OK;
}

/* ---- what a client says about itself ---- */

/* Extensions of the ClientHello, from the range for private use. Other servers ignore them. */
enum { CAN_WAIT_EXTENSION = 0xff72, REREADS_EXTENSION = 0xff73 };
static const unsigned char can_wait_text[] = "raftkv-can-wait";

static int add_can_wait(SSL *ssl, unsigned, unsigned, const unsigned char **ret, size_t *ret_size,
                        X509 *, size_t, int *ret_alert, void *) {
    const struct tls *tls = SSL_get_app_data(ssl);

    *ret = can_wait_text;
    *ret_size = sizeof can_wait_text - 1;
    *ret_alert = SSL_AD_INTERNAL_ERROR;
    return tls && tls->can_wait;
}

static int add_rereads(SSL *ssl, unsigned, unsigned, const unsigned char **, size_t *ret_size,
                       X509 *, size_t, int *, void *) {
    const struct tls *tls = SSL_get_app_data(ssl);

    *ret_size = 0;
    return tls && tls->client_rereads;
}

static int parse_rereads(SSL *ssl, unsigned, unsigned, const unsigned char *, size_t, X509 *,
                         size_t, int *, void *) {
    struct tls *tls = SSL_get_app_data(ssl);

    if (tls)
        tls->client_rereads = true;
    return 1;
}

bool tls_client_rereads(const struct tls *tls) {
    return tls->client_rereads;
}

void tls_add_extensions(SSL_CTX *context) {
    check(SSL_CTX_add_custom_ext(context, REREADS_EXTENSION, SSL_EXT_CLIENT_HELLO, add_rereads,
                                 NULL, NULL, parse_rereads, NULL) == 1);
    check(SSL_CTX_add_custom_ext(context, CAN_WAIT_EXTENSION, SSL_EXT_CLIENT_HELLO, add_can_wait,
                                 NULL, NULL, NULL, NULL) == 1);
}

/* Searches the ClientHello for the extension's text. No parser is needed, because a wrong result
 * changes only that client's place in the queue. */
bool tls_hello_can_wait(const uint8_t *data, size_t size) {
    return memmem(data, size, can_wait_text, sizeof can_wait_text - 1) != NULL;
}

/* ---- creating and freeing ---- */

static int verify_mode(const struct tls_options *options) {
    if (options->role != TLS_ACCEPTS_CLIENT || options->demand == TLS_REQUIRES_CERTIFICATE)
        return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    return options->demand == TLS_ALLOWS_CERTIFICATE ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
}

static void expect_host(SSL *ssl, const char *host) {
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1)
        return;
    ERR_clear_error();
    check(X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), host, 0) == 1);
    SSL_set_tlsext_host_name(ssl, without_const(host)); /* optional; fails above 255 bytes */
}

/* OpenSSL completes a lone certificate with its issuers from the trusted CAs. A node has no use for
 * a root that a client sends, and decoding it would take a fifth of the node's handshake. */
static void omit_root(SSL *ssl, const struct trust *trust) {
    for (int i = 0; i < sk_X509_num(trust->authorities); i++)
        if (X509_self_signed(sk_X509_value(trust->authorities, i), 0) != 1)
            return; /* the node may need this intermediate CA */
    SSL_set_mode(ssl, SSL_MODE_NO_AUTO_CHAIN);
}

/* The choice is made for each session, because the clock may have been set since the files were
 * loaded. If OpenSSL refuses the spare, the session keeps the ordinary certificate. */
static void choose_certificate(SSL *ssl, const struct tls_credentials *credentials) {
    X509 *own = sk_X509_value(credentials->chain, 0);

    if (spare_choose(own, credentials->spare) != own &&
        SSL_use_certificate(ssl, credentials->spare) != 1)
        ERR_clear_error();
}

struct tls *tls_new(const struct tls_credentials *credentials, const struct tls_options *options) {
    struct tls *tls = xcalloc(1, sizeof *tls);
    BIO *bio = new_bio(tls);

    tls->role = options->role;
    tls->ssl = SSL_new(credentials->context);
    check(tls->ssl);
    SSL_set_bio(tls->ssl, bio, bio);
    if (options->role != TLS_DIALS_AS_GUEST)
        tls->trust = trust_copy(&credentials->trust);
    tls->checks = tls_checks_copy(&credentials->checks);
    check(SSL_set_app_data(tls->ssl, tls) == 1);
    SSL_set_verify(tls->ssl, verify_mode(options), NULL);
    check(SSL_set_purpose(tls->ssl, options->role == TLS_ACCEPTS_CLIENT
                                        ? X509_PURPOSE_SSL_CLIENT
                                        : X509_PURPOSE_SSL_SERVER) == 1);
    X509_VERIFY_PARAM_set_auth_level(SSL_get0_param(tls->ssl), SSL_get_security_level(tls->ssl));
    tls->admits_guests = options->admits_guests;
    if (options->role == TLS_DIALS_AS_GUEST)
        check(SSL_set_alpn_protos(tls->ssl, guest_protocol, sizeof guest_protocol - 1) == 0);
    tls->can_wait = options->can_wait;
    tls->client_rereads = options->rereads;
    if (options->http && !tls->checks.like_etcd)
        check(SSL_set_min_proto_version(tls->ssl, TLS1_2_VERSION) == 1);
    if (options->role == TLS_DIALS_HOST) {
        /* Only alternative names count, not the common name. */
        SSL_set_hostflags(tls->ssl, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
        omit_root(tls->ssl, &tls->trust);
        choose_certificate(tls->ssl, credentials);
    }
    if (options->role == TLS_DIALS_HOST || (options->role == TLS_DIALS_ETCD && options->host)) {
        expect_host(tls->ssl, options->host);
        tls->host = xstrdup(options->host);
    }
    if (options->role == TLS_ACCEPTS_CLIENT || options->role == TLS_ACCEPTS_NODE) {
        SSL_set_accept_state(tls->ssl);
    } else {
        SSL_set_connect_state(tls->ssl);
        ERR_clear_error();
        if (SSL_get_error(tls->ssl, SSL_do_handshake(tls->ssl)) != SSL_ERROR_WANT_READ)
            tls->failure.reason = TLS_NO_HELLO;
        ERR_clear_error();
    }
    return tls;
}

struct tls *tls_guest_new(const uint8_t fingerprint[static TLS_FINGERPRINT_SIZE],
                          struct failure *failure) {
    const struct tls_credentials none = {.context = tls_context_new(failure)};
    struct tls *tls;

    if (!none.context)
        return NULL;
    tls = tls_new(&none, &(struct tls_options){.role = TLS_DIALS_AS_GUEST});
    memcpy(tls->fingerprint, fingerprint, sizeof tls->fingerprint);
    SSL_CTX_free(none.context);
    return tls;
}

struct tls *tls_free(struct tls *tls) {
    if (!tls)
        return NULL;
    SSL_free(tls->ssl);
    trust_deinit(&tls->trust);
    tls_checks_deinit(&tls->checks);
    free(tls->host);
    buffer_deinit(&tls->output);
    free(tls);
    return NULL;
}

/* ---- receiving ---- */

static void note_peer(struct tls *tls) {
    X509 *certificate;

    if (tls->greeted || !SSL_is_init_finished(tls->ssl))
        return;
    tls->greeted = true;
    trust_deinit(&tls->trust);
    certificate = SSL_get0_peer_certificate(tls->ssl);
    if (certificate && tls->checks.like_etcd) {
        _cleanup_free_ char *name = etcd_common_name(certificate);

        if (strlen(name) <= TLS_NAME_MAX)
            strcpy(tls->peer_name, name);
    } else if (certificate) {
        tls_common_name(certificate, tls->peer_name);
    }
}

enum tls_result tls_receive(struct tls *tls, const uint8_t *data, size_t size, struct buffer *ret) {
    size_t count = 0;
    int r;

    if (tls->failure.reason)
        return TLS_FAILED;
    tls->input = (struct bytes){data, size};
    ERR_clear_error();
    do {
        uint8_t *target = buffer_reserve(ret, RECORD_SIZE);

        r = SSL_read_ex(tls->ssl, target, RECORD_SIZE, &count);
        if (r == 1)
            ret->size += count;
        note_peer(tls);
    } while (r == 1);
    tls->input = (struct bytes){0};
    switch (SSL_get_error(tls->ssl, r)) {
    case SSL_ERROR_WANT_READ:
        return TLS_GOES_ON;
    case SSL_ERROR_ZERO_RETURN:
        return TLS_ENDED;
    default:
        tls->failure = tls_explain(tls->ssl, tls->role);
        return TLS_FAILED;
    }
}

bool tls_is_open(const struct tls *tls) {
    return tls->greeted && !tls->failure.reason && SSL_is_init_finished(tls->ssl);
}

size_t tls_memory(const struct tls *tls) {
    return SSL_has_pending(tls->ssl) ? RECORD_SIZE + RECORD_OVERHEAD : 0;
}

/* ---- sending ---- */

void tls_seal(struct tls *tls, const uint8_t *data, size_t size) {
    size_t records = size / RECORD_SIZE + 1, count;

    check(tls_is_open(tls));
    if (size == 0 || tls->ended)
        return;
    buffer_reserve(&tls->output, size + records * RECORD_OVERHEAD);
    if (SSL_write_ex(tls->ssl, data, size, &count) != 1)
        tls->failure = tls_explain(tls->ssl, tls->role);
}

void tls_end(struct tls *tls) {
    if (tls->ended || !tls_is_open(tls))
        return;
    tls->ended = true;
    SSL_shutdown(tls->ssl);
    ERR_clear_error();
}

struct buffer *tls_output(struct tls *tls) {
    return &tls->output;
}

/* ---- queries ---- */

bool tls_has_failed(const struct tls *tls) {
    return tls->failure.reason != NULL;
}

const char *tls_reason(const struct tls *tls) {
    return tls->failure.reason ? tls->failure.reason : "nothing is wrong";
}

enum connect_fault tls_fault(const struct tls *tls) {
    return tls->failure.fault;
}

bool tls_is_refused(const struct tls *tls) {
    const enum connect_fault fault = tls->failure.fault;

    return fault == CONNECT_NEEDS_CERTIFICATE || fault == CONNECT_CLIENT_UNTRUSTED ||
           fault == CONNECT_CLIENT_EXPIRED || fault == CONNECT_CLIENT_REVOKED ||
           fault == CONNECT_CLIENT_REJECTED;
}

bool tls_is_untrusted(const struct tls *tls) {
    return SSL_get_verify_result(tls->ssl) != X509_V_OK;
}

bool tls_is_out_of_date(const struct tls *tls) {
    long error = SSL_get_verify_result(tls->ssl);

    return error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID ||
           error == PATH_ISSUER_OUT_OF_DATE;
}

const char *tls_peer_name(const struct tls *tls) {
    return tls->peer_name;
}

X509 *tls_peer_certificate(const struct tls *tls) {
    return SSL_get0_peer_certificate(tls->ssl);
}

bool tls_is_guest(const struct tls *tls) {
    const unsigned char *selected;
    unsigned size;

    if (tls->role != TLS_DIALS_AS_GUEST)
        return tls->admitted_guest;
    SSL_get0_alpn_selected(tls->ssl, &selected, &size);
    return size == guest_protocol[0] && memcmp(selected, guest_protocol + 1, size) == 0;
}

bool tls_begins_with(uint8_t first) {
    enum { CHANGE_CIPHER_SPEC = 20, APPLICATION_DATA = 23 }; /* RFC 8446, section 5.1 */

    return first >= CHANGE_CIPHER_SPEC && first <= APPLICATION_DATA;
}
