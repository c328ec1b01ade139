/*
 * Keeps service->members equal to the member records in the state, and publishes this node's etcd
 * URL and name there. The records are replicated, so a member's URL and name are known even while
 * that member is down.
 */
#pragma once

#include "service/core/feature.h"

struct member_records {
    /* The job that reads the records on the state lane; NULL if there is none. */
    struct records_load *load;
    char etcd_url[ETCD_URL_MAX + 1];
    char etcd_name[MEMBER_NAME_MAX + 1];
    uint64_t check_at;       /* when to compare URL and name with the record; UINT64_MAX: not due */
    struct call *publishing; /* the call that publishes the URL and name; NULL if there is none */
    uint64_t published;      /* the revision of the last publication */
};

extern const struct request_handler member_record_handlers[];

void member_records_init(struct service *service);
void member_records_deinit(struct service *service);
void member_records_drain(struct service *service);
uint64_t member_records_deadline(const struct service *service);
void member_records_tick(struct service *service);
/* Updates the member's impairment, and schedules a publication if the stored URL is out of date. */
void member_records_check(struct service *service);
void member_records_applied(struct service *service, const struct service_batch *batch);
void member_records_reload(struct service *service, uint64_t index);

/* Return a member's etcd URL and etcd name, valid until the next batch is applied. */
char *member_records_url(struct service *service, uint64_t id);
char *member_records_name(struct service *service, uint64_t id);
/* Whether this node's data differs, and a healthy member can be backed up instead. */
bool member_records_forbid_backup(const struct service *service);
/* Adds the names of the members whose data differs. */
void member_records_fill_status(struct service *service, Raftkv__V1__MemberStatus *status);
