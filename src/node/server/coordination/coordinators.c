/* Called by server/coordinators/coord_call (for handlers) and node_publish. Calls coord, which has the pure
 * state behind it, and replica and storage/log.
 *
 * Only a thread's own loop touches its coordinators. Their appends are jobs (server/disk_jobs.h), so if a
 * disk is slow, the partitions on other disks continue. */
#include "node/server/coordination/coordinators.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/process/machine.h"
#include "base/io/sim/sim.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/record/batch.h"
#include "kafka/record/compress.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/coordinator/group/shard.h"
#include "node/coordinator/runtime/coord.h"
#include "node/coordinator/runtime/measures.h"
#include "node/coordinator/share/state.h"
#include "node/coordinator/txn/shard.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/producer_ids.h"
#include "node/server/coordination/awaited.h"
#include "node/server/coordination/coord_asks.h"
#include "node/server/coordination/kept_letters.h"
#include "node/server/coordination/markers.h"
#include "node/server/coordination/share_init.h"
#include "node/server/coordination/verification.h"
#include "node/server/network/network.h"
#include "node/server/network/peers.h"
#include "node/server/node.h"
#include "node/server/observe/clients/experience.h"
#include "node/server/observe/events/event_log.h"
#include "node/server/disk_jobs.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/own_append.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"
#include "node/storage/repair/damage.h"

enum { COORDINATOR_STACK = 2 << 20, STOP_RETRY_MS = 5, MAX_BATCH = 1 << 20 };
enum { THREADS_MAX = 64, CORES_PER_THREAD = 2 };

/* The coordinator of one kind on one thread. */
struct coordinator {
    struct coordinators *all;
    struct coordinator_thread *thread;
    struct coord *coord;
    struct coord_config config;
    struct kstr topic;
    uint32_t load_buffer; /* bytes of one read at load */
    size_t max_batch;     /* the topic's max.message.bytes, as last seen */
    int32_t partitions;   /* the topic's number of partitions, used until the topic exists */
};

struct coordinator_thread {
    struct coordinators *all;
    struct loop *loop;
    struct thread thread;
    struct coordinator kinds[COORDINATORS];
    struct peers *peers; /* connects to a broker only when it has a request for it */
    struct markers *markers;
    struct coord_asks *asks;
    struct txn_env txn_env;
    struct group_config group;
    struct group_counters counters;
    struct codec *_Atomic codec; /* for appends that recompress; NULL: an append has taken it */
    struct mail tune;
    atomic_bool tuning;
};

struct coordinators {
    struct node *node;
    /* News and requests go to the first thread's kinds, which pass them on. */
    struct coordinator_thread *threads;
    int threads_n;
    struct coord *teams[COORDINATORS][THREADS_MAX];
    struct txn_config txn;
    struct share_state_config share;
    struct share_state_env share_env;
    struct share_inits *share_inits;
    struct peers *lag_peers;
    atomic_bool alone;
    bool quiet;
};

/* ---- the log ---- */

static struct replica *replica_of(struct coordinator *k, int32_t partition) {
    return replicas_get(k->all->node->partitions->replicas, k->topic.s, (size_t)k->topic.len, partition);
}

/* What is not committed at once. */
struct commit_note {
    struct commit_waiter waiter; /* only for is_committed */
    struct coordinator *owner;
    int32_t partition;
};

/* Any thread. The high watermark counts, however many have what is below it. After OE_NOT_LEADER, nothing is
 * committed until the coordinator has resigned. A failed flush has lost nothing yet. */
static void on_committed(void *arg, int64_t next, int err) {
    struct commit_note *f = arg;
    if (!err || err == OE_TOO_FEW)
        coord_committed(f->owner->coord, f->partition, next);
    else if (err != OE_NOT_LEADER)
        coord_commit_unknown(f->owner->coord, f->partition);
    free(f);
}

struct append_job {
    struct disk_job job; /* first */
    struct coordinator *owner;
    struct replica *replica; /* a reference */
    struct coord_batch *batch;
    int64_t now_ms;
};

static void run_append(struct disk_job *job) {
    const struct append_job *j = (struct append_job *)job;
    struct coordinator *k = j->owner;
    struct coord_batch *batch = j->batch;
    struct commit_note *note = xmalloc(sizeof *note);
    *note = (struct commit_note){.owner = k, .partition = j->replica->index};

    struct own_append a = {
        .batch = batch->bytes,
        .n = batch->n,
        .leader_epoch = batch->leader_epoch,
        .transaction_version = batch->transaction_version,
        .verify = batch->transactional && verification_enabled(k->all->node),
        .guard = batch->guard,
        .now_ms = j->now_ms,
        .codec = atomic_exchange(&k->thread->codec, NULL),
        .committed = on_committed,
        .arg = note,
    };
    if (!a.codec) a.codec = codec_create(); /* another append waits for its disk */

    bool waits = false;
    batch->error = own_append(k->all->node, j->replica, &a, &batch->next, &waits);
    batch->committed = !waits;

    codec_destroy(atomic_exchange(&k->thread->codec, a.codec));
    replica_unref(j->replica);
    if (batch->error || !waits) free(note);
}

static void on_appended(struct disk_job *job) {
    struct coord_batch *batch = ((struct append_job *)job)->batch;
    free(job);
    coord_appended(batch);
}

static int16_t append(void *arg, int32_t partition, struct coord_batch *batch) {
    struct coordinator *k = arg;
    struct replica *p = replica_of(k, partition);
    if (!p) return KERR_NOT_LEADER_OR_FOLLOWER;

    /* All threads of such a directory may hang, and then the job would not even begin. */
    struct logdir *dir = log_dir(p->log);
    if (logdir_hangs(dir)) {
        replica_unref(p);
        return KERR_KAFKA_STORAGE_ERROR;
    }

    struct loop *loop = k->thread->loop;
    struct append_job *j = xmalloc(sizeof *j);
    *j = (struct append_job){{.work = run_append, .done = on_appended}, k, p, batch, loop_wall(loop)};
    disk_job_submit_short(k->all->node, loop, &j->job, dir, own_append_cost_ns(batch->n));
    return KERR_NONE;
}

static void on_end_committed(struct commit_waiter *w, int err) { on_committed(w, w->offset, err); }

static bool is_committed(void *arg, int32_t partition, int32_t leader_epoch, int64_t offset) { /* worker */
    struct coordinator *k = arg;
    struct replica *p = replica_of(k, partition);
    if (!p) {
        coord_commit_unknown(k->coord, partition);
        return false;
    }

    /* The replica may lag behind the coordinator. If its epoch is older, it may still resign and fail the
     * waiter. If it is newer, another node may have led since the load. */
    log_lock(p->log);
    bool is_in_log = replica_leads(p) && p->leader_epoch == leader_epoch && offset <= log_end_offset(p->log);
    if (is_in_log && !replica_has_committed(p, offset)) {
        is_in_log = !replica_open(p, clock_wall_ms());
        replica_try_commit(p);
    }

    bool committed = is_in_log && replica_has_committed(p, offset);
    if (is_in_log && !committed) {
        struct commit_note *f = xmalloc(sizeof *f);
        *f = (struct commit_note){
            .waiter = {.offset = offset, .committed = on_end_committed}, .owner = k, .partition = partition};
        replica_await(p, &f->waiter);
    }
    log_unlock(p->log);
    replica_unref(p);

    if (!is_in_log) coord_commit_unknown(k->coord, partition);
    return committed;
}

static size_t max_batch(void *arg, int32_t partition) {
    struct coordinator *k = arg;
    struct replica *p = replica_of(k, partition);
    if (!p) return k->max_batch;

    if (log_try_lock_to_read(p->log)) {
        k->max_batch = (size_t)log_config(p->log)->max_message_bytes;
        log_unlock(p->log);
    }
    replica_unref(p);
    return k->max_batch;
}

/* With the log's lock held: where the next bytes are; slice->file NULL at the end. */
static int find_slice(const struct coordinator *k, struct replica *p, int64_t offset,
                      struct log_slice *slice) {
    *slice = (struct log_slice){0};
    if (!replica_leads(p)) return OE_NOT_LEADER;
    int err = replica_open(p, clock_wall_ms());
    if (err) return err;
    if (replica_has_unchecked_keys(p)) return OE_NOT_LEADER;

    int64_t start = log_start_offset(p->log), end = log_end_offset(p->log);
    if (offset < start) offset = start;
    if (offset >= end) return 0;
    err = log_read_verified(p->log, offset, k->load_buffer, end, true, NULL, slice);
    return err == OE_CORRUPT ? OE_NOT_LEADER : err; /* the load begins again, and finds it repaired */
}

/* Whole batches only: the slice may end within one. */
static void cut_to_batches(struct strbuf *b) {
    size_t at = 0;
    for (int64_t size;
         (size = batch_peek((const uint8_t *)b->s + at, b->len - at)) > 0 && (size_t)size <= b->len - at;)
        at += (size_t)size;
    if (at) b->len = at; /* none: let the caller see what cannot be a batch */
}

static int read_slice(const struct log_slice *slice, struct strbuf *to) {
    uint8_t *room = strbuf_reserve(to, slice->len);
    if (!room) return OE_LIMIT;
    int64_t n = file_pread(slice->file, room, slice->len, slice->position);
    if (n < 0) return (int)n;
    to->len += (size_t)n;
    cut_to_batches(to);
    return 0;
}

static int read_log(void *arg, int32_t partition, int64_t offset, struct strbuf *to) { /* worker */
    struct coordinator *k = arg;
    struct log_slice slice;
    struct replica *p = replica_of(k, partition);
    if (!p) return OE_NOTFOUND;

    int err;
    do {
        log_lock(p->log);
        err = find_slice(k, p, offset, &slice);
        log_unlock(p->log);
    } while (err == OE_UNVERIFIED && !(err = log_verify_slice(p->log, slice.offset, k->load_buffer)));
    if (!err && slice.file) err = read_slice(&slice, to);
    file_unref(slice.file);
    replica_unref(p);
    return err;
}

static int64_t high_watermark(void *arg, int32_t partition) { /* worker */
    struct replica *p = replica_of(arg, partition);
    if (!p) return 0;
    log_lock(p->log);
    int64_t offset = log_high_watermark(p->log);
    log_unlock(p->log);
    replica_unref(p);
    return offset;
}

static const void *lane_of(void *arg, int32_t partition) {
    struct replica *p = replica_of(arg, partition);
    const void *lane = p ? log_dir(p->log) : NULL;
    if (p) replica_unref(p);
    return lane;
}

static bool disk_hangs(void *arg, int32_t partition) {
    struct replica *p = replica_of(arg, partition);
    bool hangs = p && logdir_hangs(log_dir(p->log));
    if (p) replica_unref(p);
    return hangs;
}

static bool forward(void *arg, struct coord_op *op) {
    struct coordinator *k = arg;
    return coord_asks_forward(k->thread->asks, (enum coordinator_kind)(k - k->thread->kinds), op);
}

/* ---- what share state asks ---- */

/* -1: the partition does not exist. */
static int32_t find_leader_epoch(void *arg, const struct uuid *topic, int32_t partition) {
    struct coordinators *c = arg;
    struct image *image = node_image(c->node);
    const struct topic *t = image_topic_by_id(image, topic);
    const struct partition *p = t ? topic_partition(t, partition) : NULL;
    int32_t epoch = p ? p->leader_epoch : -1;
    image_unref(image);
    return epoch;
}

static bool partition_exists(void *arg, const struct uuid *topic, int32_t partition) {
    return find_leader_epoch(arg, topic, partition) >= 0;
}

static bool keeps_letters(void *arg, struct kstr group, const struct uuid *topic) {
    struct coordinators *c = arg;
    struct image *image = node_image(c->node);
    bool keeps = share_letters_are_kept(image, group, topic);
    image_unref(image);
    return keeps;
}

struct pruning {
    struct job job;
    struct node *node;
    struct replica *replica;
    int64_t offset;
};

/* As DeleteRecords does: segments that are wholly below go with the next retention round. On a worker. */
static void prune_log(struct job *job) {
    struct pruning *pruning = container_of(job, struct pruning, job);
    struct housekeeping *housekeeping = pruning->node->partitions->housekeeping;
    struct replica *p = pruning->replica;
    int64_t offset = pruning->offset;
    free(pruning);

    log_lock(p->log);
    bool ours =
        !p->deleted && replica_leads(p) && log_is_open(p->log) && offset <= log_high_watermark(p->log);
    if (ours && offset > log_start_offset(p->log)) {
        int err = log_delete_records(p->log, offset);
        if (err)
            LOG_WARN("coord", "%s-%d: records before %lld cannot be deleted: %s", coord_share_kind.topic,
                     p->index, (long long)offset, oerr_text(err));
        else
            replica_wake(p);
    }
    log_unlock(p->log);
    replica_unref(p);
    if (housekeeping) housekeeping_wake(housekeeping);
}

static void prune(void *arg, int32_t partition, int64_t offset) {
    struct coordinators *c = arg;
    struct replica *p =
        c->node->workers ? replica_of(&c->threads->kinds[COORDINATOR_SHARE], partition) : NULL;
    if (!p) return;

    struct pruning *pruning = xmalloc(sizeof *pruning);
    *pruning = (struct pruning){{.work = prune_log, .lane = log_dir(p->log)}, c->node, p, offset};
    workers_submit(c->node->workers, &pruning->job);
}

/* ---- which partitions are ours ---- */

static bool leads(const struct coordinators *c, const struct topic *t, int32_t i) {
    return t && topic_leader(t, i) == c->node->id;
}

static void compare(struct coordinator *k, const struct topic *before, const struct topic *after) {
    int32_t n = after ? after->partitions_n : 0;
    /* The number of partitions counts from when the topic is first seen: later ones would move keys to other
     * partitions. */
    if (!before && after) coord_set_partitions(k->coord, after->partitions_n);
    if (before && before->partitions_n > n) n = before->partitions_n;
    for (int32_t i = 0; i < n; i++) {
        bool was = leads(k->all, before, i), is = leads(k->all, after, i);
        if (was && (!is || !uuid_equal(&before->id, &after->id))) {
            coord_resigned(k->coord, i);
            was = false;
        }
        if (is &&
            (!was || topic_partition(before, i)->leader_epoch != topic_partition(after, i)->leader_epoch))
            coord_elected(k->coord, i, topic_partition(after, i)->leader_epoch);
    }
}

static struct kstr name_of(const struct topic *t) { return (struct kstr){t->name, t->name_len}; }

static struct coordinator *of_topic(struct coordinators *c, const struct topic *t) {
    for (int i = 0; t && i < COORDINATORS; i++)
        if (kstr_equal(name_of(t), c->threads->kinds[i].topic)) return &c->threads->kinds[i];
    return NULL;
}

static void follow_topics(struct coordinators *c, const struct image_delta *delta, bool deleted) {
    for (int32_t i = 0; i < delta->topics_n; i++) {
        const struct topic_change *t = &delta->topics[i];
        struct coordinator *k = of_topic(c, t->after ? t->after : t->before);
        if (k && deleted == !t->after) compare(k, t->before, t->after);
    }
}

static void tell_deleted(struct coordinators *c, const struct image_delta *delta) {
    struct kstr *names = xcalloc((size_t)delta->topics_n + 1, sizeof *names);
    struct uuid *ids = xcalloc((size_t)delta->topics_n + 1, sizeof *ids);
    int32_t n = 0;
    for (int32_t i = 0; i < delta->topics_n; i++) {
        const struct topic_change *t = &delta->topics[i];
        if (!t->before || t->after || of_topic(c, t->before)) continue;
        names[n] = name_of(t->before);
        ids[n++] = t->id;
    }
    for (int i = 0; n && i < COORDINATORS; i++)
        coord_topics_deleted(c->threads->kinds[i].coord, names, ids, n);
    free(names);
    free(ids);
}

/* Kinds that need the metadata get the image and its changes. */
static void tell_metadata(struct coordinators *c, const struct image_delta *delta) {
    struct kstr *changed = xcalloc((size_t)delta->topics_n + 1, sizeof *changed);
    bool added = false;
    for (int32_t i = 0; i < delta->topics_n; i++) {
        const struct topic_change *t = &delta->topics[i];
        changed[i] = name_of(t->after ? t->after : t->before);
        added |= !t->before;
    }
    for (int i = 0; i < COORDINATORS; i++)
        coord_metadata(c->threads->kinds[i].coord, delta->after, changed, delta->topics_n, added);
    free(changed);
}

static void follow_brokers(struct coordinators *c, const struct image *image) {
    atomic_store(&c->alone, image_brokers_n(image) <= 1);
    if (coordinators_alone(c)) return;

    for (int i = 0; i < c->threads_n; i++) peers_changed(c->threads[i].peers);
    peers_changed(c->lag_peers);
}

void coordinators_apply(struct coordinators *c, const struct image_delta *delta) {
    if (delta->brokers_changed) follow_brokers(c, delta->after);
    follow_topics(c, delta, true); /* first: another topic may have the name now */
    follow_topics(c, delta, false);
    tell_metadata(c, delta);
    tell_deleted(c, delta);
}

void coordinators_led_late(struct coordinators *c, const struct replica *p) {
    int32_t epoch;
    replica_led_by(p, &epoch);
    for (int i = 0; i < COORDINATORS; i++)
        if (kstr_equal((struct kstr){p->topic->name, p->topic->name_len}, c->threads->kinds[i].topic))
            coord_elected(c->threads->kinds[i].coord, p->index, epoch);
}

/* ---- life ---- */

static enum group_migration migration_policy(const struct config *k) {
    static const char *const names[] = {[MIGRATION_DISABLED] = "disabled",
                                        [MIGRATION_UPGRADE] = "upgrade",
                                        [MIGRATION_DOWNGRADE] = "downgrade",
                                        [MIGRATION_BIDIRECTIONAL] = "bidirectional"};
    for (int i = MIGRATION_DISABLED; i < MIGRATION_BIDIRECTIONAL; i++)
        if (!strcasecmp(config_string(k, CFG_GROUP_CONSUMER_MIGRATION_POLICY), names[i]))
            return (enum group_migration)i;
    return MIGRATION_BIDIRECTIONAL;
}

static void assignors(const struct config *k, struct group_config *g) {
    static const char *const names[ASSIGNORS_MAX] = {
        [ASSIGNOR_UNIFORM] = "uniform", [ASSIGNOR_RANGE] = "range"};
    struct config_list list = config_list(k, CFG_GROUP_CONSUMER_ASSIGNORS);
    for (int32_t i = 0; i < (int32_t)list.n && g->assignors_n < ASSIGNORS_MAX; i++)
        for (int a = 0; a < ASSIGNORS_MAX; a++)
            if (!strcmp(list.items[i], names[a])) g->assignors[g->assignors_n++] = (enum group_assignor)a;
    if (!g->assignors_n) g->assignors[g->assignors_n++] = ASSIGNOR_UNIFORM;
}

static struct group_config group_settings(const struct config *k) {
    struct group_config g = {
        .classic = group_classic_config_load(k),
        .consumer = group_consumer_config_load(k),
        .share = group_share_config_load(k),
        .streams = group_streams_config_load(k),
        .offsets = group_offsets_config_load(k),
        .migration = migration_policy(k),
    };
    assignors(k, &g);

    const char *tags = config_raw(k, config_def(CFG_GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS)->name);
    snprintf(g.streams_tags, sizeof g.streams_tags, "%s", tags ?: "");
    return g;
}

static int64_t take_producer_id(void *arg) {
    struct coordinator_thread *t = arg;
    return producer_ids_take(t->all->node);
}

static int16_t transaction_version(void *arg) {
    struct coordinator_thread *t = arg;
    struct image *image = node_image(t->all->node);
    int16_t level = image_feature(image, "transaction.version");
    image_unref(image);
    return level;
}

static void send_markers(void *arg, const struct txn_markers *m) {
    struct coordinator_thread *t = arg;
    for (int i = 0; m->commit && i < m->partitions->n; i++)
        experience_note_commit(t->all->node, m->id, m->partitions->at[i].name);
    markers_send(t->markers, m);
}

static void note_timeout(void *arg, struct kstr id, const struct txn_partitions *partitions,
                         int32_t timeout_ms) {
    struct coordinator_thread *t = arg;
    for (int i = 0; i < partitions->n; i++)
        experience_note_timeout(t->all->node, id, partitions->at[i].name, timeout_ms);
}

static void set_up_groups(struct coordinator_thread *t, const struct config *k) {
    t->group = group_settings(k);
    t->group.counters = &t->counters;
    t->group.events = event_log_sink(t->all->node->event_log);
    t->group.stall_threshold_ms = config_group_stall_threshold_ms(k);
    t->kinds[COORDINATOR_GROUP] = (struct coordinator){
        .config = {.kind = &coord_group_kind,
                   .shard = &t->group,
                   .write_timeout_ms = (int32_t)config_int(k, CFG_OFFSETS_COMMIT_TIMEOUT_MS),
                   .compression = (int32_t)config_int(k, CFG_OFFSETS_TOPIC_COMPRESSION_CODEC),
                   .check = simulated()},
        .load_buffer = (uint32_t)config_int(k, CFG_OFFSETS_LOAD_BUFFER_SIZE),
        .partitions = (int32_t)config_int(k, CFG_OFFSETS_TOPIC_NUM_PARTITIONS),
    };
}

static void set_up_transactions(struct coordinator_thread *t, const struct config *k) {
    t->txn_env = (struct txn_env){t, take_producer_id, transaction_version, send_markers, note_timeout};
    t->kinds[COORDINATOR_TXN] = (struct coordinator){
        .config = {.kind = &coord_txn_kind,
                   .shard = &t->all->txn,
                   .env = &t->txn_env,
                   .write_timeout_ms = (int32_t)config_int(k, CFG_REQUEST_TIMEOUT_MS),
                   .compression = COMPRESSION_NONE},
        .load_buffer = (uint32_t)config_int(k, CFG_TRANSACTION_STATE_LOG_LOAD_BUFFER_SIZE),
        .partitions = (int32_t)config_int(k, CFG_TRANSACTION_STATE_LOG_NUM_PARTITIONS),
    };
}

static void set_up_share_state(struct coordinator_thread *t, const struct config *k) {
    t->kinds[COORDINATOR_SHARE] = (struct coordinator){
        .config = {.kind = &coord_share_kind,
                   .shard = &t->all->share,
                   .env = &t->all->share_env,
                   .write_timeout_ms = (int32_t)config_int(k, CFG_SHARE_COORDINATOR_WRITE_TIMEOUT_MS),
                   .compression =
                       (int32_t)config_int(k, CFG_SHARE_COORDINATOR_STATE_TOPIC_COMPRESSION_CODEC)},
        .load_buffer = (uint32_t)config_int(k, CFG_SHARE_COORDINATOR_LOAD_BUFFER_SIZE),
        .partitions = (int32_t)config_int(k, CFG_SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS),
    };
}

static void on_tune(struct mail *m) {
    struct coordinator_thread *t = container_of(m, struct coordinator_thread, tune);
    atomic_store(&t->tuning, false);
    struct config *config = node_config(t->all->node);
    struct group_config now = group_settings(config);
    config_unref(config);
    t->group.consumer.assignment_interval = now.consumer.assignment_interval;
    t->group.share.assignment_interval = now.share.assignment_interval;
    t->group.streams.assignment_interval = now.streams.assignment_interval;
}

void coordinators_reconfigure(struct coordinators *c) {
    for (struct coordinator_thread *t = c->threads; t < c->threads + c->threads_n; t++)
        if (!atomic_exchange(&t->tuning, true)) loop_post(t->loop, &t->tune);
}

static void *run(void *arg) {
    loop_run(((struct coordinator_thread *)arg)->loop);
    return NULL;
}

static void start_threads(struct coordinators *c) {
    for (int i = 0; i < c->threads_n; i++) {
        char name[24] = "coordinator";
        if (i) snprintf(name, sizeof name, "coordinator-%d", i);
        int err = thread_start(&c->threads[i].thread, name, COORDINATOR_STACK, run, &c->threads[i]);
        ASSERT(err == 0);
    }
}

static void create_coordinator(struct coordinator_thread *t, enum coordinator_kind kind) {
    struct coordinators *c = t->all;
    struct coordinator *k = &t->kinds[kind];
    struct coord_log_ops ops = {.arg = k,
                                .append = append,
                                .max_batch = max_batch,
                                .read = read_log,
                                .lane = lane_of,
                                .committed = is_committed,
                                .high_watermark = high_watermark,
                                .hangs = disk_hangs,
                                .forward = forward};
    k->all = c;
    k->thread = t;
    k->max_batch = MAX_BATCH;
    k->topic = kstr_of(k->config.kind->topic);
    if (config_serves_metrics(c->node->config))
        k->config.measures = coord_measures_new(kind == COORDINATOR_SHARE ? SHARE_STATE_WRITE : COORD_NO_API);
    uint64_t seed = c->node->seed + (uint64_t)(t - c->threads);
    k->coord = coord_create(t->loop, c->node->workers, &k->config, &ops, k->partitions, seed);
    c->teams[kind][t - c->threads] = k->coord;
}

/* The default is too many for a small machine: the network loops need more time for a commit than a
 * coordinator does. */
static int count_threads(const struct config *config) {
    int64_t wanted = config_int(config, CFG_GROUP_COORDINATOR_THREADS);
    bool is_set = config_raw(config, config_def(CFG_GROUP_COORDINATOR_THREADS)->name);
    int most = is_set ? THREADS_MAX : (machine_cores() + CORES_PER_THREAD - 1) / CORES_PER_THREAD;
    return wanted < most ? (int)wanted : most;
}

static void prepare_thread(struct coordinators *c, struct coordinator_thread *t,
                           const struct config *config) {
    t->all = c;
    t->loop = loop_create();
    t->codec = codec_create();
    t->tune.deliver = on_tune;
    loop_put_under_watch(t->loop, c->node->network->loop_watch, "coordinator", COORDINATOR_STACK);

    set_up_groups(t, config);
    set_up_transactions(t, config);
    set_up_share_state(t, config);
    for (int kind = 0; kind < COORDINATORS; kind++) create_coordinator(t, (enum coordinator_kind)kind);

    t->peers = peers_create(c->node, t->loop);
    t->asks = coord_asks_create(c->node, t->peers);
    t->markers = markers_create(c->node, t->kinds[COORDINATOR_TXN].coord, t->peers);
}

static void prepare_threads(struct coordinators *c, const struct config *config) {
    c->txn = txn_config_load(config);
    c->share = share_state_config_load(config);
    c->share_env = (struct share_state_env){.arg = c,
                                            .exists = partition_exists,
                                            .prune = prune,
                                            .keeps_letters = keeps_letters,
                                            .leader_epoch = find_leader_epoch};

    c->threads_n = count_threads(config);
    c->threads = xcalloc((size_t)c->threads_n, sizeof *c->threads);
    for (int i = 0; i < c->threads_n; i++) prepare_thread(c, &c->threads[i], config);
    for (int kind = 0; kind < COORDINATORS; kind++) coord_form_team(c->teams[kind], c->threads_n);
}

void coordinators_start(struct node *n, struct image *image) {
    struct coordinators *c = xcalloc(1, sizeof *c);
    c->node = n;
    struct config *config = node_config(n);
    prepare_threads(c, config);
    config_unref(config);

    struct loop *first = c->threads->loop;
    atomic_init(&c->alone, image_brokers_n(image) <= 1);
    c->lag_peers = peers_create(n, first);
    c->share_inits = share_inits_create(n, first);

    for (int i = 0; i < COORDINATORS; i++) {
        struct coordinator *k = &c->threads->kinds[i];
        coord_metadata(k->coord, image, NULL, 0, false);
        compare(k, NULL, image_topic_by_name(image, k->topic.s, (size_t)k->topic.len));
    }

    n->coordinators = c; /* first: a thread needs it as soon as it has loaded a prepared transaction */
    start_threads(c);
}

/* ---- what every thread has to do ---- */

struct errand {
    struct mail mail;
    struct timer timer;
    struct coordinator_thread *thread;
    bool (*attempt)(struct coordinator_thread *t);
    int retry_ms;
    struct awaited *awaited;
};

static void attempt_errand(struct errand *e) {
    struct loop *loop = e->thread->loop;
    if (e->attempt(e->thread))
        awaited_arrive(e->awaited);
    else
        loop_timer_set(loop, &e->timer, loop_now(loop) + e->retry_ms);
}

static void on_errand(struct mail *m) { attempt_errand(container_of(m, struct errand, mail)); }

static void on_errand_timer(struct timer *t) { attempt_errand(container_of(t, struct errand, timer)); }

/* Each thread repeats `attempt` until it returns true. Returns when all have succeeded. */
static void run_on_all(struct coordinators *c, bool (*attempt)(struct coordinator_thread *t), int retry_ms) {
    struct errand *errands = xcalloc((size_t)c->threads_n, sizeof *errands);
    struct awaited awaited = {.left = c->threads_n};
    awaited_init(&awaited);

    for (int i = 0; i < c->threads_n; i++) {
        errands[i] = (struct errand){.mail.deliver = on_errand,
                                     .timer.on_due = on_errand_timer,
                                     .thread = &c->threads[i],
                                     .attempt = attempt,
                                     .retry_ms = retry_ms,
                                     .awaited = &awaited};
        loop_post(c->threads[i].loop, &errands[i].mail);
    }
    awaited_wait(&awaited);
    awaited_destroy(&awaited);
    free(errands);
}

static bool try_to_catch_up(struct coordinator_thread *t) {
    bool done = true;
    for (int i = 0; i < COORDINATORS; i++) done &= coord_catch_up(t->kinds[i].coord);
    return done;
}

void coordinators_catch_up(struct coordinators *c) { run_on_all(c, try_to_catch_up, 1); }

/* False: a load, a write or a request to another broker has yet to end. */
static bool try_to_stop(struct coordinator_thread *t) {
    struct coordinators *c = t->all;
    bool stopped = markers_stop(t->markers);
    if (t == c->threads) {
        stopped &= share_inits_stop(c->share_inits);
        peers_stop(c->lag_peers);
    }

    peers_stop(t->peers);
    stopped &= coord_asks_idle(t->asks);
    for (int i = 0; i < COORDINATORS; i++) stopped &= coord_stop(t->kinds[i].coord);
    return stopped;
}

void coordinators_quiet(struct coordinators *c) {
    run_on_all(c, try_to_stop, STOP_RETRY_MS);
    c->quiet = true;
}

/* ---- the end ---- */

void coordinators_end(struct coordinators *c) {
    ASSERT(c->quiet);
    for (int i = 0; i < c->threads_n; i++) loop_stop(c->threads[i].loop);
    for (int i = 0; i < c->threads_n; i++) thread_join(&c->threads[i].thread);
}

bool coordinators_settle(struct coordinators *c) {
    bool any = false;
    for (int i = 0; i < c->threads_n; i++) any |= loop_deliver(c->threads[i].loop);
    return any;
}

static void destroy_thread(struct coordinator_thread *t) {
    markers_destroy(t->markers);
    coord_asks_destroy(t->asks);
    peers_destroy(t->peers);
    for (int i = 0; i < COORDINATORS; i++) {
        coord_destroy(t->kinds[i].coord);
        coord_measures_free(t->kinds[i].config.measures);
    }
    codec_destroy(t->codec);
    loop_destroy(t->loop);
}

void coordinators_destroy(struct coordinators *c) {
    share_inits_destroy(c->share_inits);
    peers_destroy(c->lag_peers);
    for (int i = 0; i < c->threads_n; i++) destroy_thread(&c->threads[i]);
    free(c->threads);
    free(c);
}

/* ---- any thread ---- */

bool coordinators_alone(const struct coordinators *c) {
    return atomic_load_explicit(&c->alone, memory_order_relaxed);
}

struct peers *coordinators_lag_peers(const struct coordinators *c) {
    return c->lag_peers;
}

struct peers *coordinators_peers(const struct coordinators *c) {
    return c->threads->peers;
}

struct share_inits *coordinators_share_inits(const struct coordinators *c) {
    return c->share_inits;
}

struct coord *coordinators_get(const struct coordinators *c, enum coordinator_kind kind) {
    ASSERT(kind >= 0 && kind < COORDINATORS);
    return c->threads->kinds[kind].coord;
}

bool coordinators_add_measures(const struct coordinators *c, struct coord_measures_view *views) {
    if (!c->threads->kinds->config.measures) return false;

    for (struct coordinator_thread *t = c->threads; t < c->threads + c->threads_n; t++)
        for (int i = 0; i < COORDINATORS; i++)
            coord_measures_add_to(t->kinds[i].config.measures, clock_mono_ms(), &views[i]);
    return true;
}

int64_t coordinators_group_count(const struct coordinators *c, enum group_count which) {
    int64_t sum = 0;
    for (int i = 0; i < c->threads_n; i++) sum += counter_get(&c->threads[i].counters.of[which]);
    return sum;
}

int64_t coordinators_cpu_ns(const struct coordinators *c) {
    int64_t sum = 0;
    for (int i = 0; i < c->threads_n; i++) sum += thread_cpu_ns(&c->threads[i].thread);
    return sum / c->threads_n;
}

struct kstr coordinators_topic(const struct coordinators *c, enum coordinator_kind kind) {
    ASSERT(kind >= 0 && kind < COORDINATORS);
    return c->threads->kinds[kind].topic;
}
