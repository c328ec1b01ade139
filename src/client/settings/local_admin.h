/*
 * local_admin: a certificate for root on a node from init or join. Root has none there, because
 * most commands can use D-Bus, but it has the CA's key. The commands that need TCP or another
 * member sign a certificate for the user admin with it. Its key never leaves the memory of the
 * process. The same applies if root's certificate has a defect.
 */
#pragma once

#include "client/transport/login.h"

bool local_admin_is_available(void);
/* If this is root's own directory on a member, and has a certificate for admin that the cluster has
 * issued but refuses: the reason, such as "has been revoked". Otherwise NULL, also for NULL. */
const char *local_admin_find_defect(const char *directory);

/* Makes TCP connections use such a certificate if the CA can sign, and trust what this node trusts.
 */
void local_admin_enable(struct login *login, const char *node);
