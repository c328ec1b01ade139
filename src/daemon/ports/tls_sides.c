#include "daemon/ports/tls_sides.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/arena.h"
#include "base/crc32c.h"
#include "base/file.h"
#include "base/journal.h"
#include "daemon/systemd/credentials.h"
#include "store/fs/owner.h"
#include "tls/revocations.h"
#include "tls/tls.h"

static const char *path_or_null(const char *path) {
    return path[0] ? path : NULL;
}

static struct tls_files files_of(const struct options *o, enum tls_side side) {
    const char *const certificates[] = {o->tls_certificate, o->outgoing_certificate,
                                        o->etcd_certificate};
    const char *const keys[] = {o->tls_key, o->outgoing_key, o->etcd_key};
    bool of_clients = side == SIDE_ETCD;

    return (struct tls_files){
        .certificate = path_or_null(certificates[side]),
        .key = path_or_null(keys[side]),
        .authority = path_or_null(of_clients ? o->etcd_authority : o->tls_authority),
        .crl = path_or_null(of_clients ? o->etcd_revocation_list : o->tls_revocation_list),
    };
}

static struct tls_policy policy_of(const struct options *o, enum tls_side side) {
    struct tls_policy policy = {.cipher_suites = o->cipher_suites,
                                .min_version = (enum tls_version)o->tls_min_version,
                                .max_version = (enum tls_version)o->tls_max_version};

    if (side == SIDE_ETCD) {
        policy.verifies = o->client_certificates != TLS_WANTS_NO_CERTIFICATE;
        policy.self_signed = o->self_signed_etcd;
        policy.names = o->allowed_client_names;
        policy.hosts = o->allowed_client_hosts;
    } else {
        policy.verifies = !o->self_signed_peers;
        policy.self_signed = o->self_signed_peers && side == SIDE_NODE;
        policy.names = o->allowed_peer_names;
        policy.hosts = o->allowed_peer_hosts;
    }
    return policy;
}

static int check_named_files(const struct options *options, enum tls_side side,
                             const struct tls_files *files, struct failure *failure) {
    static const char *const prefixes[] = {"", "Outgoing", "Etcd"};

    if (!files->certificate != !files->key)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%sCertificate= and %sKey= must be set together.", prefixes[side],
                           prefixes[side]);
    if (files->certificate && side == SIDE_OUTGOING && !options->tls_certificate[0])
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "OutgoingCertificate= needs Certificate=.");
    if (!files->certificate && !files->policy->self_signed && options->tls_required &&
        side != SIDE_OUTGOING)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%sCertificate= is not set, and TLS is required (Required=yes).",
                           prefixes[side]);
    return 0;
}

/* ---- the default files of raftkv's rules ---- */

struct search {
    struct arena *paths;
    const char *credentials; /* the directory of systemd's credentials, or NULL */
    const char *directory;   /* the node's own directory, next to its configuration file */
    const char *missing;     /* the first file that was not found */
};

enum presence { ABSENT, AS_CREDENTIAL, AS_FILE };

static const char *join(struct arena *paths, const char *directory, const char *name) {
    size_t size = strlen(directory) + strlen(name) + sizeof "/";
    char *path = arena_take(paths, size);

    snprintf(path, size, "%s/%s", directory, name);
    return path;
}

/* Looks for the file `name` in systemd's credentials and then in the node's directory, and sets
 * *path. If *path is already configured, the file counts as present without a check. */
static enum presence find(struct search *search, const char *name, const char **path) {
    if (*path)
        return AS_FILE;
    *path = search->credentials ? join(search->paths, search->credentials, name) : NULL;
    if (*path && path_exists(*path))
        return AS_CREDENTIAL;
    *path = join(search->paths, search->directory, name);
    if (path_exists(*path))
        return AS_FILE;
    search->missing = search->missing ?: *path;
    return ABSENT;
}

/* Returns the path of ca.crl in `directory`, or NULL if there is none. A dangling symbolic link
 * counts as present, so that it causes an error instead of silently disabling the CRL. */
static const char *find_crl(struct search *search, const char *directory) {
    const char *path = directory ? join(search->paths, directory, "ca.crl") : NULL;
    struct stat ignored;

    return path && lstat(path, &ignored) == 0 ? path : NULL;
}

/* Collects all CRLs that exist, not just the first. A CRL in systemd's credentials must not hide
 * one in a file, because only a file can change at a reload. */
static void find_crls(struct search *search, const struct options *options,
                      struct tls_files *files) {
    _cleanup_free_ char *authority = xstrdup(options->tls_authority);
    const char *usual = find_crl(search, search->directory), *first;
    const char **found = files->found_crls;

    files->crl = path_or_null(options->tls_revocation_list);
    found[0] = !files->crl && authority[0] ? find_crl(search, dirname(authority)) : NULL;
    first = files->crl ?: found[0];
    found[1] = find_crl(search, search->credentials);
    found[2] = first && usual && strcmp(first, usual) == 0 ? NULL : usual;
    found[3] = find_crl(search, path_or_null(options->signing_directory));
}

/* Fills in the default paths in `files`. If the side has no TLS, files->certificate is NULL
 * afterwards. files->key is then NULL too, unless an unused key file exists. */
static int find_files(const struct options *options, const char *file, bool of_node,
                      struct arena *paths, struct tls_files *files, struct failure *failure) {
    _cleanup_free_ char *copy = xstrdup(file);
    struct search search = {.paths = paths,
                            .credentials =
                                credentials_reach(paths, getenv("CREDENTIALS_DIRECTORY")),
                            .directory = join(paths, dirname(copy), options->name)};
    enum presence certificate =
        find(&search, of_node ? "tls.crt" : "etcd.crt", &files->certificate);
    enum presence key = find(&search, of_node ? "tls.key" : "etcd.key", &files->key);
    enum presence authority = find(&search, of_node ? "ca.crt" : "etcd-ca.crt", &files->authority);
    /* A key in systemd's credentials does not by itself turn TLS on. The drop-in credentials.conf
     * passes one even to a node that has no certificate yet. */
    bool ignores_key = of_node && key == AS_CREDENTIAL;

    find_crls(&search, options, files);
    if (!search.missing)
        return 0;
    if (of_node && options->tls_required)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "%.300s is missing, and TLS is required (Required=yes). Create it with "
                           "\"raftkvctl certificate node %s\".",
                           search.missing, options->name);
    if (certificate != ABSENT || authority != ABSENT || (key != ABSENT && !ignores_key))
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "%.300s is missing. %s", search.missing,
                           of_node ? "TLS needs a certificate, its key and a CA certificate. To "
                                     "disable TLS, remove all three."
                                   : "The etcd port needs EtcdCertificate=, EtcdKey= and "
                                     "EtcdAuthority= together, or none of them.");
    if (!ignores_key)
        files->key = NULL;
    files->certificate = NULL;
    return 0;
}

/* ---- loading ---- */

/* Chooses the TLS files of one side. Sets *files even after an error. */
static int select_files(const struct options *options, const char *file, enum tls_side side,
                        const struct tls_policy *policy, struct arena *paths,
                        struct tls_files *files, struct failure *failure) {
    *files = files_of(options, side);
    if (options->etcd_rules) {
        files->policy = policy;
        return check_named_files(options, side, files, failure);
    }
    if (side == SIDE_NODE || (side == SIDE_ETCD && options->listen_etcd[0]))
        return find_files(options, file, side == SIDE_NODE, paths, files, failure);
    *files = (struct tls_files){0};
    return 0;
}

static bool has_certificate(const struct tls_files *files) {
    return files->certificate || (files->policy && files->policy->self_signed);
}

int tls_side_load(const struct options *options, const char *file, enum tls_side side,
                  const struct tls_credentials *previous, struct tls_credentials **ret,
                  struct failure *failure) {
    ARENA_ON_STACK(paths, 1024);
    const struct tls_policy policy = policy_of(options, side);
    struct tls_files files;
    int r = select_files(options, file, side, &policy, &paths, &files, failure);

    if (r != 0)
        return r;
    if (!has_certificate(&files)) {
        if (files.key)
            journal(LOG_WARNING, "TLS is disabled: there is a key (%s) but no certificate.",
                    files.key);
        *ret = NULL;
        return 0;
    }
    files.previous = previous;
    files.certificate = credentials_reach(&paths, files.certificate);
    files.key = credentials_reach(&paths, files.key);
    files.authority = credentials_reach(&paths, files.authority);
    files.crl = credentials_reach(&paths, files.crl);
    /* etcd's installers make the keys readable only for the user who starts the service. */
    owner_act_as_root(options->etcd_rules);
    r = tls_credentials_load(ret, &files, failure);
    owner_act_as_root(false);
    if (r == 0)
        tls_index_revocations(*ret);
    return r;
}

static uint32_t stamp_file(uint32_t stamp, const char *path) {
    struct stat status;

    if (!path)
        return stamp;
    if (stat(path, &status) < 0)
        return crc32c(stamp, &(int){errno}, sizeof(int));
    return crc32c(stamp,
                  (const uint64_t[]){status.st_ino, (uint64_t)status.st_size,
                                     (uint64_t)status.st_ctim.tv_sec,
                                     (uint64_t)status.st_ctim.tv_nsec},
                  4 * sizeof(uint64_t));
}

uint32_t tls_side_stamp(const struct options *options, const char *file, enum tls_side side) {
    ARENA_ON_STACK(paths, 1024);
    const struct tls_policy policy = policy_of(options, side);
    struct tls_files files;
    struct failure ignored;
    uint32_t stamp;

    (void)select_files(options, file, side, &policy, &paths, &files, &ignored);
    if (!has_certificate(&files))
        return 0;
    owner_act_as_root(options->etcd_rules);
    stamp = stamp_file(stamp_file(0, files.certificate), files.key);
    if (!options->etcd_rules)
        stamp = stamp_file(stamp, files.authority);
    stamp = stamp_file(stamp, files.crl);
    for (size_t i = 0; i < TLS_FOUND_CRLS_MAX; i++)
        stamp = stamp_file(stamp, files.found_crls[i]);
    owner_act_as_root(false);
    return stamp;
}

static off_t size_of(const char *path) {
    struct stat status;

    return path && stat(path, &status) == 0 ? status.st_size : 0;
}

bool tls_sides_have_long_crls(const struct options *options, const char *file) {
    enum { SHORT_BYTES_MAX = 64 * 1024 };
    off_t bytes = 0;

    for (enum tls_side side = 0; side < SIDES; side++) {
        ARENA_ON_STACK(paths, 1024);
        const struct tls_policy policy = policy_of(options, side);
        struct tls_files files;
        struct failure ignored;

        (void)select_files(options, file, side, &policy, &paths, &files, &ignored);
        if (!has_certificate(&files))
            continue;
        bytes += size_of(files.authority) + size_of(files.crl);
        for (size_t i = 0; i < TLS_FOUND_CRLS_MAX; i++)
            bytes += size_of(files.found_crls[i]);
    }
    return bytes > SHORT_BYTES_MAX;
}
