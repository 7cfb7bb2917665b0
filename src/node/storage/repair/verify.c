/* See verify.h. The file is read through a window of a fixed size, and CRCs are computed piece by piece: a
 * damaged length may claim a gigabyte. */
#include "node/storage/repair/verify.h"

#include <isa-l/crc.h>

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "kafka/record/compress.h"

enum {
    WINDOW = 128 << 10,    /* small enough to stay in the processor's cache between the read and the CRC */
    DISK_WINDOW = 1 << 20, /* each request to a disk costs an interrupt and a wake-up */
    BLOCK = 4096,          /* what a disk reads, or fails to */
    SECTOR = 512,          /* what it writes whole, or not at all */
    ROT_MOST = 32 << 20,   /* bytes of damage that are distinguished from a torn write */
    LEGACY_AT_CRC = 12,
    LEGACY_AT_MAGIC = 16
};

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }

void verifier_start(struct verifier *v, struct file *file, const struct verify_limits *limits,
                    uint32_t position, int64_t next) {
    ASSERT(position <= limits->size && next >= limits->base);
    *v = (struct verifier){
        .limits = *limits, .file = file_ref(file), .position = position, .next = next, .epoch_agreed = true};
    v->window_cap =
        (uint32_t)least(WINDOW, limits->size - (limits->sums && limits->sums->ranges ? 0 : position));
    v->window = xmalloc(v->window_cap + 1);

    /* It may be a file from before a cleaning. */
    v->contradicted = limits->is_closed && limits->gaps && file_size(file) > limits->size;
}

void verifier_read_blocks(struct verifier *v) {
    ASSERT(!v->window_size);
    free(v->window);
    v->window_cap = (uint32_t)least(DISK_WINDOW, (v->limits.size / BLOCK + INT64_C(1)) * BLOCK);
    v->window = aligned_alloc(BLOCK, v->window_cap);
    if (!v->window) abort(); /* as xmalloc does */
    v->in_blocks = true;
}

void verifier_end(struct verifier *v) {
    file_unref(v->file);
    free(v->window);
    v->file = NULL;
    v->window = NULL;
}

/* ---- the window ---- */

/* Zeros stand in for the blocks that cannot be read. They are no batch. */
static int64_t read_around_errors(struct verifier *v, uint32_t at, uint32_t n) {
    memset(v->window, 0, n);
    for (uint32_t done = 0, part; done < n; done += part) {
        part = (uint32_t)least(BLOCK - (at + done) % BLOCK, n - done);
        if (file_pread(v->file, v->window + done, part, at + done) < 0) memset(v->window + done, 0, part);
    }
    return n;
}

/* Points *bytes at the file's bytes from `at` on. Returns how many there are: at least `wanted`, which must
 * lie within the segment's size. Or an error. */
static int64_t view(struct verifier *v, uint32_t at, uint32_t wanted, const uint8_t **bytes) {
    ASSERT(wanted > 0 && wanted <= v->limits.size - at && wanted <= v->window_cap);

    if (at < v->window_at || at + wanted > v->window_at + v->window_size) {
        uint32_t from = v->in_blocks ? at - at % BLOCK : at;
        uint32_t n = (uint32_t)least(v->window_cap, v->limits.size - from);
        if (at + wanted <= v->stops_at) n = (uint32_t)least(n, v->stops_at - from);
        v->window_size = 0;
        int64_t got = file_pread(v->file, v->window, n, from);
        if (got == OE_IO && v->tolerant) got = read_around_errors(v, from, n);
        if (got < 0) return got;

        memset(v->window + got, 0, n - (size_t)got); /* somebody has shortened the file */
        v->window_at = from;
        v->window_size = n;
    }
    *bytes = v->window + (at - v->window_at);
    return v->window_at + v->window_size - at;
}

/* ---- one batch ---- */

/* Bytes that look like a batch. */
struct candidate {
    uint32_t position, size;
    int64_t first, last;
    bool legacy; /* magic 0 or 1: it names only its last offset, and no epoch */
    uint8_t head[VERIFY_HEAD];
};

/* These three return 1 for yes, 0 for no, or an error. */
static int read_header(struct verifier *v, uint32_t position, struct candidate *c) {
    uint32_t left = v->limits.size - position, n = (uint32_t)least(VERIFY_HEAD, left);
    const uint8_t *bytes;
    if (left < LEGACY_HEADER_V0) return 0;
    int64_t have = view(v, position, n, &bytes);
    if (have < 0) return (int)have;

    int64_t size = batch_peek(bytes, n), first = batch_base_offset(bytes);
    if (size <= 0 || size > left || first < v->limits.base || first - v->limits.base > INT32_MAX) return 0;

    memcpy(c->head, bytes, n);
    c->position = position;
    c->size = (uint32_t)size;
    c->legacy = batch_magic(bytes) < 2;
    c->first = first;
    c->last = batch_last_offset(bytes);
    return c->last >= first && c->last - v->limits.base <= INT32_MAX;
}

static int has_right_crc(struct verifier *v, const struct candidate *c) {
    uint32_t crc = 0, end = c->position + c->size;
    uint32_t at = c->position + (c->legacy ? LEGACY_AT_MAGIC : BATCH_AT_ATTRIBUTES);
    if (c->position < v->stops_at && v->stops_at < end) v->stops_at = end;

    while (at < end) {
        const uint8_t *bytes;
        int64_t n = view(v, at, 1, &bytes);
        if (n < 0) return (int)n;

        n = least(n, end - at);
        crc = c->legacy ? crc32_gzip_refl(crc, bytes, (uint64_t)n) : crc32c(crc, bytes, (size_t)n);
        at += (uint32_t)n;
    }
    return crc == get_u32(c->head + (c->legacy ? LEGACY_AT_CRC : BATCH_AT_CRC));
}

static int read_successor(struct verifier *v, const struct candidate *c, struct candidate *successor) {
    int found = read_header(v, c->position + c->size, successor);
    return found > 0 && successor->legacy ? 0 : found;
}

/* ---- offsets, by the sums ---- */

/* Sums up the headers of the range's batches. 0: they do not lead to its end. */
static int sum_up_range(struct verifier *v, const struct offset_range *range, struct offset_range *found) {
    struct candidate c;
    uint32_t at = range->position;
    for (; at < range->position + range->size; at += c.size) {
        int readable = read_header(v, at, &c);
        if (readable <= 0) return readable;
        offset_range_add(found, c.first, at);
    }
    return at == range->position + range->size;
}

/* The range's headers are readable, but their sums differ from the recorded ones. */
static int explain_range(struct verifier *v, const struct offset_range *range,
                         const struct offset_range *found) {
    struct candidate c;
    int intact = 1;
    for (uint32_t at = range->position; at < range->position + range->size; at += c.size) {
        int readable = read_header(v, at, &c);
        if (readable <= 0) return readable;

        if (offset_range_blames(range, found, at)) {
            v->range.confirmed = true;
            v->range.misplaced = at;
            v->range.error = (int64_t)(found->sum - range->sum);
            return 0;
        }
        if (intact > 0) intact = has_right_crc(v, &c);
    }
    v->contradicted |= intact > 0;
    return intact < 0 ? intact : 0;
}

/* Makes v->range the verdict on the range with this position. */
static int judge_range(struct verifier *v, uint32_t position) {
    if (v->range.from <= position && position < v->range.to) return 0;
    const struct offset_range *range = v->limits.sums ? offset_sums_range(v->limits.sums, position) : NULL;
    v->range = (struct range_verdict){0};
    if (!range) return 0;

    struct offset_range found = {0};
    v->range = (struct range_verdict){.from = range->position, .to = range->position + range->size};
    int readable = v->range.to <= v->limits.size ? sum_up_range(v, range, &found) : 0;
    if (readable <= 0) return readable;

    v->range.confirmed = found.sum == range->sum && found.weighted == range->weighted;
    return v->range.confirmed ? 0 : explain_range(v, range, &found);
}

enum placement { PLACED_UNKNOWN, PLACED_RIGHT, PLACED_WRONG };

/* c follows the batches that the verifier has passed, in the range that it has judged. */
static enum placement find_placement(const struct verifier *v, const struct candidate *c) {
    const struct verify_limits *limits = &v->limits;
    if (v->range.confirmed && c->position < v->range.to)
        return v->range.error && c->position == v->range.misplaced ? PLACED_WRONG : PLACED_RIGHT;

    bool in_plain_head = limits->sums && c->position < offset_sums_contiguous(limits->sums);
    bool in_plain_tail = limits->has_plain_tail && c->position >= limits->plain_tail && !c->legacy;
    if (!in_plain_head && !in_plain_tail) return PLACED_UNKNOWN;
    return c->first == v->next ? PLACED_RIGHT : PLACED_WRONG;
}

/* A batch lies within one range, or before all of them. */
static bool crosses_range_border(const struct verifier *v, const struct candidate *c) {
    const struct offset_sums *sums = v->limits.sums;
    if (!sums || c->position >= sums->size) return false;

    uint32_t border = v->range.to ? v->range.to : offset_sums_contiguous(sums);
    return c->position + c->size > border;
}

int64_t verify_true_offset(struct file *file, const struct verify_limits *limits, uint32_t position) {
    struct verifier v;
    struct candidate c;
    verifier_start(&v, file, limits, 0, limits->base);
    v.tolerant = true; /* a bad sector among the records does not spoil the sums */
    bool known = !judge_range(&v, position) && v.range.error && v.range.misplaced == position &&
                 read_header(&v, position, &c) > 0;
    verifier_end(&v);
    return known ? c.first - v.range.error : -1;
}

/* ---- offsets, by the neighbours ---- */

static int64_t known_end(const struct verifier *v) {
    return v->limits.written_is_end ? v->limits.written : v->limits.end;
}

/* Does all that follows c agree that it lies `gap` offsets too high, like the batch before it? */
static int has_moved_along(struct verifier *v, const struct candidate *c, int64_t gap) {
    struct candidate batch = *c, successor;
    int64_t expected = c->last + 1 - gap;

    /* It takes two witnesses, because one may have a damaged offset itself. */
    for (int i = 0; i < 2; i++) {
        int found = read_successor(v, &batch, &successor);
        if (found < 0) return found;
        if (!found) {
            bool is_unbounded = i > 0 && known_end(v) == INT64_MAX;
            if (expected != known_end(v) && !is_unbounded) return 0;
            break;
        }

        if (successor.first != expected) return 0;
        expected = successor.last + 1;
        batch = successor;
    }
    return has_right_crc(v, c);
}

/* Is the header after c unreadable, or its offset too high for what follows? A second gap alone proves
 * nothing: Apache Kafka may have compacted the log before its policy was changed. */
static int is_successor_misplaced(struct verifier *v, const struct candidate *c) {
    struct candidate successor, third;
    if (c->position + c->size == v->limits.size) return 0;

    int found = read_header(v, c->position + c->size, &successor);
    if (found <= 0) return found < 0 ? found : 1;
    if (successor.first <= c->last) return 0;
    if (successor.first == c->last + 1) return has_moved_along(v, &successor, c->first - v->next);
    if (successor.last >= known_end(v)) return 1;

    found = read_successor(v, &successor, &third);
    return found > 0 ? third.first <= successor.last : found;
}

/* Does c end where the log is known to have been, before what may be a write that a crash has interrupted? */
static int may_precede_torn_write(struct verifier *v, const struct candidate *c) {
    uint32_t after = c->position + c->size;
    if (c->last + 1 != v->limits.written) return 0;
    if (v->limits.after_power_cut || v->limits.size - after < LEGACY_HEADER_V0) return 1;

    /* A kill leaves the beginning of the next batch, or the zeros of a preallocated file. */
    const uint8_t *bytes;
    int64_t have = view(v, after, sizeof(int64_t), &bytes);
    if (have < 0) return (int)have;
    return batch_base_offset(bytes) == v->limits.written || batch_base_offset(bytes) == 0;
}

/* A gap before a batch is usual after compaction, but a damaged offset makes one, too. *resume: where to
 * search for the next whole batch, if this one does not fit. */
static int fits_after_gap(struct verifier *v, const struct candidate *c, uint32_t *resume) {
    struct candidate successor;
    bool spans_written = v->next < v->limits.written && c->last >= v->limits.written;
    if (spans_written && !v->limits.written_in_gap) return 0; /* a batch had ended there */

    /* Where no gap is expected, a successor that is damaged too must not vouch for one. */
    int is_tail = may_precede_torn_write(v, c);
    if (is_tail < 0) return is_tail;
    bool needs_witness = v->limits.contiguous && !is_tail;
    int misplaced = needs_witness ? is_successor_misplaced(v, c) : 0;
    if (misplaced) return misplaced < 0 ? misplaced : 0;

    int found = read_successor(v, c, &successor);
    if (!found) {
        /* Beyond the recovery point, nothing shows where the last batch must end. */
        bool is_unbounded =
            v->limits.after_power_cut && v->limits.end == INT64_MAX && v->next >= v->limits.written;
        return !is_unbounded || !v->limits.contiguous;
    }
    if (found < 0 || successor.first > c->last) return found < 0 ? found : 1;

    /* The two overlap. It is this one's fault if they would fit without the gap, even if the successor has
     * damage of its own. */
    if (successor.first == v->next + (c->last - c->first) + 1) return 0;

    found = has_right_crc(v, &successor);
    if (found <= 0) return found < 0 ? found : !needs_witness;
    *resume = successor.position + successor.size; /* it may be either's */
    return 0;
}

/* A message of an old format names only its last offset, so a gap before it says nothing. */
static int precedes_successor(struct verifier *v, const struct candidate *c) {
    struct candidate successor;
    int found = read_header(v, c->position + c->size, &successor);
    if (found > 0 && successor.first >= v->next && successor.first <= c->last)
        found = has_right_crc(v, &successor);
    else if (found > 0)
        found = 0;
    return found < 0 ? found : !found;
}

/* ---- epochs, and the verdict ---- */

/* -1: the list has none. It begins with the log start, which may lie within the batch. */
static int32_t listed_epoch(const struct verifier *v, const struct candidate *c) {
    if (c->first >= v->limits.epochs_end) return -1;
    int32_t epoch = epochs_for_offset(v->limits.epochs, c->first);
    return epoch < 0 && c->last < v->limits.epochs_end ? epochs_for_offset(v->limits.epochs, c->last) : epoch;
}

static bool has_expected_epoch(const struct verifier *v, const struct candidate *c) {
    int32_t expected = c->legacy ? -1 : listed_epoch(v, c);
    return expected < 0 || batch_leader_epoch(c->head) == expected;
}

/* The epoch of the next intact batch after c, however much damage lies between; -1: there is none. 0 or the
 * error of the file. */
static int find_later_epoch(const struct verifier *v, const struct candidate *c, int32_t *epoch) {
    struct verify_limits limits = v->limits;
    struct verifier ahead;
    struct stretch found;
    int step;
    limits.epochs = NULL;
    verifier_start(&ahead, v->file, &limits, c->position + c->size, c->last + 1);
    ahead.tolerant = v->tolerant;
    while ((step = verifier_next(&ahead, &found)) == VERIFY_DAMAGE) continue;

    *epoch = step == VERIFY_END && limits.has_next_epoch ? limits.next_epoch : -1;
    if (step == VERIFY_BATCH && batch_magic(found.head) >= 2) {
        int32_t listed = listed_epoch(v, &(struct candidate){.first = found.from, .last = found.to - 1});
        *epoch = listed < 0 ? batch_leader_epoch(found.head) : listed;
    }
    verifier_end(&ahead);
    return step < 0 ? step : 0;
}

/* Where the list has no epoch, recovery takes them from the batches. One that is higher than
 * those on both sides must not be taken: no leader would know it. */
static int is_epoch_spike(struct verifier *v, const struct candidate *c) {
    int32_t own = batch_leader_epoch(c->head), before = epochs_for_offset(v->limits.epochs, c->first);
    if (own <= before) return 0;

    /* Usually the next header agrees, which saves the search. */
    struct candidate successor;
    int found = c->position + c->size < v->limits.size ? read_successor(v, c, &successor) : 0;
    if (found < 0) return found;
    int32_t next = found && listed_epoch(v, &successor) < 0 ? batch_leader_epoch(successor.head) : -1;
    if (found && (next == own || (next > own && successor.first == c->last + 1))) return 0;

    int32_t after;
    int err = find_later_epoch(v, c, &after);
    return err ? err : after >= 0 && before <= after && after < own;
}

/* The log's epochs come from a file without a checksum. So a batch is blamed only if its neighbours agree
 * with them. */
static int has_credible_epoch(struct verifier *v, const struct candidate *c) {
    if (!v->limits.epochs) return 1;
    if (!c->legacy && listed_epoch(v, c) < 0) {
        int spike = is_epoch_spike(v, c);
        v->found_spike = spike > 0;
        return spike < 0 ? spike : !spike;
    }

    struct candidate successor;
    bool before = v->epoch_agreed;
    v->epoch_agreed = has_expected_epoch(v, c);
    if (v->epoch_agreed || !before) return 1;

    int found = read_successor(v, c, &successor);
    if (found < 0) return found;
    return found && !has_expected_epoch(v, &successor);
}

static int is_intact(struct verifier *v, const struct candidate *c, uint32_t *resume) {
    if (c->first < v->next || c->last >= v->limits.end) return 0;
    enum placement placement = find_placement(v, c);
    if (placement == PLACED_WRONG) return 0;

    int whole = has_right_crc(v, c);
    if (whole > 0 && placement == PLACED_UNKNOWN && c->first > v->next)
        whole = c->legacy ? precedes_successor(v, c) : fits_after_gap(v, c, resume);
    return whole > 0 ? has_credible_epoch(v, c) : whole;
}

/* ---- a batch that claims to reach beyond the written bytes ---- */

/* Reads the lengths of records, and nothing at or after `limit`. */
struct record_walk {
    struct verifier *v;
    int64_t at, limit; /* positions */
    int err;
};

/* At the limit, or after an error, the walk ends there. A varint that is too long gives INT64_MIN. */
static int64_t walk_varint(struct record_walk *w) {
    const uint8_t *bytes;
    int64_t value = INT64_MIN, wanted = least(VARLONG_MAX, w->limit - w->at);
    int64_t have = wanted > 0 ? view(w->v, (uint32_t)w->at, (uint32_t)wanted, &bytes) : 0;
    if (have < 0) w->err = (int)have;

    int used = have > 0 ? get_varlong(bytes, bytes + wanted, &value) : 0;
    bool has_ended = have <= 0 || (!used && wanted < VARLONG_MAX);
    w->at = has_ended ? w->limit + 1 : w->at + used;
    return value;
}

static bool walk_has_ended(const struct record_walk *w) { return w->at > w->limit; }

/* Passes a key, a value or a part of a header. False: it reaches beyond `end`, its record's end. */
static bool walk_field(struct record_walk *w, int64_t end) {
    int64_t length = walk_varint(w);
    if (walk_has_ended(w) || length == -1) return true;
    if (length < 0 || length > end - w->at) return false;
    w->at += length;
    return true;
}

/* Passes a record. False: its lengths contradict each other, or the batch's, which ends at `batch_end`. */
static bool walk_record(struct record_walk *w, int64_t batch_end, bool is_last) {
    int64_t length = walk_varint(w);
    if (walk_has_ended(w)) return true;
    if (length <= 0 || length > batch_end - w->at) return false;

    int64_t end = w->at + length;
    if (is_last && end > w->v->limits.size && end != batch_end) return false;
    w->at++;        /* the attributes */
    walk_varint(w); /* the timestamp */
    walk_varint(w); /* the offset */
    for (int i = 0; i < 2; i++)
        if (!walk_field(w, end)) return false;

    for (int64_t headers = walk_varint(w); headers > 0 && !walk_has_ended(w); headers--)
        for (int i = 0; i < 2; i++)
            if (!walk_field(w, end)) return false;
    return walk_has_ended(w) || w->at == end;
}

/* The position after the records whose lengths fit together. limit + 1: they reach beyond it. */
static int64_t find_end_by_records(struct verifier *v, const uint8_t *head, uint32_t limit) {
    struct record_walk w = {.v = v, .at = v->position + BATCH_HEADER, .limit = limit};
    int64_t end = w.at, batch_end = v->position + batch_peek(head, BATCH_HEADER);
    for (int32_t left = batch_count(head); left > 0 && !walk_has_ended(&w); left--) {
        if (!walk_record(&w, batch_end, left == 1)) break;
        end = least(w.at, w.limit + 1);
    }
    return w.err ? w.err : end;
}

/* The first position up to which the bytes have the batch's CRC; 0: there is none. */
static int64_t find_end_by_crc(struct verifier *v, const uint8_t *head, uint32_t limit) {
    uint32_t crc = crc32c(0, head + BATCH_AT_ATTRIBUTES, BATCH_HEADER - BATCH_AT_ATTRIBUTES);
    for (uint32_t at = v->position + BATCH_HEADER; at < limit; at++) {
        const uint8_t *byte;
        int64_t have = view(v, at, 1, &byte);
        if (have < 0) return have;

        crc = crc32c(crc, byte, 1);
        if (crc == get_u32(head + BATCH_AT_CRC)) return at + 1;
    }
    return 0;
}

/* The limit, if the compressed stream reaches it. Otherwise the batch is damaged, which may have misled the
 * codec about its end, so only its header counts. */
static int64_t find_end_by_stream(struct verifier *v, const uint8_t *head, uint32_t limit) {
    uint32_t from = v->position + BATCH_HEADER;
    if (limit <= from) return from;

    uint8_t *stream = xmalloc(limit - from);
    int64_t got = 0;
    for (uint32_t at = from; at < limit; at += (uint32_t)got) {
        const uint8_t *bytes;
        if ((got = view(v, at, 1, &bytes)) < 0) break;
        memcpy(stream + (at - from), bytes, (size_t)least(got, limit - at));
    }

    struct codec *codec = codec_create();
    int64_t is_torn =
        got < 0 ? got : decompress_is_prefix(codec, batch_compression(head), stream, limit - from);
    codec_destroy(codec);
    free(stream);
    if (is_torn < 0) return is_torn;
    return is_torn ? limit : from;
}

/* A position before which all bytes belong to the batch at the verifier's position; 0: none is known; or an
 * error. `head` is its header. The bytes from `limit` on may never have been written. */
static int64_t find_own_end(struct verifier *v, const uint8_t *head, uint32_t limit) {
    bool is_current = batch_magic(head) == 2;
    if (is_current && batch_compression(head) == COMPRESSION_NONE) return find_end_by_records(v, head, limit);

    int64_t end = find_end_by_crc(v, head, limit);
    return end || !is_current ? end : find_end_by_stream(v, head, limit);
}

/* ---- after bad bytes ---- */

static int64_t offsets_of(const struct candidate *c) { return c->last - c->first + 1; }

/* How many offsets the bad bytes before c had, if they are one batch that still has its count; otherwise
 * 0. */
static int64_t offsets_before(const struct candidate *bad, const struct candidate *c) {
    if (!bad || bad->legacy || bad->position + bad->size != c->position) return 0;
    return batch_count(bad->head) == offsets_of(bad) ? offsets_of(bad) : 0;
}

/* The successor does not begin where c ends. Would it fit between c and what follows, if it did? */
static int is_successor_to_blame(struct verifier *v, const struct candidate *c,
                                 const struct candidate *successor) {
    struct candidate third;
    int64_t end = c->last + 1 + offsets_of(successor);
    if (successor->first < v->next) return 1;
    if (successor->position + successor->size == v->limits.size)
        return end == least(v->limits.end, v->limits.written);

    int found = read_successor(v, successor, &third);
    return found > 0 ? third.first == end : found;
}

/* Would the last batch end beyond an offset at which the log, or at least a batch, had ended? */
static bool overshoots(const struct verifier *v, const struct candidate *c) {
    const struct verify_limits *limits = &v->limits;
    if (v->next >= limits->written || c->last < limits->written) return false;
    return limits->written_is_end || (c->first < limits->written && !limits->written_in_gap);
}

/* No whole batch before c shows where it must begin, and its checksum does not cover that. A wrong offset
 * would put its records in the place of others. */
static int has_credible_offset(struct verifier *v, const struct candidate *bad, const struct candidate *c) {
    const struct verify_limits *limits = &v->limits;
    int64_t left_out = c->first - v->next, before = offsets_before(bad, c);
    if (c->legacy || (before && left_out == before)) return 1;

    bool follows_bad = bad && bad->position + bad->size == c->position;
    if (follows_bad && v->range.confirmed && c->position < v->range.to)
        return find_placement(v, c) == PLACED_RIGHT;

    struct candidate successor;
    int found = read_successor(v, c, &successor);
    if (found < 0) return found;
    if (found && successor.first == c->last + 1) return 1;

    bool leaves_room = left_out > 0 || c->position - v->position < BATCH_HEADER; /* for the bad bytes */
    if (limits->contiguous && (before || !leaves_room)) return 0;

    if (!found) {
        if (overshoots(v, c)) return 0;
        bool is_last = c->position + c->size == limits->size;
        return !is_last || !limits->contiguous || limits->gaps ||
               c->last + 1 >= least(limits->end, limits->written);
    }

    int blamed = is_successor_to_blame(v, c, &successor);
    if (blamed) return blamed;
    if (successor.first <= c->last || limits->contiguous) {
        int right = has_right_crc(v, &successor);
        return right < 0 ? right : !right;
    }

    /* Compaction explains the gap after it, but not that too few offsets are left for the bad bytes. */
    return left_out >= before && leaves_room;
}

/* Is this a batch at which the segment continues? Its offset is at most `highest`. */
static int continues_at(struct verifier *v, const struct candidate *bad, uint32_t position, int64_t highest,
                        struct candidate *c) {
    int found = read_header(v, position, c);
    if (found <= 0) return found;
    if (c->first < v->next || c->first > highest || c->last >= v->limits.end) return 0;

    int right = has_right_crc(v, c);
    return right > 0 ? has_credible_offset(v, bad, c) : right;
}

/* Where to look for it. */
struct search {
    uint32_t from, to; /* positions */
    int64_t highest;   /* offset */
};

/* Finds the next whole batch. `bad`: the header at the verifier's position, or NULL. */
static int find_continuation(struct verifier *v, const struct candidate *bad, struct search search,
                             struct candidate *c) {
    int64_t highest = search.highest;

    /* Mostly the length is right. Trying it first passes over records whose values are batches themselves. */
    if (bad && bad->position + bad->size >= search.from && bad->position + bad->size < search.to) {
        int found = continues_at(v, bad, bad->position + bad->size, highest, c);
        if (found && (found < 0 || c->first - v->next <= bad->last - bad->first + 1)) return found;
    }

    for (uint32_t at = search.from; at < search.to; at++) {
        int found = continues_at(v, bad, at, highest, c);
        if (found) return found;
    }
    return 0;
}

/* The position of the first sector, or rest of one, that may never have been written; or of the end of the
 * search; or an error. */
static int64_t find_unwritten(struct verifier *v, const struct candidate *bad) {
    /* A batch that is bad only by its epoch was written whole: zeros in it belong to its records. */
    int is_written = bad && bad->first == v->next ? has_right_crc(v, bad) : 0;
    if (is_written < 0) return is_written;
    uint32_t from = is_written ? bad->position + bad->size : v->position;

    static const uint8_t zeros[SECTOR];
    uint8_t offset[sizeof(int64_t)];
    uint32_t end = (uint32_t)least(v->limits.size, (int64_t)from + ROT_MOST);
    put_i64(offset, is_written ? bad->last + 1 : v->next);

    for (uint32_t at = from, n; at < end; at += n) {
        const uint8_t *bytes;
        n = (uint32_t)least(SECTOR - at % SECTOR, v->limits.size - at);
        int64_t have = view(v, at, n, &bytes);
        if (have < 0) return have;

        bool meant = at == from && n <= sizeof offset && !memcmp(offset, zeros, n);
        if (!meant && !memcmp(bytes, zeros, n)) return at;
    }
    return end;
}

/* Are the bytes from the verifier's position to the file's end one batch, though a damaged one? `head` is its
 * header. Then c says where the next one would begin. */
static int is_last_batch(struct verifier *v, const uint8_t *head, struct candidate *c) {
    *c = (struct candidate){.position = v->position, .size = v->limits.size - v->position};
    memcpy(c->head, head, BATCH_HEADER);
    int right = has_right_crc(v, c);
    if (right < 0 || (!right && batch_peek(head, BATCH_HEADER) != c->size)) return right;

    int64_t offsets = batch_last_offset_delta(head) + INT64_C(1);
    c->position = v->limits.size;
    c->first = v->limits.end < INT64_MAX ? v->limits.end : v->next + offsets;
    return c->first > v->next && (right || v->limits.end < INT64_MAX || offsets == batch_count(head));
}

/* A power cut has left bad bytes beyond what is known to be on the disk. A torn write shows as sectors of
 * zeros, or as a file that ends within a batch. Other bytes were written whole, and damaged later: perhaps
 * days ago, because the recovery point moves only when the log is flushed. */
static int find_continuation_after_rot(struct verifier *v, const struct candidate *bad, uint32_t resume,
                                       struct candidate *c) {
    uint8_t head[BATCH_HEADER];
    const uint8_t *bytes;
    int64_t have = view(v, v->position, BATCH_HEADER, &bytes);
    if (have < 0) return (int)have;
    memcpy(head, bytes, sizeof head);

    int64_t unwritten = find_unwritten(v, bad);
    if (unwritten < 0) return (int)unwritten;

    /* If the written bytes seem to end within the batch, its length may be damaged. But what looks like the
     * next batch may also be the value of one of its records, so the search begins after those. */
    bool is_overlong =
        batch_base_offset(head) == v->next && v->position + batch_peek(head, BATCH_HEADER) > unwritten;
    int64_t own_end = is_overlong ? find_own_end(v, head, (uint32_t)unwritten) : 0;
    if (own_end < 0) return (int)own_end;
    if (own_end > resume) resume = (uint32_t)own_end;

    int found = find_continuation(v, bad, (struct search){resume, (uint32_t)unwritten + 1, INT64_MAX}, c);
    if (found < 0) return found;
    if (!found) return unwritten == v->limits.size ? is_last_batch(v, head, c) : 0;
    if (!is_overlong || own_end) return 1;

    /* The magic is old or damaged, so only the offset is left as a sign. The header has it twice. */
    return c->first == batch_last_offset(head) + 1 || c->first == v->next + batch_count(head);
}

static int pass(struct verifier *v, struct stretch *s, uint32_t position, int64_t next,
                enum verify_step step) {
    *s = (struct stretch){
        .position = v->position, .size = position - v->position, .from = v->next, .to = next};
    v->position = position;
    v->next = next;
    return (int)step;
}

static int pass_bad_bytes(struct verifier *v, const struct candidate *bad, uint32_t resume,
                          struct stretch *s) {
    const struct verify_limits *limits = &v->limits;
    struct candidate c;
    v->epoch_agreed = true;

    int found = 0;
    struct search search = {resume, limits->size, limits->in_order ? INT64_MAX : limits->written};
    if (limits->in_order || v->next < limits->written)
        found = find_continuation(v, bad, search, &c);
    else if (limits->after_power_cut && limits->size - v->position > BATCH_HEADER)
        found = find_continuation_after_rot(v, bad, resume, &c);
    if (found < 0) return found;
    if (found) return pass(v, s, c.position, c.first, VERIFY_DAMAGE);

    int64_t due = least(limits->end, limits->written);
    if (v->next < due) return pass(v, s, limits->size, due, VERIFY_DAMAGE);
    return pass(v, s, limits->size, v->next, VERIFY_TORN);
}

int verifier_next(struct verifier *v, struct stretch *s) {
    struct candidate c;
    if (v->position == v->limits.size) {
        int64_t due = least(v->limits.end, v->limits.written);
        if (v->limits.gaps) due = least(due, v->limits.reach);
        return v->next < due ? pass(v, s, v->position, due, VERIFY_DAMAGE) : VERIFY_END;
    }

    int err = judge_range(v, v->position);
    if (err) return err;

    uint32_t resume = v->position + 1;
    v->found_spike = false;
    int found = read_header(v, v->position, &c);
    int whole = found > 0 ? is_intact(v, &c, &resume) : found;
    if (whole < 0) return whole;

    /* Its length and offsets are right. Together with damage after it, it might look like a torn tail. */
    if (v->found_spike) return pass(v, s, c.position + c.size, c.last + 1, VERIFY_DAMAGE);
    if (!whole) return pass_bad_bytes(v, found ? &c : NULL, resume, s);

    v->contradicted |= crosses_range_border(v, &c);
    pass(v, s, c.position + c.size, c.last + 1, VERIFY_BATCH);
    s->from = c.first;
    s->head_size = (uint32_t)least(c.size, VERIFY_HEAD);
    s->head = memcpy(v->head, c.head, s->head_size);
    return VERIFY_BATCH;
}
