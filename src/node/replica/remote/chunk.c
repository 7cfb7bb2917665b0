/* See chunk.h. The indexes are Kafka's files, with big-endian entries:
 *
 *   offsets       relative last offset of a batch 4 | its position 4
 *   times         timestamp 8 | relative offset 4
 *   transactions  version 2 | producer id 8 | first offset 8 | marker's offset 8 | last stable offset 8 */
#include "node/replica/remote/chunk.h"

#include "base/search.h"
#include "kafka/record/batch.h"

enum { OFFSET_ENTRY = 8, TIME_ENTRY = 12, ABORT_ENTRY = 34, MARK_BYTES = 8 << 10 };

/* ---- where chunks begin ---- */

/* Begins a chunk at an entry of the index, if a boundary comes before the next one. False: the chunk before
 * it would be too large. */
static bool begin_chunk_if_due(struct chunk_starts *starts, int64_t offset, int64_t position,
                               int64_t next_position) {
    if (position <= 0 || chunk_boundary_from(position) >= next_position) return true;
    if (position - starts->at[starts->n - 1].position > CHUNK_BYTES_MAX) return false;

    vec_push(starts, (struct chunk_start){(uint32_t)position, .from = offset, .named = offset});
    return true;
}

bool chunks_from_index(const struct segment_bounds *segment, const uint8_t *index, size_t len,
                       struct chunk_starts *starts) {
    vec_push(starts, (struct chunk_start){.from = segment->start, .named = -1});

    int64_t last_offset = -1, last_position = -1;
    for (size_t at = 0; at + OFFSET_ENTRY <= len; at += OFFSET_ENTRY) {
        int64_t offset = segment->start + get_u32(index + at), position = get_u32(index + at + 4);
        if (offset <= last_offset || offset >= segment->end) return false;
        if (position <= last_position || position >= segment->size) return false;
        if (!begin_chunk_if_due(starts, last_offset, last_position, position)) return false;
        last_offset = offset;
        last_position = position;
    }

    return begin_chunk_if_due(starts, last_offset, last_position, segment->size) &&
           segment->size - starts->at[starts->n - 1].position <= CHUNK_BYTES_MAX;
}

/* Are its offsets in order, from `next` on, and within the segment? A message of magic 0 or 1 names only its
 * last offset. */
static bool offsets_fit(const struct segment_bounds *segment, const uint8_t *batch, int64_t next) {
    int64_t base = batch_base_offset(batch);
    if (base < next || base >= segment->end) return false;
    return batch_last_offset(batch) >= base && batch_last_offset(batch) < segment->end;
}

/* The size of the batch whose header is within these len bytes; 0: there is none. */
static int64_t size_by_header(const uint8_t *batch, size_t len) {
    int64_t size = batch_peek(batch, len);
    if (size <= 0) return 0;
    return (int64_t)len >= (size < BATCH_HEADER ? size : BATCH_HEADER) ? size : 0;
}

bool chunk_scan_add(struct chunk_scan *scan, const struct segment_bounds *segment, const uint8_t *bytes,
                    size_t len) {
    int64_t first = scan->position, end = first + (int64_t)len;

    while (scan->position < end) {
        const uint8_t *batch = bytes + (scan->position - first);
        size_t left = (size_t)(end - scan->position);
        if (left < BATCH_HEADER && end < segment->size) break;

        int64_t size = size_by_header(batch, left);
        bool sound =
            size && scan->position + size <= segment->size && offsets_fit(segment, batch, scan->next);

        /* A gap may be records that a damaged header hides. Within a chunk, the CRC of that batch reveals
         * it. */
        int64_t least = sound && batch_base_offset(batch) > scan->next ? CHUNK_BYTES_MAX / 2 : CHUNK_BYTES;
        bool due = !scan->starts.n || scan->position - scan->starts.at[scan->starts.n - 1].position >= least;
        if (due || !sound)
            vec_push(&scan->starts, (struct chunk_start){(uint32_t)scan->position, scan->next, -1, !sound});
        if (!sound) return false;

        scan->position += size;
        scan->next = batch_last_offset(batch) + 1;
    }
    return true;
}

/* ---- their batches ---- */

/* Gaps between offsets are legal: compaction leaves them. But a base offset that was damaged upwards looks
 * the same, until the batch after it overlaps. */
static bool overlaps_next(const uint8_t *batch, int64_t size, size_t left) {
    return left >= (size_t)size + sizeof(int64_t) &&
           batch_base_offset(batch + size) <= batch_last_offset(batch);
}

void chunk_verify(struct chunk *chunk, const struct segment_bounds *segment, const struct chunk_start *start,
                  const uint8_t *bytes, uint32_t len, uint32_t more) {
    bool confirmed = start->named < 0;
    *chunk = (struct chunk){.bytes = bytes, .end = confirmed ? start->from : segment->start};

    while (chunk->good < len) {
        const uint8_t *batch = bytes + chunk->good;
        uint32_t left = len - chunk->good;
        int64_t size = size_by_header(batch, left);
        if (!size || size > left || batch_check(batch, (size_t)size)) break;
        if (!offsets_fit(segment, batch, chunk->end)) break;

        bool named = batch_last_offset(batch) == start->named;
        bool after_gap = batch_base_offset(batch) > chunk->end && !named;
        if (after_gap && overlaps_next(batch, size, (size_t)left + more)) break;
        if (batch_magic(batch) >= 2 && batch_leader_epoch(batch) > segment->last_epoch) break;

        if (!chunk->marks.n || chunk->good - chunk->marks.at[chunk->marks.n - 1].position >= MARK_BYTES)
            vec_push(&chunk->marks, (struct chunk_mark){chunk->end, chunk->good});
        confirmed |= named;
        chunk->transactional |= batch_magic(batch) >= 2 && batch_is_transactional(batch);
        chunk->end = batch_last_offset(batch) + 1;
        chunk->good += (uint32_t)size;
    }

    /* The index has sent us to another place than it meant, so records may lie before this one. */
    if (!confirmed) {
        chunk->good = 0;
        chunk->marks.n = 0;
    }

    /* The next chunk cannot tell that its first base offset was damaged downwards. */
    bool next_overlaps = more >= sizeof(int64_t) && batch_base_offset(bytes + len) < chunk->end;
    chunk->whole = chunk->good == len && !start->damaged && !next_overlaps;
}

uint32_t chunk_find(const struct chunk *chunk, int64_t offset) {
    int after = lower_bound(i, chunk->marks.n, chunk->marks.at[i].from <= offset);
    uint32_t at = after ? chunk->marks.at[after - 1].position : 0;

    while (at < chunk->good && batch_last_offset(chunk->bytes + at) < offset)
        at += (uint32_t)batch_size(chunk->bytes + at);
    return at;
}

uint32_t chunk_floor(const struct chunk *chunk, int64_t position) {
    if (position >= chunk->good) return chunk->good;

    int after = lower_bound(i, chunk->marks.n, chunk->marks.at[i].position <= position);
    uint32_t at = chunk->marks.at[after - 1].position;
    while (at + batch_size(chunk->bytes + at) <= position) at += (uint32_t)batch_size(chunk->bytes + at);
    return at;
}

/* ---- the other indexes ---- */

static struct log_position time_entry(const struct segment_bounds *segment, const uint8_t *index, size_t i) {
    const uint8_t *entry = index + i * TIME_ENTRY;
    return (struct log_position){segment->start + get_u32(entry + 8), get_i64(entry), NO_LEADER_EPOCH};
}

bool time_index_is_sound(const struct segment_bounds *segment, const uint8_t *index, size_t len) {
    struct log_position last = {-1, INT64_MIN, NO_LEADER_EPOCH};
    for (size_t i = 0; i < len / TIME_ENTRY; i++) {
        struct log_position entry = time_entry(segment, index, i);
        if (entry.timestamp <= last.timestamp || entry.offset < last.offset) return false;
        last = entry;
    }
    return len % TIME_ENTRY == 0 && last.offset < segment->end;
}

bool time_index_before(const struct segment_bounds *segment, const uint8_t *index, size_t len,
                       int64_t timestamp, struct log_position *entry) {
    size_t earlier = lower_bound(i, len / TIME_ENTRY, time_entry(segment, index, i).timestamp < timestamp);
    if (earlier) *entry = time_entry(segment, index, earlier - 1);
    return earlier > 0;
}

bool aborts_from_index(const struct segment_bounds *segment, const uint8_t *index, size_t len,
                       struct log_aborts *aborts) {
    if (len % ABORT_ENTRY) return false;

    int64_t next = segment->start;
    for (const uint8_t *b = index; b < index + len; b += ABORT_ENTRY) {
        struct log_abort e = {get_i64(b + 2), get_i64(b + 10), get_i64(b + 18), get_i64(b + 26)};
        if (get_i16(b) != 0 || e.producer_id < 0 || e.last_offset < next || e.last_offset >= segment->end)
            return false;
        if (e.first_offset < 0 || e.first_offset > e.last_offset || e.last_stable > e.last_offset + 1)
            return false;

        vec_push(aborts, e);
        next = e.last_offset + 1;
    }
    return true;
}
