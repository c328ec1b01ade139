/*
 * For LD_PRELOAD under ThreadSanitizer. libuv closes descriptors with syscall(2), which the
 * sanitizer does not see. It would keep its records of them, and report a race when another thread
 * gets the same number.
 */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 6 };

long syscall(long number, ...) {
    long (*next)(long, ...) = dlsym(RTLD_NEXT, "syscall");
    long arguments[ARGUMENTS_MAX];
    va_list list;

    va_start(list, number);
    for (size_t i = 0; i < ARGUMENTS_MAX; i++)
        arguments[i] = va_arg(list, long);
    va_end(list);
    if (number == SYS_close)
        return close((int)arguments[0]);
    return next(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4],
                arguments[5]);
}
