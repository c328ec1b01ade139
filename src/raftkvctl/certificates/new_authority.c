#include "raftkvctl/certificates/new_authority.h"

#include <glob.h>
#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/signer.h"
#include "config/local_nodes.h"
#include "config/parser.h"
#include "config/setup_options.h"
#include "proto/bytes.h"
#include "raftkvctl/output/notice.h"
#include "raftkvctl/routing/local_admin.h"
#include "tls/certificates/crl.h"
#include "tls/rotation/replaced.h"
#include "tls/rotation/stages.h"

/* Loads the user's certificate. Returns NULL if the directory is not the caller's, or has no
 * renewable certificate of a user. */
static X509 *load_own(const char *directory) {
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored;
    struct stat status;

    if (stat(directory, &status) < 0 || status.st_uid != geteuid() || access(directory, W_OK) < 0 ||
        certificate_load(directory, &certificate, &ignored) != 0 ||
        certificate_is_of_node(certificate) || !certificate_terms(certificate, 0).renewable)
        return NULL;
    return TAKE(certificate);
}

/* ---- root on a member ---- */

static uint64_t local_lifetime_ms(void) {
    _cleanup_free_ struct local_node *nodes = NULL;
    _cleanup_free_ char *file =
        local_nodes_list(&nodes) > 0 ? xasprintf(CONFIG_DIRECTORY "/%s.conf", nodes->name) : NULL;
    struct setup_options options;
    struct failure ignored;

    if (file && setup_options_load(&options, nodes->name, file, false, &ignored) == 0)
        return options.lifetime_ms;
    return (uint64_t)CERTIFICATE_LIFETIME_DEFAULT * 1000;
}

/* If the certificate `own` is from a CA that this machine has dropped, reissues it from the current
 * CA. Also removes the dropped CAs from those that `directory` trusts. */
static int catch_up(const char *directory, X509 *own, const struct trust *replaced,
                    struct failure *failure) {
    _cleanup_(authority_deinit) struct authority current = {0};
    X509 *issuer = certificates_find_issuer(replaced->authorities, own);
    int r = 0;

    /* The CA cannot be loaded while its files are being switched to a new CA. */
    if (authority_load(CONFIG_AUTHORITY_DIRECTORY, &current, failure) != 0 ||
        certificates_contain(replaced->authorities, current.certificate))
        return 0;
    if (issuer)
        r = certificate_move(directory, CERTIFICATE_USER, issuer, &current, local_lifetime_ms(),
                             failure);
    else if (!certificate_is_signed_by(own, current.certificate))
        return 0;
    for (int i = 0; r == 0 && i < sk_X509_num(replaced->authorities); i++)
        r = authorities_remove(directory, CERTIFICATE_USER, sk_X509_value(replaced->authorities, i),
                               failure);
    return r;
}

void new_authority_find_rotation(struct rotation *rotation) {
    _cleanup_free_ char *pattern = certificate_path(CONFIG_DIRECTORY "/*", FILE_ROTATION);
    glob_t found;

    if (glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        _cleanup_(rotation_deinit) struct rotation other = {0};
        const char *directory = dirname(found.gl_pathv[i]);
        struct failure ignored;

        /* Skip the copy in the CA's directory, which "certificate rotate" keeps for itself. It may
         * describe a rotation that another machine has finished. */
        if (strstr(directory, ".former-") || strcmp(directory, CONFIG_AUTHORITY_DIRECTORY) == 0 ||
            rotation_load(&other, directory, &ignored) != 0 || !rotation_is_unfinished(&other) ||
            rotation_stage(&other) <= rotation_stage(rotation))
            continue;
        rotation_deinit(rotation);
        *rotation = other;
        other = (struct rotation){0};
    }
    globfree(&found);
}

/* Whether all nodes of this machine are test restores, and `directory` belongs to none of them. The
 * machine's CA is then only a copy, and `directory` has the files for the real cluster. */
static bool is_beside_rehearsal(const char *directory) {
    _cleanup_free_ struct local_node *nodes = NULL;
    size_t count = local_nodes_list(&nodes);

    for (size_t i = 0; i < count; i++) {
        _cleanup_free_ char *own =
            xasprintf(CONFIG_DIRECTORY "/%s/" LOCAL_REHEARSAL_DIRECTORY, nodes[i].name);

        if (!nodes[i].is_rehearsal || strcmp(own, directory) == 0)
            return false;
    }
    return count > 0;
}

void new_authority_take_local(const char *directory) {
    _cleanup_free_ char *history = certificate_path(CONFIG_AUTHORITY_DIRECTORY, FILE_REPLACED);
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    _cleanup_(trust_deinit) struct trust replaced = {0};
    _cleanup_(certificate_free) X509 *own = NULL;
    struct failure failure;
    int r;

    local_admin_name_machine(directory);
    new_authority_find_rotation(&rotation);
    if (rotation.message || access(history, R_OK) == 0)
        own = load_own(directory);
    if (!own || is_beside_rehearsal(directory))
        return;
    /* Read the current CRLs before those of the replaced CAs, because the node may be moving a CRL
     * from the first file to the second. */
    r = crls_load(CONFIG_AUTHORITY_DIRECTORY, &crls, &failure)
            ?: replaced_load(CONFIG_AUTHORITY_DIRECTORY, &replaced, &failure);
    /* Do not reissue a revoked certificate, because its key may have been stolen. */
    if (crls_list(crls, own) || crls_list(replaced.crls, own))
        return;
    if (r == 0)
        r = catch_up(directory, own, &replaced, &failure);
    if (r == 0 && rotation_stage(&rotation) >= STAGE(RENEW))
        r = rotation_recertify(&rotation, directory, CERTIFICATE_USER, &failure);
    if (r != 0)
        warning("Cannot move your certificate to the new CA: %s", failure.message);
}

/* ---- other users ---- */

static Response *ask(const char *directory, X509 *own, struct transport *transport) {
    Raftkv__V1__RotateAuthorityRequest body = RAFTKV__V1__ROTATE_AUTHORITY_REQUEST__INIT;
    _cleanup_free_ char *path = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_(certificates_free) STACK_OF(X509) *trusted = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    uint8_t fingerprint[SIGNER_HASH_SIZE];
    Response *response = NULL;
    struct failure ignored;
    const X509 *issuer;

    if (certificates_load(path, &trusted, &text, &ignored) != 0)
        return NULL;
    issuer = certificates_find_issuer(trusted, own);
    if (issuer) {
        certificate_fingerprint(issuer, fingerprint);
        body.issuer = bytes_field(fingerprint, sizeof fingerprint);
    }
    transport_call_checked(transport, REQUEST_OF(ROTATE_AUTHORITY, rotate_authority, &body),
                           &response, &ignored);
    return response;
}

/* Whether the node's response shows that the cluster no longer trusts `authority`. `old` is the old
 * CA of the node's latest rotation, or NULL. A node begins a further rotation, or joins, only after
 * all members have dropped the previous CA. */
static bool has_dropped(const Raftkv__V1__RotateAuthorityResponse *node, const X509 *old,
                        const X509 *authority) {
    uint8_t fingerprint[SIGNER_HASH_SIZE];

    if (old && authority_is_same(old, authority))
        return node->stage >= STAGE(DROP);
    certificate_fingerprint(authority, fingerprint);
    return node->authority.len == sizeof fingerprint &&
           memcmp(node->authority.data, fingerprint, sizeof fingerprint) != 0;
}

static int drop_replaced(const char *directory, X509 *own,
                         const Raftkv__V1__RotateAuthorityResponse *node, const X509 *old,
                         struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_REPLACED);
    _cleanup_(trust_deinit) struct trust replaced = {0};
    int r = replaced_load(directory, &replaced, failure), dropped = 0;

    for (int i = 0; r == 0 && i < sk_X509_num(replaced.authorities); i++) {
        X509 *authority = sk_X509_value(replaced.authorities, i);

        if (certificate_is_signed_by(own, authority) || !has_dropped(node, old, authority))
            continue;
        r = authorities_remove(directory, CERTIFICATE_USER, authority, failure);
        dropped++;
    }
    if (r == 0 && dropped > 0 && dropped == sk_X509_num(replaced.authorities))
        unlink(path);
    return r;
}

bool new_authority_ask(const char *directory, struct transport *transport) {
    _cleanup_(certificate_free) X509 *own = load_own(directory), *old = NULL, *new = NULL;
    _cleanup_(response_free) Response *response = own ? ask(directory, own, transport) : NULL;
    const Raftkv__V1__RotateAuthorityResponse *node = response ? response->rotate_authority : NULL;
    struct failure failure;
    bool is_due, has_moved;
    int r;

    if (!node || (node->stage != STAGE(NONE) &&
                  (certificate_from_pem(text_bytes(node->old_certificate), &old, &failure) != 0 ||
                   certificate_from_pem(text_bytes(node->new_certificate), &new, &failure) != 0)))
        return false;
    is_due = old && node->renews && certificate_is_signed_by(own, old);
    has_moved = new && certificate_is_signed_by(own, new);
    r = drop_replaced(directory, own, node, old, &failure);
    if (r == 0 && node->renews && (is_due || has_moved))
        r = replaced_add(directory, CERTIFICATE_USER, old, &failure)
                ?: authorities_add_one(directory, CERTIFICATE_USER, new, &failure);
    else if (r == 0 && has_moved && node->stage >= STAGE(DROP))
        r = authorities_remove(directory, CERTIFICATE_USER, old, &failure);
    if (r != 0)
        warning("Cannot follow the replacement of the CA: %s", failure.message);
    return r == 0 && is_due;
}
