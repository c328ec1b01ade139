#include "bench/options.h"

#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/limits.h"
#include "base/memory.h"
#include "base/version.h"
#include "client/transport.h"

enum { RATE_MAX = 1000000 };

enum {
    OPTION_ENDPOINTS = 256,
    OPTION_CLIENTS,
    OPTION_SECONDS,
    OPTION_WARMUP,
    OPTION_VALUE_SIZE,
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
        return wrong(options, "--%s takes a whole number from %llu to %llu, not \"%s\".", name,
                     (unsigned long long)min, (unsigned long long)max, text);
    *ret = number;
    return 0;
}

static int parse_seconds(const struct bench_options *options, const char *name, const char *text,
                         double min, double *ret) {
    char *end;
    double seconds = strtod(text, &end);

    if (end == text || *end || !(seconds >= min && seconds <= 86400))
        return wrong(options, "--%s takes seconds from %g to 86400, not \"%s\".", name, min, text);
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
    return wrong(options, "%s takes %s, not \"%s\".", name, allowed, text);
}

static int parse_endpoints(struct bench_options *options, const char *text) {
    char *rest, *endpoint;

    free(options->endpoints_text);
    options->endpoints_text = rest = xstrdup(text);
    options->endpoints_count = 0;
    while ((endpoint = endpoint_next(&rest))) {
        if (!address_valid(endpoint))
            return wrong(options, "\"%s\" in the endpoints is not HOST:PORT.", endpoint);
        if (options->endpoints_count == BENCH_ENDPOINTS_MAX)
            return wrong(options, "there are more than %d endpoints.", BENCH_ENDPOINTS_MAX);
        options->endpoints[options->endpoints_count++] = endpoint;
    }
    return options->endpoints_count > 0 ? 0
                                        : wrong(options, "there is no HOST:PORT in the endpoints.");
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
        return -EINVAL; /* unknown: getopt has said so */
    }
}

static void print_help(const struct bench_options *options, const char *default_endpoint,
                       bool is_raftkv) {
    printf("Usage: %s put|get|mixed [OPTION...]\n\n"
           "Measures how many writes or reads a cluster answers, and how fast. Each client has one "
           "request\nunder way; up to 100 have a connection each, more share those. Before get and "
           "mixed the keys are\nwritten.\n\n"
           "  --endpoints=HOST:PORT,...   Nodes, over which the clients are spread (%s)\n",
           options->program, default_endpoint);
    if (is_raftkv)
        puts("  --leader                    Ask them for the leader and send everything to it");
    puts("  --clients=NUMBER            Clients at the same time (1)\n"
         "  --pipeline=NUMBER           Clients that share a connection (1)\n"
         "  --rate=NUMBER               Operations a second that begin, whether or not earlier "
         "ones\n"
         "                              are answered; latencies count from when they were due "
         "(each\n"
         "                              client begins again when it has its answer)\n"
         "  --seconds=SECONDS           How long to measure (10)\n"
         "  --warmup=SECONDS            How long to run before that (1)\n"
         "  --loaded                    The keys to read are there: do not write them first\n"
         "  --value-size=BYTES          Size of the values (256)\n"
         "  --keys=NUMBER               Distinct keys (100000)\n"
         "  --distribution=WORD         Which of them: uniform (the default), sequential, or zipf: "
         "few\n"
         "                              of them often\n"
         "  --seed=NUMBER               What the choice begins with (1)\n"
         "  --reads=PERCENT             Of a mixed load (50)\n"
         "  --consistency=WORD          Of reads: linearizable (the default) or stale\n"
         "  --output=FORMAT             table (the default) or json: one object, whose first "
         "member is\n"
         "                              throughput, operations a second");
    if (is_raftkv)
        puts("  --remove                    Delete the keys at the end");
    puts("  --help, --version\n\n"
         "Exit status: 0; 1 when not a single operation succeeded; 2 for wrong usage.");
}

static int take_operation(struct bench_options *options, int count, char **words) {
    static const char *const operations[] = {"put", "get", "mixed", NULL};
    bool has_reads = options->reads != UINT_MAX;
    const unsigned reads[] = {0, 100, has_reads ? options->reads : 50};
    unsigned word = 0;

    if (count != 1)
        return wrong(options, "say put, get or mixed.");
    if (parse_word(options, "the operation", words[0], operations, &word) < 0)
        return -EINVAL;
    if (has_reads && word != 2)
        return wrong(options, "--reads belongs to mixed, not to %s.", operations[word]);
    options->operation = operations[word];
    options->reads = reads[word];
    return 0;
}

int bench_options_parse(struct bench_options *options, const char *program,
                        const char *default_endpoint, bool is_raftkv, int argc, char **argv) {
    const struct option list[] = {
        {"endpoints", required_argument, NULL, OPTION_ENDPOINTS},
        {"clients", required_argument, NULL, OPTION_CLIENTS},
        {"seconds", required_argument, NULL, OPTION_SECONDS},
        {"warmup", required_argument, NULL, OPTION_WARMUP},
        {"loaded", no_argument, NULL, OPTION_LOADED},
        {"value-size", required_argument, NULL, OPTION_VALUE_SIZE},
        {"keys", required_argument, NULL, OPTION_KEYS},
        {"seed", required_argument, NULL, OPTION_SEED},
        {"pipeline", required_argument, NULL, OPTION_PIPELINE},
        {"rate", required_argument, NULL, OPTION_RATE},
        {"reads", required_argument, NULL, OPTION_READS},
        {"distribution", required_argument, NULL, OPTION_DISTRIBUTION},
        {"consistency", required_argument, NULL, OPTION_CONSISTENCY},
        {"output", required_argument, NULL, OPTION_OUTPUT},
        {"help", no_argument, NULL, OPTION_HELP},
        {"version", no_argument, NULL, OPTION_VERSION},
        {is_raftkv ? "leader" : NULL, no_argument, NULL,
         OPTION_LEADER}, /* the last of the others */
        {"remove", no_argument, NULL, OPTION_REMOVE},
        {0},
    };
    int c;

    *options = (struct bench_options){.program = program,
                                      .clients = 1,
                                      .seconds = 10,
                                      .warmup = 1,
                                      .value_size = 256,
                                      .keys = 100000,
                                      .reads = UINT_MAX,
                                      .seed = 1};
    while ((c = getopt_long(argc, argv, "h", list, NULL)) != -1) {
        if (c == OPTION_HELP || c == 'h') {
            print_help(options, default_endpoint, is_raftkv);
            return 1;
        }
        if (c == OPTION_VERSION) {
            printf("%s %s\n", program, raftkv_version);
            return 1;
        }
        if (take_option(options, c, optarg) < 0)
            return -EINVAL;
    }
    if (options->endpoints_count == 0 && parse_endpoints(options, default_endpoint) < 0)
        return -EINVAL;
    return take_operation(options, argc - optind, argv + optind);
}

void bench_options_deinit(struct bench_options *options) {
    free(options->endpoints_text);
    *options = (struct bench_options){0};
}
