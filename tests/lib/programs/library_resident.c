/*
 * A program that keeps a lock, a watch and a mirror, and prints what happens to them.
 *
 *     library-resident ENDPOINTS TTL_MS HOSTS_FILE USER PASSWORD
 *
 * Each line of input is the size of a value to put. Host names come from the file, which has lines
 * of "NAME ADDRESS". While it is missing, lookups hang.
 */
#include <dlfcn.h>
#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <raftkv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *hosts_file;

int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai) {
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    __typeof__(getaddrinfo) *convert;
    struct addrinfo **end = pai;
    char host[64], address[64];
    FILE *file;

    memcpy(&convert, &symbol, sizeof convert);
    if (req->ai_flags & AI_NUMERICHOST)
        return convert(name, service, req, pai);
    while (!(file = fopen(hosts_file, "re")))
        usleep(20000);
    while (fscanf(file, "%63s %63s", host, address) == 2) {
        if (strcmp(host, name) != 0 || convert(address, service, req, end) != 0)
            continue;
        printf("resolved %s\n", address);
        end = &(*end)->ai_next;
    }
    fclose(file);
    return end == pai ? EAI_NONAME : 0;
}

static void on_changes(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_event *event;

    (void)data;
    if (raftkv_answer_failure(answer)) {
        printf("watch failed: %s\n", raftkv_answer_failure(answer)->message);
        return;
    }
    for (size_t i = 0; (event = raftkv_answer_event(answer, i)); i++)
        printf("event %" PRIu64 "\n", event->item->version);
    puts(raftkv_answer_no_leader(answer) ? "watch delayed" : "watch current");
}

static void on_lock(void *data, struct raftkv_lock *lock, int state) {
    (void)data;
    (void)lock;
    puts(state == RAFTKV_LOCK_HELD ? "lock held" : "lock lost");
}

static void on_put(void *data, const struct raftkv_answer *answer) {
    (void)data;
    printf("put %s\n",
           raftkv_answer_failure(answer) ? raftkv_answer_failure(answer)->message : "ok");
}

static void put(struct raftkv_client *client, struct raftkv_session *session) {
    static char value[4000000];
    struct raftkv_request *request;
    char line[32];

    if (!fgets(line, sizeof line, stdin))
        exit(0);
    request =
        raftkv_put(raftkv_text("key"), raftkv_bytes(value, strtoul(line, NULL, 10) % sizeof value));
    raftkv_request_set_session(request, session);
    raftkv_call_async(client, request, on_put, NULL);
}

int main(int argc, char **argv) {
    struct raftkv_client *client;
    struct raftkv_session *session;
    struct raftkv_mirror *mirror;

    if (argc != 6 || raftkv_client_new(&client, argv[1]) < 0)
        return 2;
    hosts_file = argv[3];
    setlinebuf(stdout);
    raftkv_client_set_user(client, argv[4], argv[5]);
    raftkv_client_set_timeout(client, 600000);
    raftkv_client_set_wait_for_nodes(client, 1);
    session = raftkv_session_new(client, strtoull(argv[2], NULL, 10), NULL, NULL);
    raftkv_lock_new(session, "locks/resident", raftkv_text(""), on_lock, NULL);
    raftkv_call_async(client, raftkv_watch(raftkv_prefix("key")), on_changes, NULL);
    mirror = raftkv_mirror_new(client, raftkv_prefix("key"), NULL, NULL);
    for (;;) {
        struct pollfd entries[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                                   {.fd = raftkv_client_descriptor(client), .events = POLLIN}};
        const struct raftkv_item *item = raftkv_mirror_get(mirror, raftkv_text("key"));

        if (raftkv_mirror_no_leader(mirror))
            puts("mirror delayed");
        else
            printf("mirror %" PRIu64 "\n", item ? item->version : 0);
        if (poll(entries, 2, -1) > 0 && entries[0].revents)
            put(client, session);
        raftkv_client_process(client);
    }
}
