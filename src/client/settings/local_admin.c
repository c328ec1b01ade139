#include "client/settings/local_admin.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/user_name.h"
#include "base/without_const.h"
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

/* In a rotation, the nodes drop the old CA right after they have installed the new one. */
static bool has_new_key(const char *authority) {
    static ino_t known;
    _cleanup_free_ char *key = certificate_path(authority, FILE_AUTHORITY_KEY);
    ino_t before = known;
    struct stat status;

    if (stat(key, &status) == 0)
        known = status.st_ino;
    return known != before;
}

/* Returns a file in memory with a recent certificate and its key, or -1. Its descriptor stays the
 * same, because all clients of the process know it by that. */
static int current_file(const char *authority) {
    static int current = -1;
    static uint64_t next_at;
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    _cleanup_close_ int fd = -1;

    if (!has_new_key(authority) && loop_now() < next_at)
        return current;
    next_at = loop_now() + INTERVAL_MS;
    fd = memfd_create("certificate", MFD_CLOEXEC);
    if (fd >= 0 && fchmod(fd, 0600) == 0 && sign(authority, &text) &&
        fd_write(fd, buffer_bytes(&text)) == 0)
        current = current < 0 ? fcntl(fd, F_DUPFD_CLOEXEC, 3) : dup3(fd, current, O_CLOEXEC);
    return current;
}

static void certify(const struct login *login, struct raftkv_client *client) {
    int fd = path_exists(login->trusted) ? current_file(CONFIG_AUTHORITY_DIRECTORY) : -1;
    _cleanup_free_ char *path = xasprintf("/proc/self/fd/%d", fd);

    if (fd >= 0)
        raftkv_client_set_tls(client, login->trusted, path, path);
}

void local_admin_enable(struct login *login, const char *node) {
    login->trusted = xasprintf(CONFIG_DIRECTORY "/%s/ca.crt", node);
    login->certify = certify;
}
