/*
 * Phrases that released versions of raftkv search for in order to recognize a message. Rewording
 * one would break only clusters of mixed versions and existing files, which is easy to miss. A test
 * therefore checks their literal text. Do not add phrases: if a program must recognize a message,
 * send an enum value with it.
 */
#pragma once

/* The cause of a repair. In a stored repair record of a release before 0.7.0, only this text says
 * that the directory was empty. */
#define CAUSE_EMPTY_DIRECTORY "the data directory is empty"
/* Only this cause in a stored repair record says that the hardware is not to blame. */
#define CAUSE_OUTDATED "the data directory is out of date"

/* MemberStatus.error of a member that is connected, and so may merely be slow. */
#define HEALTH_ANSWER_IS_LATE "it did not answer in time"
/* MemberStatus.not_ready of a member that runs with a damaged file of keys or values. */
#define HEALTH_KEYS_UNREADABLE "some keys cannot be read, because a file is damaged"
/* Begins a problem or warning about a setting that should be the same on all members. */
#define HEALTH_SETTINGS_DIFFER "the members have different "
/* Begins the warning about a machine that keeps the turn to restart. */
#define HEALTH_TURN_IS_STUCK "restarts and reboots wait for their turn: "

/* Begin the status of a singleton's unit once it knows where the service runs. A singleton keeps
 * running in an upgrade, and tells nothing else. */
#define SINGLETON_IS_STANDBY "standby; active on "
#define SINGLETON_IS_ACTIVE "active here"

/* Begins the reason for a gap in an archive if a clock caused it. An archiver stores the node's
 * error message as that reason (docs/internals/disk-format.md). */
#define CLOCK_WAS_SET "The cluster's clock was set"
/* Ends the message of a D-Bus error if the request may still take effect. */
#define BUS_OUTCOME_UNKNOWN " The outcome is unknown: the write may or may not take effect."
/* How every release refuses a peer whose protocol versions are all newer than its own. */
#define NO_COMMON_PROTOCOL \
    "No common version of the peer protocol: one side speaks %u to %u, the other %u to %u."
