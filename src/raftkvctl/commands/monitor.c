/* metrics and clients. */
#include <inttypes.h>

#include "base/memory.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"

int run_metrics(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__MetricsRequest body = RAFTKV__V1__METRICS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    const char *text;
    int status = invocation_call(invocation, REQUEST_OF(METRICS, metrics, &body), &response);

    if (status != 0)
        return status;
    text = response->metrics->text;
    if (!text_is_printable((const uint8_t *)text, strlen(text), true))
        return fail_local(invocation, "The node sent metrics with control characters.");
    if (arguments->json) {
        struct json_object *object = json_object_new_object();

        json_add_string(object, "text", text);
        json_print(&invocation->output, object);
    } else {
        fputs(text, invocation->output.file);
    }
    return 0;
}

static struct json_object *json_client(const Raftkv__V1__ClientConnection *client) {
    return json_from_fields(client, "interface", "address", "user", "connected_ms", "requests",
                            "requests_per_minute", "received_bytes", "sent_bytes", "watches",
                            "leases", "needs_login");
}

static struct json_object *json_users(const Raftkv__V1__ClientsResponse *response) {
    struct json_object *users = json_object_new_array();

    for (size_t i = 0; i < response->n_users; i++)
        json_object_array_add(
            users, json_from_fields(response->users[i], "user", "cost_microseconds", "requests",
                                    "received_bytes", "read_bytes", "refused_writes", "connections",
                                    "address", "address_cost_microseconds"));
    return users;
}

static void print_json(const struct output *output, const Raftkv__V1__ClientsResponse *response) {
    struct json_object *object = json_object_new_object(), *clients = json_object_new_array();

    for (size_t i = 0; i < response->n_clients; i++)
        json_object_array_add(clients, json_client(response->clients[i]));
    json_object_object_add(object, "clients", clients);
    json_add_number(object, "total", response->total);
    if (response->counts_users) {
        json_object_object_add(object, "users", json_users(response));
        json_add_fields(object, response, "missing_members");
    }
    json_print(output, object);
}

static void print_table(const struct output *output, const Raftkv__V1__ClientsResponse *response) {
    static const char *const headers[] = {"VIA",      "ADDRESS", "USER",     "SECONDS",
                                          "REQUESTS", "REQ/S",   "RECEIVED", "SENT",
                                          "WATCHES",  "LEASES",  NULL};
    struct table *table = table_new(headers);

    for (size_t i = 0; i < response->n_clients; i++) {
        const Raftkv__V1__ClientConnection *client = response->clients[i];

        table_add(table, text_cell(client->interface));
        table_add(table, text_cell(client->address));
        table_add(table, text_cell(client->user));
        table_add_format(table, "%" PRIu64, client->connected_ms / 1000);
        table_add_format(table, "%" PRIu64, client->requests);
        table_add_format(table, "%.1f", (double)client->requests_per_minute / 60);
        table_add_format(table, "%" PRIu64, client->received_bytes);
        table_add_format(table, "%" PRIu64, client->sent_bytes);
        table_add_format(table, "%" PRIu64, client->watches);
        table_add_format(table, "%" PRIu64, client->leases);
    }
    table_print(table, output->file, output->color);
    table_free(table);
}

/* Formats the user's busiest client address and its cost, in a malloc'd string. The string is empty
 * if the node reports no address. */
static char *describe_busiest(const Raftkv__V1__UserLoad *load) {
    _cleanup_free_ char *address = text_cell(load->address);

    if (!load->address[0])
        return TAKE(address);
    return xasprintf("%s (%.3fs)", address, (double)load->address_cost_microseconds / 1e6);
}

/* Prints the load by user. Unless standard output is a terminal, the table goes to standard error,
 * because scripts treat every line of standard output as a connection. */
static void print_users(const struct output *output, const Raftkv__V1__ClientsResponse *response) {
    static const char *const headers[] = {"USER",    "COST",        "REQUESTS", "RECEIVED", "READ",
                                          "REFUSED", "CONNECTIONS", "BUSIEST",  NULL};
    FILE *file = output->terminal ? output->file : stderr;
    struct table *table = table_new(headers);

    for (size_t i = 0; i < response->n_users; i++) {
        const Raftkv__V1__UserLoad *load = response->users[i];

        table_add(table, text_cell(load->user));
        table_add_format(table, "%.3fs", (double)load->cost_microseconds / 1e6);
        table_add_format(table, "%" PRIu64, load->requests);
        table_add_format(table, "%" PRIu64, load->received_bytes);
        table_add_format(table, "%" PRIu64, load->read_bytes);
        table_add_format(table, "%" PRIu64, load->refused_writes);
        table_add_format(table, "%" PRIu64, load->connections);
        table_add(table, describe_busiest(load));
    }
    fflush(output->file);
    fputs("\nLoad on the cluster in the last minute:\n", file);
    table_print(table, file, output->color);
    table_free(table);
    for (size_t i = 0; i < response->n_missing_members; i++) {
        _cleanup_free_ char *name = text_cell(response->missing_members[i]);

        notice("The load on %s is not included: it did not answer.", name);
    }
}

int run_clients(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__ClientsRequest body = RAFTKV__V1__CLIENTS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    body.limit = arguments->limit < UINT32_MAX ? (uint32_t)arguments->limit : UINT32_MAX;
    status = invocation_call(invocation, REQUEST_OF(CLIENTS, clients, &body), &response);
    if (status != 0)
        return status;
    (arguments->json ? print_json : print_table)(&invocation->output, response->clients);
    if (arguments->limit == 0 && response->clients->total > response->clients->n_clients)
        notice("These are the %zu busiest of %" PRIu64 " connections; see --limit.",
               response->clients->n_clients, response->clients->total);
    if (!arguments->json && response->clients->counts_users)
        print_users(&invocation->output, response->clients);
    return 0;
}
