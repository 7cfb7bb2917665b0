/* The key index on a simulated disk. Whatever happens to a log or its index, each record must lie in a range
 * that a search for its key returns; and once the index has caught up, little else may. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "base/log.h"
#include "kafka/record/key_hash.h"
#include "kafka/record/record.h"
#include "node/storage/cleaner/cleaner.h"
#include "node/storage/keys/key_internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/move.h"

enum { DAY = 86400000, KIB = 1 << 10, MIB = 1 << 20, BATCH = 32 /* records */, SAMPLE = 97 };
static const int64_t start = INT64_C(1700000000000);
static const char first_file[] = "/a/t-0/.ottla-keys-00000000000000000000";

struct env {
    struct sim_disk *disk;
    struct logdir *a;
    struct log *l;
    struct log_config config;
    struct key_memory memory;
    struct codec *codec;
    int64_t now;
    int32_t epoch;
    enum compression compression;
};

static struct logdir *open_dir(struct env *e, const char *path) {
    struct logdir_options o = {
        .fs = sim_disk_fs(e->disk), .path = path, .config = &e->config, .now_ms = e->now};
    struct logdir *d;
    assert_int_equal(logdir_open(&o, &d), 0);
    return d;
}

static int setup(void **state) {
    struct env *e = *state = calloc(1, sizeof *e);
    log_set_level(LOG_FATAL);
    e->now = start;
    e->disk = sim_disk_create(1);
    sim_disk_set_time(e->disk, e->now);
    e->config = LOG_CONFIG_DEFAULT;
    e->config.segment_bytes = MIB;
    e->memory.most = 64 * MIB;
    e->codec = codec_create();
    e->a = open_dir(e, "/a");
    return logdir_create_log(e->a, "t", 0, &(struct uuid){{1}}, &e->config, &e->l);
}

static int teardown(void **state) {
    struct env *e = *state;
    logdir_abandon(e->a);
    int64_t left = e->memory.used;
    sim_disk_destroy(e->disk);
    codec_destroy(e->codec);
    free(e);
    return left != 0;
}

static void restart(struct env *e) {
    logdir_abandon(e->a);
    sim_disk_restart(e->disk);
    e->a = open_dir(e, "/a");
    e->l = logdir_find(e->a, "t-0");
    e->epoch++;
    log_lock(e->l);
    assert_int_equal(log_open(e->l, e->now), 0);
    log_unlock(e->l);
}

static void append(struct env *e, struct batch_builder *b) {
    struct arena a;
    struct log_append_args args = {
        .leader_epoch = e->epoch, .now_ms = e->now, .arena = &a, .codec = e->codec};
    struct log_append_result r;
    arena_init(&a, 16 * MIB);
    assert_int_equal(batch_builder_finish(b, e->codec, &args.bytes, &args.len), 0);
    log_lock(e->l);
    assert_int_equal(log_append(e->l, &args, &r), 0);
    assert_int_equal(log_write_queue(e->l, e->now), 0);
    log_set_high_watermark(e->l, log_end_offset(e->l));
    log_unlock(e->l);
    batch_builder_free(b);
    arena_free(&a);
}

/* Appends n records with the keys "<prefix>0", "<prefix>1", … and values of `size` bytes. */
static void put(struct env *e, const char *prefix, int n, size_t size) {
    static uint8_t value[32 * KIB];
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    char key[32];
    o.compression = e->compression;
    for (int i = 0; i < n; i++) {
        if (i % BATCH == 0) batch_builder_init(&b, &o, 16 * MIB);
        for (size_t k = 0; e->compression && k < size; k++) value[k] = (uint8_t)random();
        int len = snprintf(key, sizeof key, "%s%d", prefix, i);
        assert_int_equal(batch_builder_add(&b, e->now, key, (size_t)len, value, size), 0);
        if (i % BATCH == BATCH - 1 || i == n - 1) append(e, &b);
    }
}

static void catch_up(struct env *e) {
    struct key_step step = {e->now, 7 * (int64_t)DAY, &e->memory, e->codec};
    for (int steps = 0; key_index_step(e->l, &step); steps++) assert_true(steps < 1000);
}

struct found {
    bool has;               /* the offset */
    int64_t bytes, unknown; /* in all ranges; in those that are not indexed */
};

static struct found search(struct env *e, const void *key, size_t key_len, int64_t offset) {
    struct key_search s = {
        .key = key, .key_len = key_len, .newest_first = offset % 2, .segments = 1000, .to = INT64_MAX};
    struct found f = {0};
    assert_int_equal(key_index_search(e->l, &s), 0);
    for (int i = 0; i < s.ranges.n; i++) {
        assert_true(!i || s.ranges.at[i - 1].to <= s.ranges.at[i].from);
        f.has |= s.ranges.at[i].from <= offset && offset < s.ranges.at[i].to;
        f.bytes += s.ranges.at[i].bytes;
        f.unknown += s.ranges.at[i].indexed ? 0 : s.ranges.at[i].bytes;
    }
    vec_free(&s.ranges);
    return f;
}

static int64_t unknown(struct env *e) { return search(e, "none", 4, 0).unknown; }

/* As a client's first search does. */
static void ask(struct env *e) {
    unknown(e);
    key_index_want(e->l, e->now);
    catch_up(e);
}

/* Reads the log, and searches for a sample of its keys. Returns the average bytes in the ranges. */
static int64_t none_is_hidden(struct env *e) {
    int64_t bytes = 0, searches = 0;
    for (int i = 0; i < e->l->open->count; i++) {
        struct segment *s = &e->l->open->segments[i];
        struct scan c;
        struct record_iter it;
        struct record r;
        const uint8_t *b;
        uint32_t size, at;
        assert_int_equal(segment_open(e->l, s, false), 0);
        for (scan_start(&c, s->files->data, s->base, 0, s->size, true); scan_next(&c, &b, &size, &at) > 0;) {
            assert_int_equal(record_iter_start(&it, e->codec, b, size, 16 * MIB), 0);
            while (record_iter_next(&it, &r) > 0) {
                if (r.offset % SAMPLE && r.offset != e->l->end - 1) continue;
                struct found f = search(e, r.key, (size_t)r.key_len, r.offset);
                if (!f.has) fail_msg("offset %lld is hidden", (long long)r.offset);
                bytes += f.bytes;
                searches++;
            }
            record_iter_end(&it);
        }
        scan_end(&c);
    }
    return searches ? bytes / searches : 0;
}

struct files {
    struct env *e;
    int n;
    int64_t bytes;
};

static void count_file(void *to, const char *name, bool is_dir) {
    struct files *f = to;
    char path[LOG_PATH + 64];
    size_t n;
    if (strncmp(name, KEYS_FILE, strlen(KEYS_FILE)) != 0) return;
    snprintf(path, sizeof path, "%s/t-0/%s", logdir_path(f->e->l->dir), name);
    sim_disk_bytes(f->e->disk, path, &n);
    f->n++;
    f->bytes += (int64_t)n;
}

/* With the one that has the time of the last search. */
static struct files files(struct env *e) {
    struct files f = {e};
    char dir[LOG_PATH];
    log_path(e->l, dir);
    assert_int_equal(fs_list(sim_disk_fs(e->disk), dir, count_file, &f), 0);
    return f;
}

/* ---- making it ---- */

static void only_a_log_that_is_asked_gets_one(void **state) {
    struct env *e = *state;
    put(e, "a", 3500, 1000);
    catch_up(e);
    assert_int_equal(files(e).n, 0);
    assert_int_equal(unknown(e), e->l->size);
    ask(e);
    assert_int_equal(files(e).n, 1 + e->l->open->count);
    assert_int_equal(unknown(e), 0);
    assert_true(none_is_hidden(e) < 200 * KIB);
}

static void small_records_cost_no_more_space(void **state) {
    struct env *e = *state;
    put(e, "", 100000, 0);
    ask(e);
    assert_true(files(e).bytes > e->l->size / 100 && files(e).bytes < e->l->size / 50);
    none_is_hidden(e);
}

static void an_active_segment_is_indexed_in_pieces(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 1024 * MIB;
    put(e, "a", 10, 10000);
    ask(e);
    put(e, "b", 4000, 10000);
    assert_true(unknown(e) < KEY_PIECE_LEAST); /* what was there before is too little to be read for it */
    catch_up(e);
    assert_int_equal(e->l->keys->chain.pieces, 3);
    assert_int_equal(unknown(e), 0);
    assert_true(none_is_hidden(e) < 400 * KIB);
}

static void keys_are_noted_in_every_codec(void **state) {
    struct env *e = *state;
    e->config.segment_bytes = 1024 * MIB;
    put(e, "first", 300, 1000);
    ask(e);
    for (e->compression = COMPRESSION_GZIP; e->compression < COMPRESSION_COUNT; e->compression++) {
        put(e, compression_name(e->compression), 200, 500);
        put(e, "longer than the window", 1, 20 * KIB);
        assert_true(search(e, "longer than the window0", 23, e->l->end - 1).has);
    }
    assert_int_equal(unknown(e), 0);
    assert_int_equal(search(e, "none", 4, 0).bytes, 0);
    none_is_hidden(e);
}

static void a_key_may_be_long(void **state) {
    static char key[3 * KEY_HASH_BYTES], value[20 * KIB];
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    o.compression = COMPRESSION_GZIP;
    for (size_t i = 0; i < sizeof key; i++) key[i] = (char)random();
    put(e, "first", 300, 1000);
    ask(e);
    for (size_t n = 0; n <= sizeof key; n += n < 40 ? 1 : 1021) {
        batch_builder_init(&b, &o, MIB);
        assert_int_equal(batch_builder_add(&b, e->now, key, n, value, sizeof value), 0);
        assert_false(search(e, key, n, e->l->end - 1).has);
        append(e, &b);
        assert_true(search(e, key, n, e->l->end - 1).has);
    }
}

static void zeros_are_not_decompressed_without_end(void **state) {
    static uint8_t zeros[8 * MIB];
    struct env *e = *state;
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    struct file *data;
    o.compression = COMPRESSION_ZSTD;
    for (uint8_t key = 0; key < 40; key++) {
        batch_builder_init(&b, &o, 16 * MIB);
        assert_int_equal(batch_builder_add(&b, e->now, &key, 1, zeros, sizeof zeros), 0);
        append(e, &b);
    }
    assert_int_equal(fs_open(log_fs(e->l), "/a/t-0/00000000000000000000.log", FS_READ, &data), 0);
    struct key_draft *d = key_draft_new(0, 0, 0);
    assert_int_equal(key_draft_read(d, data, (uint32_t)file_size(data), e->codec), 0);
    assert_int_equal(d->span.to, file_size(data));
    assert_int_equal(d->keys, 32); /* 256 MiB */
    assert_true(key_draft_has(d, d->span.blocks_n - 1, key_hash("\x27", 1)));
    key_draft_free(d);
    file_unref(data);
}

static void without_memory_the_records_are_read(void **state) {
    struct env *e = *state;
    e->memory.most = 4 * KIB;
    put(e, "a", 10, 1000);
    ask(e);
    put(e, "b", 3500, 1000);
    assert_true(e->memory.used < 8 * KIB && unknown(e) > 2 * MIB);
    none_is_hidden(e);
    catch_up(e);
    assert_true(unknown(e) < KEY_PIECE_LEAST);
    none_is_hidden(e);
}

static void a_long_search_goes_on_where_it_ended(void **state) {
    struct env *e = *state;
    put(e, "a", 3500, 1000);
    struct key_search s = {.key = "a", .key_len = 1, .newest_first = true, .segments = 2, .to = 3400};
    assert_int_equal(key_index_search(e->l, &s), 0);
    assert_int_equal(s.from, e->l->open->segments[2].base);
    assert_true(s.ranges.at[0].from == s.from && s.ranges.at[s.ranges.n - 1].to == 3400 && s.to == 3400);
    vec_free(&s.ranges);
    s = (struct key_search){.key = "a", .key_len = 1, .segments = 1, .from = 5, .to = 3400};
    assert_int_equal(key_index_search(e->l, &s), 0);
    assert_true(s.from == 5 && s.to == e->l->open->segments[1].base && s.ranges.at[0].from == 5);
    vec_free(&s.ranges);
}

/* ---- the log changes ---- */

static void truncation(void **state) {
    struct env *e = *state;
    put(e, "a", 2500, 1000);
    ask(e);
    put(e, "b", 200, 1000);
    log_lock(e->l);
    assert_int_equal(log_truncate_to(e->l, 20 * BATCH, e->now), 0);
    log_unlock(e->l);
    e->epoch++;
    put(e, "c", 2500, 1000);
    none_is_hidden(e);
    catch_up(e);
    assert_int_equal(unknown(e), 0);
    assert_true(none_is_hidden(e) < 200 * KIB);
}

/* Apache Kafka changes a segment, and leaves its index: here one of the same size, with other keys. */
static void the_index_of_another_history(void **state) {
    struct env *e = *state;
    size_t n;
    put(e, "a", 900, 1000);
    ask(e);
    const uint8_t *bytes = sim_disk_bytes(e->disk, first_file, &n);
    uint8_t *old = memcpy(malloc(n), bytes, n);
    log_lock(e->l);
    assert_int_equal(log_truncate_to(e->l, 0, e->now), 0);
    log_unlock(e->l);
    key_index_leave(e->l);
    put(e, "b", 900, 1000);
    assert_int_equal(fs_replace(sim_disk_fs(e->disk), first_file, old, n), 0);
    assert_int_equal(fs_replace(sim_disk_fs(e->disk), "/a/t-0/.ottla-keys-00000000000000000007", old, n), 0);
    free(old);
    restart(e);
    none_is_hidden(e);
    catch_up(e);
    assert_int_equal(unknown(e), 0);
    assert_int_equal(files(e).n, 2);
    none_is_hidden(e);
}

static void compaction(void **state) {
    struct env *e = *state;
    struct clean_pick pick;
    struct clean_stats stats;
    struct clean_options o = {.now_ms = e->now, .map_bytes = MIB, .load_factor = 0.9, .io_bytes = MIB};
    e->config.cleanup_compact = true;
    put(e, "a", 1500, 1000);
    put(e, "b", 1500, 1000);
    put(e, "a", 700, 1000);
    put(e, "c", 1000, 1000);
    ask(e);
    int64_t before = e->l->size;
    assert_int_equal(cleaner_pick(&e->a, 1, e->now, &pick, NULL), 1);
    assert_int_equal(cleaner_clean(&pick, &o, &stats), 0);
    assert_true(e->l->size < before - 500 * KIB);
    catch_up(e);
    assert_int_equal(unknown(e), 0);
    assert_true(none_is_hidden(e) < 300 * KIB);
}

static void retention(void **state) {
    struct env *e = *state;
    put(e, "a", 3500, 1000);
    ask(e);
    e->config.retention_bytes = MIB;
    assert_int_equal(log_retain(e->l, e->now), 2);
    assert_int_equal(files(e).n, 1 + e->l->open->count);
    assert_int_equal(unknown(e), 0);
    none_is_hidden(e);
}

static void a_move_to_another_disk(void **state) {
    struct env *e = *state;
    struct logdir *b = open_dir(e, "/b");
    struct log_config own;
    struct log *future;
    put(e, "a", 2500, 1000);
    ask(e);
    assert_int_equal(log_move_begin(e->l, b, &own, &future), 0);
    for (int64_t moved = 1; moved;)
        assert_int_equal(log_move_some(e->l, future, MIB, e->codec, e->now, &moved), 0);
    assert_int_equal(log_move_finish(e->l, future, true, e->now), 0);
    catch_up(e);
    assert_ptr_equal(log_dir(e->l), b);
    assert_int_equal(files(e).n, 1 + e->l->open->count);
    assert_int_equal(unknown(e), 0);
    none_is_hidden(e);
    logdir_abandon(b);
}

static void it_outlives_a_restart_but_not_a_week(void **state) {
    struct env *e = *state;
    put(e, "a", 2500, 1000);
    ask(e);
    e->now += 6 * DAY;
    restart(e);
    catch_up(e);
    assert_int_equal(unknown(e), 0);
    e->now += 2 * DAY;
    catch_up(e);
    assert_int_equal(files(e).n, 0);
    assert_false(key_index_exists(e->l));
}

/* ---- the index is damaged ---- */

static void any_bit_may_flip(void **state) {
    struct env *e = *state;
    size_t n;
    put(e, "a", 400, 1000);
    ask(e);
    sim_disk_bytes(e->disk, first_file, &n);
    for (size_t at = 0; at < n; at += at < 60 ? 1 : 509) {
        sim_disk_flip(e->disk, first_file, at, (int)at % 8);
        assert_int_equal(unknown(e), e->l->size); /* it has one page */
        catch_up(e);
        assert_int_equal(unknown(e), 0);
    }
    assert_int_equal(fs_unlink(sim_disk_fs(e->disk), first_file), 0);
    ask(e);
    assert_int_equal(unknown(e), 0);
    none_is_hidden(e);
}

static void any_operation_may_fail(void **unused) {
    static const enum sim_fault faults[] = {SIM_POWER_CUT, SIM_KILL, SIM_SHORT_WRITE, SIM_NOSPC};
    bool faulted = true;
    for (int at = 1; faulted; at++)
        for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
            void *state;
            assert_int_equal(setup(&state), 0);
            struct env *e = state;
            put(e, "a", 1100, 1000);
            assert_int_equal(log_flush(e->l, e->now), 0);
            put(e, "lost in part", 300, 1000);
            sim_disk_fault_at(e->disk, at, faults[i]);
            ask(e);
            faulted = sim_disk_faulted(e->disk);
            sim_disk_fault_at(e->disk, 0, SIM_NONE);
            assert_false(log_is_offline(e->l));
            if (faulted && (faults[i] == SIM_POWER_CUT || faults[i] == SIM_KILL)) restart(e);
            put(e, "b", 600, 1000);
            none_is_hidden(e);
            e->now += 120000;
            ask(e);
            assert_true(unknown(e) < KEY_PIECE_LEAST);
            none_is_hidden(e);
            assert_int_equal(teardown(&state), 0);
        }
}

#define STORY(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        STORY(only_a_log_that_is_asked_gets_one),
        STORY(small_records_cost_no_more_space),
        STORY(an_active_segment_is_indexed_in_pieces),
        STORY(keys_are_noted_in_every_codec),
        STORY(a_key_may_be_long),
        STORY(zeros_are_not_decompressed_without_end),
        STORY(without_memory_the_records_are_read),
        STORY(a_long_search_goes_on_where_it_ended),
        STORY(truncation),
        STORY(the_index_of_another_history),
        STORY(compaction),
        STORY(retention),
        STORY(a_move_to_another_disk),
        STORY(it_outlives_a_restart_but_not_a_week),
        STORY(any_bit_may_flip),
        cmocka_unit_test(any_operation_may_fail),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
