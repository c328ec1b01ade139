/* etcd_names: the names in a certificate, read and matched as etcd does, by the rules of Go. */
#pragma once

#include <openssl/x509v3.h>

/* Returns the certificate's last common name, malloc'd. The result is empty if there is no common
 * name, or if it contains a NUL. */
char *etcd_common_name(const X509 *certificate);

/* Whether a subject alternative name matches this host name or IP address. */
bool etcd_is_valid_for(const X509 *certificate, const char *host);

/* Whether a CA with these constraints may issue the certificate. The constraints apply only to
 * alternative names that are host names, IP addresses, email addresses or URIs. */
bool etcd_names_are_permitted(const X509 *certificate, const NAME_CONSTRAINTS *constraints);
/* Whether the name is a host name, an IP address, an email address or a URI. */
bool etcd_knows_name(const GENERAL_NAME *name);
