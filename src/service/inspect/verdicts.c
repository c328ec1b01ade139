#include "service/inspect/verdicts.h"

#include <stdio.h>

struct tally {
    size_t voters;
    uint64_t winner; /* 0: there is no majority */
};

static struct tally count_votes(const struct examined *members, size_t count, enum hashed_part part,
                                bool with_alarm) {
    uint64_t votes[MEMBERS_MAX];
    struct tally tally = {0};

    for (size_t i = 0; i < count; i++)
        if (members[i].hashes[part] != 0 && (with_alarm || !members[i].had_alarm))
            votes[tally.voters++] = members[i].hashes[part];
    for (size_t i = 0; i < tally.voters; i++) {
        size_t same = 0;

        for (size_t j = 0; j < tally.voters; j++)
            same += votes[j] == votes[i];
        if (2 * same > tally.voters)
            tally.winner = votes[i];
    }
    return tally;
}

static Raftkv__V1__Verdict decide(struct examined *member, const struct tally tallies[PART_COUNT],
                                  size_t count) {
    static const char *const names[PART_COUNT] = {"keys", "users or roles"};

    for (enum hashed_part part = 0; part < PART_COUNT; part++) {
        bool is_compared = member->hashes[part] != 0 && (tallies[part].voters > 1 || count == 1);

        /* A member is unchecked if its keys were not compared. If it has the alarm, its users and
         * roles must be compared too, because only a full comparison ends an alarm. */
        if (!is_compared && (part == PART_KEYS || member->had_alarm)) {
            snprintf(member->detail, sizeof member->detail, "%s",
                     part == PART_KEYS ? "No other member sent a hash."
                                       : "Users or roles changed during the comparison.");
            return VERDICT(UNCHECKED);
        }
        if (is_compared && member->hashes[part] != tallies[part].winner) {
            snprintf(member->detail, sizeof member->detail, "Its %s differ%s.", names[part],
                     tallies[part].winner ? "" : ", and no majority shows which member is right");
            return VERDICT(DIFFERS);
        }
    }
    member->detail[0] = 0;
    return VERDICT(AGREES);
}

void verdicts_decide(struct examined *members, size_t count) {
    struct tally tallies[PART_COUNT];

    for (enum hashed_part part = 0; part < PART_COUNT; part++) {
        tallies[part] = count_votes(members, count, part, true);
        if (tallies[part].winner == 0)
            tallies[part].winner = count_votes(members, count, part, false).winner;
    }
    for (size_t i = 0; i < count; i++)
        if (members[i].hashes[PART_KEYS] != 0)
            members[i].verdict = decide(&members[i], tallies, count);
}
