#include "txn_world.h"

#include <stdlib.h>
#include <string.h>

#include "api/describe_transactions.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"

enum { CALM_MS = 90000, CALL_MS = 2500, HOUR_MS = 3600000 };

const char *const txn_names[TXN_NAMES] = {"x", "y", "z"};

static int64_t take_id(void *arg) {
    struct txn_world *w = arg;
    return w->next_id < PRODUCER_IDS ? w->next_id++ : -1;
}

static int16_t version(void *arg) { return ((struct txn_world *)arg)->version; }

static void send_markers(void *arg, const struct txn_markers *m) {
    struct txn_world *w = arg;
    if (sim_host_leads(&w->host)) txn_send_all_markers(w, m);
}

struct txn_world *txn_world_create(uint64_t seed) {
    struct txn_world *w = xcalloc(1, sizeof *w);
    sim_begin(&w->sim, seed);
    w->config = (struct txn_config){
        .transaction_max_timeout_ms = HOUR_MS,
        .transaction_abort_timed_out_transaction_cleanup_interval_ms = 1000,
        .transactional_id_expiration_ms = 100 * HOUR_MS,
        .transaction_remove_expired_transaction_cleanup_interval_ms = HOUR_MS,
    };
    w->env = (struct txn_env){w, take_id, version, send_markers};
    w->version = seed % 4 ? 2 : (int16_t)(seed / 4 % 2);
    w->check.sim = &w->sim;
    w->sim.faults = (struct sim_faults){.delay_ms = 20, .commit_ms = 10};
    for (int p = 0; p < TXN_PARTS; p++)
        for (int i = 0; i < PRODUCER_IDS; i++) w->parts[p].seen[i].epoch = -1;
    sim_host_begin(&w->host, &w->sim, &coord_txn_kind, &w->config, &w->env, true);
    for (int i = 0; i < PRODUCERS; i++) producer_begin(&w->producers[i], w, i);
    return w;
}

static void add_faults(struct txn_world *w) {
    struct sim *s = &w->sim;
    s->faults = (struct sim_faults){
        .lose_request = (int)sim_below(s, 40),
        .lose_answer = (int)sim_below(s, 40),
        .repeat = (int)sim_below(s, 80),
        .late = (int)sim_below(s, 60),
        .delay_ms = 10 + (int32_t)sim_below(s, 150),
        .late_ms = 8000,
        .append_fails = (int)sim_below(s, 60),
        .slow_commit = (int)sim_below(s, 40),
        .commit_ms = 5 + (int32_t)sim_below(s, 60),
        .slow_commit_ms = 7000,
        .crash_every_ms = 3000 + (int32_t)sim_below(s, 20000),
        .resign = true,
        .compact = true,
        .down_ms = (int32_t)sim_below(s, 3000),
    };
    sim_host_faults(&w->host);
}

/* ---- the end ---- */

static void on_described(void *owner, struct sim_call *c, const void *response) {
    struct txn_world *w = owner;
    const struct describe_transactions_response_transaction_state *r = response;
    if (r && r->error_code == KERR_TRANSACTIONAL_ID_NOT_FOUND) return;
    bool idle = r && !r->error_code &&
                (kstr_is(r->transaction_state, "Empty") || kstr_is(r->transaction_state, "CompleteCommit") ||
                 kstr_is(r->transaction_state, "CompleteAbort"));
    if (!idle)
        sim_violation(&w->sim, "hanging-transaction", "at the coordinator it is %.*s",
                      r ? (int)r->transaction_state.len : 0, r ? r->transaction_state.s : "");
}

static void describe(struct txn_world *w, int name) {
    struct sim_call *c = sim_call_begin(&w->host, TXN_API_DESCRIBE, 0, w, on_described);
    struct kstr *id = arena_alloc(&c->arena, sizeof *id);
    *id = kstr_of(txn_names[name]);
    sim_call_send(c, id, CALL_MS);
    sim_run_until(&w->sim, w->sim.now + CALL_MS);
}

struct txn_world *txn_world_play(struct txn_world *w, int32_t ms, bool faults) {
    if (faults) add_faults(w);
    sim_run_until(&w->sim, w->sim.now + ms);
    sim_note(&w->sim, "---- calm");
    w->calm = true;
    w->sim.faults = (struct sim_faults){.delay_ms = 20, .commit_ms = 10};
    sim_cancel(&w->sim, &w->host.fault);
    sim_run_until(&w->sim, w->sim.now + CALM_MS);
    for (int i = 0; i < TXN_NAMES && !w->sim.rule; i++) describe(w, i);
    if (!w->sim.rule && w->markers)
        sim_violation(&w->sim, "hanging-transaction", "%d markers are still on their way", w->markers);
    if (!w->sim.rule) check_txn_end(&w->check);
    return w;
}

void txn_world_free(struct txn_world *w) {
    w->calm = true;
    sim_host_end(&w->host);
    for (int i = 0; i < PRODUCERS; i++) producer_end(&w->producers[i]);
    sim_drain(&w->sim);
    sim_end(&w->sim);
    free(w);
}
