/* Gives OpenSSL an allocator before it uses libraftkv. Fails unless OpenSSL then calls that. */
#include <openssl/crypto.h>
#include <raftkv.h>
#include <stdlib.h>

static unsigned allocations;

static void *count_allocation(size_t size, const char *, int) {
    allocations++;
    return malloc(size);
}

int main(void) {
    struct raftkv_client *client;

    if (CRYPTO_set_mem_functions(count_allocation, NULL, NULL) != 1 ||
        raftkv_client_new(&client, "127.0.0.1:1") < 0)
        return EXIT_FAILURE;
    OPENSSL_free(OPENSSL_malloc(1));
    raftkv_client_free(client);
    return allocations > 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
