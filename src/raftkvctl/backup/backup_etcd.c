/* backup-etcd: saves the data of a running etcd as a raftkv backup. */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "backup/format/backup_builder.h"
#include "backup/format/backup_read.h"
#include "base/address.h"
#include "base/check.h"
#include "base/starts_with.h"
#include "raftkvctl/backup/backup.h"
#include "raftkvctl/backup/backup_target.h"
#include "raftkvctl/etcd/keyspace.h"
#include "raftkvctl/output/json.h"

/* ---- copying ---- */

struct copy_result {
    struct keyspace keyspace;
    struct backup_totals totals;
};

struct copy {
    struct remote *remote;
    struct backup_builder *builder;
};

static void print_warning(void *, const char *sentence) {
    notice("%s", sentence);
}

static struct backup_header header_of(const struct keyspace *keyspace) {
    return (struct backup_header){
        .cluster_id = keyspace->cluster_id,
        .snapshot.index = keyspace->revision,
        .snapshot.term = keyspace->term, /* Patroni refuses a term that decreases */
        .snapshot.records_estimate = keyspace->count,
        .snapshot.protocol = PROTOCOL_V5,
        .taken = MIN((uint64_t)time(NULL), BACKUP_TAKEN_MAX),
    };
}

static int write_key(void *data, const struct snapshot_record *record) {
    struct copy *copy = data;

    return backup_builder_add_key(copy->builder, record, &copy->remote->failure);
}

static int copy_some_leases(struct remote *remote, struct backup_builder *builder,
                            Etcd__LeaseStatus *const leases[], size_t count) {
    Etcd__LeaseTimeToLiveRequest bodies[CHANNEL_CALLS_MAX];
    const ProtobufCMessage *requests[CHANNEL_CALLS_MAX] = {0};
    struct bytes responses[CHANNEL_CALLS_MAX];
    int r;

    for (size_t i = 0; i < count; i++) {
        etcd__lease_time_to_live_request__init(&bodies[i]);
        bodies[i].id = leases[i]->id;
        requests[i] = &bodies[i].base;
    }
    r = remote_call_many(remote, "/etcdserverpb.Lease/LeaseTimeToLive", requests, count, responses);
    for (size_t i = 0; r == 0 && i < count; i++) {
        _cleanup_(remote_response_free) Etcd__LeaseTimeToLiveResponse *response = NULL;

        r = remote_unpack(remote, responses[i], &etcd__lease_time_to_live_response__descriptor,
                          &response);
        if (r == 0 && response->grantedttl > 0)
            r = backup_builder_add_etcd_lease(builder, leases[i]->id, response->grantedttl,
                                              &remote->failure);
    }
    return r;
}

/* Adds the leases that exist now. For a lease that has ended since the copied revision, the builder
 * adds a substitute. The backup thus has all keys of that revision, and the new cluster deletes the
 * keys of such a lease, as etcd did. */
static int leases_copy(struct remote *remote, struct backup_builder *builder) {
    _cleanup_(remote_response_free) Etcd__LeaseLeasesResponse *response = NULL;
    const Etcd__Empty request = ETCD__EMPTY__INIT;
    int r = remote_call(remote, "/etcdserverpb.Lease/LeaseLeases", &request.base,
                        &etcd__lease_leases_response__descriptor, &response);

    for (size_t i = 0; r == 0 && i < response->n_leases; i += CHANNEL_CALLS_MAX) {
        progress_count("copying", i, response->n_leases, "leases");
        r = copy_some_leases(remote, builder, response->leases + i,
                             MIN(response->n_leases - i, CHANNEL_CALLS_MAX));
    }
    return r;
}

static int write_contents(struct copy *copy, const struct keyspace *keyspace,
                          struct backup_totals *ret) {
    struct remote *remote = copy->remote;
    int r = keyspace_walk(remote, keyspace, "copying", write_key, copy);

    if (r == 0)
        r = leases_copy(remote, copy->builder);
    if (r != 0)
        return r;
    r = backup_builder_finish(copy->builder, ret, &remote->failure);
    if (r == ERROR_TOO_LARGE)
        failure_set(&remote->failure, ERROR_TOO_LARGE,
                    "No backup was written. Delete or shrink the data listed above in etcd.");
    return r;
}

/*
 * Replaces the contents of the target's temporary file with etcd's latest revision.
 * ERROR_TOO_LARGE: data exceeds raftkv's limits, and has been listed on standard error.
 */
static int copy_write(struct remote *remote, struct target *target, struct copy_result *ret) {
    _cleanup_free_ char *path = xstrdup(target->final);
    const struct backup_context context = {.temporary = dirname(path), .warn = print_warning};
    struct copy copy = {.remote = remote};
    struct backup_header header;
    struct copy_result result;
    int r = keyspace_read(remote, &result.keyspace);

    if (r != 0)
        return r;
    if (ftruncate(target->file.fd, 0) < 0 || lseek(target->file.fd, 0, SEEK_SET) < 0)
        return -errno;
    header = header_of(&result.keyspace);
    copy.builder = backup_builder_new(target->file.fd, &header, &context);
    r = write_contents(&copy, &result.keyspace, &result.totals);
    backup_builder_free(copy.builder);
    if (r == 0)
        *ret = result;
    return r;
}

/* ---- verifying ---- */

static int hash_key(void *context, const struct snapshot_record *item) {
    const struct state_record *record = &item->record;
    const uint64_t numbers[] = {item->key_size,          record->value_size,
                                record->create_revision, record->modify_revision,
                                record->version,         record->lease};

    check(EVP_DigestUpdate(context, numbers, sizeof numbers) == 1);
    check(EVP_DigestUpdate(context, item->key, item->key_size) == 1);
    check(EVP_DigestUpdate(context, record->value, record->value_size) == 1);
    return 0;
}

static int hash_chunk(void *context, const struct snapshot_chunk *chunk, struct failure *) {
    for (size_t i = 0; i < chunk->count; i++)
        hash_key(context, &chunk->records[i]);
    return 0;
}

/* Compares the keys in the file on disk with a second reading of etcd. */
static int copy_verify(struct remote *remote, struct target *target,
                       const struct keyspace *keyspace) {
    uint8_t of_etcd[SHA256_DIGEST_LENGTH], of_file[SHA256_DIGEST_LENGTH];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    const struct backup_visitor visitor = {.decoded = hash_chunk, .data = context};
    int r;

    check(context && EVP_DigestInit(context, EVP_sha256()) == 1);
    r = keyspace_walk(remote, keyspace, "verifying", hash_key, context);
    check(EVP_DigestFinal(context, of_etcd, NULL) == 1);
    check(EVP_DigestInit(context, EVP_sha256()) == 1);
    if (r == 0)
        r = target_read_back(target, &visitor, &remote->failure);
    check(EVP_DigestFinal(context, of_file, NULL) == 1);
    EVP_MD_CTX_free(context);
    if (r == 0 && memcmp(of_etcd, of_file, sizeof of_file) != 0)
        return failure_set(&remote->failure, ERROR_INTERNAL,
                           "The copy differs from etcd's revision %" PRIu64
                           ". No backup was written.",
                           keyspace->revision);
    return r;
}

/* ---- the command ---- */

enum { ATTEMPTS_MAX = 5 };

struct report {
    struct copy_result copy;
    struct keyspace latest;
    size_t accounts; /* users and roles, which are not copied */
};

static bool was_written(const struct report *report) {
    return report->latest.revision != report->copy.keyspace.revision;
}

static void print_json(const struct output *output, const struct report *report) {
    struct json_object *object = json_object_new_object();

    json_add_id(object, "cluster_id", report->copy.keyspace.cluster_id);
    json_add_number(object, "revision", report->copy.keyspace.revision);
    json_add_number(object, "keys", report->copy.keyspace.count);
    json_add_number(object, "bytes", report->copy.totals.bytes);
    json_add_number(object, "size", report->copy.totals.size);
    json_add_number(object, "leases", report->copy.totals.leases);
    json_add_number(object, "expired_leases", report->copy.totals.ended_leases);
    json_add_number(object, "latest_revision", report->latest.revision);
    json_add_boolean(object, "written_meanwhile", was_written(report));
    json_print(output, object);
}

static void print_text(FILE *file, const struct report *report) {
    const struct copy_result *copy = &report->copy;

    fprintf(file,
            "Copied and verified revision %" PRIu64 ": %" PRIu64 " keys with %" PRIu64
            " bytes, %" PRIu64 " leases.\n",
            copy->keyspace.revision, copy->keyspace.count, copy->totals.bytes, copy->totals.leases);
    if (!was_written(report))
        fputs("etcd was not written to during the copy.\n", file);
    if (copy->totals.ended_leases > 0)
        fprintf(
            file,
            "%" PRIu64
            " of the leases ended during the copy. The restored cluster will delete their keys.\n",
            copy->totals.ended_leases);
}

static void print_report(const struct invocation *invocation, const struct report *report) {
    if (invocation->output.json)
        print_json(&invocation->output, report);
    else
        print_text(invocation->output.file, report);
    if (was_written(report))
        shortfall("etcd was written to during the copy, and is now at revision "
                  "%" PRIu64 ". The backup lacks those changes. Stop all writers and repeat it.",
                  report->latest.revision);
    if (report->accounts > 0)
        shortfall("The backup lacks etcd's %zu users and roles, which etcd does not enforce. A "
                  "snapshot of etcd has them.",
                  report->accounts);
}

static int copy_and_verify(struct remote *remote, struct target *target, struct copy_result *ret) {
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        int r;

        if (attempt > 0)
            notice("etcd has compacted the revision being copied; starting again.");
        r = copy_write(remote, target, ret);
        if (r == 0)
            r = copy_verify(remote, target, &ret->keyspace);
        if (r != ERROR_COMPACTED)
            return r;
    }
    return failure_set(
        &remote->failure, ERROR_COMPACTED,
        "etcd compacted its history during each of %d attempts. Stop its writers first.",
        ATTEMPTS_MAX);
}

static int fill(struct remote *remote, struct target *target, struct report *report) {
    int r = remote_require_no_logins(remote) ?: copy_and_verify(remote, target, &report->copy);

    if (r == 0)
        r = remote_count_accounts(remote, &report->accounts);
    if (r == 0)
        r = keyspace_read(remote, &report->latest);
    return r != 0 ? r : target_finish(target);
}

/* Returns an exit status. */
static int save(struct invocation *invocation, struct remote *remote, const char *path) {
    struct report report = {0};
    struct target target;
    int r = target_open(&target, path) ?: fill(remote, &target, &report);

    target_close(&target);
    if (r == 0)
        print_report(invocation, &report);
    if (r >= 0)
        return fail_result(invocation, r, &remote->failure);
    return fail_local(invocation, "%s: %s", path, target_strerror(r));
}

/* Parses etcd's URL and checks the other arguments. Returns an error message, or NULL. The message
 * does not quote the URL, which may contain a password. */
static const char *parse_arguments(const struct arguments *arguments, char **ret_address,
                                   bool *ret_secure) {
    const char *url = arguments->positional[0];
    bool http = starts_with(url, "http://"), https = starts_with(url, "https://");
    char *address = xstrdup(http || https ? strchr(url, '/') + 2 : url),
         *slash = strchr(address, '/');

    if (slash && !slash[1])
        *slash = 0;
    *ret_address = address;
    *ret_secure = https || arguments->cacert || arguments->cert;
    if (!address_valid(address))
        return "URL must name one member of etcd, as http://HOST:PORT or https://HOST:PORT.";
    if (!arguments->cert != !arguments->key)
        return "--cert and --key must be given together.";
    if (http && *ret_secure)
        return "--cacert, --cert and --key require an https URL.";
    if (strcmp(arguments->positional[1], "-") == 0)
        return "backup-etcd cannot write to standard output, because it verifies the file.";
    return NULL;
}

int run_backup_etcd(struct invocation *invocation, const struct arguments *arguments) {
    const struct tls_files files = {
        .certificate = arguments->cert, .key = arguments->key, .authority = arguments->cacert};
    struct remote remote = {.url = arguments->positional[0], .timeout_ms = arguments->timeout_ms};
    _cleanup_free_ char *address = NULL;
    bool secure;
    const char *wrong = parse_arguments(arguments, &address, &secure);
    _cleanup_(tls_credentials_freep) struct tls_credentials *credentials = NULL;
    int status;

    if (wrong)
        return fail_usage(invocation, "%s", wrong);
    if (secure && tls_credentials_load_for_etcd(&credentials, &files, &remote.failure) != 0)
        return fail_with(invocation, &remote.failure);
    remote.channel = channel_new(address, credentials, arguments->timeout_ms);
    status = save(invocation, &remote, arguments->positional[1]);
    channel_free(remote.channel);
    return status;
}
