/* Finds offsets by time, for ListOffsets: the time index names a batch, and its records are searched for the
 * first one that is late enough. */

#include <stdlib.h>

#include "base/err.h"
#include "kafka/record/record.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/log_internal.h"

enum { PLAIN_LIMIT = 256 << 20, FILES_AT_ONCE = 256 /* that are read for their last timestamp */ };

/* What to look for in a batch. */
struct wanted {
    int64_t timestamp, from;
    int64_t near; /* the offset at which the search begins */
    bool exact;   /* this timestamp, else this or later */
};

static bool suits(const struct wanted *w, int64_t timestamp) {
    return w->exact ? timestamp == w->timestamp : timestamp >= w->timestamp;
}

/* 1 and the position when a record of the batch suits. */
static int search_batch(const uint8_t *b, uint32_t size, const struct wanted *w, struct codec *codec,
                        struct log_position *p) {
    struct record_iter it;
    struct record r;
    int more = record_iter_start(&it, codec, b, size, PLAIN_LIMIT);
    if (!more)
        while ((more = record_iter_next(&it, &r)) > 0)
            if (suits(w, r.timestamp) && r.offset >= w->from) break;
    if (more > 0)
        *p = (struct log_position){r.offset, r.timestamp,
                                   batch_magic(b) >= 2 ? batch_leader_epoch(b) : NO_LEADER_EPOCH};
    record_iter_end(&it);
    return more;
}

static int read_and_search_batch(struct file *file, const struct stretch *batch, const struct wanted *w,
                                 struct codec *codec, struct log_position *p) {
    uint8_t *bytes = malloc(batch->size);
    int64_t got = bytes ? file_pread(file, bytes, batch->size, batch->position) : OE_NOMEM;
    int found = got < 0 ? (int)got : OE_CORRUPT;
    if (got == batch->size) found = search_batch(bytes, batch->size, w, codec, p);
    free(bytes);
    return found;
}

/* A damaged time or offset would give a wrong answer, and a consumer that goes there would skip records. So
 * all batches on the way are verified, and the callers look at the damage that was found. */
static int search_segment(struct log *l, struct segment *s, const struct wanted *w, struct codec *codec,
                          struct log_position *p) {
    uint32_t position;
    int64_t next;
    int found = segment_anchor(l, s, w->near, &position, &next), step;
    if (found) return found;

    struct verify_limits limits = segment_limits(l, s);
    struct verifier v;
    struct stretch batch;
    verifier_start(&v, s->files->data, &limits, position, next);
    while (!found && (step = verifier_next(&v, &batch)) != VERIFY_END) {
        if (step < 0)
            found = step;
        else if (step != VERIFY_BATCH)
            damage_add(l, s, &batch);
        else if (suits(w, batch_max_timestamp(batch.head)) && batch.to > w->from)
            found = read_and_search_batch(v.file, &batch, w, codec, p);
    }
    if (v.contradicted) segment_note_contradiction(l, s);
    verifier_end(&v);
    return v.contradicted && found >= 0 ? OE_CORRUPT : found;
}

/* May the answer be among records that wait for their repair? before: -1, or the answer among the others. */
static bool is_damaged_before(const struct log *l, int64_t before) {
    int count;
    const struct damaged_range *r = log_damaged_ranges(l, &count);
    for (int i = 0; i < count; i++)
        if (r[i].from < r[i].to && r[i].to > l->start && (before < 0 || r[i].from < before)) return true;
    return false;
}

static int search_by_time(struct log *l, struct segment *s, int64_t ts, struct codec *codec,
                          struct log_position *p) {
    struct index_entry e;
    int err = segment_times(l, s);
    int found = err ? err : index_floor(&s->files->times, BY_TIMESTAMP, ts, &e, NULL);
    if (found < 0) return found;
    int64_t from = found ? s->base + e.offset : s->base;
    if (from < l->start) from = l->start;
    return search_segment(l, s, &(struct wanted){ts, l->start, from, false}, codec, p);
}

static int search_segments(struct log *l, int64_t ts, struct codec *codec, struct log_position *p) {
    *p = (struct log_position){-1, -1, -1};
    int err = log_open(l, l->last_used), files = 0;
    if (err) return err;
    struct log_open *o = l->open;
    for (struct segment *s = o->segments; s < o->segments + o->count; s++) {
        if (!s->size) continue; /* its largest timestamp would be its file's time */
        if (s->max_timestamp == NOT_KNOWN && files++ == FILES_AT_ONCE) return 1;
        int64_t largest = segment_largest_timestamp(l, s, &err);
        if (err) return log_read_failed(l, s->base, err, "looking up a time");
        if (largest < ts) continue;
        int found = search_by_time(l, s, ts, codec, p);
        return found < 0 ? log_read_failed(l, s->base, found, "looking up a time") : 0;
    }
    return 0;
}

int log_offset_for_timestamp(struct log *l, int64_t ts, struct codec *codec, struct log_position *p) {
    int err = search_segments(l, ts, codec, p);
    return !err && is_damaged_before(l, p->offset) ? OE_CORRUPT : err;
}

int log_earliest(struct log *l, struct log_position *p) {
    int err = log_open(l, l->last_used);
    *p = (struct log_position){log_start_offset(l), -1, -1};
    if (err) return err;
    const struct epochs *e = &l->open->epochs;
    if (e->n && e->at[0].offset <= p->offset) p->leader_epoch = epochs_for_offset(e, p->offset);
    return 0;
}

int log_max_timestamp(struct log *l, struct codec *codec, struct log_position *p) {
    *p = (struct log_position){-1, -1, -1};
    int err = log_open(l, l->last_used), files = 0;
    if (err) return err;
    struct log_open *o = l->open;
    struct segment *best = NULL;
    int64_t max = -2; /* records without a timestamp have -1 */
    for (struct segment *s = o->segments; s < o->segments + o->count; s++) {
        if (!s->size) continue;
        if (s->max_timestamp == NOT_KNOWN && files++ == FILES_AT_ONCE) return 1;
        int64_t ts = segment_max_timestamp(l, s, &err);
        if (err) return log_read_failed(l, s->base, err, "looking up the latest record");
        if (ts > max) {
            max = ts;
            best = s;
        }
    }
    if (!best) return 0;

    int64_t near = best->base + best->max_timestamp_offset;
    err = search_segment(l, best, &(struct wanted){max, 0, near, true}, codec, p);
    if (err < 0) return log_read_failed(l, best->base, err, "looking up the latest record");
    return is_damaged_before(l, -1) ? OE_CORRUPT : 0;
}
