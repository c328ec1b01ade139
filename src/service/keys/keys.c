#include "service/keys/keys.h"

#include "base/memory.h"
#include "service/core/core.h"
#include "service/keys/range_deletes.h"
#include "service/keys/totals.h"
#include "service/keys/write_log.h"

/* The most keys that each further entry of a range delete removes. Each entry costs every member a
 * sync, and each key takes a few microseconds on the state lane. */
enum { DELETE_LATER_STEP_KEYS = 1000 };

static void init(struct service *service, const struct service_options *options) {
    service->range_deletes = xcalloc(1, sizeof *service->range_deletes);
    service->range_deletes->step = (struct kv_step){
        options->delete_step_keys ? options->delete_step_keys : DELETE_STEP_KEYS,
        DELETE_STEP_BYTES,
    };
    service->range_deletes->later_step =
        (struct kv_step){options->delete_step_keys ?: DELETE_LATER_STEP_KEYS, DELETE_STEP_BYTES};
    list_init(&service->range_deletes->calls);
    service->totals = totals_new();
}

static void deinit(struct service *service) {
    service->totals = totals_free(service->totals);
    write_log_deinit(service);
    range_deletes_deinit(service);
    free(TAKE(service->range_deletes));
}

static void applied(struct service *service, const struct service_batch *batch) {
    write_log_applied(service, batch);
    range_deletes_applied(service, batch);
}

static const struct request_handler *const handlers[] = {read_handlers, write_handlers, NULL};

const struct feature keys_feature = {
    .handlers = handlers,
    .init = init,
    .drain = range_deletes_drain,
    .delays_stop = write_log_delays_stop,
    .deinit = deinit,
    .deadline = write_log_deadline,
    .tick = write_log_tick,
    .view_changed = range_deletes_follow,
    .applied = applied,
};
