/* A sweep over one replica's directory: each file is damaged in each way, at each kind of stop. Whatever the
 * log then answers must be what it answered before, and a repair from another copy must bring all answers
 * back. The files are found by listing, so a new kind is covered unasked. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/vec.h"
#include "copies.h"
#include "kafka/record/control.h"
#include "kafka/record/record.h"
#include "node/storage/cleaner/cleaner.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/repair/loss.h"
#include "ticking.h"

enum { SEGMENT = 8, STEPS = 60, TEXT = 256, REFUSED = -1 };
enum { WHILE_RUNNING = STOP_POWER_CUT + 1 };
enum harm { FLIP, ZERO, SHORTEN, EMPTY, REMOVE, OLDER, HARMS };

/* ---- a used directory ---- */

static void append_bytes(struct copy *c, uint8_t *bytes, size_t len) {
    struct log_append_result result;
    struct log_append_args args = {
        .bytes = bytes, .len = len, .leader_epoch = 99, .origin = APPEND_REPLICATION, .now_ms = COPY_NOW};
    log_lock(c->l);
    assert_int_equal(log_append_follower(c->l, &args, &result), 0);
    assert_int_equal(log_write_queue(c->l, COPY_NOW), 0);
    log_set_high_watermark(c->l, log_end_offset(c->l));
    log_unlock(c->l);
}

/* In every six batches, one is in a transaction and one ends it, mostly by an abort. Some keys come once. */
static void append_step(struct copy *c, int step) {
    struct batch_options options = BATCH_OPTIONS_NONE;
    options.base_offset = log_end_offset(c->l);
    options.leader_epoch = 1 + step / 14;
    int64_t time = COPY_NOW + step * 10 + (step % 5 == 4 ? -25 : 0);
    if (step % 6 == 1 || step % 6 == 4) {
        options.transactional = true;
        options.producer_id = 7;
        options.producer_epoch = 0;
    }
    if (step % 6 == 4) {
        uint8_t marker[128];
        append_bytes(c, marker, marker_batch_write(marker, &options, step % 18 == 4, 0, time));
        return;
    }

    struct batch_builder builder;
    char key[8], value[VALUE_BYTES];
    uint8_t *bytes;
    size_t len;
    if (options.transactional) options.base_sequence = step / 6;
    snprintf(key, sizeof key, "k%d", step % 2 ? step : step % 4);
    memset(value, 'a' + step % 26, sizeof value);
    batch_builder_init(&builder, &options, 1 << 20);
    assert_int_equal(batch_builder_add(&builder, time, key, strlen(key), value, sizeof value), 0);
    assert_int_equal(batch_builder_finish(&builder, c->codec, &bytes, &len), 0);
    append_bytes(c, bytes, len);
    batch_builder_free(&builder);
}

static void clean_once(struct copy *c) {
    struct clean_options options = {
        .now_ms = COPY_NOW, .map_bytes = 1 << 16, .load_factor = 0.9, .io_bytes = 4096};
    struct clean_pick pick;
    struct clean_stats stats;
    assert_int_equal(cleaner_pick(&c->d, 1, COPY_NOW + 1000, &pick, NULL), 1);
    assert_int_equal(cleaner_clean(&pick, &options, &stats), 0);
}

static void compact(struct copy *c) {
    clean_once(c);
    logdir_tick(c->d, COPY_NOW + 2 * c->config.file_delete_delay_ms, 0);
}

struct saved_file {
    char path[TEXT];
    uint8_t *bytes;
    size_t size;
};
struct listing {
    VEC_OF(struct saved_file);
    struct copy *copy;
    const char *dir;
};

static void save_file(void *to, const char *name, bool is_dir) {
    struct listing *all = to;
    struct saved_file file;
    if (is_dir) return;
    snprintf(file.path, sizeof file.path, "%s/%s", all->dir, name);
    const uint8_t *bytes = sim_disk_bytes(all->copy->disk, file.path, &file.size);
    file.bytes = xcalloc(1, file.size + 1);
    if (file.size) memcpy(file.bytes, bytes, file.size);
    vec_push(all, file);
}

static int by_path(const void *a, const void *b) { return strcmp(a, b); }

static struct listing list_files(struct copy *c) {
    struct listing all = {.copy = c, .dir = "/d"};
    assert_int_equal(fs_list(sim_disk_fs(c->disk), all.dir, save_file, &all), 0);
    all.dir = "/d/t-0";
    assert_int_equal(fs_list(sim_disk_fs(c->disk), all.dir, save_file, &all), 0);
    qsort(all.at, (size_t)all.n, sizeof *all.at, by_path);
    return all;
}

static void free_listing(struct listing *all) {
    vec_each (file, all) free(file->bytes);
    vec_free(all);
}

/* *older gets the files of an earlier clean stop. The last changes come after the last checkpoint. */
static struct copy *used_copy(bool compacted, struct listing *older) {
    struct copy *c = copy_create(SEGMENT);
    c->config.cleanup_compact = compacted;
    c->config.min_cleanable_dirty_ratio = 0;
    for (int step = 0; step < STEPS; step++) {
        append_step(c, step);
        if (step == 26) {
            copy_stop(c, STOP_CLEAN);
            *older = list_files(c);
            copy_start(c);
        }
        if (step == 35) assert_int_equal(logdir_checkpoint(c->d), 0);
        if (step == 44 && compacted) compact(c);
    }

    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    assert_int_equal(logdir_checkpoint(c->d), 0);
    log_lock(c->l);
    assert_int_equal(log_delete_records(c->l, 3), 0);
    log_unlock(c->l);
    assert_int_equal(logdir_checkpoint_marks(c->d), 0);
    return c;
}

/* ---- all that a client can ask; each returns REFUSED, or writes its answer ---- */

static int ask_fetch(struct copy *c, int64_t offset, char answer[TEXT]) {
    struct log_slice slice;
    struct arena arena;
    uint8_t batch[2 * BATCH_BYTES];
    int err;
    arena_init(&arena, 1 << 20);
    do {
        log_lock(c->l);
        err = log_read_verified(c->l, offset, 1, INT64_MAX, true, &arena, &slice);
        log_unlock(c->l);
    } while (err == OE_UNVERIFIED && !(err = log_verify_slice(c->l, slice.offset, 1)));

    answer[0] = 0;
    if (!err && slice.file) {
        assert_in_range(slice.len, BATCH_HEADER, sizeof batch);
        assert_int_equal(file_pread(slice.file, batch, slice.len, slice.position), slice.len);
        file_unref(slice.file);

        /* No transaction here spans more than four offsets. */
        int64_t base = batch_base_offset(batch);
        bool aborted = false;
        log_lock(c->l);
        int32_t listed_epoch = log_epoch_for_offset(c->l, base);
        log_unlock(c->l);
        for (int i = 0; i < slice.aborted_count; i++)
            aborted |= slice.aborted[i].producer_id == batch_producer_id(batch) && !batch_is_control(batch) &&
                       slice.aborted[i].first_offset == base;
        snprintf(answer, TEXT, "batch %lld of epoch %d, listed as %d, crc %08x %d, aborted %d",
                 (long long)base, batch_leader_epoch(batch), listed_epoch, batch_crc(batch),
                 batch_check(batch, slice.len), aborted);
    }
    arena_free(&arena);
    return err ? REFUSED : 0;
}

static int ask_time(struct copy *c, int64_t time, char answer[TEXT]) {
    struct log_position found;
    log_lock(c->l);
    int err = time < 0 ? log_max_timestamp(c->l, c->codec, &found)
                       : log_offset_for_timestamp(c->l, time, c->codec, &found);
    log_unlock(c->l);
    snprintf(answer, TEXT, "offset %lld at %lld", (long long)found.offset, (long long)found.timestamp);
    return err ? REFUSED : 0;
}

static int ask_offsets(struct copy *c, char answer[TEXT]) {
    log_lock(c->l);
    snprintf(answer, TEXT, "from %lld to %lld, stable %lld, epoch %d", (long long)log_start_offset(c->l),
             (long long)log_end_offset(c->l), (long long)log_last_stable_offset(c->l),
             log_latest_epoch(c->l));
    log_unlock(c->l);
    return 0;
}

enum { QUESTIONS = 2 + 2 * (STEPS - 3) };

static int ask(struct copy *c, int question, char answer[TEXT]) {
    log_lock(c->l);
    bool may_lead = !log_may_lack_records(c->l);
    log_unlock(c->l);
    if (!may_lead) return REFUSED;

    int err = 0;
    if (question < 2)
        err = question ? ask_time(c, -1, answer) : ask_offsets(c, answer);
    else if (question % 2)
        err = ask_time(c, COPY_NOW + question * 5, answer);
    else
        err = ask_fetch(c, 2 + question / 2, answer);
    return log_lacks_files(c->l) ? REFUSED : err;
}

/* ---- damage and repair ---- */

static void put_file(struct copy *c, const char *path, const uint8_t *bytes, size_t size) {
    struct file *file;
    assert_int_equal(fs_open(sim_disk_fs(c->disk), path, FS_WRITE | FS_CREATE | FS_TRUNC, &file), 0);
    if (size) assert_int_equal(file_pwrite(file, bytes, size, 0), 0);
    assert_int_equal(file_datasync(file), 0);
    file_unref(file);
}

/* Half of the flips in a segment hit the fields of a batch that no CRC covers. */
static void flip_bit(struct copy *c, const struct saved_file *file, struct random *random) {
    size_t byte = random_u64(random) % (file->size < 400 || strstr(file->path, ".log") ? file->size : 150);
    if (strstr(file->path, ".log") && random_u64(random) % 2) {
        size_t batch = 0;
        while (batch + (size_t)batch_size(file->bytes + batch) <= byte)
            batch += (size_t)batch_size(file->bytes + batch);
        byte = batch + (random_u64(random) % 4 ? 7 : 15);
    }
    sim_disk_flip(c->disk, file->path, byte, (int)(random_u64(random) % 3));
}

/* False: this harm changes nothing. */
static bool do_harm(struct copy *c, struct saved_file *file, enum harm harm, const struct listing *older,
                    struct random *random) {
    const struct saved_file *before =
        bsearch(file->path, older->at, (size_t)older->n, sizeof *before, by_path);
    if ((!file->size && harm != REMOVE) || (harm == OLDER && !before)) return false;

    size_t at = file->size ? random_u64(random) % (file->size < 2000 ? file->size : 150) : 0;
    if (harm == ZERO) memset(file->bytes + at, 0, file->size - at < 100 ? file->size - at : 100);
    if (harm == FLIP)
        flip_bit(c, file, random);
    else if (harm == REMOVE)
        sim_disk_remove(c->disk, file->path);
    else if (harm == OLDER)
        put_file(c, file->path, before->bytes, before->size);
    else
        put_file(c, file->path, file->bytes, harm == ZERO ? file->size : harm == SHORTEN ? at : 0);
    return true;
}

static void fetch_all(struct copy *c, struct copy *leader) {
    log_lock(c->l);
    assert_int_equal(log_rebuild(c->l, log_end_offset(leader->l), COPY_NOW), 0);
    assert_int_equal(log_truncate_fully(c->l, log_start_offset(leader->l), COPY_NOW), 0);
    log_unlock(c->l);

    while (log_end_offset(c->l) < log_end_offset(leader->l)) {
        uint8_t *batch;
        size_t len;
        logdir_end_rebuilds(c->d, &c->l, 1, COPY_NOW);
        assert_true(log_lacks_files(c->l));
        log_lock(leader->l);
        assert_int_equal(log_read_batch(leader->l, log_end_offset(c->l), &batch, &len), 0);
        log_unlock(leader->l);
        append_bytes(c, batch, len);
        free(batch);
    }
    logdir_end_rebuilds(c->d, &c->l, 1, COPY_NOW);
}

static void heal(struct copy *c, struct copy *leader) {
    assert_int_equal(log_verify_suspect(c->l), 0);
    if (log_lacks_files(c->l))
        fetch_all(c, leader);
    else
        copy_repair(c, leader);

    log_lock(c->l);
    assert_int_equal(log_open(c->l, COPY_NOW), 0);
    log_set_high_watermark(c->l, log_end_offset(c->l));
    log_unlock(c->l);
}

/* ---- the sweep ---- */

struct truth {
    struct copy *leader;
    char answers[QUESTIONS][TEXT];
};

/* Returns how many answers were wrong. The questions begin anywhere, because an earlier one may find the
 * damage for a later one. */
static int ask_all(struct copy *c, const struct truth *truth, int first, const char *what) {
    for (int i = 0; i < QUESTIONS; i++) {
        int question = (first + i) % QUESTIONS;
        char answer[TEXT] = "a refusal";
        for (int tries = 0; tries < 3 && ask(c, question, answer) == REFUSED; tries++) {
            strcpy(answer, "a refusal");
            heal(c, truth->leader);
        }
        if (!strcmp(answer, truth->answers[question])) continue;
        print_message("%s: %s instead of %s\n", what, answer, truth->answers[question]);
        return 1;
    }
    return 0;
}

struct damage_case {
    bool compacted;
    int when, file, seed;
    enum harm harm;
};

/* Returns how many answers were wrong; -1: there is no such file. */
static int run_case(const struct truth *truth, const struct damage_case *k) {
    struct listing older;
    struct random random;
    char what[2 * TEXT];
    struct copy *c = used_copy(k->compacted, &older);
    if (k->when != WHILE_RUNNING) copy_stop(c, (enum stop)k->when);
    struct listing files = list_files(c);
    random_seed(&random, (uint64_t)(k->seed * 1000 + k->file * 10 + k->when));

    int wrong = k->file < files.n ? 0 : -1;
    if (!wrong && do_harm(c, &files.at[k->file], k->harm, &older, &random)) {
        snprintf(what, sizeof what, "compacted %d, stop %d, harm %d, seed %d, %s", k->compacted, k->when,
                 k->harm, k->seed, files.at[k->file].path);
        if (getenv("TRACE")) print_message("%s\n", what);
        if (k->when == WHILE_RUNNING) copy_let_time_pass(c);
        if (k->when != WHILE_RUNNING) copy_start(c);
        wrong = ask_all(c, truth, (int)(random_u64(&random) % QUESTIONS), what);

        /* The repair lasts, and so does what was not repaired. */
        copy_stop(c, (enum stop)(random_u64(&random) % WHILE_RUNNING));
        copy_start(c);
        if (!wrong) wrong = ask_all(c, truth, 0, strcat(what, ", after a restart"));
        assert_string_equal(copy_losses(c), "");
    }
    free_listing(&files);
    free_listing(&older);
    copy_destroy(c);
    return wrong;
}

static void sweep(bool compacted) {
    struct listing older;
    struct truth *truth = xmalloc(sizeof *truth);
    truth->leader = used_copy(compacted, &older);
    truth->leader->in_sync = true;
    for (int i = 0; i < QUESTIONS; i++) assert_int_equal(ask(truth->leader, i, truth->answers[i]), 0);
    assert_non_null(strstr(truth->answers[2 + 2 * (55 - 3)], "aborted 0"));
    assert_non_null(strstr(truth->answers[2 + 2 * (49 - 3)], "aborted 1"));

    int seeds = getenv("SEEDS") ? atoi(getenv("SEEDS")) : 1, wrong = 0;
    struct damage_case k = {.compacted = compacted};
    for (k.seed = 0; k.seed < seeds; k.seed++)
        for (k.when = STOP_CLEAN; k.when <= WHILE_RUNNING; k.when++)
            for (k.harm = FLIP; k.harm < HARMS; k.harm++) {
                int found;
                for (k.file = 0; (found = run_case(truth, &k)) >= 0; k.file++) wrong += found;
                assert_true(k.file > 20);
            }

    free_listing(&older);
    copy_destroy(truth->leader);
    free(truth);
    assert_int_equal(wrong, 0);
}

static void no_file_changes_the_answers_of_a_plain_log(void **state) { sweep(false); }
static void no_file_changes_the_answers_of_a_compacted_log(void **state) { sweep(true); }

/* Nothing proves the indexes then, so they must not be adopted. */
static void no_index_changes_the_answers_when_the_checksums_are_lost(void **state) {
    struct listing older;
    struct truth *truth = xmalloc(sizeof *truth);
    struct copy *c = used_copy(false, &older);
    for (int i = 0; i < QUESTIONS; i++) assert_int_equal(ask(c, i, truth->answers[i]), 0);
    truth->leader = NULL;

    copy_stop(c, STOP_CLEAN);
    struct listing files = list_files(c);
    vec_each (file, &files) {
        bool is_index = strstr(file->path, ".timeindex") || strstr(file->path, ".txnindex");
        if (is_index || strstr(file->path, ".ottla-checksums-")) put_file(c, file->path, file->bytes, 0);
    }

    copy_start(c);
    assert_int_equal(ask_all(c, truth, 0, "emptied indexes"), 0);
    free_listing(&files);
    free_listing(&older);
    copy_destroy(c);
    free(truth);
}

/* ---- base offsets in a compacted log ---- */

static void a_single_copy_corrects_a_base_offset_in_a_gap(void **state) {
    struct listing older;
    struct truth *truth = xmalloc(sizeof *truth);
    struct copy *c = used_copy(true, &older);
    for (int i = 0; i < QUESTIONS; i++) assert_int_equal(ask(c, i, truth->answers[i]), 0);
    truth->leader = NULL;

    size_t size;
    const uint8_t *bytes = sim_disk_bytes(c->disk, copy_path(8, ".log"), &size);
    assert_int_equal(batch_base_offset(bytes), 9); /* 8 is compacted away */
    copy_stop(c, STOP_CLEAN);
    sim_disk_flip(c->disk, copy_path(8, ".log"), 7, 0);

    copy_start(c);
    assert_int_equal(ask_all(c, truth, 0, "a single copy"), 0);
    assert_int_equal(logdir_damage_found(c->d), 1);
    assert_string_equal(copy_losses(c), "");
    free_listing(&older);
    copy_destroy(c);
    free(truth);
}

/* Returns whether the repair had that many operations of the disk. */
static bool crash_in_correction(size_t position, bool rebuilds_index, int operation, enum sim_fault fault) {
    struct listing older;
    struct truth *truth = xcalloc(1, sizeof *truth);
    struct copy *c = used_copy(true, &older);
    for (int i = 0; i < QUESTIONS; i++) assert_int_equal(ask(c, i, truth->answers[i]), 0);
    copy_stop(c, STOP_CLEAN);
    sim_disk_flip(c->disk, copy_path(8, ".log"), position + 7, 0);
    if (rebuilds_index) sim_disk_remove(c->disk, copy_path(8, ".timeindex"));

    char answer[TEXT];
    copy_start(c);
    for (int i = 0; i < QUESTIONS; i++) ask(c, i, answer);
    assert_int_equal(log_verify_from(c->l, 0), 0);
    struct repair *r = repair_begin(c->l, 0);
    assert_non_null(r);

    sim_disk_fault_at(c->disk, operation, fault);
    repair_apply(r, COPY_NOW, "a test");
    repair_end(r);
    bool faulted = sim_disk_faulted(c->disk);
    sim_disk_fault_at(c->disk, 0, SIM_NONE);
    copy_stop(c, STOP_KILL);
    if (faulted) sim_disk_restart(c->disk);

    copy_start(c);
    assert_int_equal(ask_all(c, truth, 0, "a crash in the correction"), 0);
    assert_string_equal(copy_losses(c), "");
    free_listing(&older);
    copy_destroy(c);
    free(truth);
    return faulted;
}

/* Only the sums show that the first batch's offset is wrong. The last batch has the largest timestamp. */
static void a_crash_in_the_correction_of_a_base_offset_forgets_nothing(void **state) {
    struct listing older;
    struct copy *c = used_copy(true, &older);
    size_t size, last = 0;
    const uint8_t *bytes = sim_disk_bytes(c->disk, copy_path(8, ".log"), &size);
    for (size_t at = 0; at < size; at += (size_t)batch_peek(bytes + at, size - at)) last = at;
    free_listing(&older);
    copy_destroy(c);

    for (enum sim_fault fault = SIM_KILL; fault <= SIM_POWER_CUT; fault++) {
        for (int n = 1; crash_in_correction(0, false, n, fault); n++) continue;
        for (int n = 1; crash_in_correction(last, true, n, fault); n++) continue;
    }
}

/* The segment at 0 has a record at every tenth offset, up to 70. */
static struct copy *sparse_copy(void) {
    static const char value[VALUE_BYTES];
    struct copy *c = copy_create(SEGMENT);
    c->config.cleanup_compact = true;
    for (int i = 0; i <= SEGMENT; i++) {
        struct batch_options options = BATCH_OPTIONS_NONE;
        struct batch_builder builder;
        uint8_t *bytes;
        size_t len;
        options.base_offset = 10 * i;
        options.leader_epoch = 1;
        batch_builder_init(&builder, &options, 1 << 20);
        assert_int_equal(batch_builder_add(&builder, COPY_NOW + 10 * i, "k", 1, value, sizeof value), 0);
        assert_int_equal(batch_builder_finish(&builder, c->codec, &bytes, &len), 0);
        assert_int_equal(len, BATCH_BYTES);
        append_bytes(c, bytes, len);
        batch_builder_free(&builder);
    }
    return c;
}

/* The log knows of damage at offset 20. Nobody has read the batch at 60, and only the sums show that its
 * offset is wrong. */
static struct copy *sparse_copy_with_rot(bool damages_neighbour) {
    struct copy *c = sparse_copy();
    copy_stop(c, STOP_CLEAN);
    sim_disk_flip(c->disk, copy_path(0, ".log"), 2 * BATCH_BYTES + 100, 0);
    sim_disk_flip(c->disk, copy_path(0, ".log"), 6 * BATCH_BYTES + 7, 0);
    if (damages_neighbour) sim_disk_flip(c->disk, copy_path(0, ".log"), 5 * BATCH_BYTES + 100, 0);

    copy_start(c);
    log_lock(c->l);
    assert_int_equal(segment_verify_up_to(c->l, log_floor(c->l, 0), 20), 0);
    log_unlock(c->l);
    assert_true(log_needs_repair(c->l));
    return c;
}

static void a_repair_does_not_make_a_wrong_offset_pass_for_a_gap(void **state) {
    struct copy *whole = sparse_copy();
    for (int variant = 0; variant < 2; variant++) {
        struct copy *c = sparse_copy_with_rot(variant);
        copy_repair(c, whole);
        assert_string_equal(copy_read(c), "0-0 10-10 20-20 30-30 40-40 50-50 60-60 70-70 80-80");
        copy_destroy(c);
    }
    copy_destroy(whole);

    struct copy *alone = sparse_copy_with_rot(false);
    copy_repair(alone, NULL);
    assert_string_equal(copy_read(alone), "0-0 10-10 30-30 40-40 50-50 60-60 70-70 80-80");
    copy_destroy(alone);
}

/* ---- a missing segment ---- */

/* The segment's indexes are gone too. Rebuilding them saves the checksums, with the size of the stand-in. */
static void a_restart_forgets_no_missing_segment(void **state) {
    static const char *const suffixes[] = {".log", ".index", ".timeindex"};
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = copy_create(SEGMENT);
        copy_append(c, 3, 6 * SEGMENT + 2);
        copy_stop(c, STOP_CLEAN);
        for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
            sim_disk_remove(c->disk, copy_path(SEGMENT, suffixes[i]));
            sim_disk_remove(c->disk, copy_path(3 * SEGMENT, suffixes[i]));
        }
        copy_start(c);
        copy_stop(c, how);
        copy_start(c);

        int count;
        log_lock(c->l);
        const struct damaged_range *ranges = log_damaged_ranges(c->l, &count);
        assert_int_equal(count, 2);
        assert_true(ranges[0].from == SEGMENT && ranges[1].from == 3 * SEGMENT);
        log_unlock(c->l);
        copy_destroy(c);
    }
}

/* Chance decides what a power cut leaves of unsynced bytes, so logs of several lengths are tried. */
static void a_segment_is_missed_right_after_its_cleaning(void **state) {
    for (int steps = 3 * SEGMENT; steps < 4 * SEGMENT; steps++) {
        struct copy *c = copy_create(SEGMENT);
        c->config.cleanup_compact = true;
        c->config.min_cleanable_dirty_ratio = 0;
        for (int step = 0; step < steps; step++) append_step(c, step);
        assert_int_equal(log_flush(c->l, COPY_NOW), 0);
        assert_int_equal(logdir_checkpoint(c->d), 0);
        clean_once(c);

        sim_disk_cut(c->disk);
        logdir_abandon(c->d);
        sim_disk_restart(c->disk);
        sim_disk_remove(c->disk, copy_path(0, ".log"));
        copy_start(c);
        assert_true(log_needs_repair(c->l));
        copy_destroy(c);
    }
}

/* After a power cut, only the .log.deleted shows that retention has taken the segment. */
static void a_cleaning_does_not_delete_what_retention_leaves(void **state) {
    struct copy *c = copy_create(SEGMENT);
    c->config.cleanup_compact = c->config.cleanup_delete = true;
    c->config.min_cleanable_dirty_ratio = 0;
    for (int step = 0; step < 3 * SEGMENT; step++) append_step(c, step);
    clean_once(c);
    assert_false(copy_has_file(c, copy_path(0, ".index.deleted")));

    int64_t delay_ms = c->config.file_delete_delay_ms;
    c->config.retention_bytes = 0;
    assert_true(log_retain(c->l, COPY_NOW + delay_ms / 2) > 0);
    logdir_tick(c->d, COPY_NOW + delay_ms + 1000, 0);
    assert_true(copy_has_file(c, copy_path(0, ".log.deleted")));
    copy_destroy(c);
}

/* ---- files that somebody puts into the folder while the node runs ---- */

/* Its batches are intact, but it may bring back keys whose tombstones are gone. */
static void a_segment_from_before_its_cleaning_is_noticed(void **state) {
    struct copy *c = copy_create(SEGMENT);
    c->config.cleanup_compact = true;
    c->config.min_cleanable_dirty_ratio = 0;
    for (int step = 0; step < 3 * SEGMENT; step++) append_step(c, step);
    size_t size, cleaned_size;
    const uint8_t *bytes = sim_disk_bytes(c->disk, copy_path(0, ".log"), &size);
    uint8_t *uncleaned = memcpy(xmalloc(size), bytes, size);

    compact(c);
    sim_disk_bytes(c->disk, copy_path(0, ".log"), &cleaned_size);
    assert_true(cleaned_size < size);
    int64_t log_bytes = log_size(c->l);
    copy_overwrite(c, 0, uncleaned, size, 0);
    copy_let_time_pass(c);
    assert_int_equal(log_verify_slice(c->l, 0, (uint32_t)size), 0);
    assert_true(log_lacks_files(c->l));

    /* Without another replica, the log continues with all of that file. */
    log_lock(c->l);
    assert_int_equal(log_accept_loss(c->l, COPY_NOW), 0);
    log_unlock(c->l);
    assert_int_equal(log_size(c->l), log_bytes + (int64_t)(size - cleaned_size));
    copy_stop(c, STOP_CLEAN);
    copy_start(c);
    assert_int_equal(log_verify_slice(c->l, 0, (uint32_t)size), 0);
    assert_false(log_needs_repair(c->l));
    assert_memory_equal(sim_disk_bytes(c->disk, copy_path(0, ".log"), &cleaned_size), uncleaned, size);
    free(uncleaned);
    copy_destroy(c);
}

static void a_new_segment_inherits_nothing_from_files_of_its_name(void **state) {
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex"};
    uint8_t junk[4 * BATCH_BYTES];
    memset(junk, 1, sizeof junk);
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 1, SEGMENT);
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
        put_file(c, copy_path(SEGMENT, suffixes[i]), junk, sizeof junk);

    copy_append(c, 1, 2);
    size_t size;
    sim_disk_bytes(c->disk, copy_path(SEGMENT, ".log"), &size);
    assert_int_equal(size, 2 * BATCH_BYTES);
    assert_false(copy_has_file(c, copy_path(SEGMENT, ".txnindex")));

    copy_stop(c, STOP_KILL);
    copy_start(c);
    assert_string_equal(copy_read(c), "0-9");
    assert_false(log_needs_repair(c->l));
    copy_destroy(c);
}

/* ---- a folder that is replaced while the node runs ---- */

static bool is_of_log(const struct saved_file *file) { return !strncmp(file->path, "/d/t-0/", 7); }

static void empty_folder(struct copy *c) {
    struct listing files = list_files(c);
    vec_each (file, &files)
        if (is_of_log(file)) sim_disk_remove(c->disk, file->path);
    free_listing(&files);
}

/* The node makes the active segment again, so the next start finds the log's end where it expects it. */
static void an_emptied_folder_is_remembered_after_a_power_cut(void **state) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, 3 * SEGMENT + 2);
    copy_stop(c, STOP_CLEAN);
    copy_start(c);
    copy_append(c, 3, 1);
    empty_folder(c);
    log_lock(c->l);
    assert_int_equal(segment_replace_removed(c->l, log_active(c->l)), 0);
    log_unlock(c->l);

    sim_disk_cut(c->disk);
    logdir_abandon(c->d);
    sim_disk_restart(c->disk);
    copy_start(c);
    assert_true(log_lacks_files(c->l));
    copy_destroy(c);
}

/* A manifest that is written while the log is empty says nothing of how far it has to come. */
static void a_rebuilt_log_stays_complete_after_a_power_cut(void **state) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, 2);
    log_lock(c->l);
    loss_note(c->l, "a test says so");
    assert_int_equal(log_truncate_fully(c->l, 0, COPY_NOW), 0);
    log_unlock(c->l);
    assert_int_equal(logdir_checkpoint(c->d), 0);

    log_lock(c->l);
    assert_int_equal(log_rebuild(c->l, 1, COPY_NOW), 0);
    log_unlock(c->l);
    append_step(c, 0);
    int64_t end = log_end_offset(c->l);
    logdir_end_rebuilds(c->d, &c->l, 1, COPY_NOW);
    assert_false(log_lacks_files(c->l));

    sim_disk_cut(c->disk);
    logdir_abandon(c->d);
    sim_disk_restart(c->disk);
    copy_start(c);
    assert_false(log_lacks_files(c->l));
    assert_int_equal(log_end_offset(c->l), end);
    copy_destroy(c);
}

/* Returns a stopped log that has fetched 15 of 20 records again, in several segments. */
static struct copy *interrupt_rebuild(enum stop how) {
    struct copy *c = copy_create(5);
    copy_append(c, 3, 2);
    log_lock(c->l);
    loss_note(c->l, "a test says so");
    assert_int_equal(log_rebuild(c->l, 20, COPY_NOW), 0);
    log_unlock(c->l);
    for (int step = 0; step < 15; step++) append_step(c, step);
    copy_stop(c, how);
    return c;
}

/* The rebuild continues at the log's end, so nothing would fill the gap. */
static void a_power_cut_leaves_no_gap_in_a_rebuild(void **state) {
    struct copy *c = interrupt_rebuild(STOP_POWER_CUT);
    int64_t second = 1;
    while (fs_unlink(sim_disk_fs(c->disk), copy_path(second, ".log"))) assert_true(++second < 10);
    copy_start(c);
    assert_true(log_lacks_files(c->l) && !log_must_rebuild(c->l));
    assert_int_equal(log_end_offset(c->l), second);
    copy_destroy(c);
}

static void a_rebuild_without_its_checksums_starts_over(void **state) {
    struct copy *c = interrupt_rebuild(STOP_KILL);
    copy_put_text(c, copy_checksums_path(), "");
    copy_start(c);
    assert_true(log_must_rebuild(c->l));
    copy_destroy(c);
}

static void a_rebuild_leaves_no_file_of_an_older_folder(void **state) {
    struct listing older;
    struct copy *c = used_copy(true, &older);
    put_file(c, copy_path(1000, ".log"), (const uint8_t *)"older", 5);
    log_lock(c->l);
    loss_note(c->l, "a test says so");
    assert_int_equal(log_rebuild(c->l, STEPS, COPY_NOW), 0);
    log_unlock(c->l);

    struct fs_stat st;
    assert_int_equal(fs_stat(sim_disk_fs(c->disk), copy_path(1000, ".log"), &st), OE_NOTFOUND);
    free_listing(&older);
    copy_destroy(c);
}

/* ---- an epoch that is used twice, as after a restore ---- */

/* A power cut takes all batches of epoch 3, and leaves its tag, which is returned. */
static uint64_t lose_epoch(struct copy *c) {
    copy_append(c, 2, 1);
    copy_stop(c, STOP_CLEAN);
    copy_start(c);
    copy_append(c, 3, 2);
    uint64_t tag = log_find_epoch(c->l, 3).tag;
    assert_true(tag != NO_TAG);

    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 0, NULL, 0, BATCH_BYTES);
    return tag;
}

/* The epoch gets new batches. A power cut leaves them, but no unsynced entry of the checksums. */
static void refill_epoch(struct copy *c, int32_t epoch) {
    copy_append(c, epoch, 2);
    assert_int_equal(fs_sync_file(sim_disk_fs(c->disk), copy_path(0, ".log")), 0);

    sim_disk_fail_writeback(c->disk, copy_checksums_path());
    sim_disk_cut(c->disk);
    logdir_abandon(c->d);
    sim_disk_restart(c->disk);
    copy_start(c);
}

/* The first recovery is killed at each of its steps in turn. The last round lets it finish. */
static void the_tag_of_lost_batches_never_names_others(void **state) {
    bool was_killed = true;
    for (int step = 1; was_killed; step++) {
        struct copy *c = copy_create(SEGMENT);
        uint64_t lost_tag = lose_epoch(c);
        was_killed = copy_start_until_killed(c, step);
        copy_start(c);
        refill_epoch(c, 3);

        assert_int_equal(log_end_offset(c->l), 3);
        assert_true(log_find_epoch(c->l, 3).tag != lost_tag);
        copy_destroy(c);
    }
}

/* A compacted log may have gaps. Only a torn batch, or else the checksums, show that this one is a loss. */
static void an_interrupted_recovery_leaves_no_gap(void **state) {
    for (int is_torn = 0; is_torn < 2; is_torn++)
        for (int step = 1, was_killed = true; was_killed; step++) {
            struct copy *c = copy_create(5);
            c->config.cleanup_compact = true;
            copy_append(c, 1, 1);
            if (!is_torn) {
                copy_stop(c, STOP_CLEAN);
                copy_start(c);
            }
            copy_append(c, 1, 12);
            copy_stop(c, STOP_POWER_CUT);
            copy_overwrite(c, 5, NULL, 0, 2 * BATCH_BYTES + (is_torn ? 70 : 0));

            was_killed = copy_start_until_killed(c, step);
            copy_start(c);
            assert_int_equal(log_end_offset(c->l), 7);
            copy_destroy(c);
        }
}

static void the_tag_of_deleted_batches_never_names_others(void **state) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, 2);
    uint64_t deleted_tag = log_find_epoch(c->l, 3).tag;
    log_lock(c->l);
    assert_int_equal(log_delete_records(c->l, 2), 0);
    log_unlock(c->l);
    copy_stop(c, STOP_CLEAN);
    copy_start(c);
    refill_epoch(c, 3);

    assert_int_equal(log_end_offset(c->l), 4);
    assert_true(log_find_epoch(c->l, 3).tag != deleted_tag);
    copy_destroy(c);
}

static void a_log_that_has_lost_everything_gets_another_first_tag(void **state) {
    struct copy *c = copy_create(SEGMENT);
    assert_int_equal(logdir_checkpoint(c->d), 0); /* checksums count only with a manifest */
    copy_append(c, 3, 2);
    uint64_t lost_tag = c->l->open->epochs.first_tag;
    copy_stop(c, STOP_POWER_CUT);
    copy_overwrite(c, 0, NULL, 0, 0);
    copy_start(c);
    refill_epoch(c, 4);

    assert_int_equal(log_end_offset(c->l), 2);
    assert_true(c->l->open->epochs.first_tag != lost_tag);
    copy_destroy(c);
}

static void an_ordinary_new_epoch_waits_for_no_sync(void **state) {
    struct copy *c = copy_create(SEGMENT);
    copy_append(c, 3, 1);
    int64_t syncs = sim_disk_syncs(c->disk);
    copy_append(c, 4, 2);
    assert_int_equal(sim_disk_syncs(c->disk), syncs);
    copy_destroy(c);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_file_changes_the_answers_of_a_plain_log),
        cmocka_unit_test(no_file_changes_the_answers_of_a_compacted_log),
        cmocka_unit_test(no_index_changes_the_answers_when_the_checksums_are_lost),
        cmocka_unit_test(a_single_copy_corrects_a_base_offset_in_a_gap),
        cmocka_unit_test(a_crash_in_the_correction_of_a_base_offset_forgets_nothing),
        cmocka_unit_test(a_repair_does_not_make_a_wrong_offset_pass_for_a_gap),
        cmocka_unit_test(a_restart_forgets_no_missing_segment),
        cmocka_unit_test(a_cleaning_does_not_delete_what_retention_leaves),
        cmocka_unit_test(a_segment_is_missed_right_after_its_cleaning),
        cmocka_unit_test(a_segment_from_before_its_cleaning_is_noticed),
        cmocka_unit_test(a_new_segment_inherits_nothing_from_files_of_its_name),
        cmocka_unit_test(an_emptied_folder_is_remembered_after_a_power_cut),
        cmocka_unit_test(a_rebuilt_log_stays_complete_after_a_power_cut),
        cmocka_unit_test(a_power_cut_leaves_no_gap_in_a_rebuild),
        cmocka_unit_test(a_rebuild_without_its_checksums_starts_over),
        cmocka_unit_test(a_rebuild_leaves_no_file_of_an_older_folder),
        cmocka_unit_test(the_tag_of_lost_batches_never_names_others),
        cmocka_unit_test(an_interrupted_recovery_leaves_no_gap),
        cmocka_unit_test(the_tag_of_deleted_batches_never_names_others),
        cmocka_unit_test(a_log_that_has_lost_everything_gets_another_first_tag),
        cmocka_unit_test(an_ordinary_new_epoch_waits_for_no_sync)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
