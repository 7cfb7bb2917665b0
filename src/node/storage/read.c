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
#include "kafka/record/batch.h"
#include "node/storage/aborts.h"
#include "node/storage/repair/damage_internal.h"

enum { PROBED_AT_ONCE = 1 << 20 }; /* bytes that count as cached if their first and last are */

static int64_t first_offset_in(const struct segment *s, int64_t from) {
    return s->base > from ? s->base : from;
}

/* How many bytes of the segment lie below the bound. */
static int bytes_below(struct log *l, struct segment *s, int64_t bound, uint32_t *bytes) {
    struct log_open *o = l->open;
    *bytes = s->size;
    if (bound >= log_segment_end(l, s)) return 0;
    *bytes = 0;
    if (bound <= s->base) return 0;

    /* Most reads have the same bound, the high watermark, so the last answer is kept. */
    if (o->bound_offset == bound && o->bound_base == s->base) {
        *bytes = o->bound_position;
        return 0;
    }

    struct batch_place place;
    int found = segment_translate(l, s, bound, &place);
    if (found == OE_CORRUPT) log_suspect(l, bound);
    if (found < 0) return found;
    *bytes = found ? place.position : s->size;
    ASSERT(*bytes <= s->size);

    o->bound_offset = bound;
    o->bound_base = s->base;
    o->bound_position = *bytes;
    return 0;
}

/* ---- aborted transactions ---- */

/* Lists the aborted transactions that may have records in the slice, for a read_committed consumer. */
static int collect_aborted(struct log *l, struct segment *s, int64_t from, struct log_slice *out,
                           struct arena *arena) {
    struct log_open *o = l->open;
    if (s->base >= o->last_aborts && !s->has_aborts) return 0; /* nor has a later segment */

    int64_t upper = segment_offset_after(l, s, (uint32_t)out->position + out->len);
    if (upper < 0) return (int)upper;

    struct log_aborts found = {0};
    int err = log_search_aborts(l, &s, &(struct abort_search){.from = from, .to = upper, .found = &found});
    struct aborted_txn *listed = NULL;
    if (!err && found.n && !(listed = arena_alloc(arena, (size_t)found.n * sizeof *listed))) err = OE_LIMIT;

    for (int i = 0; listed && i < found.n; i++)
        listed[i] = (struct aborted_txn){found.at[i].producer_id, found.at[i].first_offset};
    out->aborted = listed;
    out->aborted_count = listed ? found.n : 0;
    vec_free(&found);
    return err;
}

/* ---- slices ---- */

/* Makes the slice that begins with the batch at `first`. It stays empty if that batch does not fit. */
static int fill_slice(struct log *l, struct segment *s, const struct batch_place *first, uint32_t max_bytes,
                      int64_t bound, bool min_one, struct log_slice *out) {
    uint32_t limit;
    int err = bytes_below(l, s, bound, &limit);
    if (err) return err;

    const struct damaged_range *damage = l->damage ? damage_from(l, s, first->position + 1) : NULL;
    if (damage && damage->position < limit) {
        limit = damage->position;
        out->segment_ends = true;
    }
    out->offset = first->base_offset;
    if (first->position >= limit) return 0;

    uint32_t len = limit - first->position;
    if (min_one && max_bytes < first->size) max_bytes = first->size;
    if (len > max_bytes) len = max_bytes;
    out->position = first->position;
    out->old = !first->recent;
    if (!len) return 0;
    out->first_batch_len = first->size;
    if (len < first->size) return 0;

    err = segment_open(l, s, false);
    if (err) return err;
    out->file = file_ref(s->files->data);
    out->len = len;
    ASSERT((uint64_t)out->position + out->len <= s->size);
    return 0;
}

/* Finds the first batch whose last offset is ≥ offset, from *segment on. Returns 1, with its segment and its
 * place; 0 if there is none; or an error. verified: the headers that it passes must have been verified. */
static int find_batch(struct log *l, int64_t offset, bool verified, struct segment **segment,
                      struct batch_place *place) {
    for (;; ++*segment) {
        struct segment *s = *segment;
        int found = segment_translate(l, s, offset, place);
        if (found == OE_AGAIN && verified && segment_is_verified(l, s, 0, s->size)) segment_distrust(l, s);

        /* A header that was damaged after it was verified may hide its batch. */
        if (found > 0 && verified && place->base_offset > offset &&
            !log_may_have_gap(l, place->base_offset)) {
            int err = segment_verify_up_to(l, s, offset);
            found = err ? err : segment_translate(l, s, offset, place);
        }
        if (found) return found;

        /* The segment ends before the offset. */
        if (verified && !segment_is_verified(l, s, place->walked_from, s->size)) return OE_UNVERIFIED;
        if (s == log_active(l)) return 0;
        if (verified && (!log_may_have_gap(l, s[1].base) || offset < s->sums.reach)) { /* too early */
            log_suspect(l, first_offset_in(s, offset));
            return OE_CORRUPT;
        }
    }
}

/* Even without bytes to send, the answer rests on the header that was found. */
static int check_verified(struct log *l, struct segment *s, int64_t offset, const struct batch_place *p,
                          struct log_slice *slice) {
    uint32_t end = p->position + (slice->len ? slice->len : p->size);

    /* A damaged header before the batch could have hidden the offset only if the batch does not hold it. */
    uint32_t from = p->base_offset <= offset ? p->position : p->walked_from;
    if (!segment_is_verified(l, s, from, end)) return OE_UNVERIFIED;
    if (!slice->len || p->recent) return 0;

    if (!file_is_cached(slice->file, end - 1, 1)) {
        segment_distrust(l, s);
        return OE_UNVERIFIED;
    }

    /* Its header was just read, so both ends are in the page cache. The sender need not look again. */
    if (slice->len <= PROBED_AT_ONCE) slice->old = false;
    return 0;
}

/* The slice begins with a recent batch. It is moved to the copy of the last write if it lies there. */
static void use_last_write(struct log_open *o, struct log_slice *slice) {
    o->has_tail_reader = true;
    if (!o->last_write || slice->position < o->last_write_position) return;

    file_unref(slice->file);
    slice->file = file_ref(o->last_write);
    slice->position -= o->last_write_position;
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

    struct batch_place first;
    int found = find_batch(l, offset, verified, &s, &first);
    if (!found) return 0;
    if (found == OE_UNVERIFIED) {
        out->offset = first_offset_in(s, offset);
        return found;
    }
    if (found < 0) return log_read_failed(l, first_offset_in(s, offset), found, "reading");
    if (first.damaged) return OE_CORRUPT;
    ASSERT(first.last_offset >= offset && first.position < s->size);

    out->segment_ends = s != log_active(l) && bound >= s[1].base;
    err = fill_slice(l, s, &first, max_bytes, bound, min_one, out);

    bool wants_bytes = max_bytes > 0 || out->len > 0;
    if (!err && verified && wants_bytes) err = check_verified(l, s, offset, &first, out);
    if (!err && aborted_to && out->len) err = collect_aborted(l, s, offset, out, aborted_to);
    if (!err && verified && first.recent && out->len) use_last_write(l->open, out);
    if (!err) return 0;

    file_unref(out->file);
    *out = (struct log_slice){.offset = first_offset_in(s, offset)};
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

int log_read_batch(struct log *l, int64_t offset, uint8_t **bytes, size_t *len) {
    struct log_slice slice;
    int err = log_read(l, offset, 1, INT64_MAX, true, NULL, &slice);
    if (err || !slice.file) return err && err != OE_RANGE ? err : OE_NOTFOUND;

    uint8_t *batch = malloc(slice.len);
    int64_t got = batch ? file_pread(slice.file, batch, slice.len, slice.position) : OE_NOMEM;
    file_unref(slice.file);
    if (got == slice.len && !batch_check(batch, slice.len)) {
        *bytes = batch;
        *len = slice.len;
        return 0;
    }

    free(batch);
    if (got < 0) return (int)got;
    log_suspect(l, offset);
    return OE_CORRUPT;
}
