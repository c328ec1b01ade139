#include "tls/etcd_names.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/memory.h"
#include "base/starts_with.h"

static void names_free(GENERAL_NAMES **names) {
    GENERAL_NAMES_free(*names);
}

static char *copy_text(const uint8_t *data, int size) {
    bool is_text = size > 0 && !memchr(data, 0, (size_t)size);

    return is_text ? xasprintf("%.*s", size, (const char *)data) : xstrdup("");
}

static char *text_of(const ASN1_STRING *string) {
    return copy_text(ASN1_STRING_get0_data(string), ASN1_STRING_length(string));
}

char *etcd_common_name(const X509 *certificate) {
    const X509_NAME *subject = X509_get_subject_name(certificate);
    unsigned char *text = NULL;
    int last = -1, size = 0;
    char *name;

    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;)
        last = at;
    if (last >= 0)
        size = ASN1_STRING_to_UTF8(&text,
                                   X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    name = copy_text(text, size);
    OPENSSL_free(text);
    return name;
}

/* ---- hosts ---- */

/* An IPv4 address equals its IPv6 form. */
static bool is_address(const ASN1_OCTET_STRING *name, const struct in6_addr *address) {
    const uint8_t *bytes = ASN1_STRING_get0_data(name);
    int size = ASN1_STRING_length(name);

    if (size == 4)
        return IN6_IS_ADDR_V4MAPPED(address) && memcmp(bytes, &address->s6_addr[12], 4) == 0;
    return size == sizeof *address && memcmp(bytes, address, sizeof *address) == 0;
}

static bool parse_address(const char *host, struct in6_addr *ret) {
    *ret = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    return inet_pton(AF_INET, host, &ret->s6_addr[12]) == 1 || inet_pton(AF_INET6, host, ret) == 1;
}

/* A wildcard stands for the first label. Unlike OpenSSL, Go allows it before a top-level domain. */
static bool is_host(const ASN1_IA5STRING *name, const char *host) {
    _cleanup_free_ char *text = text_of(name);
    const char *pattern = text;
    size_t length;

    if (starts_with(pattern, "*.") && host[0] != '.') {
        pattern++;
        host = strchrnul(host, '.');
    }
    length = strlen(pattern);
    return length > 0 && strncasecmp(pattern, host, length) == 0 &&
           (!host[length] || strcmp(host + length, ".") == 0);
}

bool etcd_is_valid_for(const X509 *certificate, const char *host) {
    _cleanup_(names_free) GENERAL_NAMES *names =
        X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    struct in6_addr address;
    bool is_numeric = parse_address(host, &address);

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

        if (is_numeric ? name->type == GEN_IPADD && is_address(name->d.iPAddress, &address)
                       : name->type == GEN_DNS && is_host(name->d.dNSName, host))
            return true;
    }
    return false;
}

/* ---- name constraints (RFC 5280, section 4.2.1.10) ---- */

bool etcd_knows_name(const GENERAL_NAME *name) {
    return name->type == GEN_DNS || name->type == GEN_IPADD || name->type == GEN_EMAIL ||
           name->type == GEN_URI;
}

/* `network` is an address followed by a mask. */
static bool is_in_network(const ASN1_OCTET_STRING *address, const ASN1_OCTET_STRING *network) {
    const uint8_t *host = ASN1_STRING_get0_data(address), *net = ASN1_STRING_get0_data(network);
    int size = ASN1_STRING_length(address);

    if (ASN1_STRING_length(network) != 2 * size)
        return false;
    for (int i = 0; i < size; i++)
        if ((host[i] ^ net[i]) & net[size + i])
            return false;
    return true;
}

/* A domain with a leading dot includes only the names below it. */
static bool is_in_domain(const char *host, const char *domain) {
    const char *end;

    if (strlen(host) < strlen(domain))
        return false;
    end = host + strlen(host) - strlen(domain);
    if (strcasecmp(end, domain) != 0)
        return false;
    if (!domain[0] || domain[0] == '.')
        return true;
    return end == host || end[-1] == '.'; /* the match must start where a label starts */
}

/* The part of a name that constraints apply to, malloc'd. Empty if it has none. */
static char *domain_of(const GENERAL_NAME *name) {
    _cleanup_free_ char *text = text_of(name->d.ia5);
    char *host;
    struct in6_addr ignored;

    if (name->type == GEN_EMAIL)
        return xstrdup(strchr(text, '@') ? strrchr(text, '@') + 1 : "");
    if (name->type == GEN_DNS)
        return TAKE(text);
    if (!strstr(text, "://"))
        return xstrdup("");
    host = strstr(text, "://") + strlen("://");
    host[strcspn(host, "/?#")] = 0;
    host = strchr(host, '@') ? strrchr(host, '@') + 1 : host;
    host[strcspn(host, ":[")] = 0;
    return xstrdup(parse_address(host, &ignored) ? "" : host);
}

static bool is_within(const GENERAL_NAME *name, const GENERAL_NAME *base, bool is_excluded) {
    _cleanup_free_ char *host = NULL, *domain = NULL;

    if (name->type == GEN_IPADD)
        return is_in_network(name->d.iPAddress, base->d.iPAddress);
    host = domain_of(name);
    domain = text_of(base->d.ia5);
    if (!host[0] || host[strlen(host) - 1] == '.')
        return is_excluded; /* the name cannot be compared */
    if (name->type == GEN_EMAIL && strchr(domain, '@')) {
        _cleanup_free_ char *mailbox = text_of(name->d.ia5);

        return strncmp(mailbox, domain, strcspn(domain, "@") + 1) == 0 &&
               strcasecmp(mailbox, domain) == 0;
    }
    /* A wildcard name also counts as excluded if it matches the excluded host. */
    return is_in_domain(host, domain) ||
           (is_excluded && name->type == GEN_DNS && is_host(name->d.dNSName, domain));
}

static bool is_permitted(const GENERAL_NAME *name, const NAME_CONSTRAINTS *constraints) {
    bool is_restricted = false;

    for (int i = 0; i < sk_GENERAL_SUBTREE_num(constraints->excludedSubtrees); i++) {
        const GENERAL_NAME *base = sk_GENERAL_SUBTREE_value(constraints->excludedSubtrees, i)->base;

        if (base->type == name->type && is_within(name, base, true))
            return false;
    }
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(constraints->permittedSubtrees); i++) {
        const GENERAL_NAME *base =
            sk_GENERAL_SUBTREE_value(constraints->permittedSubtrees, i)->base;

        if (base->type == name->type && is_within(name, base, false))
            return true;
        is_restricted |= base->type == name->type;
    }
    return !is_restricted;
}

bool etcd_names_are_permitted(const X509 *certificate, const NAME_CONSTRAINTS *constraints) {
    _cleanup_(names_free) GENERAL_NAMES *names =
        X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

        if (etcd_knows_name(name) && !is_permitted(name, constraints))
            return false;
    }
    return true;
}
