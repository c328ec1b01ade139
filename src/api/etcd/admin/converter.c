#include "api/etcd/admin/converter.h"

#include "base/check.h"
#include "offline/export/spool.h"

enum { GUARD_EVERY_NS = 20 * 1000 * 1000 };

struct converter {
    uv_thread_t thread;
    uv_mutex_t lock; /* of has_step */
    uv_cond_t started;
    bool has_step;
    uv_sem_t finished; /* is posted once for a step */
    uv_async_t wakeup;
    converter_done done; /* NULL: freed by its owner */
    void *data;
    bool is_busy;
    char *directory;

    struct spool spool; /* belongs to the thread */

    /* These belong to the thread while a step runs. */
    enum converter_step step;
    struct buffer content;
    int result;
    struct failure failure;
};

static int run_step(struct converter *converter) {
    struct spool *spool = &converter->spool;

    switch (converter->step) {
    case CONVERTER_APPEND:
        return spool_append(spool, buffer_bytes(&converter->content), &converter->failure);
    case CONVERTER_CONVERT:
        return spool_convert(spool, &converter->failure);
    case CONVERTER_READ:
        return spool_read(spool, &converter->content, &converter->failure);
    default:
        spool_close(spool); /* the kernel frees the files' blocks in this call */
        return 0;
    }
}

/* A slow client must not keep space that the node needs, so the disk is watched between steps. */
static void wait_for_step(struct converter *converter) {
    for (;;) {
        bool has_step;

        uv_mutex_lock(&converter->lock);
        if (!converter->has_step)
            (void)uv_cond_timedwait(&converter->started, &converter->lock, GUARD_EVERY_NS);
        has_step = converter->has_step;
        converter->has_step = false;
        uv_mutex_unlock(&converter->lock);
        if (has_step)
            return;
        spool_guard(&converter->spool);
    }
}

static void run_thread(void *data) {
    struct converter *converter = data;
    bool is_last;

    do {
        wait_for_step(converter);
        is_last = converter->step == CONVERTER_CLOSE;
        converter->result = run_step(converter);
        uv_sem_post(&converter->finished);
        uv_async_send(&converter->wakeup);
    } while (!is_last);
}

static void on_closed(uv_handle_t *handle) {
    struct converter *converter = handle->data;

    uv_mutex_destroy(&converter->lock);
    uv_cond_destroy(&converter->started);
    uv_sem_destroy(&converter->finished);
    buffer_deinit(&converter->content);
    free(converter->directory);
    free(converter);
}

void converter_start(struct converter *converter, enum converter_step step, struct bytes content) {
    check(!converter->is_busy);
    converter->is_busy = true;
    converter->step = step;
    buffer_set(&converter->content, content);
    uv_mutex_lock(&converter->lock);
    converter->has_step = true;
    uv_cond_signal(&converter->started);
    uv_mutex_unlock(&converter->lock);
}

static void on_wakeup(uv_async_t *wakeup) {
    struct converter *converter = wakeup->data;

    if (uv_sem_trywait(&converter->finished) != 0)
        return;
    converter->is_busy = false;
    if (converter->step == CONVERTER_CLOSE) {
        check(uv_thread_join(&converter->thread) == 0);
        uv_close((uv_handle_t *)wakeup, on_closed);
    } else if (converter->done) {
        converter->done(converter->data, converter->step, buffer_bytes(&converter->content),
                        converter->result != 0 ? &converter->failure : NULL);
    } else {
        converter_start(converter, CONVERTER_CLOSE, (struct bytes){0});
    }
}

struct converter *converter_new(uv_loop_t *loop, const char *directory, uint64_t reserve,
                                unsigned count, struct backup_header *header, converter_done done,
                                void *data) {
    struct converter *converter = xmalloc(sizeof *converter);

    *converter = (struct converter){.done = done, .data = data, .directory = xstrdup(directory)};
    spool_init(&converter->spool, converter->directory, reserve, count, header);
    check(uv_mutex_init(&converter->lock) == 0 && uv_cond_init(&converter->started) == 0);
    check(uv_sem_init(&converter->finished, 0) == 0);
    check(uv_async_init(loop, &converter->wakeup, on_wakeup) == 0);
    converter->wakeup.data = converter;
    if (uv_thread_create(&converter->thread, run_thread, converter) == 0)
        return converter;
    spool_close(&converter->spool);
    uv_close((uv_handle_t *)&converter->wakeup, on_closed);
    return NULL;
}

struct converter *converter_free(struct converter *converter) {
    if (!converter)
        return NULL;
    converter->done = NULL;
    atomic_store(&converter->spool.is_cancelled, true);
    if (!converter->is_busy)
        converter_start(converter, CONVERTER_CLOSE, (struct bytes){0});
    return NULL;
}
