#include "daemon/restart_check.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/limits.h"
#include "base/journal.h"
#include "base/resolver.h"
#include "daemon/ports/certificates.h"
#include "daemon/ports/plain_ports.h"
#include "daemon/running_clients.h"
#include "daemon/source_record.h"
#include "net/listen.h"
#include "base/socket_address.h"
#include "base/socket_owner.h"
#include "node/peers/handshake.h"
#include "store/fs/files.h"
#include "store/fs/owner.h"
#include "store/state/current.h"

enum claimed_port { FOR_PEERS, FOR_CLIENTS, FOR_ETCD, FOR_METRICS, CLAIMED_PORTS };

/* An address at which the restarted node would listen. */
struct claim {
    struct sockaddr_storage address;
    const char *key;
    enum claimed_port port;
    bool is_guarded; /* the restarted node would check who owns each connection */
};

struct tcp_socket {
    struct sockaddr_storage local, remote;
    ino_t inode;
};

struct survey {
    pid_t node;
    bool is_hidden;       /* the node's descriptors cannot be inspected */
    char descriptors[32]; /* /proc/PID/fd */
    struct buffer files;  /* a struct stat for each descriptor of the node */
    struct buffer claims; /* of struct claim */
    /* These are the restarted node's, and zero if they cannot be checked. */
    struct secure_rules rules[CLAIMED_PORTS];
    struct certificates certificates;
};

static void survey_deinit(struct survey *survey) {
    buffer_deinit(&survey->files);
    buffer_deinit(&survey->claims);
    certificates_release(&survey->certificates);
}

/* ---- what the running node holds ---- */

static int add_open_file(void *data, const char *name) {
    struct survey *survey = data;
    _cleanup_free_ char *path = xasprintf("%s/%s", survey->descriptors, name);
    struct stat status;

    if (stat(path, &status) < 0)
        return errno == EACCES ? -EACCES : 0; /* ignore a descriptor that was closed meanwhile */
    buffer_append(&survey->files, &status, sizeof status);
    return 0;
}

static int find_open_files(struct survey *survey, struct failure *failure) {
    int r;

    snprintf(survey->descriptors, sizeof survey->descriptors, "/proc/%d/fd", (int)survey->node);
    r = store_each_entry(survey->descriptors, add_open_file, survey);
    if (r == 0)
        return 0;
    /* With PrivateUsers=, each command of a unit has its own user namespace. It may then signal the
     * node, but not inspect it. */
    if (kill(survey->node, 0) < 0)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot inspect the running node in %s: %s.",
                           survey->descriptors, strerror(-r));
    survey->is_hidden = true;
    journal(LOG_NOTICE, "It was not checked whether the data directory and the ports in use are "
                        "the running node's, because the sandbox hides that node.");
    return 0;
}

/* Returns true also if the answer is unknown. */
static bool node_has_open(const struct survey *survey, dev_t device, ino_t inode) {
    const struct stat *files = (const void *)survey->files.data;

    if (survey->is_hidden)
        return true;
    for (size_t i = 0; i < survey->files.size / sizeof *files; i++)
        if (files[i].st_dev == device && files[i].st_ino == inode)
            return true;
    return false;
}

static struct sockaddr_storage parse_address(const char *host, unsigned port) {
    struct sockaddr_storage address = {0};
    uint32_t words[4] = {0};

    /* NOLINTNEXTLINE(cert-err34-c): the kernel writes these numbers */
    if (sscanf(host, "%8x%8x%8x%8x", &words[0], &words[1], &words[2], &words[3]) == 1) {
        address.ss_family = AF_INET;
        ((struct sockaddr_in *)&address)->sin_addr.s_addr = words[0];
    } else {
        address.ss_family = AF_INET6;
        memcpy(&((struct sockaddr_in6 *)&address)->sin6_addr, words, sizeof words);
    }
    *port_of(&address) = htons((uint16_t)port);
    return address;
}

/* Parses a line of /proc/net/tcp or tcp6; see proc(5). Returns false unless the line describes a
 * socket in the state `wanted`. */
static bool parse_socket(const char *line, unsigned wanted, struct tcp_socket *ret) {
    char host[33], remote_host[33];
    unsigned port, remote_port, state;
    uintmax_t inode;

    /* NOLINTNEXTLINE(cert-err34-c): the kernel writes these numbers */
    if (sscanf(line, "%*s %32[0-9A-F]:%x %32[0-9A-F]:%x %x %*s %*s %*s %*s %*s %ju", host, &port,
               remote_host, &remote_port, &state, &inode) != 6 ||
        state != wanted)
        return false;
    *ret = (struct tcp_socket){parse_address(host, port), parse_address(remote_host, remote_port),
                               inode};
    return true;
}

static bool overlap(struct sockaddr_storage *a, struct sockaddr_storage *b) {
    return covers(a, b) || covers(b, a);
}

/* Sets *ret (malloc'd) to the sockets in this state whose local address overlaps `address`, and
 * returns their number. */
static size_t find_sockets(struct sockaddr_storage *address, unsigned state,
                           struct tcp_socket **ret) {
    static const char *const tables[] = {"/proc/self/net/tcp", "/proc/self/net/tcp6"};
    struct buffer found = BUFFER_NULL;

    for (size_t i = 0; i < countof(tables); i++) {
        _cleanup_fclose_ FILE *table = fopen(tables[i], "re");
        struct tcp_socket entry;
        char line[256];

        while (table && fgets(line, sizeof line, table))
            if (parse_socket(line, state, &entry) && overlap(&entry.local, address))
                buffer_append(&found, &entry, sizeof entry);
    }
    *ret = (void *)found.data;
    return found.size / sizeof **ret;
}

/* Whether an address that is in use becomes free when the node stops. `sockets` is the device
 * number (st_dev) that all sockets have in common. */
static bool only_node_holds(const struct survey *survey, struct sockaddr_storage *address,
                            dev_t sockets) {
    _cleanup_free_ struct tcp_socket *listeners = NULL;
    const size_t count = find_sockets(address, TCP_LISTEN, &listeners);
    bool by_node = false, by_other = false;

    for (size_t i = 0; i < count; i++) {
        if (!node_has_open(survey, sockets, listeners[i].inode))
            by_other = true;
        else if (covers(&listeners[i].local, address))
            return true;
        else
            by_node = true;
    }
    return by_node && !by_other;
}

/* ---- listen addresses ---- */

/* Tests whether the restarted node could bind the address, and returns 0 or a negative errno. The
 * socket never listens, so that no client connects to it. EADDRINUSE hides no other error, because
 * the kernel checks for a missing address and a privileged port first. */
static int try_bind(const struct survey *survey, struct sockaddr_storage *address) {
    _cleanup_close_ int fd = socket(address->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct stat status;
    int r;

    if (fd < 0 || fstat(fd, &status) < 0)
        return -errno;
    r = listen_bind_socket(fd, address);
    if (r != -EADDRINUSE)
        return r;
    return only_node_holds(survey, address, status.st_dev) ? 0 : -EADDRINUSE;
}

/* Records that the setting claim->key listens at claim->address. Returns the name of another
 * setting whose address conflicts with that one, or NULL. */
static const char *add_claim(struct survey *survey, struct claim *claim) {
    struct claim *claims = (void *)survey->claims.data;

    if (*port_of(&claim->address) == 0)
        return NULL;
    for (size_t i = 0; i < survey->claims.size / sizeof *claims; i++)
        if (strcmp(claims[i].key, claim->key) != 0 && overlap(&claims[i].address, &claim->address))
            return claims[i].key;
    buffer_append(&survey->claims, claim, sizeof *claim);
    return NULL;
}

static int refuse_address(const char *key, const char *address, const char *reason,
                          struct failure *failure) {
    return failure_set(failure, ERROR_UNAVAILABLE, "Cannot listen on %s (%s=): %s.", address, key,
                       reason);
}

/* Checks that the restarted node could listen at `address`. If a host name resolves to several IP
 * addresses, this machine needs to have only one of them, as at a real start. */
static int check_address(struct survey *survey, enum claimed_port claimed, const char *key,
                         const char *url, struct failure *failure) {
    const char *address = address_without_scheme(url, NULL);
    struct host_addresses found;
    char host[ADDRESS_MAX + 1];
    unsigned port;
    bool any = false;

    if (address_split(address, host, &port) < 0)
        return refuse_address(key, address, strerror(EINVAL), failure);
    resolve_host(host, &found);
    if (found.error)
        return refuse_address(key, address, gai_strerror(found.error), failure);
    for (size_t i = 0; i < found.count; i++) {
        struct claim claim = {found.addresses[i], key, claimed,
                              plain_ports_guards(&survey->rules[claimed], url)};
        const char *rival;
        int r;

        *port_of(&claim.address) = htons((uint16_t)port);
        r = try_bind(survey, &claim.address);
        if (r == -EADDRNOTAVAIL || r == -EAFNOSUPPORT)
            continue;
        if (r < 0)
            return refuse_address(key, address, strerror(-r), failure);
        rival = add_claim(survey, &claim);
        if (rival)
            return failure_set(failure, ERROR_UNAVAILABLE,
                               "Cannot listen on %s (%s=): %s= has the same port.", address, key,
                               rival);
        any = true;
    }
    return any ? 0 : refuse_address(key, address, strerror(EADDRNOTAVAIL), failure);
}

static int check_addresses(struct survey *survey, const struct options *options,
                           struct failure *failure) {
    const struct {
        const char *key, *list;
    } ports[] = {
        [FOR_PEERS] = {"ListenPeers", options->listen_peers},
        [FOR_CLIENTS] = {"ListenClients",
                         options->clients_on_etcd_port ? "" : options->listen_clients},
        [FOR_ETCD] = {"ListenEtcd", options->listen_etcd},
        [FOR_METRICS] = {"ListenMetrics", options->listen_metrics},
    };
    char url[ADDRESS_MAX + 1];
    int r = 0;

    for (enum claimed_port i = 0; i < countof(ports); i++)
        for (const char *rest = ports[i].list; r == 0 && address_list_next(&rest, url);)
            r = check_address(survey, i, ports[i].key, url, failure);
    return r;
}

/* ---- connections ---- */

/* The clients that the running node serves without a login. It is asked only if that matters. */
struct anonymous {
    enum claimed_port port; /* where raftkv's own protocol is served */
    bool is_known;
    struct buffer ports; /* of in_port_t */
};

static void anonymous_deinit(struct anonymous *anonymous) {
    buffer_deinit(&anonymous->ports);
}

static bool is_anonymous(const struct survey *survey, struct anonymous *anonymous, in_port_t port) {
    const struct claim *claims = (const void *)survey->claims.data;

    for (size_t i = 0; !anonymous->is_known && i < survey->claims.size / sizeof *claims; i++)
        if (claims[i].port == anonymous->port && anonymous->ports.size == 0)
            running_clients_find_anonymous(&claims[i].address, &anonymous->ports);
    anonymous->is_known = true;
    for (size_t i = 0; i < anonymous->ports.size; i += sizeof port)
        if (memcmp(anonymous->ports.data + i, &port, sizeof port) == 0)
            return true;
    return false;
}

/* Each member dials this node, so the connections to the peer port show which members the restarted
 * node would refuse. Members that are down, and programs that are not connected, are not noticed.
 */
static int check_connections_at(const struct survey *survey, struct claim *claim,
                                struct anonymous *anonymous, struct failure *failure) {
    _cleanup_free_ struct tcp_socket *sockets = NULL;
    const size_t count = find_sockets(&claim->address, TCP_ESTABLISHED, &sockets);
    const bool is_link = claim->port == FOR_PEERS;

    for (size_t i = 0; i < count; i++) {
        enum socket_owner owner = socket_owner_between(&sockets[i].local, &sockets[i].remote);
        const in_port_t port = *port_of(&sockets[i].remote);

        if (owner == SOCKET_OWNER_TRUSTED || owner == SOCKET_OWNER_GONE ||
            (!is_link && !is_anonymous(survey, anonymous, port)))
            continue;
        return failure_set(
            failure, ERROR_UNAVAILABLE,
            "The restarted node would refuse the %s from port %u, because %s= has no "
            "TLS, and %s. Either %sset up TLS, or add the line AllowPlain=yes to the "
            "section [TLS], which lets every account read and write everything.",
            is_link ? "link" : "program that is connected", ntohs(port), claim->key,
            socket_owner_objection(owner), is_link ? "" : "let it log in, or ");
    }
    return 0;
}

static int check_connections(const struct survey *survey, const struct options *options,
                             struct failure *failure) {
    _cleanup_(anonymous_deinit) struct anonymous anonymous = {
        .port = options->clients_on_etcd_port ? FOR_ETCD : FOR_CLIENTS};
    struct claim *claims = (void *)survey->claims.data;
    int r = 0;

    for (size_t i = 0; r == 0 && i < survey->claims.size / sizeof *claims; i++)
        if (claims[i].is_guarded)
            r = check_connections_at(survey, &claims[i], &anonymous, failure);
    return r;
}

/* ---- files ---- */

/* Checks that `directory` is the data directory that the running node uses. Any other directory is
 * refused, even one with data. Such data is a copy, which lacks the writes that the node has
 * acknowledged since the copy was made. */
static int check_same_directory(const struct survey *survey, const char *directory,
                                struct failure *failure) {
    _cleanup_free_ char *lock = xasprintf("%s/lock", directory);
    struct stat status;
    int r = stat(lock, &status);

    if (r < 0 && errno != ENOENT)
        return failure_set(failure, ERROR_UNAVAILABLE, "Cannot access %s: %s.", lock,
                           strerror(errno));
    if (r < 0 || !node_has_open(survey, status.st_dev, status.st_ino))
        return failure_set(failure, ERROR_CONFIGURATION_CONFLICT,
                           "%s is not the data directory that the running node uses.", directory);
    /* The running node keeps the mounts of its start, so its sandbox may have been another. */
    if (access(lock, W_OK) < 0 && errno == EROFS)
        return failure_set(
            failure, ERROR_UNAVAILABLE,
            "The data directory %s is read-only. A unit needs ReadWritePaths= for it.", directory);
    return 0;
}

/* Copies $CREDENTIALS_DIRECTORY from the running node, because systemd 257 does not set it for
 * ExecReload=. */
static void inherit_credentials_directory(pid_t node) {
    static const char prefix[] = "CREDENTIALS_DIRECTORY=";
    _cleanup_free_ char *path = xasprintf("/proc/%d/environ", (int)node), *entry = NULL;
    _cleanup_fclose_ FILE *variables = fopen(path, "re");
    size_t size = 0;

    while (variables && getdelim(&entry, &size, '\0', variables) > 0)
        if (strncmp(entry, prefix, strlen(prefix)) == 0)
            setenv("CREDENTIALS_DIRECTORY", entry + strlen(prefix), false);
}

static int check_files(struct survey *survey, const struct options *options, const char *file,
                       struct failure *failure) {
    struct certificates *certificates = &survey->certificates;
    bool in_doubt;
    int r = options->etcd_lifecycle ? owner_try_to_become(options->data_directory, failure)
                                    : owner_become(options->data_directory, failure);

    if (r == 0)
        r = source_record_check(options, file, &in_doubt, failure);
    if (r != 0 || !certificates_can_be_checked())
        return r;
    r = certificates_open(certificates, options, file, failure)
            ?: plain_ports_check_kernel(certificates, options, failure);
    survey->rules[FOR_PEERS] = certificates_peer_rules(certificates, options);
    survey->rules[FOR_CLIENTS] = certificates_client_rules(certificates, options);
    survey->rules[FOR_ETCD] = certificates_etcd_rules(certificates, options);
    return r;
}

/* ---- releases ---- */

/* A restarted node would have no link to members of an old release, and a second such restart would
 * cost the majority. The first 0.1.0 records no other members, but its state identifies it. */
static int check_releases(const char *directory, struct failure *failure) {
    _cleanup_free_ char *state = xasprintf("%s/state", directory);
    uint64_t member = node_find_old_member(directory);

    if (member)
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The member with the id %016" PRIx64 " runs " OLD_RELEASE_NAME
                           "; " OLD_RELEASE_REMEDY ".",
                           member);
    if (state_needs_migration(state))
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "The node runs " OLD_RELEASE_NAME "; " OLD_RELEASE_REMEDY ".");
    return 0;
}

int restart_check(const struct options *options, const char *file, pid_t node,
                  struct failure *failure) {
    _cleanup_(survey_deinit) struct survey survey = {.node = node};
    int r = find_open_files(&survey, failure);

    inherit_credentials_directory(node);
    if (r == 0)
        r = check_same_directory(&survey, options->data_directory, failure);
    if (r == 0)
        r = check_files(&survey, options, file, failure);
    if (r == 0)
        r = check_releases(options->data_directory, failure);
    if (r == 0)
        r = check_addresses(&survey, options, failure);
    if (r == 0)
        r = check_connections(&survey, options, failure);
    return r;
}
