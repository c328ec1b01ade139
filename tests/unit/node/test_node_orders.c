/*
 * Admission and relocation, under every short order of events. One real node, the observer, deals
 * with member 3, whose processes, links and late replies are played by the test. The observer is a
 * follower in one run, and the leader in another.
 */
#include "tests/support/worlds/node_world.h"

#define ALIAS "alias.example:4712" /* a second name for member 3 at its configured address */
#define ELSEWHERE "192.0.2.3:4712"
#define OBSERVER_ELSEWHERE "192.0.2.2:4712"

enum { LEADER = 1, FOLLOWER = 2, SUBJECT = 3, QUESTIONS_MAX = 6, LONG_PAUSE_MS = 3000 };
enum { PING_INTERVAL_MS = 2500 }; /* of an idle link, at most */

/* A question of the observer that has had no reply yet. */
struct question {
    identify_cb callback;
    void *data;
    char address[ADDRESS_MAX + 1];
    bool has_arrived;
    struct identity reply; /* member_id 0: no node was at the address */
};

static struct story {
    struct identity running, previous;
    uint64_t linked_nonce; /* of the incarnation whose links are up; 0: none */
    bool has_copy;         /* a copy of the running incarnation is at ELSEWHERE */
    struct identity clone; /* has taken over the member's address; member_id 0: none has */
    bool was_elsewhere;    /* the member or its copy has been at ELSEWHERE */
    /* The observer's last CopyQuestion, and the last CopyProof, while they are in flight. */
    uint64_t asked_nonce, suspect_nonce, proved_nonce;
    bool has_proof; /* a proof has reached the observer */
    size_t question_count;
    struct question questions[QUESTIONS_MAX];
} story;

static struct node *observer;
static unsigned observer_number, third_number;
static uint64_t last_nonce;

/* ---- member 3 and the network ---- */

static const char *home_of(unsigned number) {
    return world.nodes[number].address;
}

static bool is_at(const struct identity *identity, const char *address) {
    return strcmp(identity->peer_address, address) == 0;
}

static struct identity next_incarnation(const char *address) {
    struct identity next = story.running;

    next.incarnation++;
    memmove(&next.runs[1], &next.runs[0], (RUNS_KEPT - 1) * sizeof next.runs[0]);
    next.runs[0] = ++last_nonce;
    strcpy(next.peer_address, address);
    return next;
}

static void restart_at(const char *address) {
    story.previous = story.running;
    story.running = next_incarnation(address);
}

static bool is_linked_to_running(void) {
    return story.linked_nonce == story.running.runs[0];
}

static bool host_is_linked(struct host *host, uint64_t id) {
    (void)host;
    return id == story.running.member_id && story.linked_nonce != 0;
}

static void host_ask(struct host *host, const char *address, uint64_t timeout_ms,
                     identify_cb callback, void *data) {
    struct question *question = &story.questions[story.question_count];

    (void)host, (void)timeout_ms;
    assert_in_range(story.question_count++, 0, QUESTIONS_MAX - 1);
    question->callback = callback;
    question->data = data;
    question->has_arrived = false;
    strcpy(question->address, address);
}

static void host_send(struct host *host, uint64_t id, bool urgent, uint8_t *data, size_t size) {
    Raftkv__V1__PeerMessage *message = raftkv__v1__peer_message__unpack(NULL, size, data);

    (void)host, (void)id, (void)urgent;
    if (message->body_case == RAFTKV__V1__PEER_MESSAGE__BODY_COPY_QUESTION) {
        story.asked_nonce = message->copy_question->run;
        story.suspect_nonce = message->copy_question->other_run;
    }
    raftkv__v1__peer_message__free_unpacked(message, NULL);
    free(data);
}

/* The real node 3 reads the question as the running incarnation, which may be a later one than was
 * asked. Its disk never finishes writing, so the proof stays where the test can take it. */
static bool member_reads_question(void) {
    Raftkv__V1__CopyQuestion question = RAFTKV__V1__COPY_QUESTION__INIT;
    struct node *subject = world_node(SUBJECT);

    if (story.suspect_nonce == 0)
        return false;
    question.run = story.asked_nonce;
    question.other_run = story.suspect_nonce;
    memcpy(subject->identity.runs, story.running.runs, sizeof story.running.runs);
    subject->peers->copies.unpublished = story.suspect_nonce = 0;
    copy_proofs_receive_question(subject, &question);
    story.proved_nonce = subject->peers->copies.unpublished ?: story.proved_nonce;
    return true;
}

static bool proof_arrives(void) {
    Raftkv__V1__CopyProof proof = RAFTKV__V1__COPY_PROOF__INIT;

    if (story.proved_nonce == 0)
        return false;
    proof.run = story.proved_nonce;
    story.proved_nonce = 0;
    story.has_proof = true;
    copy_proofs_receive(observer, story.running.member_id, &proof);
    return true;
}

static void arrive(struct question *question) {
    const char *address = question->address;

    if (question->has_arrived)
        return;
    question->has_arrived = true;
    if (story.clone.member_id != 0 && is_at(&story.clone, address))
        question->reply = story.clone;
    else if (is_at(&story.running, strcmp(address, ALIAS) == 0 ? home_of(SUBJECT) : address))
        question->reply = story.running;
    else if (story.has_copy && strcmp(address, ELSEWHERE) == 0)
        question->reply = next_incarnation(ELSEWHERE);
    else if (strcmp(address, home_of(third_number)) == 0)
        question->reply = *node_identity(world_node(third_number));
    else
        question->reply.member_id = 0;
}

/* Answers the question at this position, or lets it fail. Returns false if there is no such
 * question. */
static bool end_question(size_t place, bool is_answered) {
    static const struct failure failure = {.code = ERROR_UNAVAILABLE};
    struct question question;

    if (place >= story.question_count)
        return false;
    question = story.questions[place];
    memmove(&story.questions[place], &story.questions[place + 1],
            (--story.question_count - place) * sizeof question);
    arrive(&question);
    if (is_answered && question.reply.member_id != 0)
        question.callback(question.data, &question.reply, NULL);
    else
        question.callback(question.data, NULL, &failure);
    return true;
}

static bool reply_arrives(void) {
    return end_question(0, true);
}

static bool reply_overtakes(void) {
    return end_question(1, true);
}

static bool no_reply_comes(void) {
    return end_question(0, false);
}

static bool reply_leaves(void) {
    if (story.question_count == 0 || story.questions[0].has_arrived)
        return false;
    arrive(&story.questions[0]);
    return true;
}

static bool links_close(void) {
    if (story.linked_nonce == 0)
        return false;
    story.linked_nonce = 0;
    return true;
}

/* ---- all orders ---- */

/* Plays an event. Returns false, and changes nothing, if the event cannot happen now. */
typedef bool (*event)(void);

struct play {
    const event *events; /* ends with NULL */
    void (*finish)(void);
};

/* The state that the events change. It omits the witnesses and the raft member, because no check
 * depends on them. */
struct moment {
    uint64_t now;
    struct story story;
    char observer_address[ADDRESS_MAX + 1];
    struct known_member known[WORLD_NODES];
    size_t known_count;
    struct copies copies;
    struct rollback rollback;
    struct relocation relocation;
};

static void save(struct moment *ret) {
    const struct peers *peers = observer->peers;

    ret->now = world.now;
    ret->story = story;
    strcpy(ret->observer_address, observer->identity.peer_address);
    memcpy(ret->known, peers->known, sizeof ret->known);
    ret->known_count = peers->known_count;
    ret->copies = peers->copies;
    ret->rollback = peers->rollback;
    ret->relocation = peers->relocation;
}

static void restore(const struct moment *moment) {
    struct peers *peers = observer->peers;

    world.now = moment->now;
    story = moment->story;
    strcpy(observer->identity.peer_address, moment->observer_address);
    memcpy(peers->known, moment->known, sizeof moment->known);
    peers->known_count = moment->known_count;
    peers->copies = moment->copies;
    peers->rollback = moment->rollback;
    peers->relocation = moment->relocation;
}

/* Plays every sequence of `length` events, and calls finish() after each. Returns the number of
 * sequences. */
static unsigned explore(const struct play *play, unsigned length) {
    struct moment before;
    unsigned count = 0;

    if (length == 0) {
        play->finish();
        return 1;
    }
    save(&before);
    for (const event *each = play->events; *each; each++) {
        if (!(*each)())
            continue;
        count += explore(play, length - 1);
        restore(&before);
    }
    return count;
}

/* ---- admission ---- */

static int note_link(const struct identity *from, int result) {
    if (result == 0)
        story.linked_nonce = from->runs[0];
    return result;
}

/* Sends a hello to the observer, after the pause between two probes has passed. */
static int greet(const struct identity *from) {
    struct failure failure;

    world.now += LONG_PAUSE_MS;
    return note_link(from, node_admit(observer, from, observer->identity.member_id, &failure));
}

static int welcome(const struct identity *from) {
    struct failure failure;

    world.now += LONG_PAUSE_MS;
    return note_link(from, node_check_welcome(observer, from, from->member_id, &failure));
}

static bool is_called_a_copy(const struct identity *from) {
    struct announce_reply reply;

    world.now += LONG_PAUSE_MS;
    node_announced(observer, from, &reply);
    return reply.copy || reply.outdated;
}

static bool member_restarts(void) {
    restart_at(home_of(SUBJECT));
    return true;
}

static bool member_greets(void) {
    assert_int_not_equal(greet(&story.running), ERROR_ALREADY_EXISTS);
    return true;
}

static bool member_welcomes(void) {
    assert_int_not_equal(welcome(&story.running), ERROR_ALREADY_EXISTS);
    return true;
}

static bool member_announces_itself(void) {
    assert_false(is_called_a_copy(&story.running));
    return true;
}

static bool late_hello_arrives(void) {
    greet(&story.previous);
    return true;
}

static bool late_welcome_arrives(void) {
    welcome(&story.previous);
    return true;
}

/* A ping or a message arrives on the open links. Its sender may have ended since. */
static bool link_shows_life(void) {
    if (story.linked_nonce == 0)
        return false;
    node_note_alive(observer, story.running.member_id);
    return true;
}

/* A copy sends a hello. This needs a link to the original, without which the copy would count as a
 * member that has moved. */
static bool copy_greets(void) {
    struct identity copy;

    if (!is_linked_to_running())
        return false;
    copy = next_incarnation(ELSEWHERE);
    assert_int_not_equal(greet(&copy), 0);
    return true;
}

static void answer_all(void) {
    while (reply_arrives())
        ;
}

/* The links to earlier incarnations stay open, as they do behind a proxy. The first hello starts
 * the wait for a sign of life on them, and the probe after the second one ends that wait. */
static void finish_admission(void) {
    struct identity copy = next_incarnation(ELSEWHERE);

    for (unsigned i = 0; i < 3; i++) {
        answer_all();
        member_greets();
    }
    assert_true(is_linked_to_running());
    assert_int_equal(greet(&copy), ERROR_BUSY);
    answer_all();
    assert_int_equal(greet(&copy), ERROR_ALREADY_EXISTS);
    assert_int_equal(is_called_a_copy(&copy), observer_number == LEADER);
    assert_int_equal(greet(&story.running), 0);
}

static void late_messages_neither_refuse_a_member_nor_admit_its_copy(void **state) {
    static const event events[] = {
        member_restarts,
        member_greets,
        member_welcomes,
        member_announces_itself,
        late_hello_arrives,
        late_welcome_arrives,
        copy_greets,
        links_close,
        reply_leaves,
        reply_arrives,
        no_reply_comes,
        link_shows_life,
        member_reads_question,
        proof_arrives,
        NULL,
    };

    (void)state;
    member_greets();
    member_restarts();
    print_message("%u orders\n", explore(&(struct play){events, finish_admission}, 5));
}

/* ---- a clone at the member's address ---- */

static bool clone_takes_address(void) {
    if (story.clone.member_id != 0)
        return false;
    story.clone = next_incarnation(home_of(SUBJECT));
    return true;
}

static bool clone_gives_address_back(void) {
    if (story.clone.member_id == 0)
        return false;
    story.clone.member_id = 0;
    return true;
}

static bool clone_greets(void) {
    struct failure failure;

    if (story.clone.member_id == 0)
        return false;
    assert_int_not_equal(node_admit(observer, &story.clone, 0, &failure), 0);
    return true;
}

static bool clone_welcomes(void) {
    struct failure failure;

    if (story.clone.member_id == 0)
        return false;
    assert_int_not_equal(node_check_welcome(observer, &story.clone, 0, &failure), 0);
    return true;
}

static bool next_ping_arrives(void) {
    world.now += PING_INTERVAL_MS;
    clone_greets(); /* at the end of the silence */
    answer_all();
    clone_greets();
    return link_shows_life();
}

/* After its pause, the observer reads a hello before the pings that have arrived meanwhile. */
static bool observer_is_paused(void) {
    world.now += 2 * LONG_PAUSE_MS;
    clone_greets();
    return link_shows_life();
}

static void finish_with_clone(void) {
    clone_takes_address();
    for (unsigned i = 0; i < 4; i++) {
        clone_welcomes();
        next_ping_arrives();
    }
    assert_int_equal(greet(&story.running), 0);
}

static void a_clone_at_the_address_of_a_member_that_answers_is_refused(void **state) {
    static const event events[] = {
        clone_takes_address, clone_gives_address_back, clone_greets,  clone_welcomes,
        next_ping_arrives,   observer_is_paused,       member_greets, reply_leaves,
        reply_arrives,       no_reply_comes,           NULL,
    };

    (void)state;
    member_greets();
    clone_takes_address();
    print_message("%u orders\n", explore(&(struct play){events, finish_with_clone}, 4));
}

static bool clone_restarts(void) {
    struct identity *clone = &story.clone;

    if (!story.has_proof)
        return false;
    clone->incarnation++;
    memmove(&clone->runs[1], &clone->runs[0], (RUNS_KEPT - 1) * sizeof clone->runs[0]);
    clone->runs[0] = ++last_nonce;
    return true;
}

/* The clone tries again, whether or not the original still gives signs of life. */
static bool clone_is_refused_for_good(void) {
    if (!story.has_proof)
        return false;
    assert_int_equal(greet(&story.clone), ERROR_ALREADY_EXISTS);
    assert_int_equal(welcome(&story.clone), ERROR_ALREADY_EXISTS);
    return true;
}

static void finish_with_proof(void) {
    proof_arrives();
    answer_all();
    links_close();
    clone_is_refused_for_good();
    assert_int_equal(is_called_a_copy(&story.clone), observer_number == LEADER);
    assert_int_equal(greet(&story.running), 0);
    clone_is_refused_for_good();
}

static void a_clone_that_has_run_beside_its_original_is_never_admitted(void **state) {
    static const event events[] = {
        proof_arrives,   clone_is_refused_for_good, clone_restarts, links_close,    member_greets,
        member_restarts, link_shows_life,           reply_arrives,  no_reply_comes, NULL,
    };

    (void)state;
    member_greets();
    clone_takes_address();
    clone_greets();
    assert_true(member_reads_question());
    print_message("%u orders\n", explore(&(struct play){events, finish_with_proof}, 4));
}

/* ---- relocation ---- */

static const struct server *server_of(unsigned number) {
    return configuration_find_name(member_configuration(observer->member),
                                   world.nodes[number].name);
}

static bool dials(unsigned number, const char *address) {
    return strcmp(relocation_address(observer, server_of(number)), address) == 0;
}

static bool observer_has_moved(void) {
    return is_at(&observer->identity, OBSERVER_ELSEWHERE);
}

static bool judge(event outcome) {
    bool was_abandoned = dials(third_number, ""), was_redirected = dials(SUBJECT, ELSEWHERE);
    bool is_linked_at_home = is_linked_to_running() && is_at(&story.running, home_of(SUBJECT));

    if (!outcome())
        return false;
    assert_false(dials(SUBJECT, ALIAS));
    if (!was_redirected && dials(SUBJECT, ELSEWHERE))
        assert_true(story.was_elsewhere && !is_linked_at_home);
    if (!was_abandoned && dials(third_number, ""))
        assert_true(story.was_elsewhere && observer_has_moved());
    /* An observer that has moved may be a clone, and the third member an original. So the observer
     * must not resume dialling that member. */
    if (was_abandoned && observer_has_moved())
        assert_true(dials(third_number, ""));
    return true;
}

static bool search_gets_reply(void) {
    return judge(reply_arrives);
}

static bool search_gets_later_reply(void) {
    return judge(reply_overtakes);
}

/* A name does not resolve, or a node is paused or cut off. */
static bool search_gets_no_reply(void) {
    return judge(no_reply_comes);
}

static bool time_passes(void) {
    if (story.question_count > 1)
        return false;
    world.now += LONG_PAUSE_MS;
    relocation_tick(observer);
    return true;
}

static bool member_moves_or_returns(void) {
    restart_at(is_at(&story.running, ELSEWHERE) ? home_of(SUBJECT) : ELSEWHERE);
    story.has_copy = false;
    story.was_elsewhere = true;
    return true;
}

static bool copy_starts(void) {
    if (story.has_copy || is_at(&story.running, ELSEWHERE))
        return false;
    story.has_copy = story.was_elsewhere = true;
    return true;
}

/* Restarts the observer at its other address. Only its redirections survive the restart. */
static bool observer_moves_or_returns(void) {
    strcpy(observer->identity.peer_address,
           observer_has_moved() ? home_of(observer_number) : OBSERVER_ELSEWHERE);
    observer->peers->known_count = story.question_count = story.linked_nonce = 0;
    observer->peers->copies.examining = false;
    observer->peers->relocation.ask_at = 0;
    return true;
}

static bool observer_skips_an_address(void) {
    if (story.question_count > 0)
        return false;
    observer->peers->relocation.turn++;
    return true;
}

/* Makes the observer abandon all members, as releases up to 0.9.0 did if they started while names
 * did not resolve. */
static bool observer_has_abandoned_all(void) {
    struct relocation *relocation = &observer->peers->relocation;

    relocation->count = 0;
    for (unsigned number = 1; number <= SUBJECT; number++) {
        struct redirection *each = &relocation->redirections[relocation->count];

        *each = (struct redirection){.id = server_of(number)->id};
        strcpy(each->configured, home_of(number));
        relocation->count += number != observer_number;
    }
    return true;
}

/* Lets the search finish, and checks which addresses the observer dials. A leader does not search:
 * a member that has moved announces itself to it. */
static void finish_relocation(void) {
    bool is_at_home = is_at(&story.running, home_of(SUBJECT));

    story.has_copy = false;
    links_close();
    for (unsigned i = 0; i < 3; i++) {
        time_passes();
        while (search_gets_reply())
            ;
    }
    if (!observer_has_moved())
        assert_true(dials(third_number, home_of(third_number)));
    if (observer_number == FOLLOWER || (is_at_home && !observer_has_moved()))
        assert_true(dials(SUBJECT, story.running.peer_address));
}

/* Plays each subset of the events in `first`, in their order, and calls explore() after each
 * subset. */
static unsigned explore_after(const event *first, const struct play *play, unsigned length) {
    struct moment before;
    unsigned count;

    if (!*first)
        return explore(play, length);
    save(&before);
    count = explore_after(first + 1, play, length);
    restore(&before);
    return count + ((*first)() ? explore_after(first + 1, play, length) : 0);
}

static void only_moves_redirect_links_and_no_error_lasts(void **state) {
    static const event first[] = {
        observer_moves_or_returns,
        member_greets,
        member_moves_or_returns,
        copy_starts,
        observer_has_abandoned_all,
        observer_skips_an_address,
        NULL,
    };
    static const event events[] = {
        time_passes,
        reply_leaves,
        search_gets_reply,
        search_gets_later_reply,
        search_gets_no_reply,
        member_greets,
        links_close,
        member_moves_or_returns,
        observer_moves_or_returns,
        NULL,
    };

    (void)state;
    relocation_add_hint(observer, ALIAS);
    relocation_add_hint(observer, ELSEWHERE);
    observer->peers->known_count = 0;
    print_message("%u orders\n",
                  explore_after(first, &(struct play){events, finish_relocation}, 4));
}

/* ---- set-up ---- */

static struct host usual_host;

static int observe_from(unsigned number) {
    world_start(3);
    assert_int_equal(world_leader(), LEADER);
    observer_number = number;
    third_number = number == LEADER ? FOLLOWER : LEADER;
    observer = world_node(number);
    story = (struct story){.running = *node_identity(world_node(SUBJECT))};
    story.previous = story.running;
    usual_host = *observer->host;
    observer->host->linked = observer->host->hears = host_is_linked;
    observer->host->identify = observer->host->search = host_ask;
    observer->host->send = host_send;
    return 0;
}

static int observe_from_leader(void **state) {
    (void)state;
    return observe_from(LEADER);
}

static int observe_from_follower(void **state) {
    (void)state;
    return observe_from(FOLLOWER);
}

static int tear_down(void **state) {
    *observer->host = usual_host;
    return world_teardown(state);
}

#define TEST(name, set_up) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(late_messages_neither_refuse_a_member_nor_admit_its_copy, observe_from_follower),
        TEST(late_messages_neither_refuse_a_member_nor_admit_its_copy, observe_from_leader),
        TEST(a_clone_at_the_address_of_a_member_that_answers_is_refused, observe_from_follower),
        TEST(a_clone_at_the_address_of_a_member_that_answers_is_refused, observe_from_leader),
        TEST(a_clone_that_has_run_beside_its_original_is_never_admitted, observe_from_follower),
        TEST(a_clone_that_has_run_beside_its_original_is_never_admitted, observe_from_leader),
        TEST(only_moves_redirect_links_and_no_error_lasts, observe_from_follower),
        TEST(only_moves_redirect_links_and_no_error_lasts, observe_from_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
