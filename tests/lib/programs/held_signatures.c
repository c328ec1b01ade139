/* For LD_PRELOAD. While the file $SIGNATURES_BEGUN exists, each signature appends a byte to it, and
 * waits until the file $SIGNATURES_ALLOWED has at least the resulting size. */
#include <dlfcn.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { POLL_US = 10 * 1000 }; /* longer than a slice of handshakes */

static void wait_until_allowed(void) {
    const char *begun = getenv("SIGNATURES_BEGUN"), *allowed = getenv("SIGNATURES_ALLOWED");
    int fd = begun && allowed ? open(begun, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    struct stat limit;

    if (fd < 0)
        return;
    if (write(fd, "s", 1) != 1)
        abort();
    do
        usleep(POLL_US);
    while (stat(allowed, &limit) == 0 && limit.st_size < lseek(fd, 0, SEEK_CUR));
    close(fd);
}

__attribute__((visibility("default"))) int EVP_DigestSign(EVP_MD_CTX *ctx, unsigned char *sigret,
                                                          size_t *siglen, const unsigned char *tbs,
                                                          size_t tbslen) {
    __typeof__(EVP_DigestSign) *sign;

    if (sigret)
        wait_until_allowed();
    *(void **)&sign = dlsym(RTLD_NEXT, __func__);
    return sign(ctx, sigret, siglen, tbs, tbslen);
}
