/* See mover.h. The states of a move:
 *
 *     copying   slice by slice, until nothing is left to copy
 *     telling   the controller is notified; copying continues until the image has the new directory
 *     finishing the next time that nothing is left, the copy takes the log's place, and the move ends
 *
 * If a move is cancelled, or one of its logs is deleted or fails, the copy is deleted. If the controller
 * knows of the new directory by then, it is sent the directory of the log again. All that may wait for one of
 * the disks is done by a worker: one for each route from a directory to another, so that a disk that hangs
 * holds up only what comes from it or goes there. */
#include "node/server/partitions/mover.h"

#include <stdlib.h>
#include <string.h>

#include "base/id_list.h"
#include "base/vec.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/loop.h"
#include "base/io/worker.h"
#include "base/io/sim/sim_locks.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/features/version.h"
#include "kafka/record/compress.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/quota/pace.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/partitions/assignments.h"
#include "node/server/partitions/flush_notes.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/move.h"

enum {
    SLICE = 1 << 20,
    EAGER_AFTER = 50,     /* tries to finish before producers have to wait for the disk */
    PAUSE_MS = 10,        /* before they are looked at again, when nothing was to be done for any */
    TELL_AGAIN_MS = 1000, /* the controller may not have known this broker, or have been down for too long */
    PREFERRED_MAX = 1000, /* directories that are remembered for partitions that are not there */
};

struct move {
    struct move *next;
    struct replica *replica; /* a reference */
    struct logdir *target;
    struct log *future;       /* NULL: not begun, or it has taken the first one's place */
    struct log_config config; /* the settings of `future` */
    int64_t tell_at;          /* monotonic; 0: the controller has not been notified yet */
    bool given_up;
    int tries;
};

struct preferred {
    struct logdir *dir;
    int64_t asked_ms; /* monotonic */
    char name[];
};

/* From one directory to another. */
struct route {
    struct route *next;
    struct mover *all;
    const struct logdir *from, *to;
    struct move *first, **last; /* in turn */
    int32_t moves, idle;        /* as many; for how many of them, one after another, nothing was to be done */
    struct job job;
    struct timer timer;
    struct codec *codec;
    bool must_check; /* a directory has failed: those that it concerns come first */
    bool running;
    /* Used by the job. */
    bool may_finish;
    bool gives_up; /* the copy is not wanted any more */
    bool waits;    /* out: for the end of a recovery */
    int result;
    bool done;
    int64_t moved;
};

struct mover {
    struct node *node;
    struct route *routes;
    struct hashmap preferred; /* "topic-0" → struct preferred */
    struct hashmap left; /* likewise → a copy of an earlier run whose log is lost, or not looked for yet */
    struct pace pace;    /* replica.alter.log.dirs.io.max.bytes.per.second */
    bool stopped;
};

/* ---- a slice; a worker ---- */

/* The copy goes; but not while it may be all that is left of the log. */
static void end_copy(const struct route *w, struct move *v) {
    struct log *l = v->replica->log;
    if (!v->future) return;
    if (log_is_offline(l) && !w->gives_up)
        log_move_leave(l, v->future);
    else
        log_move_cancel(l, v->future, clock_wall_ms());
    logdir_end_deletes(v->target);
    v->future = NULL;
}

/* The log is opened again from the copy. That can raise its last stable offset, so readers look again. */
static void finish_move(struct route *w, bool eager, int64_t now) {
    struct move *v = w->first;
    struct log *l = v->replica->log;
    w->result = log_move_finish(l, v->future, eager, now);
    w->done = !w->result;
    if (!w->done) return;

    v->future = NULL; /* here, because a stop does not deliver the result any more */
    log_lock(l);
    replica_wake(v->replica);
    log_unlock(l);
}

static void copy_some(struct route *w) {
    struct move *v = w->first;
    int64_t now = clock_wall_ms();
    struct log *l = v->replica->log;
    w->waits = replica_recovers(v->replica);
    if (w->waits) return;
    if (!v->future) w->result = log_move_begin(l, v->target, &v->config, &v->future);
    if (w->result) return;

    if (log_is_offline(l)) {
        finish_move(w, false, now);
        if (w->result == OE_AGAIN) w->result = OE_OFFLINE;
        return;
    }
    log_lock(l);
    if (!v->replica->deleted) w->result = replica_open(v->replica, now);
    log_unlock(l);
    if (!w->result) w->result = log_move_some(l, v->future, SLICE, w->codec, now, &w->moved);
    if (w->result || w->moved || !w->may_finish) return;
    finish_move(w, v->tries > EAGER_AFTER, now);
    if (w->result == OE_AGAIN) w->result = 0;
}

static void slice(struct job *j) {
    struct route *w = container_of(j, struct route, job);
    w->done = w->waits = false;
    w->moved = 0;
    w->result = 0;
    if (!w->gives_up) copy_some(w);
    if (w->gives_up || w->result) end_copy(w, w->first);
}

/* ---- the control thread ---- */

static bool has_failed(const struct move *v) {
    return v->given_up || log_is_offline(v->replica->log) || logdir_is_offline(v->target);
}

/* These need not wait for their turn: nothing can be copied from them any more. */
static void put_failed_first(struct route *w) {
    struct move *others = NULL, **to = &others, **at = &w->first;
    for (struct move *v; (v = *at);) {
        if (has_failed(v)) {
            at = &v->next;
            continue;
        }
        *at = v->next;
        *to = v;
        to = &v->next;
    }
    *to = NULL;
    *at = others;
    w->last = others ? to : at;
    w->must_check = false;
}

static void schedule(struct route *w, int64_t in_ms) {
    if (w->all->stopped || w->running || !w->first) return;
    if (w->must_check) put_failed_first(w);
    int64_t now = clock_mono_ms(), wait = has_failed(w->first) ? 0 : pace_wait_ms(&w->all->pace, now);
    loop_timer_set(w->all->node->control->loop, &w->timer, now + (in_ms > wait ? in_ms : wait));
}

static const struct uuid *id_of(const struct node *n, const struct logdir *d) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (n->dirs->logdirs[i] == d) return &n->dirs->directory_ids[i];
    return NULL;
}

/* Does the metadata say that the replica is in this directory? False with *t NULL: the topic is gone. */
static bool known_in(struct mover *m, const struct replica *r, const struct uuid *dir,
                     const struct topic **t) {
    const struct image *image = m->node->image; /* this thread publishes it */
    *t = image_topic_by_id(image, &r->topic->id);
    const struct partition *p = *t ? topic_partition(*t, r->index) : NULL;
    if (image->metadata_version < MV_3_7_IV2) return true;

    int32_t place = p ? id_list_find(p->replicas, p->replicas_n, m->node->id) : -1;
    return place >= 0 && uuid_equal(&partition_directories(p)[place], dir);
}

static void report_directory(struct mover *m, const struct replica *r, const struct logdir *d) {
    const struct uuid *dir = id_of(m->node, d);
    const struct topic *t;
    if (r->steps_aside) return; /* the metadata must have it in LOST */
    if (!dir || uuid_is_zero(dir) || known_in(m, r, dir, &t) || !t) return;
    assignments_tell(m->node->partitions->assignments, t, r->index, dir);
}

/* Tells the controller the directory of a copy that has caught up, unless the metadata has it already. */
static void tell_target(struct mover *m, struct move *v) {
    int64_t now = loop_now(m->node->control->loop);
    if (now < v->tell_at) return;
    report_directory(m, v->replica, v->target);
    v->tell_at = now + TELL_AGAIN_MS;
}

static void unlink_first(struct route *w) {
    struct move *v = w->first;
    w->first = v->next;
    if (!w->first) w->last = &w->first;
    v->next = NULL;
    w->moves--;
}

static void append(struct route *w, struct move *v) {
    *w->last = v;
    w->last = &v->next;
    w->moves++;
}

static void end_move(struct mover *m, struct move *v) {
    v->replica->moving = false;
    for (const struct route *w = m->routes; w; w = w->next)
        for (struct move *o = w->first; o; o = o->next)
            if (o->replica == v->replica) v->replica->moving = true;
    if (!v->replica->moving) report_directory(m, v->replica, log_dir(v->replica->log));
    replica_unref(v->replica);
    free(v);
}

/* Only when all wait for something, as for the controller: else a disk's thousands of small partitions would
 * wait for each other. It costs more to look at many. */
static int64_t pause_ms(struct route *w) {
    w->idle = w->moved || w->done ? 0 : w->idle + 1;
    if (w->idle < w->moves) return 0;
    w->idle = 0;
    return PAUSE_MS + w->moves / 10;
}

static void say_end(const struct route *w, const struct move *v) {
    const struct log *l = v->replica->log;
    if (w->done)
        LOG_INFO("storage", "%s has moved to %s", log_name(l), logdir_path(v->target));
    else if (w->result && !v->replica->removed)
        LOG_WARN("storage", "cannot move %s to %s: %s", log_name(l), logdir_path(v->target),
                 oerr_text(w->result));
}

static void slice_done(struct mail *mail) {
    struct job *j = container_of(mail, struct job, mail);
    struct route *w = container_of(j, struct route, job);
    struct mover *m = w->all;
    struct move *v = w->first;
    w->running = false;
    if (m->stopped) return;
    int64_t pause = pause_ms(w);
    unlink_first(w);
    pace_take(&m->pace, w->moved, clock_mono_ms());
    say_end(w, v);
    if (w->done) {
        replicas_moved(m->node->partitions->replicas, v->replica);
        flush_notes_log_moved(m->node->partitions->flush_notes);
    }
    if (w->done || w->result || w->gives_up) {
        housekeeping_wake(m->node->partitions->housekeeping);
        end_move(m, v);
    } else {
        if (!w->moved && !w->waits) {
            v->tries += w->may_finish;
            tell_target(m, v);
        }
        append(w, v);
    }
    schedule(w, pause);
}

/* Creates the copy at once if the log's lock is free, so that the request learns of errors, and the next one
 * sees the copy. Otherwise the move's first job creates it. */
static int set_out(struct move *v) {
    struct log *l = v->replica->log;
    if (v->future || replica_recovers(v->replica) || !logdir_is_quick(log_dir(l)) || !log_try_lock(l))
        return 0;
    log_unlock(l);

    bool was_forbidden = sim_forbid_data_waits(false); /* it takes the lock again */
    int err = log_move_begin(l, v->target, &v->config, &v->future);
    sim_forbid_data_waits(was_forbidden);
    return err;
}

static void on_timer(struct timer *t) {
    struct route *w = container_of(t, struct route, timer);
    struct mover *m = w->all;
    struct move *v = w->first;
    if (m->stopped || w->running || !v) return;
    const struct topic *topic;
    w->gives_up = v->given_up || v->replica->removed;
    w->may_finish = v->tell_at && !w->gives_up && known_in(m, v->replica, id_of(m->node, v->target), &topic);
    w->running = true;
    w->job = (struct job){
        .work = slice, .reply_to = m->node->control->loop, .mail.deliver = slice_done, .lane = w};
    workers_submit(m->node->workers, &w->job);
}

static struct route *route(struct mover *m, const struct logdir *from, const struct logdir *to) {
    struct route *w = m->routes;
    while (w && (w->from != from || w->to != to)) w = w->next;
    if (w) return w;
    w = xcalloc(1, sizeof *w);
    *w = (struct route){.next = m->routes,
                        .all = m,
                        .from = from,
                        .to = to,
                        .last = &w->first,
                        .timer.on_due = on_timer,
                        .codec = codec_create()};
    return m->routes = w;
}

/* left: what an earlier run has copied, or NULL. */
static int16_t begin(struct mover *m, struct replica *r, struct logdir *target, struct log *left) {
    struct move *v = xcalloc(1, sizeof *v);
    *v = (struct move){.replica = r, .target = target, .future = left};
    int err = set_out(v);
    if (err) {
        free(v);
        return err == OE_INVALID ? KERR_INVALID_TOPIC_EXCEPTION : KERR_KAFKA_STORAGE_ERROR;
    }
    if (left) log_move_resume(r->log, left, &v->config);
    replica_ref(r);
    r->moving = true;
    struct route *w = route(m, log_dir(r->log), target);
    append(w, v);
    schedule(w, 0);
    return 0;
}

/* ---- requests ---- */

static bool any_offline(const struct node *n) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (logdir_is_offline(n->dirs->logdirs[i])) return true;
    return false;
}

struct logdir *mover_take_preferred(struct mover *m, const char *name) {
    struct preferred *p = hashmap_del(&m->preferred, name, strlen(name));
    struct logdir *dir = p ? p->dir : NULL;
    free(p);
    return dir;
}

static void forget_oldest_preference(struct mover *m) {
    const struct preferred *oldest = NULL;
    hashmap_each (const struct preferred, p, &m->preferred)
        if (!oldest || p->asked_ms < oldest->asked_ms) oldest = p;
    if (oldest) mover_take_preferred(m, oldest->name);
}

static void prefer(struct mover *m, struct kstr topic, int32_t partition, struct logdir *d) {
    char *name = xasprintf("%.*s-%d", (int)topic.len, topic.s, partition);
    struct preferred *p = hashmap_get(&m->preferred, name, strlen(name));
    if (!p) {
        if (m->preferred.count == PREFERRED_MAX) forget_oldest_preference(m);
        p = xcalloc(1, sizeof *p + strlen(name) + 1);
        memcpy(p->name, name, strlen(name) + 1);
        hashmap_put(&m->preferred, p->name, strlen(name), p);
    }
    p->dir = d;
    p->asked_ms = clock_mono_ms();
    free(name);
}

/* *w: where it is. */
static struct move *move_of(const struct mover *m, const struct replica *r, struct route **w) {
    for (*w = r->moving ? m->routes : NULL; *w; *w = (*w)->next)
        for (struct move *v = (*w)->first; v; v = v->next)
            if (v->replica == r && !v->given_up) return v;
    return NULL;
}

/* Its turn comes soon, and its copy goes then. */
static void stop_move(struct route *w, struct move *v) {
    v->given_up = w->must_check = true;
    schedule(w, 0);
}

static int16_t move_replica(struct mover *m, struct replica *r, struct logdir *target) {
    if (log_is_offline(r->log)) return KERR_KAFKA_STORAGE_ERROR;
    struct route *w;
    struct move *v = move_of(m, r, &w);
    if (v && v->target == target) return 0;
    if (v) stop_move(w, v);
    if (log_dir(r->log) == target) return 0;
    return any_offline(m->node) ? KERR_KAFKA_STORAGE_ERROR : begin(m, r, target, NULL);
}

int16_t mover_move(struct mover *m, struct kstr topic, int32_t partition, struct kstr path) {
    struct node *n = m->node;
    if (!log_move_name_fits((size_t)topic.len, partition)) return KERR_INVALID_TOPIC_EXCEPTION;
    struct logdir *target = node_dirs_find(n, path);
    if (!target) return KERR_LOG_DIR_NOT_FOUND;
    if (logdir_is_offline(target)) return KERR_KAFKA_STORAGE_ERROR;
    if (log_dir_is_cordoned(n, target)) return KERR_INVALID_REPLICA_ASSIGNMENT;
    struct replica *r =
        replicas_get(n->partitions->replicas, topic.s ? topic.s : "", (size_t)topic.len, partition);
    if (!r) {
        bool known = image_partition(n->image, topic.s ? topic.s : "", (size_t)topic.len, partition) != NULL;
        prefer(m, topic, partition, target);
        return known ? KERR_REPLICA_NOT_AVAILABLE : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    int16_t error = move_replica(m, r, target);
    replica_unref(r);
    return error;
}

/* ---- life ---- */

struct logs {
    VEC_OF(struct log *);
};

static void collect_future_log(void *to, struct log *l) {
    struct logs *found = to;
    if (log_is_future(l)) vec_push(found, l);
}

static void forget_left(struct mover *m, struct log *copy) {
    const char *name = log_name(copy);
    size_t n = (size_t)(strrchr(name, '.') - name);
    if (hashmap_get(&m->left, name, n) == copy) hashmap_del(&m->left, name, n);
}

struct log *mover_promote(struct mover *m, const char *name, const struct uuid *topic, const struct uuid *in,
                          int64_t lost_end) {
    struct log *copy = hashmap_get(&m->left, name, strlen(name));
    if (!copy || log_is_offline(copy) || (in && !uuid_equal(id_of(m->node, log_dir(copy)), in))) return NULL;
    struct uuid id = log_find_topic_id(copy);
    if (!uuid_equal(&id, topic)) return NULL;
    forget_left(m, copy);
    if (log_move_promote(copy, lost_end)) return NULL;
    LOG_WARN("storage", "%s no longer exists: its copy in %s takes its place", name,
             logdir_path(log_dir(copy)));
    return copy;
}

/* Is the copy of this very topic, and has neither of the two lost anything since it was created? */
static bool can_go_on(const struct replica *r, struct log *copy) {
    struct uuid id = log_find_topic_id(copy);
    return uuid_equal(&id, &r->topic->id) && logdir_kept_all_writes(log_dir(copy)) &&
           logdir_kept_all_writes(log_dir(r->log));
}

/* Is it all that there is of a partition of this node? */
static bool is_last(const struct mover *m, struct log *copy) {
    size_t len;
    const char *name = log_topic(copy, &len);
    struct uuid id = log_find_topic_id(copy);
    const struct topic *t = image_topic_by_id(m->node->image, &id);
    const struct partition *p = t ? topic_partition(t, log_partition(copy)) : NULL;
    bool ours = false;
    for (int32_t i = 0; p && i < p->replicas_n; i++) ours |= p->replicas[i] == m->node->id;
    return ours && t->name_len == (int32_t)len && !memcmp(t->name, name, len);
}

static void load_one(struct mover *m, struct log *copy) {
    size_t len;
    const char *topic = log_topic(copy, &len);
    struct logdir *d = log_dir(copy);
    struct replica *r = replicas_get(m->node->partitions->replicas, topic, len, log_partition(copy));
    struct route *w;
    bool wanted = r && log_dir(r->log) != d && !move_of(m, r, &w), goes_on = wanted && can_go_on(r, copy);
    bool last = !r && is_last(m, copy);
    LOG_INFO("storage", "%s/%s, an unfinished move, %s", logdir_path(d), log_name(copy),
             goes_on  ? "continues"
             : wanted ? "starts over"
             : last   ? "is kept, because its log is missing"
                      : "is no longer needed and is deleted");
    if (!last) forget_left(m, copy);
    if (!goes_on && !last) logdir_begin_delete(copy, clock_wall_ms());
    if (wanted) begin(m, r, d, goes_on ? copy : NULL);
    if (r) replica_unref(r);
}

void mover_load(struct mover *m) {
    for (int i = 0; i < m->node->dirs->logdirs_n; i++) {
        struct logdir *d = m->node->dirs->logdirs[i];
        struct logs found = {0};
        if (logdir_is_offline(d)) continue;
        logdir_each(d, collect_future_log, &found);
        vec_each (copy, &found) load_one(m, *copy);
        logdir_end_deletes(d);
        vec_free(&found);
    }
}

static void see_left(void *to, struct log *l) {
    struct mover *m = to;
    const char *name = log_name(l);
    if (log_is_future(l)) hashmap_put(&m->left, name, (size_t)(strrchr(name, '.') - name), l);
}

struct mover *mover_create(struct node *n) {
    struct mover *m = xcalloc(1, sizeof *m);
    m->node = n;
    hashmap_init(&m->preferred, n->seed);
    hashmap_init(&m->left, n->seed);
    for (int i = 0; i < n->dirs->logdirs_n; i++) logdir_each(n->dirs->logdirs[i], see_left, m);
    return m;
}

void mover_reconfigure(struct mover *m, const struct config *c) {
    pace_set(&m->pace, config_int(c, CFG_REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND));
    for (struct route *w = m->routes; w; w = w->next) schedule(w, 0);
}

void mover_look(struct mover *m) {
    for (struct route *w = m->routes; w; w = w->next) {
        w->must_check = true;
        schedule(w, 0);
    }
}

void mover_stop(struct mover *m) { m->stopped = true; }

static void free_route(struct route *w) {
    for (struct move *v; (v = w->first);) {
        unlink_first(w);
        if (v->future) {
            log_set_config(v->future, w->all->node->dirs->default_settings);
            logdir_release(v->future);
        }
        replica_unref(v->replica);
        free(v);
    }
    codec_destroy(w->codec);
    free(w);
}

void mover_destroy(struct mover *m) {
    if (!m) return;
    for (struct route *w; (w = m->routes);) {
        m->routes = w->next;
        free_route(w);
    }
    hashmap_free_with_values(&m->preferred);
    hashmap_free(&m->left);
    free(m);
}
