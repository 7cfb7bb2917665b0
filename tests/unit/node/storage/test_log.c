/* storage/ on the real file system, in a directory of its own: append, read, roll, look up, retain, truncate,
 * restart. */
#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/fs/memory_file.h"
#include "base/io/sim/sim_disk.h"
#include "deleting.h"
#include "kafka/record/control.h"
#include "kafka/record/record.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/index.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/damage.h"
#include "ticking.h"

enum { NOW = 1700000000 };
static const int64_t now = (int64_t)NOW * 1000;

struct env {
    char path[64];
    struct logdir *d;
    struct log *l;
    struct log_config config;
    struct arena arena;
    struct codec *codec;
    int32_t leader_epoch;
};

static void open_dir(struct env *e) {
    struct logdir_options o = {.fs = fs_real(), .path = e->path, .config = &e->config, .now_ms = now};
    assert_int_equal(logdir_open(&o, &e->d), 0);
    e->l = logdir_find(e->d, "t-0");
}

static int setup(void **state) {
    struct env *e = calloc(1, sizeof *e);
    strcpy(e->path, "/tmp/ottla-log-XXXXXX");
    assert_non_null(mkdtemp(e->path));
    e->config = LOG_CONFIG_DEFAULT;
    arena_init(&e->arena, 64 << 20);
    e->codec = codec_create();
    e->leader_epoch = 3;
    open_dir(e);
    struct uuid id = {{1, 2, 3}};
    assert_int_equal(logdir_create_log(e->d, "t", 0, &id, &e->config, &e->l), 0);
    *state = e;
    return 0;
}

static int teardown(void **state) {
    struct env *e = *state;
    char command[128];
    if (e->d) logdir_abandon(e->d);
    arena_free(&e->arena);
    codec_destroy(e->codec);
    snprintf(command, sizeof command, "rm -rf %s", e->path);
    assert_int_equal(system(command), 0);
    free(e);
    return 0;
}

static void restart(struct env *e, bool clean) {
    if (clean)
        assert_int_equal(logdir_close(e->d, now), 0);
    else
        logdir_abandon(e->d);
    open_dir(e);
    assert_non_null(e->l);
    assert_int_equal(logdir_was_clean(e->d), clean);
}

/* A batch of count records of `size` bytes each. */
static uint8_t *make(struct env *e, const struct batch_options *o, int count, size_t size, int64_t timestamp,
                     size_t *n) {
    struct batch_builder b;
    uint8_t *bytes, *copy;
    char value[70000];
    memset(value, 'v', sizeof value);
    batch_builder_init(&b, o, 16 << 20);
    for (int i = 0; i < count; i++)
        assert_int_equal(batch_builder_add(&b, timestamp + i, "k", 1, value, size), 0);
    assert_int_equal(batch_builder_finish(&b, e->codec, &bytes, n), 0);
    copy = arena_memdup(&e->arena, bytes, *n);
    batch_builder_free(&b);
    return copy;
}

static struct log_append_result put(struct env *e, const struct batch_options *o, int count, size_t size,
                                    int64_t ts, int expect) {
    struct log_append_args a = {.leader_epoch = e->leader_epoch,
                                .origin = APPEND_CLIENT,
                                .now_ms = now,
                                .arena = &e->arena,
                                .codec = e->codec};
    struct log_append_result r;
    if (o->control) a.origin = APPEND_COORDINATOR;
    a.bytes = make(e, o, count, size, ts, &a.len);
    assert_int_equal(log_append(e->l, &a, &r), expect);
    return r;
}

static void fill(struct env *e, int batches, int count, size_t size) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    for (int i = 0; i < batches; i++) put(e, &o, count, size, now + i, 0);
    assert_int_equal(log_write_queue(e->l, now), 0);
    log_set_high_watermark(e->l, log_end_offset(e->l));
}

/* Reads everything from this offset on, and checks that offsets have no gaps. Returns how many records there
 * were. */
static int64_t read_all(struct env *e, int64_t from) {
    int64_t at = from, end = log_end_offset(e->l);
    while (at < end) {
        struct log_slice s;
        assert_int_equal(log_read(e->l, at, 100000, end, true, NULL, &s), 0);
        assert_non_null(s.file);
        uint8_t *bytes = malloc(s.len);
        assert_int_equal(file_pread(s.file, bytes, s.len, s.position), s.len);
        for (size_t p = 0; p + BATCH_HEADER <= s.len;) {
            int64_t size = batch_peek(bytes + p, s.len - p);
            assert_true(size > 0);
            if (p + (size_t)size > s.len) break;
            assert_int_equal(batch_check(bytes + p, (size_t)size), 0);
            assert_true(batch_base_offset(bytes + p) <= at);
            at = batch_last_offset(bytes + p) + 1;
            p += (size_t)size;
        }
        free(bytes);
        file_unref(s.file);
    }
    assert_int_equal(at, end);
    return at - from;
}

/* These offsets, and no others. test_damage.c has what follows from that. */
static void assert_damaged(struct env *e, int64_t from, int64_t to) {
    int count;
    const struct damaged_range *ranges = log_damaged_ranges(e->l, &count);
    assert_int_equal(count, 1);
    assert_int_equal(ranges->from, from);
    assert_int_equal(ranges->to, to);
    assert_false(logdir_is_offline(e->d));
}

/* Reads as a consumer does, and checks that the first batch is whole, has the offset, and has values of about
 * that size. Returns whether it came from memory. */
static bool fetch_batch(struct env *e, int64_t offset, size_t least_bytes) {
    struct log_slice s;
    int err;
    while ((err = log_read_verified(e->l, offset, 1, log_end_offset(e->l), true, NULL, &s)) == OE_UNVERIFIED)
        assert_int_equal(log_verify_slice(e->l, s.offset, 1), 0); /* they are older than a second */
    assert_int_equal(err, 0);

    uint8_t *bytes = arena_alloc(&e->arena, s.len);
    assert_int_equal(file_pread(s.file, bytes, s.len, s.position), s.len);

    assert_int_equal(batch_check(bytes, s.len), 0);
    assert_true(batch_base_offset(bytes) <= offset && offset <= batch_last_offset(bytes));
    assert_in_range(s.len, least_bytes, least_bytes + 200);

    bool in_memory = memory_file_bytes(s.file);
    file_unref(s.file);
    return in_memory;
}

static void a_reader_that_keeps_up_reads_from_memory(void **state) {
    struct env *e = *state;
    fill(e, 1, 1, 100);
    assert_false(fetch_batch(e, 0, 100));
    fill(e, 2, 1, 400);
    assert_true(fetch_batch(e, 1, 400) && fetch_batch(e, 2, 400));
    assert_false(fetch_batch(e, 0, 100));

    /* The copy does not outlive its bytes in the file. */
    assert_int_equal(log_truncate_to(e->l, 1, now), 0);
    fill(e, 1, 1, 700);
    fetch_batch(e, 1, 700);

    fill(e, 1, 1, LAST_WRITE_MAX);
    assert_false(fetch_batch(e, 2, LAST_WRITE_MAX));
}

/* Large batches are found by their own index entries; a small one may have none. */
static void every_offset_is_found_among_large_and_small_batches(void **state) {
    static const size_t sizes[] = {3000, 3000, 10, 3000, 10, 10, 1000};
    enum { KINDS = sizeof sizes / sizeof *sizes, BATCHES = 1200, RECORDS = 3 };
    struct env *e = *state;
    for (int i = 0; i < BATCHES; i++) fill(e, 1, RECORDS, sizes[i % KINDS]);

    for (int offset = 0; offset < BATCHES * RECORDS; offset++)
        fetch_batch(e, offset, RECORDS * sizes[offset / RECORDS % KINDS]);
}

static void append_and_read(void **state) {
    struct env *e = *state;
    fill(e, 10, 5, 100);
    assert_int_equal(log_end_offset(e->l), 50);
    assert_int_equal(read_all(e, 0), 50);
    assert_int_equal(read_all(e, 37), 13);
    struct log_slice s;
    assert_int_equal(log_read(e->l, 51, 1000, 50, true, NULL, &s), OE_RANGE);
    assert_int_equal(log_read(e->l, 50, 1000, 50, true, NULL, &s), 0);
    assert_null(s.file);
    /* A limit smaller than a batch gives nothing; a larger one may end within the next batch. The end offset
     * may be in the middle, too. */
    assert_int_equal(log_read(e->l, 0, 10, 50, false, NULL, &s), 0);
    assert_null(s.file);
    assert_int_equal(s.len, 0);
    uint32_t first = s.first_batch_len;
    assert_true(first > 500);
    assert_int_equal(log_read(e->l, 0, first + 10, 50, false, NULL, &s), 0);
    assert_int_equal(s.len, first + 10);
    file_unref(s.file);
    assert_int_equal(log_read(e->l, 0, 1 << 20, 5, true, NULL, &s), 0);
    assert_int_equal(s.len, s.first_batch_len);
    file_unref(s.file);
    assert_int_equal(log_epoch_for_offset(e->l, 7), 3);
}

static void clean_restart(void **state) {
    struct env *e = *state;
    fill(e, 300, 5, 1000);
    restart(e, true);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 1500);
    assert_int_equal(e->l->recovery_point, 1500);
    assert_int_equal(log_high_watermark(e->l), 1500);
    struct uuid id = log_topic_id(e->l);
    assert_int_equal(id.b[2], 3);
    assert_int_equal(read_all(e, 0), 1500);
    fill(e, 10, 5, 1000);
    restart(e, true);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(read_all(e, 3), 1547);
    assert_int_equal(log_latest_epoch(e->l), 3);
    /* A start without changes leaves the log clean. */
    restart(e, true);
    logdir_abandon(e->d);
    open_dir(e);
    assert_true(logdir_was_clean(e->d));
}

static void killed(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 1 << 20;
    fill(e, 3000, 1, 1000);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 3000);
    assert_int_equal(log_segment_count(e->l), 4);
    assert_int_equal(read_all(e, 0), 3000);
    assert_int_equal(log_flush(e->l, now), 0);
    assert_int_equal(e->l->recovery_point, 3000);
    restart(e, true);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(read_all(e, 1500), 1500);
}

/* A kill between a write and the flush of the index: recovery rebuilds the entries in memory, as many as
 * fit. */
static void a_burst_after_a_recovery(void **state) {
    struct env *e = *state;
    static const char *const suffixes[] = {"index", "timeindex"};
    static const int sizes[] = {OFFSET_ENTRY, TIME_ENTRY};
    char path[128];
    e->config.index_interval_bytes = 0; /* an entry for each batch */
    fill(e, 1000, 1, 10);
    logdir_abandon(e->d);
    for (int i = 0; i < 2; i++) {
        snprintf(path, sizeof path, "%s/t-0/00000000000000000000.%s", e->path, suffixes[i]);
        assert_int_equal(truncate(path, (1000 - INDEX_TAIL_MAX) * sizes[i]), 0);
    }
    open_dir(e);
    fill(e, 62, 1, 10);
    assert_int_equal(read_all(e, 0), 1062);
    assert_int_equal(read_all(e, 1000), 62);
}

static void a_log_that_was_removed_is_no_clean_stop(void **state) {
    struct env *e = *state;
    char command[128];
    fill(e, 1, 1, 10);
    logdir_set_broker_epoch(e->d, 7);
    restart(e, true);
    assert_int_equal(logdir_clean_epoch(e->d), 7);
    assert_int_equal(logdir_close(e->d, now), 0);
    snprintf(command, sizeof command, "rm -r %s/t-0", e->path);
    assert_int_equal(system(command), 0);
    open_dir(e);
    assert_null(e->l);
    assert_int_equal(logdir_clean_epoch(e->d), -1);
}

static void torn_tail(void **state) {
    struct env *e = *state;
    fill(e, 99, 1, 1000);
    char command[200]; /* the process is killed in the middle of its next write */
    snprintf(command, sizeof command, "cd %s/t-0 && head -c 500 *.log > ../x && cat ../x >> $(ls *.log)",
             e->path);
    assert_int_equal(system(command), 0);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 99);
    assert_int_equal(read_all(e, 0), 99);
    fill(e, 1, 1, 1000);
    assert_int_equal(read_all(e, 0), 100);
}

static void roll_and_retain(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 100000;
    e->config.retention_bytes = 250000;
    fill(e, 100, 10, 1000);
    int segments = log_segment_count(e->l);
    assert_int_equal(segments, 12);
    assert_true(log_retention(e->l, now + 1000) > 0);
    assert_true(log_size(e->l) >= 250000 && log_size(e->l) < 350000);
    assert_true(log_start_offset(e->l) > 0);
    struct log_slice s;
    assert_int_equal(log_read(e->l, 0, 1000, 1000, true, NULL, &s), OE_RANGE);
    read_all(e, log_start_offset(e->l));
    int64_t start = log_start_offset(e->l);
    restart(e, true);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_start_offset(e->l), start);
    e->config.retention_bytes = -1;
    e->config.retention_ms = 1000;
    assert_true(log_retention(e->l, now + 100000) > 0);
    assert_int_equal(log_start_offset(e->l), 1000);
    assert_int_equal(log_size(e->l), 0);
    fill(e, 1, 10, 1000);
    assert_int_equal(read_all(e, 1000), 10);
}

/* Preallocated space is given back, whether or not the topic's configuration still has preallocate. */
static void what_was_preallocated_is_given_back(void **state) {
    struct env *e = *state;
    char path[LOG_PATH];
    struct fs_stat st;
    e->config.segment_bytes = 1 << 20;
    for (int rolls = 0; rolls < 2; rolls++) {
        e->config.preallocate = true;
        assert_int_equal(log_roll(e->l, now), 0);
        fill(e, 10, 1, 100);
        e->config.preallocate = false;
        log_file_path(e->l, log_active(e->l)->base, ".log", path);
        uint32_t size = log_active(e->l)->size;
        assert_int_equal(fs_stat(fs_real(), path, &st), 0);
        assert_int_equal(st.size, 1 << 20);
        assert_int_equal(rolls ? log_roll(e->l, now) : log_close_idle(e->l, now), 0);
        assert_int_equal(fs_stat(fs_real(), path, &st), 0);
        assert_int_equal(st.size, size);
    }
}

static void delete_records(void **state) {
    struct env *e = *state;
    fill(e, 10, 10, 100);
    assert_int_equal(log_delete_records(e->l, 101), OE_RANGE);
    assert_int_equal(log_delete_records(e->l, 55), 0);
    assert_int_equal(log_start_offset(e->l), 55);
    restart(e, true);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_start_offset(e->l), 55);
    assert_int_equal(read_all(e, 55), 45);
    struct log_position p;
    assert_int_equal(log_earliest(e->l, &p), 0);
    assert_int_equal(p.offset, 55);
    assert_int_equal(p.leader_epoch, 3);
}

static void times(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct log_position p;
    e->config.segment_bytes = 60000;
    for (int i = 0; i < 100; i++) {
        o.compression = (enum compression)(i % COMPRESSION_COUNT);
        put(e, &o, 10, 500, now + 100 * i, 0);
    }
    assert_int_equal(log_write_queue(e->l, now), 0);
    for (int again = 0; again < 2; again++) {
        assert_true(log_segment_count(e->l) > 1);
        assert_int_equal(log_offset_for_timestamp(e->l, now + 4203, e->codec, &p), 0);
        assert_int_equal(p.offset, 423);
        assert_int_equal(p.timestamp, now + 4203);
        assert_int_equal(log_offset_for_timestamp(e->l, now + 4250, e->codec, &p), 0);
        assert_int_equal(p.offset, 430);
        assert_int_equal(log_offset_for_timestamp(e->l, 0, e->codec, &p), 0);
        assert_int_equal(p.offset, 0);
        assert_int_equal(log_offset_for_timestamp(e->l, now + 10000, e->codec, &p), 0);
        assert_int_equal(p.offset, -1);
        assert_int_equal(log_max_timestamp(e->l, e->codec, &p), 0);
        assert_int_equal(p.offset, 999);
        assert_int_equal(p.leader_epoch, 3);
        restart(e, true);
        assert_int_equal(log_open(e->l, now), 0);
    }
}

/* As in the reference: a segment whose late records are all deleted hides later ones until the segment is
 * deleted. */
static void times_below_the_start(void **state) {
    struct env *e = *state;
    struct log_position p;
    e->config.segment_bytes = 20000;
    fill(e, 100, 1, 1000);
    assert_true(log_segment_count(e->l) > 3);
    assert_int_equal(log_delete_records(e->l, 70), 0);
    assert_int_equal(log_offset_for_timestamp(e->l, now + 5, e->codec, &p), 0);
    assert_int_equal(p.offset, -1);
    assert_int_equal(log_offset_for_timestamp(e->l, now + 80, e->codec, &p), 0);
    assert_int_equal(p.offset, 80);
    e->config.retention_ms = -1;
    assert_true(log_retention(e->l, now) > 0);
    assert_int_equal(log_offset_for_timestamp(e->l, now + 5, e->codec, &p), 0);
    assert_int_equal(p.offset, 70);
}

static void truncation(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 50000;
    fill(e, 100, 10, 200);
    assert_int_equal(log_truncate_to(e->l, 500, now), 0);
    assert_int_equal(log_end_offset(e->l), 500);
    assert_int_equal(log_high_watermark(e->l), 500);
    assert_int_equal(read_all(e, 0), 500);
    fill(e, 10, 10, 200);
    assert_int_equal(read_all(e, 490), 110);
    assert_int_equal(log_truncate_fully(e->l, 5000, now), 0);
    assert_int_equal(log_start_offset(e->l), 5000);
    fill(e, 1, 10, 200);
    assert_int_equal(log_end_offset(e->l), 5010);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_start_offset(e->l), 5000);
    assert_int_equal(log_end_offset(e->l), 5010);
}

static void idempotence(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = 77;
    o.producer_epoch = 1;
    for (int i = 0; i < 8; i++) {
        o.base_sequence = 10 * i;
        assert_int_equal(put(e, &o, 10, 10, now, 0).first_offset, 10 * i);
    }
    assert_int_equal(log_write_queue(e->l, now), 0);
    for (int again = 0; again < 2; again++) {
        o.base_sequence = 70;
        struct log_append_result r = put(e, &o, 10, 10, now, 0);
        assert_true(r.duplicate);
        assert_int_equal(r.first_offset, 70);
        o.base_sequence = 90;
        assert_int_equal(put(e, &o, 10, 10, now, OE_INVALID).fault, FAULT_OUT_OF_ORDER_SEQUENCE);
        o.producer_epoch = 0;
        assert_int_equal(put(e, &o, 10, 10, now, OE_INVALID).fault, FAULT_PRODUCER_EPOCH);
        o.producer_epoch = 1;
        assert_int_equal(log_write_queue(e->l, now), 0);
        if (!again) restart(e, false);
    }
    o.base_sequence = 40;
    assert_int_equal(put(e, &o, 10, 10, now, 0).first_offset, 40); /* five batches are remembered */
    o.base_sequence = 20;
    put(e, &o, 10, 10, now, OE_INVALID);
    o.base_sequence = 80;
    assert_int_equal(put(e, &o, 10, 10, now, 0).first_offset, 80);
    log_write_queue(e->l, now);
}

/* An earlier leader has written a batch, and refuses its repetition because it no longer leads, after other
 * batches were appended here. The batch is still in the log, if all after it are. */
static void late_repetitions(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = 77;
    o.producer_epoch = 1;
    for (o.base_sequence = 50; o.base_sequence < 160; o.base_sequence += 10) {
        if (o.base_sequence == 100) e->leader_epoch++;
        put(e, &o, 10, 10, now, 0);
    }
    assert_int_equal(log_write_queue(e->l, now), 0);
    for (o.base_sequence = 50; o.base_sequence < 100; o.base_sequence += 10) {
        struct log_append_result r = put(e, &o, 10, 10, now, 0);
        assert_true(r.duplicate);
        assert_int_equal(r.first_offset, -1);
        assert_int_equal(r.last_offset, 59); /* committed together with that offset */
    }
    put(e, &o, 10, 10, now, OE_INVALID); /* this leader has already acknowledged it */
    o.base_sequence = 40;                /* unknown: the log began with the batch after it */
    assert_int_equal(put(e, &o, 10, 10, now, OE_INVALID).fault, FAULT_OUT_OF_ORDER_SEQUENCE);
    o.base_sequence = 95; /* only half of it would be a repetition */
    assert_int_equal(put(e, &o, 10, 10, now, OE_INVALID).fault, FAULT_OUT_OF_ORDER_SEQUENCE);
    o.producer_epoch = 2;
    o.base_sequence = 0;
    put(e, &o, 10, 10, now, 0);
    o.base_sequence = 50; /* a sequence number from an earlier epoch */
    assert_int_equal(put(e, &o, 10, 10, now, OE_INVALID).fault, FAULT_OUT_OF_ORDER_SEQUENCE);
    log_write_queue(e->l, now);
}

/* When the node stops, a producer may have up to five batches without an acknowledgement. It sends them
 * again, and all must be recognized. */
static void earlier_batches_outlive_a_stop(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_epoch = 0;
    for (int i = 0; i < 7; i++)
        for (o.producer_id = 1; o.producer_id <= 7; o.producer_id++) {
            if (i >= o.producer_id) continue; /* producer n has written n batches */
            o.base_sequence = 2 * i;
            put(e, &o, 2, 10, now, 0);
        }
    assert_int_equal(log_write_queue(e->l, now), 0);
    for (int stop = 0; stop < 4; stop++) {
        if (stop < 2)
            assert_int_equal(log_close_idle(e->l, now), 0);
        else
            restart(e, stop == 2);
        for (o.producer_id = 1; o.producer_id <= 7; o.producer_id++)
            for (int i = 0; i < o.producer_id; i++) {
                bool known = i >= o.producer_id - 5;
                o.base_sequence = 2 * i;
                assert_int_equal(put(e, &o, 2, 10, now, known ? 0 : OE_INVALID).duplicate, known);
            }
    }
}

static void marker(struct env *e, int64_t id, bool commit) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = id;
    o.producer_epoch = 0;
    o.transactional = true;
    uint8_t *b = arena_alloc(&e->arena, control_batch_size(6));
    struct log_append_args a = {.bytes = b,
                                .len = marker_batch_write(b, &o, commit, 1, now),
                                .leader_epoch = 3,
                                .origin = APPEND_COORDINATOR,
                                .now_ms = now,
                                .arena = &e->arena,
                                .codec = e->codec};
    struct log_append_result r;
    assert_int_equal(log_append(e->l, &a, &r), 0);
    assert_int_equal(log_write_queue(e->l, now), 0);
}

static void transactions(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct log_slice s;
    o.producer_id = 5;
    o.producer_epoch = 0;
    o.base_sequence = 0;
    o.transactional = true;
    fill(e, 1, 3, 10);         /* 0..2 */
    put(e, &o, 5, 10, now, 0); /* 3..7, open */
    o.producer_id = 6;
    put(e, &o, 5, 10, now, 0); /* 8..12, open */
    assert_int_equal(log_write_queue(e->l, now), 0);
    log_set_high_watermark(e->l, 13);
    assert_int_equal(log_last_stable_offset(e->l), 3);
    assert_true(producers_in_txn(&e->l->open->producers, 5, 0));
    marker(e, 5, false); /* 13 */
    log_set_high_watermark(e->l, 14);
    assert_int_equal(log_last_stable_offset(e->l), 8);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    log_set_high_watermark(e->l, 14);
    assert_int_equal(log_last_stable_offset(e->l), 8);
    marker(e, 6, true); /* 14 */
    log_set_high_watermark(e->l, 15);
    assert_int_equal(log_last_stable_offset(e->l), 15);
    assert_int_equal(log_read(e->l, 0, 100000, 15, true, &e->arena, &s), 0);
    assert_int_equal(s.aborted_count, 1);
    assert_int_equal(s.aborted[0].producer_id, 5);
    assert_int_equal(s.aborted[0].first_offset, 3);
    file_unref(s.file);
    assert_int_equal(log_read(e->l, 14, 100000, 15, true, &e->arena, &s), 0);
    assert_int_equal(s.aborted_count, 0);
    file_unref(s.file);
}

/* After a truncation, a transaction that was committed before no longer holds back the last stable offset,
 * even if the high watermark does not move. */
static void a_cut_leaves_stable_what_is_committed(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE, plain = BATCH_OPTIONS_NONE;
    o.producer_id = 5;
    o.producer_epoch = 0;
    o.base_sequence = 0;
    o.transactional = true;
    put(e, &o, 5, 10, now, 0); /* 0..4 */
    assert_int_equal(log_write_queue(e->l, now), 0);
    marker(e, 5, true); /* 5 */
    log_set_high_watermark(e->l, 6);
    put(e, &plain, 1, 10, now, 0); /* 6 */
    assert_int_equal(log_write_queue(e->l, now), 0);
    assert_int_equal(log_truncate_to(e->l, 6, now), 0);
    assert_int_equal(log_high_watermark(e->l), 6);
    assert_int_equal(log_last_stable_offset(e->l), 6);
}

/* */
static void sequences_of_an_ended_transaction(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = 5;
    o.producer_epoch = 0;
    o.transactional = true;
    for (int commit = 0; commit < 2; commit++) {
        o.base_sequence = 10 * commit;
        put(e, &o, 5, 10, now, 0);
        o.base_sequence += 5;
        put(e, &o, 5, 10, now, 0);
        assert_true(put(e, &o, 5, 10, now, 0).duplicate); /* the acknowledgement was lost */
        marker(e, 5, commit);
        assert_int_equal(put(e, &o, 5, 10, now, OE_INVALID).fault, FAULT_SEQUENCE_USED);
        restart(e, false);
        assert_int_equal(put(e, &o, 5, 10, now, OE_INVALID).fault, FAULT_SEQUENCE_USED);
    }
    o.base_sequence = 20;
    put(e, &o, 5, 10, now, 0); /* the next transaction */
    assert_true(put(e, &o, 5, 10, now, 0).duplicate);
    o.base_sequence = 15;
    assert_int_equal(put(e, &o, 5, 10, now, OE_INVALID).fault, FAULT_SEQUENCE_USED);
    log_write_queue(e->l, now);
}

/* Only batches of the open transaction count as repetitions: R-307. */
static void late_repetitions_in_transactions(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = 5;
    o.producer_epoch = 0;
    o.transactional = true;
    for (int32_t first = 0; first < 140; first += 70) {
        for (int i = 0; i < 7; i++) {
            o.base_sequence = first + 10 * i;
            if (i == 1) e->leader_epoch++;
            put(e, &o, 10, 10, now, 0);
        }
        o.base_sequence = first;
        assert_int_equal(put(e, &o, 10, 10, now, 0).first_offset, -1);
        if (!first) marker(e, 5, true);
        o.base_sequence = 0;
        assert_int_equal(put(e, &o, 10, 10, now, OE_INVALID).fault, FAULT_OUT_OF_ORDER_SEQUENCE);
    }
    log_write_queue(e->l, now);
}

static void idle_close(void **state) {
    struct env *e = *state;
    fill(e, 100, 5, 100);
    assert_int_equal(log_close_idle(e->l, now), 0);
    assert_false(log_is_open(e->l));
    fill(e, 100, 5, 100);
    assert_int_equal(log_end_offset(e->l), 1000);
    assert_int_equal(read_all(e, 0), 1000);
    assert_int_equal(e->l->recovery_point, 0);
    assert_int_equal(log_close_idle(e->l, now), 0);
    assert_int_equal(log_flush(e->l, now), 0);
    assert_int_equal(e->l->recovery_point, 1000);
}

static int descriptors(void) {
    int n = 0;
    DIR *d = opendir("/proc/self/fd");
    assert_non_null(d);
    while (readdir(d)) n++;
    closedir(d);
    return n;
}

/* A node with as many logs as it may have open files must be able to restart. */
static void a_log_that_is_written_takes_one_descriptor(void **state) {
    struct env *e = *state;
    fill(e, 50, 1, 5000); /* with entries in its indexes */
    restart(e, true);
    int before = descriptors();
    fill(e, 50, 1, 5000);
    assert_int_equal(descriptors(), before + 1);
    assert_int_equal(read_all(e, 0), 100);
    assert_int_equal(log_truncate_to(e->l, 30, now), 0);
    assert_int_equal(read_all(e, 0), 30);
}

static void a_closed_log_knows_its_topic(void **state) {
    struct env *e = *state;
    struct uuid id = {{1, 2, 3}};
    fill(e, 1, 1, 10);
    restart(e, true);
    struct uuid found = log_find_topic_id(e->l);
    assert_true(uuid_equal(&found, &id));
    assert_false(log_is_open(e->l));
}

static void topic_deletion(void **state) {
    struct env *e = *state;
    fill(e, 10, 5, 100);
    assert_int_equal(logdir_delete_log(e->l, now), 0);
    assert_null(logdir_find(e->d, "t-0"));
    assert_int_equal(logdir_tick(e->d, now, 0), now + 60000);
    assert_int_equal(logdir_tick(e->d, now + 60000, 0), INT64_MAX);
    struct log *l;
    assert_int_equal(logdir_create_log(e->d, "t", 0, NULL, &e->config, &l), 0);
    e->l = l;
    fill(e, 1, 5, 100);
    assert_int_equal(log_end_offset(l), 5);
}

static void see_nothing(void *to, const char *name, int64_t offset) {}

/* After a power cut, a file may consist of zeros. The checkpoint is then replaced, even if nothing else is
 * written. */
static void a_checkpoint_of_zeros_is_damaged(void **state) {
    struct env *e = *state;
    char path[256];
    fill(e, 1, 1, 10);
    restart(e, true);
    snprintf(path, sizeof path, "%s/log-start-offset-checkpoint", logdir_path(e->d));
    assert_int_equal(fs_replace(fs_real(), path, "\0\0\0\0", 4), 0);
    restart(e, true);
    assert_int_equal(
        checkpoint_read(fs_real(), logdir_path(e->d), "log-start-offset-checkpoint", see_nothing, NULL),
        OE_CORRUPT);
    logdir_tick(e->d, now, 0);
    assert_int_equal(
        checkpoint_read(fs_real(), logdir_path(e->d), "log-start-offset-checkpoint", see_nothing, NULL), 0);
}

/* Both checkpoints check for missing files, because there may be no reason to write the other one. */
static void a_checkpoint_notices_that_files_are_gone(void **state) {
    struct env *e = *state;
    fill(e, 1, 1, 10);
    char command[400];
    snprintf(command, sizeof command, "rm -r %s/t-0", logdir_path(e->d));
    assert_int_equal(system(command), 0);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    assert_true(log_lacks_files(e->l));
    assert_false(logdir_is_offline(e->d));

    snprintf(command, sizeof command, "cd %s && rm -r t-0 .lock", logdir_path(e->d));
    assert_int_equal(system(command), 0);
    assert_int_equal(logdir_look(e->d), OE_NOTFOUND);
    assert_true(logdir_is_offline(e->d));
}

/* Each round checks all remaining logs. */
static void what_is_due_in_the_same_second_goes_together(void **state) {
    struct env *e = *state;
    enum { LOGS = 40 };
    struct log *l;
    for (int i = 1; i <= LOGS; i++)
        assert_int_equal(logdir_create_log(e->d, "t", i, NULL, &e->config, &l), 0);
    for (int i = 1; i <= LOGS; i++) {
        char name[16];
        snprintf(name, sizeof name, "t-%d", i);
        l = logdir_find(e->d, name);
        struct log *own = e->l;
        e->l = l;
        fill(e, 1, 1, 10);
        e->l = own;
        assert_int_equal(logdir_delete_log(l, now + 10 * i), 0);
    }
    int rounds = 0;
    for (int64_t at = now; (at = logdir_tick(e->d, at, 0)) != INT64_MAX;) rounds++;
    assert_int_equal(rounds, 1);
}

/* Gives up in the middle of a recovery. */
static void give_up(void *log, bool sync) {
    if (!sync) log_give_up(log);
}

static void nobody_reads_to_its_end_what_will_be_deleted(void **state) {
    struct env *e = *state;
    struct sim_disk *disk = sim_disk_create(1);
    struct logdir_options o = {.fs = sim_disk_fs(disk), .path = "/d", .config = &e->config, .now_ms = now};
    logdir_abandon(e->d);
    assert_int_equal(logdir_open(&o, &e->d), 0);
    assert_int_equal(logdir_create_log(e->d, "t", 0, NULL, &e->config, &e->l), 0);
    fill(e, 10, 5, 100);
    assert_int_equal(log_flush(e->l, now), 0);
    logdir_abandon(e->d);
    sim_disk_cut(disk);
    sim_disk_restart(disk);
    assert_int_equal(logdir_open(&o, &e->d), 0);
    e->l = logdir_find(e->d, "t-0");
    assert_true(log_must_be_read(e->l));
    sim_disk_in_machine(disk, &(struct sim_disk_machine){.takes = give_up, .arg = e->l});
    assert_int_equal(log_open(e->l, now), OE_OFFLINE);
    sim_disk_in_machine(disk, &(struct sim_disk_machine){0});
    assert_false(logdir_is_offline(e->d));
    assert_int_equal(logdir_delete_log(e->l, now), 0);
    logdir_abandon(e->d);
    e->d = NULL;
    sim_disk_destroy(disk);
}

struct ending {
    struct logdir *d;
    int in; /* operations */
};

static void ends(void *ending, bool sync) {
    struct ending *x = ending;
    if (!x->in--) x->d->verify_until = 1;
}

/* The time of a stop is over while it reads a log that a power cut has left: the next start goes on. */
static void a_stop_reads_no_log_to_its_end(void **state) {
    struct env *e = *state;
    struct sim_disk *disk = sim_disk_create(1);
    struct logdir_options o = {.fs = sim_disk_fs(disk), .path = "/d", .config = &e->config, .now_ms = now};
    int stops = 0;
    logdir_abandon(e->d);
    e->config.segment_bytes = 2000;
    assert_int_equal(logdir_open(&o, &e->d), 0);
    assert_int_equal(logdir_create_log(e->d, "t", 0, NULL, &e->config, &e->l), 0);
    fill(e, 30, 5, 100);
    assert_int_equal(log_flush(e->l, now), 0);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    logdir_abandon(e->d);
    sim_disk_cut(disk);
    for (bool clean = false; !clean; stops++) {
        sim_disk_restart(disk);
        assert_int_equal(logdir_open(&o, &e->d), 0);
        struct ending x = {e->d, stops};
        sim_disk_in_machine(disk, &(struct sim_disk_machine){.takes = ends, .arg = &x});
        assert_int_equal(logdir_close(e->d, now), 0);
        sim_disk_in_machine(disk, &(struct sim_disk_machine){0});
        assert_int_equal(logdir_open(&o, &e->d), 0);
        clean = logdir_was_clean(e->d);
        e->l = logdir_find(e->d, "t-0");
        assert_int_equal(log_must_be_read(e->l), !clean);
        if (!clean) logdir_abandon(e->d);
    }
    assert_true(stops > 10);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 150);
    assert_false(log_lacks_files(e->l));
    logdir_abandon(e->d);
    e->d = NULL;
    sim_disk_destroy(disk);
}

/* Other threads may still be there, and are held up forever, or come back. */
static void a_directory_is_left(void **state) {
    struct env *e = *state;
    fill(e, 10, 5, 100);
    assert_true(logdir_leave(e->d, now));
    assert_int_equal(log_open(e->l, now), OE_OFFLINE);
    logdir_abandon(e->d);
    open_dir(e);
    assert_true(logdir_was_clean(e->d));
    assert_int_equal(read_all(e, 0), 50);
}

/* The fewer rounds the better, because each checks every log. */
static void killed_many_are_recovered_in_a_round(void **state) {
    struct env *e = *state;
    enum { LOGS = 3 };
    for (int i = 1; i < LOGS; i++) {
        fill(e, 1, 1, 100);
        assert_int_equal(logdir_create_log(e->d, "t", i, &(struct uuid){{1, 2, 3}}, &e->config, &e->l), 0);
    }
    fill(e, 1, 1, 100);
    restart(e, false);
    for (int i = 1; i <= LOGS; i++) assert_int_equal(logdir_recover_some(e->d, now, 0), i < LOGS);
    fill(e, 1, 1, 100);
    restart(e, false);
    assert_false(logdir_recover_some(e->d, now, INT64_MAX));
    for (int i = 0; i < LOGS; i++) {
        char name[16];
        snprintf(name, sizeof name, "t-%d", i);
        assert_false(logdir_find(e->d, name)->unverified);
    }
}

/* Then one round flushes many logs whose deadlines are close together. */
static void what_must_be_flushed_soon_is_flushed_now(void **state) {
    struct env *e = *state;
    e->config.flush_ms = 1000;
    fill(e, 1, 1, 100);
    assert_int_equal(logdir_tick(e->d, now + 500, 0), now + 1000);
    assert_int_equal(log_flushed_offset(e->l), 0);
    assert_int_equal(logdir_tick(e->d, now + 950, 0), INT64_MAX);
    assert_int_equal(log_flushed_offset(e->l), 1);
}

static void count_syncs(void *n, bool sync) { *(int *)n += sync; }

/* A topic may have thousands of partitions. The thread that deletes them also serves the metadata log, and a
 * start that puts them aside must come to an end. */
static void many_are_deleted_with_one_sync(void **state) {
    struct env *e = *state;
    struct sim_disk *disk = sim_disk_create(1);
    struct logdir_options o = {.fs = sim_disk_fs(disk), .path = "/d", .config = &e->config, .now_ms = now};
    struct log *logs[10];
    int syncs = 0;
    logdir_abandon(e->d);
    assert_int_equal(logdir_open(&o, &e->d), 0);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(logdir_create_log(e->d, "t", i, NULL, &e->config, &e->l), 0);
        logs[i] = e->l;
        fill(e, 1, 1, 100);
    }
    sim_disk_in_machine(disk, &(struct sim_disk_machine){.takes = count_syncs, .arg = &syncs});
    for (int i = 0; i < 10; i++)
        assert_int_equal(i % 2 ? logdir_stray_log(logs[i]) : logdir_begin_delete(logs[i], now), 0);
    assert_int_equal(syncs, 0);
    assert_int_equal(logdir_end_deletes(e->d), 0);
    assert_int_equal(syncs, 1);
    sim_disk_in_machine(disk, &(struct sim_disk_machine){0});
    logdir_abandon(e->d);
    e->d = NULL;
    sim_disk_destroy(disk);
}

/* Checkpoint entries of a deleted topic must not apply to a new topic with the same name. */
static void made_again_and_killed(void **state) {
    struct env *e = *state;
    struct uuid other = {{4, 5, 6}};
    fill(e, 10, 5, 100);
    assert_int_equal(log_delete_records(e->l, 40), 0);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_start_offset(e->l), 40);
    assert_int_equal(logdir_delete_log(e->l, now), 0);
    assert_int_equal(logdir_create_log(e->d, "t", 0, &other, &e->config, &e->l), 0);
    fill(e, 10, 2, 100);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_start_offset(e->l), 0);
    assert_int_equal(log_end_offset(e->l), 20);
    assert_int_equal(read_all(e, 0), 20);
}

/* Nothing is written in the second run, but more is committed. */
static void a_stop_keeps_the_high_watermark(void **state) {
    struct env *e = *state;
    fill(e, 10, 1, 100);
    log_set_high_watermark(e->l, 3);
    restart(e, true);
    assert_int_equal(log_open(e->l, now), 0);
    log_set_high_watermark(e->l, 7);
    restart(e, true);
    assert_int_equal(log_high_watermark(e->l), 7);
}

/* The process ended after the directory was made, and before anything was written to it. */
static void made_again_and_killed_at_once(void **state) {
    struct env *e = *state;
    char command[128];
    fill(e, 10, 5, 100);
    assert_int_equal(log_delete_records(e->l, 40), 0);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    assert_int_equal(logdir_delete_log(e->l, now), 0);
    snprintf(command, sizeof command, "mkdir %s/t-0", e->path);
    assert_int_equal(system(command), 0);
    for (int i = 0; i < 3; i++) {
        restart(e, false);
        assert_int_equal(log_open(e->l, now), 0);
        assert_int_equal(log_start_offset(e->l), 0);
        assert_int_equal(log_end_offset(e->l), 2 * i);
        fill(e, 1, 2, 100);
    }
}

/* The process ended after a topic was deleted and made again, and before the old directory was renamed. */
static void check_former_topic(struct env *e, bool clean) {
    struct uuid next = {{4, 5, 6}};
    fill(e, 10, 5, 100);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    restart(e, clean);
    log_set_topic_id(e->l, &next);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 0);
    assert_int_equal(log_high_watermark(e->l), 0);
    fill(e, 1, 2, 100);
    restart(e, false);
    log_set_topic_id(e->l, &next);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(read_all(e, 0), 2);
}

static void a_former_topic_has_left_its_log(void **state) { check_former_topic(*state, true); }
static void a_former_topic_has_left_its_log_after_a_kill(void **state) { check_former_topic(*state, false); }

/* What is known of a log without opening it may be of a deleted topic of that name. */
static void check_end_of_former_topic(struct env *e, bool clean) {
    fill(e, 10, 5, 100);
    restart(e, clean);
    assert_true(log_knows_end(e->l));
    assert_int_equal(log_end_offset(e->l), 50);
    restart(e, clean);
    log_set_topic_id(e->l, &(struct uuid){{4, 5, 6}});
    assert_false(log_knows_end(e->l));
}

static void a_former_topic_s_end_is_not_believed(void **state) { check_end_of_former_topic(*state, true); }
static void a_former_topic_s_end_is_not_believed_after_a_kill(void **state) {
    check_end_of_former_topic(*state, false);
}

/* Without its line in the recovery points nothing is known of a log's end before it is opened, however often
 * the server is started and stopped meanwhile. */
static void an_end_that_no_checkpoint_names_is_not_known(void **state) {
    struct env *e = *state;
    char command[128];
    fill(e, 10, 5, 100);
    assert_int_equal(logdir_close(e->d, now), 0);
    snprintf(command, sizeof command, "cd %s && rm recovery-point-offset-checkpoint .ottla-manifest-*",
             e->path);
    assert_int_equal(system(command), 0);
    open_dir(e);
    for (int i = 0; i < 2; i++) {
        assert_false(log_knows_end(e->l));
        restart(e, true);
    }
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 50);
}

static void overwrite(struct env *e, const char *file, const void *bytes, size_t n, int64_t at) {
    char path[128];
    struct file *f;
    snprintf(path, sizeof path, "%s/t-0/%s", e->path, file);
    assert_int_equal(fs_open(fs_real(), path, FS_WRITE, &f), 0);
    assert_int_equal(file_pwrite(f, bytes, n, at), 0);
    file_unref(f);
}

/* No CRC covers a batch's offset: one below its segment's is taken for what it is, a damaged tail. */
static void offset_below_its_segment(void **state) {
    struct env *e = *state;
    fill(e, 2, 1, 100);
    assert_int_equal(log_roll(e->l, now), 0);
    fill(e, 1, 1, 100);
    int64_t size = log_active(e->l)->size;
    fill(e, 1, 1, 100);
    restart(e, true);
    overwrite(e, "00000000000000000002.log", (uint8_t[8]){0}, 8, size);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 4);
    assert_damaged(e, 3, 4);
}

/* An index entry leads out of the segment: what it stands for is found all the same. */
static void index_leads_nowhere(void **state) {
    struct env *e = *state;
    struct log_position p;
    e->config.index_interval_bytes = 1;
    fill(e, 10, 1, 100);
    restart(e, true);
    for (int i = 2; i < 8; i++)
        overwrite(e, "00000000000000000000.index", (uint8_t[4]){0x7f}, 4, i * OFFSET_ENTRY + 4);
    assert_int_equal(log_offset_for_timestamp(e->l, now + 6, e->codec, &p), 0);
    assert_int_equal(p.offset, 6);
    assert_int_equal(read_all(e, 5), 5);
}

/* If the clock was set back, the log's files seem newer than the checkpoint. It still counts. */
static void records_stay_deleted_when_the_clock_is_set_back(void **state) {
    struct env *e = *state;
    fill(e, 10, 5, 100);
    assert_int_equal(log_delete_records(e->l, 40), 0);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    char command[128];
    snprintf(command, sizeof command, "touch -d '+1 day' %s/t-0/*", e->path);
    for (int kill = 1; kill >= 0; kill--) {
        logdir_abandon(e->d);
        assert_int_equal(system(command), 0);
        if (!kill) { /* as after a power cut */
            snprintf(command, sizeof command, "rm %s/.ottla-boot", e->path);
            assert_int_equal(system(command), 0);
        }
        open_dir(e);
        assert_int_equal(log_open(e->l, now), 0);
        assert_int_equal(log_start_offset(e->l), 40);
        assert_int_equal(log_end_offset(e->l), 50);
    }
}

/* The marker of a clean stop stays until something is changed, and has the broker epoch of that time. */
static void killed_before_anything_was_written(void **state) {
    struct env *e = *state;
    fill(e, 1, 1, 100);
    logdir_set_broker_epoch(e->d, 5);
    restart(e, true);
    assert_int_equal(logdir_clean_epoch(e->d), 5);
    logdir_set_broker_epoch(e->d, 9);
    logdir_abandon(e->d);
    open_dir(e);
    assert_int_equal(logdir_clean_epoch(e->d), 9);
    /* While a broker registers for a new epoch, its request is remembered. */
    struct uuid who = {{7}}, then = logdir_asking(e->d);
    assert_true(uuid_is_zero(&then));
    logdir_set_asking(e->d, &who);
    logdir_abandon(e->d);
    open_dir(e);
    then = logdir_asking(e->d);
    assert_true(uuid_equal(&then, &who));
    assert_int_equal(logdir_clean_epoch(e->d), 9);
    logdir_set_broker_epoch(e->d, 11);
    logdir_abandon(e->d);
    open_dir(e);
    then = logdir_asking(e->d);
    assert_true(uuid_is_zero(&then));
    assert_int_equal(logdir_clean_epoch(e->d), 11);
}

/* The controller may have registered it, though its answer was lost: the next run has to ask as the same. */
static void stopped_while_it_was_registered(void **state) {
    struct env *e = *state;
    struct uuid who = {{7}}, then;
    fill(e, 1, 1, 100);
    logdir_set_broker_epoch(e->d, 5);
    logdir_set_asking(e->d, &who);
    for (int i = 0; i < 2; i++) { /* also after a run that nobody answered */
        restart(e, true);
        then = logdir_asking(e->d);
        assert_true(uuid_equal(&then, &who));
        assert_int_equal(logdir_clean_epoch(e->d), 5);
    }
    logdir_set_broker_epoch(e->d, 9);
    restart(e, true);
    then = logdir_asking(e->d);
    assert_true(uuid_is_zero(&then));
    assert_int_equal(logdir_clean_epoch(e->d), 9);
}

/* A flush opens the segment for writing, but does not change it; the append after it does. */
static void flushed_before_anything_is_written(void **state) {
    struct env *e = *state;
    fill(e, 1, 1, 100);
    restart(e, true);
    e->l->unsynced = true;
    assert_int_equal(log_flush(e->l, now), 0);
    fill(e, 1, 1, 100);
    restart(e, false);
}

/* A broker was killed, restarted, found no controller, and was stopped cleanly. Then its machine restarts. */
static void stopped_before_it_was_registered(void **state) {
    struct env *e = *state;
    char command[128];
    snprintf(command, sizeof command, "rm -f %s/.ottla-boot", e->path); /* its memory is gone then */
    fill(e, 1, 1, 100);
    restart(e, true);
    for (int64_t epoch = 7; epoch < 9; epoch++) {
        logdir_set_broker_epoch(e->d, epoch);
        if (epoch == 8) fill(e, 1, 1, 100);
        logdir_abandon(e->d);
        open_dir(e);
        assert_int_equal(logdir_was_clean(e->d), epoch == 7);
        assert_int_equal(logdir_clean_epoch(e->d), epoch);
        assert_int_equal(logdir_close(e->d, now), 0);
        assert_int_equal(system(command), 0);
        open_dir(e);
        assert_int_equal(logdir_clean_epoch(e->d), epoch);
    }
}

/* Appends five records as a follower, of this leader epoch. */
static void follow_from(struct env *e, int64_t offset, int32_t epoch) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct log_append_args a = {
        .origin = APPEND_REPLICATION, .leader_epoch = 9, .now_ms = now, .arena = &e->arena};
    struct log_append_result r;
    o.base_offset = offset;
    o.leader_epoch = epoch;
    a.bytes = make(e, &o, 5, 100, now, &a.len);
    assert_int_equal(log_append_follower(e->l, &a, &r), 0);
    assert_int_equal(log_write_queue(e->l, now), 0);
}

static void follow(struct env *e, int32_t epoch) { follow_from(e, log_end_offset(e->l), epoch); }

static void assert_epoch_end(struct env *e, int32_t epoch, int64_t end) {
    int32_t found;
    int64_t at;
    log_epoch_end(e->l, epoch, &found, &at);
    assert_int_equal(found, epoch);
    assert_int_equal(at, end);
}

/* An empty log has an offset, too. */
static void begun_anew_and_killed(void **state) {
    struct env *e = *state;
    for (int64_t start = 50; start < 53; start++) {
        assert_int_equal(log_truncate_fully(e->l, start, now), 0);
        restart(e, false);
        assert_int_equal(log_open(e->l, now), 0);
        assert_int_equal(log_start_offset(e->l), start);
        assert_int_equal(log_end_offset(e->l), start);
    }
}

/* */
static void compaction_has_left_a_gap_between_epochs(void **state) {
    struct env *e = *state;
    e->config.cleanup_compact = true;
    follow(e, 3);
    follow_from(e, 8, 4);
    assert_epoch_end(e, 3, 5);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_epoch_end(e, 3, 5);
    for (int clean = 0; clean < 2; clean++) {
        char command[128];
        snprintf(command, sizeof command, "rm -f %s/t-0/*leader-epoch*", e->path);
        if (!clean) assert_int_equal(system(command), 0);
        restart(e, clean);
        assert_int_equal(log_open(e->l, now), 0);
        assert_epoch_end(e, 3, 5);
    }
}

/* The node was elected, and deposed before it had written a record. Then records of the epoch before
 * follow. */
static void killed_after_an_epoch_without_records(void **state) {
    struct env *e = *state;
    follow(e, 3);
    assert_int_equal(log_flush(e->l, now), 0);
    follow(e, 4);
    for (int clean = 0; clean < 2; clean++) { /* the epoch is in the notes, or in the checkpoint */
        assert_int_equal(log_assign_epoch(e->l, 5), 0);
        assert_int_equal(log_persist(e->l, false), 0);
        restart(e, clean);
        assert_int_equal(log_open(e->l, now), 0);
        follow(e, 4);
        restart(e, false);
        assert_int_equal(log_open(e->l, now), 0);
        assert_epoch_end(e, 4, 15 + 5 * clean);
    }

    /* Without a restart in between, epoch 4 keeps its start, too. */
    assert_int_equal(log_assign_epoch(e->l, 5), 0);
    follow(e, 4);
    assert_epoch_end(e, 3, 5);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_epoch_end(e, 3, 5);
}

/* ---- recoveries that need damage by hand ---- */

static void shell(struct env *e, const char *what) {
    char command[256];
    snprintf(command, sizeof command, "cd %s/t-0 && %s", e->path, what);
    assert_int_equal(system(command), 0);
}

/* Stops the log, damages its files, and starts it again. Expects the records [start, end). */
static void damage(struct env *e, bool clean, const char *what, int64_t start, int64_t end) {
    if (clean)
        assert_int_equal(logdir_close(e->d, now), 0);
    else
        logdir_abandon(e->d);
    shell(e, what);
    open_dir(e);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_start_offset(e->l), start);
    assert_int_equal(log_end_offset(e->l), end);
    assert_int_equal(read_all(e, start), end - start);
    fill(e, 1, 1, 10);
    assert_int_equal(log_end_offset(e->l), end + 1);
}

/* The length of a batch is damaged. This log cannot be read, but others can, and the directory works. */
static void a_damaged_header_is_the_log_s_own(void **state) {
    struct env *e = *state;
    struct log_slice slice;
    char command[160];
    fill(e, 100, 1, 1000);
    snprintf(command, sizeof command,
             "printf '\\377\\377' | dd of=00000000000000000000.log bs=1 seek=%d conv=notrunc status=none",
             (int)e->l->size / 2 + 8);
    shell(e, command);
    log_lock(e->l);
    assert_int_equal(log_read(e->l, 50, 100, 100, true, NULL, &slice), OE_CORRUPT);
    assert_int_equal(log_read(e->l, 40, 100, 100, true, NULL, &slice), 0);
    log_unlock(e->l);
    file_unref(slice.file);
    assert_false(logdir_is_offline(e->d));
}

/* The same for records that cannot be decompressed: followers accept what their leader has if the checksum is
 * right. */
/* A killed process has left a damaged record among those that recovery reads. The log keeps its end. */
static void recovery_with_damage_before_the_tail(void **state) {
    struct env *e = *state;
    char command[160];
    fill(e, 100, 1, 1000);
    snprintf(command, sizeof command,
             "printf '\\377\\377' | dd of=00000000000000000000.log bs=1 seek=%d conv=notrunc status=none",
             (int)e->l->size / 2 + 8);
    shell(e, command);
    restart(e, false);
    assert_int_equal(log_open(e->l, now), 0);
    assert_int_equal(log_end_offset(e->l), 100);
    assert_damaged(e, 50, 51);
}

static void records_that_nobody_can_read_are_the_log_s_own(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct log_append_result r;
    struct log_position p;
    struct log_append_args a = {.leader_epoch = 3,
                                .origin = APPEND_REPLICATION,
                                .now_ms = now,
                                .arena = &e->arena,
                                .codec = e->codec};
    o.compression = COMPRESSION_ZSTD;
    a.bytes = make(e, &o, 3, 100, now, &a.len);
    a.bytes[BATCH_HEADER] ^= 1;
    put_u32(a.bytes + BATCH_AT_CRC, crc32c(0, a.bytes + BATCH_AT_ATTRIBUTES, a.len - BATCH_AT_ATTRIBUTES));
    log_lock(e->l);
    assert_int_equal(log_append_follower(e->l, &a, &r), 0);
    assert_int_equal(log_write_queue(e->l, now), 0);
    assert_int_equal(log_offset_for_timestamp(e->l, now, e->codec, &p), OE_CORRUPT);
    assert_false(logdir_is_offline(e->d));
    assert_int_equal(log_max_timestamp(e->l, e->codec, &p), OE_CORRUPT);
    assert_false(logdir_is_offline(e->d));
    log_unlock(e->l);
}

static void recovery_with_a_missing_or_wrong_index(void **state) {
    struct env *e = *state;
    fill(e, 100, 1, 1000);
    damage(e, true, "rm *.index", 0, 100);
    damage(e, false, "rm *.timeindex", 0, 101);
    damage(e, true, "printf xxx >> 00000000000000000000.index", 0, 102);
    damage(e, false, "truncate -s 10485760 00000000000000000000.index", 0, 103); /* Kafka's zeros */
    damage(e, true, "truncate -s 10485756 00000000000000000000.timeindex", 0, 104);
}

static void recovery_with_a_torn_tail_after_a_clean_stop(void **state) {
    struct env *e = *state;
    fill(e, 100, 1, 1000);
    damage(e, true, "printf garbage >> 00000000000000000000.log", 0, 100);
}

static void recovery_with_no_segment(void **state) {
    struct env *e = *state;
    fill(e, 10, 1, 1000);
    assert_int_equal(log_delete_records(e->l, 10), 0);
    damage(e, true, "rm *.log && touch 00000000000000000007.index", 10, 10);
    damage(e, true, "touch 00000000000000000007.index", 10, 11);
    shell(e, "test ! -e 00000000000000000007.index");
}

static void recovery_with_an_end_below_the_start(void **state) {
    struct env *e = *state;
    fill(e, 100, 1, 1000);
    assert_int_equal(log_delete_records(e->l, 50), 0);
    assert_int_equal(logdir_checkpoint(e->d), 0);
    damage(e, false, "truncate -s 10640 *.log && rm -f *index ../.ottla-boot ../recovery-point*", 50, 50);
}

static void recovery_with_unusable_epochs(void **state) {
    struct env *e = *state;
    fill(e, 10, 1, 1000);
    damage(e, true, "echo nonsense > leader-epoch-checkpoint", 0, 10);
    assert_int_equal(log_epoch_for_offset(e->l, 4), 3);
}

static void recovery_with_unusable_snapshots(void **state) {
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    o.producer_id = 4;
    o.producer_epoch = 0;
    o.base_sequence = 0;
    put(e, &o, 10, 10, now, 0);
    assert_int_equal(log_write_queue(e->l, now), 0);
    damage(e, true, "for f in *.snapshot; do printf xx > $f; done", 0, 10);
    assert_true(put(e, &o, 10, 10, now, 0).duplicate);
    damage(e, false, "rm -f *.snapshot", 0, 11);
    assert_true(put(e, &o, 10, 10, now, 0).duplicate);
}

static void recovery_with_leftovers(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 20000;
    fill(e, 50, 1, 1000); /* segments of 18 records */
    assert_int_equal(log_segment_count(e->l), 3);
    damage(e, true, "touch 00000000000000000003.log.deleted 00000000000000000000.index.cleaned", 0, 50);
    shell(e, "test ! -e 00000000000000000003.log.deleted -a ! -e 00000000000000000000.index.cleaned");
    /* The first segment was compacted into an identical copy. */
    damage(e, true, "cp 00000000000000000000.log 00000000000000000000.log.swap", 0, 51);
    shell(e, "test ! -e 00000000000000000000.log.swap");
    /* A swap file of an unfinished cleaning is deleted. */
    damage(
        e, true,
        "cp 00000000000000000000.log 00000000000000000000.log.swap && touch 00000000000000000000.log.cleaned",
        0, 52);
    shell(e, "test ! -e 00000000000000000000.log.swap");
}

static void recovery_with_a_gap_after_a_cut(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 20000;
    fill(e, 50, 1, 1000);
    const char *second = "rm $(ls *.log | sed -n 2p) ../.ottla-manifest-* && echo 18 > .ottla-cut";
    assert_int_equal(log_segment_count(e->l), 3);
    damage(e, true, second, 0, 18);
    assert_int_equal(log_segment_count(e->l), 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(append_and_read, setup, teardown),
        cmocka_unit_test_setup_teardown(clean_restart, setup, teardown),
        cmocka_unit_test_setup_teardown(killed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_burst_after_a_recovery, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_was_removed_is_no_clean_stop, setup, teardown),
        cmocka_unit_test_setup_teardown(torn_tail, setup, teardown),
        cmocka_unit_test_setup_teardown(roll_and_retain, setup, teardown),
        cmocka_unit_test_setup_teardown(what_was_preallocated_is_given_back, setup, teardown),
        cmocka_unit_test_setup_teardown(delete_records, setup, teardown),
        cmocka_unit_test_setup_teardown(times, setup, teardown),
        cmocka_unit_test_setup_teardown(times_below_the_start, setup, teardown),
        cmocka_unit_test_setup_teardown(truncation, setup, teardown),
        cmocka_unit_test_setup_teardown(idempotence, setup, teardown),
        cmocka_unit_test_setup_teardown(late_repetitions, setup, teardown),
        cmocka_unit_test_setup_teardown(late_repetitions_in_transactions, setup, teardown),
        cmocka_unit_test_setup_teardown(earlier_batches_outlive_a_stop, setup, teardown),
        cmocka_unit_test_setup_teardown(transactions, setup, teardown),
        cmocka_unit_test_setup_teardown(a_cut_leaves_stable_what_is_committed, setup, teardown),
        cmocka_unit_test_setup_teardown(sequences_of_an_ended_transaction, setup, teardown),
        cmocka_unit_test_setup_teardown(idle_close, setup, teardown),
        cmocka_unit_test_setup_teardown(a_log_that_is_written_takes_one_descriptor, setup, teardown),
        cmocka_unit_test_setup_teardown(a_closed_log_knows_its_topic, setup, teardown),
        cmocka_unit_test_setup_teardown(topic_deletion, setup, teardown),
        cmocka_unit_test_setup_teardown(a_checkpoint_notices_that_files_are_gone, setup, teardown),
        cmocka_unit_test_setup_teardown(a_checkpoint_of_zeros_is_damaged, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_due_in_the_same_second_goes_together, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stop_reads_no_log_to_its_end, setup, teardown),
        cmocka_unit_test_setup_teardown(a_directory_is_left, setup, teardown),
        cmocka_unit_test_setup_teardown(nobody_reads_to_its_end_what_will_be_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(killed_many_are_recovered_in_a_round, setup, teardown),
        cmocka_unit_test_setup_teardown(what_must_be_flushed_soon_is_flushed_now, setup, teardown),
        cmocka_unit_test_setup_teardown(many_are_deleted_with_one_sync, setup, teardown),
        cmocka_unit_test_setup_teardown(made_again_and_killed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_stop_keeps_the_high_watermark, setup, teardown),
        cmocka_unit_test_setup_teardown(made_again_and_killed_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(a_former_topic_has_left_its_log, setup, teardown),
        cmocka_unit_test_setup_teardown(a_former_topic_has_left_its_log_after_a_kill, setup, teardown),
        cmocka_unit_test_setup_teardown(a_former_topic_s_end_is_not_believed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_former_topic_s_end_is_not_believed_after_a_kill, setup, teardown),
        cmocka_unit_test_setup_teardown(an_end_that_no_checkpoint_names_is_not_known, setup, teardown),
        cmocka_unit_test_setup_teardown(offset_below_its_segment, setup, teardown),
        cmocka_unit_test_setup_teardown(index_leads_nowhere, setup, teardown),
        cmocka_unit_test_setup_teardown(records_stay_deleted_when_the_clock_is_set_back, setup, teardown),
        cmocka_unit_test_setup_teardown(killed_before_anything_was_written, setup, teardown),
        cmocka_unit_test_setup_teardown(stopped_while_it_was_registered, setup, teardown),
        cmocka_unit_test_setup_teardown(flushed_before_anything_is_written, setup, teardown),
        cmocka_unit_test_setup_teardown(stopped_before_it_was_registered, setup, teardown),
        cmocka_unit_test_setup_teardown(begun_anew_and_killed, setup, teardown),
        cmocka_unit_test_setup_teardown(compaction_has_left_a_gap_between_epochs, setup, teardown),
        cmocka_unit_test_setup_teardown(killed_after_an_epoch_without_records, setup, teardown),
        cmocka_unit_test_setup_teardown(a_damaged_header_is_the_log_s_own, setup, teardown),
        cmocka_unit_test_setup_teardown(records_that_nobody_can_read_are_the_log_s_own, setup, teardown),
        cmocka_unit_test_setup_teardown(a_reader_that_keeps_up_reads_from_memory, setup, teardown),
        cmocka_unit_test_setup_teardown(every_offset_is_found_among_large_and_small_batches, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_a_missing_or_wrong_index, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_a_torn_tail_after_a_clean_stop, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_no_segment, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_an_end_below_the_start, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_unusable_epochs, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_unusable_snapshots, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_leftovers, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_damage_before_the_tail, setup, teardown),
        cmocka_unit_test_setup_teardown(recovery_with_a_gap_after_a_cut, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
