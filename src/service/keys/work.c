/* Estimates the work of applying a write. Both branches of a transaction count. */
#include "proto/bytes.h"
#include "service/keys/keys.h"

/* Without a slice, a survey adds up the work that is evident from the request, and ends with
 * KV_AGAIN if the work depends on stored data. With a slice, it reads that data and spends the
 * slice's work instead. */
struct survey {
    struct kv_slice *slice;
    uint64_t work;
};

static int add_work(struct survey *survey, uint64_t work) {
    survey->work += work;
    if (!survey->slice)
        return 0;
    kv_slice_spend(survey->slice, work);
    return survey->slice->work > 0 ? 0 : KV_AGAIN;
}

static int survey_value(struct survey *survey, ProtobufCBinaryData key) {
    struct state_record record = {0};
    int r = survey->slice ? kv_lookup(survey->slice, bytes_in(key), true, &record) : KV_AGAIN;

    if (r != 0 && r != ERROR_NOT_FOUND)
        return r;
    return add_work(survey, record.value_size / KV_BYTES_PER_WORK);
}

/* The work that the keys of a range cause in addition to being scanned. */
struct range_work {
    uint64_t per_key;
    bool reads_values;
    uint64_t total, limit;
};

static bool add_key(void *data, const uint8_t *, size_t, const struct state_record *record) {
    struct range_work *work = data;

    work->total += work->per_key;
    if (work->reads_values)
        work->total += record->value_size / KV_BYTES_PER_WORK;
    return work->total < work->limit;
}

static int survey_range(struct survey *survey, struct kv_range range, uint64_t revision,
                        struct range_work work) {
    struct kv_scan scan = {.range = range, .headers_only = true};
    struct kv_slice slice;
    int r;

    if (!survey->slice)
        return KV_AGAIN;
    slice = *survey->slice;
    work.limit = slice.work;
    r = revision > 0 ? kv_slice_rewind(&slice, revision, false) : 0;
    if (r == 0)
        r = kv_scan(&slice, &scan, add_key, &work);
    buffer_deinit(&scan.resume);
    survey->slice->work = slice.work;
    return r != 0 ? r : add_work(survey, work.total);
}

static int survey_compare(struct survey *survey, const Raftkv__V1__Compare *compare,
                          ProtobufCBinaryData key) {
    bool reads_values = compare->target_case == RAFTKV__V1__COMPARE__TARGET_VALUE;

    if (compare->range)
        return survey_range(survey, kv_range_of(compare->range), 0,
                            (struct range_work){.reads_values = reads_values});
    return reads_values ? survey_value(survey, key) : add_work(survey, KV_KEY_WORK);
}

static int survey_put(struct survey *survey, const Raftkv__V1__PutRequest *put) {
    int r = add_work(survey, KV_KEY_WORK);

    if (r == 0 && put->only_if)
        r = survey_compare(survey, put->only_if, put->key);
    return r == 0 && put->ignore_value ? survey_value(survey, put->key) : r;
}

static int survey_delete(struct survey *survey, const Raftkv__V1__DeleteRequest *delete) {
    int r;

    if (delete->range)
        return survey_range(
            survey, kv_range_of(delete->range), 0,
            (struct range_work){.per_key = KV_KEY_WORK, .reads_values = delete->previous});
    r = add_work(survey, KV_KEY_WORK);
    return r == 0 && delete->only_if ? survey_compare(survey, delete->only_if, delete->key) : r;
}

static int survey_list(struct survey *survey, const Raftkv__V1__ListRequest *list) {
    bool reads_values = (!list->keys_only && !list->count_only) ||
                        list->sort == RAFTKV__V1__SORT_TARGET__SORT_TARGET_VALUE;

    return survey_range(survey, kv_list_options_of(list).range, list->revision,
                        (struct range_work){.reads_values = reads_values});
}

static int survey_transaction(struct survey *survey,
                              const Raftkv__V1__TransactionRequest *transaction);

/* Adds the work of one operation. The values that a get or `previous` returns do not count, because
 * flow control already limits them. */
static int survey_operation(struct survey *survey,
                            const Raftkv__V1__TransactionOperation *operation) {
    switch (operation->body_case) {
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT:
        return survey_put(survey, operation->put);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_DELETE:
        return survey_delete(survey, operation->delete_);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_LIST:
        return survey_list(survey, operation->list);
    case RAFTKV__V1__TRANSACTION_OPERATION__BODY_TRANSACTION:
        return survey_transaction(survey, operation->transaction);
    default:
        return add_work(survey, KV_KEY_WORK);
    }
}

static int survey_transaction(struct survey *survey,
                              const Raftkv__V1__TransactionRequest *transaction) {
    int r = 0;

    for (size_t i = 0; r == 0 && i < transaction->n_compares; i++)
        r = survey_compare(survey, transaction->compares[i], transaction->compares[i]->key);
    for (size_t i = 0; r == 0 && i < transaction->n_operations; i++)
        r = survey_operation(survey, transaction->operations[i]);
    for (size_t i = 0; r == 0 && i < transaction->n_otherwise; i++)
        r = survey_operation(survey, transaction->otherwise[i]);
    return r;
}

/* Adds the work of a write. A plain range delete counts as one step, because its own entry removes
 * only the first keys. */
static int survey_write(struct survey *survey, const Raftkv__V1__Request *request) {
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_PUT)
        return survey_put(survey, request->put);
    if (request->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION)
        return survey_transaction(survey, request->transaction);
    if (request->delete_->range && !request->delete_->previous)
        return add_work(survey, DELETE_STEP_KEYS * KV_KEY_WORK);
    return survey_delete(survey, request->delete_);
}

uint64_t work_of_write(const Raftkv__V1__Request *request) {
    struct survey survey = {0};

    return survey_write(&survey, request) == 0 ? survey.work : WORK_UNKNOWN;
}

int measure_write(struct kv_slice *slice, const Raftkv__V1__Request *request) {
    return survey_write(&(struct survey){.slice = slice}, request);
}
