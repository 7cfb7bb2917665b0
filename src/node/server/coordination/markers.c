/* Called by handlers/write_txn_markers, and by txn through server/coordinators/coordinators. Calls
 * server/partitions/own_append and coord; for partitions with other leaders server/coordinators/gather, which
 * reaches their handlers/write_txn_markers.
 *
 * A job of the coordinator writes markers until all partitions are settled, repeats those that failed
 * temporarily, and then reports. Each attempt uses the leaders in the newest metadata. A partition that the
 * metadata no longer has needs no marker. If a log has seen a newer epoch of the producer, it no longer
 * belongs to this transaction. If another broker is the coordinator by now, the job ends: the new coordinator
 * writes the markers.
 *
 * A durable transaction's job waits for the disk three times: for the outcome, then for the markers,
 * and after its report for the completion.
 *
 * A job never leaves the thread of its transaction's shard. So all markers of one transactional id reach a
 * broker over one connection, and none can overtake another on the way. */
#include "node/server/coordination/markers.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "api/write_txn_markers.h"
#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/record/control.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/txn/shard.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/network/peers.h"
#include "node/server/network/error_map.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"
#include "node/server/partitions/own_append.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"

enum {
    MARKER_BYTES = 128,
    FIRST_RETRY_MS = 10,
    LAST_RETRY_MS = 200,
    AT_ONCE = 10000, /* partitions of one request to another broker */
    SHORT_JOB = 64,  /* markers */
};

/* ---- one marker ---- */

static void settle(struct marker_write *w) {
    if (atomic_fetch_sub(&w->left, 1) == 1) w->done(w);
}

static void on_committed(void *arg, int64_t next, int err) { /* any thread */
    struct marker_slot *s = arg;
    if (err) s->error = kerr_of_commit(err);
    settle(s->write);
}

/* Call it after the append, and before the slot is settled. */
static void await_disk(struct marker_slot *s) {
    if (!s->write->is_durable) return;
    s->write->left++;
    own_await_disk(s->write->node, s->topic, s->partition, on_committed, s);
}

/* Returns 0 and sets s->replica, or an error after which the marker is tried again. A job would wait for as
 * long as a recovery takes or a disk hangs, and so would the markers behind it. */
static int16_t find_replica(struct marker_slot *s) {
    struct replica *p =
        replicas_get(s->write->node->partitions->replicas, s->topic.s, (size_t)s->topic.len, s->partition);
    if (!p) return KERR_UNKNOWN_TOPIC_OR_PARTITION;

    bool recovers = replica_recovers(p);
    if (recovers || logdir_hangs(log_dir(p->log))) {
        replica_unref(p);
        return recovers ? KERR_NOT_LEADER_OR_FOLLOWER : KERR_KAFKA_STORAGE_ERROR;
    }
    s->replica = p;
    return KERR_NONE;
}

static void to_log(struct marker_slot *s) { /* in a job */
    struct marker_write *w = s->write;
    struct replica *p = s->replica;
    uint8_t bytes[MARKER_BYTES];
    struct batch_options o = BATCH_OPTIONS_NONE;
    int64_t next = 0;
    bool waits = false;
    o.producer_id = w->producer_id;
    o.producer_epoch = w->epoch;
    o.transactional = true;
    struct own_append a = {
        .batch = bytes,
        .n = marker_batch_write(bytes, &o, w->commit, w->coordinator_epoch, w->now_ms),
        .leader_epoch = -1,
        .transaction_version = w->transaction_version,
        .now_ms = w->now_ms,
        .committed = on_committed,
        .arg = s,
    };
    ASSERT(a.n <= sizeof bytes);
    w->left++; /* the commit may settle the slot before await_disk */
    int16_t error = own_append(w->node, p, &a, &next, &waits);
    replica_unref(p);
    if (error) s->error = error; /* else it is what comes of the waiting, which may be over by now */
    if (!error) await_disk(s);
    if (error || !waits) settle(w);
    settle(w);
}

static void on_group_done(struct coord_op *op) { /* the thread of the groups' partition */
    struct marker_slot *s = op->owner;
    switch (op->error) {
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS:
    case KERR_NOT_COORDINATOR: s->error = KERR_NOT_LEADER_OR_FOLLOWER; break;
    default: s->error = op->error; break;
    }
    if (!s->error) await_disk(s);
    settle(s->write);
}

static void to_group(struct marker_slot *s) {
    const struct marker_write *w = s->write;
    s->marker = (struct coord_marker){
        .producer_id = w->producer_id,
        .time_ms = w->now_ms,
        .partition = s->partition,
        .coordinator_epoch = w->coordinator_epoch,
        .epoch = w->epoch,
        .transaction_version = w->transaction_version,
        .commit = w->commit,
    };
    s->op = (struct coord_op){.api = COORD_MARKER, .request = &s->marker, .done = on_group_done, .owner = s};
    coord_submit(coordinators_get(w->node->coordinators, COORDINATOR_GROUP), &s->op, 1);
}

/* ---- markers for this broker ---- */

/* The markers that one call writes to one log directory, in their order. */
struct directory_job {
    struct disk_job job; /* first */
    struct directory_job *next;
    struct logdir *dir;
    struct marker_slot *first, **last;
    int32_t n;
};

static void write_to_directory(struct disk_job *job) {
    for (struct marker_slot *s = ((struct directory_job *)job)->first, *next; s; s = next) {
        next = s->next; /* a slot that is settled may be freed */
        to_log(s);
    }
}

static void free_directory_job(struct disk_job *job) { free(job); }

static void add_to_directory_job(struct directory_job **jobs, struct marker_slot *s) {
    struct logdir *dir = log_dir(s->replica->log);
    struct directory_job *j = *jobs;
    while (j && j->dir != dir) j = j->next;
    if (!j) {
        j = xmalloc(sizeof *j);
        *j = (struct directory_job){
            {.work = write_to_directory, .done = free_directory_job}, *jobs, dir, .last = &j->first};
        *jobs = j;
    }

    s->next = NULL;
    *j->last = s;
    j->last = &s->next;
    j->n++;
}

/* Pass the list to submit_directory_jobs afterwards. */
static void add_local_marker(struct directory_job **jobs, struct marker_slot *s) {
    struct marker_write *w = s->write;
    bool is_valid = w->producer_id >= 0; /* a WriteTxnMarkers request may name any id */
    if (is_valid && kstr_equal(s->topic, coordinators_topic(w->node->coordinators, COORDINATOR_GROUP))) {
        to_group(s);
        return;
    }

    s->error = is_valid ? find_replica(s) : KERR_UNKNOWN_SERVER_ERROR;
    if (s->error)
        settle(w);
    else
        add_to_directory_job(jobs, s);
}

static void submit_directory_jobs(struct directory_job *jobs, struct loop *loop) {
    for (struct directory_job *j = jobs, *next; j; j = next) {
        struct node *node = j->first->write->node;
        next = j->next;
        if (j->n <= SHORT_JOB)
            disk_job_submit_short(node, loop, &j->job, j->dir, j->n * own_append_cost_ns(MARKER_BYTES));
        else
            disk_job_submit(node, loop, &j->job, j->dir);
    }
}

/* Its end is one settle() for each slot and one more. */
static void prepare(struct marker_write *w) {
    w->now_ms = clock_wall_ms();
    atomic_init(&w->left, w->n + 1);
    for (int32_t i = 0; i < w->n; i++) {
        w->slots[i].write = w;
        w->slots[i].error = KERR_NONE;
    }
}

void marker_writes_begin(struct marker_write *writes, int32_t n, struct loop *loop) {
    struct directory_job *jobs = NULL;
    for (int32_t k = 0; k < n; k++) {
        struct marker_write *w = &writes[k];
        prepare(w);
        for (int32_t i = 0; i < w->n; i++) add_local_marker(&jobs, &w->slots[i]);
        settle(w);
    }
    submit_directory_jobs(jobs, loop);
}

/* ---- markers for other brokers ---- */

#define ASKED struct write_txn_markers_request_writable_txn_marker
#define ASKED_TOPIC struct write_txn_markers_request_writable_txn_marker_topic
#define TOPIC_RESULT struct write_txn_markers_response_writable_txn_marker_topic_result

static struct marker_slot *slot_of(struct gathered *g) { return container_of(g, struct marker_slot, link); }

/* What fits into one request. The answer names a marker by its producer, so that another transaction of one
 * that is in the request waits. */
static int32_t take_markers_for_request(struct gather_list *waiting, struct gather_list *taken) {
    struct gather_list left;
    struct hashmap writes; /* by producer id */
    int32_t n = 0;
    gather_list_init(&left);
    hashmap_init(&writes, 0);
    for (struct gathered *g; n < AT_ONCE && (g = gather_list_take(waiting));) {
        struct marker_write *w = slot_of(g)->write;
        const struct marker_write *known = hashmap_get(&writes, &w->producer_id, sizeof w->producer_id);
        if (!known) hashmap_put(&writes, &w->producer_id, sizeof w->producer_id, w);
        bool fits = !known || known == w;
        gather_list_add(fits ? taken : &left, g);
        n += fits;
    }
    gather_list_append(&left, waiting);
    gather_list_append(waiting, &left);
    hashmap_free(&writes);
    return n;
}

/* One marker for each write, whose slots are adjacent, and by topic. */
static const void *build(struct gather_list *waiting, struct gather_list *taken, struct arena *a) {
    int32_t n = take_markers_for_request(waiting, taken);
    struct write_txn_markers_request *q = arena_calloc(a, 1, sizeof *q);
    ASKED *m = arena_calloc(a, (size_t)n, sizeof *m);
    ASKED_TOPIC *t = arena_calloc(a, (size_t)n, sizeof *t);
    int32_t *index = arena_calloc(a, (size_t)n, sizeof *index);
    const struct marker_slot *last = NULL;
    if (!q || !m || !t || !index) return NULL;
    q->markers = m--;
    t--;
    for (struct gathered *g = taken->first; g; g = g->next) {
        const struct marker_slot *s = slot_of(g);
        const struct marker_write *w = s->write;
        bool new_marker = !last || last->write != w;
        if (new_marker) {
            *++m = (ASKED){.producer_id = w->producer_id,
                           .producer_epoch = w->epoch,
                           .transaction_result = w->commit,
                           .coordinator_epoch = w->coordinator_epoch,
                           .transaction_version = (int8_t)w->transaction_version,
                           .is_durable = w->is_durable,
                           .topics = t + 1};
            q->markers_n++;
        }
        if (new_marker || !kstr_equal(last->topic, s->topic)) {
            *++t = (ASKED_TOPIC){.name = s->topic, .partition_indexes = index};
            m->topics_n++;
        }
        t->partition_indexes_n++;
        *index++ = s->partition;
        last = s;
    }
    return q;
}

/* What the answer names a slot by. */
struct marker_name {
    int64_t producer_id;
    struct kstr topic;
    int32_t partition;
    struct marker_slot *slot;
};

static int by_name(const void *a, const void *b) {
    const struct marker_name *x = a, *y = b;
    if (x->producer_id != y->producer_id) return x->producer_id < y->producer_id ? -1 : 1;
    if (x->partition != y->partition) return x->partition < y->partition ? -1 : 1;
    if (x->topic.len != y->topic.len) return x->topic.len < y->topic.len ? -1 : 1;
    return memcmp(x->topic.s, y->topic.s, (size_t)x->topic.len);
}

static void take_results(const struct write_txn_markers_response *r, const struct marker_name *names,
                         size_t n) {
    for (int32_t m = 0; m < r->markers_n; m++)
        for (int32_t i = 0; i < r->markers[m].topics_n; i++) {
            const TOPIC_RESULT *t = &r->markers[m].topics[i];
            for (int32_t k = 0; k < t->partitions_n; k++) {
                struct marker_name key = {.producer_id = r->markers[m].producer_id,
                                          .topic = t->name,
                                          .partition = t->partitions[k].partition_index};
                struct marker_name *found = bsearch(&key, names, n, sizeof key, by_name);
                if (found) found->slot->error = t->partitions[k].error_code;
            }
        }
}

/* What the answer does not name is tried again, as what was not answered. */
static void answered(struct gathered *taken, int err, const void *response) {
    size_t n = 0;
    for (struct gathered *g = taken; g; g = g->next, n++) slot_of(g)->error = KERR_NETWORK_EXCEPTION;
    struct marker_name *names = xcalloc(n, sizeof *names);
    n = 0;
    for (struct gathered *g = taken; g; g = g->next) {
        struct marker_slot *s = slot_of(g);
        names[n++] = (struct marker_name){s->write->producer_id, s->topic, s->partition, s};
    }
    qsort(names, n, sizeof *names, by_name);
    if (!err) take_results(response, names, n);
    free(names);
    for (struct gathered *g = taken, *next; g; g = next) {
        next = g->next;
        settle(slot_of(g)->write);
    }
}

static const struct gather_kind to_brokers = {
    .key = API_WRITE_TXN_MARKERS, .build = build, .answered = answered};

/* ---- the coordinator's jobs ---- */

struct markers {
    struct node *node;
    struct loop *loop;
    struct coord *txn;       /* this thread's member of the team */
    struct gather *others;   /* to other brokers */
    struct marker_job *jobs; /* all */
    int running;             /* how many jobs are not waiting for their timer */
    bool stopped;
};

struct marker_job {
    struct marker_write write;
    struct markers *all;
    struct marker_job *next, **link;
    struct mail mail;
    struct timer timer;
    int64_t retry_ms;
    bool is_outcome_on_disk;
    struct coord_op op;
    struct txn_marked marked;
    struct kstr id;
    char text[]; /* id and names */
};

static void free_job(struct marker_job *j) {
    *j->link = j->next;
    if (j->next) j->next->link = j->link;
    free(j->write.slots);
    free(j);
}

static void to_leaders(struct marker_job *j) {
    struct marker_write *w = &j->write;
    struct image *image = node_image(w->node);
    struct directory_job *local = NULL;
    prepare(w);
    for (int32_t i = 0; i < w->n; i++) {
        struct marker_slot *s = &w->slots[i];
        const struct partition *p = image_partition(image, s->topic.s, (size_t)s->topic.len, s->partition);
        if (p && p->leader == w->node->id) {
            add_local_marker(&local, s);
        } else if (p && p->leader != NO_LEADER) {
            gather_add(j->all->others, p->leader, &s->link);
        } else {
            s->error = KERR_LEADER_NOT_AVAILABLE;
            settle(w);
        }
    }
    image_unref(image);
    submit_directory_jobs(local, j->all->loop);
    settle(w);
}

static void await_state_on_disk(struct marker_job *j, void (*done)(void *job, int64_t next, int err)) {
    struct node *n = j->all->node;
    own_await_disk(n, coordinators_topic(n->coordinators, COORDINATOR_TXN),
                   coord_partition_of(j->all->txn, j->id), done, j);
}

static void on_begin(struct mail *m);

static void on_outcome_flushed(void *job, int64_t next, int err) { /* any thread */
    struct marker_job *j = job;
    if (err) {
        for (int32_t i = 0; i < j->write.n; i++) j->write.slots[i].error = KERR_NOT_COORDINATOR;
        j->write.done(&j->write);
        return;
    }

    j->is_outcome_on_disk = true;
    j->mail.deliver = on_begin;
    loop_post(j->all->loop, &j->mail);
}

static void run(struct marker_job *j) {
    ASSERT(j->write.n > 0);
    if (j->write.is_durable && !j->is_outcome_on_disk)
        await_state_on_disk(j, on_outcome_flushed);
    else if (coordinators_alone(j->write.node->coordinators))
        marker_writes_begin(&j->write, 1, j->all->loop);
    else
        to_leaders(j);
}

static void on_begin(struct mail *m) { run(container_of(m, struct marker_job, mail)); }

static void on_notified(struct coord_op *op);

static void send_report(struct marker_job *j) {
    j->op = (struct coord_op){.api = TXN_API_MARKED, .request = &j->marked, .done = on_notified, .owner = j};
    coord_submit_here(j->all->txn, &j->op);
}

/* Does this broker coordinate the transaction still? */
static bool is_ours(const struct marker_job *j, const struct image *i) {
    struct kstr topic = coordinators_topic(j->all->node->coordinators, COORDINATOR_TXN);
    int32_t index = coord_partition_of(j->all->txn, j->id);
    const struct partition *p = image_partition(i, topic.s, (size_t)topic.len, index);
    return p && p->leader == j->all->node->id;
}

/* Sets the retry timer, or frees the job if this node stops or no longer coordinates the transaction. */
static void retry_later(struct marker_job *j, bool ours) {
    j->all->running--;
    if (j->all->stopped || !ours) {
        free_job(j);
        return;
    }
    loop_timer_set(j->all->loop, &j->timer, loop_now(j->all->loop) + j->retry_ms);
    j->retry_ms = j->retry_ms * 2 < LAST_RETRY_MS ? j->retry_ms * 2 : LAST_RETRY_MS;
}

static void report_again_later(struct marker_job *j) {
    struct image *image = node_image(j->all->node);
    retry_later(j, is_ours(j, image));
    image_unref(image);
}

static void report_completion(struct mail *m) {
    struct marker_job *j = container_of(m, struct marker_job, mail);
    if (j->marked.stage == TXN_COMPLETED_DURABLY)
        send_report(j);
    else
        report_again_later(j);
}

/* Any thread. A flush can fail while this node stays the coordinator, such as for want of descriptors. */
static void on_completion_flushed(void *job, int64_t next, int err) {
    struct marker_job *j = job;
    if (!err) j->marked.stage = TXN_COMPLETED_DURABLY;
    j->mail.deliver = report_completion;
    loop_post(j->all->loop, &j->mail);
}

static void on_notified(struct coord_op *op) {
    struct marker_job *j = op->owner;
    if (j->marked.stage != TXN_MARKED_DURABLY) {
        j->all->running--;
        free_job(j);
    } else if (op->error) {
        report_again_later(j);
    } else {
        await_state_on_disk(j, on_completion_flushed);
    }
}

static void report_to_txn_coordinator(struct marker_job *j, bool fenced) {
    j->marked = (struct txn_marked){.id = j->id,
                                    .producer_id = j->write.producer_id,
                                    .epoch = j->write.epoch,
                                    .coordinator_epoch = j->write.coordinator_epoch,
                                    .fenced = fenced,
                                    .stage = j->write.is_durable ? TXN_MARKED_DURABLY : TXN_MARKED};
    send_report(j);
}

/* Does the partition exist? This node may write to its replica a moment before the image has the partition
 * (node_publish), or long before if very many are created at once. */
static bool exists(const struct node *n, const struct image *i, const struct marker_slot *s) {
    const struct topic *t = image_topic_by_name(i, s->topic.s, (size_t)s->topic.len);
    if (t && topic_partition(t, s->partition)) return true;
    struct replica *p = replicas_get(n->partitions->replicas, s->topic.s, (size_t)s->topic.len, s->partition);
    if (p) replica_unref(p);
    return p;
}

/* The log needs no marker of this transaction, or cannot have one. POLICY_VIOLATION: it is a mirror. */
static bool needs_none(int16_t error) {
    return error == KERR_INVALID_PRODUCER_EPOCH || error == KERR_UNSUPPORTED_FOR_MESSAGE_FORMAT ||
           error == KERR_UNSUPPORTED_VERSION || error == KERR_POLICY_VIOLATION;
}

/* Keeps the slots that have to be tried again. */
static bool sort_out(struct marker_job *j, bool *fenced, bool *ours) {
    struct image *image = node_image(j->all->node);
    int32_t kept = 0;
    for (int32_t i = 0; i < j->write.n; i++) {
        const struct marker_slot *s = &j->write.slots[i];
        if (s->error == KERR_NONE || !exists(j->all->node, image, s)) continue;
        *fenced |= s->error == KERR_TRANSACTION_COORDINATOR_FENCED;
        bool over = needs_none(s->error);
        LOG_LIMITED(LOG_WARN, "txn", "%.*s: the marker for %.*s-%d: %s%s", (int)j->id.len, j->id.s,
                    (int)s->topic.len, s->topic.s, s->partition, kerr_name(s->error),
                    over ? "; no marker is needed" : "");
        if (over || *fenced) continue;
        j->write.slots[kept++] = *s;
    }
    j->write.n = kept;
    if (kept) *ours = is_ours(j, image);
    image_unref(image);
    return kept > 0;
}

static void on_settled(struct mail *m) {
    struct marker_job *j = container_of(m, struct marker_job, mail);
    bool fenced = false, ours = true, again = sort_out(j, &fenced, &ours);
    if (fenced || !again) {
        report_to_txn_coordinator(j, fenced);
        return;
    }
    retry_later(j, ours);
}

static void on_done(struct marker_write *w) { /* any thread */
    struct marker_job *j = container_of(w, struct marker_job, write);
    j->mail.deliver = on_settled;
    loop_post(j->all->loop, &j->mail);
}

static void on_retry(struct timer *t) {
    struct marker_job *j = container_of(t, struct marker_job, timer);
    if (j->all->stopped) { /* markers_stop may have reported that nothing is under way */
        free_job(j);
        return;
    }

    j->all->running++;
    if (j->marked.stage == TXN_MARKED_DURABLY)
        send_report(j);
    else
        run(j);
}

static struct kstr copy(char **at, struct kstr s) {
    struct kstr to = {*at, s.len};
    memcpy(*at, s.s, (size_t)s.len);
    *at += s.len;
    return to;
}

void markers_send(struct markers *m, const struct txn_markers *what) {
    const struct txn_partitions *p = what->partitions;
    size_t text = (size_t)what->id.len;
    if (m->stopped) return; /* the next coordinator sends them */
    for (int32_t i = 0; i < p->n; i++) text += (size_t)p->at[i].name.len;
    struct marker_job *j = xcalloc(1, sizeof *j + text);
    char *at = j->text;
    j->all = m;
    j->id = copy(&at, what->id);
    j->timer.on_due = on_retry;
    j->retry_ms = FIRST_RETRY_MS;
    j->write = (struct marker_write){
        .node = m->node,
        .producer_id = what->producer_id,
        .coordinator_epoch = what->coordinator_epoch,
        .epoch = what->epoch,
        .transaction_version = what->version,
        .commit = what->commit,
        .is_durable = what->is_durable,
        .slots = xcalloc((size_t)txn_partitions_count(p), sizeof *j->write.slots),
        .done = on_done,
    };
    for (int32_t i = 0; i < p->n; i++) {
        struct kstr name = copy(&at, p->at[i].name);
        for (int32_t k = 0; k < p->at[i].partitions.n; k++)
            j->write.slots[j->write.n++] =
                (struct marker_slot){.topic = name, .partition = p->at[i].partitions.at[k]};
    }
    j->next = m->jobs;
    j->link = &m->jobs;
    if (m->jobs) m->jobs->link = &j->next;
    m->jobs = j;
    m->running++;
    j->mail.deliver = on_begin;
    loop_post(m->loop, &j->mail);
}

struct markers *markers_create(struct node *n, struct coord *txn, struct peers *peers) {
    struct markers *m = xcalloc(1, sizeof *m);
    *m = (struct markers){.node = n, .loop = peers_loop(peers), .txn = txn};
    m->others = gather_create(peers, &to_brokers, (int)config_int(n->config, CFG_REQUEST_TIMEOUT_MS));
    return m;
}

bool markers_stop(struct markers *m) {
    m->stopped = true;
    return m->running == 0;
}

void markers_destroy(struct markers *m) {
    ASSERT(m->running == 0);
    for (struct marker_job *j = m->jobs, *next; j; j = next) { /* all wait for their timers */
        next = j->next;
        loop_timer_cancel(m->loop, &j->timer);
        free(j->write.slots);
        free(j);
    }
    gather_destroy(m->others);
    free(m);
}
