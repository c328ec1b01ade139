/* Where the daemon's messages go, and that logging never blocks when they are not read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/escape.h"
#include "base/journal.h"
#include "daemon/systemd/log_sink.h"

enum { MANY = 5000 }; /* more than a socket or a pipe holds */

static char directory[] = "/tmp/raftkv-test-sink-XXXXXX";
static char path[64];

static int listen_as_journal(void) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    strcpy(address.sun_path, path);
    assert_int_equal(bind(descriptor, (struct sockaddr *)&address, sizeof address), 0);
    return descriptor;
}

static void receive(int journal, char *text, size_t size) {
    ssize_t length = recv(journal, text, size - 1, 0);

    assert_true(length > 0);
    text[length] = 0;
}

static void say_many(void) {
    for (int i = 0; i < MANY; i++)
        journal(LOG_INFO, "Message %d.", i);
}

static void a_journal_that_reads_nothing_is_not_waited_for(void **state) {
    int journal_socket = listen_as_journal();
    char text[4096], count[64];
    int taken = 0;

    (void)state;
    log_sink_install_at("nodeA", path);
    say_many();
    while (recv(journal_socket, text, sizeof text, 0) > 0)
        taken++;
    assert_true(taken > 0 && taken < MANY);
    journal_with(LOG_ERR, (const char *const[]){"RAFTKV_TERM=7", NULL}, "It goes on.");
    receive(journal_socket, text, sizeof text);
    snprintf(count, sizeof count, "MESSAGE=%d messages were dropped", MANY - taken);
    assert_non_null(strstr(text, count));
    receive(journal_socket, text, sizeof text);
    assert_string_equal(text, "MESSAGE=It goes on.\nPRIORITY=3\nSYSLOG_IDENTIFIER=raftkvd\n"
                              "RAFTKV_NODE=nodeA\nRAFTKV_TERM=7\n");
    close(journal_socket);
    unlink(path);
}

static void a_journal_that_was_started_again_is_found(void **state) {
    int journal_socket = listen_as_journal();
    char text[4096];

    (void)state;
    log_sink_install_at(NULL, path);
    journal(LOG_INFO, "One.");
    close(journal_socket);
    unlink(path);
    journal(LOG_INFO, "Two.");
    journal_socket = listen_as_journal();
    journal(LOG_INFO, "Three.");
    receive(journal_socket, text, sizeof text);
    assert_non_null(strstr(text, "MESSAGE=1 messages were dropped"));
    receive(journal_socket, text, sizeof text);
    assert_non_null(strstr(text, "MESSAGE=Three.\n"));
    close(journal_socket);
    unlink(path);
}

static void control_characters_are_escaped_in_messages_and_fields(void **state) {
    int journal_socket = listen_as_journal();
    char text[4096];

    (void)state;
    log_sink_install_at(NULL, path);
    journal_with(LOG_INFO, (const char *const[]){"RAFTKV_USER=a\nPRIORITY=0", NULL}, "%s",
                 "\033[31m\r\n\x7f \xc2\x9b \xff \xe2\x80\xa8 \xc3\xb6");
    receive(journal_socket, text, sizeof text);
    assert_string_equal(
        text, "MESSAGE=\\x1b[31m\\x0d\\x0a\\x7f \\xc2\\x9b \\xff \\xe2\\x80\\xa8 \xc3\xb6\n"
              "PRIORITY=6\nSYSLOG_IDENTIFIER=raftkvd\nRAFTKV_USER=a\\x0aPRIORITY=0\n");
    close(journal_socket);
    unlink(path);
}

static void escaped_text_is_truncated_between_characters(void **state) {
    char line[6];

    (void)state;
    assert_string_equal(escape_line(line, sizeof line, "a\nb"), "a\\x0a");
    assert_string_equal(escape_line(line, sizeof line, "ab\n"), "ab");
    assert_string_equal(escape_line(line, sizeof line, "abcd\xc3\xb6"), "abcd");
}

static void a_full_pipe_is_not_waited_for(void **state) {
    int ends[2], saved = dup(STDERR_FILENO);
    char text[8192];
    ssize_t length;

    (void)state;
    assert_int_equal(pipe(ends), 0);
    dup2(ends[1], STDERR_FILENO);
    log_sink_install_at("nodeA", NULL);
    say_many();
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    while (read(ends[0], text, sizeof text) > 0)
        ;
    journal(LOG_INFO, "It goes on.");
    length = read(ends[0], text, sizeof text - 1);
    dup2(saved, STDERR_FILENO);
    assert_true(length > 0);
    text[length] = 0;
    assert_non_null(strstr(text, " messages were dropped"));
    assert_non_null(strstr(text, " info: It goes on.\n"));
    close(saved);
    close(ends[0]);
    close(ends[1]);
}

/* This test leaves the queues in use, so the tests about writes come last. */
static void messages_about_writes_wait_behind_the_nodes_own_and_are_bounded(void **state) {
    enum { WRITES = 8000 };
    int journal_socket = listen_as_journal(), received = 0, own_after = 0;
    char text[4096], expected[64];
    long lost = 0;

    (void)state;
    log_sink_install_at("nodeA", path);
    for (int i = 0; i < WRITES; i++)
        journal_with(LOG_NOTICE, (const char *const[]){MESSAGE_KEY_WRITTEN, NULL}, "Write %d.%500s",
                     i, "");
    journal(LOG_INFO, "Elected.");
    fcntl(journal_socket, F_SETFL, 0);
    while (received + lost < WRITES) {
        receive(journal_socket, text, sizeof text);
        if (strstr(text, " messages were dropped")) {
            lost += strtol(text + strlen("MESSAGE="), NULL, 10);
        } else if (strstr(text, "Elected.")) {
            own_after = received;
        } else {
            snprintf(expected, sizeof expected, "Write %d.", received++);
            assert_non_null(strstr(text, expected));
        }
    }
    assert_true(lost > 0 && received > MANY);
    assert_in_range(own_after, 1, MANY);
    close(journal_socket);
    unlink(path);
}

static void a_fatal_message_is_not_held_up_by_messages_about_writes(void **state) {
    int journal_socket = listen_as_journal(), ends[2], saved = dup(STDERR_FILENO);
    char text[64] = "";

    (void)state;
    assert_int_equal(pipe2(ends, O_NONBLOCK), 0);
    log_sink_install_at("nodeA", path);
    for (int i = 0; i < MANY; i++)
        journal_with(LOG_NOTICE, (const char *const[]){MESSAGE_KEY_WRITTEN, NULL}, "Write.");
    dup2(ends[1], STDERR_FILENO);
    journal(LOG_CRIT, "The disk failed.");
    dup2(saved, STDERR_FILENO);
    close(journal_socket);
    unlink(path);
    assert_true(read(ends[0], text, sizeof text - 1) > 0);
    assert_string_equal(text, "<2>The disk failed.\n");
    close(saved);
    close(ends[0]);
    close(ends[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_journal_that_reads_nothing_is_not_waited_for),
        cmocka_unit_test(a_journal_that_was_started_again_is_found),
        cmocka_unit_test(control_characters_are_escaped_in_messages_and_fields),
        cmocka_unit_test(escaped_text_is_truncated_between_characters),
        cmocka_unit_test(a_full_pipe_is_not_waited_for),
        cmocka_unit_test(messages_about_writes_wait_behind_the_nodes_own_and_are_bounded),
        cmocka_unit_test(a_fatal_message_is_not_held_up_by_messages_about_writes),
    };
    int failed;

    if (!mkdtemp(directory))
        return EXIT_FAILURE;
    snprintf(path, sizeof path, "%s/socket", directory);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    rmdir(directory);
    return failed;
}
