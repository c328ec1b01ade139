/* The polkit actions that a call needs. See dbus/org.raftkv1.policy and dbus/permissions. */
#pragma once

#include "proto/dbus/mapping.h"

struct actions {
    const char *names[3]; /* one or two, then NULL */
};

/* Returns the actions for a request, given the permission of its method. A write that reveals data
 * also needs the action for reads. */
struct actions actions_of(const Raftkv__V1__Request *request, enum bus_permission permission);
