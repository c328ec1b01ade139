/* caller: what a connection proves about its client, whatever protocol it carries. */
#pragma once

#include "cluster/certificate_id.h"
#include "cluster/client_certificate.h"
#include "net/connection.h"

/* Whether others on the network can read what the client sends: it is remote and uses no TLS. */
bool caller_is_exposed(const struct connection *connection);
/* Whether the client is on another machine, or uses TLS without a certificate. */
bool caller_is_outsider(const struct connection *connection);
/* Returns why the client must log in even while access control is off, as a static clause, or NULL
 * if it need not. */
const char *caller_objection(const struct connection *connection);
/* Whether the connection proves who the client is: by a certificate or, if the port has no TLS, by
 * the account that owns its socket. */
bool caller_is_known(const struct connection *connection);
/* The user name in the client's certificate, valid until the connection closes. Empty if there is
 * none, or if it is longer than USER_NAME_MAX: a truncated name could be another user's. */
const char *caller_user(const struct connection *connection);
/* Identifies the client's certificate. This works even with CertificateUsers=no, because a revoked
 * certificate must be refused there too. */
struct certificate_id caller_certificate_id(const struct connection *connection);
/* Describes the client's certificate. The result is zeroed unless the certificate names a user. */
struct client_certificate caller_certificate(const struct connection *connection);
/* Writes the client's address to `text` as HOST:PORT, or an empty string if the connection is
 * broken. */
void caller_address(const struct connection *connection, char *text, size_t size);
