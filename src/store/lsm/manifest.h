/* manifest: a layout on disk. Replacing this file is the only way in which a state changes. */
#pragma once

#include "store/lsm/layout.h"

#define MANIFEST_NAME "manifest"

/* Syncs the directory, and then durably replaces the manifest. After an error (a negative errno)
 * the old manifest is still in place. */
[[nodiscard]] int manifest_write(const char *directory, const struct layout *layout);
/* -EBADMSG: it is damaged. -EPROTONOSUPPORT: the state has data of a newer release. */
[[nodiscard]] int manifest_read(const char *directory, struct layout **ret);
