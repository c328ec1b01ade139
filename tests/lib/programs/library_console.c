/* Calls libraftkv as the lines of its standard input say, and prints a line for each callback.
 * A line has a command from the table below, and at most one argument.
 *
 * Usage: library-console [ENDPOINTS] */
#include <inttypes.h>
#include <poll.h>
#include <raftkv.h>
#include <stdio.h>
#include <stdlib.h>

static struct raftkv_client *client;
static struct raftkv_session *session;
static struct raftkv_lock *lock;
static struct raftkv_registration *registration;
static uint64_t ttl_ms = 600000;
/* The names of the states in which the registration's callback frees the registration or the
 * client. */
static char frees_registration[16], frees_client[16];

static void print_result(const char *subject, const struct raftkv_failure *failure) {
    if (!failure) {
        printf("%s ok\n", subject);
        return;
    }
    printf("%s %s %s %s %s\n", subject, failure->outcome_unknown ? "unknown" : "failed",
           raftkv_error_name(failure->code),
           raftkv_error_is_temporary(failure->code) ? "temporary" : "lasting", failure->message);
}

/* ---- the client ---- */

static void print_version(const char *unused) {
    (void)unused;
    printf("version %s\n", raftkv_library_version());
}

static void configure(const char *file) {
    int r = raftkv_client_configure(client, *file ? file : NULL);

    print_result("configure", r == 0 ? NULL : raftkv_client_failure(client));
}

static void configure_cluster(const char *name) {
    int r = raftkv_client_configure_cluster(client, name);

    print_result("cluster", r == 0 ? NULL : raftkv_client_failure(client));
}

static void set_timeout(const char *milliseconds) {
    raftkv_client_set_timeout(client, (uint32_t)strtoul(milliseconds, NULL, 10));
}

static void set_ttl(const char *milliseconds) {
    ttl_ms = strtoull(milliseconds, NULL, 10);
}

static void follow_members(const char *choice) {
    raftkv_client_set_follow_members(client, strcmp(choice, "yes") == 0);
}

static void wait_unless_refused(const char *unused) {
    (void)unused;
    raftkv_client_set_wait_for_nodes(client, 1);
    raftkv_client_set_fail_if_refused(client, 1);
}

/* ---- requests ---- */

static void on_put(void *key, const struct raftkv_answer *answer) {
    const struct raftkv_bytes encoded = raftkv_answer_encoded(answer);

    print_result(key, raftkv_answer_failure(answer));
    printf("encoded:%s ", (const char *)key);
    for (size_t i = 0; i < encoded.size; i++)
        printf("%02x", ((const uint8_t *)encoded.data)[i]);
    putchar('\n');
    free(key);
}

/* The put belongs to the session, if there is one. */
static void put(const char *key) {
    struct raftkv_request *request = raftkv_put(raftkv_text(key), raftkv_text("value"));

    if (session)
        raftkv_request_set_session(request, session);
    raftkv_call_async(client, request, on_put, strdup(key));
}

static void on_encoded(void *digits, const struct raftkv_answer *answer) {
    print_result(digits, raftkv_answer_failure(answer));
    free(digits);
}

/* Sends a Request that is given in hexadecimal. The line with its result begins with those
 * digits. */
static void send_encoded(const char *digits) {
    uint8_t message[512];
    size_t size = 0;

    for (const char *at = digits; at[0] && at[1] && size < sizeof message; at += 2)
        message[size++] = (uint8_t)strtoul((char[]){at[0], at[1], 0}, NULL, 16);
    raftkv_call_async(client, raftkv_encoded_request(raftkv_bytes(message, size)), on_encoded,
                      strdup(digits));
}

static void on_list(void *unused, const struct raftkv_answer *answer) {
    (void)unused;
    printf("list %" PRIu64 "\n", raftkv_answer_revision(answer));
}

static void list_from(const char *revision) {
    struct raftkv_request *request = raftkv_list(raftkv_prefix(""));

    raftkv_request_set_flags(request, RAFTKV_STALE);
    raftkv_request_set_min_revision(request, strtoull(revision, NULL, 10));
    raftkv_call_async(client, request, on_list, NULL);
}

static void on_changes(void *unused, const struct raftkv_answer *answer) {
    const struct raftkv_event *event;

    (void)unused;
    print_result("watch", raftkv_answer_failure(answer));
    for (size_t i = 0; (event = raftkv_answer_event(answer, i)); i++)
        printf("event %.*s\n", (int)event->item->key.size, (const char *)event->item->key.data);
}

/* Watches the keys below "NAME/", and the key "NAME". */
static void watch(const char *folder) {
    struct raftkv_request *request = raftkv_watch_keys();

    raftkv_request_add_range(request, raftkv_prefix(folder));
    raftkv_request_add_key(request, raftkv_bytes(folder, strlen(folder) - 1));
    raftkv_call_async(client, request, on_changes, NULL);
}

/* ---- sessions and locks; whether they are unsure depends on timing, and is not printed ---- */

static void on_session(void *unused, struct raftkv_session *changed, int state) {
    (void)unused;
    if (state == RAFTKV_SESSION_ENDED)
        print_result("session", raftkv_session_failure(changed));
}

static void start_session(const char *unused) {
    (void)unused;
    raftkv_session_free(session);
    session = raftkv_session_new(client, ttl_ms, on_session, NULL);
    if (raftkv_session_wait(session) == 0)
        print_result("session", NULL);
}

static void on_lock(void *unused, struct raftkv_lock *changed, int state) {
    (void)unused;
    if (state == RAFTKV_LOCK_WAITS)
        puts("lock waits");
    else if (state != RAFTKV_LOCK_UNSURE)
        print_result("lock", raftkv_lock_failure(changed));
}

static void start_lock(const char *name) {
    lock = raftkv_lock_new(session, name, raftkv_text("console"), on_lock, NULL);
}

static void unlock(const char *unused) {
    (void)unused;
    lock = raftkv_lock_free(lock);
}

/* ---- registrations ---- */

static void on_registration(void *unused, struct raftkv_registration *changed) {
    const struct raftkv_failure *failure = raftkv_registration_failure(changed);
    const char *state = raftkv_registration_is_active(changed) ? "active" : "inactive";

    (void)unused;
    if (failure) {
        state = "failed";
        print_result("registration", failure);
    } else {
        printf("registration %s %" PRIu64 "\n", state, raftkv_registration_lease(changed));
    }
    if (strcmp(state, frees_registration) == 0)
        registration = raftkv_registration_free(changed);
    if (strcmp(state, frees_client) == 0)
        client = raftkv_client_free(client);
}

static void start_registration(const char *key) {
    registration = raftkv_registration_new(client, raftkv_text(key), raftkv_text("here"), ttl_ms,
                                           on_registration, NULL);
}

static void unregister(const char *unused) {
    (void)unused;
    registration = raftkv_registration_free(registration);
}

static void free_registration_when(const char *state) {
    snprintf(frees_registration, sizeof frees_registration, "%s", state);
}

static void free_client_when(const char *state) {
    snprintf(frees_client, sizeof frees_client, "%s", state);
}

/* ---- the commands ---- */

static void execute(char *line) {
    static const struct {
        const char *name;
        void (*run)(const char *argument);
    } commands[] = {
        {"version", print_version},
        {"configure", configure},
        {"cluster", configure_cluster},
        {"timeout", set_timeout},
        {"ttl", set_ttl},
        {"follow-members", follow_members},
        {"wait-unless-refused", wait_unless_refused},
        {"put", put},
        {"encoded", send_encoded},
        {"list-from", list_from},
        {"watch", watch},
        {"session", start_session},
        {"lock", start_lock},
        {"unlock", unlock},
        {"register", start_registration},
        {"unregister", unregister},
        {"free-registration-when", free_registration_when},
        {"free-client-when", free_client_when},
    };
    const char *name = strsep(&line, " ");

    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (strcmp(name, commands[i].name) == 0) {
            commands[i].run(line ?: "");
            return;
        }
    }
    abort();
}

int main(int argc, char **argv) {
    char line[1024];

    setvbuf(stdin, NULL, _IONBF, 0); /* poll() cannot see buffered lines */
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (raftkv_client_new(&client, argc > 1 ? argv[1] : NULL) != 0)
        return 1;
    while (client) {
        struct pollfd sources[] = {{.fd = fileno(stdin), .events = POLLIN},
                                   {.fd = raftkv_client_descriptor(client), .events = POLLIN}};

        poll(sources, 2, -1);
        if (!sources[0].revents) {
            raftkv_client_process(client);
        } else if (fgets(line, sizeof line, stdin)) {
            line[strcspn(line, "\n")] = 0;
            execute(line);
        } else {
            client = raftkv_client_free(client);
        }
    }
    /* Clear the pointers, because LeakSanitizer reports only objects to which nothing points. */
    session = NULL;
    lock = NULL;
    registration = NULL;
    return 0;
}
