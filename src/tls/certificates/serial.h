/*
 * serial: serial numbers that let a CRL reject certificates which its author has never seen.
 *
 * Any node with a copy of the CA issues and renews certificates, and keeps no record. So the serial
 * number of a certificate holds a time of first issue, which renewals keep.
 * A CRL has three more kinds of entry, whose serial numbers belong to no certificate:
 *
 * - An entry for a name rejects that name's certificates if first issued up to the entry's date.
 * - An entry for a key rejects that key's renewable certificates.
 * - An entry for a machine rejects root's certificates there. Those name the machine's node, and
 *   have a time of their own (struct machine_terms), which is compared with the entry's date.
 *   The service also refuses clients with that node's certificate, by its time of first issue. The
 *   TLS layer does not, so the node can still reach a peer port, and learn of its removal.
 *
 * Such a time only orders a certificate and a revocation. It comes from a clock only if the cluster
 * records it, as for an invitation. Otherwise it is the name's last known revocation plus one,
 * which the next revocation covers whatever the clocks show. A revocation also reaches at least to
 * the present, because releases before 0.12.0 always take the time from the clock.
 *
 * Other programs see an ordinary CRL. Free the returned serial numbers with ASN1_INTEGER_free().
 */
#pragma once

#include "cluster/revoked_set.h"
#include "tls/certificates/certificates.h"

/* A time of first issue that is later than any revocation of a name. */
constexpr int64_t SERIAL_TIME_MAX = (INT64_C(1) << 40) - 1;

/* Creates the serial number of a new certificate. Returns NULL if there is no randomness. */
ASN1_INTEGER *serial_new(const struct terms *terms);
ASN1_INTEGER *serial_of_name(const struct subject *identity);
ASN1_INTEGER *serial_of_key(const X509 *certificate);
ASN1_INTEGER *serial_of_machine(const char *node);
ASN1_INTEGER *serial_from_bytes(const uint8_t bytes[static CERTIFICATE_SERIAL_SIZE]);
bool serial_is_ours(const ASN1_INTEGER *serial);

/* The result is zeroed unless serial_is_ours(). For a node's certificate, it only has the machine.
 */
struct certificate_id certificate_identify(X509 *certificate);

/* The serial numbers as bytes, for sets of revocations. */
void serial_bytes_of_name(const struct subject *identity,
                          uint8_t ret[static CERTIFICATE_SERIAL_SIZE]);
user_serial_function serial_bytes_of_user;
user_serial_function serial_bytes_of_machine;
/* Adds the entries that revoke a certificate and its renewals, if serial_is_ours(). */
void certificate_collect_serials(X509 *certificate, uint64_t date, struct buffer *set);
/* Whether a sorted set revokes the certificate, as crl_lists() would. The issuer does not matter,
 * because certificates keep their terms when the CA is replaced. */
bool certificate_is_in_set(X509 *certificate, const struct buffer *set);
