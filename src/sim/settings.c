/* Chooses the roles, voters and directories of a cluster's members, and settings that make much happen in a
 * short run. */
#include "sim/settings.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/random.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "node/cluster/log/format.h"
#include "sim/cluster.h"
#include "sim/episodes.h"
#include "sim/store.h"

enum { VOTERS_TEXT = 400 };
#define CLUSTER_ID "b3R0bGEtc2ltdWxhdGlvbg"
#define TARGET_ID "b3R0bGEtc2ltLXRhcmdldA" /* the id of the second cluster of a link */

/* The first one has the metadata log. */
static const char *const dirs[] = {MEMBER_DATA, MEMBER_DATA "2"};

const char *member_dir(int i) { return dirs[i]; }

__attribute__((format(printf, 2, 3))) static void override(struct member *m, const char *format, ...) {
    va_list args;
    ASSERT(m->overrides_n < MEMBER_OVERRIDES);
    va_start(args, format);
    vsnprintf(m->overrides[m->overrides_n++], sizeof m->overrides[0], format, args);
    va_end(args);
}

static bool is_linked_home(const struct member *m) {
    return m->cluster->linked && m->cluster->linked->home == m->cluster;
}

static bool is_broker(const struct member *m) { return m->id <= m->cluster->brokers_n; }
bool member_is_controller(const struct member *m) {
    return m->id > m->cluster->members_n - m->cluster->controllers_n;
}

/* The voters: "1@host:9093,2@…". With directories, in the form of --initial-controllers; without ids, as
 * bootstrap servers. */
static const char *list_voters(const struct cluster *c, bool ids, bool directories, char to[VOTERS_TEXT]) {
    int n = 0;
    for (int i = c->members_n - c->controllers_n; i < c->members_n; i++) {
        const struct member *m = &c->members[i];
        char id[UUID_TEXT];
        if (ids) n += snprintf(to + n, VOTERS_TEXT - (size_t)n, "%d@", m->id);
        n += snprintf(to + n, VOTERS_TEXT - (size_t)n, "%s:%d", m->name, CONTROLLER_PORT);
        if (directories)
            n += snprintf(to + n, VOTERS_TEXT - (size_t)n, ":%s", uuid_format(&m->directory, id));
        n += snprintf(to + n, VOTERS_TEXT - (size_t)n, "%s", i + 1 < c->members_n ? "," : "");
    }
    return to;
}

static void configure_roles(struct member *m) {
    char voters[VOTERS_TEXT], advertised[128];
    int n = 0;
    if (is_broker(m)) n = snprintf(advertised, sizeof advertised, "PLAINTEXT://%s:%d", m->name, CLUSTER_PORT);
    if (member_is_controller(m))
        snprintf(advertised + n, sizeof advertised - (size_t)n, "%sCONTROLLER://%s:%d", n ? "," : "", m->name,
                 CONTROLLER_PORT);
    override(m, "listeners=%s", advertised);
    override(m, "controller.listener.names=CONTROLLER");
    if (m->cluster->members_n == 1) return;
    override(m, "process.roles=%s%s%s", is_broker(m) ? "broker" : "",
             is_broker(m) && member_is_controller(m) ? "," : "", member_is_controller(m) ? "controller" : "");
    if (!m->cluster->dynamic_voters) {
        override(m, "controller.quorum.voters=%s", list_voters(m->cluster, true, false, voters));
        return;
    }
    override(m, "controller.quorum.bootstrap.servers=%s", list_voters(m->cluster, false, false, voters));
    if (member_is_controller(m) && m->id % 2) override(m, "controller.quorum.auto.join.enable=true");
}

/* Three replicas of everything, and timeouts that suit a short run. */
static void configure_cluster(struct member *m, struct random *r) {
    int members = m->cluster->brokers_n, replicas = members < 3 ? members : 3;
    override(m, "default.replication.factor=%d", replicas);
    override(m, "min.insync.replicas=%d", members < 3 ? 1 : 2);
    override(m, "offsets.topic.replication.factor=%d", replicas);
    override(m, "transaction.state.log.replication.factor=%d", replicas);
    override(m, "transaction.state.log.min.isr=%d", members < 3 ? 1 : 2);
    override(m, "share.coordinator.state.topic.replication.factor=%d", replicas);
    override(m, "share.coordinator.state.topic.min.isr=%d", members < 3 ? 1 : 2);
    override(m, "share.coordinator.state.topic.prune.interval.ms=2000");
    override(m, "share.coordinator.snapshot.update.records.per.snapshot=10");
    override(m, "num.replica.fetchers=%d", 1 + (int)random_below(r, 3));
    if (m->cluster->is_restored) override(m, "unclean.leader.election.interval.ms=2000");
    override(m, "replica.lag.time.max.ms=5000");
    /* A heartbeat must be answered within its interval, also over slow links and a new connection. */
    override(m, "broker.session.timeout.ms=%d", m->cluster->turns_slow ? 7000 : 4000);
    override(m, "broker.heartbeat.interval.ms=%d", m->cluster->turns_slow ? 2000 : 500);
    /* A broker that finds no controller for a minute ends by itself, as in Kafka, but faults may last
     * longer. */
    override(m, "initial.broker.registration.timeout.ms=3600000");
    override(m, "leader.imbalance.check.interval.seconds=%d", 5 + m->id * 3);
}

static void configure_tiering(struct member *m, struct random *r) {
    override(m, "remote.log.storage.system.enable=true");
    override(m, "ottla.remote.storage.url=file://" STORE_FOLDER);
    override(m, "remote.log.manager.task.interval.ms=%d", 500 << random_below(r, 3));
    override(m, "remote.log.manager.copier.thread.pool.size=%d", 1 << random_below(r, 3));
    override(m, "remote.log.reader.threads=%d", 1 << random_below(r, 3));
    override(m, "follower.fetch.last.tiered.offset.enable=%s", random_below(r, 2) ? "true" : "false");
    override(m, "rlmm.config.remote.log.metadata.topic.num.partitions=2");
    if (m->cluster->brokers_n < 3) return;
    override(m, "rlmm.config.remote.log.metadata.topic.replication.factor=3");
}

/* Small files, so that a short run rolls, indexes and checkpoints often. */
void member_configure(struct member *m, struct random *r) {
    override(m, "node.id=%d", m->id);
    configure_roles(m);
    override(m, "log.dirs=%s%s%s", dirs[0], m->cluster->dirs_n > 1 ? "," : "",
             m->cluster->dirs_n > 1 ? dirs[1] : "");
    override(m, "num.network.threads=2");
    /* There only CLUSTER_TOPIC may do without flushes (sim_creator), so that only it can lose its tail. */
    if (m->cluster->flushes || is_linked_home(m)) override(m, "log.flush.interval.messages=1");
    override(m, "ottla.journal.bytes=%d", 65536 << 2 * random_below(r, 4));
    override(m, "log.segment.bytes=1048576"); /* the minimum */
    override(m, "log.roll.ms=%d", 500 << random_below(r, 6));
    override(m, "log.index.interval.bytes=%d", 256 << random_below(r, 5));
    override(m, "log.retention.ms=-1");
    override(m, "log.retention.check.interval.ms=5000");
    override(m, "log.initial.task.delay.ms=2000");
    override(m, "log.flush.offset.checkpoint.interval.ms=3000");
    override(m, "log.cleaner.backoff.ms=%d", m->cluster->linked || m->cluster->victim ? 1000 : 3000);
    if (m->cluster->victim) override(m, "log.cleaner.delete.retention.ms=%d", EPISODES_DELETE_RETENTION_MS);
    override(m, "log.cleaner.min.cleanable.ratio=0.1");
    override(m, "log.cleaner.dedupe.buffer.size=2097152");
    override(m, "offsets.topic.num.partitions=3");
    override(m, "group.coordinator.threads=%d", 1 + (int)random_below(r, 3));
    override(m, "group.consumer.min.session.timeout.ms=3000");
    override(m, "group.consumer.session.timeout.ms=6000");
    override(m, "group.consumer.min.heartbeat.interval.ms=500");
    override(m, "group.consumer.heartbeat.interval.ms=1000");
    override(m, "group.initial.rebalance.delay.ms=500");
    override(m, "group.share.min.session.timeout.ms=3000");
    override(m, "group.share.session.timeout.ms=6000");
    override(m, "group.share.min.heartbeat.interval.ms=500");
    override(m, "group.share.heartbeat.interval.ms=1000");
    override(m, "group.share.min.record.lock.duration.ms=1000");
    override(m, "group.share.record.lock.duration.ms=3000");
    override(m, "group.share.max.delivery.count.limit=25");
    override(m, "share.coordinator.state.topic.num.partitions=2");
    override(m, "transaction.state.log.num.partitions=2");
    /* So that a node that was down for some seconds may have to catch up with a snapshot. */
    override(m, "metadata.log.max.record.bytes.between.snapshots=%d", 512 << random_below(r, 11));
    override(m, "metadata.max.retention.bytes=%d", 1024 << random_below(r, 11));
    override(m, "ottla.scrub.interval.ms=%d", 20000 << random_below(r, 6));
    if (m->cluster->tiered.store) configure_tiering(m, r);
    if (m->cluster->members_n > 1) {
        configure_cluster(m, r);
        return;
    }
    override(m, "offsets.topic.replication.factor=1");
    override(m, "transaction.state.log.replication.factor=1");
}

struct config *member_config(const struct member *m, struct strbuf *error) {
    const struct secured *s = &m->cluster->secured;
    const char *overrides[MEMBER_OVERRIDES + SECURED_OVERRIDES];
    for (int i = 0; i < m->overrides_n; i++) overrides[i] = m->overrides[i];
    for (int i = 0; i < s->n; i++) overrides[m->overrides_n + i] = s->overrides[i];
    return config_load(NULL, overrides, m->overrides_n + s->n, NULL, error);
}

int member_format(const struct member *m, struct strbuf *error) {
    char voters[VOTERS_TEXT];
    struct random random;
    char *why = NULL;
    random_seed(&random, clock_entropy());
    struct format_options o = {.fs = fs_real(),
                               .cluster_id =
                                   m->cluster->linked && !is_linked_home(m) ? TARGET_ID : CLUSTER_ID,
                               .node_id = m->id,
                               .dirs = dirs,
                               .dirs_n = m->cluster->dirs_n,
                               .metadata_dir = dirs[0],
                               .controller_listener = "CONTROLLER",
                               .ignore_formatted = true,
                               .now_ms = clock_wall_ms(),
                               .random = &random};
    if (m->cluster->dynamic_voters) {
        o.dynamic_quorum = true;
        o.initial_controllers = member_is_controller(m) ? list_voters(m->cluster, true, true, voters) : NULL;
    }
    int err = format_run(&o, &why);
    if (err) strbuf_addf(error, "%s", why);
    free(why);
    return err;
}
