/* Seeds for fuzz_tls_files.c and fuzz_setup_files.c: the valid files of a node. */
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "cluster/saved_endpoints.h"
#include "fuzz.h"
#include "seeds.h"
#include "tls/certificates/certificates.h"
#include "tls/rotation/rotation.h"

enum { FILES = 4, VERBATIM = 4 };

static X509 *issue(enum certificate_kind kind, const char *name, EVP_PKEY *key,
                   const struct authority *authority) {
    _cleanup_(subject_deinit) struct subject identity = {.kind = kind, .name = xstrdup(name)};
    X509 *certificate;

    check(subject_check(&identity, NULL) == 0);
    check(certificate_new(&identity, key, authority, CERTIFICATE_DAYS_MAX, &certificate, NULL) ==
          0);
    return certificate;
}

static void set_extension(X509 *certificate, EVP_PKEY *signer, int nid, const char *value) {
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    X509_EXTENSION_free(X509_delete_ext(certificate, X509_get_ext_by_NID(certificate, nid, -1)));
    check(extension && X509_add_ext(certificate, extension, -1));
    check(X509_sign(certificate, signer, EVP_sha256()) > 0);
    X509_EXTENSION_free(extension);
}

static void make_files(struct buffer files[static FILES]) {
    _cleanup_(certificates_free) STACK_OF(X509) *revoked = sk_X509_new_null();
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    _cleanup_(certificate_free) X509 *node = NULL;
    _cleanup_(crl_free) X509_CRL *crl = NULL;

    check(certificate_key_new(&authority.key, NULL) == 0 && certificate_key_new(&key, NULL) == 0);
    authority.certificate = issue(CERTIFICATE_AUTHORITY, "ours", authority.key, NULL);
    node = issue(CERTIFICATE_NODE, "nodeA", key, &authority);
    set_extension(authority.certificate, authority.key, NID_name_constraints,
                  "permitted;IP:192.0.2.0/255.255.255.0,permitted;URI:.example.org,"
                  "permitted;email:a@example.org,excluded;DNS:b.example.com");
    set_extension(node, authority.key, NID_subject_alt_name,
                  "DNS:nodeA,DNS:*.example.org,IP:192.0.2.1,email:a@example.org,"
                  "URI:https://a.example.org:1/");
    check(sk_X509_push(revoked, issue(CERTIFICATE_USER, "bob", key, &authority)) > 0);
    check(crl_new(&authority, NULL, &(struct crl_change){.certificates = revoked}, &crl, NULL) ==
          0);
    certificate_to_pem(authority.certificate, &files[0]);
    certificate_to_pem(node, &files[1]);
    certificate_key_to_pem(key, &files[2]);
    crl_to_pem(crl, &files[3]);
}

static void add_block(struct buffer *seed, int head, const void *data, size_t size) {
    const uint8_t prefix[] = {(uint8_t)head, (uint8_t)size, (uint8_t)(size >> 8)};

    buffer_append(seed, prefix, sizeof prefix);
    buffer_append(seed, data, size);
}

static void add_der(struct buffer *seed, int head, const struct buffer *pem) {
    BIO *reader = BIO_new_mem_buf(pem->data, (int)pem->size);
    char *label, *headers;
    uint8_t *data;
    long size;

    check(PEM_read_bio(reader, &label, &headers, &data, &size));
    add_block(seed, head, data, (size_t)size);
    OPENSSL_free(label);
    OPENSSL_free(headers);
    OPENSSL_free(data);
    BIO_free(reader);
}

void seeds_of_tls_files(void) {
    _cleanup_(buffer_deinit) struct buffer der = BUFFER_NULL, text = BUFFER_NULL;
    struct buffer files[FILES] = {0};

    make_files(files);
    for (int i = 0; i < FILES; i++) {
        add_der(&der, i, &files[i]);
        add_block(&text, i | VERBATIM, files[i].data, files[i].size);
    }
    add_der(&der, 1, &files[0]); /* a chain */
    write_seed("tls_files", der.data, der.size);
    write_seed("tls_files", text.data, text.size);
    for (int i = 0; i < FILES; i++)
        buffer_deinit(&files[i]);
}

void seeds_of_setup_files(void) {
    _cleanup_free_ char *missing = xasprintf("%s/" SAVED_MEMBERS_FILE, fuzz_directory());
    _cleanup_free_ char *members = saved_members_revise(missing, "a:1 [::1]:2");
    _cleanup_(certificates_free) STACK_OF(X509) *revoked = sk_X509_new_null();
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    _cleanup_(crl_free) X509_CRL *crl = NULL;
    struct buffer files[SETUP_FILES] = {0};

    check(members && certificate_key_new(&authority.key, NULL) == 0);
    authority.certificate = issue(CERTIFICATE_AUTHORITY, "ours", authority.key, NULL);
    check(crl_new(&authority, NULL, &(struct crl_change){.certificates = revoked}, &crl, NULL) ==
          0);
    check(rotation_create(&rotation, &authority, false, 60000, NULL) == 0);
    rotation_pack(rotation.message, &files[SETUP_ROTATION]);
    certificate_to_pem(authority.certificate, &files[SETUP_REPLACED]);
    crl_to_pem(crl, &files[SETUP_REPLACED]);
    buffer_append_text(&files[SETUP_MARKER], "raftkvctl join\na note\n");
    certificate_key_to_pem(authority.key, &files[SETUP_MARKER]);
    buffer_append_text(&files[SETUP_ENDPOINTS],
                       "# Created by \"raftkvctl join\".\n[Client]\n" SAVED_MEMBERS_COMMENT
                       "a:1 b:1\nEndpoints=a:1 b:1 [::1]:2\n");
    buffer_append_text(&files[SETUP_MEMBERS], members);
    for (size_t i = 0; i < SETUP_FILES; i++) {
        write_with("setup_files", &(uint8_t){(uint8_t)i}, 1, files[i].data, files[i].size);
        buffer_deinit(&files[i]);
    }
}
