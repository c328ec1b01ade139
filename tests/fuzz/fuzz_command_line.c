/*
 * The command line of raftkvctl. No command is run. A refusal has a message.
 *
 * Input: the words, with a space between two.
 */
#include <errno.h>

#include "fuzz.h"
#include "raftkvctl/commands/commands.h"

enum { WORDS_MAX = 32 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    _cleanup_free_ char *text = take_text(&(struct input){data, size}, size), *message = NULL;
    _cleanup_(arguments_deinit) struct arguments arguments = {0};
    char *words[WORDS_MAX + 1] = {0}, *argv[WORDS_MAX + 1];
    int count = 0, r;

    /* Each word has its own allocation, so that a read beyond its end is noticed. */
    for (char *rest = text; rest && count < WORDS_MAX; count++)
        words[count] = xstrdup(strsep(&rest, " "));
    memcpy(argv, words, sizeof argv);
    fuzz_capture_stderr();
    r = command_arguments_parse(&arguments, count, argv, commands);
    message = fuzz_restore_stderr();
    check(r == 0 ? arguments.command || arguments.help || arguments.version
                 : r == -EINVAL && message[0]);
    while (count > 0)
        free(words[--count]);
    return 0;
}
