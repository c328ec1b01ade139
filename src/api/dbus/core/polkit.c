#include "api/dbus/core/polkit.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "proto/dbus/origin.h"

#define POLKIT "org.freedesktop.PolicyKit1"

enum { ALLOW_USER_INTERACTION = 1 };

#define ANSWER_TIMEOUT_US (25 * UINT64_C(1000000))
#define DIALOG_TIMEOUT_US (120 * UINT64_C(1000000))

struct polkit_question {
    struct polkit *polkit;
    struct share *share;
    struct amounts place;
    bool dialog;
    char id[32]; /* to close the dialog with; else empty */
    sd_bus_slot *slot;
    polkit_answered answered; /* NULL: nobody wants to know */
    void *data;
    LIST_ENTRY(polkit_question) entry;
};

static void question_free(struct polkit_question *question) {
    struct polkit *polkit = question->polkit;

    LIST_REMOVE(question, entry);
    share_give_back(polkit->shares, question->share, &question->place);
    share_release(polkit->shares, question->share);
    polkit->has_room = true;
    sd_bus_slot_unref(question->slot);
    free(question);
}

static int new_call(struct polkit *polkit, const char *member, sd_bus_message **ret) {
    return sd_bus_message_new_method_call(polkit->connection, ret, POLKIT,
                                          "/org/freedesktop/PolicyKit1/Authority",
                                          "org.freedesktop.PolicyKit1.Authority", member);
}

/* Closes the dialog. Without it the bus goes on to count the question. */
static void send_cancel(struct polkit_question *question) {
    __attribute__((cleanup(sd_bus_message_unrefp))) sd_bus_message *message = NULL;

    if (new_call(question->polkit, "CancelCheckAuthorization", &message) < 0 ||
        sd_bus_message_append(message, "s", question->id) < 0 ||
        sd_bus_message_set_expect_reply(message, false) < 0)
        return;
    /* It fails only when the connection is gone, which bus_process() tells. */
    (void)sd_bus_send(question->polkit->connection, message, NULL);
}

static enum polkit_answer read_answer(const struct polkit *polkit, sd_bus_message *reply) {
    int authorized, challenge;

    if (!message_is_from(reply, polkit->owner))
        return POLKIT_ABSENT;
    if (sd_bus_message_is_method_error(reply, NULL) ||
        sd_bus_message_enter_container(reply, SD_BUS_TYPE_STRUCT, "bba{ss}") <= 0 ||
        sd_bus_message_read(reply, "bb", &authorized, &challenge) <= 0)
        return POLKIT_ABSENT;
    return authorized ? POLKIT_YES : challenge ? POLKIT_CHALLENGE : POLKIT_NO;
}

static int on_answer(sd_bus_message *reply, void *userdata, sd_bus_error *error) {
    struct polkit_question *question = userdata;
    polkit_answered answered = question->answered;
    void *data = question->data;
    enum polkit_answer answer = read_answer(question->polkit, reply);

    (void)error;
    if (question->dialog && sd_bus_message_is_method_error(reply, SD_BUS_ERROR_NO_REPLY)) {
        send_cancel(question);
        answer = POLKIT_CHALLENGE;
    }
    question_free(question);
    if (answered)
        answered(data, answer);
    return 1;
}

static int send_question(struct polkit_question *question, const char *subject,
                         const char *action) {
    __attribute__((cleanup(sd_bus_message_unrefp))) sd_bus_message *message = NULL;
    int r = new_call(question->polkit, "CheckAuthorization", &message);

    if (r < 0)
        return r;
    /* The subject, the action, no details, flags, an id to cancel with. */
    r = sd_bus_message_append(
        message, "(sa{sv})sa{ss}us", "system-bus-name", 1, "name", "s", subject, action, 0,
        (uint32_t)(question->dialog ? ALLOW_USER_INTERACTION : 0), question->id);
    if (r < 0)
        return r;
    return sd_bus_call_async(question->polkit->connection, &question->slot, message, on_answer,
                             question, question->dialog ? DIALOG_TIMEOUT_US : ANSWER_TIMEOUT_US);
}

int polkit_ask(struct polkit *polkit, struct share *share, const char *subject, const char *action,
               bool dialog, polkit_answered answered, void *data, struct polkit_question **ret) {
    struct amounts place = {.of = {[TAKEN_QUESTIONS] = !dialog, [TAKEN_DIALOGS] = dialog}};
    struct polkit_question *question;
    struct failure failure;
    int r = share_take(polkit->shares, share, &place, &failure);

    if (r != 0)
        return r;
    question = xcalloc(1, sizeof *question);
    *question = (struct polkit_question){.polkit = polkit,
                                         .share = share_hold(share),
                                         .place = place,
                                         .dialog = dialog,
                                         .answered = answered,
                                         .data = data};
    if (dialog)
        snprintf(question->id, sizeof question->id, "raftkv-%" PRIu64, ++polkit->dialogs);
    LIST_INSERT_HEAD(&polkit->questions, question, entry);
    r = send_question(question, subject, action);
    if (r < 0) {
        question_free(question);
        return r;
    }
    *ret = question;
    return 0;
}

void polkit_cancel(struct polkit_question *question) {
    if (!question)
        return;
    question->answered = NULL;
    if (question->dialog)
        send_cancel(question);
}

/* Takes the reply to GetNameOwner, or the signal NameOwnerChanged. */
static int on_owner(sd_bus_message *message, void *userdata, sd_bus_error *error) {
    struct polkit *polkit = userdata;
    const char *owner;

    (void)error;
    if (!message_is_from(message, BUS_DRIVER) || sd_bus_message_is_method_error(message, NULL))
        return 0;
    if (sd_bus_message_is_signal(message, NULL, NULL) > 0)
        (void)sd_bus_message_skip(message, "ss");
    if (sd_bus_message_read(message, "s", &owner) <= 0)
        return 0;
    free(polkit->owner);
    polkit->owner = xstrdup(owner);
    return 0;
}

int polkit_track_owner(struct polkit *polkit) {
    int r = sd_bus_add_match_async(polkit->connection, NULL,
                                   "type='signal',sender='" BUS_DRIVER "',"
                                   "member='NameOwnerChanged',arg0='" POLKIT "'",
                                   on_owner, NULL, polkit);

    if (r < 0)
        return r;
    return sd_bus_call_method_async(polkit->connection, NULL, BUS_DRIVER, "/org/freedesktop/DBus",
                                    BUS_DRIVER, "GetNameOwner", on_owner, polkit, "s", POLKIT);
}

void polkit_deinit(struct polkit *polkit) {
    free(TAKE(polkit->owner));
    while (!LIST_EMPTY(&polkit->questions))
        question_free(LIST_FIRST(&polkit->questions));
}
