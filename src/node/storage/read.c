/* Reads for fetches. Path: server/handlers/fetch → replica → here → sendfile of the slice.
 *
 * The offset index and the headers after its entry give the position. A slice ends at max_bytes or at the
 * bound, perhaps within a batch, as in the reference: clients drop a batch that is cut off. It never ends
 * within the first batch: a consumer that gets bytes but no whole batch gives up (KIP-74), so it gets
 * nothing. Nor does it reach into damage. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "kafka/record/batch.h"
#include "node/storage/damage_internal.h"

enum { SUSPICIOUS_READS = 3, SUSPICIOUS_MS = 500, SUSPECT_AGAIN_MS = 60000 }; /* of the same old records */

/* Bytes of the segment that lie below the bound. */
static int bytes_below(struct log *l, struct segment *s, int64_t bound, uint32_t *bytes) {
    struct log_open *o = l->open;
    *bytes = s->size;
    if (bound >= log_segment_end(l, s)) return 0;
    *bytes = 0;
    if (bound <= s->base) return 0;
    if (o->bound_offset == bound && o->bound_base == s->base) {
        *bytes = o->bound_position;
        return 0;
    }
    struct batch_place p;
    int found = segment_translate(l, s, bound, &p);
    if (found == OE_CORRUPT) log_suspect(l, bound);
    if (found < 0) return found;
    *bytes = found ? p.position : s->size;
    ASSERT(*bytes <= s->size);
    o->bound_offset = bound;
    o->bound_base = s->base;
    o->bound_position = *bytes;
    return 0;
}

/* Adds the segment's aborted transactions that overlap [from, upper); 1: no later segment has any. */
static int add_aborted(struct log *l, struct segment *s, int64_t from, int64_t upper, struct arena *a,
                       struct log_slice *out) {
    struct abort_entry *e = NULL;
    int n = 0, complete = 0, matches = 0;
    int err = segment_read_aborts(l, s, &e, &n);
    if (err || !n) {
        free(e);
        return err;
    }
    struct aborted_txn *all = arena_alloc(a, ((size_t)out->aborted_count + (size_t)n) * sizeof *all);
    if (!all) {
        free(e);
        return OE_LIMIT;
    }
    if (out->aborted_count) memcpy(all, out->aborted, (size_t)out->aborted_count * sizeof *all);
    for (int i = 0; i < n && !complete; i++) {
        if (e[i].last_offset >= from && e[i].first_offset < upper)
            all[out->aborted_count + matches++] = (struct aborted_txn){e[i].producer_id, e[i].first_offset};
        complete = e[i].last_stable >= upper;
    }
    free(e);
    out->aborted = all;
    out->aborted_count += matches;
    return complete;
}

static int collect_aborted(struct log *l, struct segment *s, int64_t from, struct log_slice *out,
                           struct arena *a) {
    struct log_open *o = l->open;
    struct index_entry e;
    uint32_t n = 0;
    int64_t upper = log_segment_end(l, s);
    int err = segment_offsets(l, s);
    int found =
        err ? err : index_floor(&s->files->offsets, BY_POSITION, out->position + out->len - 1, &e, &n);
    if (found < 0) return found;
    n = found ? n + 1 : 0; /* the first entry at or after the slice's end */
    if (n < s->files->offsets.count) {
        if ((err = index_get(&s->files->offsets, n, &e))) return err;
        upper = s->base + e.offset;
    }
    for (; s < o->segments + o->count && s->base <= o->last_aborts; s++) {
        int done = add_aborted(l, s, from, upper, a, out);
        if (done) return done < 0 ? done : 0;
    }
    return 0;
}

static int fill(struct log *l, struct segment *s, const struct batch_place *p, uint32_t max_bytes,
                int64_t bound, bool min_one, struct log_slice *out) {
    uint32_t below;
    int err = bytes_below(l, s, bound, &below);
    if (err) return err;
    const struct damaged_range *damage = l->damage ? damage_from(l, s, p->position + 1) : NULL;
    if (damage && damage->position < below) {
        below = damage->position;
        out->segment_ends = true;
    }
    out->offset = p->base_offset;
    if (p->position >= below) return 0;
    uint32_t len = below - p->position;
    if (min_one && max_bytes < p->size) max_bytes = p->size;
    if (len > max_bytes) len = max_bytes;
    out->position = p->position;
    out->legacy = p->magic < 2;
    out->old = !p->recent;
    if (!len) return 0;
    out->first_batch_len = p->size;
    if (len < p->size) return 0;
    if ((err = segment_open(l, s, false))) return err;
    out->file = file_ref(s->files->data);
    out->len = len;
    ASSERT((uint64_t)out->position + out->len <= s->size);
    return 0;
}

/* Finds the first batch whose last offset is ≥ offset, from *s on: 1, its segment and its place; 0; or an
 * error. verified: the headers that it passes must be. */
static int find_batch(struct log *l, int64_t offset, bool verified, struct segment **s,
                      struct batch_place *p) {
    for (;; ++*s) {
        int found = segment_translate(l, *s, offset, p);
        if (found == OE_AGAIN && verified && segment_is_verified(l, *s, 0, (*s)->size))
            segment_distrust(l, *s);

        /* A header that was damaged after it was verified may hide its batch. */
        if (found > 0 && verified && p->base_offset > offset && !log_may_have_gap(l, p->base_offset)) {
            int err = segment_verify_up_to(l, *s, offset);
            found = err ? err : segment_translate(l, *s, offset, p);
        }
        if (found) return found;
        if (verified && !segment_is_verified(l, *s, p->walked_from, (*s)->size)) return OE_UNVERIFIED;
        if (*s == log_active(l)) return 0;
        if (!verified || log_may_have_gap(l, (*s)[1].base)) continue;
        log_suspect(l, offset > (*s)->base ? offset : (*s)->base); /* its file ends too early */
        return OE_CORRUPT;
    }
}

/* Bytes may rot after they were written or verified. A reader that notices asks for them again and again.
 * Many readers of the same records look alike, but only for a moment. */
static void notice_repeated_reads(struct log *l, int64_t offset) {
    struct log_open *o = l->open;
    o->read_again = offset == o->read_offset ? o->read_again + 1 : 0;
    o->read_offset = offset;
    if (o->read_again < SUSPICIOUS_READS) return;

    int64_t now = clock_mono_ms();
    if (o->read_again == SUSPICIOUS_READS) o->suspect_at_ms = now + SUSPICIOUS_MS;
    if (now < o->suspect_at_ms) return;
    o->suspect_at_ms = now + SUSPECT_AGAIN_MS;
    log_suspect(l, offset);
}

/* Even without bytes to send, the answer rests on the header that was found. */
static int check_verified(struct log *l, struct segment *s, const struct batch_place *p,
                          const struct log_slice *slice) {
    uint32_t end = p->position + (slice->len ? slice->len : p->size);
    if (!segment_is_verified(l, s, p->walked_from, end)) return OE_UNVERIFIED;
    if (!slice->len || file_is_cached(slice->file, end - 1, 1)) return 0;

    segment_distrust(l, s);
    return OE_UNVERIFIED;
}

static int read_slice(struct log *l, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                      bool verified, struct arena *aborted_to, struct log_slice *out) {
    *out = (struct log_slice){.offset = offset};
    int err = log_open(l, l->last_used);
    if (err) return err;
    if (offset < l->start || offset > l->end) return OE_RANGE;
    if (bound > l->end) bound = l->end;
    if (offset >= bound) return 0;
    struct segment *s = log_floor(l, offset);
    if (!s) return OE_RANGE;

    struct batch_place p;
    int found = find_batch(l, offset, verified, &s, &p);
    if (found == OE_UNVERIFIED && s->base > offset) out->offset = s->base;
    if (found == OE_UNVERIFIED || !found) return found;
    if (found < 0) return log_read_failed(l, s->base > offset ? s->base : offset, found, "reading");
    if (p.damaged) return OE_CORRUPT;
    ASSERT(p.last_offset >= offset && p.position < s->size);

    out->segment_ends = s != log_active(l) && bound >= s[1].base;
    err = fill(l, s, &p, max_bytes, bound, min_one, out);

    if (!err && verified && !p.recent && max_bytes + (uint64_t)out->len > 0) {
        err = check_verified(l, s, &p, out);
        if (!err && out->len) notice_repeated_reads(l, offset);
    }
    if (!err && aborted_to && out->len) err = collect_aborted(l, s, offset, out, aborted_to);
    if (!err) return 0;

    file_unref(out->file);
    *out = (struct log_slice){.offset = s->base > offset ? s->base : offset};
    return err == OE_UNVERIFIED ? err : log_read_failed(l, offset, err, "reading");
}

int log_read(struct log *l, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
             struct arena *aborted_to, struct log_slice *out) {
    return read_slice(l, offset, max_bytes, bound, min_one, false, aborted_to, out);
}

int log_read_verified(struct log *l, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                      struct arena *aborted_to, struct log_slice *out) {
    return read_slice(l, offset, max_bytes, bound, min_one, true, aborted_to, out);
}

/* Position of an offset among all bytes of the log. */
static int64_t absolute(struct log *l, int64_t offset) {
    struct log_open *o = l->open;
    int64_t before = 0;
    struct segment *s = log_floor(l, offset);
    if (!s) return 0;
    for (struct segment *b = o->segments; b < s; b++) before += b->size;
    if (offset >= l->end) return before + s->size;
    struct batch_place p;
    int found = segment_translate(l, s, offset, &p);
    return found < 0 ? found : before + (found ? p.position : s->size);
}

int64_t log_bytes_between(struct log *l, int64_t from, int64_t to) {
    int err = log_open(l, l->last_used);
    if (err) return err;
    if (from >= to) return 0;
    struct log_open *o = l->open;
    if (o->count && from >= log_active(l)->base && to >= l->end) { /* the usual case: one look-up */
        struct batch_place p;
        int found = segment_translate(l, log_active(l), from, &p);
        return found < 0 ? found : found ? (int64_t)log_active(l)->size - p.position : 0;
    }
    int64_t a = absolute(l, from), b = absolute(l, to);
    return a < 0 ? a : b < 0 ? b : b - a;
}
