#include "sim/watch.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/hashmap.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/link/state.h"
#include "kafka/record/hole.h"
#include "kafka/record/record.h"
#include "node/cluster/image/snapshot.h"
#include "node/cluster/log/node.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"
#include "node/storage/rewinds.h"
#include "node/storage/repair/damage.h"
#include "sim/cluster.h"
#include "sim/settings.h"

enum { CHUNK = 64 << 10 };

const char *const watch_topics[WATCH_TOPICS] = {CLUSTER_TOPIC,         CLUSTER_TRANSACTIONS,
                                                CLUSTER_TABLE,         "__consumer_offsets",
                                                "__transaction_state", "__share_group_state"};
const bool watch_is_compacted[WATCH_TOPICS] = {[WATCH_TABLE] = true, [3] = true, [4] = true};

void watch_free(struct watch *w) {
    for (int t = 0; t < WATCH_TOPICS; t++)
        for (int p = 0; p < HISTORY_PARTITIONS; p++) {
            vec_free(&w->partitions[t][p].batches);
            vec_free(&w->partitions[t][p].leaders);
        }
    vec_free(&w->images);
    vec_free(&w->epochs);
}

/* The element for an offset. The array grows as needed, filled with zeros. */
static uint64_t *slot(struct watch_hashes *hashes, int64_t offset) {
    while (hashes->n <= offset) vec_push(hashes, 0);
    return &hashes->at[offset];
}

void watch_note(struct cluster *c) {
    for (int i = 0; i < c->members_n; i++) {
        const struct node *n = c->members[i].node;
        if (n && n->image && n->image->offset > c->watch.newest) c->watch.newest = n->image->offset;
    }
}

void watch_begin_anew(struct watch *w) {
    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int p = 0; p < HISTORY_PARTITIONS; p++) {
            struct watch_partition *known = &w->partitions[t][p];
            known->batches.n = 0;
            known->end = known->eras_end = known->era_start = known->era = 0;
        }
    w->suspended = false;
    w->beginnings++;
}

/* ---- C1, C2: metadata ---- */

struct node_view {
    struct cluster *c;
    const struct member *m;
    struct watch *w;
    struct client_history *h;
    struct node *n;
    struct watch_place *at;
    struct image *image;
};

static void check_leader(const struct node_view *l, int t, int32_t index, const struct partition *p) {
    struct watch_partition *known = &l->w->partitions[t][index];
    vec_each (e, &known->leaders) {
        if (e->epoch != p->leader_epoch) continue;
        if (e->leader != p->leader)
            client_history_broken(l->h, "C1: epoch %d of %s-%d is led by %d, node %d says by %d",
                                  p->leader_epoch, watch_topics[t], index, e->leader, l->n->id, p->leader);
        return;
    }
    vec_push(&known->leaders, (struct watch_leader){p->leader_epoch, p->leader});
}

/* C6 */
static void check_fenced(const struct node_view *l, int t, int32_t index, const struct partition *p) {
    for (int32_t i = 0; i < p->isr_n; i++) {
        const struct broker *b = image_broker(l->image, p->isr[i]);
        if (b && !b->fenced) continue;
        if (p->leader == p->isr[i] || p->isr_n > 1)
            client_history_broken(l->h, "C6: broker %d is fenced, and %s %s-%d in epoch %d", p->isr[i],
                                  p->leader == p->isr[i] ? "leads" : "in the ISR of", watch_topics[t], index,
                                  p->leader_epoch);
    }
}

/* A hash of the records of a snapshot that does not depend on their order. */
static uint64_t digest(const struct image *i) {
    struct record_list records;
    uint64_t sum = 1;
    record_list_init(&records);
    image_write(i, &records);
    ASSERT(record_list_ok(&records));
    for (int32_t k = 0; k < records.n; k++) sum += hash_bytes(records.v[k].data, records.v[k].len, 0);
    record_list_free(&records);
    return sum ? sum : 1;
}

static void check_image(const struct node_view *l) {
    const struct image *i = l->image;
    struct watch *w = l->w;
    if (i->offset + 1 < l->at->image)
        client_history_broken(l->h, "C2: node %d goes back in its metadata, from offset %lld to %lld",
                              l->n->id, (long long)l->at->image - 1, (long long)i->offset);
    if (i->offset < 0 || i->offset + 1 == l->at->image || i->in_transaction >= 0) return;
    l->at->image = i->offset + 1;
    uint64_t is = digest(i), *known = slot(&w->images, i->offset);
    w->images_n += *known != 0;
    if (*known && *known != is)
        client_history_broken(l->h, "C2: node %d has other metadata at offset %lld than another node",
                              l->n->id, (long long)i->offset);
    *known = is;
    for (int t = 0; t < WATCH_TOPICS; t++) {
        const struct topic *topic = image_topic_by_name(i, watch_topics[t], strlen(watch_topics[t]));
        for (int32_t p = 0; topic && p < topic->partitions_n && p < HISTORY_PARTITIONS; p++) {
            check_leader(l, t, p, topic_partition(topic, p));
            check_fenced(l, t, p, topic_partition(topic, p));
        }
    }
}

/* ---- C5 ---- */

/* True if the value was unknown, or is the same as before. */
static bool agrees(int32_t *known, int32_t is) {
    if (is <= 0) return true;
    if (!*known) *known = is;
    return *known == is;
}

void watch_quorum(struct member *m) {
    struct watch *w = &m->cluster->watch;
    struct client_history *h = &m->cluster->history;
    struct kraft_status s;
    int32_t id = m->id, *epoch = &w->epoch_of[id - 1];
    kraft_look(m->node->control->kraft, &s);
    m->abstains = !s.leader || s.abstains;
    if (!s.leader) return; /* a node that has just started has no status yet */

    /* A victim may have lost every record of its epoch. It must not vote until it has caught up. One
     * that is only a broker never votes, so it has promised nothing, and has nothing to abstain from. */
    bool may_go_back = m == m->cluster->victim && (s.abstains || !member_is_controller(m));
    if (s.epoch < *epoch && may_go_back) return;
    if (s.epoch < *epoch)
        client_history_broken(h, "C5: node %d goes back in the quorum, from epoch %d to %d", id, *epoch,
                              s.epoch);
    *epoch = s.epoch;

    while (w->epochs.n <= s.epoch) vec_push(&w->epochs, (struct watch_epoch){0});
    struct watch_epoch *e = &w->epochs.at[s.epoch];
    if (!agrees(&e->leader, s.leader))
        client_history_broken(h, "C5: epoch %d of the quorum is led by %d, node %d says by %d", s.epoch,
                              e->leader, id, s.leader);
    if (!agrees(&e->votes[id - 1], s.voted))
        client_history_broken(h, "C5: node %d has voted for %d and for %d in epoch %d", id, e->votes[id - 1],
                              s.voted, s.epoch);
}

void watch_forget_voter(struct watch *w, int32_t id) {
    w->epoch_of[id - 1] = 0;
    vec_each (e, &w->epochs) e->votes[id - 1] = 0;
}

/* ---- C3: batches ---- */

/* The batch or record at this offset must have the same hash on all nodes. */
static void check_same(const struct node_view *l, int t, int32_t index, int64_t offset, uint64_t is) {
    struct watch_partition *p = &l->w->partitions[t][index];
    uint64_t *known = slot(&p->batches, offset);
    is |= 1;
    l->w->batches_n += *known != 0;
    if (*known && *known != is)
        client_history_broken(l->h, "C3: offset %lld of %s-%d was committed as another one than node %d has",
                              (long long)offset, watch_topics[t], index, l->n->id);
    *known = is;
}

/* Compares the records one by one, because compaction may regroup them into other batches. */
static void check_records(const struct node_view *l, int t, int32_t index, const uint8_t *batch,
                          size_t size) {
    struct record_iter it;
    struct record r;
    int err = record_iter_start(&it, NULL, batch, size, CHUNK);
    while (!err && record_iter_next(&it, &r) > 0) {
        uint64_t key = hash_bytes(r.key, r.key_len > 0 ? (size_t)r.key_len : 0, (uint64_t)r.value_len);
        check_same(l, t, index, r.offset,
                   hash_bytes(r.value, r.value_len > 0 ? (size_t)r.value_len : 0, key));
    }
    record_iter_end(&it);
}

void watch_deletion(struct watch *w, int32_t index, int64_t offset) {
    struct watch_partition *p = &w->partitions[WATCH_TRANSACTIONS][index];
    if (offset > p->deletable) p->deletable = offset;
}

void watch_deleted(struct watch *w, int32_t index, int64_t offset) {
    struct watch_partition *p = &w->partitions[WATCH_TRANSACTIONS][index];
    if (offset > p->deleted) p->deleted = offset;
}

/* A deletion that timed out may have reached only the replicas that a repair asks. The hole keeps its
 * markers. */
static bool may_fill_a_hole(const struct watch_partition *p, const uint8_t *batch) {
    return (batch_is_hole(batch) || batch_is_control(batch)) && batch_last_offset(batch) < p->deletable;
}

bool watch_contradicts(const struct watch *w, int t, int32_t index, const uint8_t *batch, size_t size) {
    const struct watch_partition *p = &w->partitions[t][index];
    int64_t offset = batch_base_offset(batch);
    uint64_t known = offset < p->batches.n ? p->batches.at[offset] : 0;
    if (w->suspended) return false; /* a rewind may have cut it off (docs/reference/copies/links.md) */
    return known && known != (hash_bytes(batch, size, 0) | 1) && !may_fill_a_hole(p, batch);
}

/* Is what the watch has read of this topic void? A read may take long. */
static bool is_suspended(const struct node_view *l, int t) {
    return t < WATCH_CLIENT_TOPICS && (l->w->suspended || l->at->beginnings != l->w->beginnings);
}

/* The offsets [from, to) are committed, and of this leader epoch. */
static void note_era(struct watch_partition *p, int32_t epoch, int64_t from, int64_t to) {
    int32_t era = era_of(epoch);
    if (to > p->eras_end) p->eras_end = to;
    if (era < p->era || (era == p->era && from >= p->era_start)) return;
    p->era = era;
    p->era_start = from;
}

int64_t watch_skip_remote(struct watch_partition *p, const struct log *log, int64_t from) {
    int64_t local_start = log_local_start_offset(log);
    if (from >= local_start) return from;

    if (from < log_start_offset(log)) from = log_start_offset(log);
    for (int64_t to; from < local_start; from = to) {
        int32_t epoch = log_epoch_for_offset(log, from), found;
        to = from + 1;
        if (epoch < 0) continue;

        log_epoch_end(log, epoch, &found, &to);
        ASSERT(to > from);
        note_era(p, epoch, from, to < local_start ? to : local_start);
    }
    return local_start;
}

static void check_batch(const struct node_view *l, int t, int32_t index, const uint8_t *batch, size_t size) {
    if (damage_remains(l->m, t, index)) return; /* it may have been done during the read */
    if (is_suspended(l, t)) return;
    note_era(&l->w->partitions[t][index], batch_leader_epoch(batch), batch_base_offset(batch),
             batch_last_offset(batch) + 1);
    if (may_fill_a_hole(&l->w->partitions[t][index], batch)) return;

    if (watch_is_compacted[t])
        check_records(l, t, index, batch, size);
    else
        check_same(l, t, index, batch_base_offset(batch), hash_bytes(batch, size, 0));
}

/* ---- C4 ---- */

/* According to the newest metadata, is the node in the partition's ISR, and registered as this process rather
 * than an earlier one? */
static bool must_have_all(const struct node_view *l, int t, int32_t index) {
    const struct partition *p = image_partition(l->image, watch_topics[t], strlen(watch_topics[t]), index);
    const struct broker *b = image_broker(l->image, l->n->id);
    watch_note(l->c);
    if (l->image->offset != l->w->newest || !p || !b || b->epoch != l->n->broker_epoch) return false;
    for (int32_t i = 0; i < p->isr_n; i++)
        if (p->isr[i] == l->n->id) return true;
    return false;
}

/* C4 in the middle of a log: a replica with a gap must start over before it joins the ISR. true: there is a
 * gap, and the caller checks this place again later. */
static bool has_gap(const struct node_view *l, int t, int32_t index, int64_t due, int64_t next) {
    if (next <= due || watch_is_compacted[t]) return false;
    if (must_have_all(l, t, index))
        client_history_broken(l->h,
                              "C4: node %d is in the ISR of %s-%d, and has nothing from offset %lld to %lld",
                              l->n->id, watch_topics[t], index, (long long)due, (long long)next);
    return true;
}

/* Checks some whole batches from this offset on. Returns the offset after them, or that of a gap. */
static int64_t check_some(const struct node_view *l, int t, int32_t index, struct log *log, int64_t from,
                          int64_t end) {
    struct log_slice s;
    if (log_read(log, from, CHUNK, end, true, NULL, &s) || !s.file)
        return end; /* deleted in the meantime, or offline */
    uint32_t len = s.len > s.first_batch_len ? s.len : s.first_batch_len;
    uint8_t *bytes = xmalloc(len);
    int64_t got = file_pread(s.file, bytes, len, s.position), size, next = from;
    file_unref(s.file);
    bool gap = false;
    for (const uint8_t *p = bytes;
         got >= BATCH_HEADER && (size = batch_peek(p, (size_t)got)) > 0 && size <= got && next < end;
         p += size, got -= size) {
        if ((gap = has_gap(l, t, index, next, batch_base_offset(p)))) break;
        check_batch(l, t, index, p, (size_t)size);
        next = batch_last_offset(p) + 1;
    }
    free(bytes);
    return next > from || gap ? next : end;
}

static void check_log(const struct node_view *l, int t, int32_t index, struct log *log) {
    struct watch_partition *p = &l->w->partitions[t][index];
    int64_t *compared = &l->at->compared[t][index], mark = log_high_watermark(log), end = log_end_offset(log);
    if (is_suspended(l, t)) return;
    if (l->c->linked && t < WATCH_CLIENT_TOPICS && must_have_all(l, t, index) &&
        log_start_offset(log) > p->deletable)
        client_history_broken(l->h, "L1: %s-%d starts at offset %lld on node %d; clients have deleted %lld",
                              watch_topics[t], index, (long long)log_start_offset(log), l->n->id,
                              (long long)p->deletable);

    /* A mirror that starts over at its source's start does not wait for its followers. */
    bool has_jumped = l->c->linked && p->end <= p->deletable;
    bool is_excused = has_jumped || (l->m == l->c->victim && damage_remains(l->m, t, index));
    int64_t committed = p->end > p->read_end ? p->end : p->read_end;
    if (must_have_all(l, t, index) && end < committed && !is_excused)
        client_history_broken(l->h,
                              "C4: node %d is in the ISR of %s-%d and ends at %lld; committed is up to %lld",
                              l->n->id, watch_topics[t], index, (long long)end, (long long)committed);
    if (mark > p->end) p->end = mark;
    if (damage_remains(l->m, t, index)) return; /* what the repair has written is compared afterwards */
    /* The same for a disk that has gone back. R-249 promises only that such a log serves nobody meanwhile. */
    if (log_is_incomplete(log)) return;
    /* Nobody deletes records of the first topic, so a later start is a gap, too. */
    if (!t && has_gap(l, t, index, *compared, log_start_offset(log))) return;
    *compared = watch_skip_remote(p, log, *compared);

    /* On a slow disk this can take minutes, which must not delay a stop. A start compares all again. */
    for (int64_t next; *compared < mark && !l->m->stop; *compared = next) {
        next = check_some(l, t, index, log, *compared, mark);
        if (next == *compared) break;
    }
}

void watch_look(struct member *m, struct watch_place *at) {
    struct cluster *c = m->cluster;
    if (m->node->is_broker && !m->node->partitions->replicas) return; /* it is waiting for its metadata */
    struct node_view l = {c, m, &c->watch, &c->history, m->node, at, node_image(m->node)};
    if (at->beginnings != c->watch.beginnings)
        memset(at->compared, 0, WATCH_CLIENT_TOPICS * sizeof at->compared[0]);
    at->beginnings = c->watch.beginnings;

    check_image(&l);
    bool refills = false, may_refill = m->may_refill;
    for (int t = 0; m->node->is_broker && t < WATCH_TOPICS; t++)
        for (int32_t p = 0; p < HISTORY_PARTITIONS; p++) {
            struct replica *r =
                replicas_get(l.n->partitions->replicas, watch_topics[t], strlen(watch_topics[t]), p);
            if (!r) continue;
            log_lock(r->log);
            if (log_is_open(r->log) && !log_is_offline(r->log)) check_log(&l, t, p, r->log);
            if (may_refill && t == WATCH_TABLE) refills |= log_is_offline(r->log) || log_needs_refill(r->log);
            log_unlock(r->log);
            replica_unref(r);
        }
    if (may_refill) m->may_refill = refills;
    image_unref(l.image);
}
