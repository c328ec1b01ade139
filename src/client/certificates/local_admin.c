#include "client/certificates/local_admin.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/user_name.h"
#include "base/without_const.h"
#include "client/certificates/certificate_files.h"
#include "config/parser.h"
#include "library/internal.h"
#include "tls/certificates/files.h"

enum { INTERVAL_MS = 10000 };

static bool sign(const char *directory, struct buffer *text) {
    const struct identity identity = {CERTIFICATE_USER, .name = without_const(ADMINISTRATOR)};
    const struct terms terms = {.lifetime = CERTIFICATE_LIFETIME_DEFAULT};
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_(certificate_key_free) EVP_PKEY *key = NULL;
    _cleanup_(certificate_free) X509 *certificate = NULL;
    struct failure ignored; /* the node's refusal explains how to get a certificate */

    if (authority_load(directory, &authority, &ignored) != 0 ||
        certificate_key_new(&key, &ignored) != 0 ||
        certificate_issue(&identity, key, &authority, NULL, &terms, &certificate, &ignored) != 0)
        return false;
    certificate_to_pem(certificate, text);
    certificate_key_to_pem(key, text);
    return true;
}

void local_admin_update(struct local_admin *admin, const struct arguments *arguments,
                        struct raftkv_client *client) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_free_ char *trusted = NULL, *path = NULL;
    int fd;

    if (!arguments->node_needing_certificate || geteuid() != 0 || loop_now() < admin->next_at)
        return;
    admin->next_at = loop_now() + INTERVAL_MS;
    trusted = xasprintf(CONFIG_DIRECTORY "/%s/ca.crt", arguments->node_needing_certificate);
    if (!path_exists(trusted) || !sign(authority_directory(arguments), &text))
        return;
    fd = memfd_create("certificate", MFD_CLOEXEC);
    if (fd < 0)
        return;
    if (fchmod(fd, 0600) < 0 || fd_write(fd, buffer_bytes(&text)) < 0) {
        close(fd);
        return;
    }
    if (admin->is_open)
        close(admin->fd);
    admin->is_open = true;
    admin->fd = fd;
    path = xasprintf("/proc/self/fd/%d", fd);
    raftkv_client_set_tls(client, trusted, path, path);
}
