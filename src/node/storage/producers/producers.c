/* What a log remembers of its producers (producers.h): their last batches, to recognize repetitions; open
 * transactions, for the last stable offset; and transactions whose first batch is being verified. append.c
 * checks a batch here before it is written and applies it afterwards; recovery replays headers through the
 * same code. With the log's lock held. */
#include "node/storage/producers/producers.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/search.h"
#include "kafka/link/state.h"
#include "kafka/record/batch.h"
#include "kafka/record/control.h"
#include "node/storage/epochs.h"

enum { EXPIRE_SLICE = 4096 };
#define FIRST_CHOSEN_ID (INT64_C(1) << 62) /* log_largest_producer_id */

/* ---- transactions, in arrays: there are few at a time ---- */

static void txn_insert(struct txns *list, struct txn t) {
    int32_t i = list->n;
    while (i && list->at[i - 1].first_offset > t.first_offset) i--;
    ASSERT(!i || list->at[i - 1].first_offset < t.first_offset);
    vec_insert(list, i, t);
}

static void txn_begin(struct producers *p, int64_t id, int64_t first_offset) {
    txn_insert(&p->ongoing, (struct txn){first_offset, -1, id});
}

/* The last stable offset once the producer's transaction has ended with the marker at last_offset. */
static int64_t stable_after(const struct producers *p, int64_t id, int64_t last_offset) {
    for (int32_t i = 0; i < p->ongoing.n; i++)
        if (p->ongoing.at[i].producer_id != id) return p->ongoing.at[i].first_offset;
    return last_offset + 1;
}

static void txn_finish(struct producers *p, int64_t first_offset, int64_t last_offset) {
    int32_t i = lower_bound(k, p->ongoing.n, p->ongoing.at[k].first_offset < first_offset);
    ASSERT(i < p->ongoing.n && p->ongoing.at[i].first_offset == first_offset);
    ASSERT(p->ongoing.at[i].last_offset < 0);
    struct txn t = p->ongoing.at[i];
    vec_remove(&p->ongoing, i);
    t.last_offset = last_offset;
    txn_insert(&p->done, t);
}

int64_t producers_first_unstable(const struct producers *p) {
    int64_t a = p->ongoing.n ? p->ongoing.at[0].first_offset : INT64_MAX;
    int64_t b = p->done.n ? p->done.at[0].first_offset : INT64_MAX;
    int64_t first = a < b ? a : b;
    return first == INT64_MAX ? -1 : first;
}

void producers_high_watermark(struct producers *p, int64_t offset) {
    int32_t kept = 0;
    for (int32_t i = 0; i < p->done.n; i++)
        if (p->done.at[i].last_offset >= offset) p->done.at[kept++] = p->done.at[i];
    p->done.n = kept;
}

/* ---- entries ---- */

void producers_init(struct producers *p, int64_t end_offset) {
    *p = (struct producers){
        .end_offset = end_offset, .snapshot_at = end_offset, .extra = -1, .largest_id = -1};
    hashmap_init(&p->map, 0x70726f6475636572);
    hashmap_init(&p->verifications, 0x7665726966696564);
}

void producers_clear(struct producers *p, int64_t end_offset) {
    ASSERT(end_offset >= 0);
    producers_drop_writer(p);
    p->first = p->to_expire = p->to_save = NULL;
    hashmap_free_with_values(&p->map);
    hashmap_free_with_values(&p->verifications);
    hashmap_init(&p->map, 0x70726f6475636572);
    hashmap_init(&p->verifications, 0x7665726966696564);
    p->ongoing.n = p->done.n = 0;
    p->era = 0;
    p->era_start = 0;
    p->end_offset = end_offset;
}

void producers_free(struct producers *p) {
    producers_clear(p, 0);
    hashmap_free(&p->map);
    hashmap_free(&p->verifications);
    vec_free(&p->ongoing);
    vec_free(&p->done);
    if (p->snapshots) free(p->snapshots - p->snapshots_gone);
    *p = (struct producers){.extra = -1};
}

struct producer *producers_find(const struct producers *p, int64_t id) {
    return hashmap_get(&p->map, &id, sizeof id);
}

static void drop(struct producers *p, struct producer *e) {
    ASSERT(producers_find(p, e->id) == e);
    ASSERT((e->before ? e->before->next : p->first) == e && (!e->next || e->next->before == e));
    producers_save_first(p, e);
    if (p->to_expire == e) p->to_expire = e->next;
    if (p->to_save == e) p->to_save = e->next;
    if (e->next) e->next->before = e->before;
    *(e->before ? &e->before->next : &p->first) = e->next;
    hashmap_del(&p->map, &e->id, sizeof e->id);
    free(e);
}

void producers_put(struct producers *p, struct producer *e) {
    ASSERT(e->id >= 0 && e->count <= PRODUCER_BATCHES);
    struct producer *before = producers_find(p, e->id);
    if (before) drop(p, before);
    hashmap_put(&p->map, &e->id, sizeof e->id, e);
    if (e->id > p->largest_id && e->id < FIRST_CHOSEN_ID) p->largest_id = e->id;
    e->saving = p->savings;
    e->next = p->first;
    if (e->next) e->next->before = e;
    p->first = e;
}

static struct producer *add(struct producers *p, int64_t id) {
    struct producer *e = xcalloc(1, sizeof *e);
    *e = (struct producer){.id = id,
                           .last_timestamp = NO_TIMESTAMP,
                           .txn_first_offset = -1,
                           .coordinator_epoch = -1,
                           .leader_epoch = -1,
                           .epoch = NO_PRODUCER_EPOCH};
    producers_put(p, e);
    return e;
}

void producers_expect(struct producers *p, int64_t id, int16_t epoch, int64_t now_ms) {
    struct producer *e = add(p, id);
    e->epoch = epoch;
    e->last_timestamp = now_ms;
}

static struct producer_batch *batch_at(struct producer *e, int i) {
    ASSERT(i >= 0 && i < e->count && e->count <= PRODUCER_BATCHES);
    return &e->ring[(e->first + i) % PRODUCER_BATCHES];
}
static int32_t last_sequence(struct producer *e) {
    return e->count ? batch_at(e, e->count - 1)->last_sequence : NO_SEQUENCE;
}

int32_t producer_batch_sequence(const struct producer_batch *b) {
    return b->last_sequence >= b->offset_delta
               ? b->last_sequence - b->offset_delta
               : (int32_t)(INT32_MAX - (b->offset_delta - b->last_sequence) + 1);
}

static bool follows(int32_t last, int32_t next) {
    return (int64_t)last + 1 == next || (next == 0 && last == INT32_MAX);
}

static void add_batch(struct producer *e, const uint8_t *b) {
    int32_t first = batch_base_sequence(b);
    if (e->epoch != batch_producer_epoch(b)) e->count = e->first = 0;
    if (!e->count || !first || !follows(last_sequence(e), first)) e->since = e->led_since = first;
    if (e->leader_epoch != batch_leader_epoch(b)) e->led_since = first;
    e->epoch = batch_producer_epoch(b);
    e->leader_epoch = batch_leader_epoch(b);
    e->contested = false;
    if (e->count == PRODUCER_BATCHES)
        e->first = (uint8_t)((e->first + 1) % PRODUCER_BATCHES);
    else
        e->count++;

    bool has_log_time = batch_attrs(b) & BATCH_LOG_APPEND_TIME;
    *batch_at(e, e->count - 1) = (struct producer_batch){
        batch_last_offset(b), batch_max_timestamp_v2(b), batch_last_sequence(b), batch_last_offset_delta(b),
        has_log_time ? batch_base_timestamp(b) : NO_TIMESTAMP};
}

static const struct producer_batch *find_duplicate(struct producer *e, const uint8_t *b) {
    if (batch_producer_epoch(b) != e->epoch) return NULL;
    for (int i = 0; i < e->count; i++) {
        const struct producer_batch *seen = batch_at(e, i);
        if (producer_batch_sequence(seen) == batch_base_sequence(b) &&
            seen->last_sequence == batch_last_sequence(b))
            return seen;
    }
    return NULL;
}

/* Is it in the log, before all batches that are remembered, by the leader of before? Requests of one
 * connection are not answered one by one here: several may have been on their way to it, while more than five
 * have come to this one. Not of a transaction that has ended. R-308 */
static bool find_forgotten(struct producer *e, const uint8_t *b, struct producer_batch *seen) {
    if (!e->count || batch_producer_epoch(b) != e->epoch) return false;
    if (batch_is_transactional(b) && e->txn_first_offset < 0) return false;
    const struct producer_batch *oldest = batch_at(e, 0);
    int32_t first = batch_base_sequence(b), last = batch_last_sequence(b);
    if (first < e->since || last < first || last >= e->led_since) return false;
    if (last >= producer_batch_sequence(oldest)) return false;
    *seen = (struct producer_batch){.last_offset = oldest->last_offset - oldest->offset_delta - 1,
                                    .timestamp = NO_TIMESTAMP,
                                    .first_create_time = NO_TIMESTAMP};
    return true;
}

/* No client waits for the answer to a batch of a transaction that has ended. A later batch with its sequence
 * numbers has other records: when librdkafka aborts, it counts batches without an answer as never sent. R-307
 */
static bool is_of_ended_txn(const struct producer *e, const struct producer_batch *seen) {
    return e->txn_first_offset < 0 || seen->last_offset < e->txn_first_offset;
}

/* ---- verification of a transaction's first batch ---- */

static struct verification *verification_of(const struct producers *p, int64_t id) {
    return hashmap_get(&p->verifications, &id, sizeof id);
}

static void end_verification(struct producers *p, int64_t id) {
    free(hashmap_del(&p->verifications, &id, sizeof id));
}

bool producers_verify(struct producers *p, int64_t id, int16_t epoch, int32_t sequence, bool bumps,
                      int64_t now_ms, uint64_t *guard) {
    const struct producer *e = producers_find(p, id);
    *guard = 0;
    if (e && epoch < e->epoch) return false;
    if (producers_in_txn(p, id, epoch)) return true;
    struct verification *v = verification_of(p, id);
    if (!v) {
        v = xcalloc(1, sizeof *v);
        /* Not one that a log which was closed in between has given. */
        p->guards = p->guards ? p->guards + 1 : (uint64_t)now_ms << 20;
        *v = (struct verification){.id = id,
                                   .timestamp = now_ms,
                                   .guard = p->guards,
                                   .lowest_sequence = sequence,
                                   .epoch = epoch,
                                   .bumps = bumps};
        void *before = hashmap_put(&p->verifications, &v->id, sizeof v->id, v);
        ASSERT(!before);
    }
    if (epoch > v->epoch || (epoch == v->epoch && sequence < v->lowest_sequence)) {
        v->epoch = epoch;
        v->lowest_sequence = sequence;
    }
    *guard = v->guard;
    ASSERT(*guard); /* 0 would say that nobody need be asked */
    return true;
}

static enum append_fault check_sequence(const struct producers *p, struct producer *e, const uint8_t *b) {
    const struct verification *v = verification_of(p, batch_producer_id(b));
    int32_t next = batch_base_sequence(b);
    if (v && v->bumps && next != 0 && (!e || !e->count)) return FAULT_OUT_OF_ORDER_SEQUENCE;
    if (v && next > v->lowest_sequence) return FAULT_OUT_OF_ORDER_SEQUENCE;
    if (!e || e->epoch == NO_PRODUCER_EPOCH) return FAULT_NONE;
    bool ok = batch_producer_epoch(b) != e->epoch ? next == 0 : follows(last_sequence(e), next);
    return ok ? FAULT_NONE : FAULT_OUT_OF_ORDER_SEQUENCE;
}

static enum append_fault check_data(const struct producers *p, struct producer *e, const uint8_t *b,
                                    const struct producer_check *how) {
    int64_t id = batch_producer_id(b);
    int16_t epoch = batch_producer_epoch(b);
    bool transactional = batch_is_transactional(b);
    if (how->origin == APPEND_REPLICATION)
        return e && e->txn_first_offset >= 0 && !transactional ? FAULT_TXN_STATE : FAULT_NONE;
    if (e && epoch < e->epoch) return FAULT_PRODUCER_EPOCH;
    if (transactional && how->verify && !producers_in_txn(p, id, epoch)) {
        const struct verification *v = verification_of(p, id);
        if (!v || !how->guard || v->guard != how->guard) return FAULT_TXN_STATE;
    }
    if (how->origin == APPEND_CLIENT) {
        enum append_fault f = check_sequence(p, e, b);
        if (f != FAULT_NONE) return f;
    }
    return e && e->txn_first_offset >= 0 && !transactional ? FAULT_TXN_STATE : FAULT_NONE;
}

static enum append_fault check_marker(const struct producer *e, const uint8_t *b, enum append_origin origin,
                                      int16_t version, const struct producer_change *c) {
    int16_t epoch = batch_producer_epoch(b);
    if (!e || origin == APPEND_REPLICATION) return FAULT_NONE;
    /* From transaction version 2 on each transaction has its own epoch; the same marker may come twice. */
    bool retry = epoch == e->epoch && (e->txn_first_offset < 0 || epoch == INT16_MAX);
    if (version >= 2 ? epoch <= e->epoch && !retry : epoch < e->epoch) return FAULT_PRODUCER_EPOCH;
    return e->coordinator_epoch > c->coordinator_epoch ? FAULT_COORDINATOR_FENCED : FAULT_NONE;
}

enum append_fault producers_check(struct producers *p, const uint8_t *b, size_t n,
                                  const struct producer_check *how, struct producer_change *c) {
    ASSERT(n >= BATCH_HEADER && batch_magic(b) == 2 && batch_producer_id(b) >= 0);
    *c = (struct producer_change){.entry = producers_find(p, batch_producer_id(b))};
    if (batch_is_control(b)) {
        struct control_record r;
        if (batch_count(b) == 0) return FAULT_NONE;
        if (control_read(b, n, &r) || (r.type != CONTROL_ABORT && r.type != CONTROL_COMMIT))
            return FAULT_INVALID_RECORD;
        c->marker = true;
        c->commit = r.type == CONTROL_COMMIT;
        c->bumped = how->transaction_version >= 2;
        c->coordinator_epoch = r.coordinator_epoch;
        c->timestamp = r.timestamp;
        return check_marker(c->entry, b, how->origin, how->transaction_version, c);
    }
    if (how->origin == APPEND_CLIENT && c->entry) {
        const struct producer_batch *seen = find_duplicate(c->entry, b);
        if (seen && batch_is_transactional(b) && is_of_ended_txn(c->entry, seen)) return FAULT_SEQUENCE_USED;
        if (seen) {
            c->duplicate = true;
            c->seen = *seen;
            return FAULT_NONE;
        }
        c->duplicate = c->forgotten = find_forgotten(c->entry, b, &c->seen);
        if (c->duplicate) return FAULT_NONE;

        /* The refused producer's next batch may fit. If it were written, librdkafka would conclude that the
         * refused one is in the log, too. A transaction is aborted anyway. R-409 */
        if (c->entry->contested && batch_producer_epoch(b) == c->entry->epoch && !batch_is_transactional(b))
            return FAULT_SEQUENCE_USED;
    }
    return check_data(p, c->entry, b, how);
}

static void apply_marker(struct producers *p, struct producer *e, const uint8_t *b,
                         const struct producer_change *c, struct txn_end *end) {
    int16_t epoch = batch_producer_epoch(b);
    if (e->txn_first_offset >= 0) {
        int64_t last = batch_base_offset(b);
        *end = (struct txn_end){e->id, e->txn_first_offset, last, stable_after(p, e->id, last),
                                true,  !c->commit};
        txn_finish(p, e->txn_first_offset, last);
    }
    if (e->epoch != epoch) e->count = e->first = 0;
    e->epoch = epoch;
    e->coordinator_epoch = c->coordinator_epoch;
    e->txn_first_offset = -1;
    e->last_timestamp = c->timestamp;
}

/* Does a verification that waits for its coordinator end by this batch? With transaction version 2 the marker
 * of one transaction may come while the next one's first batch is verified: it ends nothing, because a batch
 * that came too late would have the epoch before. */
static bool ends_verification(const struct producers *p, const uint8_t *b, const struct producer_change *c) {
    const struct verification *v = verification_of(p, batch_producer_id(b));
    return v && !(c->marker && c->bumped && v->bumps && batch_producer_epoch(b) <= v->epoch);
}

void producers_apply(struct producers *p, const uint8_t *b, const struct producer_change *c,
                     struct txn_end *end) {
    ASSERT(!c->duplicate);
    *end = (struct txn_end){.happened = false};
    if (batch_is_control(b) && !c->marker) return;
    if (batch_is_transactional(b) && ends_verification(p, b, c)) end_verification(p, batch_producer_id(b));
    struct producer *e = c->entry ? c->entry : add(p, batch_producer_id(b));
    ASSERT(e->id == batch_producer_id(b));
    producers_save_first(p, e);
    p->era = era_of(batch_leader_epoch(b));
    if (c->marker) {
        apply_marker(p, e, b, c, end);
        if (end->happened && end->first_offset < p->era_start) drop(p, e);
        return;
    }
    add_batch(e, b);
    ASSERT(e->count > 0 && last_sequence(e) == batch_last_sequence(b));
    /* A batch whose records were all dead letters has no time, and must not make its producer expire. */
    if (batch_count(b) || batch_max_timestamp_v2(b) >= 0) e->last_timestamp = batch_max_timestamp_v2(b);
    if (batch_is_transactional(b) && e->txn_first_offset < 0) {
        e->txn_first_offset = batch_base_offset(b);
        e->since = batch_base_sequence(b);
        txn_begin(p, e->id, e->txn_first_offset);
    }
}

bool producers_begin_era(struct producers *p, int32_t era, int64_t offset) {
    size_t before = p->map.count;
    for (struct producer *e = p->first, *next; e; e = next) {
        next = e->next;
        if (e->txn_first_offset < 0) drop(p, e);
    }

    p->era = era;
    p->era_start = offset;
    return p->map.count < before;
}

void producers_resume_era(struct producers *p, const struct epochs *epochs) {
    int32_t epoch = epochs_for_offset(epochs, p->end_offset - 1);
    if (epoch < 0) return;

    /* If the list begins within the era, its start is below the log's, and no longer known. */
    int first = 0;
    while (era_of(epochs->at[first].epoch) < era_of(epoch)) first++;
    p->era = era_of(epoch);
    p->era_start = first ? epochs->at[first].offset : 0;
}

/* The era goes back if this replica has entered the next one before it had all records of the last. */
static void follow_era(struct producers *p, const uint8_t *b) {
    int32_t era = era_of(batch_leader_epoch(b));
    if (era == p->era) return;

    if (p->era >= 0 && era > p->era) {
        producers_begin_era(p, era, batch_base_offset(b));
    } else {
        p->era = era;
        p->era_start = 0;
    }
}

void producers_replay(struct producers *p, const uint8_t *b, size_t n, struct txn_end *end) {
    struct producer_change c;
    end->happened = false;
    if (batch_magic(b) < 2) return;
    follow_era(p, b);
    struct producer_check how = {.origin = APPEND_REPLICATION};
    if (batch_producer_id(b) >= 0 && producers_check(p, b, n, &how, &c) != FAULT_INVALID_RECORD)
        producers_apply(p, b, &c, end);
}

/* There are few: each waits for its coordinator. */
static void expire_verifications(struct producers *p, int64_t now_ms, int64_t expiration_ms) {
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&p->verifications, &i));) {
        struct verification *v = e->value;
        if (now_ms - v->timestamp < expiration_ms) continue;
        end_verification(p, v->id);
        i--;
    }
}

bool producers_expire(struct producers *p, int64_t now_ms, int64_t expiration_ms) {
    if (!p->to_expire) {
        expire_verifications(p, now_ms, expiration_ms);
        p->to_expire = p->first;
    }
    for (int i = 0; i < EXPIRE_SLICE && p->to_expire; i++) {
        struct producer *e = p->to_expire;
        p->to_expire = e->next;
        if (e->txn_first_offset < 0 && now_ms - e->last_timestamp >= expiration_ms) drop(p, e);
    }

    if (!p->to_expire) hashmap_shrink(&p->map);
    return p->to_expire;
}

bool producers_in_txn(const struct producers *p, int64_t id, int16_t epoch) {
    const struct producer *e = producers_find(p, id);
    return e && e->txn_first_offset >= 0 && e->epoch == epoch;
}
