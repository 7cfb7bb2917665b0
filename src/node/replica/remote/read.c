/* Reads for fetches: offset → segment (stored.c) → its layout → a chunk → a slice of that chunk.
 *
 * Everything here runs with the log's lock held and takes only what the cache has. A slice never crosses a
 * chunk's end, as a local one never crosses a segment's. */
#include <stdatomic.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/search.h"
#include "kafka/record/batch.h"
#include "node/replica/internal.h"
#include "node/replica/remote/cache.h"

enum {
    AHEAD_FROM_BYTES = 64 << 10, /* a smaller fetch is assumed to want single records */
    AHEAD_CHUNKS = 8,            /* for a reader that has shown that it reads on; others get one */
    DAMAGED_MS = 5000,           /* then it is loaded again */
    DAMAGED_SCAN_MS = 600000,    /* the same for a layout that takes a scan of the whole segment */
};

/* ---- chunks ---- */

static int find_layout(struct replica *p, const struct stored *segment, enum urgency urgency,
                       struct item **layout) {
    int err = cache_get(p, segment, &(struct item_order){.kind = ITEM_LAYOUT}, urgency, layout);
    if (err || !(*layout)->layout.index_is_suspect) return err;

    cache_release(p, *layout, ITEM_USED_UP);
    return cache_get(p, segment, &(struct item_order){.kind = ITEM_LAYOUT, .scanned = true}, urgency, layout);
}

/* The number of the chunk in which the search for this offset begins. */
static int chunk_number(const struct item *layout, int64_t offset) {
    const struct chunk_starts *chunks = &layout->layout.chunks;
    int after = lower_bound(i, chunks->n, chunks->at[i].from <= offset);
    return after ? after - 1 : 0;
}

static int get_chunk(struct replica *p, const struct stored *segment, const struct item *layout, int number,
                     enum urgency urgency, struct item **chunk) {
    struct item_order order = order_of_chunk(layout, number);
    return cache_get(p, segment, &order, urgency, chunk);
}

/* The wanted offset lies after the verified part of the chunk. OE_AGAIN: the offset index may be to blame, so
 * look again without it. */
static int meet_damage(struct replica *p, struct item *layout, struct item *chunk, int64_t offset) {
    if (!layout->order.scanned && layout->layout.chunks.n > 1) {
        layout->layout.index_is_suspect = true;
        return OE_AGAIN;
    }

    LOG_LIMITED(
        LOG_ERROR, "tier",
        "%s: offset %lld cannot be read: the object %s.log is damaged at byte %lld. Restore it from a "
        "copy, or move the consumers past it",
        log_name(p->log), (long long)offset, chunk->name,
        (long long)chunk->order.start.position + chunk->chunk.good);
    atomic_fetch_add(&p->topic->remote[REMOTE_FETCH_ERRORS], 1);
    cache_doubt(p, chunk, DAMAGED_MS);
    if (layout->order.scanned) cache_doubt(p, layout, DAMAGED_SCAN_MS);
    return OE_IO;
}

static int find_in_layout(struct replica *p, const struct stored *segment, struct item *layout,
                          int64_t offset, enum urgency urgency, struct item **found, uint32_t *position) {
    struct chunk_starts *chunks = &layout->layout.chunks;

    for (int number = chunk_number(layout, offset); number < chunks->n; number++) {
        struct item *chunk;
        int err = get_chunk(p, segment, layout, number, urgency, &chunk);
        if (err) return err;

        /* The index has the last offset of the next chunk's first batch. Now its first offset is known, so a
         * reader that continues there does not need this chunk again. */
        struct chunk_start *next = number + 1 < chunks->n ? &chunks->at[number + 1] : NULL;
        if (next && chunk->chunk.whole && next->named >= 0 && chunk->chunk.end < next->from)
            next->from = chunk->chunk.end;

        /* The scan has stopped at a batch that is sound now, so the object has been restored. */
        if (chunk->order.start.damaged && chunk->chunk.good) {
            cache_doubt(p, layout, 0);
            cache_doubt(p, chunk, 0);
        }

        *position = chunk_find(&chunk->chunk, offset);
        if (*position < chunk->chunk.good) {
            *found = chunk;
            return 0;
        }

        if (!chunk->chunk.whole) err = meet_damage(p, layout, chunk, offset);
        cache_release(p, chunk, ITEM_USED_UP);
        if (err) return err;
    }
    return 0;
}

int find_batch(struct replica *p, const struct stored *segment, int64_t offset, enum urgency urgency,
               struct item **chunk, uint32_t *position) {
    int err;
    *chunk = NULL;
    do {
        struct item *layout;
        if ((err = find_layout(p, segment, urgency, &layout))) return err;
        err = find_in_layout(p, segment, layout, offset, urgency, chunk, position);
        cache_release(p, layout, ITEM_USED_UP);
    } while (err == OE_AGAIN);
    if (!*chunk || batch_base_offset((*chunk)->chunk.bytes + *position) < segment->until) return err;

    /* That batch is of another leader's history. */
    cache_release(p, *chunk, ITEM_USED_UP);
    *chunk = NULL;
    return 0;
}

int find_index(struct replica *p, const struct stored *segment, enum item_kind kind, enum urgency urgency,
               struct item **index) {
    struct item *layout;
    *index = NULL;
    int err = cache_get(p, segment, &(struct item_order){.kind = ITEM_LAYOUT}, urgency, &layout);
    if (err) return err;

    struct item_order order = order_of_index(layout, kind);
    err = order.len ? cache_get(p, segment, &order, urgency, index) : 0;

    /* The damage may be in the manifest. */
    if (err < 0) cache_doubt(p, layout, DAMAGED_MS);
    cache_release(p, layout, ITEM_USED_UP);
    return err;
}

/* As find_batch, but it continues through the segments: compaction may have left nothing at a segment's end
 * (KAFKA-15388). OE_RANGE: it has reached the local start. */
static int find_next_batch(struct replica *p, int64_t offset, enum urgency urgency, struct stored *segment,
                           struct item **chunk, uint32_t *position) {
    for (;; offset = segment->until) {
        int err = stored_find(p, offset, segment);
        if (!err) err = find_batch(p, segment, offset, urgency, chunk, position);
        if (err || *chunk) return err;
    }
}

/* ---- reading ahead ---- */

/* Orders up to *count chunks of the segment that begin after this position. */
static void order_chunks(struct replica *p, const struct stored *segment, int64_t offset, int64_t after,
                         int *count) {
    struct item *layout, *chunk;
    if (find_layout(p, segment, NEEDED_LATER, &layout)) {
        *count -= 1 + (int)(segment->bounds.size / CHUNK_BYTES);
        return;
    }

    const struct chunk_starts *chunks = &layout->layout.chunks;
    for (int number = chunk_number(layout, offset); *count > 0 && number < chunks->n; number++) {
        if (chunks->at[number].position <= after) continue;
        if (!get_chunk(p, segment, layout, number, NEEDED_LATER, &chunk))
            cache_release(p, chunk, ITEM_UNTOUCHED);
        --*count;
    }
    cache_release(p, layout, ITEM_UNTOUCHED);
}

/* Has the reader come to something that was ordered ahead of it? Of the next segment, that may be only the
 * layout, without which no chunk can be ordered. */
static bool reads_on(struct replica *p, const struct stored *segment, const struct item *chunk) {
    struct item *layout;
    if (chunk->read_ahead) return true;
    if (chunk->order.start.position || find_layout(p, segment, NEEDED_LATER, &layout)) return false;

    bool expected = layout->read_ahead;
    cache_release(p, layout, ITEM_UNTOUCHED);
    return expected;
}

static void read_ahead(struct replica *p, const struct stored *first, const struct item *chunk,
                       int64_t offset) {
    int count = reads_on(p, first, chunk) ? AHEAD_CHUNKS : 1;
    order_chunks(p, first, offset, chunk->order.start.position, &count);

    struct stored segment;
    for (offset = first->until; count > 0 && !stored_find(p, offset, &segment); offset = segment.until) {
        struct item *index;
        if (chunk->aborts_epoch >= 0 && segment.may_have_aborts &&
            !find_index(p, &segment, ITEM_ABORTS, NEEDED_LATER, &index) && index)
            cache_release(p, index, ITEM_UNTOUCHED);
        order_chunks(p, &segment, offset, -1, &count);
    }
}

/* ---- aborted transactions ---- */

/* Takes the chunk's aborted transactions from the index of this segment, and moves the search on. */
static void take_aborts(struct item *chunk, const struct stored *segment, struct item *index) {
    vec_each (e, &index->aborts) {
        if (e->last_offset < chunk->aborts_next) continue;
        if (e->last_offset >= segment->until) break;
        if (e->first_offset < chunk->aborts_to) vec_push(&chunk->aborts, *e);

        /* All that began below aborts_to had ended by then. */
        if (e->last_stable >= chunk->aborts_to) {
            chunk->aborts_next = INT64_MAX;
            return;
        }
    }
    chunk->aborts_next = segment->until;
}

/* Completes the chunk's aborted transactions. Each is in the index of the segment with its marker, which may
 * be any later one, remote or local (KAFKA-17801). Segments without an index cost no request (KAFKA-16780).
 * It continues where the last call had to wait, because the cache may be too small for all the indexes. */
static int collect_aborts(struct replica *p, struct item *chunk) {
    while (chunk->aborts_next != INT64_MAX) {
        struct stored segment;
        struct item *index;
        int err = stored_find_aborts(p, chunk->aborts_next, &segment);
        if (err == OE_RANGE) break;
        if (!err) err = find_index(p, &segment, ITEM_ABORTS, NEEDED_NOW, &index);
        if (err) return err;

        if (!index) {
            chunk->aborts_next = segment.until;
            continue;
        }
        take_aborts(chunk, &segment, index);
        cache_release(p, index, ITEM_USED_UP);
    }
    if (chunk->aborts_next == INT64_MAX) return 0;

    int remote_n = chunk->aborts.n;
    int err = log_collect_aborts(p->log, chunk->aborts_next, chunk->aborts_to, &chunk->aborts);
    if (err)
        chunk->aborts.n = remote_n;
    else
        chunk->aborts_next = INT64_MAX;
    return err;
}

/* Lists those that overlap [from, to), a part of the chunk. They are collected once for the whole chunk: the
 * search may pass the metadata of all later segments. */
static int add_aborted(struct replica *p, const struct stored *segment, struct item *chunk, int64_t from,
                       int64_t to, struct arena *arena, struct log_slice *slice) {
    struct log_aborts *aborts = &chunk->aborts;
    if (chunk->aborts_epoch != p->leader_epoch || from < chunk->aborts_from || to > chunk->aborts_to ||
        chunk->aborts_next < log_start_offset(p->log)) {
        /* A follower may not know yet how the later transactions of the chunk have ended. */
        int64_t end = chunk->chunk.end < segment->until ? chunk->chunk.end : segment->until;
        if (end > log_last_stable_offset(p->log)) end = to;

        aborts->n = 0;
        chunk->aborts_epoch = p->leader_epoch;
        chunk->aborts_from = chunk->aborts_next = from;
        chunk->aborts_to = end;
    }
    int err = collect_aborts(p, chunk);
    if (err) return err;

    size_t n = 0;
    vec_each (e, aborts) n += e->last_offset >= from && e->first_offset < to;
    if (n && !(slice->aborted = arena_alloc(arena, n * sizeof *slice->aborted))) return OE_LIMIT;
    vec_each (e, aborts)
        if (e->last_offset >= from && e->first_offset < to)
            slice->aborted[slice->aborted_count++] = (struct aborted_txn){e->producer_id, e->first_offset};
    return 0;
}

/* ---- slices ---- */

/* Sets all but the file: whole batches from this position on. */
static void measure_slice(const struct chunk *chunk, uint32_t position, uint32_t max_bytes, int64_t bound,
                          bool min_one, struct log_slice *slice) {
    const uint8_t *first = chunk->bytes + position;
    uint32_t limit = chunk_find(chunk, bound);
    *slice = (struct log_slice){.position = position, .offset = batch_base_offset(first)};
    if (limit <= position) return;

    slice->first_batch_len = (uint32_t)batch_size(first);
    if (min_one && max_bytes < slice->first_batch_len) max_bytes = slice->first_batch_len;
    uint32_t end = chunk_floor(chunk, (int64_t)position + max_bytes);
    slice->len = (end < limit ? end : limit) - position;
}

/* The offset after the records of the slice; in a gap, any up to the next record. */
static int64_t end_of_slice(const struct chunk *chunk, const struct log_slice *slice) {
    return batch_last_offset(chunk->bytes + chunk_floor(chunk, slice->position + slice->len - 1)) + 1;
}

int remote_read(struct replica *p, int64_t offset, uint32_t max_bytes, int64_t bound, bool min_one,
                struct arena *aborted_to, struct log_slice *slice) {
    struct remote_reader *reader = p->all->remote;
    *slice = (struct log_slice){.offset = offset};
    if (offset >= bound || (!max_bytes && !min_one)) return 0;
    if (reader && pace_wait_ms(&reader->quota, clock_mono_ms())) return 0;

    struct stored segment;
    struct item *chunk;
    uint32_t position;
    int err = find_next_batch(p, offset, NEEDED_NOW, &segment, &chunk, &position);
    if (err) return err;

    if (bound > segment.until) bound = segment.until;
    measure_slice(&chunk->chunk, position, max_bytes, bound, min_one, slice);
    if (offset < slice->offset) offset = slice->offset;
    if (slice->len && aborted_to && chunk->chunk.transactional)
        err = add_aborted(p, &segment, chunk, offset, end_of_slice(&chunk->chunk, slice), aborted_to, slice);
    if (max_bytes >= AHEAD_FROM_BYTES) read_ahead(p, &segment, chunk, offset);

    if (err) *slice = (struct log_slice){.offset = offset};
    if (slice->len) slice->file = file_ref(chunk->file);
    cache_release(p, chunk, ITEM_IN_USE);
    return err;
}

void remote_count_sent(struct replica *p, const struct file *file, uint32_t position, uint32_t bytes) {
    cache_note_sent(p, file, position + bytes);
    pace_take(&p->all->remote->quota, bytes, clock_mono_ms());
    atomic_fetch_add_explicit(&p->topic->remote[REMOTE_FETCH_BYTES], bytes, memory_order_relaxed);
}

void remote_peek(struct replica *p, int64_t offset, struct log_slice *slice, int64_t *latest) {
    struct stored segment = {.max_timestamp = -1};
    struct item *chunk;
    uint32_t position;
    *slice = (struct log_slice){.offset = offset};

    int err = find_next_batch(p, offset, NEEDED_LATER, &segment, &chunk, &position);
    *latest = segment.max_timestamp;
    if (err) return;

    measure_slice(&chunk->chunk, position, 0, segment.until, true, slice);
    if (slice->len) slice->file = file_ref(chunk->file);
    cache_release(p, chunk, ITEM_USED_UP);
}
