#include "copies.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "appending.h"
#include "base/err.h"
#include "base/log.h"
#include "base/io/sim/sim_disk.h"
#include "kafka/record/batch.h"
#include "node/storage/repair/aside.h"
#include "node/storage/repair/damage_internal.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/repair.h"

enum { TEXT = 400, FETCH_BYTES = 4096 };

static void open_dir(struct copy *c) {
    struct logdir_options o = {
        .fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config, .now_ms = COPY_NOW};
    assert_int_equal(logdir_open(&o, &c->d), 0);
    logdir_set_broker_epoch(c->d, 1);
}

struct copy *copy_create(int batches_per_segment) {
    struct copy *c = calloc(1, sizeof *c);
    log_set_level(getenv("TRACE") ? LOG_INFO : LOG_FATAL);
    c->disk = sim_disk_create(1);
    sim_disk_set_time(c->disk, COPY_NOW);
    c->config = LOG_CONFIG_DEFAULT;
    c->config.segment_bytes = batches_per_segment * BATCH_BYTES;
    c->config.index_interval_bytes = 3 * BATCH_BYTES;
    c->codec = codec_create();

    open_dir(c);
    assert_int_equal(logdir_create_log(c->d, "t", 0, &(struct uuid){{1}}, &c->config, &c->l), 0);
    log_set_replicated(c->l, true);
    return c;
}

void copy_destroy(struct copy *c) {
    if (c->d) logdir_abandon(c->d);
    sim_disk_destroy(c->disk);
    codec_destroy(c->codec);
    free(c);
}

void copy_append(struct copy *c, int32_t epoch, int batches) {
    for (int i = 0; i < batches; i++)
        assert_int_equal(append_record(c->l, c->codec, epoch, COPY_NOW + log_end_offset(c->l), VALUE_BYTES),
                         0);
    log_set_high_watermark(c->l, log_end_offset(c->l));
}

void copy_append_batch(struct copy *c, const uint8_t *bytes, size_t len) {
    struct log_append_result result;
    struct log_append_args a = {.leader_epoch = 4, .origin = APPEND_REPLICATION, .now_ms = COPY_NOW};
    a.bytes = (uint8_t *)bytes;
    a.len = len;
    assert_int_equal(log_append_follower(c->l, &a, &result), 0);
    assert_int_equal(log_write_queue(c->l, COPY_NOW), 0);
    log_set_high_watermark(c->l, log_end_offset(c->l));
}

void copy_stop(struct copy *c, enum stop how) {
    if (how == STOP_POWER_CUT) {
        assert_int_equal(fs_sync_all(sim_disk_fs(c->disk), "/d"), 0);
        sim_disk_cut(c->disk);
    }
    if (how == STOP_CLEAN)
        assert_int_equal(logdir_close(c->d, COPY_NOW), 0);
    else
        logdir_abandon(c->d);
    if (how == STOP_POWER_CUT) sim_disk_restart(c->disk);
    c->d = NULL;
}

void copy_start(struct copy *c) {
    open_dir(c);
    c->l = logdir_find(c->d, "t-0");
    assert_non_null(c->l);
    log_set_replicated(c->l, true);

    log_lock(c->l);
    assert_int_equal(log_open(c->l, COPY_NOW), 0);
    log_set_high_watermark(c->l, log_end_offset(c->l));
    log_unlock(c->l);
}

bool copy_start_until_killed(struct copy *c, int n) {
    struct logdir_options o = {
        .fs = sim_disk_fs(c->disk), .path = "/d", .config = &c->config, .now_ms = COPY_NOW};
    struct logdir *d = NULL;
    sim_disk_fault_at(c->disk, n, SIM_KILL);
    struct log *l = logdir_open(&o, &d) ? NULL : logdir_find(d, "t-0");
    if (l) {
        log_lock(l);
        log_open(l, COPY_NOW);
        log_unlock(l);
    }

    bool killed = sim_disk_faulted(c->disk);
    sim_disk_fault_at(c->disk, 0, SIM_NONE);
    if (d) logdir_abandon(d);
    if (killed) sim_disk_restart(c->disk);
    return killed;
}

void copy_let_time_pass(struct copy *c) {
    log_lock(c->l);
    for (int i = 0; i < c->l->open->count; i++) segment_distrust(c->l, &c->l->open->segments[i]);
    log_unlock(c->l);
}

void copy_forget_checksums(struct copy *c) {
    sim_disk_set_content(c->disk, copy_checksums_path(), "", GIVEN_UP_BYTES);
}

void copy_forget_manifest(struct copy *c) {
    sim_disk_remove(c->disk, "/d/.ottla-manifest-0");
    sim_disk_remove(c->disk, "/d/.ottla-manifest-1");
}

/* ---- files ---- */

void copy_put_text(struct copy *c, const char *path, const char *text) {
    assert_int_equal(fs_write_atomic(sim_disk_fs(c->disk), path, text, strlen(text)), 0);
}

const char *copy_path(int64_t base, const char *suffix) {
    static char path[TEXT];
    snprintf(path, sizeof path, "/d/t-0/%020lld%s", (long long)base, suffix);
    return path;
}

const char *copy_checksums_path(void) {
    static char path[TEXT];
    char id[UUID_TEXT];
    snprintf(path, sizeof path, "/d/t-0/" CHECKSUMS_FILE "%s", uuid_format(&(struct uuid){{1}}, id));
    return path;
}

bool copy_has_file(struct copy *c, const char *path) {
    struct fs_stat st;
    return !fs_stat(sim_disk_fs(c->disk), path, &st);
}

void copy_overwrite(struct copy *c, int64_t base, const void *bytes, size_t n, int64_t position) {
    struct file *f;
    assert_int_equal(fs_open(sim_disk_fs(c->disk), copy_path(base, ".log"), FS_WRITE, &f), 0);
    assert_int_equal(bytes ? file_pwrite(f, bytes, n, position) : file_truncate(f, position), 0);
    assert_int_equal(file_datasync(f), 0);
    file_unref(f);
}

struct counting {
    struct copy *c;
    const char *prefix;
    int files;
    int64_t bytes;
};

static void count_file(void *to, const char *name, bool is_dir) {
    struct counting *n = to;
    char path[TEXT];
    size_t size = 0;
    if (strncmp(name, n->prefix, strlen(n->prefix)) != 0) return;

    snprintf(path, sizeof path, "/d/%s", name);
    sim_disk_bytes(n->c->disk, path, &size);
    n->files++;
    n->bytes += (int64_t)size;
}

int copy_count_files(struct copy *c, const char *prefix, int64_t *bytes) {
    struct counting n = {.c = c, .prefix = prefix};
    assert_int_equal(fs_list(sim_disk_fs(c->disk), "/d", count_file, &n), 0);
    *bytes = n.bytes;
    return n.files;
}

/* ---- reading ---- */

/* What a fetch gets: how many bytes, or OE_CORRUPT. */
static int fetch(struct copy *c, int64_t offset, uint8_t bytes[FETCH_BYTES]) {
    struct log_slice s;
    for (int tries = 0;; tries++) {
        log_lock(c->l);
        int err = log_read_verified(c->l, offset, FETCH_BYTES, log_end_offset(c->l), true, NULL, &s);
        log_unlock(c->l);
        assert_true(tries < 4);
        if (!err) break;
        if (err == OE_CORRUPT) return log_verify_suspect(c->l) ? -1 : err;
        assert_int_equal(err, OE_UNVERIFIED);
        assert_int_equal(log_verify_slice(c->l, s.offset, FETCH_BYTES), 0);
    }

    assert_non_null(s.file);
    assert_int_equal(file_pread(s.file, bytes, s.len, s.position), s.len);
    file_unref(s.file);
    return (int)s.len;
}

struct offsets {
    char text[TEXT];
    size_t run_at;    /* where the last run begins in the text */
    int64_t from, to; /* that run */
};

static void add_offset(struct offsets *o, int64_t offset, bool refused) {
    if (refused || offset != o->to) {
        o->run_at = strlen(o->text);
        o->from = offset;
    }
    o->to = refused ? -1 : offset + 1;
    snprintf(o->text + o->run_at, TEXT - o->run_at, refused ? " !%lld" : " %lld-%lld", (long long)o->from,
             (long long)offset);
}

const char *copy_read(struct copy *c) {
    static struct offsets o;
    uint8_t bytes[FETCH_BYTES];
    o = (struct offsets){.to = -1};

    for (int64_t offset = log_start_offset(c->l); offset < log_end_offset(c->l);) {
        int n = fetch(c, offset, bytes);
        if (n == OE_CORRUPT) add_offset(&o, offset++, true);
        for (int64_t at = 0, size;
             n - at >= BATCH_HEADER && (size = batch_peek(bytes + at, (size_t)(n - at))) <= n - at;
             at += size) {
            const uint8_t *b = bytes + at;
            assert_int_equal(batch_check(b, (size_t)size), 0);
            if (c->config.cleanup_compact && batch_base_offset(b) > offset) offset = batch_base_offset(b);
            assert_int_equal(batch_base_offset(b), offset);
            if (batch_count(b)) assert_int_equal(batch_max_timestamp(b), COPY_NOW + offset);
            if (batch_count(b)) add_offset(&o, offset, false);
            offset = batch_last_offset(b) + 1;
        }
    }
    return o.text + (o.text[0] == ' ');
}

/* ---- repairing ---- */

static bool take_from(struct repair *r, struct copy *from) {
    uint8_t bytes[FETCH_BYTES];
    int n = from ? fetch(from, repair_next(r), bytes) : 0;
    if (n <= 0) return false;

    struct repair_copy copy = {bytes, (size_t)n, from->knows_no_commit ? 0 : INT64_MAX, from->in_sync};
    return repair_offer(r, &copy) == REPAIR_USEFUL;
}

static enum txn_report ask_coordinator(void *copy, int64_t producer_id, int16_t epoch) {
    return producer_id == 7 ? ((const struct copy *)copy)->coordinator_says : TXN_IN_DOUBT;
}

void copy_repair(struct copy *c, struct copy *from) {
    const struct txn_inquiry coordinator = {ask_coordinator, c};
    assert_int_equal(log_verify_suspect(c->l), 0);

    /* As on a node, a range may wait for a later one. */
    int n = 0;
    for (struct repair *r; (r = repair_begin(c->l, n)); repair_end(r)) {
        while (!repair_is_full(r))
            if (!take_from(r, from))
                repair_give_up(r, from ? repair_next(r) + 1 : repair_to(r), false, &coordinator);
        int err = repair_apply(r, COPY_NOW, "a test");
        if (err) assert_int_equal(err, OE_AGAIN);
        n = err ? n + 1 : 0;
    }
    assert_int_equal(log_complete(c->l, COPY_NOW), 0);
    assert_false(log_needs_repair(c->l));
}

static void add_loss(void *to, const struct lost_records *lost) {
    char *text = to;
    size_t n = strlen(text);
    snprintf(text + n, TEXT - n, "%s%lld-%lld", n ? " " : "", (long long)lost->from, (long long)lost->to - 1);
}

const char *copy_losses(struct copy *c) {
    static char text[TEXT];
    text[0] = 0;
    logdir_each_loss(c->d, add_loss, text);
    return text;
}
