#include "base/progress.h"

static _Thread_local struct {
    void (*reported)(void *data);
    void *data;
} listener;

void progress_listen(void (*reported)(void *data), void *data) {
    listener.reported = reported;
    listener.data = data;
}

void progress_report(void) {
    if (listener.reported)
        listener.reported(listener.data);
}
