#include "bench/options.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/command_line.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/version.h"
#include "raftkvctl/transport/transport.h"

enum { RATE_MAX = 1000000 };

enum {
    OPTION_ENDPOINTS,
    OPTION_CLIENTS,
    OPTION_SECONDS,
    OPTION_WARMUP,
    OPTION_VALUE_SIZE,
    OPTION_TTL,
    OPTION_KEYS,
    OPTION_SEED,
    OPTION_PIPELINE,
    OPTION_RATE,
    OPTION_READS,
    OPTION_DISTRIBUTION,
    OPTION_LOADED,
    OPTION_REMOVE,
    OPTION_CONSISTENCY,
    OPTION_OUTPUT,
    OPTION_LEADER,
    OPTION_HELP,
    OPTION_VERSION,
    OPTION_COUNT,
};

static const struct command_option descriptions[OPTION_COUNT] = {
    [OPTION_ENDPOINTS] = {"endpoints", "HOST:PORT,...", .help = "Nodes to spread the clients over",
                          .repeat = REPEAT_OVERRIDES},
    [OPTION_LEADER] = {"leader", .help = "Find the leader and send all requests to it"},
    [OPTION_CLIENTS] = {"clients", "NUMBER", .help = "Number of concurrent clients (default: 1)",
                        .repeat = REPEAT_OVERRIDES},
    [OPTION_PIPELINE] = {"pipeline", "NUMBER",
                         .help = "Number of clients per connection (default: 1)",
                         .repeat = REPEAT_OVERRIDES},
    [OPTION_RATE] =
        {"rate", "NUMBER",
         .help =
             "Start this many operations per second, and measure latency from the scheduled start",
         .repeat = REPEAT_OVERRIDES},
    [OPTION_SECONDS] = {"seconds", "SECONDS", .help = "Duration of the measurement (default: 10)",
                        .repeat = REPEAT_OVERRIDES},
    [OPTION_WARMUP] = {"warmup", "SECONDS", .help = "Duration of the warm-up (default: 1)",
                       .repeat = REPEAT_OVERRIDES},
    [OPTION_VALUE_SIZE] = {"value-size", "BYTES", .help = "Size of each value (default: 256)",
                           .repeat = REPEAT_OVERRIDES},
    [OPTION_TTL] = {"ttl", "SECONDS", .help = "Put the keys with this time to live",
                    .repeat = REPEAT_OVERRIDES},
    [OPTION_KEYS] = {"keys", "NUMBER", .help = "Number of distinct keys (default: 100000)",
                     .repeat = REPEAT_OVERRIDES},
    [OPTION_DISTRIBUTION] =
        {"distribution", "WORD",
         .help = "How keys are chosen: uniform, sequential or zipf (default: uniform)",
         .repeat = REPEAT_OVERRIDES},
    [OPTION_SEED] = {"seed", "NUMBER", .help = "Seed of the random number generator (default: 1)",
                     .repeat = REPEAT_OVERRIDES},
    [OPTION_READS] = {"reads", "PERCENT", .help = "Share of reads in a mixed load (default: 50)",
                      .repeat = REPEAT_OVERRIDES},
    [OPTION_CONSISTENCY] = {"consistency", "WORD",
                            .help =
                                "Read consistency: linearizable or stale (default: linearizable)",
                            .repeat = REPEAT_OVERRIDES},
    [OPTION_OUTPUT] = {"output", "FORMAT", .help = "Output format: table or json (default: table)",
                       .repeat = REPEAT_OVERRIDES},
    [OPTION_LOADED] = {"loaded", .help = "Assume that the keys exist; do not write them first"},
    [OPTION_REMOVE] = {"remove", .help = "Delete the keys afterwards"},
    [OPTION_HELP] = {"help", .help = "Show help", .letter = 'h'},
    [OPTION_VERSION] = {"version", .help = "Show the version"},
};

static int wrong(const struct bench_options *options, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static int wrong(const struct bench_options *options, const char *format, ...) {
    va_list list;

    va_start(list, format);
    fprintf(stderr, "%s: ", options->program);
    vfprintf(stderr, format, list);
    fputc('\n', stderr);
    va_end(list);
    return -EINVAL;
}

static int parse_number(const struct bench_options *options, const char *name, const char *text,
                        uint64_t min, uint64_t max, uint64_t *ret) {
    char *end;
    unsigned long long number;

    errno = 0;
    number = strtoull(text, &end, 10);
    if (text[0] < '0' || text[0] > '9' || *end || errno || number < min || number > max)
        return wrong(options, "--%s must be an integer from %llu to %llu, not \"%s\".", name,
                     (unsigned long long)min, (unsigned long long)max, text);
    *ret = number;
    return 0;
}

static int parse_seconds(const struct bench_options *options, const char *name, const char *text,
                         double min, double *ret) {
    char *end;
    double seconds = strtod(text, &end);

    if (end == text || *end || !(seconds >= min && seconds <= 86400))
        return wrong(options, "--%s must be %g to 86400 seconds, not \"%s\".", name, min, text);
    *ret = seconds;
    return 0;
}

/* The number of the word that it is. */
static int parse_word(const struct bench_options *options, const char *name, const char *text,
                      const char *const *words, unsigned *ret) {
    char allowed[64] = "";

    for (unsigned i = 0; words[i]; i++) {
        size_t used = strlen(allowed);

        if (strcmp(text, words[i]) == 0) {
            *ret = i;
            return 0;
        }
        snprintf(allowed + used, sizeof allowed - used, "%s%s",
                 i == 0         ? ""
                 : words[i + 1] ? ", "
                                : " or ",
                 words[i]);
    }
    return wrong(options, "%s must be %s, not \"%s\".", name, allowed, text);
}

static int parse_endpoints(struct bench_options *options, const char *text) {
    char *rest, *endpoint;

    free(options->endpoints_text);
    options->endpoints_text = rest = xstrdup(text);
    options->endpoints_count = 0;
    while ((endpoint = endpoint_next(&rest))) {
        if (!address_valid(endpoint))
            return wrong(options, "Invalid endpoint \"%s\": expected HOST:PORT.", endpoint);
        if (options->endpoints_count == BENCH_ENDPOINTS_MAX)
            return wrong(options, "At most %d endpoints are allowed.", BENCH_ENDPOINTS_MAX);
        options->endpoints[options->endpoints_count++] = endpoint;
    }
    return options->endpoints_count > 0 ? 0 : wrong(options, "The list of endpoints is empty.");
}

static int take_option(struct bench_options *options, int option, const char *value) {
    static const char *const consistencies[] = {"linearizable", "stale", NULL};
    static const char *const formats[] = {"table", "json", NULL};
    static const char *const distributions[] = {"uniform", "sequential", "zipf", NULL};
    uint64_t number = 0;
    unsigned word = 0;
    int r;

    switch (option) {
    case OPTION_ENDPOINTS:
        return parse_endpoints(options, value);
    case OPTION_CLIENTS:
        r = parse_number(options, "clients", value, 1, BENCH_CLIENTS_MAX, &number);
        options->clients = (unsigned)number;
        return r;
    case OPTION_SECONDS:
        return parse_seconds(options, "seconds", value, 0.1, &options->seconds);
    case OPTION_WARMUP:
        return parse_seconds(options, "warmup", value, 0, &options->warmup);
    case OPTION_VALUE_SIZE:
        r = parse_number(options, "value-size", value, 0, VALUE_SIZE_MAX, &number);
        options->value_size = number;
        return r;
    case OPTION_TTL:
        r = parse_number(options, "ttl", value, 1, LEASE_TTL_MAX_MS / 1000, &number);
        options->ttl_ms = number * 1000;
        return r;
    case OPTION_KEYS:
        r = parse_number(options, "keys", value, 1, UINT32_MAX, &number);
        options->keys = (uint32_t)number;
        return r;
    case OPTION_SEED:
        return parse_number(options, "seed", value, 0, UINT64_MAX, &options->seed);
    case OPTION_PIPELINE:
        r = parse_number(options, "pipeline", value, 1, BENCH_CLIENTS_MAX, &number);
        options->pipeline = (unsigned)number;
        return r;
    case OPTION_RATE:
        return parse_number(options, "rate", value, 1, RATE_MAX, &options->rate);
    case OPTION_READS:
        r = parse_number(options, "reads", value, 0, 100, &number);
        options->reads = (unsigned)number;
        return r;
    case OPTION_DISTRIBUTION:
        r = parse_word(options, "--distribution", value, distributions, &word);
        options->distribution = (enum distribution)word;
        return r;
    case OPTION_CONSISTENCY:
        r = parse_word(options, "--consistency", value, consistencies, &word);
        options->stale = word == 1;
        return r;
    case OPTION_OUTPUT:
        r = parse_word(options, "--output", value, formats, &word);
        options->json = word == 1;
        return r;
    case OPTION_LOADED:
        options->loaded = true;
        return 0;
    case OPTION_REMOVE:
        options->remove = true;
        return 0;
    case OPTION_LEADER:
        options->leader = true;
        return 0;
    default:
        return -EINVAL; /* already reported */
    }
}

static void print_help(const struct command_line *line, const char *default_endpoint) {
    printf(
        "Usage: %s put|get|mixed [OPTION...]\n\n"
        "Measures the throughput and latency of a cluster. Each client has one request in flight.\n"
        "The clients share up to 100 connections. get and mixed write the keys first.\n"
        "The default endpoint is %s.\n\n",
        line->program, default_endpoint);
    for (int i = 0; i < OPTION_COUNT; i++)
        if (!line->excluded[i])
            command_line_print_option(stdout, &descriptions[i]);
    puts(
        "\nExit status: 0 on success, 1 if no operation succeeded, 2 for an invalid command line.");
}

static void warn_of_unused(const struct bench_options *options, const bool *given) {
    for (int i = 0; i < OPTION_COUNT && options->reads == 0; i++)
        if (given[i] && (i == OPTION_CONSISTENCY || i == OPTION_LOADED))
            fprintf(stderr, "%s: warning: --%s has no effect without reads.\n", options->program,
                    descriptions[i].name);
}

static int take_operation(struct bench_options *options, int count, const char *name) {
    static const char *const operations[] = {"put", "get", "mixed", NULL};
    bool has_reads = options->reads != UINT_MAX;
    const unsigned reads[] = {0, 100, has_reads ? options->reads : 50};
    unsigned word = 0;

    if (count != 1)
        return wrong(options, "Expected one operation: put, get or mixed.");
    if (parse_word(options, "The operation", name, operations, &word) < 0)
        return -EINVAL;
    if (has_reads && word != 2)
        return wrong(options, "--reads can be used only with mixed, not with %s.",
                     operations[word]);
    options->operation = operations[word];
    options->reads = reads[word];
    return 0;
}

int bench_options_parse(struct bench_options *options, const char *program,
                        const char *default_endpoint, bool is_raftkv, int argc, char **argv) {
    struct command_line line = {.program = program,
                                .options = descriptions,
                                .options_count = OPTION_COUNT,
                                .excluded[OPTION_LEADER] = !is_raftkv,
                                .excluded[OPTION_REMOVE] = !is_raftkv,
                                .excluded[OPTION_TTL] = !is_raftkv,
                                .argc = argc,
                                .argv = argv};
    char *value = NULL, *operation = NULL;
    int c, arguments = 0;

    *options = (struct bench_options){.program = program,
                                      .clients = 1,
                                      .seconds = 10,
                                      .warmup = 1,
                                      .value_size = 256,
                                      .keys = 100000,
                                      .reads = UINT_MAX,
                                      .seed = 1};
    while ((c = command_line_next(&line, &value)) != COMMAND_LINE_END) {
        if (c == OPTION_HELP) {
            print_help(&line, is_raftkv ? "$RAFTKV_ENDPOINTS or 127.0.0.1:4711" : default_endpoint);
            return 1;
        }
        if (c == OPTION_VERSION) {
            printf("%s %s\n", program, raftkv_version);
            return 1;
        }
        if (c == COMMAND_LINE_ARGUMENT) {
            operation = value;
            arguments++;
        } else if (take_option(options, c, value) < 0) {
            return -EINVAL;
        }
    }
    if (options->endpoints_count == 0 && parse_endpoints(options, default_endpoint) < 0)
        return -EINVAL;
    if (take_operation(options, arguments, operation) < 0)
        return -EINVAL;
    warn_of_unused(options, line.given);
    return 0;
}

void bench_options_deinit(struct bench_options *options) {
    free(options->endpoints_text);
    *options = (struct bench_options){0};
}
