#include "handshake.h"

#include <sys/param.h>

#include "library/secure.h"

struct tls {
    struct buffer output;
    size_t awaited; /* the bytes of the node's reply that have yet to arrive */
};

bool uses_tls;

__typeof__(secure_begin) fake_secure_begin __asm__("__wrap_secure_begin");
__typeof__(tls_free) fake_tls_free __asm__("__wrap_tls_free");
__typeof__(tls_receive) fake_tls_receive __asm__("__wrap_tls_receive");
__typeof__(tls_is_open) fake_tls_is_open __asm__("__wrap_tls_is_open");
__typeof__(tls_seal) fake_tls_seal __asm__("__wrap_tls_seal");
__typeof__(tls_output) fake_tls_output __asm__("__wrap_tls_output");
__typeof__(tls_is_refused) fake_tls_is_refused __asm__("__wrap_tls_is_refused");
__typeof__(tls_peer_certificate) fake_tls_peer_certificate __asm__("__wrap_tls_peer_certificate");

static void send_message(struct tls *tls, size_t size) {
    memset(buffer_reserve(&tls->output, size), 0, size);
    tls->output.size += size;
}

int fake_secure_begin(struct tls **ret, struct secure_files *files, const char *address,
                      bool can_wait, struct failure *failure) {
    (void)files;
    (void)address;
    (void)can_wait;
    (void)failure;
    *ret = uses_tls ? xcalloc(1, sizeof **ret) : NULL;
    if (*ret) {
        (*ret)->awaited = REPLY_SIZE;
        send_message(*ret, HELLO_SIZE);
    }
    return 0;
}

struct tls *fake_tls_free(struct tls *tls) {
    if (tls)
        buffer_deinit(&tls->output);
    free(tls);
    return NULL;
}

enum tls_result fake_tls_receive(struct tls *tls, const uint8_t *data, size_t size,
                                 struct buffer *ret) {
    size_t skipped = MIN(size, tls->awaited);

    tls->awaited -= skipped;
    if (skipped > 0 && tls->awaited == 0)
        send_message(tls, CERTIFICATE_SIZE);
    buffer_append(ret, data + skipped, size - skipped);
    return TLS_GOES_ON;
}

bool fake_tls_is_open(const struct tls *tls) {
    return tls->awaited == 0;
}

void fake_tls_seal(struct tls *tls, const uint8_t *data, size_t size) {
    buffer_append(&tls->output, data, size);
}

struct buffer *fake_tls_output(struct tls *tls) {
    return &tls->output;
}

bool fake_tls_is_refused(const struct tls *tls) {
    (void)tls;
    return false;
}

X509 *fake_tls_peer_certificate(const struct tls *tls) {
    (void)tls;
    return NULL;
}
