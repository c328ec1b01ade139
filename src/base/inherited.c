#include "base/inherited.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/environment.h"
#include "base/memory.h"

/* Returns the checksum of a variable (malloc'd). Each entry in INHERITED_VARIABLE is such a
 * checksum, followed by a letter from enum inheritance. */
static char *checksum_of(const char *name, const char *value) {
    return xasprintf("%08" PRIx32, crc32c(crc32c(0, name, strlen(name) + 1), value, strlen(value)));
}

enum inheritance inheritance_of(char *const *environment, const char *name) {
    const char *record = environment_value_in(environment, INHERITED_VARIABLE),
               *value = environment_value_in(environment, name);
    _cleanup_free_ char *checksum = NULL;
    const char *entry;

    if (!record || !value)
        return NOT_INHERITED;
    checksum = checksum_of(name, value);
    entry = strstr(record, checksum);
    if (!entry)
        return NOT_INHERITED;
    return entry[strlen(checksum)] == INHERITED_FROM_USER ? INHERITED_FROM_USER
                                                          : INHERITED_FROM_ROUTE;
}

bool variable_is_own(char *const *environment, const char *name) {
    return environment_value_in(environment, name) &&
           inheritance_of(environment, name) == NOT_INHERITED;
}

void inheritance_pass(char **record, const char *name, const char *value, enum inheritance kind) {
    _cleanup_free_ char *before = *record, *checksum = checksum_of(name, value);

    *record = xasprintf("%s%s%c", before ? before : "", checksum, (char)kind);
    setenv(name, value, true);
}
