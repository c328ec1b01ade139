/* Decides whether a start opens the member or a stand-in, and resumes an unfinished repair. */
#include <string.h>

#include "node/node.h"
#include "node/peers/peers.h"
#include "node/repair/repair.h"
#include "store/fs/files.h"

enum { STAND_IN_LOG_FILE_SIZE = 16 * 1024 }; /* a stand-in's log stays empty */

struct repair *repair_new(const struct node_options *options) {
    struct repair *repair = xcalloc(1, sizeof *repair);

    repair->path = xstrdup(options->data_directory);
    repair->damaged = DIRECTORY_NULL;
    repair->last = last_repair_read(repair->path);
    repair_list_former(repair);
    return repair;
}

void repair_free(struct repair *repair) {
    if (repair->stand_in_path)
        (void)repair_discard(repair->path, REPAIR_STAND_IN_DIRECTORY);
    directory_deinit(&repair->damaged);
    buffer_deinit(&repair->holdings.committed);
    free(repair->stand_in_path);
    free(repair->former);
    free(repair->path);
    free(repair);
}

/* Prepares a stand-in or the phase VOTING, or returns NULL if that is not possible. A stand-in gets
 * a new directory, and so a new id, at each start. */
static struct repair *prepare_stand_in(const struct node_options *options,
                                       struct wanted_repair wanted, bool has_others) {
    struct repair *repair = repair_new(options);

    has_others |= last_repair_is_unfinished(&repair->last) ||
                  incarnations_name_others(repair->path, options->repair == REPAIR_EMPTY);
    if (!has_others ||
        !repair_examine(&repair->damaged, repair->path, options->adapts_name ? NULL : options->name,
                        &wanted.request) ||
        repair_discard(repair->path, REPAIR_STAND_IN_DIRECTORY) < 0) {
        repair_free(repair);
        return NULL;
    }
    repair->stand_in_path = xasprintf("%s/" REPAIR_STAND_IN_DIRECTORY, repair->path);
    repair->wanted = wanted;
    holdings_read(&repair->holdings, &repair->damaged, wanted.request.member_id);
    if (wanted.log_only &&
        (wanted.request.damage != DAMAGE_STATE || repair_prepare_log_only(repair->path) < 0)) {
        repair->wanted.log_only = false;
        repair->cannot_vote = true;
    }
    if (repair->wanted.log_only)
        directory_deinit(&repair->damaged); /* the node takes the lock itself */
    repair->wanted.request.stands_in = !repair->wanted.log_only;
    return repair;
}

struct repair *repair_instead_of_voting(const struct node_options *options,
                                        const struct wanted_repair *wanted) {
    struct wanted_repair without_vote = *wanted;
    struct repair *repair;

    without_vote.log_only = false;
    repair = prepare_stand_in(options, without_vote, true);
    if (repair)
        repair->cannot_vote = true;
    return repair;
}

struct repair *repair_if_wanted(const struct node_options *options) {
    struct wanted_repair wanted;

    if (options->repair == REPAIR_NO)
        return NULL;
    wanted = wanted_repair_read(options->data_directory);
    if (wanted.request.damage != DAMAGE_NONE)
        return prepare_stand_in(options, wanted, true);
    if (!repair_lacks_log(options->data_directory))
        return NULL;
    wanted = (struct wanted_repair){.request = {DAMAGE_MEMBER, .cause = "log/floor is missing"},
                                    .unusable = true};
    return prepare_stand_in(options, wanted, false);
}

/* Copies the cause of the damage from `failure`. As in a scrub's reports, the file's name is
 * relative to the data directory. */
static void take_cause(char ret[static REPAIR_TEXT_SIZE], const char *path,
                       const struct failure *failure) {
    _cleanup_free_ char *cause = xstrdup(failure->message);
    size_t length = strlen(path);

    if (failure->advice_at != 0)
        cause[failure->advice_at] = '\0';
    else if (cause[0] && cause[strlen(cause) - 1] == '.')
        cause[strlen(cause) - 1] = '\0';
    if (store_is_missing(path, "identity"))
        repair_set_text(ret, "identity is missing");
    else if (strncmp(cause, path, length) == 0 && cause[length] == '/')
        repair_set_text(ret, cause + length + 1);
    else
        repair_set_text(ret, cause);
}

struct repair *repair_if_damaged(const struct node_options *options,
                                 const struct failure *failure) {
    struct wanted_repair wanted = {.request.damage = failure->damage, .unusable = true};

    if (options->repair == REPAIR_NO || failure->damage == DAMAGE_NONE)
        return NULL;
    take_cause(wanted.request.cause, options->data_directory, failure);
    return prepare_stand_in(options, wanted, false);
}

void repair_attach(struct node *node, struct repair *repair, struct node_options *options) {
    node->repair = repair;
    repair->node = node;
    repair->phase = repair_phase_at_start(&repair->wanted, &repair->last);
    node->identity.repair = repair->wanted.request;
    if (repair->phase == REPAIR_STANDING_IN) {
        node->identity.standing = repair->holdings.standing;
        options->data_directory = repair->stand_in_path;
        options->log_file_size = STAND_IN_LOG_FILE_SIZE;
        if (repair->damaged.name[0])
            options->name = repair->damaged.name;
    }
    /* A node in repair must not create or join a cluster. If an administrator removes its member
     * meanwhile, the member stays removed. */
    if (repair_is_pending(repair) ||
        (repair_is_receiving(repair) && repair->last.request.damage == DAMAGE_MEMBER)) {
        options->bootstrap = false;
        options->join = options->initial_cluster = NULL;
    }
}

uint64_t repair_first_id(const struct node *node) {
    const struct repair_request *request = &node->identity.repair;
    uint64_t random = node_random_id(node->host);

    return request->stands_in ? successor_id(request->member_id ?: random, (uint32_t)random)
                              : random;
}

const char *repair_state_path(const struct node *node) {
    return node->repair->phase == REPAIR_VOTING ? node->repair->stand_in_path
                                                : node->directory.state_path;
}

bool repair_lacks_state(const struct node *node) {
    const struct repair *repair = node->repair;
    uint64_t index, term;

    if (repair->phase == REPAIR_VOTING)
        return true;
    state_applied(node->state, &index, &term);
    return index == 0 && repair->phase == REPAIR_RECEIVING &&
           repair->last.request.damage == DAMAGE_STATE;
}

static void start_voting(struct node *node) {
    struct repair *repair = node->repair;

    member_set_impairment(node->member, IMPAIRMENT_LOG_ONLY, true);
    repair_request(node, &repair->wanted.request);
    repair_log(node, LOG_NOTICE, MESSAGE_REPAIR_WAITS,
               "The cluster cannot spare this member. Until it can, the member votes and stores "
               "entries, but serves no clients.");
    /* Remove the repair request, so that the next start tries the state again. After a grant the
     * request stays, because some of the state's files may have been moved. */
    if (repair->wanted.granted_at == 0)
        (void)wanted_repair_remove(repair->path);
}

void repair_start(struct node *node) {
    struct repair *repair = node->repair;

    if (repair->phase == REPAIR_STANDING_IN) {
        repair_request(node, &repair->wanted.request);
    } else if (repair->phase == REPAIR_VOTING) {
        start_voting(node);
    } else {
        member_set_impairment(node->member, IMPAIRMENT_NO_STATE, repair_lacks_state(node));
        /* These files may be left from before a recovery, or from before Repair=no was set. */
        (void)wanted_repair_remove(repair->path);
        (void)repair_discard(repair->path, REPAIR_STAND_IN_DIRECTORY);
    }
    lost_writes_start(node);
    repair_report(node);
}
