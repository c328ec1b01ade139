/*
 * A program that keeps one client, and reads a key for each line of input. It prints the value, or
 * "error: " and the message. Empty ENDPOINTS select the default.
 *
 *     library-reader ENDPOINTS KEY
 */
#include <raftkv.h>
#include <stdio.h>

enum { TIMEOUT_MS = 3000 };

int main(int argc, char **argv) {
    struct raftkv_client *client;
    char line[8];

    if (argc != 3 || raftkv_client_new(&client, *argv[1] ? argv[1] : NULL) < 0)
        return 2;
    setlinebuf(stdout);
    raftkv_client_set_timeout(client, TIMEOUT_MS);
    while (fgets(line, sizeof line, stdin)) {
        struct raftkv_answer *answer;
        struct raftkv_bytes value;

        if (raftkv_call(client, raftkv_get(raftkv_text(argv[2])), &answer) != 0) {
            printf("error: %s\n", raftkv_client_failure(client)->message);
            continue;
        }
        value = raftkv_answer_item(answer, 0)->value;
        printf("%.*s\n", (int)value.size, (const char *)value.data);
        raftkv_answer_free(answer);
    }
    raftkv_client_free(client);
    return 0;
}
