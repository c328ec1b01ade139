#include "raftkvctl/output/notice.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-journal.h>
#include <unistd.h>

#include "base/check.h"
#include "base/memory.h"
#include "raftkvctl/output/cluster_name.h"
#include "raftkvctl/output/secrets.h"

const char *notice_program = "raftkvctl";
bool notice_has_shortfall;

void notice(const char *format, ...) {
    _cleanup_free_ char *message = NULL, *shown = NULL;
    va_list arguments;

    va_start(arguments, format);
    check(vasprintf(&message, format, arguments) >= 0);
    va_end(arguments);
    shown = secrets_conceal(message);
    cluster_name_add_to_commands(&shown);
    fprintf(stderr, "%s: %s\n", notice_program, shown);
}

/* Whether standard error goes to the journal; see $JOURNAL_STREAM in systemd.exec(5). */
static bool logs_to_journal(void) {
    const char *stream = getenv("JOURNAL_STREAM");
    _cleanup_free_ char *own = NULL;
    struct stat status;

    if (!stream || fstat(STDERR_FILENO, &status) < 0)
        return false;
    own = xasprintf("%ju:%ju", (uintmax_t)status.st_dev, (uintmax_t)status.st_ino);
    return strcmp(own, stream) == 0;
}

void service_log(int priority, const char *id, const char *format, ...) {
    char message[1024];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    if (!logs_to_journal() ||
        sd_journal_send("PRIORITY=%d", priority, "MESSAGE=%s", message, id, NULL) < 0)
        notice("%s", message);
}
