/* ottla log verify: reads every byte of the files, and prints one line for each problem: "file: byte N:
 * what".
 *
 * Segments: batches must be whole and have the right CRC. Offsets must ascend, from the one in the file's
 * name on, and leader epochs must not descend, nor contradict the partition's list of them. A batch must have
 * as many records as its header says, at offsets inside the batch. Indexes: an entry of the offset index must
 * have the position where a batch begins, and the last offset of that batch, or, in a compacted log, of a
 * later one before the next entry. An entry of the time index must have an offset whose batch has that
 * timestamp, and no batch before it may have a larger one. Directories: each segment must begin after the end
 * of the one before it. Other files: sizes, CRCs and order.
 *
 * The log of a running broker may seem to end in the middle of a batch. Zeros at the end are reserved space
 * and not a problem. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "cli/disk/log.h"
#include "cli/output.h"

enum { PROBLEM_TEXT = 300, PER_FILE_MAX = 20, DEPTH_MAX = 2 };

struct verify {
    struct cli *c;
    struct codec *codec;
    struct progress progress;
    struct json j;
    int64_t files, batches, records, bytes, problems;
    int64_t in_file; /* problems of the current file */
};

/* Compares an index with the batches, which are read in order. */
struct index_walk {
    char *path;
    uint8_t *bytes;
    size_t n, entries, at; /* at: the entry that comes next */
    bool inside;           /* the entry's batch was reached, but its offset was not */
};

struct segment_walk {
    const char *path;
    int64_t base, last; /* last: the last offset seen */
    int32_t epoch;      /* the leader epoch of the last batch that had a valid one */
    int32_t reported;   /* the epoch of the batch before, if it contradicted the list; otherwise -1 */
    struct log_epochs epochs;
    int64_t max_timestamp; /* the largest so far */
    struct index_walk offsets, times;
};

/* ---- problems ---- */

void log_problem(struct verify *v, const char *path, int64_t byte, const char *format, ...) {
    char text[PROBLEM_TEXT];
    va_list args;
    v->problems++;
    if (++v->in_file > PER_FILE_MAX) return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (v->c->json) {
        json_open(&v->j, '{');
        json_text(&v->j, "file", path);
        json_int(&v->j, "byte", byte);
        json_text(&v->j, "problem", text);
        json_close(&v->j, '}');
        return;
    }
    progress_end(&v->progress);
    printf("%s: byte %lld: %s\n", path, (long long)byte, text);
    if (v->in_file == PER_FILE_MAX)
        printf("%s: further problems of this file are counted, not shown\n", path);
}

void log_next_file(struct verify *v) { v->in_file = 0; }

/* ---- indexes against batches ---- */

static void load_index(struct verify *v, struct index_walk *x, const char *segment, const char *suffix,
                       size_t entry) {
    struct fs_stat st;
    memset(x, 0, sizeof *x);
    x->path = xasprintf("%.*s%s", (int)(strlen(segment) - strlen(".log")), segment, suffix);
    if (fs_stat(fs_real(), x->path, &st) || fs_read_all(fs_real(), x->path, LOG_SMALL_MAX, &x->bytes, &x->n))
        return;
    v->files++;
    v->bytes += (int64_t)x->n;
    x->entries = log_index_entries(x->bytes, x->n, entry);
    if (x->n % entry)
        log_problem(v, x->path, (int64_t)(x->n - x->n % entry),
                    "the last entry is incomplete: an entry has %zu bytes", entry);
}

static void free_index(struct index_walk *x) {
    free(x->path);
    free(x->bytes);
}

static void check_order(struct verify *v, const struct index_walk *x, size_t entry, bool times) {
    for (size_t i = 1; i < x->entries; i++) {
        const uint8_t *p = x->bytes + i * entry, *before = p - entry;
        bool ok = times ? get_i64(p) >= get_i64(before) && get_u32(p + 8) >= get_u32(before + 8)
                        : get_u32(p) > get_u32(before) && get_u32(p + 4) >= get_u32(before + 4);
        if (!ok) log_problem(v, x->path, (int64_t)(i * entry), "this entry is not above the one before it");
    }
}

/* Compares the offset index with the batch at byte `at`, which has the offsets base to last. */
static void walk_offsets(struct verify *v, struct segment_walk *s, int64_t at, int64_t base, int64_t last) {
    struct index_walk *x = &s->offsets;
    for (; x->at < x->entries; x->at++, x->inside = false) {
        const uint8_t *e = x->bytes + x->at * INDEX_ENTRY;
        int64_t offset = s->base + get_u32(e), position = get_u32(e + 4);
        if (!x->inside && position > at) return;
        if (!x->inside && position < at) {
            log_problem(v, x->path, (int64_t)(x->at * INDEX_ENTRY),
                        "it names a batch at byte %lld, but none begins there", (long long)position);
            continue;
        }
        x->inside = true;
        if (offset > last) return; /* the log is compacted, and a later batch has this offset */
        if (offset < last)
            log_problem(v, x->path, (int64_t)(x->at * INDEX_ENTRY),
                        "it says offset %lld for byte %lld; that batch holds %lld to %lld", (long long)offset,
                        (long long)position, (long long)base, (long long)last);
    }
}

static void walk_times(struct verify *v, struct segment_walk *s, int64_t last, int64_t timestamp) {
    struct index_walk *x = &s->times;
    for (; x->at < x->entries; x->at++) {
        const uint8_t *e = x->bytes + x->at * TIME_INDEX_ENTRY;
        int64_t offset = s->base + get_u32(e + 8);
        if (offset > last) return;
        if (get_i64(e) != timestamp || s->max_timestamp > get_i64(e))
            log_problem(
                v, x->path, (int64_t)(x->at * TIME_INDEX_ENTRY),
                "it says timestamp %lld for offset %lld; that batch has %lld, the largest up to it is %lld",
                (long long)get_i64(e), (long long)offset, (long long)timestamp,
                (long long)(timestamp > s->max_timestamp ? timestamp : s->max_timestamp));
    }
}

/* Reports entries that belong to no batch. */
static void leftovers(struct verify *v, const struct index_walk *x, size_t entry) {
    if (x->at < x->entries)
        log_problem(v, x->path, (int64_t)(x->at * entry),
                    "this entry and %zu more lie beyond the end of the segment", x->entries - x->at - 1);
}

/* ---- segments ---- */

static void check_records(struct verify *v, const char *path, const uint8_t *b, size_t n, int64_t at) {
    struct record_iter it;
    struct record r;
    int64_t base = batch_base_offset(b), last = batch_last_offset(b), before = -1, count = 0;
    int err = record_iter_start(&it, v->codec, b, n, LOG_PLAIN_MAX);
    while (!err && (err = record_iter_next(&it, &r)) == 1) {
        err = 0;
        count++;
        bool inside = r.offset <= last && (batch_magic(b) < 2 || r.offset >= base);
        if (!inside || r.offset <= before)
            log_problem(v, path, at,
                        "a record of this batch has offset %lld, out of order or outside %lld to %lld",
                        (long long)r.offset, (long long)base, (long long)last);
        before = r.offset;
    }
    record_iter_end(&it);
    if (err < 0)
        log_problem(v, path, at, "the records of this batch cannot be read: %s", oerr_text(err));
    else if (batch_magic(b) >= 2 && count != batch_count(b))
        log_problem(v, path, at, "this batch holds %lld records, but its header says %d", (long long)count,
                    batch_count(b));
    v->records += count;
}

static void check_epoch(struct verify *v, struct segment_walk *s, int32_t epoch, int64_t last, int64_t at) {
    if (epoch < s->epoch) {
        log_problem(v, s->path, at, "leader epoch %d after %d", epoch, s->epoch);
        return;
    }

    int32_t expected = log_epochs_expect(&s->epochs, last, epoch);
    if (epoch == expected || epoch == NO_LEADER_EPOCH) {
        s->epoch = epoch;
        s->reported = -1;
        return;
    }

    /* If the list is what is damaged, it contradicts a whole run of batches. That is one problem. */
    if (epoch != s->reported)
        log_problem(v, s->path, at, "this batch has leader epoch %d, but %s says %d for offset %lld", epoch,
                    s->epochs.file, expected, (long long)last);
    s->reported = epoch;
}

static void check_batch(struct verify *v, struct segment_walk *s, const uint8_t *b, size_t n, int64_t at) {
    v->batches++;
    if (batch_check(b, n)) {
        if (batch_magic(b) >= 2)
            log_problem(v, s->path, at, "this batch of %zu bytes has CRC %08x, its bytes give %08x", n,
                        batch_crc(b), crc32c(0, b + BATCH_AT_ATTRIBUTES, n - BATCH_AT_ATTRIBUTES));
        else
            log_problem(v, s->path, at, "this message of %zu bytes has a wrong CRC", n);
        return;
    }
    int64_t base = batch_base_offset(b), last = batch_last_offset(b), timestamp = batch_max_timestamp(b);
    int64_t first = batch_magic(b) >= 2 ? base : last; /* an old message holds only its last offset */
    if (first < s->base || last < first)
        log_problem(v, s->path, at, "offsets %lld to %lld cannot be in a segment that begins at %lld",
                    (long long)base, (long long)last, (long long)s->base);
    if (first <= s->last)
        log_problem(v, s->path, at, "this batch begins at offset %lld, the one before it ends at %lld",
                    (long long)base, (long long)s->last);
    if (batch_magic(b) >= 2) check_epoch(v, s, batch_leader_epoch(b), last, at);
    check_records(v, s->path, b, n, at);
    walk_offsets(v, s, at, base, last);
    walk_times(v, s, last, timestamp);
    if (timestamp > s->max_timestamp) s->max_timestamp = timestamp;
    s->last = last;
}

static void show(struct verify *v) {
    char bytes[24];
    if (progress_due(&v->progress))
        progress_show(&v->progress, "%lld files, %lld batches, %s, %lld problem%s", (long long)v->files,
                      (long long)v->batches, format_bytes(bytes, (double)v->bytes), (long long)v->problems,
                      v->problems == 1 ? "" : "s");
}

/* *last: the last offset of the previous segment, then of this one. 0 or an exit status. */
static int verify_batches(struct verify *v, const char *path, enum log_kind kind, int64_t *last) {
    struct segment_walk s = {.path = path,
                             .base = log_name_offset(path),
                             .last = -1,
                             .epoch = -1,
                             .reported = -1,
                             .max_timestamp = -1};
    struct log_batches b;
    const uint8_t *batch;
    size_t n;
    int got, status = log_batches_open(&b, path);
    if (status) return status;
    v->files++;
    v->in_file = 0;
    if (kind == LOG_KRAFT_SNAPSHOT || s.base < 0) s.base = 0;
    if (kind == LOG_SEGMENT && s.base <= *last)
        log_problem(v, path, 0, "this segment begins at offset %lld, the one before it ends at %lld",
                    (long long)s.base, (long long)*last);
    bool indexed = kind == LOG_SEGMENT && !strcmp(path + strlen(path) - 4, ".log");
    /* Bytes that were put aside have no offset in their name, and the list no longer describes them. */
    if (indexed && log_name_offset(path) >= 0) s.epochs = log_epochs_read(path);
    if (indexed) {
        load_index(v, &s.offsets, path, ".index", INDEX_ENTRY);
        load_index(v, &s.times, path, ".timeindex", TIME_INDEX_ENTRY);
        check_order(v, &s.offsets, INDEX_ENTRY, false);
        check_order(v, &s.times, TIME_INDEX_ENTRY, true);
    }
    while ((got = log_batches_next(&b, &batch, &n)) == 1) {
        check_batch(v, &s, batch, n, b.at);
        v->bytes += (int64_t)n;
        show(v);
    }
    if (got == OE_IO || got == OE_NOMEM)
        status = cli_fail("%s: byte %lld: %s", path, (long long)b.at, oerr_text(got));
    else if (got < 0 && !log_batches_zeros(&b))
        log_problem(v, path, b.at, "%s (%lld bytes follow)",
                    got == OE_SHORT ? "the file ends inside this batch" : "no batch can begin here",
                    (long long)(b.size - b.at));
    else if (indexed) {
        leftovers(v, &s.offsets, INDEX_ENTRY);
        leftovers(v, &s.times, TIME_INDEX_ENTRY);
    }
    if (s.last > *last) *last = s.last;
    vec_free(&s.epochs);
    free_index(&s.offsets);
    free_index(&s.times);
    log_batches_close(&b);
    return status;
}

/* ---- other files ---- */

/* The size that the entries need, including the earlier batches that may follow each
 * (node/storage/producers/producer_snapshot.c). */
static int64_t producers_size(const uint8_t *p, size_t n) {
    int32_t entries = get_i32(p + 6);
    int64_t size = SNAPSHOT_HEADER + (int64_t)entries * SNAPSHOT_ENTRY;
    for (int32_t i = 0; i < entries && size < (int64_t)n; i++) size += 1 + p[size] * SNAPSHOT_EARLIER;
    return size;
}

static void verify_producers(struct verify *v, const char *path, const uint8_t *p, size_t n) {
    if (n < SNAPSHOT_HEADER) {
        log_problem(v, path, (int64_t)n, "the file ends inside its header");
        return;
    }
    /* Neither is set if the process ended while it was writing the file. The next start ignores such a
     * file. */
    if (!get_i16(p) && !get_u32(p + 2)) return;
    uint32_t crc = crc32c(0, p + 6, n - 6);
    int64_t should = producers_size(p, n);
    if (get_i16(p) != 1) log_problem(v, path, 0, "version %d is not known", get_i16(p));
    if (get_u32(p + 2) != crc)
        log_problem(v, path, 2, "the file has CRC %08x, its bytes give %08x", get_u32(p + 2), crc);
    if (should != (int64_t)n)
        log_problem(v, path, 6, "%d entries need %lld bytes, the file has %zu", get_i32(p + 6),
                    (long long)should, n);
}

static void verify_txns(struct verify *v, const char *path, const uint8_t *p, size_t n) {
    int64_t base = log_name_offset(path), before = -1;
    if (n % TXN_INDEX_ENTRY)
        log_problem(v, path, (int64_t)(n - n % TXN_INDEX_ENTRY),
                    "the last entry is incomplete: an entry has %d bytes", TXN_INDEX_ENTRY);
    for (size_t at = 0; at + TXN_INDEX_ENTRY <= n; at += TXN_INDEX_ENTRY) {
        const uint8_t *e = p + at;
        int64_t first = get_i64(e + 10), last = get_i64(e + 18);
        if (get_i16(e) != 0) log_problem(v, path, (int64_t)at, "version %d is not known", get_i16(e));
        if (first > last || last < base || last <= before)
            log_problem(v, path, (int64_t)at, "a transaction from %lld to %lld cannot be here",
                        (long long)first, (long long)last);
        before = last;
    }
}

/* Expects "0 <count> " and then count lines, each with an epoch and an offset, or else with three words. */
static void verify_checkpoint(struct verify *v, const char *path, const char *p, size_t n) {
    bool has_epochs = strstr(log_base_name(path), "leader-epoch");
    struct log_epoch entry;
    const char *end = p + n, *at = p;
    long long wanted = -1, seen = 0;
    for (int line = 0; at < end; line++) {
        const char *stop = memchr(at, '\n', (size_t)(end - at));
        size_t len = (size_t)((stop ? stop : end) - at);
        int words = 0;
        for (size_t i = 0; i < len; i++) words += at[i] != ' ' && (i == 0 || at[i - 1] == ' ');
        if (line == 0 && (len != 1 || *at != '0'))
            log_problem(v, path, at - p, "version '%.*s' is not known", (int)len, at);
        else if (line == 1 && (words != 1 || sscanf(at, "%lld", &wanted) != 1))
            log_problem(v, path, at - p, "this is not a number of entries");
        else if (line > 1 &&
                 !(has_epochs ? log_epoch_parse((struct kstr){at, (int32_t)len}, &entry) : words == 3))
            log_problem(v, path, at - p, "'%.*s' is not an entry", (int)(len < 80 ? len : 80), at);
        seen += line > 1;
        at += len + 1;
    }
    if (n > 0 && wanted != seen) log_problem(v, path, 0, "it says %lld entries and has %lld", wanted, seen);
}

static void verify_index_alone(struct verify *v, const char *path, bool times, uint8_t *bytes, size_t n) {
    size_t entry = times ? TIME_INDEX_ENTRY : INDEX_ENTRY;
    struct index_walk x = {
        .path = (char *)path, .bytes = bytes, .n = n, .entries = log_index_entries(bytes, n, entry)};
    if (n % entry)
        log_problem(v, path, (int64_t)(n - n % entry), "the last entry is incomplete: an entry has %zu bytes",
                    entry);
    check_order(v, &x, entry, times);
}

static int verify_small(struct verify *v, const char *path, enum log_kind kind) {
    uint8_t *bytes;
    size_t n;
    int status = log_read_small(path, &bytes, &n);
    if (status) return status;
    v->files++;
    v->in_file = 0;
    v->bytes += (int64_t)n;
    switch (kind) {
    case LOG_PRODUCERS: verify_producers(v, path, bytes, n); break;
    case LOG_TXN_INDEX: verify_txns(v, path, bytes, n); break;
    case LOG_CHECKPOINT_TEXT: verify_checkpoint(v, path, (const char *)bytes, n); break;
    case LOG_OFFSET_INDEX: verify_index_alone(v, path, false, bytes, n); break;
    case LOG_TIME_INDEX: verify_index_alone(v, path, true, bytes, n); break;
    default: break;
    }
    free(bytes);
    return 0;
}

/* ---- directories ---- */

struct names {
    VEC_OF(char *);
};

static void add_name(void *to, const char *name, bool is_dir) {
    struct names *names = to;
    vec_push(names, xasprintf("%c%s", is_dir ? 'd' : 'f', name)); /* sorts files after directories */
}

static int verify_path(struct verify *v, const char *path, int depth, int64_t *last);

static int verify_dir(struct verify *v, const char *dir, int depth) {
    struct names names = {0};
    int64_t last = -1;
    int status = 0;
    if (fs_list(fs_real(), dir, add_name, &names)) status = cli_fail("%s cannot be read", dir);
    sort_values(names.at, names.n);
    for (int i = 0; i < names.n && !status; i++) {
        char *path = xasprintf("%s/%s", dir, names.at[i] + 1);
        enum log_kind kind = log_kind_of(path);
        bool with_segment =
            kind == LOG_OFFSET_INDEX || kind == LOG_TIME_INDEX; /* these are compared with their segment */
        if (names.at[i][0] == 'd' ? depth < DEPTH_MAX : kind != LOG_UNKNOWN && !with_segment)
            status = verify_path(v, path, depth + 1, &last);
        free(path);
    }
    for (int i = 0; i < names.n; i++) free(names.at[i]);
    vec_free(&names);
    return status;
}

static int verify_path(struct verify *v, const char *path, int depth, int64_t *last) {
    struct fs_stat st;
    int64_t none = -1;
    enum log_kind kind = log_kind_of(path);
    if (fs_stat(fs_real(), path, &st)) return cli_fail("%s: there is no such file", path);
    show(v);
    if (st.is_dir) return verify_dir(v, path, depth);
    /* Bytes that were put aside (node/storage/repair/aside.h) belong to no log, and may be torn or
     * damaged. */
    if (depth && kind == LOG_SEGMENT && !strncmp(strrchr(path, '/') + 1, ".ottla-", strlen(".ottla-")))
        return 0;
    if (kind == LOG_UNKNOWN)
        return cli_fail("%s: the name is not that of a segment, index or other log file", path);
    bool counts = last && kind == LOG_SEGMENT && !strcmp(path + strlen(path) - 4, ".log");
    return kind <= LOG_KRAFT_SNAPSHOT ? verify_batches(v, path, kind, counts ? last : &none)
                                      : verify_small(v, path, kind);
}

/* Compares the first path with each directory of --against. */
static int compare_replicas(struct verify *v, struct log_compared *sum) {
    int status = 0, at = 0;
    for (const char *other; !status && (other = cli_next(v->c, "against", &at));) {
        status = log_compare(v, v->codec, v->c->args[0], other, sum);
    }
    return status;
}

static void print_compared(struct verify *v, const struct log_compared *sum) {
    if (v->c->json) {
        json_int(&v->j, "comparedPartitions", sum->partitions);
        json_int(&v->j, "comparedBatches", sum->batches);
        json_int(&v->j, "shorterPartitions", sum->shorter);
    } else
        printf("%lld partitions compared, %lld batches side by side; %lld partitions end earlier in one\n",
               (long long)sum->partitions, (long long)sum->batches, (long long)sum->shorter);
}

int log_verify(struct cli *c) {
    struct verify v = {.c = c};
    struct log_compared sum = {0};
    char bytes[24];
    int status = 0;
    if (cli_has(c, "against") && c->args_n != 1)
        return cli_wrong_usage("--against compares one PATH with others");
    v.codec = codec_create();
    progress_init(&v.progress);
    json_init(&v.j);
    json_open(&v.j, '{');
    json_open_member(&v.j, "problems", '[');
    for (int i = 0; i < c->args_n; i++) {
        int one = verify_path(&v, c->args[i], 0, NULL);
        if (one) status = one;
    }
    if (!status) status = compare_replicas(&v, &sum);
    progress_end(&v.progress);
    json_close(&v.j, ']');
    json_int(&v.j, "files", v.files);
    json_int(&v.j, "batches", v.batches);
    json_int(&v.j, "records", v.records);
    json_int(&v.j, "bytes", v.bytes);
    if (cli_has(c, "against")) print_compared(&v, &sum);
    json_close(&v.j, '}');
    json_print_if(c->json, &v.j);
    if (!c->json)
        printf("%lld files, %lld batches, %lld records, %s: %lld problem%s\n", (long long)v.files,
               (long long)v.batches, (long long)v.records, format_bytes(bytes, (double)v.bytes),
               (long long)v.problems, v.problems == 1 ? "" : "s");
    codec_destroy(v.codec);
    return status ? status : v.problems ? CLI_FAILED : CLI_DONE;
}
