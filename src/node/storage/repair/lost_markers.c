/* See lost_markers.h. The segment is replayed into a state of producers of its own, from the snapshot at its
 * base. That shows which transactions were open where the damage begins. */
#include "node/storage/repair/lost_markers.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "node/storage/directory/logdir.h"

/* A commit marker for what the producer has written so far. */
static struct lost_marker marker_of(const struct producers *p, int64_t id) {
    const struct producer *e = producers_find(p, id);
    struct lost_marker marker = {.producer_id = id, .offset = -1};
    if (!e) return marker;

    marker.epoch = e->epoch;
    marker.timestamp = e->last_timestamp;
    marker.last_record = e->txn_first_offset;
    if (e->count) marker.last_record = e->ring[(e->first + e->count - 1) % PRODUCER_BATCHES].last_offset;
    return marker;
}

/* ---- what the segment says ---- */

struct replay {
    struct producers producers;
    struct lost_markers *open; /* a transaction that a whole marker commits needs no other, and is dropped */
    int64_t damaged_until;     /* the offset after the last damage that it has passed */
};

static void replay_batch(struct replay *r, const uint8_t *batch, size_t size) {
    struct txn_end end;
    producers_replay(&r->producers, batch, size, &end);
    producers_high_watermark(&r->producers, INT64_MAX); /* or it would keep every ended transaction */

    for (int i = r->open->n - 1; end.happened && !end.aborted && i >= 0; i--) {
        const struct lost_marker *txn = &r->open->at[i];
        if (txn->producer_id == end.producer_id && end.first_offset <= txn->last_record)
            vec_swap_remove(r->open, i);
    }
}

/* Replays the batches that begin before `position`. */
static int replay_until(struct replay *r, struct verifier *v, uint32_t position) {
    struct stretch found;
    for (int step; v->position < position && (step = verifier_next(v, &found)) != VERIFY_END;) {
        if (step < 0) return step;
        if (found.from == found.to || found.to <= r->producers.end_offset) continue;

        if (step == VERIFY_BATCH)
            replay_batch(r, found.head, found.head_size);
        else
            r->damaged_until = found.to;
    }
    return 0;
}

/* Brings the state to the first lost offset. */
static int replay_before(struct replay *r, struct log *l, const struct lost_part *part, struct verifier *v) {
    char dir[LOG_PATH];
    int64_t base = part->range->segment;
    log_lock(l);
    log_path(l, dir);
    struct fs *fs = log_fs(l);
    log_unlock(l);

    /* Without the snapshot, it still finds the transactions that have a batch in this segment. */
    if (producers_read_snapshot(&r->producers, fs, dir, base)) producers_clear(&r->producers, base);
    int err = replay_until(r, v, part->range->position);

    const uint8_t *bytes = (const uint8_t *)part->before->s;
    for (size_t at = 0, size; !err && at < part->before->len; at += size) {
        size = (size_t)batch_peek(bytes + at, part->before->len - at);
        replay_batch(r, bytes + at, size);
    }
    r->producers.end_offset = part->to;
    return err;
}

/* Replays the segment after the one with this base, and moves the base there. OE_RANGE: there is none. */
static int replay_next_segment(struct replay *r, struct log *l, int64_t *base) {
    struct segment_view view = {0};
    struct verifier v;
    log_lock(l);
    const struct segment *s = l->open ? log_floor(l, *base) : NULL;
    int err = !s ? OE_AGAIN : s == log_active(l) ? OE_RANGE : segment_view_open(l, s + 1, FS_READ, &view);
    log_unlock(l);
    if (err) return err;

    *base = view.limits.base;
    verifier_start(&v, view.file, &view.limits, 0, *base);
    v.tolerant = true;
    err = replay_until(r, &v, UINT32_MAX);
    verifier_end(&v);
    segment_view_close(&view);
    return err;
}

/* ---- what the log knows; with its lock ---- */

/* Has the log derived its producers and aborts from a history that includes this record? */
static bool has_seen(const struct log *l, const struct lost_part *part, int64_t record) {
    if (!log_is_incomplete(l)) return true;
    return record < part->range->from && (record < l->damage->unseen_from || record >= l->damage->unseen_to);
}

/* Might an abort from this part on be in no index? Where bytes are missing, whole files may be. */
static bool may_lack_an_index(struct log *l, const struct lost_part *part) {
    for (int i = 0; l->damage && i < l->damage->count; i++)
        if (!l->damage->ranges[i].size && l->damage->ranges[i].to > part->from) return true;

    for (struct segment *s = log_floor(l, part->range->segment); s <= log_active(l); s++)
        if (segment_has_lost_aborts(l, s)) return true;
    return false;
}

static bool has_ended(const struct log *l, const struct lost_marker *txn) {
    const struct producer *e = producers_find(&l->open->producers, txn->producer_id);
    if (!e || e->txn_first_offset < 0 || e->txn_first_offset > txn->last_record) return true;

    /* Recovery has passed the damage, and may have it open only for lack of the marker. */
    return e->epoch > txn->epoch || txn->last_record < l->decided;
}

/* Drops the transactions that were aborted, in this segment or a later one. */
static int drop_aborted(struct log *l, struct segment *s, struct lost_markers *open) {
    for (; open->n && s <= log_active(l); s++) {
        struct abort_entry *aborts;
        int count, err = segment_read_any_aborts(l, s, &aborts, &count);
        if (err < 0) return err;

        for (int a = 0; a < count; a++)
            for (int i = open->n - 1; i >= 0; i--) {
                int64_t record = open->at[i].last_record;
                bool covers = aborts[a].first_offset <= record && record < aborts[a].last_offset;
                if (covers && aborts[a].producer_id == open->at[i].producer_id) vec_swap_remove(open, i);
            }
        free(aborts);
    }
    return 0;
}

/* Can a coordinator's word that a transaction has ended be taken for a commit? The log must take no marker
 * meanwhile. And it must have every abort: a power cut takes what was not synced, perhaps a marker together
 * with its entry in the index. An earlier start may have followed one. */
static bool may_ask_coordinator(const struct log *l) {
    if (!log_is_incomplete(l)) return false;
    return log_has_flushed_all(l) || (logdir_kept_all_writes(l->dir) && !l->damage->is_inherited);
}

/* Sorts the transactions that were open before the hole and are not known to be aborted: `commits` gets those
 * that have ended, `doubtful` those that recovery may have left open only because it found no marker, and
 * `unknown` those of which nothing can be proven. The others are still open. */
static int list_commits(struct log *l, const struct lost_part *part, const struct replay *before,
                        struct lost_markers *commits, struct lost_markers *doubtful,
                        struct lost_markers *unknown) {
    const struct producers *p = &before->producers;
    if (!p->ongoing.n) return 0;
    bool has_every_index = !may_lack_an_index(l, part);

    for (int i = 0; i < p->ongoing.n; i++) {
        struct lost_marker txn = marker_of(p, p->ongoing.at[i].producer_id);
        bool is_certain = txn.last_record >= before->damaged_until && has_seen(l, part, txn.last_record);

        if (!has_every_index || !is_certain)
            vec_push(unknown, txn);
        else if (has_ended(l, &txn))
            vec_push(commits, txn);
        else if (may_ask_coordinator(l))
            vec_push(doubtful, txn);
        else if (log_is_incomplete(l))
            vec_push(unknown, txn);
    }
    if (!has_every_index) return 0;

    struct segment *s = log_floor(l, part->range->segment);
    int err = drop_aborted(l, s, commits);
    if (!err) err = drop_aborted(l, s, doubtful);
    return err ? err : drop_aborted(l, s, unknown);
}

static int list_aborts(struct log *l, const struct lost_part *part, const struct producers *before,
                       struct lost_markers *found) {
    struct abort_entry *aborts;
    int count, err = segment_read_any_aborts(l, log_floor(l, part->range->segment), &aborts, &count);
    if (err < 0) return err;

    for (int i = 0; i < count; i++) {
        struct lost_marker marker = marker_of(before, aborts[i].producer_id);
        marker.offset = aborts[i].last_offset;
        if (part->from <= marker.offset && marker.offset < part->to) vec_push(found, marker);
    }
    free(aborts);
    return 0;
}

/* ---- for the repair ---- */

/* Adds the doubtful transactions that their coordinators have ended to `commits`, and the others to
 * `unknown`. Without the lock. */
static int ask_coordinators(const struct lost_part *part, const struct lost_markers *doubtful,
                            struct lost_markers *commits, struct lost_markers *unknown) {
    for (int i = 0; i < doubtful->n; i++) {
        const struct lost_marker *txn = &doubtful->at[i];
        enum txn_report report = part->coordinator->ask(part->coordinator->ctx, txn->producer_id, txn->epoch);
        if (report == TXN_NO_ANSWER) return OE_AGAIN;
        struct lost_markers *to = report == TXN_ENDED ? commits : unknown;
        vec_push(to, *txn);
    }
    return 0;
}

int lost_markers_find(struct log *l, const struct lost_part *part, struct lost_markers *found) {
    int64_t base = part->range->segment;
    struct replay replay = {.open = found};
    struct lost_markers aborts = {0}, doubtful = {0}, unknown = {0};
    struct verifier v;
    *found = (struct lost_markers){0};
    producers_init(&replay.producers, base);
    verifier_start(&v, part->view->file, &part->view->limits, 0, base);
    v.tolerant = true;
    int err = replay_before(&replay, l, part, &v);

    log_lock(l);
    if (!err && (!l->open || !segment_view_holds(l, part->view))) err = OE_AGAIN;
    if (!err) err = list_commits(l, part, &replay, found, &doubtful, &unknown);
    if (!err) err = list_aborts(l, part, &replay.producers, &aborts);
    log_unlock(l);
    if (!err) err = ask_coordinators(part, &doubtful, found, &unknown);

    for (int i = 0; !err && i < unknown.n; i++)
        LOG_WARN("storage",
                 "%s: the transaction of producer %lld stays open across the lost offsets. If its marker was "
                 "among them, it ends as the producer's next transaction does",
                 l->name, (long long)unknown.at[i].producer_id);

    /* Transactions that only span the hole must not take the place of a marker that was there. */
    if (!err && found->n) err = replay_until(&replay, &v, UINT32_MAX);
    while (!err && found->n + aborts.n > part->to - part->from) err = replay_next_segment(&replay, l, &base);
    for (int i = 0; i < aborts.n; i++) vec_push(found, aborts.at[i]);

    free(aborts.at);
    free(doubtful.at);
    free(unknown.at);
    verifier_end(&v);
    producers_free(&replay.producers);
    return err == OE_RANGE ? 0 : err;
}

/* The offset of the producer's first abort marker; INT64_MAX: it has none. */
static int64_t first_abort(const struct lost_markers *m, int64_t producer_id) {
    int64_t first = INT64_MAX;
    for (const struct lost_marker *x = m->at; x < m->at + m->n; x++)
        if (x->producer_id == producer_id && x->offset >= 0 && x->offset < first) first = x->offset;
    return first;
}

/* An abort keeps its offset. Commits take the first free ones, each before its producer's next abort. */
int lost_markers_due(const struct lost_markers *m, int64_t offset, int64_t *until) {
    int commit = -1;
    int64_t deadline = INT64_MAX;
    for (int i = 0; i < m->n; i++) {
        const struct lost_marker *x = &m->at[i];
        if (x->offset == offset) return i;
        if (x->offset > offset && x->offset < *until) *until = x->offset;
        if (x->offset >= 0) continue;

        int64_t its = first_abort(m, x->producer_id);
        if (commit >= 0 && its >= deadline) continue;
        commit = i;
        deadline = its;
    }
    return commit;
}
