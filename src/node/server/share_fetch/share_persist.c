/* A job travels from a network loop to the coordinator's thread (share_state_step, or another broker's) and
 * back. A write ends there. A load ends on the share partition's home loop, after a disk job has looked into
 * the log to find where to start. While the coordinator is not available (its topic is being created, its
 * partition loads), the job waits on the home loop and tries again.
 *
 * If a load finds that the log was truncated (share_history.h), its job writes that, and then reads again. So
 * it does if the state has no position in the log yet.
 *
 * A share partition makes its writes one after the other. If a repeated write came after a later one, it
 * would take back that one's start offset, and with it the acknowledgements below. */
#include "node/server/share_fetch/share_persist.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/record/compress.h"
#include "kafka/diagnosis/cause.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/runtime/coord.h"
#include "node/coordinator/share/state.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/coordination/coord_asks.h"
#include "node/server/coordination/share_retry.h"
#include "node/server/network/error_map.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"
#include "node/server/share_fetch/shares_internal.h"
#include "node/storage/log.h"

enum {
    LONGEST_PAUSE_MS = 1000,
    GIVE_UP_MS = 30000,
    ARENA_MAX = 256 << 20, /* a state that was written fits */
    START_UNKNOWN = -1,
    COMPLETE_UNKNOWN = -1,
};

struct persist {
    struct shared_partition *p; /* a reference */
    struct coord_op op;
    struct share_state_request in;
    struct arena arena;
    struct share_write write; /* SHARE_STATE_WRITE */
    struct share_log_mark mark;
    void (*done)(void *arg, int16_t error);
    void *arg;
    struct timer timer;
    struct mail mail;
    struct share_retry retry;
    struct disk_job in_log; /* a load compares the stored state with the log, and finds the next three */
    int16_t error;
    int64_t fork, start;
    struct remote_search search; /* finds a start offset by time, during a load */
    bool waits_for_store;        /* likewise */
    bool is_pinning, has_pinned; /* a load writes the state's first position; it has tried that */
    bool has_lost_delivered; /* the state goes back over records that the group got, not only over a reset */
    bool is_check, revives;  /* a read for an idle partition; a member waits for it */
    int64_t began_ns;        /* when the load began, if it is measured */
    struct persist *next, *prev; /* links in the list of those that wait to try again */
    struct persist *after;       /* the share partition's next write */
};

static void submit(struct persist *j);

static void free_job(struct persist *j) {
    shared_unref(j->p);
    share_write_free(&j->write);
    arena_free(&j->arena);
    free(j);
}

/* The error that a client gets (SharePartition.fetchPersisterError). */
static int16_t for_client(int16_t error) {
    switch (error) {
    case KERR_NONE:
    case KERR_GROUP_ID_NOT_FOUND:
    case KERR_UNKNOWN_TOPIC_OR_PARTITION: return error;
    case KERR_NOT_COORDINATOR:
    case KERR_COORDINATOR_NOT_AVAILABLE:
    case KERR_COORDINATOR_LOAD_IN_PROGRESS: return KERR_COORDINATOR_NOT_AVAILABLE;
    case KERR_FENCED_LEADER_EPOCH:
    case KERR_FENCED_STATE_EPOCH: return KERR_NOT_LEADER_OR_FOLLOWER;
    default: return KERR_UNKNOWN_SERVER_ERROR;
    }
}

/* Another node leads it, or it is not needed any more. */
static bool fences(int16_t error) {
    return error == KERR_NOT_LEADER_OR_FOLLOWER || error == KERR_GROUP_ID_NOT_FOUND ||
           error == KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* ---- again ---- */

static void list_in(struct persist *j) {
    struct shares *s = j->p->shares;
    mutex_lock(&s->lock);
    j->prev = NULL;
    j->next = s->retries;
    if (j->next) j->next->prev = j;
    s->retries = j;
    mutex_unlock(&s->lock);
}

static void list_out(struct persist *j) {
    struct shares *s = j->p->shares;
    mutex_lock(&s->lock);
    *(j->prev ? &j->prev->next : &s->retries) = j->next;
    if (j->next) j->next->prev = j->prev;
    mutex_unlock(&s->lock);
}

static struct persist *list_pop(struct shares *s) {
    mutex_lock(&s->lock);
    struct persist *j = s->retries;
    if (j) s->retries = j->next;
    if (j && j->next) j->next->prev = NULL;
    mutex_unlock(&s->lock);
    return j;
}

static void on_again(struct timer *t) {
    struct persist *j = container_of(t, struct persist, timer);
    list_out(j);
    submit(j);
}

static void on_wait(struct mail *m) { /* home loop */
    struct persist *j = container_of(m, struct persist, mail);
    j->timer.on_due = on_again;
    list_in(j);
    loop_timer_set(j->p->home->loop, &j->timer, loop_now(j->p->home->loop) + share_retry_pause(&j->retry));
}

static bool try_again(struct persist *j, int16_t error) {
    const struct shares *s = j->p->shares;
    if (atomic_load(&s->stopping) || !share_retry_wanted(&j->retry, s->node, error)) return false;
    j->mail.deliver = on_wait;
    loop_post(j->p->home->loop, &j->mail);
    return true;
}

/* ---- a load ---- */

/* Where share.auto.offset.reset says, with the log's lock held. */
static int16_t first_offset(struct persist *j, const struct share_settings *s, struct codec *codec,
                            int64_t *start) {
    struct shared_partition *p = j->p;
    struct log *log = p->replica->log;
    struct log_position at = {-1, -1, -1};
    int64_t now = loop_wall(p->home->loop);
    if (!replica_leads(p->replica)) return replica_refusal(p->replica);
    int err = replica_open(p->replica, now);
    if (err) return kerr_of_storage(err);
    switch (s->start) {
    case SHARE_START_LATEST:
        if (!*j->mark.text) j->mark = share_history_mark_at(p, log_high_watermark(log));
        *start = *j->mark.text ? j->mark.end : log_high_watermark(log);
        return 0;
    case SHARE_START_EARLIEST: *start = log_start_offset(log); return 0;
    case SHARE_START_BY_DURATION:
        err = remote_offset_for_timestamp(p->replica, now - s->start_duration_ms, &j->search, codec, &at);
        j->waits_for_store = err > 0;
        if (j->waits_for_store) return KERR_OFFSET_NOT_AVAILABLE;
        if (err) return kerr_of_storage(err);
        if (at.offset < 0 || at.offset >= log_high_watermark(log)) return KERR_OFFSET_NOT_AVAILABLE;
        *start = at.offset;
        return 0;
    }
    return KERR_UNKNOWN_SERVER_ERROR;
}

static int16_t find_start(struct persist *j, int64_t *start) {
    struct shared_partition *p = j->p;
    struct share_settings settings;
    struct image *image = node_image(p->shares->node);
    share_settings_get(p->shares->node, image, p->group, &settings);
    image_unref(image);
    struct codec *codec = codec_create();
    log_lock(p->replica->log);
    int16_t error = first_offset(j, &settings, codec, start);
    log_unlock(p->replica->log);
    codec_destroy(codec);
    return error;
}

/* [locked] The image is taken under the lock, so that shares_apply brings every later change. */
static void activate(struct shared_partition *p) {
    struct share_settings settings;
    struct image *image = node_image(p->shares->node);
    share_settings_get(p->shares->node, image, p->group, &settings);
    image_unref(image);

    p->state = SHARED_ACTIVE;
    shared_configure(p, &settings);
    share_partition_resume(p->core, &p->limits, shares_now());
    p->letters.are_late = share_partition_has_letters(p->core);
    offset_times_begin(&p->done_times, share_partition_done(p->core), offset_times_now());
    shared_arm(p);
    shared_wake(p);
}

static int16_t load(struct persist *j, const struct share_state_response *from, int64_t start) {
    struct shared_partition *p = j->p;
    shared_lock(p);
    p->mark = j->mark;
    int err = p->state == SHARED_LOADING
                  ? share_partition_load(p->core, start, from->state_epoch, from->batches, from->batches_n)
                  : 0;
    if (!err && p->state == SHARED_LOADING) activate(p);
    shared_unlock(p);
    return err ? KERR_UNKNOWN_SERVER_ERROR : KERR_NONE;
}

/* Makes the job the write that takes the stored state back to the offset. */
static void begin_truncation(struct persist *j, const struct share_state_response *stored, int64_t offset) {
    j->op.api = SHARE_STATE_WRITE;
    j->in.is_truncated = true;
    j->has_lost_delivered = !share_history_is_reset(stored);
    j->in.truncated_at = offset;
    j->in.state_epoch = stored->state_epoch;
    j->in.start_offset = stored->start_offset < offset ? stored->start_offset : offset;
    j->in.log_position = kstr_of(j->mark.text);
    submit(j);
}

/* A start offset of 0 skips nothing, and one beyond the log's end has no position. A coordinator of Apache
 * Kafka drops the position, so a load tries only once. */
static bool needs_pinning(const struct persist *j, const struct share_state_response *stored, int64_t start) {
    bool has_position = reader_position_parse(&(struct reader_position){0}, stored->log_position);
    if (j->has_pinned || has_position || stored->batches_n || !stored->start_offset) return false;
    return *j->mark.text && j->mark.end == start;
}

/* Makes the job the write that adds the position, and changes nothing else. */
static void begin_pinning(struct persist *j, const struct share_state_response *stored) {
    j->op.api = SHARE_STATE_WRITE;
    j->is_pinning = j->has_pinned = true;
    j->in.state_epoch = stored->state_epoch;
    j->in.start_offset = stored->start_offset;
    j->in.delivery_complete = stored->start_offset == START_UNKNOWN ? COMPLETE_UNKNOWN : 0;
    j->in.log_position = kstr_of(j->mark.text);
    submit(j);
}

/* After either of those two writes. */
static void read_again(struct persist *j) {
    shared_lock(j->p);
    j->p->truncations += j->in.is_truncated && j->has_lost_delivered;
    shared_unlock(j->p);

    j->op.api = SHARE_STATE_READ;
    j->in.is_truncated = j->is_pinning = false;
    submit(j);
}

static void end_load(struct persist *j, int16_t error) {
    const struct share_state_response *from = j->op.response;
    if (j->began_ns && !error)
        histogram_record(&j->p->home->measures->share_load, clock_mono_ns() - j->began_ns);
    if (error) {
        LOG_LIMITED(LOG_WARN, "share", "group %.*s, partition %d of %s: its state cannot be loaded: %s",
                    (int)j->p->group.len, j->p->group.s, j->p->index, j->p->replica->topic->name,
                    from && from->why ? from->why : kerr_name(error));
        shared_remove(j->p, SHARED_FAILED, error);
    }
    if (atomic_exchange(&j->p->rests, false)) shared_rest(j->p);
    free_job(j);
}

static void look_into_log(struct disk_job *job) {
    struct persist *j = container_of(job, struct persist, in_log);
    const struct share_state_response *from = j->op.response;

    j->waits_for_store = false;
    j->start = from->start_offset;
    j->error = share_history_check(j->p, from, &j->mark, &j->fork);
    if (!j->error && j->fork < 0 && j->start == START_UNKNOWN) j->error = find_start(j, &j->start);
}

static void on_looked_into_log(struct disk_job *job) { /* home loop */
    struct persist *j = container_of(job, struct persist, in_log);
    const struct share_state_response *from = j->op.response;
    if (j->waits_for_store && try_again(j, KERR_COORDINATOR_LOAD_IN_PROGRESS)) return;

    if (j->error)
        end_load(j, j->error);
    else if (j->fork >= 0)
        begin_truncation(j, from, j->fork);
    else if (needs_pinning(j, from, j->start))
        begin_pinning(j, from);
    else
        end_load(j, load(j, from, j->start));
}

/* The coordinator has answered. */
static void continue_load(struct persist *j) {
    struct shared_partition *p = j->p;
    const struct share_state_response *from = j->op.response;
    int16_t error = from ? for_client(from->error) : KERR_UNKNOWN_SERVER_ERROR;

    /* A group can do without its first position. If the state has changed meanwhile, the read shows that. */
    bool has_pin_ended = j->is_pinning && from && !share_retry_helps(from->error);
    if (has_pin_ended || (!error && j->op.api == SHARE_STATE_WRITE)) {
        read_again(j);
    } else if (error) {
        end_load(j, error);
    } else {
        j->in_log = (struct disk_job){.work = look_into_log, .done = on_looked_into_log};
        disk_job_submit(p->shares->node, p->home->loop, &j->in_log, log_dir(p->replica->log));
    }
}

/* ---- the check of an idle partition ---- */

static void end_check(struct persist *j) {
    struct shared_partition *p = j->p;
    const struct share_state_response *stored = j->op.response;
    bool is_known = stored && !share_retry_helps(stored->error);

    /* A group that was deleted and created again may have the same epoch, but only this leader stores
     * ranges. */
    shared_lock(p);
    bool is_ours = is_known && !stored->error && stored->batches_n &&
                   stored->state_epoch == share_partition_state_epoch(p->core);
    bool is_replaced = is_known && !is_ours;
    int64_t unwritten = share_partition_archiving(p->core);

    p->is_checking = is_replaced; /* nothing else begins before the removal */
    if (is_ours && j->revives) p->is_idle = false;
    if (!is_replaced) share_letters_begin(p);
    shared_arm(p);
    shared_wake(p);
    shared_unlock(p);

    if (is_replaced && unwritten && stored->error != KERR_FENCED_LEADER_EPOCH)
        LOG_WARN("share",
                 "group %.*s, partition %d of %s: its offsets were reset or deleted, so its waiting dead "
                 "letters (%lld) are not written",
                 (int)p->group.len, p->group.s, p->index, p->replica->topic->name, (long long)unwritten);
    if (is_replaced)
        shared_remove(p, SHARED_FENCED, KERR_NONE);
    else
        shared_rest(p);
    free_job(j);
}

static void end_read(struct persist *j) {
    if (j->is_check)
        end_check(j);
    else
        continue_load(j);
}

static void on_loaded(struct mail *m) { /* home loop */
    end_read(container_of(m, struct persist, mail));
}

/* ---- a write ---- */

void shared_note_dropped(struct shared_partition *p, int64_t records, int64_t last_offset,
                         const char *advice) {
    p->dropped += records;
    p->dropped_offset = last_offset;
    p->dropped_ms = offset_times_now();
    LOG_LIMITED(LOG_WARN, "share",
                "group %.*s, partition %d of %s: failed records are dropped (%lld, up to offset %lld). %s",
                (int)p->group.len, p->group.s, p->index, p->replica->topic->name, (long long)records,
                (long long)last_offset, advice);
}

/* [locked] For node/server/observe/progress/positions.h. */
static void note_progress(struct shared_partition *p, const struct share_write *w) {
    int64_t now = offset_times_now();
    offset_times_advance(&p->done_times, share_partition_done(p->core), now);

    if (w->rejected) {
        if ((now - p->rejected.last_ms) / LOSS_THRESHOLDS >= CAUSE_STALL_THRESHOLD_MS) p->rejected.recent = 0;
        if (!p->rejected.count) p->rejected.first_ms = now;
        p->rejected.count += w->rejected;
        p->rejected.recent += w->rejected;
        p->rejected.last_offset = w->last_rejected;
        p->rejected.last_ms = now;
        p->rejected.has_letters = w->has_letters;
    }
    if (w->has_accepted) p->rejected.count = 0;

    if (w->timed_out) {
        p->timed_out.count += w->timed_out;
        p->timed_out.last_offset = w->last_timed_out;
        p->timed_out.last_ms = now;
    }
    if (w->dropped)
        shared_note_dropped(p, w->dropped, w->last_dropped,
                            "To keep such records, set the group's errors.deadletterqueue.topic.name, which "
                            "needs share.version=2");
}

/* The next one's turn has come. */
static struct persist *end_write(struct persist *j, bool ok) {
    struct shared_partition *p = j->p;
    shared_lock(p);
    ASSERT(p->writes == j);
    bool wake = share_partition_written(p->core, &j->write, ok);
    if (ok) note_progress(p, &j->write);
    if (wake) shared_wake(p);
    shared_arm(p);
    struct persist *next = p->writes = j->after;
    shared_unlock(p);
    return next;
}

static struct persist *end_one(struct persist *j, int16_t error) {
    struct shared_partition *p = j->p;
    struct persist *next = end_write(j, !error);
    if (error)
        LOG_LIMITED(LOG_WARN, "share", "group %.*s, partition %d of %s: its state cannot be written: %s",
                    (int)p->group.len, p->group.s, p->index, p->replica->topic->name, kerr_name(error));
    if (fences(error)) shared_remove(p, SHARED_FENCED, KERR_NONE);
    if (!next && atomic_exchange(&p->rests, false)) shared_rest(p);
    if (j->done) j->done(j->arg, error);
    free_job(j);
    return next;
}

static void on_written(struct persist *j, int16_t error) { /* coordinator's thread */
    bool away = error == KERR_COORDINATOR_NOT_AVAILABLE;
    struct persist *next = end_one(j, error);
    /* The writes behind it have waited as long, so they do not try for the same time again. */
    while (next && (atomic_load(&next->p->shares->stopping) || (away && share_retry_is_over(&next->retry))))
        next = end_one(next, KERR_COORDINATOR_NOT_AVAILABLE);
    if (next) submit(next);
}

/* ---- both ---- */

static bool is_queued_write(const struct persist *j) {
    return j->op.api == SHARE_STATE_WRITE && !j->in.is_truncated && !j->is_pinning;
}

static void on_done(struct coord_op *op) { /* coordinator's thread */
    struct persist *j = op->owner;
    const struct share_state_response *r = op->response;
    int16_t error = r ? r->error : KERR_UNKNOWN_SERVER_ERROR;
    if (try_again(j, error)) return;
    if (is_queued_write(j)) {
        on_written(j, for_client(error));
        return;
    }
    j->mail.deliver = on_loaded;
    loop_post(j->p->home->loop, &j->mail);
}

static void submit(struct persist *j) {
    arena_reset(&j->arena);
    j->in.key = share_state_key(j->in.group, &j->in.topic, j->in.partition, &j->arena);
    ASSERT(j->in.key.len > 0);
    j->op.response = NULL;
    j->op.answered = false;
    coord_ask(j->p->shares->node, COORDINATOR_SHARE, &j->op, 1);
}

static struct persist *new_job(struct shared_partition *p, enum share_state_api api) {
    struct persist *j = xcalloc(1, sizeof *j);
    *j = (struct persist){.p = shared_ref(p), .retry = share_retry_begin(LONGEST_PAUSE_MS, GIVE_UP_MS)};
    arena_init(&j->arena, ARENA_MAX);
    j->in = (struct share_state_request){
        .group = p->group, .topic = p->topic, .partition = p->index, .leader_epoch = p->leader_epoch};
    j->op = (struct coord_op){
        .api = (int)api, .request = &j->in, .arena = &j->arena, .done = on_done, .owner = j};
    return j;
}

void share_persist_load(struct shared_partition *p) {
    struct persist *j = new_job(p, SHARE_STATE_READ);
    if (p->home->measures) j->began_ns = clock_mono_ns();
    submit(j);
}

static void begin_check(struct shared_partition *p, bool revives) {
    ASSERT(p->is_idle);
    if (p->is_checking) return;

    struct persist *j = new_job(p, SHARE_STATE_READ);
    j->is_check = p->is_checking = true;
    j->revives = revives;
    p->check_began_ms = shares_now();
    submit(j);
}

void share_persist_check(struct shared_partition *p) { begin_check(p, false); }
void shared_revive(struct shared_partition *p) { begin_check(p, true); }

void shared_write(struct shared_partition *p, struct share_write *w, void (*done)(void *arg, int16_t error),
                  void *arg) {
    if (!w->batches.n) {
        share_write_free(w);
        if (done) done(arg, KERR_NONE);
        return;
    }
    struct persist *j = new_job(p, SHARE_STATE_WRITE);
    j->write = *w;
    *w = (struct share_write){0};
    j->done = done;
    j->arg = arg;
    j->in.state_epoch = j->write.state_epoch;
    j->in.start_offset = j->write.start_offset;
    j->in.delivery_complete = j->write.delivery_complete;
    j->in.batches = j->write.batches.at;
    j->in.batches_n = j->write.batches.n;
    j->mark = p->mark;
    j->in.log_position = kstr_of(j->mark.text);
    if (p->writes) {
        p->last_write->after = j;
        p->last_write = j;
        return;
    }
    p->writes = p->last_write = j;
    submit(j);
}

void share_persist_end_all(struct shares *s) {
    for (struct persist *j; (j = list_pop(s));) {
        if (is_queued_write(j))
            on_written(j, KERR_COORDINATOR_NOT_AVAILABLE);
        else
            end_read(j); /* with the answer that made it wait */
    }
}
