/* For LD_PRELOAD in a client with TLS. After a request that contains the bytes $LOST_REQUEST (in
 * hex), the next data to arrive is replaced by a reset. This happens $LOST_ANSWERS times, and each
 * loss is reported on standard error. */
#undef _FORTIFY_SOURCE /* fortified headers would define recv() themselves */
#include <dlfcn.h>
#include <errno.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

static bool loses_next;
static long losses;

static bool should_lose_answer(const void *request, size_t size) {
    const char *digits = getenv("LOST_REQUEST"), *count = getenv("LOST_ANSWERS");
    unsigned char pattern[64];
    size_t length;

    if (!digits || !count || !OPENSSL_hexstr2buf_ex(pattern, sizeof pattern, &length, digits, '\0'))
        abort();
    return losses < strtol(count, NULL, 10) && memmem(request, size, pattern, length);
}

__attribute__((visibility("default"))) int SSL_write_ex(SSL *s, const void *buf, size_t num,
                                                        size_t *written) {
    __typeof__(SSL_write_ex) *next;

    loses_next |= should_lose_answer(buf, num);
    *(void **)&next = dlsym(RTLD_NEXT, __func__);
    return next(s, buf, num, written);
}

__attribute__((visibility("default"))) ssize_t recv(int fd, void *buf, size_t n, int flags) {
    ssize_t size = recvfrom(fd, buf, n, flags, NULL, NULL);

    if (size <= 0 || !loses_next)
        return size;
    loses_next = false;
    losses++;
    fputs("lost an answer\n", stderr);
    errno = ECONNRESET;
    return -1;
}
