/* See checksum_file.h. */
#include "node/storage/checksums/checksum_file.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/search.h"

enum entry_kind { HEADER = 1, SEGMENT, ABORTS, FORGET, EPOCHS, OFFSETS, COMMIT, SUCCESSOR };
enum { AT_LENGTH = 4, AT_KIND = 8, AT_FIELDS = 9 };
enum { HEADER_BYTES = 12, SEGMENT_BYTES = 57, RANGE_BYTES = 28, ABORTS_BYTES = 16, FORGET_BYTES = 16 };
enum { EPOCH_BYTES = 12, TAG_BYTES = 8, OFFSETS_BYTES = 25, SUCCESSOR_BYTES = 12 };
enum { GAPS_AHEAD = 1, MAY_LACK_MARKERS = 2 }; /* the flags of OFFSETS */
enum { SEARCH_BYTES = 64 << 10 };              /* after a bad entry, for a whole one */
enum { SECTOR = 512 };                         /* what a disk writes whole, or not at all */

/* ---- writing ---- */

/* Returns the place of the entry's fields. */
static uint8_t *begin_entry(struct strbuf *out, enum entry_kind kind, size_t fields) {
    uint8_t *entry = strbuf_reserve(out, AT_FIELDS + fields);
    ASSERT(entry);
    put_u32(entry + AT_LENGTH, (uint32_t)fields + 1);
    entry[AT_KIND] = (uint8_t)kind;
    return entry + AT_FIELDS;
}

static void end_entry(struct strbuf *out, uint8_t *fields) {
    uint8_t *entry = fields - AT_FIELDS;
    size_t size = AT_KIND + (size_t)get_u32(entry + AT_LENGTH);
    put_u32(entry, crc32c(0, entry + AT_LENGTH, size - AT_LENGTH));
    out->len += size;
}

static void put_index_sum(uint8_t *p, struct index_sum sum) {
    put_u32(p, sum.size);
    put_u32(p + 4, sum.crc);
}

void checksum_file_add_header(struct strbuf *out, uint64_t lineage, uint32_t sequence) {
    ASSERT(!out->len && lineage);
    uint8_t *p = begin_entry(out, HEADER, HEADER_BYTES);
    put_u64(p, lineage);
    put_u32(p + 8, sequence);
    end_entry(out, p);
}

static size_t count_ranges(const struct segment_record *segment) {
    return segment->sums.offsets.ranges ? (size_t)segment->sums.offsets.ranges->n : 0;
}

static size_t segment_bytes(const struct segment_record *segment) {
    return SEGMENT_BYTES + count_ranges(segment) * RANGE_BYTES;
}

static void put_segment(uint8_t *p, const struct segment_record *segment) {
    const struct offset_sums *offsets = &segment->sums.offsets;
    put_i64(p, segment->base);
    put_u32(p + 8, segment->size);
    p[12] = (uint8_t)segment->state;
    put_i64(p + 13, segment->sums.reach);
    put_i64(p + 21, segment->max_timestamp);
    put_i32(p + 29, segment->max_timestamp_offset);
    put_index_sum(p + 33, segment->sums.times);
    put_index_sum(p + 41, segment->sums.aborts);
    put_u32(p + 49, offsets->size);
    put_u32(p + 53, offsets->end);

    for (size_t i = 0; i < count_ranges(segment); i++) {
        const struct offset_range *range = &offsets->ranges->at[i];
        uint8_t *r = p + SEGMENT_BYTES + i * RANGE_BYTES;
        put_u32(r, range->position);
        put_u32(r + 4, range->size);
        put_u32(r + 8, range->begin);
        put_u64(r + 12, range->sum);
        put_u64(r + 20, range->weighted);
    }
}

void checksum_file_add_segment(struct strbuf *out, const struct segment_record *segment) {
    uint8_t *p = begin_entry(out, SEGMENT, segment_bytes(segment));
    put_segment(p, segment);
    end_entry(out, p);
}

void checksum_file_add_successor(struct strbuf *out, const struct successor_record *successor) {
    ASSERT(successor->to > successor->segment.base);
    uint8_t *p = begin_entry(out, SUCCESSOR, SUCCESSOR_BYTES + segment_bytes(&successor->segment));
    put_i64(p, successor->to);
    put_u32(p + 8, successor->crc);
    put_segment(p + SUCCESSOR_BYTES, &successor->segment);
    end_entry(out, p);
}

void checksum_file_add_aborts(struct strbuf *out, int64_t base, struct index_sum aborts) {
    uint8_t *p = begin_entry(out, ABORTS, ABORTS_BYTES);
    put_i64(p, base);
    put_index_sum(p + 8, aborts);
    end_entry(out, p);
}

void checksum_file_add_forget(struct strbuf *out, int64_t from, int64_t to) {
    uint8_t *p = begin_entry(out, FORGET, FORGET_BYTES);
    put_i64(p, from);
    put_i64(p + 8, to);
    end_entry(out, p);
}

void checksum_file_add_epochs(struct strbuf *out, const struct epochs *epochs) {
    uint8_t *p = begin_entry(out, EPOCHS, (size_t)epochs->n * EPOCH_BYTES);
    for (size_t i = 0; i < (size_t)epochs->n; i++) {
        put_i32(p + i * EPOCH_BYTES, epochs->at[i].epoch);
        put_i64(p + i * EPOCH_BYTES + 4, epochs->at[i].offset);
    }
    end_entry(out, p);
}

void checksum_file_add_offsets(struct strbuf *out, const struct offsets_record *offsets) {
    uint8_t *p = begin_entry(out, OFFSETS, OFFSETS_BYTES + (offsets->unchecked_end ? 8 : 0));
    put_i64(p, offsets->start);
    put_i64(p + 8, offsets->clean_point);
    put_i64(p + 16, offsets->recovery_point);
    p[24] = (offsets->gaps_ahead ? GAPS_AHEAD : 0) | (offsets->may_lack_markers ? MAY_LACK_MARKERS : 0);
    if (offsets->unchecked_end) put_i64(p + OFFSETS_BYTES, offsets->unchecked_end);
    end_entry(out, p);
}

static bool has_tags(const struct epochs *epochs) {
    for (int i = 0; i < epochs->n; i++)
        if (epochs->at[i].tag != NO_TAG) return true;
    return epochs->first_tag != NO_TAG;
}

void checksum_file_add_commit(struct strbuf *out, const struct epochs *epochs) {
    size_t tags = epochs && has_tags(epochs) ? (size_t)epochs->n + 1 : 0;
    uint8_t *p = begin_entry(out, COMMIT, tags * TAG_BYTES);
    for (size_t i = 0; i < tags; i++)
        put_u64(p + i * TAG_BYTES, i ? epochs->at[i - 1].tag : epochs->first_tag);
    end_entry(out, p);
}

/* ---- reading; each returns false for fields that this version cannot have written ---- */

static struct index_sum get_index_sum(const uint8_t *p) {
    return (struct index_sum){get_u32(p), get_u32(p + 4)};
}

/* The place of the first segment at or above this base. */
static int find_segment(const struct checksum_file *file, int64_t base) {
    return lower_bound(i, file->segments.n, file->segments.at[i].base < base);
}

static void forget_segments(struct checksum_file *file, int64_t from, int64_t to) {
    int first = find_segment(file, from), after = find_segment(file, to);
    if (first >= after) return;

    struct segment_record *all = file->segments.at;
    for (int i = first; i < after; i++) offset_sums_free(&all[i].sums.offsets);
    memmove(all + first, all + after, (size_t)(file->segments.n - after) * sizeof *all);
    file->segments.n -= after - first;
}

static void forget_successor(struct checksum_file *file) {
    offset_sums_free(&file->successor.segment.sums.offsets);
    file->successor = (struct successor_record){.to = 0};
}

void checksum_file_forget(struct checksum_file *file, int64_t from, int64_t to) {
    forget_segments(file, from, to);
    if (from < file->successor.to && file->successor.segment.base < to) forget_successor(file);
}

/* Takes over the record's sums. */
static void set_segment(struct checksum_file *file, const struct segment_record *segment) {
    forget_segments(file, segment->base, segment->base + 1);
    int place = find_segment(file, segment->base);
    vec_insert(&file->segments, place, *segment);
}

void checksum_file_promote_successor(struct checksum_file *file) {
    ASSERT(file->successor.to);
    set_segment(file, &file->successor.segment);
    file->successor = (struct successor_record){.to = 0};
}

/* The ranges must follow each other up to the end of what is covered. */
static bool read_ranges(struct offset_sums *offsets, const uint8_t *p, size_t n) {
    if (!n) return true;

    uint64_t next = get_u32(p);
    for (size_t at = 0; at < n; at += RANGE_BYTES) {
        if (get_u32(p + at) != next || !get_u32(p + at + 4)) return false;
        next += get_u32(p + at + 4);
    }
    if (next != offsets->size) return false;

    offsets->ranges = xcalloc(1, sizeof *offsets->ranges);
    for (const uint8_t *r = p; r < p + n; r += RANGE_BYTES)
        vec_push(offsets->ranges, (struct offset_range){get_u32(r), get_u32(r + 4), get_u32(r + 8),
                                                        get_u64(r + 12), get_u64(r + 20)});
    return true;
}

static bool get_segment(struct segment_record *segment, const uint8_t *p, size_t n) {
    if (n < SEGMENT_BYTES || (n - SEGMENT_BYTES) % RANGE_BYTES) return false;
    *segment = (struct segment_record){.base = get_i64(p),
                                       .size = get_u32(p + 8),
                                       .state = p[12],
                                       .max_timestamp = get_i64(p + 21),
                                       .max_timestamp_offset = get_i32(p + 29),
                                       .sums = {.offsets = {.size = get_u32(p + 49), .end = get_u32(p + 53)},
                                                .reach = get_i64(p + 13),
                                                .times = get_index_sum(p + 33),
                                                .aborts = get_index_sum(p + 41)}};
    if (segment->base < 0 || segment->base == INT64_MAX) return false;
    return read_ranges(&segment->sums.offsets, p + SEGMENT_BYTES, n - SEGMENT_BYTES);
}

static bool read_segment(struct checksum_file *file, const uint8_t *p, size_t n) {
    struct segment_record segment;
    if (!get_segment(&segment, p, n)) return false;

    set_segment(file, &segment);
    return true;
}

static bool read_successor(struct checksum_file *file, const uint8_t *p, size_t n) {
    struct successor_record *successor = &file->successor;
    forget_successor(file);
    if (n < SUCCESSOR_BYTES) return false;
    if (!get_segment(&successor->segment, p + SUCCESSOR_BYTES, n - SUCCESSOR_BYTES)) return false;

    successor->to = get_i64(p);
    successor->crc = get_u32(p + 8);
    return successor->to > successor->segment.base;
}

static void read_aborts(struct checksum_file *file, const uint8_t *p) {
    int place = find_segment(file, get_i64(p));
    if (place < file->segments.n && file->segments.at[place].base == get_i64(p))
        file->segments.at[place].sums.aborts = get_index_sum(p + 8);
}

static bool read_epochs(struct checksum_file *file, const uint8_t *p, size_t n) {
    if (n % EPOCH_BYTES) return false;

    epochs_clear(&file->epochs);
    file->epochs.first_tag = NO_TAG;
    for (const uint8_t *e = p; e < p + n; e += EPOCH_BYTES) {
        if (get_i32(e) < 0 || get_i64(e + 4) < 0) return false;
        epochs_assign(&file->epochs, get_i32(e), get_i64(e + 4));
    }
    return true;
}

/* Fields of another size are left to the version that has written them. */
static void read_commit(struct checksum_file *file, const uint8_t *p, size_t n) {
    struct epochs *epochs = &file->epochs;
    file->sequence++;
    if (n != ((size_t)epochs->n + 1) * TAG_BYTES) return;

    epochs->first_tag = get_u64(p);
    for (size_t i = 0; i < (size_t)epochs->n; i++) epochs->at[i].tag = get_u64(p + (i + 1) * TAG_BYTES);
}

static bool read_offsets(struct offsets_record *offsets, const uint8_t *p, size_t n) {
    if (n != OFFSETS_BYTES && n != OFFSETS_BYTES + 8) return false;
    if (get_i64(p) < 0 || get_i64(p + 8) < -1) return false;

    int64_t unchecked_end = n > OFFSETS_BYTES ? get_i64(p + OFFSETS_BYTES) : 0;
    *offsets = (struct offsets_record){get_i64(p),         get_i64(p + 8), get_i64(p + 16),
                                       p[24] & GAPS_AHEAD, unchecked_end,  p[24] & MAY_LACK_MARKERS};
    return true;
}

static bool read_entry(struct checksum_file *file, enum entry_kind kind, const uint8_t *p, size_t n) {
    if (!file->lineage) {
        if (kind != HEADER || n != HEADER_BYTES) return false;
        file->lineage = get_u64(p);
        file->sequence = get_u32(p + 8);
        return true;
    }

    if (kind == SEGMENT) return read_segment(file, p, n);
    if (kind == SUCCESSOR) return read_successor(file, p, n);
    if (kind == EPOCHS) return read_epochs(file, p, n);
    if (kind == OFFSETS) return read_offsets(&file->offsets, p, n);
    if (kind == COMMIT) {
        read_commit(file, p, n);
    } else if (kind == ABORTS && n == ABORTS_BYTES) {
        read_aborts(file, p);
    } else if (kind == FORGET && n == FORGET_BYTES) {
        checksum_file_forget(file, get_i64(p), get_i64(p + 8));
    } else {
        return false;
    }
    return true;
}

/* The size of the whole entry that the bytes begin with; 0: there is none. */
static size_t whole_entry(const uint8_t *p, size_t n) {
    if (n < AT_FIELDS || p[AT_KIND] < HEADER) return 0;
    size_t size = AT_KIND + (size_t)get_u32(p + AT_LENGTH);
    if (size < AT_FIELDS || size > n) return 0;
    return get_u32(p) == crc32c(0, p + AT_LENGTH, size - AT_LENGTH) ? size : 0;
}

/* Is a sector in [from, to), or the rest of the first one, all zeros? After a power cut, a write may be
 * missing like that although a later one has reached the disk. */
static bool has_unwritten_sector(const uint8_t *bytes, size_t from, size_t to) {
    static const uint8_t zeros[SECTOR];
    for (size_t at = from, n; at + (n = SECTOR - at % SECTOR) <= to; at += n)
        if (!memcmp(bytes + at, zeros, n)) return true;
    return false;
}

/* Is the bad entry at this position more than a torn write? */
static bool is_damage(const uint8_t *bytes, size_t n, size_t bad) {
    for (size_t at = bad + 1; at < n && at - bad < SEARCH_BYTES; at++)
        if (whole_entry(bytes + at, n - at)) return !has_unwritten_sector(bytes, bad, at);
    return false;
}

void checksum_file_parse(struct checksum_file *file, const uint8_t *bytes, size_t n) {
    *file = (struct checksum_file){.lineage = 0};
    size_t whole = 0;
    for (size_t size; (size = whole_entry(bytes + whole, n - whole)); whole += size)
        if (bytes[whole + AT_KIND] == COMMIT) file->size = whole + size;

    for (size_t at = 0, size; !file->damaged && at < file->size; at += size) {
        size = AT_KIND + (size_t)get_u32(bytes + at + AT_LENGTH);
        file->damaged = !read_entry(file, bytes[at + AT_KIND], bytes + at + AT_FIELDS, size - AT_FIELDS);
    }
    if (!file->damaged) file->damaged = is_damage(bytes, n, whole);
}

void checksum_file_free(struct checksum_file *file) {
    forget_segments(file, INT64_MIN, INT64_MAX);
    forget_successor(file);
    vec_free(&file->segments);
    epochs_free(&file->epochs);
}
