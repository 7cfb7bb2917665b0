/* See lost_markers.h. The segment is replayed into a state of producers of its own, from the snapshot at its
 * base. That tells which transactions were open where the damage begins. */
#include "storage/lost_markers.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "record/batch.h"

static void add_marker(struct lost_markers *m, const struct lost_marker *marker) {
    m->at = xrealloc(m->at, ((size_t)m->count + 1) * sizeof *m->at);
    m->at[m->count++] = *marker;
}

static void drop_marker(struct lost_markers *m, int i) { m->at[i] = m->at[--m->count]; }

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

/* Replays the batches that begin before `position`. A transaction that a whole marker commits needs no other,
 * and is dropped from `open`. */
static int replay_until(struct verifier *v, uint32_t position, struct producers *p,
                        struct lost_markers *open) {
    struct stretch found;
    struct txn_end end;
    for (int step; v->position < position && (step = verifier_next(v, &found)) != VERIFY_END;) {
        if (step < 0) return step;
        if (step != VERIFY_BATCH || found.to <= p->end_offset) continue;

        producers_replay(p, found.head, found.head_size, &end);
        producers_high_watermark(p, found.to); /* or it would keep every ended transaction */
        for (int i = open->count - 1; end.happened && !end.aborted && i >= 0; i--) {
            const struct lost_marker *txn = &open->at[i];
            if (txn->producer_id == end.producer_id && end.first_offset <= txn->last_record)
                drop_marker(open, i);
        }
    }
    return 0;
}

/* Brings the state to the first lost offset. */
static int replay_before(struct log *l, const struct lost_part *part, struct verifier *v,
                         struct producers *p) {
    char dir[LOG_PATH];
    log_lock(l);
    log_path(l, dir);
    struct fs *fs = log_fs(l);
    log_unlock(l);

    /* Without the snapshot, it still finds the transactions that have a batch in this segment. */
    if (producers_read_snapshot(p, fs, dir, part->range->segment)) producers_clear(p, part->range->segment);
    int err = replay_until(v, part->range->position, p, &(struct lost_markers){0});

    const uint8_t *bytes = (const uint8_t *)part->before->s;
    struct txn_end end;
    for (size_t at = 0, size; !err && at < part->before->len; at += size) {
        size = (size_t)batch_peek(bytes + at, part->before->len - at);
        producers_replay(p, bytes + at, size, &end);
    }
    p->end_offset = part->to;
    return err;
}

/* ---- what the log knows; with its lock ---- */

static bool has_ended(const struct log *l, const struct lost_marker *txn) {
    const struct producer *e = producers_find(&l->open->producers, txn->producer_id);
    if (!e || e->txn_first_offset < 0 || e->txn_first_offset > txn->last_record) return true;

    /* Recovery has passed the damage, and may have it open only for lack of the marker. */
    return e->epoch > txn->epoch || txn->last_record < l->decided;
}

/* Drops the transactions that were aborted, in this segment or a later one. */
static int drop_aborted(struct log *l, struct segment *s, struct lost_markers *open) {
    for (; open->count && s <= log_active(l); s++) {
        struct abort_entry *aborts;
        int count, err = segment_read_aborts(l, s, &aborts, &count);
        if (err) return err;

        for (int a = 0; a < count; a++)
            for (int i = open->count - 1; i >= 0; i--) {
                int64_t record = open->at[i].last_record;
                bool covers = aborts[a].first_offset <= record && record < aborts[a].last_offset;
                if (covers && aborts[a].producer_id == open->at[i].producer_id) drop_marker(open, i);
            }
        free(aborts);
    }
    return 0;
}

static int list_commits(struct log *l, const struct lost_part *part, const struct producers *before,
                        struct lost_markers *commits) {
    /* Where bytes are missing, whole files may be, and with them the index that would list an abort. */
    for (int i = 0; part->range->size && i < before->ongoing_count; i++) {
        struct lost_marker marker = marker_of(before, before->ongoing[i].producer_id);
        if (has_ended(l, &marker)) add_marker(commits, &marker);
    }
    return drop_aborted(l, log_floor(l, part->range->segment), commits);
}

static int list_aborts(struct log *l, const struct lost_part *part, const struct producers *before,
                       struct lost_markers *found) {
    struct abort_entry *aborts;
    int count, err = segment_read_aborts(l, log_floor(l, part->range->segment), &aborts, &count);
    if (err) return err;

    for (int i = 0; i < count; i++) {
        struct lost_marker marker = marker_of(before, aborts[i].producer_id);
        marker.offset = aborts[i].last_offset;
        if (part->from <= marker.offset && marker.offset < part->to) add_marker(found, &marker);
    }
    free(aborts);
    return 0;
}

int lost_markers_find(struct log *l, const struct lost_part *part, struct lost_markers *found) {
    struct producers producers;
    struct lost_markers aborts = {0};
    struct verifier v;
    *found = (struct lost_markers){0};
    producers_init(&producers, part->range->segment);
    verifier_start(&v, part->view->file, &part->view->limits, 0, part->range->segment);
    v.tolerant = true;
    int err = replay_before(l, part, &v, &producers);

    log_lock(l);
    if (!err && (!l->open || !segment_view_holds(l, part->view))) err = OE_AGAIN;
    if (!err) err = list_commits(l, part, &producers, found);
    if (!err) err = list_aborts(l, part, &producers, &aborts);
    log_unlock(l);

    /* The hole may have no room for markers that are not needed. */
    if (!err && found->count) err = replay_until(&v, UINT32_MAX, &producers, found);
    for (int i = 0; i < aborts.count; i++) add_marker(found, &aborts.at[i]);

    free(aborts.at);
    verifier_end(&v);
    producers_free(&producers);
    return err;
}
