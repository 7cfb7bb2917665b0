/* A write sends its batches one after the other. Each attempt looks up the leader, and one that fails for
 * a passing reason is repeated until the deadline. An attempt whose outcome is not known is repeated, too: a
 * letter may arrive twice, but is never lost. The letters of a partition go to the partition of the same
 * number, or its remainder, so that they stay in order.
 *
 * A share group forgets a record once its letter is written, and a power cut may keep either write without
 * the other. So its letters also wait for the disk, unless two replicas must have them. */
#include "node/server/partitions/dead_letters.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/create_topics.h"
#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "data/contracts/split.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/auto_create.h"
#include "node/server/control/topic_settings.h"
#include "node/server/network/error_map.h"
#include "node/server/node.h"
#include "node/server/partitions/own_append.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"

enum { BACKOFF_MS = 20, TOPIC_NAME_MAX = 249, ROOM_FOR_HEADERS = 64 << 10, LEAST_MAX_BYTES = 1 << 20 };
enum { CREATE_AGAIN_MS = 1000, STACK = 1 << 20 };

struct dead_letters {
    struct node *node;
    struct mutex lock; /* for the start */
    atomic_bool started, stopped;

    /* Once it has started. */
    struct loop *loop;
    struct thread thread;
    struct peers *peers;
    struct letter_write *first;
};

static void attempt(struct letter_write *d);

static struct loop *loop_of(const struct letter_write *d) { return d->all->loop; }

/* ---- outcomes ---- */

/* An append to this node's own log. It has its own copy, because a write may give up on it. */
struct own_attempt {
    struct job job;
    struct mail committed;
    struct dead_letters *all;
    struct letter_write *write; /* NULL: it has given up */
    struct replica *replica;
    int16_t error;
    int commit_error;
    bool waits;      /* for the commit */
    int arrivals;    /* how many of its two mails have arrived */
    bool must_flush; /* after the commit */
    int32_t partition;
    char topic[TOPIC_NAME_MAX + 1];
    size_t len;
    uint8_t bytes[];
};

static void finish(struct letter_write *d, const char *problem, bool lasting) {
    loop_timer_cancel(loop_of(d), &d->timer);
    if (d->own) d->own->write = NULL;
    if ((*d->link = d->next)) d->next->link = d->link;
    d->problem = problem;
    d->lasting = lasting;
    d->done(d);
}

static void try_later(struct letter_write *d, const char *problem) {
    d->problem = problem;
    if (atomic_load(&d->all->stopped) || d->origin == LETTERS_OF_SHARE_GROUP)
        finish(d, problem, false);
    else
        loop_timer_set(loop_of(d), &d->timer, loop_now(loop_of(d)) + BACKOFF_MS);
}

static void on_timer(struct timer *t) {
    struct letter_write *d = container_of(t, struct letter_write, timer);
    if (d->own || loop_now(loop_of(d)) >= d->deadline_ms)
        finish(d, d->own ? kerr_message(KERR_REQUEST_TIMED_OUT) : d->problem, false);
    else
        attempt(d);
}

/* The clock of the topic's leader may be far behind ours. False: no more steps are left. */
static bool step_back_in_time(struct letter_write *d) {
    if (d->steps_back++ == TIME_STEPS_BACK) return false;

    for (struct letters *l = d->letters; l; l = l->next)
        batch_shift_timestamps(l->bytes, l->len, -TIME_STEP_BACK_MS);
    return true;
}

static void take_outcome(struct letter_write *d, int16_t error) {
    switch (error) {
    case KERR_NONE:
        if ((d->letters = d->letters->next))
            attempt(d);
        else
            finish(d, NULL, false);
        break;
    case KERR_MESSAGE_TOO_LARGE:
    case KERR_RECORD_LIST_TOO_LARGE:
        d->too_large = true;
        finish(d, "its max.message.bytes or segment.bytes is too small", true);
        break;
    case KERR_TOPIC_AUTHORIZATION_FAILED: finish(d, "the brokers have no right to write to it", true); break;
    case KERR_POLICY_VIOLATION: finish(d, "a link or a restore has made it read-only", true); break;
    case KERR_INVALID_RECORD: finish(d, "it refuses them; check whether it is compacted", true); break;
    case KERR_INVALID_TIMESTAMP:
        if (step_back_in_time(d))
            attempt(d);
        else
            finish(d, "it refuses their timestamps; check the brokers' clocks", true);
        break;
    default: try_later(d, kerr_message(error));
    }
}

/* ---- this node ---- */

static void on_committed(void *arg, int64_t next, int err) { /* any thread */
    struct own_attempt *a = arg;
    a->commit_error = err;
    loop_post(a->all->loop, &a->committed);
}

static void append_here(struct job *j) { /* worker */
    struct own_attempt *a = container_of(j, struct own_attempt, job);
    struct own_append append = {.batch = a->bytes,
                                .n = a->len,
                                .leader_epoch = -1,
                                .now_ms = clock_wall_ms(),
                                .codec = codec_create(),
                                .is_traffic = true,
                                .committed = on_committed,
                                .arg = a};
    int64_t next;
    a->error = replica_recovers(a->replica) ? KERR_NOT_LEADER_OR_FOLLOWER
                                            : own_append(a->all->node, a->replica, &append, &next, &a->waits);
    codec_destroy(append.codec);
    replica_unref(a->replica);
    if (!a->waits) on_committed(a, 0, 0);
}

/* The commit may be reported before the job has ended. */
static void arrive(struct own_attempt *a) {
    struct letter_write *d = a->write;
    if (++a->arrivals < 2) return;
    int16_t error = a->error ? a->error : kerr_of_commit(a->commit_error);
    if (d && !error && a->must_flush) {
        a->must_flush = false;
        a->arrivals--;
        own_await_disk(a->all->node, kstr_of(a->topic), a->partition, on_committed, a);
        return;
    }

    free(a);
    if (!d) return;
    d->own = NULL;
    loop_timer_cancel(loop_of(d), &d->timer);
    take_outcome(d, error);
}

static void on_appended(struct mail *m) { arrive(container_of(m, struct own_attempt, job.mail)); }
static void on_commit_reported(struct mail *m) { arrive(container_of(m, struct own_attempt, committed)); }

static void attempt_here(struct letter_write *d, int32_t partition) {
    struct own_attempt *a = malloc(sizeof *a + d->letters->len);
    struct replica *p =
        a ? replicas_get(d->all->node->partitions->replicas, d->topic, strlen(d->topic), partition) : NULL;
    if (!p) {
        free(a);
        try_later(d, kerr_message(KERR_KAFKA_STORAGE_ERROR));
        return;
    }
    *a = (struct own_attempt){.job = {.work = append_here,
                                      .reply_to = d->all->loop,
                                      .mail.deliver = on_appended,
                                      .lane = log_dir(p->log)},
                              .committed.deliver = on_commit_reported,
                              .all = d->all,
                              .write = d,
                              .replica = p,
                              .must_flush = d->origin == LETTERS_OF_SHARE_GROUP,
                              .partition = partition,
                              .len = d->letters->len};
    memcpy(a->topic, d->topic, sizeof a->topic);
    memcpy(a->bytes, d->letters->bytes, a->len);
    d->own = a;
    loop_timer_set(d->all->loop, &d->timer, d->deadline_ms);
    workers_submit(d->all->node->workers, &a->job);
}

/* ---- another node ---- */

static void on_response(struct peer_call *c, int err, const void *response) {
    const struct produce_response *r = response;
    bool answered = !err && r->responses_n == 1 && r->responses->partition_responses_n == 1;
    take_outcome(container_of(c, struct letter_write, call),
                 answered ? r->responses->partition_responses->error_code : KERR_NETWORK_EXCEPTION);
}

static void attempt_there(struct letter_write *d, const struct topic *topic, int32_t partition) {
    d->request_partition = (struct produce_request_partition_produce_data){
        .index = partition, .records = {.p = d->letters->bytes, .len = (int32_t)d->letters->len}};
    d->request_topic = (struct produce_request_topic_produce_data){.name = kstr_of(d->topic),
                                                                   .topic_id = topic->id,
                                                                   .partition_data = &d->request_partition,
                                                                   .partition_data_n = 1};
    d->request = (struct produce_request){.transactional_id = KSTR_NULL,
                                          .acks = -1,
                                          .timeout_ms = (int32_t)(d->deadline_ms - loop_now(loop_of(d))),
                                          .topic_data = &d->request_topic,
                                          .topic_data_n = 1,
                                          .is_durable = d->origin == LETTERS_OF_SHARE_GROUP};
    d->call = (struct peer_call){.broker = topic_partition(topic, partition)->leader,
                                 .key = API_PRODUCE,
                                 .request = &d->request,
                                 .deadline_ms = d->deadline_ms,
                                 .done = on_response};
    peers_send(d->all->peers, &d->call);
}

/* ---- the topic ---- */

static int16_t replicas_for(const struct letter_write *d, const struct image *image) {
    const struct partition *p = image_partition(image, d->source, strlen(d->source), d->partition);
    return (int16_t)(p ? p->replicas_n - p->adding_n : -1);
}

static void create(const struct letter_write *d, const struct image *image) {
    const struct log_config *c = d->config;
    bool for_group = d->origin == LETTERS_OF_SHARE_GROUP;
    int64_t max_bytes = c->max_message_bytes < LEAST_MAX_BYTES ? LEAST_MAX_BYTES : c->max_message_bytes;
    max_bytes = max_bytes > INT32_MAX - ROOM_FOR_HEADERS ? INT32_MAX : max_bytes + ROOM_FOR_HEADERS;
    const struct {
        const char *name;
        int64_t value;
    } numbers[] = {{"flush.messages", c->flush_messages},
                   {"flush.ms", c->flush_ms},
                   {"max.message.bytes", max_bytes},
                   {"min.insync.replicas", c->min_insync_replicas},
                   /* Jobs are often kept only briefly, but failed ones wait for a person. */
                   {"retention.ms", for_group ? INT64_MAX : c->retention_ms}};
    enum { NUMBERS = sizeof numbers / sizeof *numbers };
    char texts[NUMBERS][24];
    struct create_topics_request_creatable_topic_config configs[NUMBERS + 3] = {
        {KSTR("cleanup.policy"), KSTR("delete")},
        {KSTR("compression.type"), KSTR("producer")},
        {KSTR("errors.deadletterqueue.group.enable"), KSTR("true")}};
    struct create_topics_request_creatable_topic topic = {.name = kstr_of(d->topic),
                                                          .num_partitions = for_group ? -1 : 1,
                                                          .replication_factor = replicas_for(d, image),
                                                          .configs = configs,
                                                          .configs_n = for_group ? 3 : 2};
    for (int i = 0; i < NUMBERS; i++) {
        if (numbers[i].value == INT64_MAX) continue;
        snprintf(texts[i], sizeof texts[i], "%lld", (long long)numbers[i].value);
        configs[topic.configs_n].name = kstr_of(numbers[i].name);
        configs[topic.configs_n++].value = kstr_of(texts[i]);
    }
    struct auto_create *list = auto_create_begin_own(d->all->node);
    auto_create_add_topic(list, &topic, 0);
    auto_create_submit(list);
}

/* Its letters would have letters of their own. */
static bool validates(const struct letter_write *d, const struct image *image) {
    struct log_config *c = topic_settings(d->all->node->config, image, d->topic);
    bool on = c->validation.on;
    free(c);
    return on;
}

static void attempt_with(struct letter_write *d, const struct image *image) {
    const struct topic *topic = image_topic_by_name(image, d->topic, strlen(d->topic));
    int32_t index = topic && topic->partitions_n ? d->partition % topic->partitions_n : 0;
    const struct partition *p = topic ? topic_partition(topic, index) : NULL;
    if (!topic && d->config && loop_now(loop_of(d)) >= d->create_at_ms) {
        d->create_at_ms = loop_now(loop_of(d)) + CREATE_AGAIN_MS;
        create(d, image);
    }
    if (!topic)
        try_later(d, "it does not exist yet; the broker's log says if it cannot be created");
    else if (validates(d, image))
        finish(d, "it has validation itself", true);
    else if (!p || p->leader == NO_LEADER)
        try_later(d, kerr_message(KERR_LEADER_NOT_AVAILABLE));
    else if (p->leader == d->all->node->id)
        attempt_here(d, index);
    else
        attempt_there(d, topic, index);
}

static void attempt(struct letter_write *d) {
    if (atomic_load(&d->all->stopped)) {
        finish(d, "the broker is stopping", false);
        return;
    }
    struct image *image = node_image(d->all->node);
    attempt_with(d, image);
    image_unref(image);
}

/* ---- writes ---- */

static void begin(struct mail *m) {
    struct letter_write *d = container_of(m, struct letter_write, mail);
    if ((d->next = d->all->first)) d->next->link = &d->next;
    d->link = &d->all->first;
    d->all->first = d;
    if (strlen(d->topic) > TOPIC_NAME_MAX)
        finish(d, "its name would be too long", true);
    else
        attempt(d);
}

void dead_letters_send(struct dead_letters *all, struct letter_write *d) {
    d->all = all;
    d->steps_back = 0;
    d->timer.on_due = on_timer;
    d->mail.deliver = begin;
    loop_post(all->loop, &d->mail);
}

/* ---- the thread ---- */

struct dead_letters *dead_letters_create(struct node *n) {
    struct dead_letters *all = xcalloc(1, sizeof *all);
    all->node = n;
    mutex_init(&all->lock);
    return all;
}

static void *run_loop(void *loop) {
    loop_run(loop);
    return NULL;
}

bool dead_letters_start(struct dead_letters *all) {
    if (atomic_load(&all->stopped)) return false;
    if (atomic_load(&all->started)) return true;

    mutex_lock(&all->lock);
    if (!all->loop) all->loop = loop_create();
    if (!all->peers && !thread_start(&all->thread, "dead-letters", STACK, run_loop, all->loop)) {
        all->peers = peers_create(all->node, all->loop);
        atomic_store(&all->started, true);
    }
    mutex_unlock(&all->lock);
    return atomic_load(&all->started);
}

void dead_letters_apply(struct dead_letters *all, const struct image_delta *delta) {
    if (atomic_load(&all->started) && delta->brokers_changed) peers_changed(all->peers);
}

void dead_letters_stop(struct dead_letters *all) {
    atomic_store(&all->stopped, true);
    if (!atomic_load(&all->started)) return;
    loop_stop(all->loop);
    thread_join(&all->thread);

    /* Writes without a timer wait for a peer, and are ended by it. */
    peers_stop(all->peers);
    for (struct letter_write *d = all->first, *next; d; d = next) {
        next = d->next;
        if (heap_has(&d->timer.node)) finish(d, "the broker is stopping", false);
    }
}

bool dead_letters_settle(struct dead_letters *all) {
    return atomic_load(&all->started) && loop_deliver(all->loop);
}

void dead_letters_destroy(struct dead_letters *all) {
    if (all->peers) peers_destroy(all->peers);
    if (all->loop) loop_destroy(all->loop);
    mutex_destroy(&all->lock);
    free(all);
}
