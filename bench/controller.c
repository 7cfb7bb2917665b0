/* controller: what a cluster of a thousand brokers costs its controllers.
 *
 *   controller [-b brokers] [-p partitions] [-o observers] [-e] [-v]
 *
 * Three whole controllers run on the simulated machine; the brokers are stand-ins (crowd.h) in ten racks.
 * Topics have 1,000 partitions of three replicas. Each controller has one processor as fast as the real one:
 * what it computes takes that long in the simulation, too. The network has no limit, and the kernel's share
 * of sending and writing is not counted, only a copy of the bytes.
 *
 * -o: how many brokers fetch the metadata; default: all. Each gets every byte, which is too much for one
 * thread with both many brokers and many partitions. -e: computing takes no simulated time, so the run is the
 * same each time; for tests. -v prints the controllers' logs.
 *
 * Each step prints a line: its simulated seconds; the processor seconds of the active controller and of one
 * other; the records that were written; the answers to brokers, and the MB in them. Exit status 1 if there is
 * an election, if a step does not end, or if it needs more records than it should. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "api/create_topics.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/io/sim/sim_net.h"
#include "base/log.h"
#include "base/strbuf.h"
#include "bench/crowd.h"
#include "bench/figures.h"
#include "kafka/config/config.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/log/format.h"
#include "node/server/control/control.h"
#include "node/server/lifecycle/lifecycle.h"
#include "node/server/node.h"

enum {
    CONTROLLERS = 3,
    FIRST_ID = 100000,
    PORT = 9093,
    TOPIC_PARTITIONS = 1000,
    REPLICAS = 3,
    LOOK_MS = 100,
    IDLE_MS = 20000,
    STEP_MAX_MS = 600000,
    NO_OP_MS = 500,
};

struct voter_host {
    struct sim_host *host;
    struct node *node; /* NULL until it has started */
    int32_t id;
    char name[16];
};

/* Everything that is counted, at one moment. */
struct mark {
    int64_t ms, active_ns, all_ns, records;
    struct crowd_counts answers;
};

struct run {
    int brokers, partitions, observers;
    struct sim *sim;
    struct voter_host voters[CONTROLLERS], *active;
    int32_t epoch;
    struct crowd *crowd;
    struct mark begun; /* when the step did */
};

/* ---- the controllers ---- */

static void *run_controller(void *arg) {
    struct voter_host *v = arg;
    static const char *const dirs[] = {"/data"};
    struct random random;
    char *why = NULL;
    random_seed(&random, clock_entropy());
    struct format_options format = {.fs = fs_real(),
                                    .cluster_id = "b3R0bGEtc2ltdWxhdGlvbg",
                                    .node_id = v->id,
                                    .dirs = dirs,
                                    .dirs_n = 1,
                                    .metadata_dir = dirs[0],
                                    .controller_listener = "CONTROLLER",
                                    .now_ms = clock_wall_ms(),
                                    .random = &random};
    if (format_run(&format, &why)) fail("%s", why);

    char id[32], listener[64];
    snprintf(id, sizeof id, "node.id=%d", v->id);
    snprintf(listener, sizeof listener, "listeners=CONTROLLER://%s:%d", v->name, PORT);
    const char *settings[] = {
        id,
        listener,
        "process.roles=controller",
        "controller.listener.names=CONTROLLER",
        "controller.quorum.voters=100000@voter-0:9093,100001@voter-1:9093,100002@voter-2:9093",
        "log.dirs=/data",
        "min.insync.replicas=2",
        "auto.leader.rebalance.enable=false", /* its records would count for whichever step is under way */
    };

    struct strbuf error;
    strbuf_init(&error, 4096);
    struct config *config = config_load(NULL, settings, sizeof settings / sizeof *settings, NULL, &error);
    v->node = config ? node_start(config, &error) : NULL;
    if (!v->node) fail("%s", strbuf_str(&error));
    for (;;) clock_sleep_ms(STEP_MAX_MS); /* the process ends with this task */
}

static void await_election(struct run *r) {
    while (!r->active) {
        clock_sleep_ms(LOOK_MS);
        for (struct voter_host *v = r->voters; v < r->voters + CONTROLLERS; v++)
            if (v->node && v->node->control->active && v->node->image->metadata_version) r->active = v;
    }
    r->epoch = kraft_epoch(r->active->node->control->kraft);
}

static struct client_address active_address(const struct run *r) {
    struct client_address at = {.port = PORT};
    snprintf(at.host, sizeof at.host, "%s", r->active->name);
    return at;
}

static void create_topics(const struct run *r) {
    struct client_connection connection;
    struct client_address at = active_address(r);
    struct arena arena;
    arena_init(&arena, 1 << 20);
    client_connection_init(&connection, "controller", 1 << 20, NULL);
    if (client_connection_open(&connection, &at, clock_mono_ms() + STEP_MAX_MS)) fail("%s", connection.why);
    int16_t version = (int16_t)client_version(&connection, API_CREATE_TOPICS, -1);

    for (int left = r->partitions; left > 0; left -= TOPIC_PARTITIONS) {
        char name[24];
        snprintf(name, sizeof name, "topic-%d", left);
        struct create_topics_request_creatable_topic topic = {
            .name = kstr_of(name),
            .num_partitions = left < TOPIC_PARTITIONS ? left : TOPIC_PARTITIONS,
            .replication_factor = REPLICAS};
        struct create_topics_request request = {.topics = &topic, .topics_n = 1, .timeout_ms = STEP_MAX_MS};
        struct create_topics_response response;

        if (client_exchange(&connection, API_CREATE_TOPICS, version, &request, &response, &arena,
                            clock_mono_ms() + STEP_MAX_MS))
            fail("%s", connection.why);
        if (response.topics[0].error_code) fail("%s: %s", name, kerr_name(response.topics[0].error_code));
        arena_reset(&arena);
    }
    client_connection_close(&connection);
    arena_free(&arena);
}

/* ---- steps ---- */

static struct mark mark_now(const struct run *r) {
    struct mark m = {.ms = clock_mono_ms(),
                     .active_ns = sim_host_cpu_ns(r->active->host),
                     .records = r->active->node->image->offset,
                     .answers = crowd_counts(r->crowd)};
    for (int i = 0; i < CONTROLLERS; i++) m.all_ns += sim_host_cpu_ns(r->voters[i].host);
    return m;
}

/* Waits until the cluster has settled, and prints what that took. changes: how often the step may change each
 * partition, on average. */
static void end_step(struct run *r, const char *name, double changes) {
    const struct mark *from = &r->begun;
    do {
        clock_sleep_ms(LOOK_MS);
        if (kraft_epoch(r->active->node->control->kraft) != r->epoch) fail("%s: there was an election", name);
        if (clock_mono_ms() > from->ms + STEP_MAX_MS) fail("%s: it does not end", name);
    } while (!crowd_settle(r->crowd));

    struct mark to = mark_now(r);
    double active_s = (double)(to.active_ns - from->active_ns) / 1e9;
    double other_s = ((double)(to.all_ns - from->all_ns) / 1e9 - active_s) / (CONTROLLERS - 1);
    int64_t records = to.records - from->records;
    printf("%-22s %7.1f %8.3f %8.3f %9lld %10lld %8lld %14lld %9.1f\n", name,
           (double)(to.ms - from->ms) / 1e3, active_s, other_s, (long long)records,
           (long long)(to.answers.heartbeats - from->answers.heartbeats),
           (long long)(to.answers.fetches - from->answers.fetches),
           (long long)(to.answers.isr_changes - from->answers.isr_changes),
           (double)(to.answers.fetched_bytes - from->answers.fetched_bytes) / 1e6);
    fflush(stdout);

    /* Beside those of partitions: two for each broker, and the no-ops. */
    int64_t most =
        (int64_t)(changes * r->partitions) + 2 * (int64_t)r->brokers + (to.ms - from->ms) / NO_OP_MS + 10;
    if (records > most) fail("%s: more than %lld records", name, (long long)most);
    r->begun = to;
}

static void *conduct(void *arg) {
    struct run *r = arg;
    await_election(r);
    r->crowd = crowd_create(r->sim, &(struct crowd_options){.brokers = r->brokers,
                                                            .observers = r->observers,
                                                            .controller = r->active->node,
                                                            .address = active_address(r)});
    r->begun = mark_now(r);
    printf("%-22s %7s %8s %8s %9s %10s %8s %14s %9s\n", "", "seconds", "active", "other", "records",
           "heartbeats", "fetches", "AlterPartition", "MB");

    for (int i = 0; i < RACKS; i++) crowd_start_rack(r->crowd, i);
    end_step(r, "brokers join", 0);
    create_topics(r);
    end_step(r, "topics are created", 1.01);
    clock_sleep_ms(IDLE_MS);
    end_step(r, "nothing happens", 0);

    double in_a_rack = 1.2 * REPLICAS / RACKS; /* placement is even, but not exactly */
    crowd_cut_rack(r->crowd, 0);
    end_step(r, "a rack loses power", in_a_rack);
    crowd_start_rack(r->crowd, 0);
    end_step(r, "it is back in sync", in_a_rack);

    /* The first two losses are not gathered. */
    for (int i = 0; i < RACKS; i++) crowd_kill_rack(r->crowd, i);
    end_step(r, "all brokers are killed", 1.05 + 2.0 * REPLICAS / r->brokers);
    for (int i = 0; i < RACKS; i++) crowd_start_rack(r->crowd, i);
    end_step(r, "all are back in sync", REPLICAS);

    _exit(0); /* killed hosts cannot free their memory */
}

/* ---- the command ---- */

static void print_warning(enum log_level level, const char *area, const char *text) {
    if (level >= LOG_ERROR) fprintf(stderr, "%s: %s\n", area, text);
}

static void print_line(enum log_level level, const char *area, const char *text) {
    char who[64];
    fprintf(stderr, "%10.3f %-20s %s: %s\n", (double)sim_now_ns(sim_running) / 1e9, sim_who(who), area, text);
}

static int number(const char *text, int low, int high) {
    char *end;
    long n = strtol(text, &end, 10);
    if (end == text || *end || n < low || n > high)
        fail("'%s' is not a number from %d to %d", text, low, high);
    return (int)n;
}

int main(int argc, char **argv) {
    struct run r = {.brokers = 1000, .partitions = 10000, .observers = INT32_MAX};
    bool exact = false, verbose = false;
    for (int c; (c = getopt(argc, argv, "b:p:o:ev")) != -1;) switch (c) {
        case 'b': r.brokers = number(optarg, 2 * RACKS, 10000); break;
        case 'p': r.partitions = number(optarg, 1, 10000000); break;
        case 'o': r.observers = number(optarg, 0, INT32_MAX); break;
        case 'e': exact = true; break;
        case 'v': verbose = true; break;
        default: fail("usage: controller [-b brokers] [-p partitions] [-o observers] [-e] [-v]");
        }

    r.sim = sim_create(&(struct sim_settings){.seed = 1, .sync_ns = 1000000, .wall_start_ms = 1700000000000});
    sim_net_set(r.sim, &(struct sim_net_settings){.delay_ns = 200000});
    log_divert(verbose ? print_line : print_warning);
    for (int i = 0; i < CONTROLLERS; i++) {
        struct voter_host *v = &r.voters[i];
        snprintf(v->name, sizeof v->name, "voter-%d", i);
        v->id = FIRST_ID + i;
        v->host = sim_host_add(r.sim, v->name, sim_disk_create(sim_draw(r.sim)));
        if (!exact) sim_host_meter(v->host);
        sim_host_start(v->host, "main", run_controller, v);
    }

    sim_host_start(sim_host_add(r.sim, "conductor", NULL), "main", conduct, &r);
    sim_run(r.sim);
    fail("the simulation has stopped");
}
