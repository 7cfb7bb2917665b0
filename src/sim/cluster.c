#include "sim/cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/io/sim/sim.h"
#include "base/io/sim/sim_disk.h"
#include "base/io/sim/sim_host.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/strbuf.h"
#include "kafka/remote/record.h"
#include "node/cluster/image/image.h"
#include "node/server/lifecycle/lifecycle.h"
#include "node/server/node.h"
#include "sim/harm.h"
#include "sim/settings.h"
#include "sim/store.h"

enum { POLL_MS = 20, TIERED_MS = 100, WATCH_MS = 500, STOP_MS = 120000, EXIT_NO_START = 3 };

void cluster_init(struct cluster *c, struct sim *s, const struct cluster_options *o) {
    struct random r;
    uint64_t seeds[CLUSTER_MEMBERS];
    *c = (struct cluster){.sim = s,
                          .members_n = o->brokers + o->controllers,
                          .brokers_n = o->brokers,
                          .controllers_n = o->controllers ? o->controllers : o->brokers,
                          .dirs_n = o->dirs,
                          .partitions = o->partitions,
                          .flushes = o->flushes,
                          .linked = o->linked,
                          .is_restored = o->is_restored,
                          .turns_slow = o->turns_slow,
                          .dynamic_voters = o->dynamic_voters};
    snprintf(c->name, sizeof c->name, "%s", o->name);
    client_history_init(&c->history, c->name, o->partitions);
    c->history.replicated = o->brokers > 1;
    for (int i = 0; i < c->members_n; i++) {
        struct member *m = &c->members[i];
        *m = (struct member){.cluster = c, .id = i + 1};
        snprintf(m->name, sizeof m->name, "%.8s-%d", o->name, i + 1);
        seeds[i] = sim_draw(s);
        m->disk = sim_disk_create(seeds[i]);
        m->host = sim_host_add(s, m->name, m->disk);
        random_seed(&r, seeds[i] + 2);
        m->directory = uuid_random(&r);
    }
    if (o->has_victim) c->victim = &c->members[sim_draw(s) % (uint64_t)c->members_n];
    if (o->secured) secured_init(c);
    if (o->tiered) c->tiered.store = sim_store_create(c);
    for (int i = 0; i < c->members_n; i++) {
        random_seed(&r, seeds[i] + 1);
        member_configure(&c->members[i], &r);
    }
}

void cluster_free(struct cluster *c) {
    for (int i = 0; i < c->members_n; i++) sim_disk_destroy(c->members[i].disk);
    client_history_free(&c->history);
    watch_free(&c->watch);
    sharing_free(&c->sharing);
    secured_free(&c->secured);
    sim_store_destroy(c->tiered.store);
}

/* ---- what the nodes say ---- */

static const struct image *newest_image(const struct cluster *c) {
    const struct image *newest = NULL;
    for (int i = 0; i < c->members_n; i++) {
        const struct node *n = c->members[i].node;
        if (n && n->image && (!newest || n->image->offset > newest->offset)) newest = n->image;
    }
    return newest;
}

const struct image *cluster_image(struct cluster *c) {
    const struct image *newest = newest_image(c);
    watch_note(c);
    return newest && newest->offset >= c->watch.newest ? newest : NULL;
}

/* Is the node running, in the process that the controller has registered? */
static bool serves(const struct member *m, const struct image *i) {
    const struct broker *b = image_broker(i, m->id);
    return sim_host_runs(m->host) && m->node && m->node_from == m->starts && b && !b->fenced &&
           b->epoch == m->node->broker_epoch;
}

static bool all_serve(const struct cluster *c, const struct image *i) {
    for (int k = 0; k < c->brokers_n; k++)
        if (!serves(&c->members[k], i)) return false;
    return true;
}

const struct partition *cluster_partition(struct cluster *c, const char *topic, int32_t index) {
    const struct image *i = cluster_image(c);
    return i ? image_partition(i, topic, strlen(topic), index) : NULL;
}

bool cluster_has_in_isr(struct cluster *c, const char *topic, int32_t index, int member) {
    const struct partition *p = cluster_partition(c, topic, index);
    return p && id_list_has(p->isr, p->isr_n, member + 1) && serves(&c->members[member], cluster_image(c));
}

/* Is it true of every partition that has records? */
static bool every(const struct image *i, bool (*is)(const struct partition *p, const struct member *m),
                  const struct member *m) {
    static const char *const topics[] = {CLUSTER_TOPIC,         CLUSTER_TRANSACTIONS,  CLUSTER_TABLE,
                                         "__consumer_offsets",  "__transaction_state", "__share_group_state",
                                         REMOTE_METADATA_TOPIC, SHARING_LETTERS};
    for (size_t k = 0; k < sizeof topics / sizeof *topics; k++) {
        const struct topic *t = image_topic_by_name(i, topics[k], strlen(topics[k]));
        for (int32_t p = 0; t && p < t->partitions_n; p++)
            if (!is(topic_partition(t, p), m)) return false;
    }
    return true;
}

static bool has_all(const struct partition *p, const struct member *m) { return p->isr_n >= p->replicas_n; }

static bool does_without(const struct partition *p, const struct member *m) {
    for (int32_t i = 0; i < p->isr_n; i++)
        if (p->isr[i] == m->id) return false;
    return p->isr_n > 1;
}

bool cluster_in_sync(const struct cluster *c) {
    const struct image *i = newest_image(c);
    return i && all_serve(c, i) && every(i, has_all, NULL);
}

bool cluster_does_without(const struct member *m) {
    const struct image *i = newest_image(m->cluster);
    return i && i->offset >= m->cluster->watch.newest && every(i, does_without, m);
}

bool cluster_is_aware(const struct cluster *c, int member, const char *topic) {
    const struct image *newest = newest_image(c),
                       *own = c->members[member].node ? c->members[member].node->image : NULL;
    const struct topic *a = newest ? image_topic_by_name(newest, topic, strlen(topic)) : NULL;
    const struct topic *b = own ? image_topic_by_name(own, topic, strlen(topic)) : NULL;
    bool same = a && b && a->partitions_n == b->partitions_n && newest->offset >= c->watch.newest;
    for (int32_t p = 0; same && p < a->partitions_n; p++)
        same = topic_partition(a, p)->leader_epoch == topic_partition(b, p)->leader_epoch;
    return same;
}

bool member_disk_failed(const struct member *m) { return m->fault && sim_disk_faulted(m->disk); }

/* Checks the node until it is asked to stop, or must start again. */
static void watch(struct member *m) {
    struct watch_place *at = xcalloc(1, sizeof *at);
    int spots = 0;
    for (int64_t next = 0, next_tiered = 0; !m->stop; clock_sleep_ms(POLL_MS)) {
        if (m->node->metadata_check == METADATA_FORKED) break;
        if (m->cluster->tiered.store && clock_mono_ms() >= next_tiered) {
            tiered_cluster_look(m);
            next_tiered = clock_mono_ms() + TIERED_MS;
        }
        if (m->cluster->members_n == 1 || m->cluster->is_restored) continue;
        watch_quorum(m);
        if (clock_mono_ms() < next) continue;
        damage_watch_scrub(m, &spots);
        watch_look(m, at);
        next = clock_mono_ms() + WATCH_MS;
    }
    watch_note(m->cluster);
    free(at);
}

static void serve(struct member *m) {
    struct strbuf error;
    struct node *n = NULL;
    strbuf_init(&error, 4096);

    /* Formatting makes it a controller on a new disk, which has no epochs or votes to keep. */
    if (m == m->cluster->victim && harm_looks_like_new_disk(m)) watch_forget_voter(&m->cluster->watch, m->id);
    if (m->cluster->members_n == 1 || !member_format(m, &error)) {
        struct config *config = member_config(m, &error);
        n = config ? node_start(config, &error) : NULL;
    }
    if (!n) {
        /* member_format names the initial controllers even on a disk that replaces a lost one. */
        bool is_victim = m == m->cluster->victim && !member_disk_failed(m);
        if (is_victim && m->starts > 1 && harm_looks_like_new_cluster(m)) {
            harm_format_to_join(m);
            m->may_refuse = true;
        }

        if (!member_disk_failed(m) && !m->may_refuse)
            client_history_broken(&m->cluster->history, "%s does not start: %s", m->name, strbuf_str(&error));
        sim_exit(EXIT_NO_START);
    }
    strbuf_free(&error);
    watch_note(m->cluster); /* before the memory of the previous process is lost */
    m->node = n;
    m->node_from = m->starts;
    watch(m);
    m->node = NULL;
    node_stop(n);
}

/* The first task of a node's process. It does what `ottla server` does. */
static void *run(void *arg) {
    struct member *m = arg;
    for (serve(m); !m->stop; serve(m))
        if (!m->cluster->is_restored)
            client_history_broken(&m->cluster->history, "%s takes its controller for a restored one",
                                  m->name);
    return NULL;
}

void member_start(struct member *m) {
    ASSERT(!sim_host_runs(m->host));
    sim_host_power_on(m->host);
    m->stop = false;
    m->abstains = true;
    m->starts++;
    tiered_cluster_forget(m);
    sim_host_start(m->host, "main", run, m);
}

void member_stop(struct member *m) {
    m->stop = true;
    if (!sim_host_wait(m->host, STOP_MS))
        client_history_broken(&m->cluster->history, "%s does not end within %d s", m->name, STOP_MS / 1000);
    if (!sim_host_status(m->host)) m->clean_stops++;
}

void member_cut(struct member *m) {
    sim_host_power_off(m->host);
    m->forgot = true;
    client_history_power_cut(&m->cluster->history);
}
