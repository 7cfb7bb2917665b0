/* Golden traces: what one node of the quorum does when it gets certain messages. It is node 1 of the voters
 * 1, 2, 3, unless a story says otherwise. Rule numbers are those of src/node/replication.md. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "../../../../sim/raft/host.h"
#include "../../../../sim/raft/trace.h"
#include "kafka/wire/kerr.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct story {
    struct host host;
    struct voters voters;
    struct strbuf seen;
    int64_t now;
    uint64_t asked[8]; /* ticket of the last request to each node */
    uint64_t ticket;
};

static void sees(void *ctx, struct host *h, const struct raft_action *a) {
    struct story *s = ctx;
    trace_action(a, &s->seen);
    if (a->kind == RAFT_DO_SEND) s->asked[atoi(a->peer.host + 1)] = a->ticket;
}

static struct uuid directory_of(int32_t id) { return (struct uuid){{[15] = (uint8_t)id}}; }

static struct voter voter_of(int32_t id, bool dynamic) {
    struct voter v = {.id = id, .max_version = dynamic};
    char host[16];
    snprintf(host, sizeof host, "n%d", id);
    voter_endpoints_add(&v.at, "C", host, 9093);
    if (dynamic) v.directory = directory_of(id);
    return v;
}

/* A node among n voters, not started; dynamic: kraft.version 1. */
static void begin(struct story *s, int32_t id, int32_t n, bool dynamic) {
    struct raft_config c;
    struct host_hooks hooks = {.ctx = s, .sees = sees};
    *s = (struct story){.now = 1000};
    strbuf_init(&s->seen, 1 << 20);
    raft_config_init(&c);
    c.self = voter_of(id, true);
    c.listener = "C";
    c.may_vote = true;
    for (int32_t i = 1; i <= n; i++) s->voters.v[s->voters.n++] = voter_of(i, dynamic);
    if (!dynamic) c.voters = &s->voters;
    host_init(&s->host, &c, &hooks, dynamic ? &s->voters : NULL);
}

static void end(struct story *s) {
    host_free(&s->host);
    strbuf_free(&s->seen);
}

/* Compares all actions since the last call. */
static void expect(struct story *s, const char *lines) {
    assert_string_equal(strbuf_str(&s->seen), lines);
    strbuf_reset(&s->seen);
}
static void ignore(struct story *s) { strbuf_reset(&s->seen); }

static void state_is(struct story *s, const char *text) {
    struct strbuf b;
    strbuf_init(&b, 1024);
    trace_state(s->host.raft, &b);
    assert_string_equal(strbuf_str(&b), text);
    strbuf_free(&b);
}

static void start(struct story *s) { host_start(&s->host, s->now); }
static void after(struct story *s, int64_t ms) {
    s->now += ms;
    host_step(&s->host, &(struct raft_event){.kind = RAFT_ON_TICK}, s->now);
}
static void flush(struct story *s) { host_flush(&s->host, s->now); }

static void ask(struct story *s, const struct raft_request *q) {
    host_step(&s->host, &(struct raft_event){.kind = RAFT_ON_REQUEST, .ticket = ++s->ticket, .request = q},
              s->now);
}

static void respond(struct story *s, int32_t from, const struct raft_response *p) {
    host_step(&s->host,
              &(struct raft_event){.kind = RAFT_ON_RESPONSE, .ticket = s->asked[from], .response = p},
              s->now);
}

static struct raft_key key_of(int32_t id) { return (struct raft_key){id, directory_of(id)}; }

static void ask_vote(struct story *s, int32_t from, int32_t epoch, int64_t offset, int32_t last_epoch,
                     bool pre) {
    ask(s, &(struct raft_request){.api = RAFT_VOTE,
                                  .epoch = epoch,
                                  .from = key_of(from),
                                  .to = key_of(s->host.id),
                                  .last = {offset, last_epoch},
                                  .pre_vote = pre});
}

static void ask_begin(struct story *s, int32_t from, int32_t epoch) {
    struct voter v = voter_of(from, true);
    ask(s, &(struct raft_request){.api = RAFT_BEGIN_EPOCH,
                                  .epoch = epoch,
                                  .from = key_of(from),
                                  .to = key_of(s->host.id),
                                  .at = &v.at});
}

static void ask_fetch(struct story *s, int32_t from, int32_t epoch, int64_t offset, int32_t last_epoch,
                      int64_t hw) {
    ask(s, &(struct raft_request){.api = RAFT_FETCH,
                                  .epoch = epoch,
                                  .from = key_of(from),
                                  .to = {.id = -1},
                                  .last = {offset, last_epoch},
                                  .high_watermark = hw,
                                  .max_wait_ms = 500});
}

static void respond_vote(struct story *s, int32_t from, int32_t epoch, bool granted) {
    respond(s, from,
            &(struct raft_response){.api = RAFT_VOTE, .epoch = epoch, .leader = -1, .granted = granted});
}

static struct raft_response fetched(int32_t leader, int32_t epoch, int64_t hw) {
    return (struct raft_response){.api = RAFT_FETCH,
                                  .epoch = epoch,
                                  .leader = leader,
                                  .high_watermark = hw,
                                  .diverging = {-1, -1},
                                  .snapshot = {-1, -1}};
}

static void respond_records(struct story *s, int32_t from, int32_t epoch, int64_t hw, int32_t records_epoch,
                            int32_t n) {
    struct record rec[16] = {0};
    struct raft_response p = fetched(from, epoch, hw);
    for (int32_t i = 0; i < n; i++)
        rec[i] =
            (struct record){.epoch = records_epoch, .control = -1, .value = (uint64_t)i + 1, .first = true};
    p.bytes = (const uint8_t *)rec;
    p.len = (size_t)n * sizeof *rec;
    respond(s, from, &p);
}

/* Makes the node follow node 2 in epoch 3, with n records of records_epoch in its log. */
static void follow(struct story *s, int32_t records_epoch, int32_t n) {
    start(s);
    ask_begin(s, 2, 3);
    respond_records(s, 2, 3, -1, records_epoch, n);
    flush(s);
    ignore(s);
}

/* Makes the node lead epoch 1; its log is flushed, and the others are at 0. */
static void lead(struct story *s) {
    start(s);
    after(s, 2000);
    respond_vote(s, 2, 0, true);
    respond_vote(s, 2, 1, true);
    flush(s);
    ignore(s);
}

/* ---- elections ---- */

static void an_only_voter_leads_at_once(void **state) {
    struct story s;
    begin(&s, 1, 1, false);
    start(&s);
    expect(&s, "persist epoch 1 voted 1\n"
               "tell epoch 1 voted 1\n"
               "persist epoch 1 leader 1\n"
               "tell epoch 1 leader 1\n"
               "write at 0 epoch 1: leader-change\n"
               "flush to 1\n");
    flush(&s); /* not before */
    expect(&s, "committed 1\n");
    assert_true(host_append(&s.host, 1, 3, s.now));
    expect(&s, "flush to 4\n");
    flush(&s);
    expect(&s, "committed 4\n");
    assert_int_equal(raft_due_ms(s.host.raft), INT64_MAX); /* nothing is due */
    host_crash(&s.host, 4, false);
    start(&s);
    expect(&s, "persist epoch 2 voted 1\n" /* */
               "tell epoch 2 voted 1\n"
               "persist epoch 2 leader 1\n"
               "tell epoch 2 leader 1\n"
               "write at 4 epoch 2: leader-change\n"
               "flush to 5\n");
    end(&s);
}

static void three_voters_elect(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    start(&s);
    ignore(&s);
    after(&s, 2000);
    expect(&s, "to 2: vote epoch 0 pre at 0-0\n"
               "to 3: vote epoch 0 pre at 0-0\n");
    state_is(&s, "prospective in epoch 0\n");
    respond_vote(&s, 2, 0, true);
    expect(&s, "persist epoch 1 voted 1\n" /* before it sends a request */
               "tell epoch 1 voted 1\n"
               "to 2: vote epoch 1 at 0-0\n"
               "to 3: vote epoch 1 at 0-0\n");
    respond_vote(&s, 3, 1, true);
    expect(&s, "persist epoch 1 leader 1\n"
               "tell epoch 1 leader 1\n"
               "write at 0 epoch 1: leader-change\n"
               "flush to 1\n"
               "to 2: begin epoch 1\n" /* */
               "to 3: begin epoch 1\n");
    flush(&s);
    expect(&s, ""); /* one of three */
    ask_fetch(&s, 2, 1, 0, 0, -1);
    expect(&s, "answer fetch epoch 1 leader 1 hw -1 read 0\n"); /* */
    ask_fetch(&s, 2, 1, 1, 1, -1);
    expect(&s, "committed 1\n"
               "answer fetch epoch 1 leader 1 hw 1\n"); /* a new high watermark is worth an answer */
    ask_fetch(&s, 2, 1, 1, 1, 1);
    expect(&s, "");
    assert_true(host_append(&s.host, 1, 2, s.now));
    expect(&s, "answer fetch epoch 1 leader 1 hw 1 read 1\n" /* before our own flush has ended */
               "flush to 3\n");
    ask_fetch(&s, 2, 1, 3, 1, 1);
    expect(&s, "");
    flush(&s);
    expect(&s, "committed 3\n"
               "answer fetch epoch 1 leader 1 hw 3\n");
    end(&s);
}

static void a_candidate_that_loses_asks_again_without_an_epoch(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    start(&s);
    after(&s, 2000);
    respond_vote(&s, 2, 0, true);
    ignore(&s);
    respond_vote(&s, 2, 1, false);
    respond_vote(&s, 3, 1, false);
    expect(&s, "");
    after(&s, 2000); /* */
    expect(&s, "to 2: vote epoch 1 pre at 0-0\n"
               "to 3: vote epoch 1 pre at 0-0\n");
    state_is(&s, "prospective in epoch 1\n");
    uint64_t stale = s.asked[2];
    respond_vote(&s, 2, 1, false);
    respond_vote(&s, 3, 1, false);
    state_is(&s, "unattached in epoch 1\n");
    assert_int_equal(raft_election(s.host.raft)->voted, 1); /* */
    s.asked[2] = stale;
    respond(&s, 2,
            &(struct raft_response){.api = RAFT_VOTE, .epoch = 9, .leader = -1}); /* not awaited */
    state_is(&s, "unattached in epoch 1\n");
    end(&s);
}

static void a_voter_without_pre_votes_is_asked_for_its_vote(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    start(&s);
    after(&s, 2000);
    ignore(&s);
    respond(&s, 3, &(struct raft_response){.api = RAFT_VOTE, .top_error = KERR_UNSUPPORTED_VERSION});
    expect(&s, "persist epoch 1 voted 1\n" /* */
               "tell epoch 1 voted 1\n"
               "to 2: vote epoch 1 at 0-0\n"
               "to 3: vote epoch 1 at 0-0\n");
    end(&s);
}

/* ---- votes ---- */

static void a_vote_is_given_once_an_epoch(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    start(&s);
    ignore(&s);
    ask_vote(&s, 2, 5, 0, 0, false);
    expect(&s, "persist epoch 5\n" /* */
               "tell epoch 5\n"
               "persist epoch 5 voted 2\n"
               "answer vote epoch 5 granted\n"
               "to 2: fetch epoch 5 at 0-0 hw -1\n");
    ask_vote(&s, 3, 5, 0, 0, false);
    expect(&s, "answer vote epoch 5 rejected\n");
    ask_vote(&s, 2, 5, 0, 0, false);
    expect(&s, "answer vote epoch 5 granted\n"); /* */
    ask_vote(&s, 3, 4, 0, 0, false);
    expect(&s, "answer vote epoch 5 FENCED_LEADER_EPOCH\n");
    host_crash(&s.host, 0, false);
    start(&s);
    ignore(&s);
    ask_vote(&s, 3, 5, 0, 0, false); /* */
    expect(&s, "answer vote epoch 5 rejected\n");
    end(&s);
}

static void votes_that_are_refused(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    follow(&s, 2, 4); /* the log ends at 4-2 */
    ask_vote(&s, 3, 4, 4, 4, false);
    expect(&s, "answer vote epoch 3 leader 2 INVALID_REQUEST\n"); /* of its own epoch */
    state_is(&s, "follower in epoch 3 of 2\n");
    ask_vote(&s, 3, 3, 9, 2, true);
    expect(&s, "answer vote epoch 3 leader 2 rejected\n"); /* we have fetched from the leader */
    ask_vote(&s, 3, 4, 3, 2, false);
    expect(&s, "persist epoch 4\n"
               "tell epoch 4\n"
               "answer vote epoch 4 rejected\n" /* shorter */
               "to 2: fetch epoch 4 at 4-2 hw -1\n");
    ask_vote(&s, 3, 4, 9, 1, false);
    expect(&s, "answer vote epoch 4 rejected\n"); /* older */
    ask_vote(&s, 3, 4, 3, 2, true);
    expect(&s, "answer vote epoch 4 rejected\n");
    ask_vote(&s, 3, 4, 4, 2, true);
    expect(&s, "answer vote epoch 4 granted\n"); /* a pre-vote binds nobody: */
    ask_vote(&s, 2, 4, 4, 2, false);
    expect(&s, "persist epoch 4 voted 2\n"
               "answer vote epoch 4 granted\n");
    ask(&s, &(struct raft_request){
                .api = RAFT_VOTE, .epoch = 5, .from = key_of(3), .to = key_of(9), .last = {4, 2}});
    expect(&s, "persist epoch 5\n"
               "tell epoch 5\n"
               "answer vote epoch 5 INVALID_VOTER_KEY\n"
               "to 2: fetch epoch 5 at 4-2 hw -1\n");
    end(&s);
}

/* a vote from an unknown node may leave this state. No leader can be elected in the last epoch, but the
 * node keeps running. */
static void there_is_no_epoch_above_the_last(void **state) {
    struct story s;
    begin(&s, 1, 1, false);
    start(&s);
    ask_vote(&s, 9, INT32_MAX, 0, 0, false);
    for (int i = 0; i < 5; i++) after(&s, 2000);
    state_is(&s, "unattached in epoch 2147483647\n");
    end(&s);
    begin(&s, 1, 3, false);
    start(&s);
    ask_vote(&s, 9, INT32_MAX - 1, 0, 0, false);
    after(&s, 2000);
    respond_vote(&s, 2, INT32_MAX - 1, true);
    respond_vote(&s, 2, INT32_MAX, true);
    state_is(&s, "leader in epoch 2147483647 of 1\n");
    for (int i = 0; i < 5; i++) after(&s, 4000);
    state_is(&s, "resigned in epoch 2147483647 of 1\n");
    assert_true(raft_due_ms(s.host.raft) > s.now); /* it does not try again immediately */
    end(&s);
}

static void a_leader_refuses_pre_votes(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    lead(&s);
    ask_vote(&s, 3, 1, 9, 1, true);
    expect(&s, "answer vote epoch 1 leader 1 rejected\n");
    ask_vote(&s, 3, 2, 1, 1, false);
    expect(&s, "persist epoch 2\n"
               "tell epoch 2\n"
               "persist epoch 2 voted 3\n"
               "answer vote epoch 2 granted\n"
               "to 2: fetch epoch 2 at 1-1 hw -1\n");
    end(&s);
}

/* ---- following ---- */

static void a_follower_flushes_before_it_asks_again(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    start(&s);
    ignore(&s);
    ask_begin(&s, 2, 3);
    expect(&s, "persist epoch 3 leader 2\n" /* */
               "tell epoch 3 leader 2\n"
               "answer begin epoch 3 leader 2\n"
               "to 2: fetch epoch 3 at 0-0 hw -1\n");
    respond_records(&s, 2, 3, 9, 2, 4);
    expect(&s, "append at 0\n"
               "committed 4\n" /* */
               "flush to 4\n");
    flush(&s); /* */
    expect(&s, "to 2: fetch epoch 3 at 4-2 hw 4\n");
    struct raft_response p = fetched(2, 3, 2);
    respond(&s, 2, &p);
    expect(&s, "to 2: fetch epoch 3 at 4-2 hw 4\n"); /* it does not go back */
    ask_fetch(&s, 3, 3, 4, 2, 0);
    expect(&s, "answer fetch epoch 3 leader 2 NOT_LEADER_OR_FOLLOWER\n"); /* */
    ask_begin(&s, 2, 2);
    expect(&s, "answer begin epoch 3 leader 2 FENCED_LEADER_EPOCH\n");
    ask_begin(&s, 3, 3);
    expect(&s, "answer begin epoch 3 leader 2 INVALID_REQUEST\n"); /* */
    end(&s);
}

static void divergence_is_truncated(void **state) {
    struct story s;
    struct raft_response p = fetched(2, 3, 1);
    begin(&s, 1, 3, false);
    follow(&s, 1, 2);
    respond_records(&s, 2, 3, -1, 2, 3); /* 1 1 2 2 2 */
    flush(&s);
    ignore(&s);
    p.diverging = (struct raft_end){3, 2};
    respond(&s, 2, &p);
    expect(&s, "truncate to 3\n"); /* the leader's log has fewer records of the epoch */
    assert_int_equal(raft_due_ms(s.host.raft), s.now);
    after(&s, 0);
    expect(&s, "to 2: fetch epoch 3 at 3-2 hw -1\n");
    p.diverging = (struct raft_end){9, 1};
    respond(&s, 2, &p);
    expect(&s, "truncate to 2\n"); /* ours has fewer */
    after(&s, 0);
    expect(&s, "to 2: fetch epoch 3 at 2-1 hw -1\n");
    p.diverging = (struct raft_end){1, 0};
    respond(&s, 2, &p);
    expect(&s, "truncate to 1\n");
    after(&s, 0);
    expect(&s, "to 2: fetch epoch 3 at 1-1 hw -1\n");
    p.diverging = (struct raft_end){-1, -1};
    respond(&s, 2, &p);
    expect(&s, "committed 1\n"
               "to 2: fetch epoch 3 at 1-1 hw 1\n");
    p.diverging = (struct raft_end){0, 0};
    respond(&s, 2, &p); /* */
    assert_int_equal(s.host.end, 1);
    end(&s);
}

static void the_leader_finds_divergence(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    follow(&s, 2, 3); /* three records of epoch 2 */
    after(&s, 3000);  /* the leader is silent */
    respond_vote(&s, 3, 3, true);
    respond_vote(&s, 3, 4, true);
    flush(&s);
    ignore(&s);
    ask_fetch(&s, 2, 4, 3, 2, -1);
    expect(&s, "answer fetch epoch 4 leader 1 hw -1 read 3\n");
    ask_fetch(&s, 2, 4, 4, 3, -1);
    expect(&s, "answer fetch epoch 4 leader 1 hw -1 diverging 3-2\n"); /* no such epoch */
    ask_fetch(&s, 2, 4, 5, 2, -1);
    expect(&s, "answer fetch epoch 4 leader 1 hw -1 diverging 3-2\n"); /* too far */
    ask_fetch(&s, 2, 4, 5, 4, -1);
    expect(&s, "answer fetch epoch 4 leader 1 hw -1 diverging 4-4\n");
    ask_fetch(&s, 2, 3, 3, 2, -1);
    expect(&s, "answer fetch epoch 4 leader 1 FENCED_LEADER_EPOCH\n"); /* */
    ask_fetch(&s, 2, 5, 3, 2, -1);
    expect(&s, "answer fetch epoch 4 leader 1 UNKNOWN_LEADER_EPOCH\n");
    ask_fetch(&s, 2, 4, 3, 5, -1);
    expect(&s, "answer fetch epoch 4 leader 1 INVALID_REQUEST\n");
    end(&s);
}

static void a_silent_leader_is_replaced(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    follow(&s, 2, 1);
    after(&s, 1999);
    ignore(&s);
    after(&s, 1); /* */
    expect(&s, "to 2: vote epoch 3 pre at 1-2\n"
               "to 3: vote epoch 3 pre at 1-2\n");
    respond_vote(&s, 3, 3, false);
    respond(&s, 2, &(struct raft_response){.api = RAFT_VOTE, .epoch = 3, .leader = 2});
    expect(&s, "persist epoch 3 leader 2\n" /* the pre-vote is lost: back to the leader that it knew */
               "tell epoch 3 leader 2\n"
               "to 2: fetch epoch 3 at 1-2 hw -1\n");
    end(&s);
}

/* process.roles no longer has the controller, but the node is not yet removed from the voters. It still
 * counts as one, but does not stand for election, because it could not lead. */
static void a_voter_without_a_controller_does_not_stand(void **state) {
    struct story s;
    begin(&s, 1, 3, true);
    s.host.config.may_vote = false;
    start(&s);
    ask_begin(&s, 2, 3);
    ignore(&s);
    respond_records(&s, 2, 3, -1, 2, 4);
    expect(&s, "append at 0\n"
               "flush to 4\n"); /* */
    flush(&s);
    after(&s, 10000);
    state_is(&s, "follower in epoch 3 of 2\n");
    end(&s);
}

/* ---- snapshots ---- */

static uint64_t no_digest(void *ctx, int64_t end) { return 0; }

/* The node knows who leads, but not the leader's address: an observer with an empty log knows no voters. */
static void a_leader_without_an_address_is_asked_for(void **state) {
    struct story s;
    struct raft_peer bootstrap = {.id = -2, .host = "n2", .port = 9093};
    struct voter v = voter_of(2, true);
    begin(&s, 4, 0, false);
    s.host.config.bootstrap = &bootstrap;
    s.host.config.bootstrap_n = 1;
    start(&s);
    struct raft_response p = fetched(2, 3, 0);
    respond(&s, 2, &p);
    state_is(&s, "unattached in epoch 3 of 2\n");
    ignore(&s);
    after(&s, 50);
    p.leader_at = &v.at;
    respond(&s, 2, &p);
    state_is(&s, "follower in epoch 3 of 2\n");
    end(&s);
}

/* a node of another cluster will not change its mind, and others may know the leader. */
static void another_cluster_is_seldom_asked(void **state) {
    struct story s;
    struct raft_peer bootstrap[] = {{.id = -2, .host = "n2", .port = 9093},
                                    {.id = -3, .host = "n3", .port = 9093}};
    struct raft_response other = {
        .api = RAFT_FETCH, .top_error = KERR_INCONSISTENT_CLUSTER_ID, .epoch = -1, .leader = -1};
    begin(&s, 4, 0, false);
    s.host.config.bootstrap = bootstrap;
    s.host.config.bootstrap_n = 2;
    start(&s);
    int32_t first = s.asked[2] ? 2 : 3, second = 5 - first;
    assert_int_equal(s.asked[second], 0);
    respond(&s, first, &other);
    assert_int_not_equal(s.asked[second], 0); /* at once */
    after(&s, 10);
    respond(&s, second, &other);
    ignore(&s);
    assert_int_equal(raft_due_ms(s.host.raft), 1000 + s.host.config.request_timeout_ms);
    after(&s, s.host.config.request_timeout_ms - 11);
    expect(&s, "");
    after(&s, 1);
    assert_int_not_equal(s.seen.len, 0);
    end(&s);
}

/* while there is no leader there is nothing to fetch, so do not ask too often. */
static void who_knows_no_leader_is_asked_after_a_pause(void **state) {
    struct story s;
    struct raft_peer bootstrap = {.id = -2, .host = "n2", .port = 9093};
    struct raft_response p = fetched(-1, 0, -1);
    begin(&s, 4, 0, false);
    s.host.config.bootstrap = &bootstrap;
    s.host.config.bootstrap_n = 1;
    start(&s);
    ignore(&s);
    p.error = KERR_NOT_LEADER_OR_FOLLOWER;
    respond(&s, 2, &p);
    after(&s, s.host.config.retry_backoff_ms - 1);
    expect(&s, "");
    after(&s, 1);
    expect(&s, "to -2: fetch epoch 0 at 0-0 hw -1\n");
    end(&s);
}

/* The voter's disk was replaced, so it refuses to vote, however often it is asked. */
static void a_voter_in_another_directory_is_asked_after_a_pause(void **state) {
    struct story s;
    begin(&s, 1, 3, true);
    start(&s);
    after(&s, 2000);
    ignore(&s);
    respond(&s, 3, &(struct raft_response){.api = RAFT_VOTE, .leader = -1, .error = KERR_INVALID_VOTER_KEY});
    after(&s, s.host.config.retry_backoff_ms - 1);
    expect(&s, "");
    after(&s, 1);
    expect(&s, "to 3: vote epoch 0 pre at 0-0\n");
    end(&s);
}

/* The request in flight to this node gets no response. */
static void no_answer(struct story *s, int32_t node) {
    struct raft_response p = {
        .api = RAFT_FETCH, .top_error = KERR_BROKER_NOT_AVAILABLE, .epoch = -1, .leader = -1};
    respond(s, node, &p);
}

/* */
static void a_lost_leader_is_not_waited_for(void **state) {
    struct story s;
    begin(&s, 3, 3, false);
    follow(&s, 1, 2);
    no_answer(&s, 2);
    after(&s, 99); /* 1 is the first voter, this node the second */
    state_is(&s, "follower in epoch 3 of 2\n");
    after(&s, 1);
    state_is(&s, "prospective in epoch 3 of 2\n");
    respond_vote(&s, 1, 3, false); /* it still fetches from 2 */
    respond_vote(&s, 2, 3, false);
    state_is(&s, "follower in epoch 3 of 2\n");
    end(&s);
}

static void an_empty_follower_gets_a_snapshot(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    lead(&s);
    ask_fetch(&s, 2, 1, 1, 1, -1);
    host_append(&s.host, 1, 4, s.now);
    flush(&s);
    ask_fetch(&s, 2, 1, 5, 1, -1);
    host_snapshot(&s.host, no_digest, NULL);
    ignore(&s);
    ask_fetch(&s, 3, 1, 0, 0, -1);
    expect(&s, "answer fetch epoch 1 leader 1 hw 5 snapshot 5-1\n"); /* */
    struct raft_request q = {
        .api = RAFT_FETCH_SNAPSHOT, .epoch = 1, .from = key_of(3), .snapshot = {5, 1}, .position = 0};
    char line[160];
    ask(&s, &q);
    snprintf(line, sizeof line, "answer fetch-snapshot epoch 1 leader 1 snapshot 5-1 read 0 of %zu\n",
             sizeof(struct image));
    expect(&s, line);
    q.position = (int64_t)sizeof(struct image);
    ask(&s, &q);
    expect(&s, "answer fetch-snapshot epoch 1 leader 1 POSITION_OUT_OF_RANGE\n");
    q.snapshot.offset = 4;
    ask(&s, &q);
    expect(&s, "answer fetch-snapshot epoch 1 leader 1 SNAPSHOT_NOT_FOUND\n");
    end(&s);
}

static void a_snapshot_is_fetched_in_pieces(void **state) {
    struct story s;
    struct image im = {.id = {7, 2}};
    const size_t half = sizeof im / 2;
    char lines[256];
    begin(&s, 1, 3, false);
    follow(&s, 1, 2);
    struct raft_response p = fetched(2, 3, 9);
    p.snapshot = im.id;
    respond(&s, 2, &p);
    expect(&s, "to 2: fetch-snapshot epoch 3 7-2 from 0\n");
    struct raft_response piece = {.api = RAFT_FETCH_SNAPSHOT,
                                  .epoch = 3,
                                  .leader = 2,
                                  .snapshot = im.id,
                                  .size = (int64_t)sizeof im,
                                  .bytes = (const uint8_t *)&im,
                                  .len = half};
    respond(&s, 2, &piece);
    snprintf(lines, sizeof lines, "piece of 7-2 at 0, %zu bytes\nto 2: fetch-snapshot epoch 3 7-2 from %zu\n",
             half, half);
    expect(&s, lines);
    piece.position = (int64_t)half;
    piece.bytes += half;
    piece.len = sizeof im - half;
    respond(&s, 2, &piece);
    snprintf(lines, sizeof lines,
             "piece of 7-2 at %zu, %zu bytes\ninstall 7-2\ncommitted 7\nto 2: fetch epoch 3 at 7-2 hw 7\n",
             half, sizeof im - half);
    expect(&s, lines); /* */
    assert_int_equal(s.host.start, 7);
    end(&s);
}

static void a_snapshot_that_is_gone_is_given_up(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    follow(&s, 1, 2);
    struct raft_response p = fetched(2, 3, 9);
    p.snapshot = (struct raft_end){7, 2};
    respond(&s, 2, &p);
    ignore(&s);
    respond(&s, 2,
            &(struct raft_response){
                .api = RAFT_FETCH_SNAPSHOT, .epoch = 3, .leader = 2, .error = KERR_SNAPSHOT_NOT_FOUND});
    expect(&s, "to 2: fetch epoch 3 at 2-1 hw -1\n"); /* */
    end(&s);
}

/* ---- the end of leading ---- */

static void a_leader_that_nobody_follows_resigns(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    lead(&s);
    ask_fetch(&s, 2, 1, 1, 1, -1);
    ask_fetch(&s, 3, 1, 0, 0, -1);
    ask_fetch(&s, 2, 1, 1, 1, 1); /* waits */
    after(&s, 400);
    ignore(&s);
    after(&s, 2600); /* 1.5 fetch times after the last that made a majority */
    expect(&s, "answer fetch epoch 1 leader 1 NOT_LEADER_OR_FOLLOWER\n"
               "tell epoch 1\n"
               "to 2: end epoch 1 then 2,3\n" /* the one with the longer log first */
               "to 3: end epoch 1 then 2,3\n");
    assert_false(raft_can_append(s.host.raft));
    respond(&s, 2, &(struct raft_response){.api = RAFT_END_EPOCH, .epoch = 1, .leader = 1});
    expect(&s, "");
    after(&s, 2000); /* */
    assert_int_equal(raft_election(s.host.raft)->epoch, 2);
    assert_int_equal(raft_election(s.host.raft)->leader, -1);
    end(&s);
}

static void successors_stand_in_turn(void **state) {
    struct story s;
    struct raft_key ranks[] = {key_of(3), key_of(1), key_of(4)};
    begin(&s, 1, 3, false);
    follow(&s, 2, 1);
    struct raft_request q = {
        .api = RAFT_END_EPOCH, .epoch = 3, .from = key_of(2), .ranks = ranks, .ranks_n = 3};
    ask(&s, &q);
    expect(&s, "answer end epoch 3 leader 2\n");
    after(&s, 249); /* 1000 >> 2 */
    state_is(&s, "follower in epoch 3 of 2\n");
    after(&s, 1);
    state_is(&s, "prospective in epoch 3 of 2\n");
    end(&s);
    begin(&s, 1, 3, false);
    follow(&s, 2, 1);
    ranks[0] = key_of(1);
    ask(&s, &q);
    expect(&s, "answer end epoch 3 leader 2\n" /* the first: at once */
               "to 2: vote epoch 3 pre at 1-2\n"
               "to 3: vote epoch 3 pre at 1-2\n");
    end(&s);
}

static void who_led_starts_as_resigned(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    lead(&s);
    host_crash(&s.host, s.host.end, false);
    start(&s);
    expect(&s, "to 2: end epoch 1\n"
               "to 3: end epoch 1\n");
    state_is(&s, "resigned in epoch 1 of 1\n"); /* */
    ask_vote(&s, 3, 1, 9, 0, false);
    expect(&s, "answer vote epoch 1 leader 1 rejected\n");
    end(&s);
}

static void a_clean_stop_waits_for_a_successor(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    lead(&s);
    host_step(&s.host, &(struct raft_event){.kind = RAFT_ON_STOP, .end = s.now + 5000}, s.now);
    expect(&s, ""); /* */
    ask_fetch(&s, 3, 1, 1, 1, -1);
    expect(&s, "committed 1\n"
               "answer fetch epoch 1 leader 1 hw 1\n"
               "tell epoch 1\n"
               "to 3: end epoch 1 then 3,2\n"
               "to 2: end epoch 1 then 3,2\n");
    assert_false(raft_stopped(s.host.raft));
    ask_begin(&s, 2, 2);
    assert_true(raft_stopped(s.host.raft));
    end(&s);
}

/* The process may run on for a while, but the core has nothing to do any more. */
static void who_has_stopped_waits_for_nothing(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    follow(&s, 2, 1);
    host_step(&s.host, &(struct raft_event){.kind = RAFT_ON_STOP, .end = s.now}, s.now);
    assert_true(raft_stopped(s.host.raft));
    assert_int_equal(raft_due_ms(s.host.raft), INT64_MAX);
    end(&s);
}

/* ---- voters ---- */

static void respond_versions(struct story *s, int32_t from) {
    respond(s, from,
            &(struct raft_response){
                .api = RAFT_API_VERSIONS, .epoch = -1, .leader = -1, .min_version = 0, .max_version = 1});
}

static void ask_change(struct story *s, enum raft_api api, int32_t id) {
    struct voter v = voter_of(id, true);
    ask(s, &(struct raft_request){
               .api = api, .epoch = -1, .from = key_of(id), .at = &v.at, .ack_when_committed = true});
}

/* Makes the node lead as the only voter, with kraft.version 1. */
static void lead_alone(struct story *s) {
    begin(s, 1, 1, true);
    start(s);
    expect(s, "persist epoch 1 voted 1\n"
              "tell epoch 1 voted 1\n"
              "persist epoch 1 leader 1\n"
              "tell epoch 1 leader 1\n"
              "write at 0 epoch 1: leader-change version voters 1\n" /* */
              "flush to 3\n");
    flush(s);
    expect(s, "committed 3\n");
}

static void a_voter_is_added(void **state) {
    struct story s;
    lead_alone(&s);
    ask_change(&s, RAFT_ADD_VOTER, 2);
    expect(&s, "to 2: api-versions\n");
    respond_versions(&s, 2);
    expect(
        &s,
        "answer add-voter epoch 1 leader 1 REQUEST_TIMED_OUT (The new voter is lagging behind)\n"); /* */
    ask_fetch(&s, 2, 1, 3, 1, 3); /* waits */
    ask_change(&s, RAFT_ADD_VOTER, 2);
    expect(&s, "to 2: api-versions\n");
    ask_change(&s, RAFT_ADD_VOTER, 3);
    expect(&s,
           "answer add-voter epoch 1 leader 1 REQUEST_TIMED_OUT (The leader is still handling the previous "
           "change of voters)\n"); /* */
    respond_versions(&s, 2);
    expect(&s, "write at 3 epoch 1: voters 1,2\n"
               "answer fetch epoch 1 leader 1 hw 3 read 3\n"
               "flush to 4\n");
    flush(&s);
    expect(&s, ""); /* two voters now */
    ask_fetch(&s, 2, 1, 4, 1, 3);
    expect(&s, "committed 4\n"
               "answer add-voter epoch 1 leader 1\n" /* */
               "answer fetch epoch 1 leader 1 hw 4\n");
    ask_change(&s, RAFT_ADD_VOTER, 2);
    expect(&s,
           "answer add-voter epoch 1 leader 1 DUPLICATE_VOTER (The voter id is already part of the set of "
           "voters)\n");
    end(&s);
}

static void a_leader_removes_itself(void **state) {
    struct story s;
    lead_alone(&s);
    ask_change(&s, RAFT_REMOVE_VOTER, 1);
    expect(&s,
           "answer remove-voter epoch 1 leader 1 VOTER_NOT_FOUND (Cannot remove this voter from the set of "
           "voters)\n"); /* the last voter */
    ask_fetch(&s, 2, 1, 3, 1, 3);
    ask_change(&s, RAFT_ADD_VOTER, 2);
    respond_versions(&s, 2);
    flush(&s);
    ask_fetch(&s, 2, 1, 4, 1, 3);
    ignore(&s);
    ask_change(&s, RAFT_REMOVE_VOTER, 1);
    expect(&s, "write at 4 epoch 1: voters 2\n"
               "flush to 5\n");
    flush(&s);
    expect(&s, "");
    ask_fetch(&s, 2, 1, 5, 1, 4); /* */
    expect(&s, "committed 5\n"
               "answer remove-voter epoch 1 leader 1\n"
               "answer fetch epoch 1 leader 1 hw 5\n"
               "tell epoch 1\n"
               "to 2: end epoch 1 then 2\n");
    end(&s);
}

static void a_removed_leader_that_nobody_knows_of_stands_again(void **state) {
    struct story s;
    lead_alone(&s);
    ask_fetch(&s, 2, 1, 3, 1, 3);
    ask_change(&s, RAFT_ADD_VOTER, 2);
    respond_versions(&s, 2);
    flush(&s);
    ask_fetch(&s, 2, 1, 4, 1, 3);
    ask_change(&s, RAFT_REMOVE_VOTER, 1);
    flush(&s);
    host_crash(&s.host, 5, false); /* no other node has fetched the record */
    start(&s);
    state_is(&s, "resigned in epoch 1 of 1\n");
    ignore(&s);
    after(&s, 2000);
    expect(&s, "persist epoch 2\n"
               "tell epoch 2\n"
               "to 2: vote epoch 2 pre at 5-1\n"); /* */
    respond_vote(&s, 2, 2, true);
    ignore(&s);
    respond_vote(&s, 2, 3, true);
    expect(&s, "persist epoch 3 leader 1\n"
               "tell epoch 3 leader 1\n"
               "write at 5 epoch 3: leader-change\n"
               "flush to 6\n"
               "to 2: begin epoch 3\n");
    flush(&s);
    ignore(&s);
    ask_fetch(&s, 2, 3, 6, 3, -1);
    expect(&s, "committed 6\n" /* by 2 alone; then this node leaves */
               "answer fetch epoch 3 leader 1 hw 6\n"
               "tell epoch 3\n"
               "to 2: end epoch 3 then 2\n");
    end(&s);
}

static void kraft_version_is_raised(void **state) {
    struct story s;
    const char *why;
    begin(&s, 1, 2, false);
    lead(&s);
    ask_fetch(&s, 2, 1, 1, 1, -1);
    ignore(&s);
    assert_int_equal(raft_can_upgrade(s.host.raft, 1, &why), KERR_INVALID_UPDATE_VERSION); /* */
    struct voter v = voter_of(2, true);
    ask(&s, &(struct raft_request){
                .api = RAFT_UPDATE_VOTER, .epoch = 1, .from = key_of(2), .at = &v.at, .max_version = 1});
    expect(&s, "answer update-voter epoch 1 leader 1\n"); /* */
    assert_int_equal(raft_can_upgrade(s.host.raft, 1, &why), 0);
    host_step(&s.host, &(struct raft_event){.kind = RAFT_ON_UPGRADE, .version = 1}, s.now);
    expect(&s, "write at 1 epoch 1: version voters 1,2\n"
               "flush to 3\n");
    assert_int_equal(voter_history_version(voter_history(s.host.raft)), 1);
    end(&s);
}

static void a_follower_tells_its_leader_where_it_is(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    follow(&s, 2, 1);
    struct raft_response p = fetched(2, 3, -1);
    for (int i = 0; i < 3; i++) {
        s.now += 990;
        ignore(&s);
        respond(&s, 2, &p);
    }
    expect(&s, "to 2: update-voter epoch 3\n"); /* kraft.version 0 */
    respond(&s, 2, &(struct raft_response){.api = RAFT_UPDATE_VOTER, .epoch = 3, .leader = 2});
    expect(&s, "to 2: fetch epoch 3 at 1-2 hw -1\n");
    end(&s);
}

static void an_observer_joins(void **state) {
    struct story s;
    begin(&s, 4, 3, true);
    s.host.config.auto_join = true;
    start(&s);
    ask_begin(&s, 2, 3);
    struct raft_response p = fetched(2, 3, -1);
    for (int i = 0; i < 3; i++) {
        s.now += 990;
        ignore(&s);
        respond(&s, 2, &p);
    }
    expect(&s, "to 2: add-voter epoch 3 4\n"); /* */
    after(&s, 100000);
    state_is(&s, "follower in epoch 3 of 2\n"); /* observers do not stand */
    end(&s);
}

static void describe_names_voters_then_observers(void **state) {
    struct story s;
    struct raft_replica r[8];
    begin(&s, 1, 3, false);
    lead(&s);
    ask_fetch(&s, 2, 1, 1, 1, -1);
    ask_fetch(&s, 9, 1, 0, 0, -1);
    s.now += 10;
    assert_int_equal(raft_describe(s.host.raft, s.now, r, 8), 4);
    assert_true(r[0].voter && r[1].voter && r[2].voter && !r[3].voter);
    assert_int_equal(r[1].key.id, 2);
    assert_int_equal(r[1].end, 1);
    assert_int_equal(r[1].fetched_ms_ago, 10);
    assert_int_equal(r[1].caught_up_ms_ago, 10);
    assert_int_equal(r[2].end, -1);
    assert_int_equal(r[3].key.id, 9);
    assert_int_equal(r[3].caught_up_ms_ago, -1);
    assert_int_equal(raft_describe(s.host.raft, s.now + 300000, r, 8), 3); /* */
    end(&s);
}

/* ---- overload ---- */

/* The leader appends a record, and node 2 fetches it. */
static void commit_one(struct story *s) {
    assert_true(host_append(&s->host, 1, 1, s->now));
    flush(s);
    ask_fetch(s, 2, 1, s->host.end, 1, -1);
}

/* How many fetches were answered since the last call. */
static int answers(struct story *s) {
    int n = 0;
    for (const char *at = strbuf_str(&s->seen); (at = strstr(at, "answer fetch")); at++) n++;
    ignore(s);
    return n;
}

static void observe(struct story *s, int observers) {
    for (int i = 0; i < observers; i++) ask_fetch(s, 100 + i, 1, s->host.end, 1, s->host.end);
}

/* Takes the steps that are due now, and returns the number of their answers. */
static int answers_now(struct story *s) {
    while (raft_due_ms(s->host.raft) <= s->now) after(s, 0);
    return answers(s);
}

/* */
static void an_observer_is_answered_at_the_commit(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    lead(&s);
    ask_fetch(&s, 2, 1, 1, 1, -1);
    observe(&s, 1);
    ignore(&s);

    assert_true(host_append(&s.host, 1, 2, s.now));
    flush(&s);
    expect(&s, "flush to 3\n");
    ask_fetch(&s, 2, 1, 3, 1, 1);
    expect(&s, "committed 3\n"
               "answer fetch epoch 1 leader 1 hw 3\n" /* the voter first */
               "answer fetch epoch 1 leader 1 hw 3 read 1\n");

    observe(&s, 1);
    after(&s, 499);
    assert_int_equal(answers(&s), 0);
    after(&s, 1);
    assert_int_equal(answers(&s), 1);
    end(&s);
}

/* */
static void thousands_of_observers_are_answered_in_turns(void **state) {
    enum { OBSERVERS = 2000, GAP_MS = 250 };
    struct story s;
    begin(&s, 1, 3, false);
    lead(&s);
    ask_fetch(&s, 2, 1, 1, 1, -1);
    s.now += 1000;

    /* After a quiet time the first commits are announced at once, but no step answers many. */
    for (int i = 0; i < 4; i++) {
        ignore(&s);
        observe(&s, OBSERVERS);
        assert_int_equal(answers(&s), 0);
        commit_one(&s);
        int first = answers(&s) - 1; /* without the voter's */
        assert_in_range(first, 1, 16);
        assert_int_equal(first + answers_now(&s), OBSERVERS);
    }
    assert_int_equal(raft_observers_n(s.host.raft), OBSERVERS);

    /* Those that follow closely share one answer. */
    observe(&s, OBSERVERS);
    for (int i = 0; i < 50; i++) commit_one(&s);
    assert_int_equal(answers_now(&s), 50);
    s.now += GAP_MS;
    assert_int_equal(answers_now(&s), OBSERVERS);

    /* No fetch is forgotten when the leadership ends, whether it was about to be answered or not. */
    observe(&s, OBSERVERS);
    s.now += GAP_MS;
    commit_one(&s);
    ask_begin(&s, 2, 2);
    assert_int_equal(answers(&s), OBSERVERS + 1);
    end(&s);
}

static void stall(struct story *s, int64_t ms) {
    s->now += ms;
    host_step(&s->host, &(struct raft_event){.kind = RAFT_ON_TICK, .stalled_ms = ms}, s->now);
}

/* */
static void a_stall_does_not_count_against_peers(void **state) {
    struct story s;
    begin(&s, 1, 3, false);
    follow(&s, 2, 1);
    stall(&s, 10000);
    after(&s, 1999);
    expect(&s, "");
    after(&s, 1);
    assert_int_equal(raft_state(s.host.raft), RAFT_PROSPECTIVE);
    end(&s);

    begin(&s, 1, 3, false);
    lead(&s);
    stall(&s, 10000);
    after(&s, 2999);
    assert_int_equal(raft_state(s.host.raft), RAFT_LEADER);
    after(&s, 1);
    assert_int_equal(raft_state(s.host.raft), RAFT_RESIGNED);
    end(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_only_voter_leads_at_once),
        cmocka_unit_test(three_voters_elect),
        cmocka_unit_test(a_candidate_that_loses_asks_again_without_an_epoch),
        cmocka_unit_test(a_voter_without_pre_votes_is_asked_for_its_vote),
        cmocka_unit_test(a_vote_is_given_once_an_epoch),
        cmocka_unit_test(votes_that_are_refused),
        cmocka_unit_test(there_is_no_epoch_above_the_last),
        cmocka_unit_test(a_leader_refuses_pre_votes),
        cmocka_unit_test(a_follower_flushes_before_it_asks_again),
        cmocka_unit_test(divergence_is_truncated),
        cmocka_unit_test(the_leader_finds_divergence),
        cmocka_unit_test(a_silent_leader_is_replaced),
        cmocka_unit_test(a_voter_without_a_controller_does_not_stand),
        cmocka_unit_test(a_leader_without_an_address_is_asked_for),
        cmocka_unit_test(another_cluster_is_seldom_asked),
        cmocka_unit_test(who_knows_no_leader_is_asked_after_a_pause),
        cmocka_unit_test(a_voter_in_another_directory_is_asked_after_a_pause),
        cmocka_unit_test(a_lost_leader_is_not_waited_for),
        cmocka_unit_test(an_empty_follower_gets_a_snapshot),
        cmocka_unit_test(a_snapshot_is_fetched_in_pieces),
        cmocka_unit_test(a_snapshot_that_is_gone_is_given_up),
        cmocka_unit_test(a_leader_that_nobody_follows_resigns),
        cmocka_unit_test(successors_stand_in_turn),
        cmocka_unit_test(who_led_starts_as_resigned),
        cmocka_unit_test(a_clean_stop_waits_for_a_successor),
        cmocka_unit_test(who_has_stopped_waits_for_nothing),
        cmocka_unit_test(a_voter_is_added),
        cmocka_unit_test(a_leader_removes_itself),
        cmocka_unit_test(a_removed_leader_that_nobody_knows_of_stands_again),
        cmocka_unit_test(kraft_version_is_raised),
        cmocka_unit_test(a_follower_tells_its_leader_where_it_is),
        cmocka_unit_test(an_observer_joins),
        cmocka_unit_test(describe_names_voters_then_observers),
        cmocka_unit_test(an_observer_is_answered_at_the_commit),
        cmocka_unit_test(thousands_of_observers_are_answered_in_turns),
        cmocka_unit_test(a_stall_does_not_count_against_peers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
