/* restored_access: warns of the access that a restore brings back. */
#pragma once

#include "backup/backup_access.h"

/* Warns that the restore undoes later changes of users and roles. It names each such change if
 * backup_access_add_later() has found them. */
void restored_access_warn(const struct backup_access *access);
