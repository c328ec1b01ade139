#include "cluster/alarm.h"

const char *alarm_name(enum alarm alarm) {
    static const char *const names[ALARM_COUNT] = {
        [ALARM_DATA_DIFFERS] = "data-differs",
        [ALARM_FILE_DAMAGED] = "file-damaged",
        [ALARM_REPAIR_BLOCKED] = "repair-blocked",
        [ALARM_DISK_SLOW] = "disk-slow",
        [ALARM_NO_SPACE] = "no-space",
        [ALARM_QUOTA_REACHED] = "quota-reached",
        [ALARM_OTHER_CLUSTER] = "other-cluster",
        [ALARM_WRITES_LOST] = "writes-lost",
        [ALARM_REPAIRING] = "repairing",
        [ALARM_CERTIFICATE_ENDS] = "certificate-ends",
        [ALARM_OLD_CA_TRUSTED] = "old-ca-trusted",
        [ALARM_NO_SPACE_FOR_SNAPSHOT] = "no-space-for-snapshot",
        [ALARM_OVERLOADED] = "overloaded",
        [ALARM_QUOTA_NEAR] = "quota-near",
        [ALARM_REPAIRED] = "repaired",
    };

    return names[alarm];
}
