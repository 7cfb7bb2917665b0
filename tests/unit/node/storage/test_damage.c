/* A damaged log keeps its end, sends no damaged byte, and is repaired from another copy; without one it loses
 * the damaged batches and no others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <isa-l/crc.h>

#include "appending.h"
#include "base/arena.h"
#include "base/err.h"
#include "base/random.h"
#include "copies.h"
#include "base/io/sim/sim_disk.h"
#include "kafka/record/batch.h"
#include "node/storage/repair/aside.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/log_internal.h"
#include "node/storage/repair/verify.h"
#include "ticking.h"

enum { SEGMENT = 20, BATCHES = 50 }; /* so the segments begin at 0, 20 and 40 */
#define ALL "0-49"

static struct copy *filled(void) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, 25);
    copy_append(c, 4, BATCHES - 25);
    assert_int_equal(log_size(c->l), BATCHES * BATCH_BYTES);
    return c;
}

static void flip(struct copy *c, int offset, int byte, int bit) {
    size_t position = (size_t)(offset % SEGMENT) * BATCH_BYTES + (size_t)byte;
    sim_disk_flip(c->disk, copy_path(offset - offset % SEGMENT, ".log"), position, bit);
}

static void assert_same_segment(struct copy *a, struct copy *b, int64_t base) {
    size_t a_size = 0, b_size = 0;
    const uint8_t *a_bytes = sim_disk_bytes(a->disk, copy_path(base, ".log"), &a_size);
    const uint8_t *b_bytes = sim_disk_bytes(b->disk, copy_path(base, ".log"), &b_size);
    assert_int_equal(a_size, b_size);
    assert_memory_equal(a_bytes, b_bytes, a_size);
}

/* What copy_read gives if the batch is refused, or if it has become a hole. */
static const char *all_but(int offset, bool refused) {
    static char text[64];
    int n = offset ? sprintf(text, "0-%d ", offset - 1) : 0;
    if (refused) n += sprintf(text + n, "!%d ", offset);
    if (offset + 1 < BATCHES) n += sprintf(text + n, "%d-%d ", offset + 1, BATCHES - 1);
    text[n - 1] = 0;
    return text;
}

/* ---- one bit ---- */

static const int places[] = {0,  11, 19, 25,
                             40, 41, 45, 49}; /* the edges of segments, of epochs, of the log */

static void any_bit_is_repaired_from_another_copy(void **state) {
    struct copy *whole = filled();
    for (enum stop how = STOP_CLEAN; how <= STOP_KILL; how++)
        for (size_t i = 0; i < sizeof places / sizeof *places; i++)
            for (int byte = 0; byte < BATCH_BYTES; byte += byte < BATCH_HEADER ? 1 : 17) {
                struct copy *c = filled();
                copy_stop(c, how);
                flip(c, places[i], byte, (byte + (int)i) % 8);
                copy_start(c);
                assert_int_equal(log_end_offset(c->l), BATCHES);
                assert_string_equal(copy_read(c), all_but(places[i], true));

                copy_repair(c, whole);
                assert_string_equal(copy_read(c), ALL);
                assert_string_equal(copy_losses(c), "");
                assert_same_segment(c, whole, places[i] - places[i] % SEGMENT);
                copy_destroy(c);
            }
    copy_destroy(whole);
}

static void without_another_copy_only_that_batch_is_lost(void **state) {
    static const int bytes[] = {0, 7, 8, 11, 16, 18, 36, 100};
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++)
        for (size_t i = 0; i < sizeof places / sizeof *places; i++)
            for (size_t k = 0; k < sizeof bytes / sizeof *bytes; k++) {
                struct copy *c = filled();
                char lost[16];
                int64_t kept;
                copy_stop(c, how);
                flip(c, places[i], bytes[k], 5);
                copy_start(c);
                assert_string_equal(copy_read(c), all_but(places[i], true));

                copy_repair(c, NULL);
                copy_stop(c, STOP_KILL);
                copy_start(c);
                assert_string_equal(copy_read(c), all_but(places[i], false));
                sprintf(lost, "%d-%d", places[i], places[i]);
                assert_string_equal(copy_losses(c), lost);
                assert_int_equal(copy_count_files(c, ".ottla-lost-", &kept), 1);
                assert_int_equal(kept, BATCH_BYTES);

                copy_append(c, 4, 1);
                assert_int_equal(log_end_offset(c->l), BATCHES + 1);
                copy_destroy(c);
            }
}

/* The checksum does not cover the leader epoch, so it vouches for the records. */
static void a_damaged_epoch_costs_no_record(void **state) {
    struct copy *c = filled(), *whole = filled();
    copy_stop(c, STOP_KILL);
    flip(c, 11, 13, 2);
    copy_start(c);
    assert_string_equal(copy_read(c), all_but(11, true));

    copy_repair(c, NULL);
    assert_string_equal(copy_losses(c), "");
    assert_same_segment(c, whole, 0);
    copy_destroy(c);
    copy_destroy(whole);
}

/* ---- two places ---- */

/* No checksum covers a base offset, and after damage the batch before cannot vouch for it. */
static void a_wrong_offset_behind_damage_is_not_believed(void **state) {
    static const uint8_t zeros[3 * BATCH_BYTES];
    static const int wrong[] = {11, 12, 18, 19, 39, 47, 49};
    struct copy *whole = filled();
    for (int variant = 0; variant < 4; variant++)
        for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
            for (int bit = 0; bit < 3; bit++) {
                int offset = wrong[i], base = offset - offset % SEGMENT;
                bool wiped = variant & 1;

                struct copy *c = filled();
                copy_stop(c, variant & 2 ? STOP_KILL : STOP_CLEAN);
                if (wiped)
                    copy_overwrite(c, base, zeros, sizeof zeros, (offset - base - 3) * BATCH_BYTES);
                else
                    flip(c, offset - 1, 100, 0);
                flip(c, offset, 7, bit);
                copy_start(c);
                assert_int_equal(log_end_offset(c->l), BATCHES);
                copy_read(c); /* which compares each record with its offset */

                copy_repair(c, whole);
                assert_string_equal(copy_read(c), ALL);
                assert_same_segment(c, whole, base);
                copy_destroy(c);
            }
    copy_destroy(whole);
}

/* Nothing comes after the last batch to contradict it. After a power cut, not even the log's end is known. */
static void a_raised_offset_of_the_last_batch_is_not_believed(void **state) {
    static const uint8_t zeros[BATCH_BYTES];
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++)
        for (uint8_t offset = BATCHES; offset < BATCHES + 3; offset++) {
            struct copy *c = filled();
            copy_stop(c, how);
            if (how != STOP_POWER_CUT) copy_overwrite(c, 40, zeros, sizeof zeros, 8 * BATCH_BYTES);
            copy_overwrite(c, 40, &offset, 1, 9 * BATCH_BYTES + 7);

            copy_start(c);
            assert_int_equal(log_end_offset(c->l), BATCHES);
            assert_string_equal(copy_read(c), how == STOP_POWER_CUT ? "0-48 !49" : "0-47 !48 !49");
            copy_destroy(c);
        }
}

static void a_whole_batch_between_damage_and_a_wrong_offset_is_kept(void **state) {
    static const uint8_t zeros[BATCH_BYTES];
    for (int bit = 0; bit < 4; bit++) {
        struct copy *c = filled();
        copy_stop(c, STOP_CLEAN);
        copy_overwrite(c, 0, zeros, sizeof zeros, 11 * BATCH_BYTES);
        flip(c, 13, 7, bit);
        copy_start(c);
        assert_string_equal(copy_read(c), "0-10 !11 12-12 !13 14-49");
        copy_destroy(c);
    }
}

/* ---- recovery ---- */

static void a_log_with_a_damaged_tail_takes_no_records_until_it_is_repaired(void **state) {
    struct copy *c = filled(), *whole = filled();
    copy_stop(c, STOP_KILL);
    flip(c, 49, 100, 0);
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) { /* however often it starts meanwhile */
        copy_start(c);
        assert_true(log_is_incomplete(c->l));
        assert_int_equal(log_end_offset(c->l), BATCHES);
        assert_int_not_equal(append_record(c->l, c->codec, 5, COPY_NOW, 1), 0);
        copy_stop(c, how);
    }

    copy_start(c);
    copy_repair(c, whole);
    copy_append(c, 5, 1);
    assert_string_equal(copy_read(c), "0-50");
    copy_destroy(c);
    copy_destroy(whole);
}

static void zeros_and_missing_bytes_are_damage(void **state) {
    static const uint8_t zeros[3 * BATCH_BYTES];
    static const struct {
        int64_t segment, position;
        size_t zeros; /* 0: the file ends there */
        const char *read, *lost;
    } cases[] = {
        {0, 17 * BATCH_BYTES, sizeof zeros, "0-16 !17 !18 !19 20-49", "17-19"},
        {40, 7 * BATCH_BYTES, sizeof zeros, "0-46 !47 !48 !49", "47-49"},
        {40, 2 * BATCH_BYTES + 90, BATCH_BYTES, "0-41 !42 !43 44-49", "42-43"},
        {20, 18 * BATCH_BYTES, 0, "0-37 !38 !39 40-49", "38-39"},
        {40, 8 * BATCH_BYTES, 0, "0-47 !48 !49", "48-49"},
        {40, 10 * BATCH_BYTES - 1, 0, "0-48 !49", "49-49"},
    };
    struct copy *whole = filled();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        for (int variant = 0; variant < 4; variant++) {
            struct copy *c = filled(), *other = variant & 1 ? whole : NULL;
            copy_stop(c, variant & 2 ? STOP_KILL : STOP_CLEAN);
            copy_overwrite(c, cases[i].segment, cases[i].zeros ? zeros : NULL, cases[i].zeros,
                           cases[i].position);
            copy_start(c);
            assert_string_equal(copy_read(c), cases[i].read);

            copy_repair(c, other);
            assert_string_equal(copy_losses(c), other ? "" : cases[i].lost);
            if (other) assert_string_equal(copy_read(c), ALL);
            copy_destroy(c);
        }
    copy_destroy(whole);
}

static void a_removed_segment_is_fetched_again(void **state) {
    struct copy *whole = filled();
    for (int64_t base = 20; base <= 40; base += 20) {
        struct copy *c = filled();
        copy_stop(c, STOP_CLEAN);
        assert_int_equal(fs_unlink(sim_disk_fs(c->disk), copy_path(base, ".log")), 0);
        copy_start(c);
        assert_int_equal(log_end_offset(c->l), BATCHES);
        assert_non_null(strchr(copy_read(c), '!'));

        copy_repair(c, whole);
        assert_string_equal(copy_read(c), ALL);
        copy_destroy(c);
    }
    copy_destroy(whole);
}

/* Nothing was flushed. Retention would have left a .log.deleted. */
static void a_removed_first_segment_does_not_pass_for_retention(void **state) {
    struct copy *c = filled();
    assert_int_equal(logdir_checkpoint(c->d), 0);
    copy_stop(c, STOP_POWER_CUT);
    sim_disk_remove(c->disk, copy_path(0, ".log"));
    copy_start(c);
    assert_true(log_needs_repair(c->l));
    copy_destroy(c);
}

/* The power fails before a flush. Then somebody may remove all files of the first segment. */
static void assert_first_segment_is_missed(struct copy *c, int64_t base, bool is_removed) {
    static const char *const suffixes[] = {".log", ".index", ".timeindex"};
    assert_int_equal(fs_sync_dir(sim_disk_fs(c->disk), "/d/t-0"), 0);
    sim_disk_remember(c->disk, "/d");
    copy_stop(c, STOP_POWER_CUT);
    sim_disk_go_back(c->disk, "/d", true);
    for (size_t i = 0; is_removed && i < sizeof suffixes / sizeof *suffixes; i++)
        sim_disk_remove(c->disk, copy_path(base, suffixes[i]));

    copy_start(c);
    assert_int_equal(log_lacks_files(c->l), is_removed);
    copy_destroy(c);
}

static void a_removed_first_segment_is_missed_after_a_log_has_started_over(void **state) {
    for (int is_removed = 0; is_removed <= 1; is_removed++) {
        struct copy *c = filled();
        assert_int_equal(logdir_checkpoint(c->d), 0);
        assert_int_equal(log_truncate_fully(c->l, 100, COPY_NOW), 0);
        copy_append(c, 5, BATCHES);
        assert_first_segment_is_missed(c, 100, is_removed);
    }
}

/* Only the manifest knows the log. It was written before the second segment began. */
static void a_removed_first_segment_is_missed_before_the_first_flush(void **state) {
    for (int is_removed = 0; is_removed <= 1; is_removed++) {
        struct copy *c = copy_create(SEGMENT);
        copy_append(c, 3, 5);
        assert_int_equal(logdir_checkpoint(c->d), 0);
        copy_append(c, 3, BATCHES - 5);
        assert_first_segment_is_missed(c, 0, is_removed);
    }
}

/* The truncation leaves a .log.deleted of the first segment's name, or of one among its offsets. */
static void a_truncation_does_not_excuse_a_removed_first_segment(void **state) {
    for (int variant = 0; variant < 4; variant++) {
        int64_t start = variant & 2 ? SEGMENT : SEGMENT - 5;
        struct copy *c = filled();
        assert_int_equal(logdir_checkpoint(c->d), 0);
        assert_int_equal(log_truncate_fully(c->l, start, COPY_NOW), 0);
        copy_append(c, 5, BATCHES);
        assert_first_segment_is_missed(c, start, variant & 1);
    }
}

static void a_removed_first_segment_is_missed_after_retention(void **state) {
    for (int is_removed = 0; is_removed <= 1; is_removed++) {
        struct copy *c = copy_create(SEGMENT);
        copy_append(c, 3, 5);
        assert_int_equal(log_flush(c->l, COPY_NOW), 0);
        assert_int_equal(logdir_checkpoint(c->d), 0);
        copy_append(c, 3, BATCHES - 5);
        c->config.retention_bytes = (BATCHES - SEGMENT) * BATCH_BYTES;
        assert_int_equal(log_retain(c->l, COPY_NOW), 1);
        assert_first_segment_is_missed(c, SEGMENT, is_removed);
    }
}

/* A power cut leaves sectors unwritten. What follows them was never flushed, and must not outlive them. */
static void a_torn_tail_is_cut_and_put_aside(void **state) {
    static const uint8_t zeros[512];
    struct copy *c = filled();
    int64_t kept;
    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 40, zeros, sizeof zeros, 512);
    copy_start(c);

    assert_string_equal(copy_read(c), "0-42");
    assert_false(log_needs_repair(c->l));
    assert_int_equal(copy_count_files(c, ".ottla-cut-", &kept), 1);
    assert_int_equal(kept, 7 * BATCH_BYTES);
    copy_destroy(c);
}

struct bit {
    int byte, bit;
};

static void repair_neighbours(struct copy *whole, enum stop how, int offset, struct bit a, struct bit b) {
    struct copy *c = filled();
    copy_stop(c, how);
    flip(c, offset, a.byte, a.bit);
    flip(c, offset + 1, b.byte, b.bit);
    copy_start(c);

    assert_int_equal(log_verify_from(c->l, 0), 0);
    copy_repair(c, whole);

    /* Beyond the recovery point, some of this looks like a torn write. */
    bool is_cut = how == STOP_POWER_CUT && log_end_offset(c->l) == offset;
    if (!is_cut) assert_same_segment(c, whole, offset - offset % SEGMENT);
    copy_destroy(c);
}

/* No checksum covers an offset, and a wrong one would put records in the place of others. */
static void a_damaged_neighbour_does_not_vouch_for_an_offset(void **state) {
    /* bits of the offset */
    static const struct bit bits[] = {{0, 0},  {6, 0},  {7, 0},  {7, 1},  {7, 2},  {7, 3},
                                      {10, 2}, {11, 0}, {16, 2}, {26, 1}, {60, 1}, {100, 0}};
    static const int offsets[] = {2, 9, 17, 18, 20, 41, 42, 47, 48};
    const struct bit *end = bits + sizeof bits / sizeof *bits;
    struct copy *whole = filled();

    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++)
        for (size_t i = 0; i < sizeof offsets / sizeof *offsets; i++) {
            /* Then nothing tells where the last batch must be: a limit in docs/reference/reliability.md. */
            if (how == STOP_POWER_CUT && offsets[i] == BATCHES - 2) continue;

            for (const struct bit *a = bits; a < end; a++)
                for (const struct bit *b = bits; b < end; b++)
                    repair_neighbours(whole, how, offsets[i], *a, *b);
        }
    copy_destroy(whole);
}

/* Apache Kafka may have left a gap that the log does not know of. */
static void a_kill_does_not_cost_the_batch_after_an_unknown_gap(void **state) {
    struct copy *c = filled();
    flip(c, 48, 7, 0); /* the last two become 49 and 50 */
    flip(c, 49, 7, 0);
    flip(c, 49, 7, 1);

    struct file *file;
    assert_int_equal(fs_open(sim_disk_fs(c->disk), copy_path(40, ".log"), 0, &file), 0);
    struct verify_limits limits = {.base = 40,
                                   .end = INT64_MAX,
                                   .written = 50,
                                   .written_is_end = true,
                                   .in_order = true,
                                   .contiguous = true};

    for (limits.size = 9 * BATCH_BYTES; limits.size <= 10 * BATCH_BYTES; limits.size++) {
        struct verifier v;
        struct stretch s;
        verifier_start(&v, file, &limits, 8 * BATCH_BYTES, 48);
        assert_int_equal(verifier_next(&v, &s), VERIFY_BATCH);
        assert_int_equal(s.from, 49);
        verifier_end(&v);
    }
    file_unref(file);
    copy_destroy(c);
}

/* After a power cut the batches are the only source of the epochs. */
static void an_epoch_that_stands_out_is_not_believed(void **state) {
    struct copy *c = filled(), *whole = filled();
    copy_stop(c, STOP_POWER_CUT);
    flip(c, 45, 13, 2);
    copy_start(c);
    assert_int_equal(log_latest_epoch(c->l), 4);

    copy_repair(c, whole);
    assert_same_segment(c, whole, 40);
    copy_destroy(c);
    copy_destroy(whole);
}

/* The next batch is damaged too. The two lie within the last segment, or end the one before it. */
static void damage_hides_no_epoch_that_stands_out(void **state) {
    static const int cases[][2] = {{45, 6}, {45, 9}, {45, 16}, {45, 18}, {45, 100}, {38, 18}, {38, 100}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct copy *c = filled(), *whole = filled();
        int offset = cases[i][0], byte = cases[i][1];
        copy_stop(c, STOP_POWER_CUT);
        flip(c, offset, 13, 2);
        flip(c, offset + 1, byte, 2);
        copy_start(c);
        assert_int_equal(log_latest_epoch(c->l), 4);
        assert_int_equal(log_end_offset(c->l), log_end_offset(whole->l));

        copy_repair(c, whole);
        assert_same_segment(c, whole, offset / SEGMENT * SEGMENT);
        assert_false(log_needs_repair(c->l));
        copy_destroy(c);
        copy_destroy(whole);
    }
}

/* Both places that have them, so that they are rebuilt from the batches. */
static void lose_epochs(struct copy *c) {
    copy_forget_checksums(c);
    assert_int_equal(fs_write_atomic(sim_disk_fs(c->disk), "/d/t-0/leader-epoch-checkpoint", "8", 1), 0);
}

static void an_epoch_that_the_next_segment_contradicts_is_not_believed(void **state) {
    struct copy *c = filled(), *whole = filled();
    copy_stop(c, STOP_POWER_CUT);
    flip(c, 39, 13, 2);
    lose_epochs(c);
    copy_start(c);
    assert_int_equal(log_latest_epoch(c->l), 4);

    assert_int_equal(log_verify_from(c->l, 0), 0);
    copy_repair(c, whole);
    assert_same_segment(c, whole, 20);
    copy_destroy(c);
    copy_destroy(whole);
}

static void append_values(struct copy *c, int32_t epoch, const uint8_t *value, size_t size, int count,
                          enum compression compression) {
    struct batch_options options = BATCH_OPTIONS_NONE;
    options.compression = compression;
    options.base_offset = log_end_offset(c->l);
    options.leader_epoch = epoch;

    struct batch_builder b;
    struct log_append_args args = {.leader_epoch = epoch, .origin = APPEND_REPLICATION, .now_ms = COPY_NOW};
    batch_builder_init(&b, &options, 1 << 20);
    for (int i = 0; i < count; i++)
        assert_int_equal(batch_builder_add(&b, COPY_NOW + options.base_offset + i, "k", 1, value, size), 0);
    assert_int_equal(batch_builder_finish(&b, c->codec, &args.bytes, &args.len), 0);

    struct log_append_result result;
    log_lock(c->l);
    assert_int_equal(log_append_follower(c->l, &args, &result), 0);
    assert_int_equal(log_write_queue(c->l, COPY_NOW), 0);
    log_unlock(c->l);
    batch_builder_free(&b);
}

static void append_value(struct copy *c, int32_t epoch, const uint8_t *value, size_t size) {
    append_values(c, epoch, value, size, 1, COMPRESSION_NONE);
}

/* At offset 10 the batch is the last of its segment. */
static void a_damaged_epoch_does_not_make_a_record_of_zeros_look_torn(void **state) {
    static const uint8_t zeros[1200];
    for (int offset = 10; offset >= 5; offset -= 5) {
        struct copy *c = copy_create(SEGMENT);
        copy_append(c, 3, offset);
        append_value(c, 3, zeros, sizeof zeros);
        copy_append(c, 3, BATCHES - offset - 1);
        copy_stop(c, STOP_POWER_CUT);
        flip(c, offset, 13, 2);

        copy_start(c);
        assert_int_equal(log_end_offset(c->l), BATCHES);
        assert_int_equal(log_latest_epoch(c->l), 3);
        copy_repair(c, NULL);
        assert_string_equal(copy_read(c), ALL);
        copy_destroy(c);
    }
}

/* The torn record's value has batches of another log, with an older epoch. The batch before it is the first
 * of its epoch, which only the batches tell. */
static void a_value_in_a_torn_batch_contradicts_no_epoch(void **state) {
    struct copy *other = filled(), *c = copy_create(SEGMENT);
    size_t size;
    const uint8_t *batches = sim_disk_bytes(other->disk, copy_path(0, ".log"), &size);
    copy_append(c, 3, 5);
    copy_append(c, 4, 1);
    append_value(c, 4, batches + 7 * BATCH_BYTES, 4 * BATCH_BYTES);
    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 0, NULL, 0, 10 * BATCH_BYTES);
    lose_epochs(c);

    copy_start(c);
    assert_string_equal(copy_read(c), "0-5");
    assert_false(log_needs_repair(c->l));
    copy_destroy(c);
    copy_destroy(other);
}

static void a_value_in_a_segments_first_batch_is_no_successor(void **state) {
    struct copy *other = filled(), *c = copy_create(SEGMENT);
    size_t size;
    const uint8_t *batches = sim_disk_bytes(other->disk, copy_path(20, ".log"), &size);
    copy_append(c, 4, SEGMENT);
    append_value(c, 4, batches + BATCH_BYTES, 4 * BATCH_BYTES);
    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 20, NULL, 0, 4 * BATCH_BYTES);

    copy_start(c);
    assert_string_equal(copy_read(c), "0-19");
    assert_false(log_needs_repair(c->l));
    copy_destroy(c);
    copy_destroy(other);
}

/* Nothing in the header of the value's first batch contradicts the log. */
static void a_value_with_the_next_offset_and_epoch_is_no_successor(void **state) {
    struct copy *other = filled(), *c = copy_create(SEGMENT);
    size_t size;
    const uint8_t *batches = sim_disk_bytes(other->disk, copy_path(0, ".log"), &size);
    copy_append(c, 3, 6);
    append_value(c, 3, batches + 7 * BATCH_BYTES, 4 * BATCH_BYTES);
    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 0, NULL, 0, 10 * BATCH_BYTES);

    copy_start(c);
    assert_string_equal(copy_read(c), "0-5");
    assert_false(log_needs_repair(c->l));
    copy_destroy(c);
    copy_destroy(other);
}

/* The length reaches beyond the file's end, and any other byte after the header's first fields is wrong. */
static void a_second_fault_does_not_make_an_overlong_batch_look_torn(void **state) {
    for (int byte = BATCH_AT_CRC - 1; byte < BATCH_BYTES; byte++)
        for (int bit = 0; bit < 8; bit++) {
            struct copy *c = filled();
            copy_stop(c, STOP_POWER_CUT);
            flip(c, 44, 9, 2);
            flip(c, 44, byte, bit);
            copy_start(c);
            assert_int_equal(log_end_offset(c->l), BATCHES);
            copy_destroy(c);
        }
}

/* The batch's values are batches with higher offsets. The batch after it may be damaged too. */
static void the_batches_after_an_overlong_one_are_found(void **state) {
    struct copy *other = filled();
    size_t size;
    const uint8_t *batches = sim_disk_bytes(other->disk, copy_path(20, ".log"), &size);

    for (int variant = 0; variant < 8; variant++) {
        int records = variant & 1 ? 3 : 1;
        struct copy *c = copy_create(2 * SEGMENT);
        copy_append(c, 3, 2);
        append_values(c, 3, batches, 2 * BATCH_BYTES, records,
                      variant & 2 ? COMPRESSION_LZ4 : COMPRESSION_NONE);
        size_t successor = (size_t)log_size(c->l);
        copy_append(c, 3, 5);
        copy_stop(c, STOP_POWER_CUT);
        flip(c, 2, 9, 2);
        if (variant & 4) sim_disk_flip(c->disk, copy_path(0, ".log"), successor + 100, 0);

        copy_start(c);
        assert_int_equal(log_end_offset(c->l), 2 + records + 5);
        copy_destroy(c);
    }
    copy_destroy(other);
}

/* Wherever the file ends within the batch, it is torn, and its values are no batches of the log. */
static void a_torn_batch_of_several_records_is_cut(void **state) {
    struct copy *other = filled();
    size_t size;
    const uint8_t *batches = sim_disk_bytes(other->disk, copy_path(0, ".log"), &size);

    for (int64_t end = 2 * BATCH_BYTES + 1, whole = INT64_MAX; end < whole; end++) {
        struct copy *c = copy_create(SEGMENT);
        copy_append(c, 3, 2);
        append_values(c, 3, batches + 5 * BATCH_BYTES, 2 * BATCH_BYTES, 3, COMPRESSION_NONE);
        whole = log_size(c->l);
        copy_stop(c, STOP_POWER_CUT);
        copy_overwrite(c, 0, NULL, 0, end);

        copy_start(c);
        assert_string_equal(copy_read(c), "0-1");
        assert_false(log_needs_repair(c->l));
        copy_destroy(c);
    }
    copy_destroy(other);
}

/* No codec can shorten the noise around the log's next batch, so the value is stored as it is. */
static void a_value_in_a_torn_compressed_batch_is_no_successor(void **state) {
    struct copy *other = filled();
    struct random random;
    uint8_t value[40000];
    size_t size;
    random_seed(&random, 1);
    for (size_t i = 0; i < sizeof value; i++) value[i] = (uint8_t)random_u64(&random);
    memcpy(value + 20000, sim_disk_bytes(other->disk, copy_path(0, ".log"), &size) + 3 * BATCH_BYTES,
           BATCH_BYTES);

    for (enum compression how = COMPRESSION_GZIP; how < COMPRESSION_COUNT; how++) {
        struct copy *c = copy_create(1000);
        copy_append(c, 3, 2);
        append_values(c, 3, value, sizeof value, 1, how);
        copy_stop(c, STOP_POWER_CUT);
        const uint8_t *bytes = sim_disk_bytes(c->disk, copy_path(0, ".log"), &size);
        assert_non_null(memmem(bytes, size, value + 20000, BATCH_BYTES));
        copy_overwrite(c, 0, NULL, 0, 25000);

        copy_start(c);
        assert_string_equal(copy_read(c), "0-1");
        assert_false(log_needs_repair(c->l));
        copy_destroy(c);
    }
    copy_destroy(other);
}

/* Its CRC fits nowhere, and no batch with the next offset follows. */
static void the_batches_after_a_damaged_compressed_one_are_found(void **state) {
    static const uint8_t zeros[1000];
    for (enum compression how = COMPRESSION_GZIP; how < COMPRESSION_COUNT; how++) {
        struct copy *c = copy_create(2 * SEGMENT);
        copy_append(c, 3, 2);
        append_values(c, 3, zeros, sizeof zeros, 3, how);
        size_t successor = (size_t)log_size(c->l);
        copy_append(c, 3, 5);
        copy_stop(c, STOP_POWER_CUT);
        flip(c, 2, 9, 2);
        flip(c, 2, BATCH_AT_CRC, 0);
        sim_disk_flip(c->disk, copy_path(0, ".log"), successor + 100, 0);

        copy_start(c);
        assert_int_equal(log_end_offset(c->l), 10);
        copy_destroy(c);
    }
}

/* The file has its full size, but the batch's last sector was not written. */
static void a_value_before_an_unwritten_sector_is_no_successor(void **state) {
    static const uint8_t zeros[512];
    struct copy *other = filled(), *c = copy_create(SEGMENT);
    size_t size;
    const uint8_t *batches = sim_disk_bytes(other->disk, copy_path(20, ".log"), &size);
    copy_append(c, 3, 2);
    append_value(c, 3, batches, 10 * BATCH_BYTES);
    size_t rest = (size_t)log_size(c->l) % sizeof zeros;
    int64_t last_sector = log_size(c->l) - (int64_t)rest;
    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 0, zeros, rest, last_sector);

    copy_start(c);
    assert_int_equal(log_end_offset(c->l), 2);
    assert_false(log_needs_repair(c->l));
    copy_destroy(c);
    copy_destroy(other);
}

static void raised_epochs_do_not_make_an_overlong_batch_look_torn(void **state) {
    struct copy *c = filled();
    copy_stop(c, STOP_POWER_CUT);
    flip(c, 43, 13, 2);
    flip(c, 44, 13, 2);
    flip(c, 44, 9, 2);
    flip(c, 44, 100, 0);
    lose_epochs(c);

    copy_start(c);
    assert_int_equal(log_end_offset(c->l), BATCHES);
    copy_destroy(c);
}

/* Its length reaches beyond the file's end, its epoch is above its successor's, and its CRC fails. */
static void three_faults_in_a_batch_do_not_make_it_look_torn(void **state) {
    for (int offset = 40; offset <= 44; offset += 4) {
        struct copy *whole = filled(), *c = filled();
        copy_stop(c, STOP_POWER_CUT);
        flip(c, offset, 9, 2);
        flip(c, offset, 13, 2);
        flip(c, offset, 100, 0);

        copy_start(c);
        assert_int_equal(log_end_offset(c->l), BATCHES);
        copy_repair(c, whole);
        assert_same_segment(c, whole, 40);
        copy_destroy(c);
        copy_destroy(whole);
    }
}

/* The list of epochs begins with the log start, so it cannot contradict such a batch. */
static void an_epoch_below_the_log_start_is_not_believed(void **state) {
    static const int offsets[] = {27, 39, 41, 46};
    for (int variant = 0; variant < 8; variant++) {
        struct copy *c = copy_create(SEGMENT);
        copy_append(c, 3, 30);
        assert_int_equal(log_flush(c->l, COPY_NOW), 0);
        copy_stop(c, STOP_CLEAN);
        copy_start(c);
        copy_append(c, 4, BATCHES - 30);
        assert_int_equal(log_delete_records(c->l, 47), 0);
        if (variant & 1) assert_int_equal(log_flush(c->l, COPY_NOW), 0);
        assert_int_equal(logdir_checkpoint(c->d), 0);
        copy_stop(c, STOP_POWER_CUT);
        flip(c, offsets[variant / 2], 13, 2);

        copy_start(c);
        assert_int_equal(log_latest_epoch(c->l), 4);
        copy_repair(c, NULL);
        assert_string_equal(copy_read(c), "47-49");
        copy_destroy(c);
    }
}

/* ---- files without a checksum ---- */

static void a_log_start_beyond_the_end_deletes_nothing(void **state) {
    for (int has_manifest = 0; has_manifest < 2; has_manifest++) {
        struct copy *c = filled();
        copy_stop(c, STOP_CLEAN);
        if (!has_manifest) copy_forget_manifest(c);
        copy_put_text(c, "/d/log-start-offset-checkpoint", "0\n1\nt 0 90\n");
        copy_start(c);
        assert_string_equal(copy_read(c), ALL);

        copy_stop(c, STOP_POWER_CUT); /* now such a start would be believed */
        copy_start(c);
        assert_string_equal(copy_read(c), ALL);
        copy_destroy(c);
    }
}

static void a_damaged_log_start_hides_no_record(void **state) {
    struct copy *c = filled();
    assert_int_equal(log_delete_records(c->l, 12), 0);
    copy_stop(c, STOP_CLEAN);
    copy_start(c);
    assert_string_equal(copy_read(c), "12-49");

    copy_stop(c, STOP_CLEAN);
    sim_disk_flip(c->disk, "/d/log-start-offset-checkpoint", strlen("0\n1\nt 0 "), 1); /* 32 */
    copy_start(c);
    assert_string_equal(copy_read(c), "12-49");

    /* Apache Kafka, too, finds the right one. */
    size_t size;
    copy_stop(c, STOP_CLEAN);
    assert_memory_equal(sim_disk_bytes(c->disk, "/d/log-start-offset-checkpoint", &size), "0\n1\nt 0 12\n",
                        11);
    copy_destroy(c);
}

static void epochs_that_the_last_batches_contradict_are_rebuilt(void **state) {
    struct copy *c = filled();
    copy_stop(c, STOP_CLEAN);
    copy_forget_checksums(c);
    sim_disk_flip(c->disk, "/d/t-0/leader-epoch-checkpoint", strlen("0\n2\n3 0\n"), 1); /* 4 becomes 6 */
    copy_start(c);
    assert_int_equal(log_latest_epoch(c->l), 4);
    assert_string_equal(copy_read(c), ALL);
    copy_destroy(c);
}

static void a_damaged_time_index_does_not_make_records_old(void **state) {
    struct copy *c = filled();
    size_t size;
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    copy_stop(c, STOP_KILL);
    sim_disk_bytes(c->disk, copy_path(0, ".timeindex"), &size);
    for (size_t entry = 0; entry < size; entry += 12)
        sim_disk_flip(c->disk, copy_path(0, ".timeindex"), entry + 2, 0);
    copy_start(c);

    log_lock(c->l);
    assert_int_equal(log_retention(c->l, COPY_NOW + BATCHES), 0);
    log_unlock(c->l);
    assert_string_equal(copy_read(c), ALL);
    copy_destroy(c);
}

static void a_look_up_by_time_does_not_pass_missing_records(void **state) {
    struct copy *c = filled();
    struct log_position found;
    copy_stop(c, STOP_CLEAN);
    copy_overwrite(c, 20, NULL, 0, 18 * BATCH_BYTES);
    copy_start(c);
    copy_read(c);

    log_lock(c->l);
    assert_int_equal(log_offset_for_timestamp(c->l, COPY_NOW + 38, c->codec, &found), OE_CORRUPT);
    assert_int_equal(log_offset_for_timestamp(c->l, COPY_NOW + 5, c->codec, &found), 0);
    assert_int_equal(found.offset, 5);
    log_unlock(c->l);
    copy_destroy(c);
}

/* The batch at offset 1 is younger than those after it, except for the last ones. */
static struct copy *with_times_out_of_order(void) {
    struct copy *c = copy_create(SEGMENT);
    for (int offset = 0; offset < 2 * SEGMENT; offset++) {
        int64_t time = COPY_NOW + (offset == 1 ? 100 : offset < 15 ? offset : 200);
        assert_int_equal(append_record(c->l, c->codec, 3, time, VALUE_BYTES), 0);
    }
    log_set_high_watermark(c->l, log_end_offset(c->l));
    return c;
}

/* The index is rebuilt without the batch at offset 1. Then the damage spreads up to `last`. */
static void look_up_after_repair(int last) {
    struct copy *whole = with_times_out_of_order(), *c = with_times_out_of_order();
    struct log_position found;
    copy_stop(c, STOP_CLEAN);
    flip(c, 1, 100, 0);
    sim_disk_remove(c->disk, copy_path(0, ".timeindex"));
    copy_start(c);
    log_lock(c->l);
    assert_int_equal(log_offset_for_timestamp(c->l, COPY_NOW + 90, c->codec, &found), OE_CORRUPT);
    log_unlock(c->l);
    assert_true(copy_has_file(c, copy_path(0, ".timeindex")));

    for (int offset = 2; offset <= last; offset++) flip(c, offset, 100, 0);
    copy_let_time_pass(c);
    assert_int_equal(log_verify_from(c->l, 0), 0);
    copy_repair(c, whole);
    log_lock(c->l);
    assert_int_equal(log_offset_for_timestamp(c->l, COPY_NOW + 90, c->codec, &found), 0);
    log_unlock(c->l);
    assert_int_equal(found.offset, 1);
    copy_destroy(c);
    copy_destroy(whole);
}

static void a_time_index_without_the_repaired_batch_is_not_kept(void **state) {
    look_up_after_repair(1);
    look_up_after_repair(14);
}

static void bytes_that_are_no_batch_are_put_aside(void **state) {
    struct copy *c = filled();
    int64_t kept;
    copy_stop(c, STOP_CLEAN);
    copy_overwrite(c, 0, "something else", 14, SEGMENT * BATCH_BYTES);
    copy_start(c);
    assert_string_equal(copy_read(c), ALL);

    copy_repair(c, NULL);
    assert_int_equal(copy_count_files(c, ".ottla-cut-", &kept), 1);
    assert_int_equal(kept, 14);
    copy_destroy(c);
}

/* ---- other kinds of log ---- */

/* A message of format 1 names only its last offset, so any higher one might end a compressed message. */
static void a_raised_offset_of_an_old_message_does_not_condemn_the_next(void **state) {
    enum { SIZE = 34, COUNT = 12 };
    uint8_t messages[COUNT][SIZE] = {0};
    for (int i = 0; i < COUNT; i++) {
        put_i64(messages[i], i);
        put_i32(messages[i] + 8, SIZE - 12);
        messages[i][16] = 1;
        put_i32(messages[i] + 12, (int32_t)crc32_gzip_refl(0, messages[i] + 16, SIZE - 16));
    }
    struct copy *c = copy_create(SEGMENT);
    copy_append_batch(c, messages[0], sizeof messages);
    copy_stop(c, STOP_KILL);
    sim_disk_flip(c->disk, copy_path(0, ".log"), 2 * SIZE + 7, 3); /* 2 becomes 10 */
    copy_start(c);

    assert_int_equal(log_verify_from(c->l, 0), 0);
    copy_repair(c, NULL);
    assert_string_equal(copy_losses(c), "2-2");
    copy_destroy(c);
}

/* They may supersede records that the cleaner has not removed here. */
static void repaired_records_are_cleaned_again(void **state) {
    struct copy *intact = filled();
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = filled();
        log_lock(c->l);
        logdir_set_clean_point(c->l, 2 * SEGMENT);
        log_unlock(c->l);
        copy_stop(c, STOP_CLEAN); /* so the manifest has that point */
        flip(c, SEGMENT + 1, BATCH_HEADER + 5, 0);
        c->config.cleanup_compact = true;
        copy_start(c);
        assert_int_equal(c->l->clean_point, 2 * SEGMENT);

        assert_int_equal(log_verify_from(c->l, 0), 0);
        copy_repair(c, intact);
        assert_int_equal(c->l->clean_point, SEGMENT + 1);

        copy_stop(c, how);
        copy_start(c);
        assert_string_equal(copy_read(c), ALL);
        assert_int_equal(c->l->clean_point, SEGMENT + 1);
        copy_destroy(c);
    }
    copy_destroy(intact);
}

/* A compacted log with the offsets 0 to 19 in its first segment, and 30 to 34 in its second. */
static struct copy *with_gap_after_first_segment(void) {
    struct copy *c = copy_create(SEGMENT);
    c->config.cleanup_compact = true;
    copy_append(c, 3, SEGMENT);
    log_lock(c->l);
    assert_int_equal(log_skip_to(c->l, 30, COPY_NOW), 0);
    log_unlock(c->l);
    copy_append(c, 3, 5);
    return c;
}

/* The piece gets a segment of its own, because the segments are smaller now. Whatever is still missing after
 * it would look like a part of the gap. */
static void a_crash_in_a_repair_forgets_no_missing_tail(void **state) {
    struct copy *whole = with_gap_after_first_segment();
    size_t size;
    const uint8_t *bytes = sim_disk_bytes(whole->disk, copy_path(0, ".log"), &size);
    struct repair_copy piece = {bytes + 10 * BATCH_BYTES, 5 * BATCH_BYTES, INT64_MAX, true};

    for (int n = 2, faulted = true; faulted; n++) {
        struct copy *c = with_gap_after_first_segment();
        copy_stop(c, STOP_CLEAN);
        copy_overwrite(c, 0, NULL, 0, 10 * BATCH_BYTES);
        c->config.segment_bytes = 10 * BATCH_BYTES;
        copy_start(c);

        struct repair *r = repair_begin(c->l, 0);
        assert_int_equal(repair_offer(r, &piece), REPAIR_USEFUL);
        sim_disk_fault_at(c->disk, n / 2, n % 2 ? SIM_KILL : SIM_POWER_CUT);
        repair_apply(r, COPY_NOW, "a test");
        repair_end(r);
        faulted = sim_disk_faulted(c->disk);
        assert_true(faulted || copy_has_file(c, copy_path(10, ".log")));
        sim_disk_fault_at(c->disk, 0, SIM_NONE);
        copy_stop(c, STOP_KILL);
        if (faulted) sim_disk_restart(c->disk);

        copy_start(c);
        copy_stop(c, STOP_KILL); /* the first recovery must pass its findings on */
        copy_start(c);
        copy_repair(c, whole);
        assert_string_equal(copy_read(c), "0-19 30-34");
        copy_destroy(c);
    }
    copy_destroy(whole);
}

/* The gap came from the leader, and lies between two segments. Nothing says that the topic is compacted: it
 * was once, or the node has no metadata yet. */
static void a_gap_that_a_follower_has_copied_is_no_damage(void **state) {
    struct copy *leader = filled();
    size_t size;
    uint8_t batch[BATCH_BYTES];
    for (int variant = 0; variant < 6; variant++) {
        struct copy *c = copy_create(SEGMENT);
        c->config.cleanup_compact = variant & 1;
        copy_append(c, 3, SEGMENT);
        assert_int_equal(logdir_checkpoint(c->d), 0);
        copy_append_batch(
            c, memcpy(batch, sim_disk_bytes(leader->disk, copy_path(40, ".log"), &size), sizeof batch),
            sizeof batch);
        copy_stop(c, (enum stop)(variant / 2));
        c->config.cleanup_compact = false;
        copy_start(c);
        assert_int_equal(log_verify_from(c->l, 0), 0);
        assert_false(log_needs_repair(c->l));
        assert_int_equal(log_end_offset(c->l), 41);
        copy_destroy(c);
    }
    copy_destroy(leader);
}

static void one_read_verifies_both_sides_of_a_gap(void **state) {
    struct copy *leader = filled(), *c = copy_create(SEGMENT);
    size_t size;
    uint8_t batch[BATCH_BYTES];
    memcpy(batch, sim_disk_bytes(leader->disk, copy_path(40, ".log"), &size), sizeof batch);
    copy_append(c, 3, SEGMENT);
    copy_append_batch(c, batch, sizeof batch);
    copy_let_time_pass(c);

    struct log_slice slice;
    log_lock(c->l);
    assert_int_equal(log_read_verified(c->l, SEGMENT, 1, 41, true, NULL, &slice), OE_UNVERIFIED);
    assert_int_equal(slice.offset, SEGMENT);
    assert_int_equal(log_verify_and_read(c->l, SEGMENT, 1, 41, true, NULL, &slice), 0);
    log_unlock(c->l);
    assert_int_equal(slice.offset, 40);

    file_unref(slice.file);
    copy_destroy(c);
    copy_destroy(leader);
}

/* ---- several copies ---- */

static void copies_that_are_damaged_at_different_places_repair_each_other(void **state) {
    struct copy *a = filled(), *b = filled();
    copy_stop(a, STOP_KILL);
    copy_stop(b, STOP_KILL);
    flip(a, 10, 9, 0);
    flip(a, 11, 100, 0);
    flip(b, 11, 9, 0);
    flip(b, 12, 100, 0);
    copy_start(a);
    copy_start(b);
    assert_string_equal(copy_read(a), "0-9 !10 !11 12-49");

    copy_repair(a, b);
    copy_repair(b, a);
    assert_string_equal(copy_read(a), all_but(11, false));
    assert_string_equal(copy_read(b), all_but(11, false));
    assert_string_equal(copy_losses(a), "11-11");
    assert_string_equal(copy_losses(b), "11-11");
    copy_destroy(a);
    copy_destroy(b);
}

static void records_of_another_leader_are_no_copy(void **state) {
    struct copy *c = filled(), *other = copy_create(SEGMENT);
    copy_append(other, 3, BATCHES);
    copy_stop(c, STOP_KILL);
    flip(c, 30, 100, 0);
    copy_start(c);
    copy_read(c);

    copy_repair(c, other);
    assert_string_equal(copy_losses(c), "30-30");
    copy_destroy(c);
    copy_destroy(other);
}

static void an_epoch_that_began_within_the_damage_is_corrected(void **state) {
    struct copy *c = filled(), *whole = filled();
    copy_stop(c, STOP_KILL);
    lose_epochs(c);
    for (int offset = 24; offset < 28; offset++) flip(c, offset, 100, 0);
    copy_start(c);
    copy_read(c);
    assert_int_equal(log_epoch_for_offset(c->l, 27), 3);

    copy_repair(c, whole);
    assert_string_equal(copy_losses(c), "");
    assert_same_segment(c, whole, 20);

    copy_stop(c, STOP_POWER_CUT);
    copy_start(c);
    assert_string_equal(copy_read(c), ALL);
    assert_int_equal(log_epoch_for_offset(c->l, 24), 3);
    assert_int_equal(log_epoch_for_offset(c->l, 25), 4);
    copy_destroy(c);
    copy_destroy(whole);
}

/* A follower has lost its list of epochs, and hears from its leader that all is committed. */
static void start_without_epochs(struct copy *c) {
    lose_epochs(c);
    copy_start(c);
    log_lock(c->l);
    log_set_high_watermark(c->l, log_end_offset(c->l));
    log_unlock(c->l);
    copy_read(c);
}

static void assert_stays_repaired(struct copy *c) {
    copy_stop(c, STOP_POWER_CUT);
    copy_start(c);
    assert_string_equal(copy_read(c), ALL);
    assert_string_equal(copy_losses(c), "");
    assert_false(log_needs_repair(c->l));
}

static void the_epoch_of_the_first_batch_is_repaired_once(void **state) {
    struct copy *whole = filled();
    for (int alone = 0; alone < 2; alone++)
        for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
            struct copy *c = filled();
            copy_stop(c, how);
            flip(c, 0, 15, 4);
            start_without_epochs(c);

            copy_repair(c, alone ? NULL : whole);
            assert_stays_repaired(c);
            assert_same_segment(c, whole, 0);
            assert_int_equal(log_epoch_for_offset(c->l, 0), 3);
            copy_destroy(c);
        }
    copy_destroy(whole);
}

static struct copy *with_short_epochs(void) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, 25);
    copy_append(c, 5, 2);
    copy_append(c, 6, 1);
    copy_append(c, 8, BATCHES - 28);
    return c;
}

static void epochs_that_lay_within_the_damage_come_from_a_replica_in_sync(void **state) {
    struct copy *c = with_short_epochs(), *whole = with_short_epochs();
    copy_stop(c, STOP_KILL);
    for (int offset = 24; offset < 29; offset++) flip(c, offset, 100, 0);
    start_without_epochs(c);

    whole->in_sync = true;
    copy_repair(c, whole);
    assert_stays_repaired(c);
    assert_same_segment(c, whole, 20);
    for (int offset = 0; offset < BATCHES; offset++)
        assert_int_equal(log_epoch_for_offset(c->l, offset), log_epoch_for_offset(whole->l, offset));
    copy_destroy(c);
    copy_destroy(whole);
}

/* Epoch 6 begins at offset 45, and has so many batches. */
static struct copy *with_late_epochs(int batches) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, 45);
    copy_append(c, 6, batches);
    copy_append(c, 8, BATCHES - 45 - batches);
    return c;
}

/* Recovery misses that an epoch began with the damaged batch. If this replica leads, nobody can follow it
 * before the repair, so no high watermark will ever pass that batch. */
static void an_uncommitted_copy_corrects_the_epoch_of_the_same_batch(void **state) {
    for (int batches = 1; batches <= 2; batches++) {
        struct copy *c = with_late_epochs(batches), *whole = with_late_epochs(batches);
        copy_stop(c, STOP_POWER_CUT);
        flip(c, 45, 15, 2);
        copy_start(c);
        copy_let_time_pass(c);
        assert_string_equal(copy_read(c), all_but(45, true));
        assert_int_equal(log_epoch_for_offset(c->l, 45), 3);

        whole->knows_no_commit = true;
        copy_repair(c, whole);
        assert_same_segment(c, whole, 40);
        assert_stays_repaired(c);
        assert_int_equal(log_epoch_for_offset(c->l, 45), 6);
        copy_destroy(c);
        copy_destroy(whole);
    }
}

/* ---- failed writes ---- */

/* Linux forgets the error when the closed file leaves its cache. */
static void a_write_that_failed_in_the_background_is_not_forgotten(void **state) {
    struct copy *c = copy_create(1000);
    copy_append(c, 3, 10);
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    copy_append(c, 3, 10);
    assert_true(sim_disk_fail_writeback(c->disk, copy_path(0, ".log")));
    log_lock(c->l);
    log_close_idle(c->l, COPY_NOW);
    log_unlock(c->l);

    int err = append_record(c->l, c->codec, 3, COPY_NOW, VALUE_BYTES);
    assert_true(err || log_flush(c->l, COPY_NOW));
    assert_int_equal(log_flushed_offset(c->l), 10);
    copy_destroy(c);
}

static void after_a_kill_failed_writes_are_not_trusted(void **state) {
    struct copy *c = filled(), *whole = filled();
    assert_true(sim_disk_fail_writeback(c->disk, copy_path(40, ".log")));
    copy_stop(c, STOP_KILL);
    copy_start(c);
    assert_int_equal(logdir_clean_epoch(c->d), -1);
    assert_true(log_is_incomplete(c->l));

    copy_repair(c, whole); /* which syncs: the old error is not told again */
    assert_string_equal(copy_read(c), ALL);
    copy_destroy(c);
    copy_destroy(whole);
}

/* ---- what is cut ---- */

static void what_a_truncation_cuts_is_kept_for_two_weeks(void **state) {
    const int64_t day = 86400000;
    struct copy *c = filled();
    int64_t kept;
    log_lock(c->l);
    log_put_aside(c->l, 35, COPY_NOW, "a test");
    assert_int_equal(log_truncate_to(c->l, 35, COPY_NOW), 0);
    log_unlock(c->l);

    copy_stop(c, STOP_KILL);
    copy_start(c);
    logdir_tick(c->d, COPY_NOW + 13 * day, 0);
    assert_int_equal(copy_count_files(c, ".ottla-cut-", &kept), 1);
    assert_int_equal(kept, 15 * BATCH_BYTES);
    logdir_tick(c->d, COPY_NOW + 15 * day, 0);
    assert_int_equal(copy_count_files(c, ".ottla-cut-", &kept), 0);
    copy_destroy(c);
}

/* The batch is flushed, but the recovery point was not saved. With that epoch the log would win an
 * election. */
static void a_raised_epoch_of_the_last_batch_is_not_believed(void **state) {
    struct copy *c = filled();
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    assert_int_equal(logdir_checkpoint(c->d), 0);
    copy_append(c, 4, 1);
    copy_stop(c, STOP_POWER_CUT);
    flip(c, BATCHES, 14, 1);

    struct logdir_options o = {
        .fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config, .now_ms = COPY_NOW};
    assert_int_equal(logdir_open(&o, &c->d), 0);
    c->l = logdir_find(c->d, "t-0"); /* only the manifest says that it has replicas */
    log_lock(c->l);
    assert_int_equal(log_open(c->l, COPY_NOW), 0);
    assert_int_equal(log_latest_epoch(c->l), 4);
    assert_int_equal(log_end_offset(c->l), BATCHES);
    log_unlock(c->l);
    copy_destroy(c);
}

/* Three batches of four records, of epoch 2. The log starts within the second. */
static struct copy *trimmed_within_a_batch(void) {
    struct copy *c = copy_create(SEGMENT);
    for (int64_t base = 0; base < 12; base += 4) {
        struct batch_options options = BATCH_OPTIONS_NONE;
        struct batch_builder builder;
        struct log_append_result result;
        struct log_append_args args = {.leader_epoch = 2, .origin = APPEND_REPLICATION, .now_ms = COPY_NOW};
        options.base_offset = base;
        options.leader_epoch = 2;
        batch_builder_init(&builder, &options, 1 << 20);
        for (int i = 0; i < 4; i++)
            assert_int_equal(batch_builder_add(&builder, COPY_NOW, "k", 1, "v", 1), 0);
        assert_int_equal(batch_builder_finish(&builder, c->codec, &args.bytes, &args.len), 0);

        log_lock(c->l);
        assert_int_equal(log_append_follower(c->l, &args, &result), 0);
        assert_int_equal(log_write_queue(c->l, COPY_NOW), 0);
        log_set_high_watermark(c->l, base + 4);
        if (base == 8) assert_int_equal(log_delete_records(c->l, 5), 0);
        log_unlock(c->l);
        batch_builder_free(&builder);
    }
    return c;
}

static void the_epoch_of_the_batch_with_the_log_start_is_repaired(void **state) {
    struct copy *whole = trimmed_within_a_batch(), *c = trimmed_within_a_batch();
    size_t second = (size_t)log_size(c->l) / 3;
    copy_stop(c, STOP_CLEAN);
    sim_disk_flip(c->disk, copy_path(0, ".log"), second + 15, 1);
    copy_start(c);

    assert_int_equal(log_verify_from(c->l, 0), 0);
    copy_repair(c, whole);
    assert_false(log_needs_repair(c->l));
    assert_same_segment(c, whole, 0);
    copy_destroy(c);
    copy_destroy(whole);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_bit_is_repaired_from_another_copy),
        cmocka_unit_test(without_another_copy_only_that_batch_is_lost),
        cmocka_unit_test(a_damaged_epoch_costs_no_record),
        cmocka_unit_test(a_wrong_offset_behind_damage_is_not_believed),
        cmocka_unit_test(a_raised_offset_of_the_last_batch_is_not_believed),
        cmocka_unit_test(a_whole_batch_between_damage_and_a_wrong_offset_is_kept),
        cmocka_unit_test(a_log_with_a_damaged_tail_takes_no_records_until_it_is_repaired),
        cmocka_unit_test(zeros_and_missing_bytes_are_damage),
        cmocka_unit_test(a_removed_segment_is_fetched_again),
        cmocka_unit_test(a_removed_first_segment_does_not_pass_for_retention),
        cmocka_unit_test(a_removed_first_segment_is_missed_after_a_log_has_started_over),
        cmocka_unit_test(a_removed_first_segment_is_missed_before_the_first_flush),
        cmocka_unit_test(a_truncation_does_not_excuse_a_removed_first_segment),
        cmocka_unit_test(a_removed_first_segment_is_missed_after_retention),
        cmocka_unit_test(a_torn_tail_is_cut_and_put_aside),
        cmocka_unit_test(a_damaged_neighbour_does_not_vouch_for_an_offset),
        cmocka_unit_test(a_kill_does_not_cost_the_batch_after_an_unknown_gap),
        cmocka_unit_test(an_epoch_that_stands_out_is_not_believed),
        cmocka_unit_test(damage_hides_no_epoch_that_stands_out),
        cmocka_unit_test(a_value_in_a_torn_batch_contradicts_no_epoch),
        cmocka_unit_test(a_value_in_a_segments_first_batch_is_no_successor),
        cmocka_unit_test(a_value_with_the_next_offset_and_epoch_is_no_successor),
        cmocka_unit_test(a_second_fault_does_not_make_an_overlong_batch_look_torn),
        cmocka_unit_test(the_batches_after_an_overlong_one_are_found),
        cmocka_unit_test(a_torn_batch_of_several_records_is_cut),
        cmocka_unit_test(a_value_in_a_torn_compressed_batch_is_no_successor),
        cmocka_unit_test(the_batches_after_a_damaged_compressed_one_are_found),
        cmocka_unit_test(a_value_before_an_unwritten_sector_is_no_successor),
        cmocka_unit_test(raised_epochs_do_not_make_an_overlong_batch_look_torn),
        cmocka_unit_test(three_faults_in_a_batch_do_not_make_it_look_torn),
        cmocka_unit_test(an_epoch_that_the_next_segment_contradicts_is_not_believed),
        cmocka_unit_test(a_damaged_epoch_does_not_make_a_record_of_zeros_look_torn),
        cmocka_unit_test(a_log_start_beyond_the_end_deletes_nothing),
        cmocka_unit_test(a_damaged_time_index_does_not_make_records_old),
        cmocka_unit_test(a_damaged_log_start_hides_no_record),
        cmocka_unit_test(epochs_that_the_last_batches_contradict_are_rebuilt),
        cmocka_unit_test(a_look_up_by_time_does_not_pass_missing_records),
        cmocka_unit_test(a_time_index_without_the_repaired_batch_is_not_kept),
        cmocka_unit_test(bytes_that_are_no_batch_are_put_aside),
        cmocka_unit_test(a_raised_offset_of_an_old_message_does_not_condemn_the_next),
        cmocka_unit_test(a_gap_that_a_follower_has_copied_is_no_damage),
        cmocka_unit_test(one_read_verifies_both_sides_of_a_gap),
        cmocka_unit_test(an_epoch_below_the_log_start_is_not_believed),
        cmocka_unit_test(repaired_records_are_cleaned_again),
        cmocka_unit_test(a_crash_in_a_repair_forgets_no_missing_tail),
        cmocka_unit_test(copies_that_are_damaged_at_different_places_repair_each_other),
        cmocka_unit_test(records_of_another_leader_are_no_copy),
        cmocka_unit_test(an_epoch_that_began_within_the_damage_is_corrected),
        cmocka_unit_test(the_epoch_of_the_first_batch_is_repaired_once),
        cmocka_unit_test(a_raised_epoch_of_the_last_batch_is_not_believed),
        cmocka_unit_test(the_epoch_of_the_batch_with_the_log_start_is_repaired),
        cmocka_unit_test(epochs_that_lay_within_the_damage_come_from_a_replica_in_sync),
        cmocka_unit_test(an_uncommitted_copy_corrects_the_epoch_of_the_same_batch),
        cmocka_unit_test(a_write_that_failed_in_the_background_is_not_forgotten),
        cmocka_unit_test(after_a_kill_failed_writes_are_not_trusted),
        cmocka_unit_test(what_a_truncation_cuts_is_kept_for_two_weeks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
