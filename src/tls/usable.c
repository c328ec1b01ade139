#include "tls/usable.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

int openssl_fail(const char *action, struct failure *failure) {
    const char *reason = ERR_reason_error_string(ERR_peek_error());

    ERR_clear_error();
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "OpenSSL cannot %s: %s. Check its configuration, in openssl.cnf or the file "
                       "that $OPENSSL_CONF names.",
                       action, reason ?: "unknown reason");
}

void openssl_keep_until_exit(void) {
#ifdef OPENSSL_INIT_NO_ATEXIT
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
#endif
}

int openssl_check_usable(struct failure *failure) {
    unsigned char bytes[EVP_MAX_MD_SIZE];

    openssl_keep_until_exit();
    /* Most other functions of OpenSSL crash after OPENSSL_cleanup(). */
    if (OPENSSL_init_crypto(0, NULL) != 1)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "OpenSSL has already been shut down in this process.");
    ERR_clear_error();
    if (OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, NULL) != 1)
        return openssl_fail("start", failure);
    if (EVP_Digest("", 0, bytes, NULL, EVP_sha256(), NULL) != 1)
        return openssl_fail("compute SHA-256", failure);
    return RAND_bytes(bytes, 1) == 1 ? 0 : openssl_fail("generate random numbers", failure);
}
