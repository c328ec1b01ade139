/* Lists the singletons that hold or wait for a lock in the cluster, and those that are enabled on
 * this machine. */
#include <glob.h>

#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/singleton/run_files.h"
#include "raftkvctl/singleton/singleton.h"
#include "raftkvctl/singleton/unit_state.h"

#define FOLDER "locks/"
#define TEMPLATE "raftkv-singleton@"

/* A place in the queue of a lock. An entry without a host only shows that the singleton exists. */
struct place {
    char *unit, *host, *state;
    uint64_t token;
    bool is_singleton; /* false for any other contender for the lock */
};

struct places {
    struct place *of;
    size_t count;
};

static void places_deinit(struct places *places) {
    for (size_t i = 0; i < places->count; i++) {
        free(places->of[i].unit);
        free(places->of[i].host);
        free(places->of[i].state);
    }
    free(places->of);
}

static void add_place(struct places *places, struct place place) {
    places->of = xrealloc(places->of, (places->count + 1) * sizeof place);
    places->of[places->count++] = place;
}

/* ---- reading ---- */

static char *printable(const char *text) {
    return text_is_printable((const uint8_t *)text, strlen(text), false) ? xstrdup(text)
                                                                         : text_cell(text);
}

/* Adds the queue entry that `item`, a key below locks/, represents. activity.h describes the key's
 * value. */
static void add_key(struct places *places, const Raftkv__V1__KeyValue *item) {
    _cleanup_free_ char *key = xasprintf("%.*s", (int)item->key.len, (const char *)item->key.data);
    _cleanup_free_ char *value =
        xasprintf("%.*s", (int)item->value.len, (const char *)item->value.data ?: "");
    char *name = strchr(key, '/'), *end = strrchr(key, '/');
    char host[256] = "-", unit[UNIT_NAME_SIZE] = "", state[32] = "active";
    bool is_singleton;

    if (!name || name == end)
        return;
    name++;
    *end = '\0';
    if (strchr(name, '/') || !unit_name_has_suffix(name, SINGLETON_SUFFIXES))
        return;
    is_singleton =
        sscanf(value, "%255s %*s %255s %31s", host, unit, state) >= 2 && strcmp(unit, name) == 0;
    if (item->version == 1)
        strcpy(state, "starting");
    add_place(places, (struct place){printable(name), printable(host),
                                     printable(is_singleton ? state : "blocked"),
                                     item->create_revision, is_singleton});
}

static int add_queues(struct places *places, struct invocation *invocation) {
    Raftkv__V1__ListRequest list = RAFTKV__V1__LIST_REQUEST__INIT;
    _cleanup_(response_free) Response *page = NULL;

    list.prefix = bytes_field_of(FOLDER);
    do {
        /* Keep the previous page during the call, because the continuation points into it. */
        _cleanup_(response_free) Response *previous = TAKE(page);
        int status = invocation_call(invocation, REQUEST_OF(LIST, list, &list), &page);

        (void)previous;
        if (status != 0)
            return status;
        for (size_t i = 0; i < page->list->n_items; i++)
            add_key(places, page->list->items[i]);
        list.continuation = page->list->continuation;
    } while (list.continuation.len > 0);
    return 0;
}

/* Adds the singletons that are enabled on this machine. The cluster has no record of a singleton
 * that is stopped on all machines. */
static void add_enabled(struct places *places) {
    _cleanup_(globfree) glob_t links = {0};

    if (glob(UNIT_DIRECTORIES "/*.{wants,requires}/" TEMPLATE "?*.service", GLOB_BRACE, NULL,
             &links) != 0)
        return;
    for (size_t i = 0; i < links.gl_pathc; i++) {
        char *instance = basename(links.gl_pathv[i]) + strlen(TEMPLATE);

        instance[strlen(instance) - strlen(".service")] = '\0';
        add_place(places, (struct place){.unit = unit_name_of_instance(instance),
                                         .state = xstrdup("stopped"),
                                         .token = UINT64_MAX,
                                         .is_singleton = true});
    }
}

static int compare_places(const void *left, const void *right) {
    const struct place *a = left, *b = right;

    return strcmp(a->unit, b->unit) ?: (a->token > b->token) - (a->token < b->token);
}

/* ---- printing ---- */

static void add_row(struct table *table, struct json_object *list, const struct place *queue,
                    size_t count) {
    _cleanup_free_ char **standbys = xcalloc(count, sizeof *standbys);
    struct json_object *object = json_object_new_object(), *array;
    size_t waiting = 0;

    json_add_string(object, "unit", queue->unit);
    json_add_string(object, "state", queue->state);
    if (queue->host) {
        json_add_string(object, "host", queue->host);
        json_add_number(object, "token", queue->token);
    }
    array = json_add_array(object, "standby");
    for (size_t i = 1; i < count; i++) {
        if (!queue[i].host || !queue[i].is_singleton)
            continue;
        standbys[waiting++] = queue[i].host;
        json_object_array_add(array, json_object_new_string(queue[i].host));
    }
    json_object_array_add(list, object);
    table_add(table, printable(queue->unit));
    table_add(table, xstrdup(queue->state));
    table_add(table, xstrdup(queue->host ?: "-"));
    table_add(table, output_names_cell(standbys, waiting));
}

static void print_places(const struct output *output, const struct places *places) {
    static const char *const headers[] = {"UNIT", "STATE", "HOST", "STANDBY", NULL};
    struct table *table = table_new(headers);
    struct json_object *document = json_object_new_object();
    struct json_object *list = json_add_array(document, "singletons");

    for (size_t first = 0, end = 0; first < places->count; first = end) {
        bool is_singleton = false;

        while (end < places->count && strcmp(places->of[end].unit, places->of[first].unit) == 0)
            is_singleton |= places->of[end++].is_singleton;
        if (is_singleton)
            add_row(table, list, &places->of[first], end - first);
    }
    if (output->json) {
        json_print(output, document);
    } else {
        json_object_put(document);
        table_print(table, output->file, output->color);
    }
    table_free(table);
}

int overview_print(struct invocation *invocation) {
    _cleanup_(places_deinit) struct places places = {0};
    int status = add_queues(&places, invocation);

    if (status != 0)
        return status;
    add_enabled(&places);
    if (places.count > 0)
        qsort(places.of, places.count, sizeof *places.of, compare_places);
    print_places(&invocation->output, &places);
    return 0;
}
