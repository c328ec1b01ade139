#include "raftkvctl/routing/local_admin.h"

#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/user_name.h"
#include "base/without_const.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "library/internal.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/files.h"
#include "tls/certificates/serial.h"
#include "tls/certificates/spare.h"
#include "tls/renewal.h"
#include "tls/rotation/replaced.h"
#include "tls/user.h"
#include "tls/usable.h"

enum { INTERVAL_MS = 10000 };

static const char not_valid_yet[] = "is not valid yet, so this machine's clock is or was wrong";

/* ---- what the machine knows of revocations ---- */

/* The CRLs of a directory. A command looks at them several times, and they may be long. */
struct cached_crls {
    char *directory;
    struct stat status;
    STACK_OF(X509_CRL) * crls;
    struct cached_crls *next;
};

/* Returns NULL if there is no usable ca.crl. The result is valid until the next call. */
static STACK_OF(X509_CRL) * crls_in(const char *directory) {
    static struct cached_crls *cache;
    _cleanup_free_ char *path = certificate_path(directory, FILE_CRLS);
    struct cached_crls *found = cache;
    struct failure ignored;
    struct stat status;

    if (stat(path, &status) < 0)
        return NULL;
    while (found && strcmp(found->directory, directory) != 0)
        found = found->next;
    if (!found) {
        found = xmalloc(sizeof *found);
        *found = (struct cached_crls){xstrdup(directory), .next = cache};
        cache = found;
    }
    if (status.st_ino != found->status.st_ino || status.st_size != found->status.st_size ||
        memcmp(&status.st_ctim, &found->status.st_ctim, sizeof status.st_ctim) != 0) {
        sk_X509_CRL_pop_free(TAKE(found->crls), X509_CRL_free);
        found->status =
            crls_load(directory, &found->crls, &ignored) == 0 ? status : (struct stat){0};
    }
    return found->crls;
}

/* Returns the terms that the node gives to root. They are void if the node knows of its removal. */
static struct machine_terms terms_of_node(const struct local_node *node) {
    _cleanup_(trust_deinit) struct trust replaced = {0};
    struct machine_terms terms = {0};
    struct failure ignored;
    int64_t by_node, by_authority, by_earlier;

    strcpy(terms.node, node->name);
    if (local_node_is_removed(node))
        return terms;
    (void)replaced_load(CONFIG_AUTHORITY_DIRECTORY, &replaced, &ignored);
    by_node = crls_machine_revoked_at(crls_in(node->data_directory), node->name);
    by_authority = crls_machine_revoked_at(crls_in(CONFIG_AUTHORITY_DIRECTORY), node->name);
    by_earlier = crls_machine_revoked_at(replaced.crls, node->name);
    terms.since = MAX(by_node, MAX(by_authority, by_earlier)) + 1;
    return terms;
}

/* Whether the terms are valid, as far as the nodes of this machine know. */
static bool are_in_force(const struct machine_terms *terms, const struct local_node *nodes,
                         size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!nodes[i].is_rehearsal &&
            terms->since <= crls_machine_revoked_at(crls_in(nodes[i].data_directory), terms->node))
            return false;
    return terms->since > 0;
}

static bool is_from_set_up(const struct local_node *node) {
    _cleanup_free_ char *directory = xasprintf(CONFIG_DIRECTORY "/%s", node->name);

    return !node->is_rehearsal && tls_is_renewable(directory);
}

/* Returns the terms of the node `preferred`, unless it was removed and another node of this machine
 * is still a member. They have no node if the machine has none. */
static struct machine_terms find_terms(const char *preferred) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);
    struct machine_terms best = {0};
    int best_rank = 0;

    for (size_t i = 0; i < count; i++) {
        bool is_preferred = strcmp(nodes[i].name, preferred) == 0;
        struct machine_terms terms;
        int rank;

        if (!is_preferred && !is_from_set_up(&nodes[i]))
            continue;
        terms = terms_of_node(&nodes[i]);
        rank = 1 + is_preferred + 2 * (nodes[i].is_rehearsal || are_in_force(&terms, nodes, count));
        if (rank > best_rank) {
            best = terms;
            best_rank = rank;
        }
    }
    return best;
}

/* ---- the temporary certificate ---- */

/* Returns the descriptor of an in-memory file with this text, or -1. */
static int file_in_memory(const struct buffer *text) {
    _cleanup_close_ int fd = memfd_create("certificate", MFD_CLOEXEC);

    if (fd < 0 || fchmod(fd, 0600) < 0 || fd_write(fd, buffer_bytes(text)) != 0)
        return -1;
    return fcntl(fd, F_DUPFD_CLOEXEC, 3);
}

static bool sign(const char *directory, const char *node, struct buffer *text) {
    const struct subject identity = {CERTIFICATE_USER, .name = without_const(ADMINISTRATOR)};
    /* Claim the latest possible time of issue, so that no revocation of admin's certificates
     * applies to this certificate. Only the removal of the machine's node may lock out root. */
    const struct terms terms = {.lifetime = CERTIFICATE_LIFETIME_DEFAULT,
                                .first_issued = SERIAL_TIME_MAX,
                                .machine = find_terms(node)};
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    /* If signing fails, the node's refusal explains how to get a certificate. */
    struct failure ignored;

    if (authority_load(directory, &authority, &ignored) != 0 ||
        certificate_key_new(&key, &ignored) != 0 ||
        certificate_issue(&identity, key, &authority, NULL, &terms, &certificate, &ignored) != 0)
        return false;
    certificate_to_pem(certificate, text);
    certificate_key_to_pem(key, text);
    return true;
}

/* Whether the CA's key file has been replaced since the last call. A new certificate is then needed
 * at once, because in a rotation the nodes drop the old CA right after they install the new one. */
static bool has_new_key(const char *authority) {
    static ino_t known;
    _cleanup_free_ char *key = certificate_path(authority, FILE_AUTHORITY_KEY);
    ino_t before = known;
    struct stat status;

    if (stat(key, &status) == 0)
        known = status.st_ino;
    return known != before;
}

/* Returns the descriptor of an in-memory file that holds a recent certificate and its key, or -1.
 * The descriptor's number stays the same when the certificate is renewed, because all clients in
 * the process refer to the file by that number. */
static int current_file(const char *authority, const char *node) {
    static int current = -1;
    static uint64_t next_at;
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_close_ int fd = -1;

    if (!has_new_key(authority) && loop_now() < next_at)
        return current;
    next_at = loop_now() + INTERVAL_MS;
    fd = sign(authority, node, &text) ? file_in_memory(&text) : -1;
    if (fd >= 0)
        current = current < 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 3) : dup3(fd, current, O_CLOEXEC);
    return current;
}

static void certify(const struct login *login, struct raftkv_client *client) {
    int fd =
        path_exists(login->trusted) ? current_file(CONFIG_AUTHORITY_DIRECTORY, login->node) : -1;
    _cleanup_free_ char *path = xasprintf("/proc/self/fd/%d", fd);

    if (fd >= 0)
        raftkv_client_set_tls(client, login->trusted, path, path);
}

bool local_admin_is_available(void) {
    struct failure ignored; /* the command's connection reports it */

    return geteuid() == 0 && authority_is_shared(CONFIG_AUTHORITY_DIRECTORY) &&
           openssl_check_usable(&ignored) == 0;
}

/* ---- root's own certificate ---- */

static bool is_in_home(const char *directory) {
    _cleanup_free_ char *home = tls_directory_in_home(OWN_ENVIRONMENT);
    struct stat a, b;

    return home && stat(home, &a) == 0 && stat(directory, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

static bool is_of_current_authority(X509 *certificate) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct failure ignored;

    return authority_load(CONFIG_AUTHORITY_DIRECTORY, &authority, &ignored) == 0 &&
           certificate_is_signed_by(certificate, authority.certificate);
}

/* Appends a copy of `own` with other terms, if the machine's CA has issued it. */
static int sign_copy(X509 *own, const struct machine_terms *terms, struct buffer *text) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(certificate_free) X509 *copy = NULL;
    struct failure ignored;

    if (authority_read(CONFIG_AUTHORITY_DIRECTORY, &authority, &ignored) != 0 ||
        !certificate_is_signed_by(own, authority.certificate) ||
        certificate_with_machine(own, terms, &authority, &copy, &ignored) != 0)
        return ERROR_UNSUPPORTED;
    certificate_to_pem(copy, text);
    return 0;
}

static bool needs_terms(const struct terms *own, const struct machine_terms *wanted) {
    if (!wanted->node[0])
        return false;
    /* On a removed machine, a certificate from an invitation may be a new grant. */
    if (wanted->since == 0)
        return !own->machine.node[0] && own->invitation == 0;
    return strcmp(own->machine.node, wanted->node) != 0 || own->machine.since < wanted->since;
}

void local_admin_name_machine(const char *directory) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_(certificate_free) X509 *own = NULL;
    struct machine_terms wanted;
    struct failure ignored; /* as with a read-only home directory; the next command tries again */
    struct terms terms;

    if (!directory || geteuid() != 0 || !is_in_home(directory) || !local_admin_is_available() ||
        certificate_load(directory, &own, &ignored) != 0)
        return;
    terms = certificate_terms(own, 0);
    if (!terms.renewable || strcmp(certificate_identify(own).holder, ADMINISTRATOR) != 0)
        return;
    wanted = find_terms(terms.machine.node);
    if (needs_terms(&terms, &wanted) && sign_copy(own, &wanted, &text) == 0)
        (void)certificate_file_write(directory, FILE_CERTIFICATE, CERTIFICATE_USER, &text, true,
                                     &ignored);
}

int local_admin_open_without_machine(X509 *own) {
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;

    if (!certificate_terms(own, 0).machine.node[0] ||
        sign_copy(own, &(struct machine_terms){0}, &text) != 0)
        return -1;
    return file_in_memory(&text);
}

/* Whether the CRL of the machine's CA, or one that its nodes keep, revokes the certificate. */
static bool is_revoked_here(X509 *certificate) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++)
        if (!nodes[i].is_rehearsal && crls_list(crls_in(nodes[i].data_directory), certificate))
            return true;
    return crls_list(crls_in(CONFIG_AUTHORITY_DIRECTORY), certificate);
}

const char *local_admin_find_defect(const char *directory) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(trust_deinit) struct trust replaced = {0};
    _cleanup_(certificate_free) X509 *own = NULL;
    const char *defect = NULL;
    struct failure ignored;
    bool is_replaced;

    if (!directory || !is_in_home(directory) || !local_admin_is_available() ||
        certificate_load(directory, &own, &ignored) != 0)
        return NULL;
    certificate_summarize(own, &summary);
    if (strcmp(summary.identity.name, ADMINISTRATOR) != 0 ||
        replaced_load(CONFIG_AUTHORITY_DIRECTORY, &replaced, &ignored) != 0)
        return NULL;
    is_replaced = certificates_find_issuer(replaced.authorities, own);
    if (is_revoked_here(own) || (is_replaced && crls_list(replaced.crls, own)))
        defect = "has been revoked";
    else if (certificate_seconds(X509_get0_notBefore(own)) > time(NULL))
        defect = not_valid_yet;
    return defect && (is_replaced || is_of_current_authority(own)) ? defect : NULL;
}

/* The new certificate has the same key, lifetime and time of first issue, so it escapes no
 * revocation. A failure is left to the warning about the defect. An existing spare is never
 * replaced: the clock may be behind now, and the spare the only certificate with the right dates.
 */
void local_admin_renew_early(const char *directory) {
    const struct subject identity = {CERTIFICATE_USER, .name = without_const(ADMINISTRATOR)};
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(certificate_free) X509 *own = NULL, *spare = NULL, *renewed = NULL;
    _cleanup_free_ char *path = NULL;
    struct failure ignored;
    struct wall_span valid;
    struct terms terms;

    if (local_admin_find_defect(directory) != not_valid_yet ||
        certificate_load(directory, &own, &ignored) != 0 ||
        authority_load(CONFIG_AUTHORITY_DIRECTORY, &authority, &ignored) != 0 ||
        !certificate_is_signed_by(own, authority.certificate))
        return;
    path = certificate_path(directory, FILE_CERTIFICATE);
    spare = spare_load(path, own);
    if (spare)
        return;
    valid = certificate_validity(own);
    terms = certificate_terms(own, valid.until - valid.from);
    if (terms.renewable && certificate_issue(&identity, X509_get0_pubkey(own), &authority, NULL,
                                             &terms, &renewed, &ignored) == 0)
        (void)spare_save_renewal(directory, own, renewed, &ignored);
}

void local_admin_enable(struct login *login, const char *node) {
    login->trusted = xasprintf(CONFIG_DIRECTORY "/%s/ca.crt", node);
    login->certify = certify;
    snprintf(login->node, sizeof login->node, "%s", node);
}
