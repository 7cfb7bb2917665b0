/* A start misses the folders and segments that somebody else has removed, and none that the node, or another
 * program in its place, has deleted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "copies.h"
#include "deleting.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/manifest.h"
#include "node/storage/repair/damage.h"
#include "node/storage/repair/loss.h"
#include "ticking.h"

static const struct uuid topic = {{1}};

/* Its segments begin at 0, 5, 10, 15 and 20. */
static struct copy *checkpointed(bool compacted) {
    struct copy *c = copy_create(5);
    c->config.cleanup_compact = compacted;
    copy_append(c, 1, 22);
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    assert_int_equal(logdir_checkpoint(c->d), 0);
    return c;
}

/* The two first segments expire, and their files are deleted. */
static void expire(struct copy *c) {
    c->config.retention_bytes = 12 * BATCH_BYTES;
    log_retain(c->l, COPY_NOW);
    logdir_tick(c->d, COPY_NOW + 2 * c->config.file_delete_delay_ms, 0);
}

static void a_removed_segment_is_missed(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++)
        for (int compacted = 0; compacted < 2; compacted++) {
            struct copy *c = checkpointed(compacted);
            expire(c);
            copy_stop(c, how);
            sim_disk_remove(c->disk, copy_path(compacted ? 15 : 10, ".log"));

            copy_start(c);
            copy_repair(c, NULL);
            assert_string_equal(copy_losses(c), compacted ? "15-19" : "10-14");
            assert_int_equal(log_start_offset(c->l), 10);

            copy_stop(c, STOP_CLEAN); /* only once */
            copy_start(c);
            assert_false(log_needs_repair(c->l));
            copy_destroy(c);
        }
}

/* A power cut may take the last batches of one segment, and leave the next segment whole. */
static void a_compacted_log_takes_no_loss_for_a_usual_gap(void **state) {
    for (int loses = 0; loses < 2; loses++) {
        struct copy *c = checkpointed(true);
        copy_append(c, 1, 10);
        copy_stop(c, STOP_POWER_CUT);
        if (loses) copy_overwrite(c, 25, NULL, 0, 2 * BATCH_BYTES);

        copy_start(c);
        assert_false(log_needs_repair(c->l));
        assert_int_equal(log_end_offset(c->l), loses ? 27 : 32);
        copy_destroy(c);
    }
}

static void a_compacted_log_ends_at_an_unflushed_segment_that_is_gone(void **state) {
    struct copy *c = checkpointed(true);
    copy_append(c, 1, 15);
    copy_stop(c, STOP_POWER_CUT);
    sim_disk_remove(c->disk, copy_path(25, ".log"));

    for (int starts = 0; starts < 2; starts++) {
        if (starts) copy_stop(c, STOP_POWER_CUT);
        copy_start(c);
        assert_false(log_needs_repair(c->l));
        assert_int_equal(log_end_offset(c->l), 25);
    }

    copy_append(c, 1, 7);
    assert_string_equal(copy_read(c), "0-31");
    copy_destroy(c);
}

/* The truncation leaves a .log.deleted for each segment, and the new segments get the same names. */
static void a_deleted_file_does_not_excuse_a_later_segment_of_its_name(void **state) {
    struct copy *c = checkpointed(true);
    log_lock(c->l);
    assert_int_equal(log_truncate_fully(c->l, 0, COPY_NOW), 0);
    log_unlock(c->l);
    copy_append(c, 1, 22);
    assert_int_equal(log_flush(c->l, COPY_NOW), 0);
    assert_int_equal(logdir_checkpoint(c->d), 0);
    copy_stop(c, STOP_POWER_CUT);
    sim_disk_remove(c->disk, copy_path(10, ".log"));

    copy_start(c);
    assert_true(log_needs_repair(c->l));
    copy_repair(c, NULL);
    assert_string_equal(copy_losses(c), "10-14");
    copy_destroy(c);
}

static void a_log_that_is_not_opened_stays_listed(void **state) {
    struct copy *c = checkpointed(false);
    struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
    struct log *other;
    copy_stop(c, STOP_CLEAN);

    assert_int_equal(logdir_open(&o, &c->d), 0);
    assert_int_equal(logdir_create_log(c->d, "u", 0, NULL, &c->config, &other), 0);
    copy_append(&(struct copy){.l = other, .codec = c->codec}, 1, 1);
    copy_stop(c, STOP_CLEAN);

    sim_disk_remove(c->disk, copy_path(0, ".log"));
    copy_start(c);
    assert_string_equal(copy_read(c), "!0 !1 !2 !3 !4 5-21");
    copy_destroy(c);
}

/* The other broker stops cleanly, is killed at once, or is killed after a checkpoint. */
static void what_another_broker_has_deleted_is_not_missed(void **state) {
    for (int its_end = 0; its_end < 3; its_end++) {
        struct copy *c = checkpointed(false);
        copy_stop(c, its_end < 2 ? STOP_CLEAN : STOP_KILL);
        sim_disk_remove(c->disk, copy_path(0, ".log"));
        if (its_end == 0) copy_put_text(c, "/d/.kafka_cleanshutdown", "{\"version\":0,\"brokerEpoch\":5}");
        if (its_end == 1) sim_disk_remove(c->disk, "/d/.kafka_cleanshutdown");
        if (its_end == 2) {
            sim_disk_set_time(c->disk, COPY_NOW + 1);
            copy_put_text(c, "/d/recovery-point-offset-checkpoint", "0\n1\nt 0 20\n");
            copy_put_text(c, "/d/log-start-offset-checkpoint", "0\n0\n");
        }

        copy_start(c);
        assert_false(log_needs_repair(c->l));
        assert_string_equal(copy_read(c), "5-21");
        assert_int_equal(logdir_clean_epoch(c->d), its_end ? -1 : 5);
        copy_destroy(c);
    }
}

/* ---- folders ---- */

static struct log *open_and_revive(struct copy *c, const struct uuid *id) {
    struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
    assert_int_equal(logdir_open(&o, &c->d), 0);
    assert_null(logdir_find(c->d, "t-0"));
    c->l = logdir_revive_log(c->d, "t-0", id);
    logdir_forget_missing(c->d);
    return c->l;
}

static void a_removed_folder_stays_missed_until_its_loss_is_accepted(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = checkpointed(false);
        copy_stop(c, how);
        sim_disk_remove(c->disk, "/d/t-0");

        for (enum stop again = STOP_CLEAN; again <= STOP_POWER_CUT; again++) {
            assert_non_null(open_and_revive(c, &topic));
            assert_true(log_lacks_files(c->l));
            assert_int_equal(logdir_checkpoint(c->d), 0);
            copy_stop(c, again);
        }

        open_and_revive(c, &topic);
        log_lock(c->l);
        assert_int_equal(log_accept_loss(c->l, COPY_NOW), 0);
        log_unlock(c->l);
        copy_append(c, 2, 1);
        copy_stop(c, STOP_KILL);
        copy_start(c);
        assert_false(log_needs_repair(c->l));
        assert_string_equal(copy_read(c), "22-22");
        copy_destroy(c);
    }
}

/* A stopped copy whose folder is gone, and whose manifest has noted that. */
static struct copy *without_folder(void) {
    struct copy *c = checkpointed(false);
    copy_stop(c, STOP_CLEAN);
    sim_disk_remove(c->disk, "/d/t-0");
    assert_non_null(open_and_revive(c, &topic));
    assert_int_equal(logdir_checkpoint(c->d), 0);
    return c;
}

static void cut_power(struct copy *c) {
    sim_disk_fault_at(c->disk, 0, SIM_NONE);
    sim_disk_cut(c->disk);
    logdir_abandon(c->d);
    sim_disk_restart(c->disk);
}

/* Only the manifest knows of the loss, so this node's own checkpoints must never pass for another's. */
static void a_power_cut_in_a_checkpoint_forgets_no_loss(void **state) {
    for (int n = 1, faulted = true; faulted; n++) {
        struct copy *c = without_folder();
        struct log *other;
        assert_int_equal(logdir_create_log(c->d, "u", 0, NULL, &c->config, &other), 0);
        copy_append(&(struct copy){.l = other, .codec = c->codec}, 1, 1);

        sim_disk_set_time(c->disk, COPY_NOW + 1);
        sim_disk_fault_at(c->disk, n, SIM_POWER_CUT);
        logdir_checkpoint(c->d);
        faulted = sim_disk_faulted(c->disk);
        cut_power(c);
        assert_non_null(open_and_revive(c, &topic));
        copy_destroy(c);
    }
}

static void a_new_topic_inherits_no_loss(void **state) {
    struct copy *c = without_folder();
    assert_int_equal(logdir_delete_log(c->l, COPY_NOW), 0);
    assert_int_equal(logdir_create_log(c->d, "t", 0, &(struct uuid){{2}}, &c->config, &c->l), 0);
    copy_append(c, 1, 3);
    copy_stop(c, STOP_POWER_CUT);

    copy_start(c);
    assert_false(log_needs_repair(c->l));
    assert_string_equal(copy_read(c), "0-2");
    copy_destroy(c);
}

static void a_folder_that_is_put_back_counts_if_it_has_all(void **state) {
    for (int shortened = 0; shortened < 2; shortened++) {
        struct copy *c = checkpointed(false);
        copy_stop(c, STOP_CLEAN);
        assert_int_equal(fs_rename(sim_disk_fs(c->disk), "/d/t-0", "/elsewhere"), 0);
        assert_non_null(open_and_revive(c, &topic));
        copy_stop(c, STOP_CLEAN);

        assert_int_equal(fs_rename(sim_disk_fs(c->disk), "/elsewhere", "/d/t-0"), 0);
        if (shortened) sim_disk_remove(c->disk, copy_path(20, ".log"));
        copy_start(c);
        assert_int_equal(log_lacks_files(c->l), shortened);
        assert_string_equal(copy_read(c), shortened ? "0-19 !20 !21" : "0-21");
        copy_destroy(c);
    }
}

/* The log would go on behind its records, and retention would delete them. */
static void a_folder_that_is_put_back_too_late_is_not_given_up(void **state) {
    struct copy *c = checkpointed(false);
    copy_stop(c, STOP_CLEAN);
    assert_int_equal(fs_rename(sim_disk_fs(c->disk), "/d/t-0", "/elsewhere"), 0);
    assert_non_null(open_and_revive(c, &topic));
    assert_int_equal(fs_rename(sim_disk_fs(c->disk), "/elsewhere", "/d/t-0"), 0);

    log_lock(c->l);
    assert_int_equal(log_accept_loss(c->l, COPY_NOW), OE_EXISTS);
    log_unlock(c->l);
    copy_stop(c, STOP_CLEAN);
    copy_start(c);
    assert_false(log_lacks_files(c->l));
    assert_string_equal(copy_read(c), "0-21");
    copy_destroy(c);
}

static void a_folder_that_is_emptied_is_rebuilt(void **state) {
    for (enum stop how = STOP_CLEAN; how <= STOP_POWER_CUT; how++) {
        struct copy *c = checkpointed(false);
        copy_stop(c, how);
        sim_disk_remove(c->disk, "/d/t-0");
        assert_int_equal(fs_mkdir(sim_disk_fs(c->disk), "/d/t-0"), 0);

        struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
        assert_int_equal(logdir_open(&o, &c->d), 0);
        c->l = logdir_find(c->d, "t-0");
        log_set_topic_id(c->l, &topic);
        log_set_replicated(c->l, true);
        assert_int_equal(log_open(c->l, COPY_NOW), 0);
        assert_true(log_must_rebuild(c->l));
        assert_int_equal(log_reached_offset(c->l), 22);
        copy_destroy(c);
    }
}

static void a_folder_that_only_the_write_marks_know_is_missed(void **state) {
    struct copy *c = copy_create(5);
    copy_append(c, 1, 3);
    copy_stop(c, STOP_KILL);
    sim_disk_remove(c->disk, "/d/t-0");
    assert_non_null(open_and_revive(c, &topic));
    assert_int_equal(log_reached_offset(c->l), 3);
    copy_destroy(c);
}

static void the_folder_of_a_deleted_topic_is_not_missed(void **state) {
    struct copy *c = checkpointed(false);
    assert_int_equal(logdir_delete_log(c->l, COPY_NOW), 0);
    copy_stop(c, STOP_KILL);
    assert_null(open_and_revive(c, &(struct uuid){{2}}));
    copy_destroy(c);
}

static void a_damaged_topic_id_puts_nothing_aside(void **state) {
    struct copy *c = checkpointed(false);
    struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
    size_t size;
    copy_stop(c, STOP_CLEAN);
    copy_put_text(c, "/d/t-0/partition.metadata", "version: 0\ntopic_id: QQAAAAAAAAAAAAAAAAAAAA");
    copy_forget_manifest(c);

    assert_int_equal(logdir_open(&o, &c->d), 0);
    c->l = logdir_find(c->d, "t-0");
    assert_true(log_is_of_topic(c->l, &topic));
    assert_false(log_is_of_topic(c->l, &(struct uuid){{0x41}}));
    assert_int_equal(log_open(c->l, COPY_NOW), 0);
    assert_string_equal(copy_read(c), "0-21");
    assert_memory_equal(sim_disk_bytes(c->disk, "/d/t-0/partition.metadata", &size) + 21, "AQAA", 4);
    copy_destroy(c);
}

static void deleted_records_stay_deleted(void **state) {
    for (int flushes = 0; flushes < 2; flushes++) {
        struct copy *c = checkpointed(false);
        if (flushes) c->config.flush_messages = 1;
        assert_int_equal(log_delete_records(c->l, 7), 0);
        if (flushes) sim_disk_cut(c->disk);
        logdir_abandon(c->d);
        if (flushes) sim_disk_restart(c->disk);

        struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
        assert_int_equal(logdir_open(&o, &c->d), 0);
        c->l = logdir_find(c->d, "t-0");
        assert_false(log_knows_end(c->l)); /* or a client would be told the manifest's start */
        assert_int_equal(log_open(c->l, COPY_NOW), 0);
        assert_string_equal(copy_read(c), "7-21");
        copy_destroy(c);
    }
}

/* The manifest is still that of the clean stop, and only the checksums have the new start. */
static void one_damaged_file_does_not_hide_who_has_started(void **state) {
    static const char *const signs[] = {"/d/.ottla-started", "/d/.ottla-started-copy"};
    for (int i = 0; i < 2; i++) {
        struct copy *c = checkpointed(false);
        copy_stop(c, STOP_CLEAN);
        c->config.flush_messages = 1;
        copy_start(c);
        assert_int_equal(log_delete_records(c->l, 7), 0);
        cut_power(c);

        sim_disk_remove(c->disk, signs[i]);
        copy_start(c);
        assert_string_equal(copy_read(c), "7-21");
        copy_destroy(c);
    }
}

/* ---- directories of the versions before the manifest (earlier_files.c) ---- */

/* Returns the time of the recovery points, by which the files of those versions name them. */
static int64_t stop_as_earlier_version(struct copy *c, bool cleanly) {
    copy_stop(c, cleanly ? STOP_CLEAN : STOP_POWER_CUT);
    copy_forget_manifest(c);
    if (cleanly) copy_put_text(c, "/d/.kafka_cleanshutdown", "{\"version\":0,\"brokerEpoch\":5}");
    return checkpoint_mtime(sim_disk_fs(c->disk), "/d", RECOVERY_POINTS);
}

static void list_first_segment(struct copy *c, int64_t time_ms) {
    uint8_t list[] = "crc.time.ms.t-0 0\n";
    size_t size = sizeof list - 1;
    put_i64(list + 4, time_ms);
    put_u32(list, crc32c(0, list + 4, size - 4));
    sim_disk_set_content(c->disk, "/d/.ottla-segments", list, size);
}

static void an_earlier_list_of_segments_shows_a_removal(void **state) {
    enum fate { STAYS, REMOVED, EXPIRED };
    static const struct {
        enum fate fate;
        bool stops_cleanly, list_is_outdated, is_missed;
    } rows[] = {
        {STAYS, .stops_cleanly = true},
        {REMOVED, .stops_cleanly = true, .is_missed = true},
        {REMOVED, .is_missed = true},
        {REMOVED, .stops_cleanly = true, .list_is_outdated = true}, /* Apache Kafka has run since */
        {EXPIRED},                                                  /* after the list was written */
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct copy *c = checkpointed(false);
        list_first_segment(c, stop_as_earlier_version(c, rows[i].stops_cleanly) - rows[i].list_is_outdated);
        if (rows[i].fate != STAYS) sim_disk_remove(c->disk, copy_path(0, ".log"));
        if (rows[i].fate == EXPIRED) copy_put_text(c, copy_path(0, ".log.deleted"), "");

        copy_start(c);
        assert_int_equal(log_lacks_files(c->l), rows[i].is_missed);
        assert_int_equal(logdir_clean_epoch(c->d), rows[i].stops_cleanly && !rows[i].is_missed ? 5 : -1);
        assert_string_equal(copy_read(c), rows[i].fate == STAYS ? "0-21" : "5-21");

        /* The manifest takes the list's place, and keeps what it has shown. */
        copy_stop(c, STOP_CLEAN);
        assert_false(copy_has_file(c, "/d/.ottla-segments"));
        copy_start(c);
        assert_int_equal(log_lacks_files(c->l), rows[i].is_missed);
        copy_destroy(c);
    }
}

static void an_earlier_sum_shows_a_damaged_log_start(void **state) {
    for (int is_damaged = 0; is_damaged < 2; is_damaged++) {
        struct copy *c = checkpointed(false);
        uint8_t sum[16];
        assert_int_equal(log_delete_records(c->l, 3), 0);
        put_i64(sum, stop_as_earlier_version(c, true));
        put_u32(sum + 8, checkpoint_crc(sim_disk_fs(c->disk), "/d", LOG_STARTS));
        put_u32(sum + 12, crc32c(0, sum, 12));
        sim_disk_set_content(c->disk, "/d/.ottla-log-starts", sum, sizeof sum);
        if (is_damaged) sim_disk_flip(c->disk, "/d/" LOG_STARTS, strlen("0\n1\nt 0 "), 2); /* 7 */

        copy_start(c);
        assert_string_equal(copy_read(c), is_damaged ? "0-21" : "3-21");
        copy_destroy(c);
    }
}

/* After a power cut, a start beyond the end deletes all segments. But the first versions left the entry of a
 * deleted topic in the checkpoints until they next wrote them. */
static void an_earlier_checkpoint_of_a_deleted_topic_deletes_nothing(void **state) {
    for (int is_successor = 0; is_successor < 2; is_successor++) {
        struct copy *c = checkpointed(false);
        stop_as_earlier_version(c, false);
        copy_put_text(c, "/d/.ottla-boot", "boot 1\n");
        sim_disk_set_time(c->disk, is_successor ? COPY_NOW - 1 : COPY_NOW + 1);
        copy_put_text(c, "/d/" LOG_STARTS, "0\n1\nt 0 90\n");

        copy_start(c);
        assert_string_equal(copy_read(c), is_successor ? "0-21" : "");
        assert_int_equal(log_end_offset(c->l), is_successor ? 22 : 90);
        copy_destroy(c);
    }
}

/* ---- its two copies ---- */

/* Several sectors, so that a write can be torn. */
static int write_generation(struct fs *fs, struct manifest_header header) {
    struct strbuf content;
    struct manifest_entry entry = {.end = ++header.generation, .name = "t-0"};
    header.lineage = 1;
    manifest_begin(&content);
    for (int i = 0; i < 200; i++) manifest_add(&content, &entry);

    int err = manifest_write(fs, "/d", &header, &content);
    strbuf_free(&content);
    return err;
}

static void the_last_whole_copy_is_overwritten_last(void **state) {
    for (int damaged = 0; damaged < 2; damaged++)
        for (int n = 1, err = -1; err; n++) {
            struct sim_disk *disk = sim_disk_create((uint64_t)n);
            struct fs *fs = sim_disk_fs(disk);
            struct manifest manifest;
            assert_int_equal(fs_mkdir(fs, "/d"), 0);
            assert_int_equal(write_generation(fs, (struct manifest_header){.generation = 0}), 0);
            assert_int_equal(fs_sync_all(fs, "/d"), 0);
            sim_disk_flip(disk, damaged ? "/d/.ottla-manifest-1" : "/d/.ottla-manifest-0", 100, 0);

            assert_int_equal(manifest_read(fs, "/d", &manifest), 0);
            sim_disk_fault_at(disk, n, SIM_KILL);
            err = write_generation(fs, manifest.header);
            manifest_free(&manifest);
            if (err) sim_disk_restart(disk);

            assert_int_equal(manifest_read(fs, "/d", &manifest), 0);
            assert_in_range(manifest.header.generation, 1, 2);
            manifest_free(&manifest);
            sim_disk_destroy(disk);
        }
}

/* Reads the manifest as a start does, and writes the next generation. The n-th operation meets the fault. */
static int write_next_generation(struct sim_disk *disk, int n, enum sim_fault fault) {
    struct manifest manifest;
    assert_int_equal(manifest_read(sim_disk_fs(disk), "/d", &manifest), 0);
    sim_disk_fault_at(disk, n, fault);
    int err = write_generation(sim_disk_fs(disk), manifest.header);
    sim_disk_fault_at(disk, 0, SIM_NONE);
    manifest_free(&manifest);
    return err;
}

static int64_t read_generation(struct sim_disk *disk) {
    struct manifest manifest;
    assert_int_equal(manifest_read(sim_disk_fs(disk), "/d", &manifest), 0);
    int64_t generation = manifest.header.generation;
    manifest_free(&manifest);
    return generation;
}

/* A copy whose sync has failed is whole only in the page cache, so it must not count as the whole one. */
static void a_copy_that_the_disk_lacks_does_not_count(void **state) {
    for (int seed = 0; seed < 200; seed++) {
        struct sim_disk *disk = sim_disk_create((uint64_t)seed);
        sim_disk_forget(disk);
        assert_int_equal(fs_mkdir(sim_disk_fs(disk), "/d"), 0);
        assert_int_equal(write_generation(sim_disk_fs(disk), (struct manifest_header){.generation = 0}), 0);
        assert_int_equal(fs_sync_all(sim_disk_fs(disk), "/d"), 0);

        write_next_generation(disk, 1 + seed % 4, SIM_EIO);
        int64_t believed = read_generation(disk);
        write_next_generation(disk, 1 + seed / 4 % 4, SIM_POWER_CUT);
        sim_disk_cut(disk);
        sim_disk_restart(disk);

        assert_in_range(read_generation(disk), believed, believed + 1);
        sim_disk_destroy(disk);
    }
}

/* ---- deletions of its own ---- */

static void start_over(struct copy *c) {
    log_truncate_fully(c->l, 30, COPY_NOW);
    logdir_tick(c->d, COPY_NOW + 2 * c->config.file_delete_delay_ms, 0);
}

/* Opening a log deletes its .deleted files. */
static void expire_and_reopen(struct copy *c) {
    c->config.retention_bytes = 12 * BATCH_BYTES;
    log_retain(c->l, COPY_NOW);
    log_close_idle(c->l, COPY_NOW);
    log_open(c->l, COPY_NOW);
}

static void make_anew(struct copy *c) {
    if (logdir_delete_log(c->l, COPY_NOW) || logdir_create_log(c->d, "t", 0, NULL, &c->config, &c->l)) return;
    log_truncate_fully(c->l, 30, COPY_NOW);
}

/* The power is cut at each point of the step, and once more after the recovery. */
static void no_deletion_of_its_own_is_missed(void **state) {
    void (*const steps[])(struct copy *) = {expire, start_over, expire_and_reopen, make_anew};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        for (int n = 1, faulted = true; faulted; n++) {
            struct copy *c = checkpointed(false);
            struct logdir_options o = {.fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config};
            sim_disk_fault_at(c->disk, n, SIM_POWER_CUT);
            steps[i](c);
            faulted = sim_disk_faulted(c->disk);
            sim_disk_fault_at(c->disk, 0, SIM_NONE);

            for (int cut = 0; cut < 2; cut++) {
                if (cut || !faulted) sim_disk_cut(c->disk);
                logdir_abandon(c->d);
                sim_disk_restart(c->disk);
                assert_int_equal(logdir_open(&o, &c->d), 0);
                if (!(c->l = logdir_find(c->d, "t-0"))) continue;

                assert_int_equal(log_open(c->l, COPY_NOW), 0);
                assert_false(log_needs_repair(c->l));
                assert_int_equal(fs_sync_all(sim_disk_fs(c->disk), "/d"), 0);
            }
            copy_destroy(c);
        }
}

/* A log that began later would look complete, and its replica would never fetch the records before it. */
static void a_log_that_is_being_emptied_keeps_its_start(void **state) {
    for (int cut = 0; cut < 2; cut++)
        for (int n = 1, faulted = true; faulted; n++) {
            struct copy *c = copy_create(5);
            copy_append(c, 1, 22);
            copy_stop(c, STOP_CLEAN);
            copy_start(c);

            sim_disk_fault_at(c->disk, n, cut ? SIM_POWER_CUT : SIM_KILL);
            log_truncate_fully(c->l, 0, COPY_NOW);
            faulted = sim_disk_faulted(c->disk);
            sim_disk_fault_at(c->disk, 0, SIM_NONE);
            logdir_abandon(c->d);
            if (faulted) sim_disk_restart(c->disk);

            /* After a kill, recovery trusts a gap in a compacted log. */
            for (int64_t base = 5; !cut && base < 22; base += 5)
                if (copy_has_file(c, copy_path(base, ".log")))
                    assert_true(copy_has_file(c, copy_path(base - 5, ".log")));

            copy_start(c);
            assert_int_equal(log_start_offset(c->l), 0);
            copy_destroy(c);
        }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_removed_segment_is_missed),
        cmocka_unit_test(a_compacted_log_takes_no_loss_for_a_usual_gap),
        cmocka_unit_test(a_compacted_log_ends_at_an_unflushed_segment_that_is_gone),
        cmocka_unit_test(a_deleted_file_does_not_excuse_a_later_segment_of_its_name),
        cmocka_unit_test(a_log_that_is_not_opened_stays_listed),
        cmocka_unit_test(what_another_broker_has_deleted_is_not_missed),
        cmocka_unit_test(a_removed_folder_stays_missed_until_its_loss_is_accepted),
        cmocka_unit_test(a_power_cut_in_a_checkpoint_forgets_no_loss),
        cmocka_unit_test(a_new_topic_inherits_no_loss),
        cmocka_unit_test(the_last_whole_copy_is_overwritten_last),
        cmocka_unit_test(a_copy_that_the_disk_lacks_does_not_count),
        cmocka_unit_test(a_folder_that_is_put_back_counts_if_it_has_all),
        cmocka_unit_test(a_folder_that_is_put_back_too_late_is_not_given_up),
        cmocka_unit_test(a_folder_that_is_emptied_is_rebuilt),
        cmocka_unit_test(a_folder_that_only_the_write_marks_know_is_missed),
        cmocka_unit_test(the_folder_of_a_deleted_topic_is_not_missed),
        cmocka_unit_test(a_damaged_topic_id_puts_nothing_aside),
        cmocka_unit_test(deleted_records_stay_deleted),
        cmocka_unit_test(one_damaged_file_does_not_hide_who_has_started),
        cmocka_unit_test(an_earlier_list_of_segments_shows_a_removal),
        cmocka_unit_test(an_earlier_sum_shows_a_damaged_log_start),
        cmocka_unit_test(an_earlier_checkpoint_of_a_deleted_topic_deletes_nothing),
        cmocka_unit_test(a_log_that_is_being_emptied_keeps_its_start),
        cmocka_unit_test(no_deletion_of_its_own_is_missed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
