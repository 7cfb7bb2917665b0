#include "mutants.h"

#include "api/consumer_group_heartbeat.h"
#include "api/streams_group_heartbeat.h"
#include "kafka/wire/kerr.h"
#include "kafka/wire/reader.h"
#include "node/coordinator/group/streams/streams_result.h"
#include "records/group.h"

/* ---- cores ---- */

/* Believes that a member has released everything that it was told to. */
static void step_trusting(void *shard, struct coord_op *op, struct shard_now now, struct shard_result *r) {
    if (op->api == GROUP_API_CONSUMER_HEARTBEAT) {
        struct consumer_group_heartbeat_request *q =
            arena_memdup(op->arena, op->request, sizeof(struct consumer_group_heartbeat_request));
        q->topic_partitions_n = 0;
        op->request = q;
    } else if (op->api == GROUP_API_STREAMS_HEARTBEAT) {
        struct streams_group_heartbeat_request *q =
            arena_memdup(op->arena, op->request, sizeof(struct streams_group_heartbeat_request));
        q->active_tasks_n = q->standby_tasks_n = q->warmup_tasks_n = 0;
        op->request = q;
    }
    coord_group_kind.step(shard, op, now, r);
}

/* Forgets the group's epoch when it loads. */
static int replay_without_epochs(void *shard, int64_t offset, int64_t producer_id, struct kbytes key,
                                 struct kbytes value, struct shard_now now) {
    struct reader r = reader_of(key.p, (size_t)key.len);
    if (read_i16(&r) == GROUP_CONSUMER_GROUP_METADATA && value.len >= 0 && offset % 3 == 0) return 0;
    return coord_group_kind.replay(shard, offset, producer_id, key, value, now);
}

/* Answers that an offset is committed, but writes nothing. */
static void step_lazy(void *shard, struct coord_op *op, struct shard_now now, struct shard_result *r) {
    coord_group_kind.step(shard, op, now, r);
    if (op->api == GROUP_API_OFFSET_COMMIT && !r->after && now.mono % 5 == 0) r->records_n = 0;
}

/* Has no timers, so a member that is gone stays in the group. */
static int64_t no_deadline(const void *shard) { return INT64_MAX; }

static struct coord_kind mutated;

static void plant_kind(struct group_world *w, struct coord_kind kind) {
    mutated = kind;
    w->host.config.kind = &mutated;
}

static void plant_trusting(struct group_world *w) {
    struct coord_kind k = coord_group_kind;
    k.step = step_trusting;
    plant_kind(w, k);
}

static void plant_epochs(struct group_world *w) {
    struct coord_kind k = coord_group_kind;
    k.replay = replay_without_epochs;
    plant_kind(w, k);
}

static void plant_lazy(struct group_world *w) {
    struct coord_kind k = coord_group_kind;
    k.step = step_lazy;
    plant_kind(w, k);
}

static void plant_timeless(struct group_world *w) {
    struct coord_kind k = coord_group_kind;
    k.deadline = no_deadline;
    plant_kind(w, k);
}

/* ---- logs, runtimes, clients ---- */

static void plant_forgetful(struct group_world *w) { w->host.log.forgets_committed = true; }
static void plant_hasty(struct group_world *w) { w->host.hasty = true; }
static void plant_selfish(struct group_world *w) { w->selfish = true; }

const struct group_mutant group_mutants[] = {
    {"a partition is handed on before it is given up", "given-before-given-up", PLAY_CONSUMER,
     plant_trusting},
    {"a task is handed on before it is given up", "given-before-given-up", PLAY_STREAMS, plant_trusting},
    {"a member says that it has given up what it has not", "given-before-given-up", PLAY_CONSUMER,
     plant_selfish},
    {"a group's epoch is forgotten", "epoch-goes-back", PLAY_CONSUMER, plant_epochs},
    {"a committed offset is not written", "lost-offset", PLAY_CLASSIC, plant_lazy},
    {"what was committed is lost with the leader", "lost-offset", PLAY_CONSUMER, plant_forgetful},
    {"answers do not wait for the commit", "lost-offset", PLAY_CONSUMER, plant_hasty},
    {"answers do not wait for the commit, and an epoch is used again", "one-owner-an-epoch", PLAY_CONSUMER,
     plant_hasty},
    {"sessions never end", "not-stable", PLAY_CONSUMER, plant_timeless},
    {"sessions never end (classic)", "not-stable", PLAY_CLASSIC, plant_timeless},
};
const int group_mutants_n = sizeof group_mutants / sizeof *group_mutants;

/* ---- shares ---- */

/* Remembers nothing of a write except the start of the share partition. */
static void step_careless(void *shard, struct coord_op *op, struct shard_now now, struct shard_result *r) {
    if (op->api == SHARE_STATE_WRITE) {
        struct share_state_request *q =
            arena_memdup(op->arena, op->request, sizeof(struct share_state_request));
        q->batches_n = 0;
        op->request = q;
    }
    coord_share_kind.step(shard, op, now, r);
}

/* Treats offsets as done that were never given to a member. */
static void step_skipping(void *shard, struct coord_op *op, struct shard_now now, struct shard_result *r) {
    if (op->api == SHARE_STATE_WRITE) {
        struct share_state_request *q =
            arena_memdup(op->arena, op->request, sizeof(struct share_state_request));
        q->start_offset += 7;
        op->request = q;
    }
    coord_share_kind.step(shard, op, now, r);
}

static void plant_share_kind(struct share_world *w, void (*step)(void *, struct coord_op *, struct shard_now,
                                                                 struct shard_result *)) {
    mutated = coord_share_kind;
    mutated.step = step;
    w->host.config.kind = &mutated;
}

static void plant_careless(struct share_world *w) { plant_share_kind(w, step_careless); }
static void plant_skipping(struct share_world *w) { plant_share_kind(w, step_skipping); }
static void plant_overtaking(struct share_world *w) { w->overtakes = true; }
static void plant_amnesic(struct share_world *w) { w->amnesic = true; }
static void plant_lax(struct share_world *w) { w->lax = true; }
static void plant_greedy(struct share_world *w) { w->check.limit = 1; }
static void plant_timekeeper(struct share_world *w) { w->slow_clock = true; }

const struct share_mutant share_mutants[] = {
    {"a write that is tried again overtakes a later one", "acknowledged-again", plant_overtaking},
    {"a new leader begins with nothing", "acknowledged-again", plant_amnesic},
    {"an acknowledgement is answered before it is written", "acknowledged-again", plant_lax},
    {"the coordinator forgets what was written", "acknowledged-again", plant_careless},
    {"the start goes beyond what was delivered", "never-delivered", plant_skipping},
    {"more deliveries than the limit", "delivered-too-often", plant_greedy},
    {"locks end before their time", "acquired-twice", plant_timekeeper},
};
const int share_mutants_n = sizeof share_mutants / sizeof *share_mutants;

/* ---- transactions ---- */

/* Answers an EndTxn with success and does nothing. */
static void step_negligent(void *shard, struct coord_op *op, struct shard_now now, struct shard_result *r) {
    struct txn_ended *e = op->api == TXN_API_END && now.mono % 7 == 0
                              ? arena_calloc(op->arena, 1, sizeof(struct txn_ended))
                              : NULL;
    if (!e) {
        coord_txn_kind.step(shard, op, now, r);
        return;
    }
    const struct txn_end *in = op->request;
    *e = (struct txn_ended){.producer_id = in->producer_id, .epoch = in->epoch};
    *r = (struct shard_result){.answer = true, .response = e};
}

static void plant_txn_kind(struct txn_world *w, struct coord_kind kind) {
    mutated = kind;
    w->host.config.kind = &mutated;
}

static void plant_negligent(struct txn_world *w) {
    struct coord_kind k = coord_txn_kind;
    k.step = step_negligent;
    plant_txn_kind(w, k);
}

static void plant_timeless_txn(struct txn_world *w) {
    struct coord_kind k = coord_txn_kind;
    k.deadline = no_deadline;
    plant_txn_kind(w, k);
}

static void plant_hasty_txn(struct txn_world *w) { w->host.hasty = true; }
static void plant_forgetful_txn(struct txn_world *w) { w->host.log.forgets_committed = true; }
static void plant_unverified(struct txn_world *w) { w->unverified = true; }
static void plant_half(struct txn_world *w) { w->half = true; }
static void plant_turncoat(struct txn_world *w) { w->turncoat = true; }

const struct txn_mutant txn_mutants[] = {
    {"an EndTxn is answered and forgotten", "told-otherwise", plant_negligent},
    {"transactions have no time limit", "hanging-transaction", plant_timeless_txn},
    {"answers and markers do not wait for the commit", "told-otherwise", plant_hasty_txn},
    {"what was committed is lost with the coordinator", "told-otherwise", plant_forgetful_txn},
    {"partitions take records without asking", "mixed-transactions", plant_unverified},
    {"a marker is not written to one of the partitions", "hanging-transaction", plant_half},
    {"one partition hears of another outcome", "torn-transaction", plant_turncoat},
};
const int txn_mutants_n = sizeof txn_mutants / sizeof *txn_mutants;
