/* Finds offsets by time in the whole of a tiered log, for ListOffsets.
 *
 * The metadata has each segment's largest timestamp, so only a segment that has the answer is read. Its time
 * index says where to begin. The index may have no checksum, so it counts only if the batch that it names has
 * the time that it says. The local log is searched last, without releasing the lock in between: local
 * retention could otherwise move a segment from the part still to be searched to the part that is done. */
#include "base/err.h"
#include "base/io/fs/memory_file.h"
#include "kafka/record/record.h"
#include "node/replica/internal.h"
#include "node/replica/remote/cache.h"

enum { PLAIN_LIMIT = 256 << 20 };

static const struct log_position NOT_FOUND = {-1, -1, -1};

/* Moves *from past what the time index rules out. */
static int skip_by_index(struct replica *p, const struct stored *segment, int64_t timestamp, int64_t *from) {
    struct item *index, *chunk = NULL;
    if (segment->bounds.size <= CHUNK_BYTES) return 0;
    int err = find_index(p, segment, ITEM_TIMES, NEEDED_NOW, &index);
    if (err || !index) return err;

    struct log_position entry;
    uint32_t position;
    bool helps = !index->times_are_wrong &&
                 time_index_before(&segment->bounds, memory_file_bytes(index->file), index->order.len,
                                   timestamp, &entry) &&
                 entry.offset > *from && entry.offset < segment->until;
    if (helps) err = find_batch(p, segment, entry.offset, NEEDED_NOW, &chunk, &position);

    if (helps && !err) {
        index->times_are_wrong =
            !chunk || batch_max_timestamp(chunk->chunk.bytes + position) != entry.timestamp;
        if (!index->times_are_wrong) *from = entry.offset;
    }
    if (chunk) cache_release(p, chunk, ITEM_IN_USE);
    cache_release(p, index, err > 0 ? ITEM_IN_USE : ITEM_USED_UP);
    return err;
}

/* Sets *found if the batch has a record from this offset on that is late enough. */
static int search_batch(const uint8_t *batch, int64_t timestamp, int64_t from, struct codec *codec,
                        struct log_position *found) {
    struct record_iter records;
    struct record r;
    int more = record_iter_start(&records, codec, batch, (size_t)batch_size(batch), PLAIN_LIMIT);
    if (!more)
        while ((more = record_iter_next(&records, &r)) > 0)
            if (r.timestamp >= timestamp && r.offset >= from) break;
    record_iter_end(&records);

    int32_t epoch = batch_magic(batch) >= 2 ? batch_leader_epoch(batch) : NO_LEADER_EPOCH;
    if (more > 0) *found = (struct log_position){r.offset, r.timestamp, epoch};
    return more < 0 ? OE_IO : 0;
}

/* Searches from *from on, and moves it past each batch that is ruled out. */
static int search_segment(struct replica *p, const struct stored *segment, int64_t timestamp, int64_t *from,
                          struct codec *codec, struct log_position *found) {
    int err = skip_by_index(p, segment, timestamp, from);

    while (!err && found->offset < 0) {
        struct item *chunk;
        uint32_t at;
        if ((err = find_batch(p, segment, *from, NEEDED_NOW, &chunk, &at)) || !chunk) break;

        for (uint32_t end = chunk_find(&chunk->chunk, segment->until); at < end;) {
            const uint8_t *batch = chunk->chunk.bytes + at;
            if (batch_max_timestamp(batch) >= timestamp)
                err = search_batch(batch, timestamp, *from, codec, found);
            if (err || found->offset >= 0) break;
            *from = batch_last_offset(batch) + 1;
            at += (uint32_t)batch_size(batch);
        }

        bool ours_end_here = at < chunk->chunk.good;
        cache_release(p, chunk, ITEM_USED_UP);
        if (ours_end_here) break;
    }
    return err;
}

static int search_remote(struct replica *p, int64_t timestamp, struct remote_search *search,
                         struct codec *codec, struct log_position *found) {
    if (search->next < log_start_offset(p->log)) search->next = log_start_offset(p->log);

    struct stored segment;
    for (;; search->next = segment.until) {
        int err = stored_find_time(p, search->next, timestamp, &segment);
        if (err) return err == OE_RANGE ? 0 : err;

        search->next = segment.from;
        err = search_segment(p, &segment, timestamp, &search->next, codec, found);
        if (err || found->offset >= 0) return err;
    }
}

int remote_offset_for_timestamp(struct replica *p, int64_t timestamp, struct remote_search *search,
                                struct codec *codec, struct log_position *found) {
    for (;; log_let_others(p->log)) {
        *found = NOT_FOUND;
        int err = search_remote(p, timestamp, search, codec, found);
        if (err || found->offset >= 0) return err;
        if ((err = log_offset_for_timestamp(p->log, timestamp, codec, found)) <= 0) return err;
    }
}

/* The first remote segment with the largest timestamp, among those from `least` to `most`. Its max_timestamp
 * is -1 if there is none. */
static int find_latest_segment(struct replica *p, int64_t least, int64_t most, struct stored *latest) {
    struct stored segment;
    latest->max_timestamp = -1;

    for (int64_t at = log_start_offset(p->log);; at = segment.until) {
        int err = stored_find_time(p, at, least, &segment);
        if (err) return err == OE_RANGE ? 0 : err;
        if (segment.max_timestamp > latest->max_timestamp && segment.max_timestamp <= most) *latest = segment;
    }
}

int remote_max_timestamp(struct replica *p, struct remote_search *search, struct codec *codec,
                         struct log_position *found) {
    int err;
    while ((err = log_max_timestamp(p->log, codec, found)) > 0) log_let_others(p->log);
    if (err) return err;

    /* A segment's latest record may be of another leader's history, or the metadata may have its file's time.
     * Then the segment with the next smaller timestamp is tried. */
    for (int64_t most = search->has_candidate ? search->candidate : INT64_MAX;;
         most = search->candidate - 1) {
        struct stored latest;
        err = find_latest_segment(p, found->timestamp, most, &latest);
        if (err || latest.max_timestamp < 0) return err;

        /* It continues where the last call had to wait: the segment may be larger than the cache. As in a
         * local log, the record may lie below the log start. */
        if (!search->has_candidate || search->candidate != latest.max_timestamp)
            *search = (struct remote_search){.has_candidate = true, .candidate = latest.max_timestamp};
        if (search->next < latest.bounds.start) search->next = latest.bounds.start;

        struct log_position remote = NOT_FOUND;
        err = search_segment(p, &latest, search->candidate, &search->next, codec, &remote);
        if (remote.offset >= 0) *found = remote;
        if (err || remote.offset >= 0) return err;
    }
}
