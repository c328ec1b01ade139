/* Validates the names and addresses in certificates. */
#include <ctype.h>
#include <string.h>

#include "base/address.h"
#include "base/limits.h"
#include "tls/certificates/certificates.h"

void subject_deinit(struct subject *identity) {
    free(identity->name);
    free(identity->addresses);
    *identity = (struct subject){0};
}

bool subject_same_name(const struct subject *a, const struct subject *b) {
    if (a->kind != CERTIFICATE_NODE || b->kind != CERTIFICATE_NODE)
        return strcmp(a->name, b->name) == 0;
    return member_names_conflict(a->name, b->name);
}

static bool user_name_valid(const char *name) {
    size_t length = strlen(name);

    if (length == 0 || length > CERTIFICATE_NAME_MAX || !isalnum((unsigned char)name[0]))
        return false;
    for (size_t i = 0; i < length; i++)
        if (!(isascii(name[i]) && (isalnum((unsigned char)name[i]) || strchr("._@+-", name[i]))))
            return false;
    return true;
}

/* A CA's name may be any printable ASCII. */
static bool authority_name_valid(const char *name) {
    size_t length = strlen(name);

    for (size_t i = 0; i < length; i++)
        if (!isascii(name[i]) || !isprint((unsigned char)name[i]))
            return false;
    return length > 0 && length <= CERTIFICATE_NAME_MAX;
}

static int check_name(const struct subject *identity, struct failure *failure) {
    const char *name = identity->name;
    char member[MEMBER_NAME_MAX + 1];

    switch (identity->kind) {
    case CERTIFICATE_NODE:
        if (member_name_of_certificate(name, member))
            return 0;
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "\"%.80s\" is not a valid node name or host name: use at most %d "
                           "letters, digits and _ - .",
                           name, MEMBER_NAME_MAX);
    case CERTIFICATE_USER:
        if (user_name_valid(name))
            return 0;
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "\"%.80s\" is not a valid user name: use at most %d letters, digits and "
                           ". _ @ + -, starting with a letter or digit.",
                           name, CERTIFICATE_NAME_MAX);
    case CERTIFICATE_AUTHORITY:
        if (authority_name_valid(name))
            return 0;
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The name of a CA must have 1 to %d printable ASCII characters.",
                           CERTIFICATE_NAME_MAX);
    default:
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The extended key usage must be serverAuth and clientAuth for a node, "
                           "or only clientAuth for a user.");
    }
}

/* Whether this is a valid host name or IP address. Other text with only digits and dots is refused,
 * because it is probably a mistyped IP address. */
static bool host_valid(const char *host) {
    char with_port[ADDRESS_MAX + 1], ignored[ADDRESS_MAX + 1];
    unsigned port;

    if (host_is_numeric(host))
        return true;
    return strlen(host) <= 253 && host[strspn(host, "0123456789.")] && host[0] != '.' &&
           snprintf(with_port, sizeof with_port, "%s:1", host) > 2 &&
           address_split(with_port, ignored, &port) == 0 && host[0] != '[';
}

static bool has_address(const char *addresses, const char *wanted) {
    size_t length = strlen(wanted);

    for (const char *at = addresses; (at = strstr(at, wanted)); at += length)
        if ((at == addresses || at[-1] == ',') && (at[length] == ',' || !at[length]))
            return true;
    return false;
}

static void add_address(char **addresses, const char *address) {
    char *longer;

    if (has_address(*addresses, address))
        return;
    longer = xasprintf("%s%s%s", *addresses, **addresses ? "," : "", address);
    free(*addresses);
    *addresses = longer;
}

int subject_check(struct subject *identity, struct failure *failure) {
    _cleanup_free_ char *given = identity->addresses ? xstrdup(identity->addresses) : xstrdup("");
    _cleanup_free_ char *addresses = xstrdup("");
    char *rest = given, *address;
    int r = check_name(identity, failure);

    if (r != 0)
        return r;
    if (identity->kind != CERTIFICATE_NODE) {
        free(TAKE(identity->addresses));
        return 0;
    }
    while ((address = strsep(&rest, ", "))) {
        if (!*address)
            continue;
        if (!host_valid(address))
            return failure_set(
                failure, ERROR_INVALID_ARGUMENT,
                "\"%.80s\" is not a valid address: use a host name or an IP address, without a "
                "port.",
                address);
        add_address(&addresses, address);
    }
    add_address(&addresses, "localhost");
    add_address(&addresses, "127.0.0.1");
    add_address(&addresses, "::1");
    free(identity->addresses);
    identity->addresses = TAKE(addresses);
    return 0;
}
