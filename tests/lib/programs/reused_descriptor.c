/* One thread opens a file under the number of a pipe that libuv has closed in another. That is no
 * race, but ThreadSanitizer reports one without visible_close.c. */
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>
#include <uv.h>

#include "base/check.h"

/* It is accessed in relaxed order, so that the sanitizer sees no synchronization. */
static atomic_int closed = -1;

static void *reuse(void *data) {
    int number;

    while ((number = atomic_load_explicit(&closed, memory_order_relaxed)) < 0)
        usleep(1000);
    check(open("/dev/null", O_RDONLY | O_CLOEXEC) == number);
    return data;
}

int main(void) {
    uv_loop_t *loop = uv_default_loop();
    pthread_t thread;
    uv_pipe_t handle;
    int ends[2];

    check(uv_pipe_init(loop, &handle, 0) == 0 && pthread_create(&thread, NULL, reuse, NULL) == 0);
    check(pipe(ends) == 0 && uv_pipe_open(&handle, ends[0]) == 0 && close(ends[1]) == 0);
    uv_close((uv_handle_t *)&handle, NULL);
    atomic_store_explicit(&closed, ends[0], memory_order_relaxed);
    return pthread_join(thread, NULL);
}
