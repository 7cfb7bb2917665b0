#include "sim/slowness.h"

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/ranking.h"
#include "sim/client.h"
#include "sim/trouble.h"

enum {
    POLL_MS = 100,
    START_MS = 5000,
    READY_MS = 120000,
    MEASURE_MS = 10000,
    RECOVERY_MS = 30000,
    FAILOVER_MS = 10000,
    RETURN_MS = 60000,
    PAUSE_MS = 30,
    BATCH_LIMIT = 4096,
    MS_NS = 1000 * 1000,
};

/* ---- the client ---- */

static int16_t write_once(struct sim_client *c, int32_t partition) {
    struct client_connection *k = sim_client_leader(c, partition);
    if (!k) return SIM_NO_ANSWER;

    struct batch_builder builder;
    struct batch_options options = BATCH_OPTIONS_NONE;
    uint8_t *batch;
    size_t size;
    batch_builder_init(&builder, &options, BATCH_LIMIT);
    int err = batch_builder_add(&builder, clock_wall_ms(), NULL, 0, "tick", 4);
    if (!err) err = batch_builder_finish(&builder, NULL, &batch, &size);
    ASSERT(!err);

    int64_t offset;
    int16_t code = sim_client_produce(c, k, partition, batch, size, &offset);
    batch_builder_free(&builder);
    return code;
}

/* A write counts with all its attempts. */
static void time_write(struct sim_client *c, int32_t partition) {
    struct stopwatch *watch = &c->cluster->stopwatch;
    int64_t began_ns = clock_mono_ns();

    for (int16_t code; !watch->is_over && (code = write_once(c, partition));) {
        bool is_refused = code == KERR_NOT_ENOUGH_REPLICAS || code == KERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
        if (is_refused && watch->is_ready && !watch->is_over)
            client_history_broken(&c->cluster->history, "P2: partition %d of " TIMED_TOPIC " answers %s",
                                  partition, kerr_name(code));
        sim_client_forget(c, partition);
        sim_client_pause(c, PAUSE_MS);
    }
    if (!watch->is_over) vec_push(&watch->took_us[partition], (clock_mono_ns() - began_ns) / 1000);
}

void sim_stopwatch(struct sim_client *c) {
    struct stopwatch *watch = &c->cluster->stopwatch;
    c->topic = TIMED_TOPIC;
    sim_client_create(c, TIMED_TOPIC, TIMED_PARTITIONS, (const char *const[]){"min.insync.replicas=2", NULL});

    for (; !watch->is_over; watch->is_ready = true)
        for (int32_t partition = 0; partition < TIMED_PARTITIONS; partition++) {
            time_write(c, partition);
            sim_client_pause(c, PAUSE_MS);
        }
}

/* ---- the conductor ---- */

static int by_value(const void *a, const void *b) {
    int64_t one = *(const int64_t *)a, other = *(const int64_t *)b;
    return (one > other) - (one < other);
}

/* The median of each partition in the next seconds; INT64_MAX if no write has ended. */
static void measure_medians(struct stopwatch *watch, int64_t medians_us[TIMED_PARTITIONS]) {
    for (int p = 0; p < TIMED_PARTITIONS; p++) watch->took_us[p].n = 0;
    clock_sleep_ms(MEASURE_MS);

    for (int p = 0; p < TIMED_PARTITIONS; p++) {
        int n = watch->took_us[p].n;
        if (n) qsort(watch->took_us[p].at, (size_t)n, sizeof(int64_t), by_value);
        medians_us[p] = n ? watch->took_us[p].at[n / 2] : INT64_MAX;
    }
}

/* Slow enough to matter, but not so slow that the short sessions of these clusters end. */
static struct sim_slowness draw_slowness(struct random *r) {
    uint64_t kind = random_below(r, 3);
    int64_t ms = 20 + (int64_t)random_below(r, 30);
    if (kind == 0) return (struct sim_slowness){.disk_ns = ms * MS_NS};
    if (kind == 1) return (struct sim_slowness){.link_ns = 2 * ms * MS_NS};
    return (struct sim_slowness){.pause_ns = 4 * ms * MS_NS};
}

static void set_slowness(struct cluster *c, const struct member *only, struct sim_slowness s) {
    LOG_INFO("sim", "%s: %lld ms more for the disk, %lld for the link, pauses of %lld",
             only ? only->name : "all nodes", (long long)(s.disk_ns / MS_NS), (long long)(s.link_ns / MS_NS),
             (long long)(s.pause_ns / MS_NS));
    for (struct member *m = c->members; m < c->members + c->members_n; m++)
        if (!only || m == only) sim_host_set_slowness(m->host, s);
}

static bool has_marks(struct cluster *c) {
    const struct image *image = cluster_image(c);
    return image && image_has_slow_marks(image);
}

static void check_nobody_is_avoided(struct cluster *c) {
    for (int ms = 0; ms < RECOVERY_MS; ms += POLL_MS) {
        clock_sleep_ms(POLL_MS);
        if (has_marks(c))
            client_history_broken(&c->history, "P4: a broker is avoided, although all are slow alike");
    }
}

static void check_latency_recovers(struct cluster *c, const struct member *slow, const int64_t *usual_us) {
    int64_t now_us[TIMED_PARTITIONS];
    clock_sleep_ms(RECOVERY_MS);
    measure_medians(&c->stopwatch, now_us);

    /* A partition may have another leader now, and nodes differ in their settings. */
    int64_t most_us = 0;
    for (int p = 0; p < TIMED_PARTITIONS; p++)
        if (usual_us[p] > most_us) most_us = usual_us[p];
    for (int p = 0; p < TIMED_PARTITIONS; p++)
        if (now_us[p] / 2 > most_us)
            client_history_broken(&c->history,
                                  "P1: with %s slow, a write to partition %d takes %lld us instead of %lld",
                                  slow->name, p, (long long)now_us[p], (long long)most_us);
}

/* The client checks P2 meanwhile. */
static void end_other_broker(struct trouble *t, const struct member *slow) {
    struct cluster *c = t->clusters;
    uint64_t after = 1 + random_below(&t->random, (uint64_t)c->brokers_n - 1);
    struct member *m = &c->members[((uint64_t)(slow - c->members) + after) % (uint64_t)c->brokers_n];
    bool kills = random_below(&t->random, 2);

    LOG_INFO("sim", "%s is %s", m->name, kills ? "killed" : "stopped");
    if (kills)
        sim_host_kill(m->host);
    else
        member_stop(m);
    clock_sleep_ms(FAILOVER_MS);
    member_start(m);
    clock_sleep_ms(FAILOVER_MS);
}

static void check_broker_returns(struct cluster *c, const struct member *slow) {
    for (int ms = 0; has_marks(c) || !cluster_in_sync(c); ms += POLL_MS) {
        if (ms > RETURN_MS)
            client_history_broken(&c->history, "P3: %s has recovered, but has not returned", slow->name);
        clock_sleep_ms(POLL_MS);
    }
}

static void start_cluster(struct trouble *t) {
    struct cluster *c = t->clusters;
    t->calm = true;
    trouble_until(t, clock_mono_ms() + START_MS);
    t->calm = false;

    for (int ms = 0; !c->stopwatch.is_ready || !cluster_in_sync(c); ms += POLL_MS) {
        if (ms > READY_MS)
            client_history_broken(&c->history, "H8: " TIMED_TOPIC " takes no writes without trouble");
        clock_sleep_ms(POLL_MS);
    }
}

void slowness_play(struct trouble *t, int seconds) {
    struct cluster *c = t->clusters;
    int64_t usual_us[TIMED_PARTITIONS];
    start_cluster(t);
    measure_medians(&c->stopwatch, usual_us);

    const struct member *slow =
        random_below(&t->random, 5) ? &c->members[random_below(&t->random, (uint64_t)c->brokers_n)] : NULL;
    set_slowness(c, slow, draw_slowness(&t->random));
    if (slow) {
        check_latency_recovers(c, slow, usual_us);
        if (random_below(&t->random, 2)) end_other_broker(t, slow);
    } else {
        check_nobody_is_avoided(c);
    }

    bool has_faults = random_below(&t->random, 2);
    c->stopwatch.is_over = has_faults;
    if (has_faults) trouble_until(t, clock_mono_ms() + (int64_t)seconds * 1000);
    set_slowness(c, slow, (struct sim_slowness){0});
    if (slow && !has_faults) check_broker_returns(c, slow);

    c->stopwatch.is_over = true;
    for (int p = 0; p < TIMED_PARTITIONS; p++) vec_free(&c->stopwatch.took_us[p]);
}
