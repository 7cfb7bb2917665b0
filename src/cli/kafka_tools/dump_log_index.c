/* Dumps the files that belong to a segment: indexes, which are compared with it, and producer snapshots. */
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "cli/kafka_tools/dump_log.h"

enum { PATH_MAX_BYTES = 4096 };

/* An index file: its bytes, the size of an entry, its base offset, and the path of its segment. */
struct index {
    uint8_t *bytes;
    size_t length, entries;
    int64_t base;
    char log[PATH_MAX_BYTES];
};

/* The path of another file of the same segment, which has this suffix. */
static bool beside(struct dump *d, const char *suffix, char path[PATH_MAX_BYTES]) {
    int folder = (int)(d->name - d->path), stem = (int)strcspn(d->name, ".");
    return snprintf(path, PATH_MAX_BYTES, "%.*s%.*s%s", folder, d->path, stem, d->name, suffix) <
               PATH_MAX_BYTES ||
           tool_fail(d->r, "%s: too long", d->path);
}

static bool read_index(struct dump *d, const char *path, size_t entry, struct index *x) {
    char digits[24];
    memset(x, 0, sizeof *x);
    snprintf(digits, sizeof digits, "%.*s", (int)strcspn(d->name, "."), d->name);
    if (cli_parse_number(digits, 0, INT64_MAX, &x->base))
        return tool_fail(d->r, "For input string: \"%s\"", digits);
    if (!beside(d, ".log", x->log)) return false;
    if (fs_read_all(fs_real(), path, LOG_SMALL_MAX, &x->bytes, &x->length))
        return tool_fail(d->r, "%s cannot be read", path);
    x->entries = x->length / entry;
    return true;
}

static int64_t index_offset(const struct index *x, size_t i) {
    return x->base + get_i32(x->bytes + i * INDEX_ENTRY);
}

static bool is_sane(struct dump *d, size_t left_over, bool ordered) {
    if (left_over || !ordered)
        return tool_fail(d->r, "org.apache.kafka.storage.internals.log.CorruptIndexException: %s", d->path);
    printf("%s passed sanity check.\n", d->path);
    return true;
}

static bool check_entry(struct dump *d, struct log_batches *b, int64_t offset, int64_t position) {
    const uint8_t *batch;
    size_t n;
    b->next = position;
    if (position < 0 || position > b->size || log_batches_next(b, &batch, &n) != 1)
        return tool_fail(d->r, "%s: no batch at position %lld", d->path, (long long)position);
    if (batch_last_offset(batch) != offset)
        dump_complain(d, INDEX_MISMATCH, offset, batch_last_offset(batch));
    return true;
}

bool dump_index(struct dump *d) {
    struct index x;
    struct log_batches b = {0};
    bool ok = read_index(d, d->path, INDEX_ENTRY, &x) && dump_open(d, x.log, &b);
    if (ok && !x.entries)
        printf("%s is empty.\n", d->path);
    else if (ok && d->sanity_only)
        ok = is_sane(d, x.length % INDEX_ENTRY, index_offset(&x, x.entries - 1) >= x.base);
    else
        for (size_t i = 0; ok && i < x.entries; i++) {
            int64_t offset = index_offset(&x, i), position = get_i32(x.bytes + i * INDEX_ENTRY + 4);
            if (i && offset == x.base) break; /* the entries end here: reserved space follows */
            ok = check_entry(d, &b, offset, position);
            if (ok && !d->verify_only)
                printf("offset: %lld position: %lld\n", (long long)offset, (long long)position);
        }
    log_batches_close(&b);
    free(x.bytes);
    return ok;
}

/* The position for an offset, according to the offset index. */
static int64_t position_of(const struct index *offsets, int64_t offset) {
    int64_t position = 0;
    for (size_t i = 0; i < offsets->entries && index_offset(offsets, i) <= offset; i++) {
        if (i && index_offset(offsets, i) == offsets->base) break;
        position = get_i32(offsets->bytes + i * INDEX_ENTRY + 4);
    }
    return position;
}

static int64_t largest_timestamp(struct dump *d, const uint8_t *batch, size_t n) {
    struct record_iter it;
    struct record r;
    int64_t max = NO_TIMESTAMP;
    int err = record_iter_start(&it, d->codec, batch, n, LOG_PLAIN_MAX);
    while (!err && record_iter_next(&it, &r) == 1)
        if (r.timestamp > max) max = r.timestamp;
    record_iter_end(&it);
    return max;
}

static void check_time(struct dump *d, struct log_batches *b, const struct index *offsets, int64_t timestamp,
                       int64_t offset, int64_t previous) {
    const uint8_t *batch;
    size_t n;
    int64_t found = -1;
    int got;
    b->next = position_of(offsets, offset);
    while ((got = log_batches_next(b, &batch, &n)) == 1 && (found = batch_last_offset(batch)) < offset)
        continue;
    if (got != 1 || found != offset) {
        dump_complain(d, TIME_NOT_FOUND, offset, got == 1 ? found : -1);
        return;
    }
    int64_t max = largest_timestamp(d, batch, n);
    if (max != timestamp) dump_complain(d, TIME_MISMATCH, timestamp, max);
    if (previous >= timestamp) dump_complain(d, TIME_ORDER, timestamp, previous);
}

static bool time_is_sane(struct dump *d, const struct index *x) {
    const uint8_t *last = x->bytes + (x->entries ? (x->entries - 1) * TIME_INDEX_ENTRY : 0);
    return is_sane(d, x->length % TIME_INDEX_ENTRY,
                   !x->entries || (get_i64(last) >= get_i64(x->bytes) && get_i32(last + 8) >= 0));
}

bool dump_time_index(struct dump *d) {
    char path[PATH_MAX_BYTES];
    struct index x, offsets = {0};
    struct log_batches b = {0};
    int64_t previous = NO_TIMESTAMP;
    bool ok = read_index(d, d->path, TIME_INDEX_ENTRY, &x) && dump_open(d, x.log, &b) &&
              beside(d, ".index", path) && read_index(d, path, INDEX_ENTRY, &offsets);
    if (ok && d->sanity_only) {
        ok = time_is_sane(d, &x);
        goto out;
    }
    for (size_t i = 0; ok && i < x.entries; i++) {
        const uint8_t *e = x.bytes + i * TIME_INDEX_ENTRY;
        int64_t timestamp = get_i64(e), offset = x.base + get_i32(e + 8);
        if (i && offset == x.base) break;
        check_time(d, &b, &offsets, timestamp, offset, previous);
        if (!d->verify_only)
            printf("timestamp: %lld offset: %lld\n", (long long)timestamp, (long long)offset);
        previous = timestamp;
    }
out:
    log_batches_close(&b);
    free(x.bytes);
    free(offsets.bytes);
    return ok;
}

bool dump_txn_index(struct dump *d) {
    uint8_t *bytes = NULL;
    size_t n = 0;
    if (fs_read_all(fs_real(), d->path, LOG_SMALL_MAX, &bytes, &n)) n = 0;
    bool ok = n % TXN_INDEX_ENTRY == 0;
    for (size_t i = 0; ok && i < n / TXN_INDEX_ENTRY; i++) {
        const uint8_t *e = bytes + i * TXN_INDEX_ENTRY;
        if ((ok = get_i16(e) == 0))
            printf("version: 0 producerId: %lld firstOffset: %lld lastOffset: %lld lastStableOffset: %lld\n",
                   (long long)get_i64(e + 2), (long long)get_i64(e + 10), (long long)get_i64(e + 18),
                   (long long)get_i64(e + 26));
    }
    free(bytes);
    return ok || tool_fail(d->r, "%s: an invalid entry", d->path);
}

/* ---- snapshots of producers ---- */

static void put_producer(const uint8_t *e) {
    int64_t first = get_i64(e + 38);
    int32_t last = get_i32(e + 10), delta = get_i32(e + 22);
    printf("producerId: %lld producerEpoch: %d coordinatorEpoch: %d currentTxnFirstOffset: ",
           (long long)get_i64(e), get_i16(e + 8), get_i32(e + 34));
    if (first >= 0)
        printf("OptionalLong[%lld]", (long long)first);
    else
        fputs("OptionalLong.empty", stdout);
    printf(" lastTimestamp: %lld", (long long)get_i64(e + 26));
    if (get_i64(e + 14) >= 0)
        printf(" firstSequence: %d lastSequence: %d lastOffset: %lld offsetDelta: %d timestamp: %lld",
               last < delta ? INT32_MAX - (delta - last) + 1 : last - delta, last, (long long)get_i64(e + 14),
               delta, (long long)get_i64(e + 26));
    putchar('\n');
}

bool dump_producers(struct dump *d) {
    uint8_t *p;
    size_t n;
    if (fs_read_all(fs_real(), d->path, LOG_SMALL_MAX, &p, &n))
        return tool_fail(d->r, "java.nio.file.NoSuchFileException: %s", d->path);
    if (n < SNAPSHOT_HEADER || get_i16(p) != 1 || get_i32(p + 6) < 0 ||
        (n - SNAPSHOT_HEADER) / SNAPSHOT_ENTRY < (size_t)get_i32(p + 6))
        fputs("Snapshot failed schema validation\n", stderr);
    else if (get_u32(p + 2) != crc32c(0, p + 6, n - 6))
        fprintf(stderr, "Snapshot is corrupt (CRC is no longer valid). Stored crc: %u. Computed crc: %u\n",
                get_u32(p + 2), crc32c(0, p + 6, n - 6));
    else
        for (int32_t i = 0; i < get_i32(p + 6); i++)
            put_producer(p + SNAPSHOT_HEADER + (size_t)i * SNAPSHOT_ENTRY);
    free(p);
    return true;
}
