/*
 * tls: TLS by OpenSSL, as a machine that takes bytes and gives bytes: what is read from and
 * written to sockets, when, and what the journal hears of it are the business of others. No secret
 * gets into a failure or a reason. May use base, certificates and OpenSSL.
 *
 * A connection has a session; all sessions share the credentials that they begin with.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/memory.h"
#include "tls/credentials.h"

enum tls_role {
    TLS_ACCEPTS_CLIENT, /* of which the certificate is that of a user, or of a node */
    TLS_ACCEPTS_NODE,   /* both show the certificate of a node */
    TLS_DIALS_NODE,     /* the same */
    TLS_DIALS_HOST,     /* as a client: the certificate has to be for the host that was dialled */
    TLS_DIALS_ETCD,     /* needs tls_credentials_load_for_etcd(); a NULL host is not checked */
};

/* What TLS_ACCEPTS_CLIENT wants of the other side. */
enum tls_demand { TLS_WANTS_NO_CERTIFICATE, TLS_ALLOWS_CERTIFICATE, TLS_REQUIRES_CERTIFICATE };

struct tls_options {
    enum tls_role role;
    enum tls_demand demand;
    const char *host; /* for TLS_DIALS_HOST and _ETCD: a name or an address, without a port */
    bool http; /* for TLS_ACCEPTS_CLIENT: negotiates HTTP by ALPN, and also accepts TLS 1.2 */
};

struct tls;

/* The credentials may be freed while the session goes on. A session that dials has its first bytes
 * to send at once. */
struct tls *tls_new(const struct tls_credentials *credentials, const struct tls_options *options);
/* Takes NULL; returns NULL. */
struct tls *tls_free(struct tls *tls);

enum tls_result {
    TLS_GOES_ON,
    TLS_ENDED,  /* the other side sends no more */
    TLS_FAILED, /* for the reason that tls_reason() says; nothing more is taken or sealed */
};

/* Takes bytes that were received, and appends what they say to *ret. Look for output after it. */
enum tls_result tls_receive(struct tls *tls, const uint8_t *data, size_t size, struct buffer *ret);
/* Whether something can be sealed now: not before the handshake is done, nor while keys change. */
bool tls_is_open(const struct tls *tls);
/* Adds data, sealed, to the output of an open session. */
void tls_seal(struct tls *tls, const uint8_t *data, size_t size);
/* Adds the word that nothing more is sent. */
void tls_end(struct tls *tls);
/* Bytes for the other side, which the caller takes out. A session that failed may have a last word
 * there. */
struct buffer *tls_output(struct tls *tls);
/* Bytes that it may hold of what has not arrived whole. */
size_t tls_memory(const struct tls *tls);

/* Why it failed, as a sentence without its first capital and its last point. Holds nothing that
 * came from the other side. */
const char *tls_reason(const struct tls *tls);
/* Whether it failed because the other side has refused the certificate shown to it, or misses one:
 * that ends its handshake, so it has taken nothing that was sealed. */
bool tls_is_refused(const struct tls *tls);
/* Whether it failed because the certificate of the other side was not accepted. */
bool tls_is_untrusted(const struct tls *tls);
/* The common name in the certificate of the other side; empty: it has shown none, it has no single
 * name, or the handshake is not done. */
const char *tls_peer_name(const struct tls *tls);

/* Verifies the other side of an open session again, against new credentials. Returns NULL if it is
 * still trusted, or a reason like tls_reason(). The expiry of a node certificate is ignored. */
const char *tls_recheck(struct tls *tls, const struct tls_credentials *credentials,
                        enum tls_demand demand);

/* Whether this can be the first byte of somebody who speaks TLS. A frame of raftkv never begins
 * with it: its length would be above all limits. */
bool tls_begins_with(uint8_t first);
