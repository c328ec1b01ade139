/*
 * A service of which one instance leads: the others wait, and one of them takes over when it ends.
 *
 *     cc leader.c -o leader $(pkg-config --cflags --libs libraftkv)
 *     RAFTKV_ENDPOINTS=10.0.0.1:4711,10.0.0.2:4711 ./leader backup $(hostname)
 *     raftkvctl elect backup --show
 */
#include <errno.h>
#include <poll.h>
#include <raftkv.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <time.h>

enum { TTL_MS = 10000 };

struct service {
    int leads;
    int failed;
    time_t probed_at;
};

static void on_lock(void *data, struct raftkv_lock *lock, int state) {
    struct service *service = data;

    /* Stop leading as soon as the lock is in doubt, because another instance may lead already. */
    if (service->leads != (state == RAFTKV_LOCK_HELD)) {
        service->leads = !service->leads;
        puts(service->leads ? "leads" : "waits");
        fflush(stdout);
    }
    if (state == RAFTKV_LOCK_LOST) {
        fprintf(stderr, "leader: %s\n", raftkv_lock_failure(lock)->message);
        service->failed = 1;
    }
}

static void on_probe(void *data, const struct raftkv_answer *answer) {
    const struct raftkv_failure *failure = raftkv_answer_failure(answer);

    (void)data;
    if (failure && failure->code != RAFTKV_ERROR_NOT_FOUND)
        fprintf(stderr, "leader: %s\n", failure->message);
}

/* Sends an occasional read to find out why requests fail. The session does not report that: it
 * retries forever, even with an expired certificate. */
static void probe(struct service *service, struct raftkv_client *client, const char *election) {
    char key[256];

    if (time(NULL) - service->probed_at < TTL_MS / 1000)
        return;
    service->probed_at = time(NULL);
    snprintf(key, sizeof key, "elections/%s/", election);
    raftkv_call_async(client, raftkv_get(raftkv_text(key)), on_probe, NULL);
}

int main(int argc, char **argv) {
    struct service service = {0};
    struct raftkv_client *client;
    struct raftkv_session *session;
    struct pollfd entries[2];
    sigset_t signals;
    char name[256];

    if (argc != 3 || raftkv_client_new(&client, NULL) < 0) {
        fprintf(stderr, "Usage: RAFTKV_ENDPOINTS=HOST:PORT,... leader NAME VALUE\n");
        return 2;
    }
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    entries[0] = (struct pollfd){.fd = signalfd(-1, &signals, 0), .events = POLLIN};
    entries[1] = (struct pollfd){.fd = raftkv_client_descriptor(client), .events = POLLIN};

    snprintf(name, sizeof name, "elections/%s", argv[1]);
    session = raftkv_session_new(client, TTL_MS, NULL, NULL);
    raftkv_lock_new(session, name, raftkv_text(argv[2]), on_lock, &service);
    while (!service.failed && !entries[0].revents) {
        int r = poll(entries, 2, -1) < 0 ? -errno : raftkv_client_process(client);

        if (r < 0) {
            fprintf(stderr, "leader: %s\n", strerror(-r));
            service.failed = 1;
        }
        if (raftkv_session_get_state(session) == RAFTKV_SESSION_UNSURE)
            probe(&service, client, argv[1]);
    }

    raftkv_client_free(client); /* ends the session, so that the next one leads at once */
    return service.failed;
}
