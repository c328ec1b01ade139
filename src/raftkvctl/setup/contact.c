#include "raftkvctl/setup/contact.h"

#include <errno.h>

#include "base/address.h"
#include "base/check.h"
#include "base/file.h"
#include "base/without_const.h"
#include "raftkvctl/transport/direct.h"
#include "tls/contents.h"
#include "tls/user.h"

enum { CONNECT_MS = 2000, CALL_MS = 6000 };

struct contact contact_of_node(const struct new_node *node) {
    struct contact contact = {0};

    strcpy(contact.name, node->task->name);
    strcpy(contact.address, node->options.endpoint);
    return contact;
}

bool contacts_add(struct contacts *contacts, const char *name, const char *address, bool is_voter) {
    struct contact contact = {.is_voter = is_voter};

    if (contacts->count > MEMBERS_MAX || !member_name_valid(name) || !address_valid(address))
        return false;
    strcpy(contact.name, name);
    strcpy(contact.address, address);
    contacts->list[contacts->count++] = contact;
    return true;
}

static int add_certificate(struct tls_contents *contents, const struct authority *authority,
                           struct failure *failure) {
    const struct subject identity = {CERTIFICATE_USER, .name = without_const("raftkvctl")};
    _cleanup_(certificate_free) X509 *certificate = NULL;
    int r = certificate_key_new(&contents->key, failure);

    if (r == 0)
        r = certificate_new(&identity, contents->key, authority, 1, &certificate, failure);
    if (r != 0)
        return r;
    contents->chain = sk_X509_new_null();
    check(X509_add_cert(contents->chain, certificate, X509_ADD_FLAG_UP_REF));
    return 0;
}

/* Returns the directory with the TLS files to use: the node's, or else that of the CA. Before a
 * restore, the machine may have nothing but a CA. */
static const char *choose_directory(const struct new_node *node) {
    const struct arguments *arguments = node->task->arguments;

    if (node->task->command != SETUP_RESTORE ||
        certificate_file_refuse(node->marker.directory, FILE_AUTHORITIES, NULL) != 0)
        return node->marker.directory;
    return arguments->saved_authority ?: authority_directory(arguments);
}

/* Loads the credentials for contacting a member. If the machine has the CA, the function signs a
 * temporary certificate with it. The certificate in the node's directory may have expired, because
 * the node stores its renewed certificates elsewhere. */
static int load_credentials(const struct new_node *node, const struct authority *spare,
                            struct tls_credentials **ret, struct failure *failure) {
    const char *directory = choose_directory(node);
    bool is_of_node = directory == node->marker.directory;
    _cleanup_free_ char *trusted = certificate_path(directory, FILE_AUTHORITIES);
    _cleanup_free_ char *certificate = certificate_path(directory, FILE_CERTIFICATE);
    _cleanup_free_ char *key = certificate_path(directory, FILE_KEY);
    _cleanup_free_ char *crl =
        certificate_path(authority_directory(node->task->arguments), FILE_CRLS);
    _cleanup_(tls_contents_deinit) struct tls_contents contents = {0};
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct tls_files files = {.authority = trusted};
    const struct authority *signer = spare;
    int r;

    if (certificate_file_refuse(directory, FILE_AUTHORITIES, NULL) == 0)
        return tls_credentials_of_user(NULL, ret, failure);
    if ((node->options.renews_certificate || !is_of_node) &&
        authority_load(is_of_node ? authority_directory(node->task->arguments) : directory,
                       &authority, failure) == 0)
        signer = &authority;
    if (!signer) {
        files.certificate = certificate;
        files.key = key;
    }
    /* For a rotation, check the member's certificate against the CRL. A revoked member must not get
     * the key of a new CA. */
    if (node->task->command == SETUP_ROTATE && path_exists(crl))
        files.found_crls[0] = crl;
    r = tls_contents_read(&contents, &files, failure);
    if (r == 0 && signer)
        r = add_certificate(&contents, signer, failure);
    return r != 0 ? r : tls_credentials_new(ret, &contents, &files, failure);
}

/* Does the TLS handshake, and checks that the server is the member `contact`. Returns NULL if so,
 * and otherwise the reason. */
static const char *identify(struct tcp_stream *stream, const struct tls_credentials *credentials,
                            struct contact *contact, uint64_t deadline) {
    struct certificate_text key_id;

    stream->tls = tls_new(credentials, &(struct tls_options){.role = TLS_DIALS_NODE});
    while (!tls_is_open(stream->tls)) {
        int r = tcp_stream_exchange(stream, deadline);

        contact->is_running |= r > 0 || r == -EPROTO;
        if (r < 0)
            return stream->reason;
    }
    if (contact->name[0] &&
        !member_name_matches_certificate(contact->name, tls_peer_name(stream->tls)))
        return "it has the certificate of another node";
    key_id = certificate_key_id(tls_peer_certificate(stream->tls));
    if (contact->key_id.text[0] && strcmp(contact->key_id.text, key_id.text) != 0)
        return "it does not have the expected key";
    contact->key_id = key_id;
    return NULL;
}

static int fail_unreachable(const struct contact *contact, const char *reason,
                            enum connect_fault fault, struct failure *failure) {
    failure_set(failure, ERROR_UNAVAILABLE, "%s: %s.", contact->address, reason);
    failure->fault = fault;
    return -EHOSTUNREACH;
}

int contact_call(const struct new_node *node, const struct authority *spare,
                 struct contact *contact, Request *request, Response **ret,
                 struct failure *failure) {
    _cleanup_(tls_credentials_freep) struct tls_credentials *credentials = NULL;
    _cleanup_(tcp_stream_close) struct tcp_stream stream = {0};
    uint64_t deadline = transport_now() + CALL_MS;
    const char *reason = NULL;
    int r = load_credentials(node, spare, &credentials, failure);

    contact->is_running = contact->hangs = false;
    if (r != 0)
        return r;
    if (tcp_stream_open(&stream, contact->address, CONNECT_MS, CONNECT_MS, deadline) < 0)
        return fail_unreachable(contact, stream.reason, stream.fault, failure);
    if (credentials)
        reason = identify(&stream, credentials, contact, deadline);
    else if (contact->key_id.text[0])
        reason = "this machine's TLS files are gone";
    if (!reason) /* on a slow line, connecting has used up most of the time */
        deadline = transport_now() + CALL_MS;
    r = reason ? fail_unreachable(contact, reason, stream.fault, failure)
               : direct_call(&stream, contact->address, request, deadline, ret, failure);
    contact->is_running |= r >= 0;
    contact->hangs = r < 0 && transport_left(deadline) == 0;
    return r;
}

Response *contact_status(const struct new_node *node, struct contact *contact, bool cluster) {
    Raftkv__V1__StatusRequest body = RAFTKV__V1__STATUS_REQUEST__INIT;
    Response *response = NULL;

    body.cluster = cluster;
    (void)contact_call(node, NULL, contact, REQUEST_OF(STATUS, status, &body), &response,
                       &node->task->failure);
    return response;
}
