/* The counts of calls, with the labels that gRPC's servers use. */
#include "metrics/statistics.h"

#include "api/rpc/private.h"

static const char *const kind_names[] = {
    [RPC_UNARY] = "unary",
    [RPC_SERVER_STREAM] = "server_stream",
    [RPC_BIDIRECTIONAL] = "bidi_stream",
};

static const char *const code_names[RPC_CODE_COUNT] = {
    [RPC_OK] = "OK",
    [RPC_CANCELLED] = "Canceled",
    [RPC_UNKNOWN] = "Unknown",
    [RPC_INVALID_ARGUMENT] = "InvalidArgument",
    [RPC_DEADLINE_EXCEEDED] = "DeadlineExceeded",
    [RPC_NOT_FOUND] = "NotFound",
    [RPC_ALREADY_EXISTS] = "AlreadyExists",
    [RPC_PERMISSION_DENIED] = "PermissionDenied",
    [RPC_RESOURCE_EXHAUSTED] = "ResourceExhausted",
    [RPC_FAILED_PRECONDITION] = "FailedPrecondition",
    [RPC_ABORTED] = "Aborted",
    [RPC_OUT_OF_RANGE] = "OutOfRange",
    [RPC_UNIMPLEMENTED] = "Unimplemented",
    [RPC_INTERNAL] = "Internal",
    [RPC_UNAVAILABLE] = "Unavailable",
    [RPC_DATA_LOSS] = "DataLoss",
    [RPC_UNAUTHENTICATED] = "Unauthenticated",
};

static void add_method(const struct rpc_served *served, struct statistics *statistics) {
    const char *path = served->method->path, *slash = strrchr(path, '/');
    _cleanup_free_ char *service = xasprintf("%.*s", (int)(slash - path - 1), path + 1);
    const char *labels[METRIC_LABELS_MAX] = {kind_names[served->method->kind], service, slash + 1};

    statistics_add_sample(statistics, STATISTIC_CALLS_STARTED, labels)->number = served->started;
    if (served->latency)
        statistics_add_sample(statistics, STATISTIC_CALLS_LATENCY, labels)->histogram =
            served->latency;
    for (enum rpc_code code = RPC_OK; code <= RPC_UNAUTHENTICATED; code++) {
        /* Dashboards subtract ended streams from started ones, so the series for the code OK always
         * exists. */
        if (code != RPC_OK && served->ended[code] == 0)
            continue;
        labels[3] = code_names[code];
        statistics_add_sample(statistics, STATISTIC_CALLS_ENDED, labels)->number =
            served->ended[code];
    }
}

void rpc_server_add_statistics(const struct rpc_server *server, struct statistics *statistics) {
    for (const struct rpc_served *served = server->methods; served; served = served->next)
        add_method(served, statistics);
}
