/* usable: whether this process can use OpenSSL at all. Its configuration may leave no algorithms,
 * as when it asks for a FIPS provider that is not installed. */
#pragma once

#include "base/error.h"

/* At its first use, OpenSSL registers an exit handler that frees its state for good. That handler
 * would run before the program's older exit handlers and C++ destructors, which may use a client.
 * This prevents it, unless OpenSSL has been used already. */
void openssl_keep_until_exit(void);

/*
 * Tries a hash and a random number. Returns 0 or ERROR_INVALID_ARGUMENT. After a success, these
 * operations fail only for lack of memory, so their callers may use check().
 */
[[nodiscard]] int openssl_check_usable(struct failure *failure);

/* Reports that OpenSSL cannot do `action`, such as "set up TLS", with the first reason in its queue
 * of errors. Clears that queue, and returns ERROR_INVALID_ARGUMENT. */
int openssl_fail(const char *action, struct failure *failure);
