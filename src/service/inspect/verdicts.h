/* Decides from the members' hashes which of them differ. */
#pragma once

#include "base/limits.h"
#include "proto/unpack.h"

#define VERDICT(name) RAFTKV__V1__VERDICT__VERDICT_##name

enum hashed_part { PART_KEYS, PART_ACCESS, PART_COUNT };

struct examined {
    uint64_t id;
    char name[MEMBER_NAME_MAX + 1];
    bool had_alarm;
    uint64_t hashes[PART_COUNT]; /* 0: none */
    uint64_t keys;
    Raftkv__V1__Verdict verdict;
    char detail[256];
};

/*
 * Sets the verdict and detail of each member that has a hash. A hash counts as correct if a
 * majority of these members have it. Failing that, a majority of the members without the alarm
 * data-differs decides. If neither majority exists, all members count as differing.
 */
void verdicts_decide(struct examined *members, size_t count);
