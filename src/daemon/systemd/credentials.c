#include "daemon/systemd/credentials.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/journal.h"

bool credentials_prevent_check(const char *file) {
    static const char directory[] = "/run/credentials/";

    if (!getenv("MAINPID") || strncmp(file, directory, strlen(directory)) != 0)
        return false;
    if (access(file, R_OK) == 0 || errno != EACCES)
        return false;
    journal(LOG_WARNING, "The settings were not checked, because only the node can read %s.", file);
    return true;
}
