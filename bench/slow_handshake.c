/*
 * A preloaded library that makes each TLS handshake block its thread for $SLOW_HANDSHAKE_MS, while
 * the file $SLOW_HANDSHAKE_SWITCH exists. A few clients then have to queue for as long as the
 * clients of a large fleet would.
 */
#include <dlfcn.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int EVP_DigestSign(EVP_MD_CTX *ctx, unsigned char *sigret, size_t *siglen, const unsigned char *tbs,
                   size_t tbslen) {
    const char *file = getenv("SLOW_HANDSHAKE_SWITCH"), *delay = getenv("SLOW_HANDSHAKE_MS");
    void *symbol = dlsym(RTLD_NEXT, "EVP_DigestSign");
    __typeof__(EVP_DigestSign) *sign;

    memcpy(&sign, &symbol, sizeof sign);
    if (sigret && file && delay && access(file, F_OK) == 0)
        usleep(1000 * (useconds_t)strtoul(delay, NULL, 10));
    return sign(ctx, sigret, siglen, tbs, tbslen);
}
