/* One scenario with everything that storage does to a disk. It runs repeatedly, with a fault at the first,
 * second, … operation. Then the directory is opened again, sometimes with faults during recovery, and must
 * have what was promised:
 *
 *   kill, failures   all that log_write_queue returned success for
 *   power cut        all that log_flush returned success for, or that the journal has made durable (the runs
 *                    with even seeds have one); also when only the disk drops out
 *   in any case      a prefix of what was appended, whole batches, offsets without gaps; indexes, epochs,
 *                    producers and aborted transactions that agree with it; and appending goes on
 *   the broker       after a kill it has lost nothing, and may say so; after all else it may not
 *
 * An append that finds the disk full is undone, and the scenario continues.
 *
 * Without a fault of the disk, a file descriptor is missing when the first, second, … file is to be opened:
 * a client's request may be refused, and everything goes on.
 *
 * test_crash kill|cut|unplug|eio|nospc|short|descriptors [first seed] [seeds] [only operation] */
#include <string.h>

#include "../unit/node/storage/deleting.h"
#include "base/err.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/random.h"
#include "crash_model.h"
#include "kafka/record/control.h"
#include "node/storage/journal/journal.h"
#include "node/storage/log_internal.h"
#include "../unit/node/storage/ticking.h"

enum { LOGS = 2, STEPS = 130, PRODUCERS_USED = 3, EPOCH = 7 };

struct producer_use {
    int32_t next;
    int16_t epoch;
    bool in_txn;
};
struct world {
    struct sim_disk *disk;
    struct logdir *d;
    struct log_config config;
    struct random random;
    struct arena arena;
    struct codec *codec;
    struct model models[LOGS], olds[LOGS];
    bool cutting[LOGS]; /* a truncation is not flushed yet, so the records in `olds` may come back */
    struct producer_use producers[LOGS][PRODUCERS_USED];
    int32_t epochs[LOGS];
    uint8_t made[LOGS]; /* how often its topic was made again */
    int64_t now;
    int64_t journal_bytes;
    bool registered;
};

static int64_t journaled; /* acknowledgements, in all runs */
static int64_t undone;    /* appends that found no room, likewise */
static const char *const topics[LOGS] = {"a", "b"};
static uint64_t below(struct world *w, uint64_t n) { return random_below(&w->random, n); }

static int open_world(struct world *w) {
    struct logdir_options o = {.fs = sim_disk_fs(w->disk),
                               .path = "/data",
                               .config = &w->config,
                               .now_ms = w->now,
                               .journal_bytes = w->journal_bytes};
    w->d = NULL;
    return logdir_open(&o, &w->d);
}

/* Opens the directory and registers the broker, always with the same epoch. */
static int open_registered(struct world *w) {
    int err = open_world(w);
    if (!err) logdir_set_broker_epoch(w->d, EPOCH);
    w->registered |= !err && !sim_disk_faulted(w->disk);
    return err;
}

static struct log *the_log(struct world *w, int i) {
    char name[8];
    snprintf(name, sizeof name, "%s-0", topics[i]);
    struct log *l = logdir_find(w->d, name);
    struct uuid id = {{(uint8_t)i, 9, w->made[i]}};
    if (!l && logdir_create_log(w->d, topics[i], 0, &id, &w->config, &l)) return NULL;
    log_set_topic_id(l, &id);
    return l;
}

/* ---- steps: each returns 0 or the error that the fault caused ---- */

static int append_batch(struct world *w, int i, struct log *l, const uint8_t *bytes, size_t n,
                        enum append_origin from) {
    struct model *m = &w->models[i];
    if (below(w, 30) == 0) w->epochs[i]++;
    struct log_append_args a = {.bytes = arena_memdup(&w->arena, bytes, n),
                                .len = n,
                                .leader_epoch = w->epochs[i],
                                .origin = from,
                                .now_ms = w->now,
                                .arena = &w->arena,
                                .codec = w->codec};
    struct log_append_result r;
    int64_t end = model_end(m);
    int err = log_append(l, &a, &r);
    CHECK(err != OE_INVALID);
    if (err) return err;
    CHECK(!r.duplicate && r.first_offset == end);
    model_add(m, a.bytes, n);
    CHECK(r.last_offset + 1 == model_end(m));
    return 0;
}

static int append_data(struct world *w, int i, struct log *l) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    char value[700];
    uint8_t *bytes;
    size_t n;
    int count = 1 + (int)below(w, 4), k = (int)below(w, PRODUCERS_USED + 1);
    if (k < PRODUCERS_USED) {
        struct producer_use *p = &w->producers[i][k];
        o.producer_id = k;
        o.producer_epoch = p->epoch;
        o.base_sequence = p->next;
        o.transactional = k > 0;
        p->next += count;
        p->in_txn |= o.transactional;
    }
    memset(value, 'a' + (int)below(w, 26), sizeof value);
    batch_builder_init(&b, &o, 1 << 20);
    for (int x = 0; x < count; x++)
        CHECK(
            !batch_builder_add(&b, w->now - (int64_t)below(w, 50), "key", 3, value, below(w, sizeof value)));
    CHECK(!batch_builder_finish(&b, w->codec, &bytes, &n));
    int err = append_batch(w, i, l, bytes, n, APPEND_CLIENT);
    batch_builder_free(&b);
    return err;
}

static int append_marker(struct world *w, int i, struct log *l) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    uint8_t bytes[128];
    int k = 1 + (int)below(w, PRODUCERS_USED - 1);
    struct producer_use *p = &w->producers[i][k];
    if (!p->in_txn) return 0;
    o.producer_id = k;
    o.producer_epoch = p->epoch;
    o.transactional = true;
    size_t n = marker_batch_write(bytes, &o, below(w, 2), 1, w->now);
    p->in_txn = false;
    if (below(w, 3) == 0) p->epoch++, p->next = 0;
    return append_batch(w, i, l, bytes, n, APPEND_COORDINATOR);
}

static int write_log(struct world *w, int i, struct log *l) {
    struct model *m = &w->models[i];
    int err = log_write_queue(l, w->now);
    if (err) return err;
    CHECK(log_end_offset(l) == model_end(m));
    m->written = model_end(m);
    log_set_high_watermark(l, m->written);
    return 0;
}

static int flush(struct world *w, int i, struct log *l) {
    struct model *m = &w->models[i];
    int64_t target = m->written;
    int err = log_flush(l, w->now);
    if (err) return err;
    CHECK(l->recovery_point >= target);
    m->flushed = target;
    if (w->cutting[i]) model_free(&w->olds[i]);
    w->cutting[i] = false;
    return 0;
}

/* What a replica does before it acknowledges. The journal's sync serves the other log, too. */
static int acknowledge(struct world *w, int i, struct log *l) {
    if (!log_is_journaled(l)) return flush(w, i, l);

    int err = logdir_sync_journal(w->d);
    if (err) return err;
    CHECK(log_flushed_offset(l) == w->models[i].written);
    for (int k = 0; k < LOGS; k++) {
        int64_t flushed = log_flushed_offset(the_log(w, k));
        if (!w->cutting[k] && flushed > w->models[k].flushed) w->models[k].flushed = flushed;
    }
    journaled++;
    return 0;
}

/* Finds the producers' next sequence numbers in the log. */
static void learn_producers(struct world *w, int i, struct log *l) {
    struct log_producer *p;
    int n;
    memset(w->producers[i], 0, sizeof w->producers[i]);
    CHECK(log_producers(l, &w->arena, &p, &n) == 0);
    for (int x = 0; x < n; x++)
        w->producers[i][p[x].producer_id] =
            (struct producer_use){p[x].last_sequence + 1, p[x].epoch, p[x].txn_first_offset >= 0};
}

static int truncate_log(struct world *w, int i, struct log *l) {
    struct model *m = &w->models[i];
    if (m->count < 4 || w->cutting[i]) return 0;
    int64_t to = m->batches[m->count - 1 - (int)below(w, 3)].base;
    if (to <= m->start) return 0;
    model_copy(&w->olds[i], m);
    w->cutting[i] = true;
    model_cut(m, to);
    log_lock(l);
    int err = log_truncate_to(l, to, w->now);
    if (!err) CHECK(log_end_offset(l) == to);
    if (!err) learn_producers(w, i, l);
    log_unlock(l);
    if (err || (err = flush(w, i, l))) return err;
    return logdir_checkpoint(w->d);
}

/* The topic is deleted, and another one gets its name at once. */
static int make_again(struct world *w, int i, struct log *l) {
    model_free(&w->models[i]);
    model_free(&w->olds[i]);
    w->cutting[i] = false;
    memset(w->producers[i], 0, sizeof w->producers[i]);
    w->made[i]++;
    log_give_up(l);
    the_log(w, i);
    return logdir_delete_log(l, w->now);
}

static int locked_step(struct world *w, int i, struct log *l, uint64_t what) {
    struct model *m = &w->models[i];
    log_lock(l);
    log_admit_readers(l); /* as appends and retention do in a node */
    int err = below(w, 4) ? 0 : log_assign_epoch(l, ++w->epochs[i]); /* perhaps without a record */
    if (err) {
        log_unlock(l);
        return err;
    }
    if (what < 50) {
        this_thread.own = w; /* like a client's request, which does not wait for descriptors */
        for (int n = 1 + (int)below(w, 5); n && !err; n--)
            err = below(w, 4) ? append_data(w, i, l) : append_marker(w, i, l);
        if (!err || err == OE_DESCRIPTORS) {
            int written = write_log(w, i, l);
            CHECK(written != OE_DESCRIPTORS);
            if (!err) err = written;
        }
        this_thread.own = NULL;
    } else if (what < 54) {
        err = log_roll(l, w->now);
    } else if (what < 60) {
        err = log_retention(l, w->now);
        if (err > 0) err = 0;
    } else if (what < 64) {
        int64_t to = m->start + (int64_t)below(w, (uint64_t)(m->written - m->start) / 3 + 1);
        err = log_delete_records(l, to);
    } else if (what < 68) {
        err = log_close_idle(l, w->now);
        if (err == OE_AGAIN) err = 0; /* an epoch is all that it has */
    }
    if (log_start_offset(l) > m->start) m->start = log_start_offset(l);
    log_unlock(l);
    return err;
}

static int step(struct world *w) {
    int i = (int)below(w, LOGS);
    uint64_t what = below(w, 100);
    struct log *l = the_log(w, i);
    if (!l) return OE_OFFLINE;
    w->now += 1 + (int64_t)below(w, 40);
    sim_disk_set_time(w->disk, w->now);
    arena_reset(&w->arena);
    if (what < 68) {
        int err = locked_step(w, i, l, what);
        return err || !w->journal_bytes || below(w, 3) == 0 ? err : acknowledge(w, i, l);
    }
    if (what < 76 && w->journal_bytes) return logdir_trim_journal(w->d, w->now);
    if (what < 82) return flush(w, i, l);
    if (what < 90) return logdir_checkpoint(w->d);
    if (what < 94) return truncate_log(w, i, l);
    if (what < 96) return make_again(w, i, l);
    if (what < 98) {
        logdir_tick(w->d, w->now, w->now - 60);
        return logdir_is_offline(w->d) ? OE_OFFLINE : 0;
    }
    int err = logdir_close(w->d, w->now);
    w->d = NULL;
    if (!err)
        for (int k = 0; k < LOGS; k++) w->models[k].flushed = w->models[k].written;
    if (!err) err = open_registered(w);
    if (!err) CHECK(logdir_was_clean(w->d));
    return err;
}

static int run(struct world *w, int steps) {
    int err = w->d ? 0 : open_registered(w);
    for (int s = 0; s < steps && !err; s++) err = step(w);
    return err;
}

/* ---- what is left ---- */

/* Runs that use few logs or none, and are killed or stopped. */
static void rest(struct world *w) {
    for (int runs = (int)below(w, 4); runs; runs--) {
        int64_t epoch = logdir_clean_epoch(w->d);
        if (below(w, 3) == 0) CHECK(logdir_checkpoint(w->d) == 0);
        if (below(w, 3) == 0) {
            struct log *l = the_log(w, (int)below(w, LOGS));
            log_lock(l);
            CHECK(log_open(l, w->now) == 0);
            if (below(w, 2)) log_close_idle(l, w->now);
            log_unlock(l);
        }
        if (below(w, 2))
            logdir_abandon(w->d);
        else
            CHECK(logdir_close(w->d, w->now) == 0);
        w->d = NULL;
        CHECK(open_world(w) == 0);
        CHECK(logdir_clean_epoch(w->d) == epoch);
    }
}

/* Returns true if nothing can be lost: the directory was clean, and since then its process was only
 * killed. */
static bool reopen(struct world *w, enum sim_fault fault) {
    bool whole = false;
    if (w->d) logdir_abandon(w->d);
    w->d = NULL;
    sim_disk_restart(w->disk);
    /* Up to two faults during recovery. */
    for (int again = (int)below(w, 3); again; again--) {
        sim_disk_fault_at(w->disk, 1 + (int64_t)below(w, 12), fault);
        int err = open_world(w);
        if (!err && logdir_was_clean(w->d)) whole = true;
        for (int i = 0; i < LOGS && !err; i++) {
            struct log *l = the_log(w, i);
            if (!l) break;
            log_lock(l);
            err = log_open(l, w->now);
            log_unlock(l);
        }
        /* An error that the directory survives has cost nothing. */
        if (fault >= SIM_POWER_CUT ? sim_disk_faulted(w->disk) : w->d && logdir_is_offline(w->d))
            whole = false;
        if (w->d) logdir_abandon(w->d);
        w->d = NULL;
        sim_disk_restart(w->disk);
    }
    CHECK(open_world(w) == 0);
    whole |= logdir_was_clean(w->d);
    rest(w);
    return whole;
}

static void verify(struct world *w, bool cut) {
    for (int i = 0; i < LOGS; i++) {
        struct model *m = &w->models[i];
        struct log *l = the_log(w, i);
        CHECK(l);
        arena_reset(&w->arena);
        const struct model *which =
            model_verify(m, w->cutting[i] ? &w->olds[i] : NULL, l, cut ? m->flushed : m->written);
        if (which != m) {
            model_free(m);
            *m = w->olds[i];
            w->olds[i] = (struct model){0};
        } else if (w->cutting[i]) {
            model_free(&w->olds[i]);
        }
        w->cutting[i] = false;
        log_lock(l);
        model_cut(m, log_end_offset(l));
        if (model_end(m) < log_end_offset(l)) {
            CHECK(log_start_offset(l) == log_end_offset(l));
            m->floor = log_end_offset(l);
        }
        m->written = log_end_offset(l);
        if (m->start > m->epochs_from) m->epochs_from = m->start;
        m->start = log_start_offset(l);
        if (cut && m->flushed > m->written) m->flushed = m->written;
        log_set_high_watermark(l, m->written);
        learn_producers(w, i, l);
        log_unlock(l);
        /* Once the log start has passed all batches of a producer, it counts as new. */
    }
}

static void start_world(struct world *w, uint64_t seed) {
    *w = (struct world){
        .disk = sim_disk_create(seed), .codec = codec_create(), .config = LOG_CONFIG_DEFAULT, .now = 1000000};
    random_seed(&w->random, seed);
    arena_init(&w->arena, 64 << 20);
    w->config.segment_bytes = 9000;
    w->config.index_interval_bytes = 900;
    w->config.retention_bytes = 40000;
    w->config.file_delete_delay_ms = 100;
    w->config.timestamp_before_max_ms = INT64_MAX;
    w->config.producer_id_expiration_ms = INT64_MAX;
    if (seed % 2) return;

    /* Larger segments: the first write to each is not journaled. A small journal is sometimes full. */
    w->config.flush_messages = 1;
    w->config.segment_bytes = 24000;
    w->journal_bytes = seed % 4 ? 1 << 20 : 48 << 10;
}

static void end_world(struct world *w) {
    if (w->d) logdir_abandon(w->d);
    for (int i = 0; i < LOGS; i++) {
        model_free(&w->models[i]);
        model_free(&w->olds[i]);
    }
    arena_free(&w->arena);
    codec_destroy(w->codec);
    sim_disk_destroy(w->disk);
}

/* An append has found no room, and was undone: the logs are as if its batches had never come. */
static int continue_with_room(struct world *w) {
    CHECK(logdir_look(w->d) == 0 && !logdir_is_full(w->d));
    for (int i = 0; i < LOGS; i++) {
        struct model *m = &w->models[i];
        struct log *l = the_log(w, i);
        log_lock(l);
        CHECK(log_open(l, w->now) == 0 && log_end_offset(l) >= m->written);
        model_cut(m, log_end_offset(l));
        m->written = log_set_high_watermark(l, log_end_offset(l));
        learn_producers(w, i, l);
        log_unlock(l);
    }
    verify(w, false);
    undone++;

    for (int s = 0; s < 12; s++) CHECK(step(w) == 0);
    return 0;
}

/* Returns false if the scenario ended before the n-th operation. */
static bool once(uint64_t seed, int64_t n, enum sim_fault fault) {
    struct world w;
    snprintf(crash_context, sizeof crash_context, "seed %llu operation %lld", (unsigned long long)seed,
             (long long)n);
    start_world(&w, seed);
    sim_disk_fault_at(w.disk, n, fault);
    int err = run(&w, STEPS);
    bool met = sim_disk_faulted(w.disk);
    CHECK(met || !err);
    if (err == OE_NOSPC && w.d && logdir_is_full(w.d) && !logdir_is_offline(w.d))
        err = continue_with_room(&w);
    if (err && fault < SIM_KILL && w.d) CHECK(logdir_is_offline(w.d));
    bool cut = fault >= SIM_POWER_CUT;
    if (!met) sim_disk_cut(w.disk), cut = true;
    bool begun = w.registered, failed = fault < SIM_KILL && w.d && logdir_is_offline(w.d);
    bool whole = reopen(&w, fault);
    if (begun && fault == SIM_KILL && met) CHECK(logdir_clean_epoch(w.d) == EPOCH);
    if (cut || failed) CHECK(logdir_clean_epoch(w.d) == -1 || whole);
    verify(&w, cut);
    /* The log can still be used, and stopped cleanly. */
    CHECK(run(&w, 12) == 0);
    CHECK(logdir_close(w.d, w.now) == 0);
    w.d = NULL;
    for (int i = 0; i < LOGS; i++) w.models[i].flushed = w.models[i].written;
    sim_disk_cut(w.disk);
    sim_disk_restart(w.disk);
    CHECK(open_world(&w) == 0);
    CHECK(logdir_was_clean(w.d));
    verify(&w, true);
    end_world(&w);
    return met;
}

/* The same, but the n-th file that is opened finds no descriptor. */
static bool once_refused(uint64_t seed, int64_t n) {
    struct world w;
    snprintf(crash_context, sizeof crash_context, "seed %llu file %lld", (unsigned long long)seed,
             (long long)n);
    start_world(&w, seed);
    CHECK(open_world(&w) == 0);
    sim_disk_refuse_at(w.disk, n);
    for (int s = 0; s < STEPS; s++) {
        int err = step(&w);
        CHECK(!err || (err == OE_DESCRIPTORS && sim_disk_faulted(w.disk)));
        for (int i = 0; err && i < LOGS; i++) learn_producers(&w, i, the_log(&w, i));
    }
    bool met = sim_disk_faulted(w.disk);
    verify(&w, false);
    reopen(&w, SIM_NONE);
    verify(&w, false);
    end_world(&w);
    return met;
}

int main(int argc, char **argv) {
    static const struct {
        const char *name;
        enum sim_fault fault;
        int seeds;
    } kinds[] = {{"kill", SIM_KILL, 4}, {"cut", SIM_POWER_CUT, 6}, {"unplug", SIM_UNPLUG, 2},
                 {"eio", SIM_EIO, 2},   {"nospc", SIM_NOSPC, 2},   {"short", SIM_SHORT_WRITE, 2}};
    log_set_level(LOG_FATAL);
    if (argc > 1 && !strcmp(argv[1], "descriptors")) {
        int64_t n = 1;
        while (once_refused(argc > 2 ? strtoull(argv[2], NULL, 10) : 1, n)) n++;
        printf("descriptors: %lld were missing, nothing else was\n", (long long)n - 1);
        return n > 100 ? 0 : 1;
    }
    for (size_t k = 0; argc > 1 && k < sizeof kinds / sizeof *kinds; k++) {
        if (strcmp(argv[1], kinds[k].name)) continue;
        uint64_t first = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
        uint64_t seeds = argc > 3 ? strtoull(argv[3], NULL, 10) : (uint64_t)kinds[k].seeds;
        int64_t runs = 0;
        if (argc > 4) { /* only one operation, with log output */
            log_set_level(LOG_INFO);
            once(first, strtoll(argv[4], NULL, 10), kinds[k].fault);
            return 0;
        }
        for (uint64_t seed = first; seed < first + seeds; seed++)
            for (int64_t n = 1; once(seed, n, kinds[k].fault); n++) runs++;
        printf("%s: %lld faults, all recovered; %lld acknowledgements by the journal\n", kinds[k].name,
               (long long)runs, (long long)journaled);
        return runs > 0 && (journaled || seeds < 2) && (undone || kinds[k].fault != SIM_NOSPC) ? 0 : 1;
    }
    fprintf(stderr, "usage: test_crash kill|cut|unplug|eio|nospc|short|descriptors [first seed] [seeds] "
                    "[only operation]\n");
    return 2;
}
