/* What polkit calls the permissions that a request takes: dbus/org.raftkv1.policy,
 * dbus/permissions. */
#pragma once

#include "proto/unpack.h"

struct actions {
    const char *names[3]; /* one or two, and NULL */
};

/* To write takes another permission than to read, and a write that tells what it found takes both.
 */
struct actions actions_of(const Raftkv__V1__Request *request);
