#include "raftkvctl/setup/task.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/check.h"
#include "raftkvctl/input/confirmation.h"
#include "raftkvctl/output/json.h"

#define STOPPED "The command has stopped partway, and its changes so far remain."

void task_init(struct task *task, struct invocation *invocation, enum setup_command command) {
    *task = (struct task){.invocation = invocation,
                          .arguments = invocation->arguments,
                          .command = command,
                          .kind = "node",
                          .steps = json_object_new_array(),
                          .lock = -1};
}

/* ---- hazards ---- */

void hazard_set_subject(struct task *task, enum hazard hazard, const char *format, ...) {
    va_list list;

    free(task->subjects[hazard]);
    va_start(list, format);
    check(vasprintf(&task->subjects[hazard], format, list) >= 0);
    va_end(list);
}

static hazard_set select_blocking(const struct task *task, hazard_set hazards) {
    return hazards & hazards_blocking(task->command, task->arguments->force);
}

static enum hazard first_of(hazard_set hazards) {
    return (enum hazard)__builtin_ctzll(hazards);
}

static char *describe(const struct task *task, enum hazard hazard) {
    bool blocks = select_blocking(task, HAZARD_BIT(hazard));

    return hazard_format(hazard, blocks ? task->command : SETUP_NONE, task->name,
                         task->subjects[hazard] ?: "");
}

int task_refuse(struct task *task, hazard_set hazards) {
    hazard_set blocking = select_blocking(task, hazards);
    _cleanup_free_ char *text = NULL;

    if (!blocking)
        return 0;
    task->refused = hazards;
    text = describe(task, first_of(blocking));
    return failure_set(&task->failure, hazard_table[first_of(blocking)].code, "%s", text);
}

int task_check(struct task *task, hazard_set hazards) {
    int r = task_refuse(task, hazards);

    if (r != 0)
        return r;
    hazards &= hazards_announced(task->command, task->arguments->force) & ~task->announced;
    task->announced |= hazards;
    for (; hazards; hazards &= hazards - 1) {
        _cleanup_free_ char *text = describe(task, first_of(hazards));

        warning("%s", text);
    }
    return 0;
}

/* Formats the rest of a refusal, which follows the message about the first hazard. Returns those
 * lines in a malloc'd string. */
static char *format_refusal(const struct task *task) {
    hazard_set rest = task->refused & ~HAZARD_BIT(first_of(select_blocking(task, task->refused)));
    hazard_set firm = task->refused & hazards_blocking(task->command, true);
    char *lines = NULL;
    size_t size;
    FILE *file = open_memstream(&lines, &size);

    check(file);
    for (; rest; rest &= rest - 1) {
        _cleanup_free_ char *text = describe(task, first_of(rest));

        fprintf(file, "raftkvctl: %s\n", text);
    }
    if (select_blocking(task, task->refused) & ~firm)
        fprintf(file, "raftkvctl: With --force, %s\n",
                hazards_cost_of_force(task->command, task->refused));
    fputs(task->has_changed ? "raftkvctl: " STOPPED
                            : "raftkvctl: The command was refused, so nothing was changed.",
          file);
    if (firm)
        fputs(" --force does not override:", file);
    for (; firm; firm &= firm - 1)
        fprintf(file, " [%s]", hazard_table[first_of(firm)].name);
    fputc('\n', file);
    check(fclose(file) == 0);
    return lines;
}

/* ---- steps and the result ---- */

static void print_result(struct task *task) {
    const struct output *output = &task->invocation->output;
    struct json_object *object;

    if (!output->json) {
        if (task->awaits)
            fprintf(output->file,
                    "Not finished yet: start or restart \"%s\", then repeat this command.\n",
                    task->awaits);
        return;
    }
    object = json_object_new_object();
    json_add_string(object, "kind", task->kind);
    json_add_string(object, "name", task->name);
    json_object_object_add(object, "steps", TAKE(task->steps));
    if (task->tokens)
        json_object_object_add(object, "tokens", TAKE(task->tokens));
    json_add_boolean(object, "finished", !task->awaits);
    if (task->awaits)
        json_add_string(object, "start", task->awaits);
    json_print(output, object);
}

int task_end(struct task *task, int r) {
    struct command_failure *failure = &task->invocation->failure;

    failure->unreachable = r == -EHOSTUNREACH;
    task->invocation->has_written |= task->has_changed;
    if (r == 0)
        print_result(task);
    else if (task->refused)
        failure->advice = format_refusal(task);
    else if (task->has_changed)
        failure->advice = xstrdup("raftkvctl: hint: Repeat the command to continue.\n");
    if (task->lock >= 0)
        close(task->lock);
    json_object_put(task->steps);
    json_object_put(task->tokens);
    for (enum hazard hazard = 0; hazard < HAZARD_COUNT; hazard++)
        free(task->subjects[hazard]);
    string_list_deinit(&task->dependents);
    string_list_deinit(&task->other_clients);
    free(task->name);
    free(task->awaits);
    return fail_result(task->invocation, r, &task->failure);
}

void task_report(struct task *task, const char *format, ...) {
    const struct output *output = &task->invocation->output;
    _cleanup_free_ char *sentence = NULL;
    va_list list;

    va_start(list, format);
    check(vasprintf(&sentence, format, list) >= 0);
    va_end(list);
    task->has_changed = true;
    json_object_array_add(task->steps, json_object_new_string(sentence));
    if (output->json)
        return;
    fprintf(output->file, "%s\n", sentence);
    fflush(output->file);
}

int task_ask(struct task *task) {
    if (task->arguments->yes || confirmation_ask(stderr))
        return 0;
    failure_set(&task->failure, ERROR_INTERNAL,
                task->has_changed ? STOPPED : "Nothing was changed.");
    return -ECANCELED;
}

int task_require_terminal(struct invocation *invocation, const char *command) {
    if (invocation->arguments->yes || isatty(STDIN_FILENO) == 1)
        return 0;
    return fail_usage(invocation,
                      "%s asks for confirmation, but standard input is not a terminal. Use --yes.",
                      command);
}

int task_fail_errno(struct task *task, const char *path) {
    int error = errno;

    failure_set(&task->failure, ERROR_INTERNAL, "%s: %s", path, strerror(error));
    return -error;
}

uint64_t task_deadline(const struct task *task) {
    return transport_now() + task->arguments->timeout_ms;
}

int task_lock(struct task *task, const char *directory, enum certificate_kind kind) {
    int r = certificate_directory_create(directory, kind, &task->failure);

    if (r != 0)
        return r;
    if (access(directory, W_OK) < 0 && errno == EACCES)
        return failure_set(&task->failure, ERROR_PERMISSION_DENIED,
                           "Cannot write to %s. Run this command as root.", directory);
    task->lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (task->lock >= 0 && flock(task->lock, LOCK_EX | LOCK_NB) == 0)
        return 0;
    if (errno != EWOULDBLOCK)
        return task_fail_errno(task, directory);
    return failure_set(&task->failure, ERROR_BUSY, "Another command is setting up %s.", directory);
}

int task_read(struct task *task, const char *path, char **ret) {
    _cleanup_(secret_buffer_deinit) struct buffer text = BUFFER_NULL;
    int r;

    if (access(path, F_OK) < 0 && errno == ENOENT) {
        *ret = NULL;
        return 0;
    }
    r = certificate_file_read(path, &text, &task->failure);
    if (r != 0)
        return r;
    buffer_append(&text, "", 1);
    *ret = xstrdup((const char *)text.data);
    return 0;
}

int task_write_configuration(struct task *task, const char *directory, const char *name,
                             const char *settings) {
    _cleanup_free_ char *text =
        xasprintf(CREATED_BY "%s\".\n%s", task->arguments->command->name, settings);
    const struct buffer buffer = {.data = (uint8_t *)text, .size = strlen(text)};

    return file_replace(directory, name, 0644, &buffer, &task->failure);
}
