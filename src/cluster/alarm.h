/* Conditions that need an administrator. A node can have several at once; see service_set_alarm().
 */
#pragma once

/* The most severe first. docs/reference/alarms.md describes them. */
enum alarm {
    ALARM_DATA_DIFFERS,
    ALARM_FILE_DAMAGED,
    ALARM_REPAIR_BLOCKED,
    ALARM_DISK_SLOW,
    ALARM_NO_SPACE,
    ALARM_QUOTA_REACHED,
    ALARM_OTHER_CLUSTER,
    ALARM_WRITES_LOST,
    ALARM_REPAIRING,
    ALARM_CERTIFICATE_ENDS,
    ALARM_OLD_CA_TRUSTED,
    ALARM_NO_SPACE_FOR_SNAPSHOT,
    ALARM_OVERLOADED,
    ALARM_QUOTA_NEAR,
    ALARM_REPAIRED,
    ALARM_COUNT
};

/* The name in the status, the metrics and the journal, such as "no-space". */
const char *alarm_name(enum alarm alarm);
