#include "sim/run.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "base/mem.h"
#include "sim/client.h"
#include "sim/episodes.h"
#include "sim/script.h"
#include "sim/store.h"
#include "sim/trouble.h"

enum {
    CLIENTS_MAX = 20,
    PRODUCERS = 4,
    GROUP_MEMBERS = SHARERS,
    FINISH_MS = 300000,
    RECORDS_PER_FINISH = 30000,   /* a single member of a share group reads so many in that time */
    ACCEPTANCES_PER_FINISH = 200, /* or accepts so often, if it gets a record at a time */
    POLL_MS = 100,
    ROUNDS_APART = 30,
    SETTLE_MS = 3000,
    OUTAGE_MS = 8000, /* longer than a node repeats a request to the store */
    WALL_START_S = 1700000000,
    WIDE_READER_EVERY = 5,
    SECURED_EVERY = 64
};

struct run {
    const struct sim_run_options *options;
    struct sim *sim;
    struct cluster clusters[SIM_CLUSTERS_MAX];
    int clusters_n;
    struct sim_client *clients;
    int clients_n;
    struct trouble trouble;
    struct linked linked;
    bool over; /* finished */
};

/* ---- lines of the nodes ---- */

static void count_line(enum log_level level, const char *area, const char *text) {
    sim_saw(sim_running, text, strlen(text));
}

static void print_line(enum log_level level, const char *area, const char *text) {
    char who[64];
    count_line(level, area, text);
    fprintf(stderr, "%11.6f %-24s %s %s: %s\n", (double)sim_now_ns(sim_running) / 1e9, sim_who(who),
            log_level_name(level), area, text);
}

/* ---- the plan ---- */

static void start_client(struct run *r, struct cluster *c, const char *kind, int number,
                         void (*run)(struct sim_client *c)) {
    sim_client_start(&r->clients[r->clients_n++], c, kind, number, run);
}

/* Starts one of the three kinds of groups. A single node gets a consumer group. */
static void start_group(struct run *r, struct cluster *c) {
    static const struct {
        const char *kind;
        void (*run)(struct sim_client *c);
    } kinds[] = {{"consumer", sim_consumer}, {"classic", sim_classic}, {"sharer", sim_sharer}};
    size_t kind = c->members_n > 1 ? sim_draw(r->sim) % 3 : 0;
    for (int i = 0; i < GROUP_MEMBERS; i++) start_client(r, c, kinds[kind].kind, i, kinds[kind].run);

    c->sharing.is_queue = kinds[kind].run == sim_sharer && !c->linked && r->options->seed % 2;
    if (c->sharing.is_queue) start_client(r, c, "letters", 0, sim_letter_reader);
}

static void start_clients(struct run *r, struct cluster *c) {
    if (c->is_restored) {
        start_client(r, c, "restorer", 0, sim_restorer);
        return;
    }
    if (c->linked && c != c->linked->home) {
        c->ready = true;
        start_client(r, c, "operator", 0, sim_operator);
        return;
    }

    start_client(r, c, "creator", 0, sim_creator);
    for (int i = 0; i < PRODUCERS; i++)
        if (!c->victim || i % 3 == 0) start_client(r, c, "producer", i, sim_producer); /* one of each kind */
    start_client(r, c, "reader", 0, sim_reader);
    start_client(r, c, "reader", 1, sim_reader);
    start_client(r, c, "committer", 0, sim_committer);
    start_group(r, c);
    if (c->linked) start_client(r, c, "table", 0, sim_table_writer);
    if (c->linked)
        start_client(r, c, "director", 0, sim_director);
    else
        start_client(r, c, "admin", 0, sim_admin);
    start_client(r, c, "transactor", 0, sim_transactor);
    start_client(r, c, "transactor", 1, sim_transactor);
    start_client(r, c, "auditor", 0, sim_auditor);
    if (r->options->slow)
        start_client(r, c, "stopwatch", 0, sim_stopwatch); /* the operator would disturb it */
    else if (c->members_n > 1)
        start_client(r, c, "operator", 0, sim_operator);
    if (c->secured.asks_for_login && !c->linked) start_client(r, c, "security", 0, sim_security_admin);
    if (c->victim) start_client(r, c, "ledger", 0, sim_ledger);
    if (c->victim) start_client(r, c, "examiner", 0, sim_examiner);
    if (c->tiered.store && !c->linked) start_client(r, c, "retainer", 0, sim_retainer);

    /* This reader opens all logs of a broker, which would hide the faults of logs that nobody uses. */
    if (r->options->seed % WIDE_READER_EVERY == 1) start_client(r, c, "wide", 0, sim_wide_reader);
}

/* How often the groups have done what FINISH_MS allows for. A share group gets records singly once its
 * members have let their locks time out often, and then gets no new ones for minutes. */
static int64_t progress_of(const struct cluster *c) {
    int64_t records = 0;
    for (int p = 0; p < c->partitions; p++)
        records += c->history.covered[p] + c->classic.committed[p] + c->sharing.partitions[p].next;
    return records / RECORDS_PER_FINISH + c->sharing.acceptances / ACCEPTANCES_PER_FINISH;
}

static const char *unfinished_client(const struct run *r, const struct cluster *c) {
    for (const struct sim_client *client = r->clients; client < r->clients + r->clients_n; client++)
        if (client->cluster == c && sim_host_runs(client->host)) return client->name;
    return "a client";
}

/* Clients begin nothing new. What they have begun must finish, now that there are no faults.
 *
 * The members of a group pause a lot, and so fall behind the producers. The manual promises them no speed
 * beyond their own, so the time allowed grows with the records that they get through. */
static void finish(struct run *r, struct cluster *c) {
    int64_t progress = -1, until = 0;
    for (c->finishing = true; c->clients; clock_sleep_ms(POLL_MS)) {
        if (progress_of(c) > progress) {
            progress = progress_of(c);
            until = clock_mono_ms() + FINISH_MS;
        }
        if (clock_mono_ms() > until)
            client_history_broken(&c->history, "%s does not come to its end in %d s without trouble",
                                  unfinished_client(r, c), FINISH_MS / 1000);
    }
}

/* Waits until every replica is in sync. */
static void wait_in_sync(struct cluster *c) {
    int64_t until = clock_mono_ms() + FINISH_MS;
    if (c->members_n == 1) return;
    while (!cluster_in_sync(c) && clock_mono_ms() < until) clock_sleep_ms(POLL_MS);
    if (!cluster_in_sync(c))
        client_history_broken(&c->history, "replicas are not in sync after %d s without trouble",
                              FINISH_MS / 1000);
    clock_sleep_ms(SETTLE_MS);
}

static void read_all(struct run *r, struct cluster *c) {
    start_client(r, c, "last", 0, sim_read_whole);
    while (c->clients) clock_sleep_ms(POLL_MS);
}

/* T3. The nodes have just started, so their caches cannot hide that the store fails. */
static void read_all_after_outage(struct run *r, struct cluster *c) {
    sim_store_fail(c->tiered.store);
    start_client(r, c, "last", 0, sim_read_whole);
    clock_sleep_ms(OUTAGE_MS);
    sim_store_heal(c->tiered.store, true);
    while (c->clients) clock_sleep_ms(POLL_MS);
}

/* Restarts all nodes cleanly. Nothing may get lost, and no process may leave anything behind. */
static void start_anew(struct cluster *c) {
    for (int i = 0; i < c->members_n; i++) {
        struct member *m = &c->members[i];
        member_stop(m);
        if (sim_host_status(m->host))
            client_history_broken(&c->history, "%s ended with %d when it was asked to stop", m->name,
                                  sim_host_status(m->host));
        member_start(m);
        wait_in_sync(c);
    }
}

static void check_cluster(struct run *r, struct cluster *c) {
    if (c->tiered.store) {
        wait_in_sync(c);
        tiered_cluster_check_hanging_store(c);
    }
    finish(r, c);
    wait_in_sync(c);
    if (c->tiered.store) tiered_cluster_check_tidy(c);
    read_all(r, c);
    start_anew(c);
    if (c->tiered.store)
        read_all_after_outage(r, c);
    else
        read_all(r, c);
}

static void check_linked(struct run *r, struct linked *l) {
    l->trouble_over = true;
    while (!l->directed) clock_sleep_ms(POLL_MS);

    for (int i = 0; i < r->clusters_n; i++) finish(r, &r->clusters[i]);
    for (int i = 0; i < r->clusters_n; i++) wait_in_sync(&r->clusters[i]);
    linked_await_mirrors(l);
    for (int i = 0; i < r->clusters_n; i++)
        if (r->clusters[i].tiered.store) tiered_cluster_check_tidy(&r->clusters[i]);
    read_all(r, l->home);
}

static void *conduct(void *arg) {
    struct run *r = arg;
    int64_t until = clock_mono_ms() + (int64_t)r->options->seconds * 1000;
    if (r->options->restores)
        clock_sleep_ms(r->options->seconds * 1000);
    else if (r->options->files)
        episodes_until(&r->trouble, until);
    else if (r->options->slow)
        slowness_play(&r->trouble, r->options->seconds);
    else
        trouble_until(&r->trouble, until);

    if (r->options->restores)
        finish(r, r->clusters);
    else if (r->options->links)
        check_linked(r, &r->linked);
    else
        for (int i = 0; i < r->clusters_n; i++) check_cluster(r, &r->clusters[i]);

    const char *actor = script_missing_actor(r->options->script);
    if (actor)
        client_history_broken(&r->clusters->history,
                              "the script has steps for %s, which this run does not have", actor);
    else if (script_steps_left(r->options->script))
        fprintf(stderr, "warning: %d steps of the script were not played, because its `seconds` had passed\n",
                script_steps_left(r->options->script));
    r->over = true;
    sim_stop(r->sim);
    return NULL;
}

/* Three to five nodes, or three brokers and three controllers. In some clusters, voters are added and
 * removed. One in SECURED_EVERY speaks TLS: handshakes cost more than all the rest. */
static void choose_world(struct run *r, struct cluster_options *o) {
    o->brokers = r->options->nodes ? r->options->nodes : 3 + (int)(r->options->seed % 3);
    o->dirs = 1;
    o->flushes = true;
    o->secured = r->options->seed % SECURED_EVERY == SECURED_EVERY / 2;
    if (o->brokers == 1) return;
    o->flushes = sim_draw(r->sim) % 2;
    o->dirs += (int)(sim_draw(r->sim) % 2);
    o->dynamic_voters = !(sim_draw(r->sim) % 3);
    if (r->options->nodes || sim_draw(r->sim) % 4) return;
    o->brokers = 3;
    o->controllers = 3;
}

/* A client has one connection for each member, so both clusters have the same roles. */
static void choose_linked_world(struct run *r, struct cluster *c, struct cluster_options *o) {
    o->linked = &r->linked;
    if (c == r->linked.home && sim_draw(r->sim) % 2) o->flushes = false; /* so that it can lose its tail */
    o->flushes &= c == r->linked.home || r->linked.home->flushes;        /* the link copies flush.messages */
    o->brokers = r->options->nodes ? r->options->nodes : 3 + (r->options->seed % 4 == 0);
    o->controllers = c == r->linked.home ? o->controllers : r->clusters->members_n - o->brokers;
    if (o->brokers + o->controllers > CLUSTER_MEMBERS) o->controllers = 0;
}

static void build(struct run *r) {
    r->linked = (struct linked){.home = r->clusters, .active = r->clusters, .standby = r->clusters + 1};
    r->clients = xcalloc((size_t)r->clusters_n * (CLIENTS_MAX + 2), sizeof *r->clients);
    for (int i = 0; i < r->clusters_n; i++) {
        struct cluster *c = &r->clusters[i];
        char name[CLUSTER_NAME];
        snprintf(name, sizeof name, "k%d", i + 1);
        struct cluster_options o = {
            .name = name, .partitions = 2, .tiered = r->options->tiering, .has_victim = r->options->files};
        o.turns_slow = r->options->slow;
        choose_world(r, &o);
        if (r->options->links) choose_linked_world(r, c, &o);
        if (r->options->restores)
            o = (struct cluster_options){name,      .brokers = 3,         .controllers = 1,   .partitions = 1,
                                         .dirs = 1, .flushes = o.flushes, .is_restored = true};
        cluster_init(c, r->sim, &o);
        c->script = r->options->script;
        for (int k = 0; k < c->members_n; k++) {
            sim_disk_forget(c->members[k].disk);
            if (r->options->lie) sim_disk_lie(c->members[k].disk);
        }
        start_clients(r, c);
    }
    r->trouble = (struct trouble){.sim = r->sim,
                                  .clusters = r->clusters,
                                  .clusters_n = r->clusters_n,
                                  .clients = r->clients,
                                  .clients_n = r->clients_n,
                                  .rounds_apart = ROUNDS_APART,
                                  .calm = r->options->calm};

    /* Faults hold up the verbs of a link. With fewer, a run gets through more of them. */
    if (r->options->links && r->options->seed % 2) r->trouble.rounds_apart *= 4;
    random_seed(&r->trouble.random, sim_draw(r->sim));
    sim_host_start(sim_host_add(r->sim, "conductor", NULL), "main", conduct, r);
}

/* ---- what came of it ---- */

static const char *broken(const struct run *r) {
    for (int i = 0; i < r->clusters_n; i++)
        if (r->clusters[i].history.broken[0]) return r->clusters[i].history.broken;
    return r->over ? NULL : "deadlock: every task waits forever";
}

enum { COPIES_TEXT = 160 };

static const char *describe_copies(const struct run *r, char text[COPIES_TEXT]) {
    const struct tiered_cluster *tiered = &r->clusters->tiered;
    text[0] = 0;
    if (r->options->links)
        snprintf(
            text, COPIES_TEXT,
            "%d promotions, %d failovers, %d reversals, %d lost tails, %d stopped mirrors, %d broken lines; ",
            r->linked.promotions, r->linked.failovers, r->linked.reversals, r->linked.lost_tails,
            r->linked.stops, r->trouble.counts.broken_lines);
    if (r->options->restores) snprintf(text, COPIES_TEXT, "%d forks found; ", r->clusters->history.forks);
    if (r->options->files)
        snprintf(text, COPIES_TEXT, "%d harmed files, %d long absences, %lld compacted replicas read; ",
                 r->trouble.counts.harms, r->trouble.counts.absences, (long long)r->clusters->history.scans);
    else if (tiered->store && !r->options->links)
        snprintf(text, COPIES_TEXT, "%d segments copied, %lld remote reads, %d faults of the store; ",
                 sim_store_segments(tiered->store)->n, (long long)tiered->remote_reads,
                 r->trouble.counts.store_faults);
    return text;
}

static void describe(const struct run *r, char line[SIM_LINE]) {
    const struct trouble_counts *t = &r->trouble.counts;
    const char *why = broken(r);
    char copies[COPIES_TEXT];
    int64_t acknowledged = 0, read = 0, commits = 0, topics = 0, transactions = 0, found = 0, shared = 0,
            operations = 0;
    for (int i = 0; i < r->clusters_n; i++) {
        acknowledged += r->clusters[i].history.acknowledged;
        read += r->clusters[i].history.read;
        commits += r->clusters[i].history.commits;
        topics += r->clusters[i].history.topics;
        transactions += r->clusters[i].history.transactions;
        found += r->clusters[i].damage.found;
        shared += r->clusters[i].sharing.deliveries;
        operations += r->clusters[i].history.operations;
    }
    snprintf(line, SIM_LINE,
             "seed %llu: %s%s after %.1f s: %lld records acknowledged, %lld read, %lld commits, topics %lld "
             "times, %lld transactions, %lld shared, %lld operations; %d kills, %d cuts, %d stops, %d kills "
             "and %d cuts by the disk, %d disk errors, %d starts; %d pauses, %d jumps, %d resets, %d blocks, "
             "%d slow nets; %d slow and %d full disks, %d limits of descriptors, %d losses, %d flipped bits, "
             "found %lld times, %d failed background writes; "
             "%s%llu switches, hash %016llx",
             (unsigned long long)sim_run_number(r->options), why ? "BROKEN: " : "ok", why ? why : "",
             (double)sim_now_ns(r->sim) / 1e9, (long long)acknowledged, (long long)read, (long long)commits,
             (long long)topics, (long long)transactions, (long long)shared, (long long)operations, t->kills,
             t->cuts, t->stops, t->disk_kills, t->disk_cuts, t->disk_errors, t->starts, t->pauses, t->jumps,
             t->resets, t->blocks, t->slow, t->slow_disks, t->full_disks, t->few_descriptors, t->lost,
             t->flips, (long long)found, t->failed_writes, describe_copies(r, copies),
             (unsigned long long)sim_switches(r->sim), (unsigned long long)sim_hash(r->sim));
}

uint64_t sim_run_number(const struct sim_run_options *o) {
    return o->script->is_played ? o->schedule : o->seed;
}

bool sim_run_seed(const struct sim_run_options *o, char line[SIM_LINE]) {
    struct sim_settings settings = {.seed = o->seed,
                                    .preempt = 16,
                                    .sync_ns = 3000000,
                                    .wall_start_ms = WALL_START_S * INT64_C(1000),
                                    .skew_ppm = CLUSTER_SKEW_PPM};
    struct run *r = xcalloc(1, sizeof *r);
    r->options = o;
    r->sim = sim_create(&settings);
    r->clusters_n = o->clusters;
    if (o->links) r->clusters_n = 2;
    log_divert(o->trace ? print_line : count_line);
    script_record_options(o->script, o);
    build(r);
    if (o->schedule) sim_reschedule(r->sim, o->schedule);
    sim_run(r->sim);
    log_divert(NULL);
    describe(r, line);
    bool ok = !broken(r);
    for (int i = 0; i < r->clusters_n; i++) cluster_free(&r->clusters[i]);
    sim_destroy(r->sim);
    vec_free(&r->linked.lost);
    sim_table_free(&r->linked.table);
    free(r->clients);
    free(r);
    return ok;
}
