/* Rebuilds the state of a log's producers from a snapshot and the batches after it: in a recovery, and after
 * a truncation. If a snapshot is not usable, the one before it is taken. */
#include <stdlib.h>

#include "base/log.h"
#include "node/storage/recovery/recovery.h"

struct known_aborts {
    const struct segment *segment;
    int64_t last;
};

/* Adds an abort to the transaction index unless it is there: a kill may have come between the two writes. */
static int add_missing_abort(struct log *l, struct segment *s, const struct txn_end *t,
                             struct known_aborts *k) {
    if (s != log_active(l) && index_sum_is_known(s->sums.aborts)) return 0; /* it was saved afterwards */
    if (k->segment != s) {
        struct abort_entry *e;
        int n, err = segment_read_aborts(l, s, &e, &n);
        if (err) return err;
        *k = (struct known_aborts){s, n ? e[n - 1].last_offset : -1};
        free(e);
    }
    if (t->last_offset <= k->last) return 0;
    k->last = t->last_offset;
    return segment_add_aborts(l, s, t, 1);
}

static int replay_segment(struct log *l, struct segment *s, int64_t to, bool add_aborts) {
    struct producers *producers = &l->open->producers;
    if (producers->end_offset >= log_segment_end(l, s)) return 0;

    uint32_t position;
    int64_t next;
    int err = segment_anchor(l, s, producers->end_offset, &position, &next), step;
    if (err) return err;

    struct verify_limits limits = segment_limits(l, s);
    struct known_aborts known = {0};
    struct verifier v;
    struct stretch found;
    struct txn_end end;
    verifier_start(&v, s->files->data, &limits, position, next);
    while (!err && v.next < to && (step = recovery_next_stretch(l, &v, &found)) != VERIFY_END) {
        if (step < 0) {
            err = step;
        } else if (found.to <= producers->end_offset || found.from >= to) {
            continue;
        } else if (step != VERIFY_BATCH) {
            err = recovery_note_damage(l, s, &found);
        } else {
            producers_replay(producers, found.head, found.head_size, &end);
            producers->end_offset = found.to;
            if (add_aborts && end.happened && end.aborted) err = add_missing_abort(l, s, &end, &known);
        }
    }
    verifier_end(&v);
    return err;
}

/* There is no snapshot, and the earlier records are only in remote storage. The log is incomplete until the
 * store has supplied one. The empty state must not be written in the place of the lost one. */
static int await_snapshot(struct log *l) {
    struct log_open *o = l->open;
    o->producers.end_offset = o->producers.snapshot_at = o->segments[0].base;
    if (!log_is_incomplete(l))
        LOG_ERROR("storage", "%s: the producer snapshot at %lld is lost: the log waits for remote storage",
                  l->name, (long long)o->segments[0].base);
    return damage_make_incomplete(l, o->segments[0].base);
}

/* The cleaner may have removed the marker of a transaction that the loaded snapshot has open, and a replay
 * would leave that open for good. A repair lowers the clean point, so an incomplete log cannot go by it. */
static bool is_snapshot_outdated(const struct log *l) {
    const struct producers *p = &l->open->producers;
    if (!p->ongoing.n || !l->open->count) return false;
    if (log_has_remote(l)) return false; /* only the snapshot knows what began in the store */
    if (p->end_offset < l->clean_point) return true;

    bool may_be_cleaned = (l->config->cleanup_compact || l->has_gaps) && p->end_offset < log_active(l)->base;
    return may_be_cleaned && log_is_incomplete(l);
}

/* The state of producers at offset `to`: a snapshot and the batches since. */
int recover_producers(struct log *l, int64_t to, int64_t now_ms, bool add_aborts) {
    struct log_open *o = l->open;
    char dir[LOG_PATH];
    log_path(l, dir);
    int err = producers_load(&o->producers, log_fs(l), dir, log_start_offset(l), to, now_ms,
                             l->config->producer_id_expiration_ms);
    if (!err && !o->producers.snapshot_count && log_misses_remote_producers(l)) err = await_snapshot(l);
    if (err) return err;
    if (is_snapshot_outdated(l)) producers_clear(&o->producers, log_start_offset(l));
    producers_resume_era(&o->producers, &o->epochs);

    struct segment *s = o->count ? log_floor(l, o->producers.end_offset) : NULL;
    if (!s) s = o->segments;
    for (; o->count && s < o->segments + o->count && s->base < to && !err; s++) {
        if (o->producers.end_offset < s->base) o->producers.end_offset = s->base;
        err = replay_segment(l, s, to, add_aborts);
    }
    o->producers.end_offset = to;
    return err;
}
