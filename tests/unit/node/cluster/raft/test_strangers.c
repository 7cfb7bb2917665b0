/* Random requests and responses must never break a node: the core checks its invariants at both ends of each
 * step (raft_check). The messages are almost plausible, so that they pass the first checks. Epochs are the
 * node's own or next to it, offsets are from its log, and ids and directories belong to voters, other nodes,
 * or the node itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "../../../../sim/raft/host.h"
#include "kafka/wire/kerr.h"
#include "base/random.h"

#include <stdlib.h>

enum { LIVES = 1500, EVENTS = 1000, SENT = 4, RECORDS = 4 };

struct life {
    struct random random;
    struct host host;
    struct voters voters;
    struct raft_action sent[SENT]; /* the last requests to others */
    uint64_t sent_n, asked_n;
    int64_t now_ms;
};

static int32_t between(struct life *l, int32_t a, int32_t b) {
    return a + (int32_t)random_below(&l->random, (uint64_t)(b - a + 1));
}
static bool one_in(struct life *l, int32_t n) { return between(l, 1, n) == 1; }

static void sees(void *ctx, struct host *h, const struct raft_action *a) {
    struct life *l = ctx;
    if (a->kind == RAFT_DO_SEND) l->sent[l->sent_n++ % SENT] = *a;
}

/* ---- what could be true ---- */

static struct voter voter_of(int32_t id, bool dynamic) {
    struct voter v = {.id = id, .max_version = dynamic};
    if (dynamic) v.directory.b[15] = (uint8_t)id;
    voter_endpoints_add(&v.at, "C", "host", 9093);
    return v;
}

static struct raft_key some_key(struct life *l) {
    int32_t id = between(l, -1, 4);
    struct raft_key key = {id, {{[15] = (uint8_t)(one_in(l, 5) ? 9 : id)}}};
    return key;
}

static int32_t some_epoch(struct life *l) {
    int32_t now = raft_election(l->host.raft)->epoch;
    return one_in(l, 10) ? now + between(l, -2, 2) : now;
}

static struct raft_end some_end(struct life *l) {
    const struct host *h = &l->host;
    struct raft_log log = host_view(&l->host);
    struct raft_end end = {h->end, log.last_epoch(log.ctx)};
    if (one_in(l, 4)) end.offset = (one_in(l, 2) ? h->start : h->end) + between(l, -2, 2);
    if (one_in(l, 5)) end.epoch = between(l, -1, raft_election(h->raft)->epoch);
    return h->images_n > 0 && one_in(l, 4) ? h->images[0].id : end;
}

/* ---- what happens ---- */

static void ask(struct life *l) {
    struct raft_key from = some_key(l), ranks[2] = {some_key(l), some_key(l)};
    struct voter_endpoints at = voter_of(3, true).at;
    struct raft_request q = {.api = (enum raft_api)between(l, RAFT_VOTE, RAFT_REMOVE_VOTER),
                             .epoch = some_epoch(l),
                             .from = from,
                             .to = one_in(l, 2) ? some_key(l) : voter_key(&l->host.config.self),
                             .last = some_end(l),
                             .pre_vote = one_in(l, 2),
                             .high_watermark = some_end(l).offset,
                             .max_wait_ms = between(l, -1, 500),
                             .max_bytes = between(l, -1, 1000),
                             .snapshot = some_end(l),
                             .position = between(l, -1, 500),
                             .ack_when_committed = one_in(l, 2),
                             .ranks = ranks,
                             .ranks_n = between(l, 0, 2),
                             .at = one_in(l, 5) ? NULL : &at,
                             .max_version = (int16_t)between(l, 0, 1)};
    host_step(&l->host, &(struct raft_event){.kind = RAFT_ON_REQUEST, .ticket = ++l->asked_n, .request = &q},
              l->now_ms);
}

static void answer(struct life *l) {
    static const int16_t errors[] = {KERR_FENCED_LEADER_EPOCH,  KERR_NOT_LEADER_OR_FOLLOWER,
                                     KERR_BROKER_NOT_AVAILABLE, KERR_INVALID_REQUEST,
                                     KERR_SNAPSHOT_NOT_FOUND,   KERR_REQUEST_TIMED_OUT,
                                     KERR_UNSUPPORTED_VERSION,  KERR_INVALID_VOTER_KEY};
    if (l->sent_n == 0) return;
    const struct raft_action *to = &l->sent[random_below(&l->random, l->sent_n < SENT ? l->sent_n : SENT)];
    struct voter_endpoints at = voter_of(3, true).at;
    struct record records[RECORDS] = {0};
    struct raft_log log = host_view(&l->host);
    struct raft_response p = {.api = to->request.api,
                              .epoch = some_epoch(l),
                              .leader =
                                  one_in(l, 4) ? between(l, -1, 4) : raft_election(l->host.raft)->leader,
                              .leader_at = one_in(l, 2) ? &at : NULL,
                              .granted = !one_in(l, 4),
                              .high_watermark = some_end(l).offset,
                              .diverging = {-1, -1},
                              .snapshot = {-1, -1},
                              .size = INT32_MAX, /* never complete */
                              .max_version = 1};
    int16_t error = one_in(l, 6) ? errors[random_below(&l->random, sizeof errors / sizeof *errors)] : 0;
    *(one_in(l, 2) ? &p.top_error : &p.error) = error;
    if (one_in(l, 5)) p.diverging = some_end(l);
    if (one_in(l, 5)) p.snapshot = some_end(l);
    for (int32_t i = 0; i < RECORDS; i++)
        records[i] = (struct record){.epoch = log.last_epoch(log.ctx), .control = -1, .first = true};
    if (p.api == RAFT_FETCH && one_in(l, 2)) {
        p.bytes = (const uint8_t *)records;
        p.len = sizeof records;
    }
    host_step(&l->host, &(struct raft_event){.kind = RAFT_ON_RESPONSE, .ticket = to->ticket, .response = &p},
              l->now_ms);
}

static uint64_t no_digest(void *ctx, int64_t end) { return 0; }

static void happen(struct life *l) {
    const char *why;
    struct raft *r = l->host.raft;
    switch (between(l, 0, 19)) {
    case 0: l->now_ms += 2000; /* fall through */
    case 1:
        l->now_ms += between(l, 0, 50);
        host_step(&l->host, &(struct raft_event){.kind = RAFT_ON_TICK}, l->now_ms);
        break;
    case 2: host_flush(&l->host, l->now_ms); break;
    case 3: host_append(&l->host, 1, 2, l->now_ms); break;
    case 4: host_snapshot(&l->host, no_digest, NULL); break;
    case 5:
        if (raft_can_append(r) && !raft_can_upgrade(r, 1, &why))
            host_step(&l->host, &(struct raft_event){.kind = RAFT_ON_UPGRADE, .version = 1}, l->now_ms);
        break;
    case 6:
    case 7:
    case 8:
    case 9:
    case 10: answer(l); break;
    default: ask(l);
    }
}

static void live(uint64_t seed) {
    struct life *l = calloc(1, sizeof *l);
    struct host_hooks hooks = {.ctx = l, .sees = sees};
    struct raft_config c;
    assert_non_null(l);
    random_seed(&l->random, seed);
    raft_config_init(&c);
    bool dynamic = one_in(l, 2);
    for (int32_t id = between(l, 1, 2); id <= 3; id++) l->voters.v[l->voters.n++] = voter_of(id, dynamic);
    if (one_in(l, 4)) l->voters.n = 1;
    c.self = voter_of(one_in(l, 4) ? 2 : 1, true);
    c.listener = "C";
    c.may_vote = true;
    c.auto_join = one_in(l, 2);
    c.seed = seed;
    if (!dynamic) c.voters = &l->voters;
    host_init(&l->host, &c, &hooks, dynamic ? &l->voters : NULL);
    host_start(&l->host, l->now_ms);
    for (int32_t i = 0; i < EVENTS; i++) happen(l);
    host_free(&l->host);
    free(l);
}

static void a_node_bears_whatever_it_is_told(void **state) {
    for (uint64_t seed = 1; seed <= LIVES; seed++) live(seed);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_node_bears_whatever_it_is_told)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
