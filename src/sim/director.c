/* The person in charge of the link between two clusters (sim/linked.h). Creates it, and then takes one step
 * after the other while the clients work and the faults happen. Each step ends with a link that runs:
 *
 *   pause      pause, resume
 *   promote    promote, the clients move, reverse
 *   failover   failover, the clients move, reverse
 *   reverse    reverse, the clients move
 *   lose tail  all nodes of the source lose power; resume with force if the mirror stops
 *
 * A verb is repeated until it has had its effect. The director sees that in the nodes' metadata, since a
 * broker that is cut off would tell an old state. To move the clients it writes a *probe* to each partition,
 * exactly once: its offset is where the old history ends. */
#include <stdio.h>
#include <string.h>

#include "api/alter_link.h"
#include "api/describe_links.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/link/verbs.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/links.h"
#include "sim/client.h"

enum {
    VERB_MS = 15000,
    ANSWER_MS = 60000, /* long, so that a verb hardly ever arrives after the next one */
    ASK_MS = 6000,
    LOOK_MS = 100,
    RETRY_MS = 500,
    WORK_LEAST_MS = 1000, /* between two steps */
    WORK_MOST_MS = 5000,
    PATIENCE_MS = 180000, /* of each wait, without faults */
    LIMIT = 4 << 20
};
#define LINK "the-link"

struct director {
    struct sim_client *c;
    struct linked *l;
    struct history *h;
    int64_t since_ms;  /* when the present wait began, or the trouble ended */
    char problem[300]; /* the last refusal of a verb */
    bool may_stop;     /* the source has lost its tail */
};

/* What must be there after a move. */
struct kept {
    struct linked_offsets ends;
    int32_t transactions;
    int64_t commits[HISTORY_PARTITIONS]; /* of the committer's group; -1: none need be */
};

/* ---- waiting ---- */

static void begin_wait(struct director *d) { d->since_ms = clock_mono_ms(); }

static void go_on_waiting(struct director *d, const char *promise, const char *what) {
    if (!d->l->trouble_over) begin_wait(d);
    if (clock_mono_ms() > d->since_ms + PATIENCE_MS)
        history_broken(d->h, "%s: %d s without trouble are not enough for %s. %s", promise,
                       PATIENCE_MS / 1000, what, d->problem);
    clock_sleep_ms(LOOK_MS);
}

static void await_in_sync(struct director *d, const struct cluster *c) {
    for (begin_wait(d); !cluster_in_sync(c);) go_on_waiting(d, "L5", "all replicas to be in sync");
}

/* ---- the metadata ---- */

static bool link_is(struct cluster *c, enum link_state state) {
    const struct image *image = cluster_image(c);
    struct link_config link;
    struct arena a;
    arena_init(&a, LIMIT);
    bool is = image && !image_link(image, KSTR(LINK), &a, &link) && link.state == state;
    arena_free(&a);
    return is;
}

static int count_mirrors(struct cluster *c, enum mirror_state state) {
    const struct image *image = cluster_image(c);
    int count = 0;
    for (int t = 0; image && t < WATCH_CLIENT_TOPICS; t++) {
        const struct topic *topic = image_topic_by_name(image, watch_topics[t], strlen(watch_topics[t]));
        count += topic && image_mirror(image, topic).state == state;
    }
    return count;
}

static bool runs(const struct linked *l) { return link_is(l->standby, LINK_RUNNING); }
static bool is_paused(const struct linked *l) { return link_is(l->standby, LINK_PAUSED); }
static bool has_ended(const struct linked *l) { return link_is(l->standby, LINK_ENDED); }
static bool has_stopped(const struct linked *l) { return count_mirrors(l->standby, MIRROR_STOPPED); }

static bool are_mirrors(struct cluster *c) {
    return link_is(c, LINK_RUNNING) &&
           count_mirrors(c, MIRROR_FOLLOWING) + count_mirrors(c, MIRROR_REWINDING) == WATCH_CLIENT_TOPICS;
}

static bool standby_mirrors(const struct linked *l) { return are_mirrors(l->standby); }
static bool active_mirrors(const struct linked *l) { return are_mirrors(l->active); }

/* ---- verbs ---- */

static void send_verb(struct director *d, enum link_verb verb, struct arena *a) {
    static const char *const names[LINK_VERBS] = {"create",  "alter",    "pause",   "resume",
                                                  "promote", "failover", "reverse", "delete"};
    struct client_connection *k = sim_client_any(d->c);
    struct alter_link_request request;
    struct alter_link_response response;
    char source[CLUSTER_NAME + 8];
    if (!k) return;

    alter_link_request_init(&request);
    request.name = KSTR(LINK);
    request.verb = (int8_t)verb;
    request.force = true;
    request.timeout_ms = VERB_MS;
    if (verb == LINK_VERB_CREATE) {
        uint64_t broker = sim_client_below(d->c, (uint64_t)d->l->active->brokers_n);
        snprintf(source, sizeof source, "%s:%d", d->l->active->members[broker].name, CLUSTER_PORT);
        request.source = kstr_of(source);
        request.topic_pattern = KSTR(CLUSTER_TOPIC "|" CLUSTER_TRANSACTIONS);
        request.group_pattern = KSTR(".*");
    }

    LOG_INFO("sim", "%s at %s", names[verb], d->c->site->name);
    if (sim_client_call(d->c, k, API_ALTER_LINK, -1, &request, &response, a, ANSWER_MS)) return;
    struct kstr message = response.error_message.len > 0 ? response.error_message : KSTR("");
    snprintf(d->problem, sizeof d->problem, "%s: %s %.*s", names[verb],
             kerr_name(sim_client_code(d->c, API_ALTER_LINK, response.error_code)), message.len, message.s);
    LOG_INFO("sim", "%s", d->problem);
    for (int32_t i = 0; i < response.warnings_n; i++)
        LOG_INFO("sim", "%.*s", response.warnings[i].len, response.warnings[i].s);
}

static void do_verb(struct director *d, struct cluster *at, enum link_verb verb,
                    bool (*is_done)(const struct linked *l)) {
    sim_client_go_to(d->c, at);
    for (begin_wait(d); !is_done(d->l); go_on_waiting(d, "L5", "a verb")) {
        struct arena a;
        arena_init(&a, LIMIT);
        send_verb(d, verb, &a);
        arena_free(&a);
        for (int ms = 0; ms < RETRY_MS && !is_done(d->l); ms += LOOK_MS) clock_sleep_ms(LOOK_MS);
    }
}

/* Only so that the brokers gather their reports, whatever happens to them. */
static void describe(struct director *d) {
    struct describe_links_request request = {.name = KSTR_NULL, .with_partitions = true};
    struct describe_links_response response;
    struct arena a;
    sim_client_go_to(d->c, d->l->standby);
    struct client_connection *k = sim_client_any(d->c);

    arena_init(&a, LIMIT);
    if (k && !sim_client_call(d->c, k, API_DESCRIBE_LINKS, -1, &request, &response, &a, ASK_MS))
        sim_client_code(d->c, API_DESCRIBE_LINKS, response.error_code);
    arena_free(&a);
}

/* Its watch was suspended, because it may be cut back. Replicas that are not in sync may not be cut yet. */
static void await_following(struct director *d) {
    struct cluster *mirror = d->l->standby;
    for (begin_wait(d); count_mirrors(mirror, MIRROR_FOLLOWING) < WATCH_CLIENT_TOPICS;)
        go_on_waiting(d, "L5", "the mirrors to follow");
    if (!mirror->watch.suspended) return;

    await_in_sync(d, mirror);
    watch_begin_anew(&mirror->watch);
}

static void rewind_mirrors(struct director *d) {
    d->l->stops++;
    d->l->standby->watch.suspended = true;
    do_verb(d, d->l->standby, LINK_VERB_RESUME, standby_mirrors);
    await_following(d);
}

/* ---- moving the clients ---- */

static void hold_clients(struct director *d) {
    d->l->held = true;
    for (begin_wait(d); d->l->busy;) go_on_waiting(d, "H8", "the clients to come to rest");
}

/* Returns its offset. */
static int64_t write_probe(struct director *d, int t, int32_t partition, int64_t id, uint32_t number) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder builder;
    uint8_t value[HISTORY_VALUE_MAX], *bytes;
    size_t size;
    int64_t offset;

    o.producer_id = id;
    o.producer_epoch = 0;
    o.base_sequence = 0;
    batch_builder_init(&builder, &o, LIMIT);
    int err =
        batch_builder_add(&builder, clock_wall_ms(), NULL, 0, value, history_value(d->h, number, value));
    if (!err) err = batch_builder_finish(&builder, NULL, &bytes, &size);
    ASSERT(!err);

    d->c->topic = watch_topics[t];
    for (begin_wait(d);; go_on_waiting(d, "L3", "a topic to take a record")) {
        sim_client_forget(d->c, partition);
        struct client_connection *k = sim_client_leader(d->c, partition);
        if (k && !sim_client_produce(d->c, k, partition, bytes, size, &offset)) break;
    }
    batch_builder_free(&builder);
    LOG_INFO("sim", "%s-%d goes on at offset %lld", watch_topics[t], partition, (long long)offset);
    return offset;
}

/* Writes the probes, and takes out of the history what is not in this cluster. */
static void cut_history(struct director *d, struct cluster *at, const struct kept *kept) {
    struct linked *l = d->l;
    int64_t id;
    sim_client_go_to(d->c, at);
    for (begin_wait(d); !sim_client_producer_id(d->c, &id);) go_on_waiting(d, "L3", "a producer id");

    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int32_t p = 0; p < at->partitions; p++) {
            uint32_t number = t ? 0 : history_send(d->h, p, id);
            int64_t cut = l->cuts.at[t][p] = write_probe(d, t, p, id, number);
            if (cut < kept->ends.at[t][p])
                history_broken(d->h, "L2: %s-%d goes on in %s at offset %lld; it had to keep all below %lld",
                               watch_topics[t], p, at->name, (long long)cut, (long long)kept->ends.at[t][p]);
            if (t) continue;
            history_cut(d->h, p, cut);
            history_acknowledged(d->h, number, cut);
        }

    /* A transaction with the number `counted` may be under way. */
    l->count_from = ++d->h->counted;
    vec_push(&l->lost, (struct lost_numbers){kept->transactions, l->count_from});
}

static int64_t read_commit(struct director *d, int32_t partition) {
    for (begin_wait(d);; go_on_waiting(d, "L3", "a commit to be read")) {
        int member = sim_client_coordinator(d->c, COMMITTERS_GROUP, false);
        struct client_connection *k = member < 0 ? NULL : sim_client_connect(d->c, member);
        int64_t offset;
        if (k && cluster_is_aware(d->c->site, member, "__consumer_offsets") &&
            !sim_client_committed(d->c, k, COMMITTERS_GROUP, partition, &offset, ASK_MS))
            return offset;
    }
}

static void check_commits(struct director *d, const struct kept *kept) {
    for (int32_t p = 0; p < d->l->home->partitions; p++) {
        struct history_group *group = &d->h->groups[0][p];
        int64_t offset = read_commit(d, p), cut = d->l->cuts.at[0][p];
        if (offset > cut)
            history_broken(d->h, "L3: the commit in partition %d is %lld, and the mirror ended at %lld", p,
                           (long long)offset, (long long)cut);
        if (offset < kept->commits[p] && !history_is_in_doubt(group, offset))
            history_broken(d->h, "L2: the commit in partition %d is %lld, and was %lld before the verb", p,
                           (long long)offset, (long long)kept->commits[p]);

        group->acknowledged = group->tried = offset;
        history_move_group(d->h, p, cut);
    }
}

/* L1 and L3 for a mirror that has ended. */
static void check_eras(struct director *d,
                       const int32_t eras_before[WATCH_CLIENT_TOPICS][HISTORY_PARTITIONS]) {
    struct linked_offsets starts;
    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int32_t p = 0; p < d->l->home->partitions; p++) {
            const struct watch_partition *seen = &d->l->standby->watch.partitions[t][p];
            int64_t probe = d->l->cuts.at[t][p];
            for (begin_wait(d); probe >= seen->batches.n || !seen->batches.at[probe];)
                go_on_waiting(d, "L3", "a record to be committed");

            if (seen->era <= eras_before[t][p])
                history_broken(d->h, "L3: %s-%d goes on in era %d, which its source has used",
                               watch_topics[t], p, seen->era);
            starts.at[t][p] = seen->era_start;
        }
    linked_compare(d->l, &starts);
}

static void release_clients(struct director *d, bool new_era) {
    d->l->new_era = new_era;
    d->l->moves++;
    d->l->held = false;
}

/* ---- the steps ---- */

static void note_acknowledged(const struct director *d, struct kept *kept) {
    for (int32_t p = 0; p < d->l->home->partitions; p++) kept->ends.at[0][p] = d->h->partitions[p].end;
    kept->transactions = d->h->counted;
}

static struct kept what_is_kept(const struct director *d, enum link_verb verb) {
    struct kept kept = {0};
    if (verb != LINK_VERB_FAILOVER) note_acknowledged(d, &kept);

    for (int32_t p = 0; p < d->l->home->partitions; p++) {
        int64_t commit = d->h->groups[0][p].acknowledged, end = d->h->partitions[p].end;
        kept.commits[p] = verb == LINK_VERB_FAILOVER ? -1 : commit < end ? commit : end;
        if (verb == LINK_VERB_FAILOVER) kept.ends.at[0][p] = d->l->standby->watch.partitions[0][p].end;
    }
    return kept;
}

static void change_roles(struct director *d, enum link_verb verb) {
    struct linked *l = d->l;
    struct cluster *source = l->active, *mirror = l->standby;
    struct kept kept = what_is_kept(d, verb);
    int32_t eras[WATCH_CLIENT_TOPICS][HISTORY_PARTITIONS];
    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int32_t p = 0; p < source->partitions; p++) eras[t][p] = source->watch.partitions[t][p].era;

    source->watch.suspended = verb == LINK_VERB_REVERSE;
    do_verb(d, mirror, verb, verb == LINK_VERB_REVERSE ? active_mirrors : has_ended);
    hold_clients(d);
    if (verb == LINK_VERB_REVERSE) note_acknowledged(d, &kept);

    cut_history(d, mirror, &kept);
    check_commits(d, &kept);
    check_eras(d, eras);
    l->active = mirror;
    l->standby = source;
    d->may_stop = false;
    release_clients(d, true);

    if (verb != LINK_VERB_REVERSE) {
        sim_client_pause(d->c, WORK_MOST_MS);
        source->watch.suspended = true;
        do_verb(d, mirror, LINK_VERB_REVERSE, standby_mirrors);
    }
    await_following(d);
}

static void promote(struct director *d) {
    change_roles(d, LINK_VERB_PROMOTE);
    d->l->promotions++;
}

static void reverse(struct director *d) {
    change_roles(d, LINK_VERB_REVERSE);
    d->l->reversals++;
}

/* Sometimes of a link that has been paused, so that the mirror lacks much. */
static void fail_over(struct director *d) {
    if (!sim_client_below(d->c, 3)) {
        do_verb(d, d->l->standby, LINK_VERB_PAUSE, is_paused);
        sim_client_pause(d->c, WORK_MOST_MS);
    }
    change_roles(d, LINK_VERB_FAILOVER);
    d->l->failovers++;
}

static void pause_and_resume(struct director *d) {
    do_verb(d, d->l->standby, LINK_VERB_PAUSE, is_paused);
    sim_client_pause(d->c, WORK_MOST_MS);
    do_verb(d, d->l->standby, LINK_VERB_RESUME, runs);
}

/* False: the time of faults is over. */
static bool cut_power(struct director *d) {
    d->l->wants_blackout = true;
    while (d->l->wants_blackout && !d->l->trouble_over) clock_sleep_ms(LOOK_MS);
    return !d->l->wants_blackout;
}

/* Only CLUSTER_TOPIC of the first cluster may do without flushes when the other topics have them. */
static void lose_tail(struct director *d) {
    struct linked *l = d->l;
    struct cluster *source = l->active;
    if (source != l->home || source->flushes) return;

    hold_clients(d);
    linked_compare(l, NULL);
    if (!cut_power(d)) {
        l->held = false;
        return;
    }

    await_in_sync(d, source);
    cut_history(d, source, &(struct kept){.transactions = d->h->counted});
    struct linked_offsets cuts = l->cuts;
    linked_compare(l, &cuts);
    await_in_sync(d, source);
    watch_begin_anew(&source->watch);
    l->lost_tails++;
    d->may_stop = true;
    release_clients(d, false);

    for (begin_wait(d); !linked_compare_tails(l, &cuts) && !has_stopped(l);)
        go_on_waiting(d, "L4", "the mirror to stop or to follow");
    if (!has_stopped(l)) return;

    sim_client_pause(d->c, WORK_MOST_MS);
    linked_compare_tails(l, &cuts);
    rewind_mirrors(d);
}

/* Lets the clients work for a while. */
static void look_on(struct director *d) {
    clock_sleep_ms(WORK_LEAST_MS);
    sim_client_pause(d->c, WORK_MOST_MS);
    describe(d);

    if (has_stopped(d->l) && !d->may_stop) history_broken(d->h, "L4: a mirror has stopped without a reason");
    if (has_stopped(d->l)) rewind_mirrors(d);
    if (is_paused(d->l)) do_verb(d, d->l->standby, LINK_VERB_RESUME, runs); /* a pause has come late */
    linked_compare(d->l, NULL);
}

void sim_director(struct sim_client *c) {
    static void (*const steps[])(struct director * d) = {promote,   promote,   reverse,         fail_over,
                                                         lose_tail, lose_tail, pause_and_resume};
    struct director d = {.c = c, .l = c->cluster->linked, .h = &c->cluster->history};
    sim_client_pause(c, WORK_MOST_MS);
    do_verb(&d, d.l->standby, LINK_VERB_CREATE, runs);
    await_following(&d);
    look_on(&d);

    while (!d.l->trouble_over || !d.l->moves) {
        steps[sim_client_below(c, sizeof steps / sizeof *steps)](&d);
        look_on(&d);
    }
    d.l->directed = true;
}
