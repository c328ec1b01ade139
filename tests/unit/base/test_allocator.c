/* Freed memory is reused without page faults, and returned to the system on request. */
#include <malloc.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/allocator.h"
#include "base/memory.h"
#include "tests/support/skip.h"

enum { MIB = 1024 * 1024, PIECES = 8 };

/* The bytes that malloc holds from the system after each step of measure(). */
struct sizes {
    size_t used, freed, trimmed, freed_again;
};

static size_t use_and_free(void) {
    void *volatile pieces[PIECES];
    size_t size;

    for (size_t i = 0; i < PIECES; i++)
        pieces[i] = xmalloc(MIB);
    size = mallinfo2().arena;
    for (size_t i = 0; i < PIECES; i++)
        free(pieces[i]);
    return size;
}

static void *measure(void *data) {
    struct sizes *sizes = data;

    sizes->used = use_and_free();
    sizes->freed = mallinfo2().arena;
    allocator_trim();
    sizes->trimmed = mallinfo2().arena;
    use_and_free();
    sizes->freed_again = mallinfo2().arena;
    return NULL;
}

static void a_thread_keeps_freed_memory_until_it_trims(void **state) {
    struct sizes sizes;
    pthread_t thread;

    (void)state;
    if (sizeof(void *) < 8 || mallinfo2().arena == 0) /* a sanitizer has replaced malloc */
        skip_because("needs glibc's malloc on 64 bits");
    allocator_keep_freed();
    assert_int_equal(pthread_create(&thread, NULL, measure, &sizes), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(sizes.used >= (size_t)PIECES * MIB);
    assert_int_equal(sizes.freed, sizes.used);
    assert_true(sizes.trimmed < MIB);
    assert_true(sizes.freed_again >= (size_t)PIECES * MIB);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_thread_keeps_freed_memory_until_it_trims),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
