/*
 * The tokens of a login. Only a token that was issued is accepted, in upper or lower case, and only
 * by its own cluster and within its lifetime.
 *
 * Input: 1 byte (flags), 1 byte (seconds since the login), 1 byte (where the token is changed),
 * 1 byte (how many characters are removed there), the characters that are inserted.
 */
#include <strings.h>
#include <sys/param.h>

#include "fuzz.h"
#include "proto/bytes.h"
#include "service/auth/auth.h"
#include "service/auth/ticket.h"
#include "service/core/core.h"

#define USER "alice"
enum { EXPIRES = 1, RENEWS = 2, OTHER_CLUSTER = 4, OLD_PASSWORD = 8 };
enum { LIFETIME_MS = 100 * 1000, PASSWORD_REVISION = 7 };

static Raftkv__V1__PasswordHash password;
static uint64_t now;

/* The next two functions are stubs for the table of users and for the raft member. */
const struct kv_user *kv_find_user(const struct kv_access *access, const char *name) {
    static Raftkv__V1__StoredUser stored = {.password = &password,
                                            .password_revision = PASSWORD_REVISION};
    static struct kv_user user = {.stored = &stored};

    (void)access;
    return strcmp(name, USER) == 0 ? &user : NULL;
}

const struct configuration *member_configuration(const struct member *member) {
    static const struct configuration none;

    (void)member;
    return &none;
}

static uint64_t wall_clock(struct host *host) {
    (void)host;
    return now;
}

/* The secret is a hash, so that no input can guess it. */
static struct ticket_secret set_password(bool is_old) {
    struct ticket_secret secret;

    password = (Raftkv__V1__PasswordHash){.hash = bytes_field_of("stored")};
    secret = ticket_secret_of_old_password(&password);
    if (!is_old) {
        secret.bytes[0]++;
        password.ticket_hash = ticket_hash_new(&secret);
    }
    return secret;
}

static char *change(const char *token, struct input *input) {
    size_t length = strlen(token), at = take_byte(input) % (length + 1);
    size_t end = at + take_byte(input);
    _cleanup_free_ char *inserted = take_text(input, input->size);

    return xasprintf("%.*s%s%s", (int)at, token, inserted, token + MIN(end, length));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct input input = {data, size};
    uint8_t flags = take_byte(&input);
    uint64_t age = take_byte(&input) * UINT64_C(1000);
    struct ticket_secret secret = set_password(flags & OLD_PASSWORD);
    struct host host = {.wall_clock = wall_clock};
    struct identity identity = {.cluster_id = 1};
    struct auth auth = {0};
    struct service service = {.host = &host, .identity = &identity, .auth = &auth};
    struct asker asker = {.user = "admin", .password_revision = 1};
    _cleanup_free_ char *token = NULL;
    char issued[TICKET_MAX + 1];
    bool is_valid;

    now = UINT64_C(1800000000000);
    ticket_set_lifetime(&service, flags & EXPIRES ? LIFETIME_MS : 0, flags & RENEWS);
    ticket_issue(&service, USER, &secret, issued);
    token = change(issued, &input);
    now += age;
    identity.cluster_id += flags & OTHER_CLUSTER;
    is_valid = strcasecmp(token, issued) == 0 && strncmp(token, USER, strlen(USER)) == 0 &&
               !(flags & OTHER_CLUSTER) && !((flags & EXPIRES) && age >= LIFETIME_MS);

    ticket_identify(&service, token, &asker);
    check(asker.password_revision == (is_valid ? PASSWORD_REVISION : PASSWORD_UNVERIFIED));
    check(strnlen(asker.user, sizeof asker.user) <= USER_NAME_MAX);
    check(strncmp(asker.user, token, strlen(asker.user)) == 0);
    /* The leader checks a forwarded token again. */
    check(is_valid == (strcmp(asker.user, USER) == 0 && ticket_matches(&asker, &password)));
    free(password.ticket_hash.data);
    free(auth.ticket_uses);
    return 0;
}
