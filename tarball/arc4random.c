/* Debian's static libcrypt refers to this function, which glibc has only since 2.36. */
#include <stdlib.h>
#include <sys/param.h>
#include <sys/random.h>

enum { GETENTROPY_MAX = 256 };

void arc4random_buf(void *data, size_t size) {
    for (size_t done = 0; done < size; done += GETENTROPY_MAX)
        if (getentropy((char *)data + done, MIN(size - done, GETENTROPY_MAX)) < 0)
            abort();
}
