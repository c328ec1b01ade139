#pragma once

#include <stdarg.h>
#include <stdio.h>

#include "cluster/host.h"

__attribute__((format(printf, 3, 4))) static inline void
announce_reply_set(struct announce_reply *ret, enum error_code code, const char *format, ...) {
    va_list arguments;

    *ret = (struct announce_reply){.said.code = code};
    va_start(arguments, format);
    vsnprintf(ret->said.message, sizeof ret->said.message, format, arguments);
    va_end(arguments);
}
