/* Keeps the node's alarms, and shows them in the status and the statistics. */
#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/cluster/cluster.h"
#include "service/core/core.h"

void service_set_alarm(struct service *service, enum alarm alarm, const char *message) {
    char **current = &service->cluster->alarms[alarm];

    if (message && *current ? strcmp(message, *current) == 0 : message == *current)
        return;
    free(*current);
    *current = message ? xstrdup(message) : NULL;
    service->data_differs = service->cluster->alarms[ALARM_DATA_DIFFERS] != NULL;
    service_notice(service);
    /* The two alarms below always impair the member. ALARM_DATA_DIFFERS impairs it only if some
     * other member does not have that alarm; member_records.c checks that. */
    if (alarm == ALARM_FILE_DAMAGED)
        member_set_impairment(service->member, IMPAIRMENT_FILE_DAMAGED, message != NULL);
    if (alarm == ALARM_DISK_SLOW)
        member_set_impairment(service->member, IMPAIRMENT_DISK_SLOW, message != NULL);
}

void alarms_fill_status(const struct service *service, Raftkv__V1__MemberStatus *status) {
    for (enum alarm alarm = 0; alarm < ALARM_COUNT; alarm++) {
        Raftkv__V1__Alarm *raised;

        if (!service->cluster->alarms[alarm])
            continue;
        if (status->n_alarms == 0) {
            status->alarm = xstrdup(alarm_name(alarm));
            status->alarms = xcalloc(ALARM_COUNT, sizeof *status->alarms);
        }
        raised = xmalloc(sizeof *raised);
        raftkv__v1__alarm__init(raised);
        raised->name = xstrdup(alarm_name(alarm));
        raised->message = xstrdup(service->cluster->alarms[alarm]);
        status->alarms[status->n_alarms++] = raised;
    }
}

void alarms_add_statistics(struct service *service, struct statistics *statistics) {
    for (enum alarm alarm = 0; alarm < ALARM_COUNT; alarm++)
        statistics_add(statistics, STATISTIC_ALARM, alarm_name(alarm),
                       service->cluster->alarms[alarm] != NULL);
}

void alarms_deinit(struct service *service) {
    for (enum alarm alarm = 0; alarm < ALARM_COUNT; alarm++)
        free(service->cluster->alarms[alarm]);
}
