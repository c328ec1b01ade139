#include "service/auth/passwords.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <string.h>

#include "base/memory.h"
#include "base/token.h"
#include "proto/bytes.h"
#include "service/auth/auth.h"
#include "service/core/core.h"

enum {
    SALT_SIZE = 16,
    HASH_SIZE = 32,
    COST = 15,
    COST_OF_TOKEN = 4,
    COST_MAX = 20, /* of one that another version has made */
    BLOCK_SIZE = 8,
    MEMORY_OF_COST = 128 * BLOCK_SIZE, /* bytes, times 2^cost */
};

struct password_job {
    struct job job;
    struct call *call; /* held */
    char password[PASSWORD_MAX + 1];
    uint8_t salt[SALT_SIZE], made[HASH_SIZE], expected[HASH_SIZE];
    uint32_t cost;
    uint64_t revision; /* of the password to compare with; 0: there is none */
    bool made_it;
    void (*next)(struct call *call); /* or: */
    password_checked checked;
};

static void run(struct job *job) {
    struct password_job *work = container_of(job, struct password_job, job);

    work->made_it =
        EVP_PBE_scrypt(work->password, strlen(work->password), work->salt, SALT_SIZE,
                       1ull << work->cost, BLOCK_SIZE, 1,
                       (uint64_t)(MEMORY_OF_COST + 1024) << work->cost, work->made, HASH_SIZE) == 1;
}

static void take_hash(const struct password_job *work) {
    Raftkv__V1__PasswordHash *hash = xmalloc(sizeof *hash);
    char *password = work->call->request->set_user->password;

    raftkv__v1__password_hash__init(hash);
    hash->salt = bytes_field(xmemdup(work->salt, SALT_SIZE), SALT_SIZE);
    hash->hash = bytes_field(xmemdup(work->made, HASH_SIZE), HASH_SIZE);
    hash->cost = work->cost;
    work->call->new_password = hash;
    OPENSSL_cleanse(password, strlen(password));
}

static void tell(const struct password_job *work) {
    if (!work->made_it) {
        call_fail_with(work->call, ERROR_INTERNAL, "The password could not be hashed.");
        return;
    }
    if (work->checked) {
        bool matches = CRYPTO_memcmp(work->made, work->expected, HASH_SIZE) == 0;

        work->checked(work->call, matches ? work->revision : 0);
        return;
    }
    take_hash(work);
    work->next(work->call);
}

static void done(struct job *job) {
    struct password_job *work = container_of(job, struct password_job, job);
    struct call *call = work->call;

    if (call->service)
        call->service->auth->passwords_waiting--;
    if (!call->ended) {
        call->stage = &stage_routing;
        tell(work);
    }
    call_release(call);
    OPENSSL_cleanse(work, sizeof *work);
    free(work);
}

static const struct stage stage_hashing = {.name = "working on a password"};

static void begin(struct call *call, const char *password, const struct password_job *like) {
    struct service *service = call->service;
    struct password_job *work;

    if (service->auth->passwords_waiting >= PASSWORDS_WAITING_MAX) {
        call_fail_with(call, ERROR_BUSY,
                       "%d passwords wait to be worked on by member %s already; nothing happened.",
                       PASSWORDS_WAITING_MAX, service->identity->name);
        return;
    }
    service->auth->passwords_waiting++;
    work = xmemdup(like, sizeof *like);
    work->job = (struct job){.run = run, .done = done};
    work->call = call;
    strcpy(work->password, password); /* validate_password() checks its limit */
    call->stage = &stage_hashing;
    call_hold(call);
    service->host->submit(service->host, LANE_PASSWORDS, &work->job);
}

static uint32_t cost_of(const char *password) {
    return is_token(password) ? COST_OF_TOKEN : COST;
}

void password_hide(struct call *call, void (*next)(struct call *call)) {
    struct host *host = call->service->host;
    struct password_job work = {.cost = cost_of(call->request->set_user->password), .next = next};
    const uint64_t salt[] = {host->random(host), host->random(host)};

    memcpy(work.salt, salt, SALT_SIZE);
    begin(call, call->request->set_user->password, &work);
}

void password_check(struct call *call, const char *password, const Raftkv__V1__StoredUser *user,
                    password_checked checked) {
    struct password_job work = {.cost = cost_of(password), .checked = checked};
    const Raftkv__V1__PasswordHash *hash = user ? user->password : NULL;

    /* How long it takes depends on what was sent, and does not tell which users there are. */
    if (hash && (hash->cost == COST_OF_TOKEN) == is_token(password) &&
        hash->salt.len == SALT_SIZE && hash->hash.len == HASH_SIZE && hash->cost > 0 &&
        hash->cost <= COST_MAX) {
        memcpy(work.salt, hash->salt.data, SALT_SIZE);
        memcpy(work.expected, hash->hash.data, HASH_SIZE);
        work.cost = hash->cost;
        work.revision = user->password_revision;
    }
    begin(call, password, &work);
}
