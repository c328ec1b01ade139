#include "etcd_command/log_output.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/cleanup.h"

static bool is_journal(const char *output) {
    return strcmp(output, "default") == 0 || strcmp(output, "systemd/journal") == 0;
}

static bool is_file(const char *output) {
    return !is_journal(output) && strcmp(output, "stderr") != 0 && strcmp(output, "stdout") != 0;
}

int log_output_open(struct settings *settings, struct failure *failure) {
    _cleanup_free_ char *list = xstrdup(settings_text(settings, "log-outputs"));
    _cleanup_close_ int fd = -1;
    const char *chosen = NULL;
    size_t count = 0;

    for (char *rest = list, *output; (output = list_next(&rest)); count++)
        if (!chosen || (is_file(output) && !is_file(chosen)))
            chosen = output;
    if (count > 1)
        settings_remark(settings, "log-outputs", "raftkv has one log; %s is used.", chosen);
    if (!chosen || is_journal(chosen))
        return 0;
    unsetenv("JOURNAL_STREAM");
    if (strcmp(chosen, "stderr") == 0)
        return 0;
    fd = is_file(chosen) ? open(chosen, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640)
                         : fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (fd < 0 || dup2(fd, STDERR_FILENO) < 0)
        return settings_refuse(settings, "log-outputs", failure, "cannot open %.200s: %s.", chosen,
                               strerror(errno));
    return 0;
}
