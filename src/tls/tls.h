/*
 * TLS on memory buffers, with OpenSSL. It never uses sockets or logs, and its failures and reasons
 * never contain secrets. May use base and OpenSSL.
 *
 * Each connection has one session, and sessions share the credentials that they were created with.
 */
#pragma once

#include <openssl/types.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/memory.h"
#include "tls/credentials.h"

enum tls_role {
    TLS_ACCEPTS_CLIENT, /* the client's certificate may be that of a user or a node */
    TLS_ACCEPTS_NODE,   /* both sides present a node certificate */
    TLS_DIALS_NODE,     /* both sides present a node certificate */
    TLS_DIALS_HOST,     /* as a client: the certificate must match the dialled host */
    TLS_DIALS_AS_GUEST, /* with tls_guest_new() */
    TLS_DIALS_ETCD,     /* needs tls_credentials_load_for_etcd(); a NULL host is not checked */
};

/* Whether TLS_ACCEPTS_CLIENT requests a client certificate. */
enum tls_demand { TLS_WANTS_NO_CERTIFICATE, TLS_ALLOWS_CERTIFICATE, TLS_REQUIRES_CERTIFICATE };

struct tls_options {
    enum tls_role role;
    enum tls_demand demand;
    const char *host;   /* for TLS_DIALS_HOST and _ETCD: a name or an address, without a port */
    bool http;          /* for TLS_ACCEPTS_CLIENT: also accepts TLS 1.2, as HTTP clients need */
    bool admits_guests; /* for TLS_ACCEPTS_CLIENT: see tls_is_guest() */
    bool can_wait;      /* for TLS_DIALS_HOST: see tls_hello_can_wait() */
    bool rereads;       /* for TLS_DIALS_HOST: see tls_client_rereads() */
};

enum { TLS_FINGERPRINT_SIZE = 32 };

struct tls;

/* The session may outlive the credentials. A session that dials has output to send immediately,
 * unless tls_has_failed(). */
struct tls *tls_new(const struct tls_credentials *credentials, const struct tls_options *options);
/* Dials as a guest, who has no TLS files yet. The other side must present a node certificate. Its
 * chain must include the CA certificate whose SHA-256 hash is `fingerprint`. The host is not
 * checked. Returns NULL if OpenSSL's configuration allows no TLS. */
struct tls *tls_guest_new(const uint8_t fingerprint[static TLS_FINGERPRINT_SIZE],
                          struct failure *failure);
/* Accepts NULL, and returns NULL. */
struct tls *tls_free(struct tls *tls);

enum tls_result {
    TLS_GOES_ON,
    TLS_ENDED,  /* the other side sends no more */
    TLS_FAILED, /* see tls_reason(); nothing more can be received or sent */
};

/* Processes received bytes, and appends their plaintext to *ret. This may produce output. */
enum tls_result tls_receive(struct tls *tls, const uint8_t *data, size_t size, struct buffer *ret);
/* Whether data can be sent now: not before the handshake is complete, nor during a key update. */
bool tls_is_open(const struct tls *tls);
/* Encrypts data and appends it to the output of an open session. */
void tls_seal(struct tls *tls, const uint8_t *data, size_t size);
/* Appends close_notify to the output. */
void tls_end(struct tls *tls);
/* The bytes to send, which the caller removes. After a failure they may hold an alert. */
struct buffer *tls_output(struct tls *tls);
/* An upper bound on the memory held for an incomplete record. */
size_t tls_memory(const struct tls *tls);

/* Why the session failed, in lower case and without a final period. Never quotes the other side. */
const char *tls_reason(const struct tls *tls);
/* The same for a program; CONNECT_FAULT_NONE if the reason has no constant. */
enum connect_fault tls_fault(const struct tls *tls);
bool tls_has_failed(const struct tls *tls);
/* Whether the session failed because the other side rejected our certificate, or required one that
 * we lack. The other side has then aborted its handshake, and has processed none of our data. */
bool tls_is_refused(const struct tls *tls);
/* Whether the session failed because the certificate of the other side was not accepted. */
bool tls_is_untrusted(const struct tls *tls);
/* Whether the session failed because the other side's certificate has expired, or is not valid
 * yet. */
bool tls_is_out_of_date(const struct tls *tls);
/* The common name in the other side's certificate. Empty if there is no certificate, it has no
 * single name, or the handshake is not done. */
const char *tls_peer_name(const struct tls *tls);
/* Returns the other side's certificate, or NULL if it has presented none. */
X509 *tls_peer_certificate(const struct tls *tls);
/*
 * Whether the other side of an open session may connect from this numeric address. That is so if it
 * has presented no certificate, or if its certificate has this address, or has no host names and
 * addresses at all. Otherwise *ret_names gets the certificate's host names, for the caller to look
 * up, separated by spaces (malloc'd).
 */
bool tls_peer_has_address(const struct tls *tls, const char *address, char **ret_names);
/* Whether both sides have agreed, by ALPN, that the client is a guest. A guest is not asked for a
 * certificate, regardless of enum tls_demand, and may only present an invitation's token. */
bool tls_is_guest(const struct tls *tls);

/* Verifies the other side of an open session again, against new credentials. Returns NULL if it is
 * still trusted, or a reason like tls_reason(). The certificate's dates are checked only for a
 * client, and only under raftkv's rules. */
const char *tls_recheck(struct tls *tls, const struct tls_credentials *credentials,
                        enum tls_demand demand);

/* Whether a TLS stream can start with this byte. A raftkv frame never does, because its length
 * would exceed all limits. */
bool tls_begins_with(uint8_t first);
/* Whether a client's first bytes (its ClientHello) say that its handshake can wait, so that other
 * handshakes may be served first. */
bool tls_hello_can_wait(const uint8_t *data, size_t size);
/* Whether the client has said that it will find a renewed certificate for its next connection. */
bool tls_client_rereads(const struct tls *tls);
