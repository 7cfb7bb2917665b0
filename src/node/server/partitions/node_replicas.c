/* Implements struct replicas_ops: where the log of a partition is, how its topic is configured, and whom to
 * notify. */
#include "node/server/partitions/node_replicas.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/links.h"
#include "node/replica/fetcher.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/isr_call.h"
#include "node/server/control/node_dirs.h"
#include "node/server/control/topic_settings.h"
#include "node/server/network/net.h"
#include "node/server/network/network.h"
#include "node/server/node.h"
#include "node/server/observe/audit/audit_log.h"
#include "node/server/observe/events/event_log.h"
#include "node/server/partitions/assignments.h"
#include "node/server/partitions/fetch/follower_session.h"
#include "node/server/partitions/flush_notes.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/mover.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/directory/strays.h"
#include "node/storage/log.h"

/* ---- directories and logs ---- */

/* A new log goes to a directory only if there is none with a lower number. */
static int reluctance(struct node *n, const struct logdir *d) {
    if (logdir_hangs(d) || logdir_is_full(d)) return 2;
    return log_dir_is_cordoned(n, d);
}

static struct logdir *choose_directory(struct node *n, const struct uuid *directory) {
    struct logdir *least = NULL;
    int least_reluctance = 0;
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        struct logdir *d = n->dirs->logdirs[i];
        if (!d) continue;
        if (uuid_equal(&n->dirs->directory_ids[i], directory)) return d;
        if (logdir_is_offline(d)) continue;
        int own = reluctance(n, d);
        if (least &&
            (own > least_reluctance || (own == least_reluctance && logdir_count(d) >= logdir_count(least))))
            continue;
        least = d;
        least_reluctance = own;
    }
    return least;
}

static bool is_in(const struct node *n, const struct log *l, const struct uuid *directory) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (n->dirs->logdirs[i] == log_dir(l)) return uuid_equal(&n->dirs->directory_ids[i], directory);
    return false;
}

/* A crash while a log changed places (node/storage/directory/move.c) leaves it in two directories, and so
 * does a disk that failed then and is back. That which the metadata says counts, and the other is put aside.
 * Metadata of a version before directories had ids says nothing: then the longer one counts, since only one
 * was written to. Either may be NULL. */
static struct log *one_of(struct log *a, struct log *b, struct node *n, const struct uuid *directory) {
    if (!a || !b) return a ? a : b;
    bool longer = log_end_offset(b) > log_end_offset(a);
    bool second = is_in(n, b, directory) || (longer && !is_in(n, a, directory));
    struct log *other = second ? a : b;
    struct logdir *d = log_dir(other);
    LOG_WARN("storage", "%s is in two directories: the one in %s is renamed with the suffix -stray",
             log_name(other), logdir_path(d));
    logdir_stray_log(other);
    logdir_end_deletes(d);
    return second ? b : a;
}

/* A log is lost with its directory. If an empty one took its place, it could be elected as the last
 * leader, and the other replicas would truncate theirs. So an empty log is created only if a leader has the
 * records, or if no replica can have any. It is not created while its directory may return: one that could
 * not be read, or that is no longer in log.dirs and was not replaced by a new one. */
static bool may_begin_anew(const struct node *n, const struct partition *p, const struct uuid *directory) {
    bool led = p->leader != NO_LEADER && p->leader != n->id, unread = false;
    bool known = !directory_is_reserved(directory);
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        if (known && uuid_equal(&n->dirs->directory_ids[i], directory)) return true;
        unread |= uuid_is_zero(&n->dirs->directory_ids[i]) && logdir_is_offline(n->dirs->logdirs[i]);
    }
    if (unread) return !known && (led || (n->partitions->open && !p->partition_epoch));
    if (!known || led) return true;
    for (int32_t i = 0; i < p->replicas_n; i++) {
        const struct broker *b = p->replicas[i] == n->id ? NULL : image_broker(n->image, p->replicas[i]);
        if (b && broker_has_dir(b, &partition_directories(p)[i])) return false;
    }
    return n->dirs->has_new_dir;
}

/* Was its only replica in a directory that this node no longer has? */
static bool starts_over(const struct node *n, const struct partition *p, const struct uuid *directory) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (uuid_equal(&n->dirs->directory_ids[i], directory)) return false;
    return p->replicas_n == 1 &&
           (!directory_is_reserved(directory) || uuid_equal(directory, &directory_lost));
}

/* For a log that no directory has: a move's copy, or a stray. `only_in`: if set, only a copy there. */
static struct log *find_substitute(struct node *n, const struct replica_topic *t, const char *name,
                                   bool is_replicated, const struct uuid *only_in) {
    int64_t lost_end = 0;
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        int64_t end = logdir_missing_end(n->dirs->logdirs[i], name, &t->id);
        if (end > lost_end) lost_end = end;
    }

    struct log *log = mover_promote(n->partitions->mover, name, &t->id, only_in, lost_end);
    for (int i = 0; i < n->dirs->logdirs_n && !log && !only_in; i++)
        log = logdir_take_back(n->dirs->logdirs[i], name, &t->id, lost_end);
    if (!log) return NULL;

    /* Its recovery depends on these, and shows whether it lacks records. A failure takes it offline. */
    log_set_config(log, t->config);
    log_set_replicated(log, is_replicated);
    log_lock(log);
    if (lost_end) log_open(log, clock_wall_ms());
    log_unlock(log);
    return log;
}

static struct log *open_log(void *arg, const struct replica_topic *t, int32_t index,
                            const struct partition *of) {
    struct node *n = arg;
    char name[300];
    struct log *log = NULL;
    int32_t place = 0;
    while (of->replicas[place] != n->id) place++;
    const struct uuid *directory = &partition_directories(of)[place];
    snprintf(name, sizeof name, "%s-%d", t->name, index);
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (n->dirs->logdirs[i]) log = one_of(log, logdir_find(n->dirs->logdirs[i], name), n, directory);
    bool may_begin = log || may_begin_anew(n, of, directory);
    if (!log) log = find_substitute(n, t, name, of->replicas_n > 1, may_begin ? NULL : directory);
    for (int i = 0; i < n->dirs->logdirs_n && !log && may_begin; i++)
        log = logdir_revive_log(n->dirs->logdirs[i], name, &t->id);
    if (log) {
        log_set_topic_id(log, &t->id);
        log_set_config(log, t->config);
        flush_notes_restore(n->partitions->flush_notes, &t->id, log);
        return log;
    }
    if (!may_begin) {
        char id[UUID_TEXT];
        LOG_WARN(
            "storage",
            "%s: its log is missing; it was in the directory with directory.id=%s. Add that one to log.dirs, "
            "or a newly formatted one if it is lost",
            name, uuid_format(directory, id));
        return NULL;
    }
    struct logdir *d = mover_take_preferred(n->partitions->mover, name);
    if (!d || logdir_is_offline(d)) d = choose_directory(n, directory);
    int err = d ? logdir_create_log(d, t->name, index, &t->id, t->config, &log) : OE_OFFLINE;
    if (err) LOG_ERROR("storage", "%s: no log: %s", name, oerr_text(err));
    if (err) return NULL;

    flush_notes_restore(n->partitions->flush_notes, &t->id, log);
    if (starts_over(n, of, directory)) {
        LOG_WARN("storage", "%s: it starts over empty, because its only replica was on a disk that is gone",
                 name);
        audit_log_note(n->audit_log, NOTE_STARTED_OVER, kstr_of(t->name));
    }
    return log;
}

static void logs_deleted(void *arg) {
    struct node *n = arg;
    if (n->partitions->housekeeping) housekeeping_wake(n->partitions->housekeeping);
}

/* ---- settings ---- */

static struct log_config *config_of(void *arg, const char *topic, const struct image *image) {
    struct node *n = arg;
    struct config *config = node_config(n);
    struct log_config *settings = topic_settings(config, image, topic);
    config_unref(config);

    /* A mirror's start follows its source's. */
    const struct topic *t = image_topic_by_name(image, topic, strlen(topic));
    enum mirror_state state = t ? image_mirror(image, t).state : MIRROR_NONE;
    if (mirror_state_is_mirror(state)) settings->retention_ms = settings->retention_bytes = -1;

    /* A restore that tiers needs the room of its uploaded segments at once. */
    if (state == MIRROR_RESTORING && settings->remote_storage) settings->file_delete_delay_ms = 0;

    if (t && !flush_notes_configure(n->partitions->flush_notes, &t->id, settings->flush_messages == 1))
        settings->flush_messages = 1;
    return settings;
}

/* "0:1,3:2": partition and broker; "*": all. */
static void mark(const struct node *n, const char *list, uint8_t bit, int32_t count, uint8_t *of) {
    for (const char *at = list; at && *at; at = strchr(at, ',') ? strchr(at, ',') + 1 : NULL) {
        int partition, broker;
        at += strspn(at, " ");
        if (*at == '*')
            for (int32_t i = 0; i < count; i++) of[i] |= bit;
        else if (sscanf(at, "%d:%d", &partition, &broker) == 2 && broker == n->id && partition >= 0 &&
                 partition < count)
            of[partition] |= bit;
    }
}

static void throttled_of(void *arg, const char *topic, const struct image *image, int32_t n, uint8_t *of) {
    mark(arg, image_config(image, CONFIG_TOPIC, topic, "leader.replication.throttled.replicas"),
         THROTTLED_AS_LEADER, n, of);
    mark(arg, image_config(image, CONFIG_TOPIC, topic, "follower.replication.throttled.replicas"),
         THROTTLED_AS_FOLLOWER, n, of);
}

/* ---- notices ---- */

static void led_late(void *arg, const struct replica *p) {
    struct node *n = arg;
    n->hooks->led_late(n, p);
}

static void expect(void *arg, int32_t broker, bool urgent) {
    follower_sessions_hurry(((struct node *)arg)->partitions->follower_sessions, broker, urgent);
}

static void flush_due(void *arg, int64_t at) {
    struct node *n = arg;
    n->hooks->flush_due(n, at);
}

static int64_t broker_epoch(void *arg) { return ((struct node *)arg)->broker_epoch; }

/* A letter to each loop; the last one that is read calls `then` on the control thread. */
struct round {
    _Atomic int left;
    struct node *node;
    void (*then)(void *arg);
    void *arg;
    struct mail back;
    struct round_mail {
        struct mail mail;
        struct round *round;
    } mails[];
};

static void round_back(struct mail *m) {
    struct round *r = container_of(m, struct round, back);
    r->then(r->arg);
    free(r);
}

static void round_passed(struct mail *mail) {
    struct round *r = container_of(mail, struct round_mail, mail)->round;
    if (atomic_fetch_sub(&r->left, 1) == 1) loop_post(r->node->control->loop, &r->back);
}

static void quiesce(void *arg, void (*then)(void *), void *then_arg) {
    struct node *n = arg;
    struct round *r = xcalloc(1, sizeof *r + (size_t)n->network->nets_n * sizeof *r->mails);
    atomic_init(&r->left, n->network->nets_n);
    r->node = n;
    r->then = then;
    r->arg = then_arg;
    r->back.deliver = round_back;
    for (int i = 0; i < n->network->nets_n; i++) {
        r->mails[i] = (struct round_mail){.mail.deliver = round_passed, .round = r};
        loop_post(n->network->nets[i]->loop, &r->mails[i].mail);
    }
}

/* ---- opening ---- */

struct strays {
    struct node *node;
    VEC(struct log *) logs;
};

/* A log whose topic id is not the metadata's (or unknown there), or that is on other nodes now, is a stray.
 */
static void find_stray(void *to, struct log *log) {
    struct strays *strays = to;
    struct node *n = strays->node;
    size_t len = 0;
    const char *topic = log_topic(log, &len);
    if (len == 18 && !memcmp(topic, "__cluster_metadata", 18)) return;

    /* While a node was down, its topic may have been deleted and another one created with the same name; the
     * old records would be taken for the new topic's. That cannot happen while the only voter is down. */
    const struct topic *t = image_topic_by_name(n->image, topic, len);
    const struct partition *p = t ? topic_partition(t, log_partition(log)) : NULL;
    bool ours = p && id_list_has(p->replicas, p->replicas_n, n->id);
    if (ours && (n->control->alone || log_is_of_topic(log, &t->id))) return;

    vec_push(&strays->logs, log);
}

static void put_strays_aside(struct node *n) {
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        struct logdir *dir = n->dirs->logdirs[i];
        struct strays strays = {.node = n};
        logdir_each(dir, find_stray, &strays);

        vec_each (log, &strays.logs) {
            LOG_WARN("storage", "%s/%s is not in the metadata: renamed with the suffix -stray",
                     logdir_path(dir), log_name(*log));
            logdir_stray_log_for_now(*log);
        }
        logdir_end_deletes(dir);
        vec_free(&strays.logs);
    }
}

static void throttle_replicas(struct node *n, const struct config *c) {
    replicas_throttle(n->partitions->replicas, config_int(c, CFG_LEADER_REPLICATION_THROTTLED_RATE),
                      config_int(c, CFG_FOLLOWER_REPLICATION_THROTTLED_RATE));
}

static struct fetcher_settings fetcher_settings(const struct node *n, const struct config *now) {
    const struct config *c = n->config;
    return (struct fetcher_settings){
        .dirs = n->dirs->logdirs_n,
        .per_leader = (int)config_int(now, CFG_NUM_REPLICA_FETCHERS),
        .wait_ms = (int32_t)config_int(c, CFG_REPLICA_FETCH_WAIT_MAX_MS),
        .min_bytes = (int32_t)config_int(c, CFG_REPLICA_FETCH_MIN_BYTES),
        .max_bytes = (int32_t)config_int(c, CFG_REPLICA_FETCH_RESPONSE_MAX_BYTES),
        .partition_bytes = (int32_t)config_int(c, CFG_REPLICA_FETCH_MAX_BYTES),
        .backoff_ms = (int32_t)config_int(c, CFG_REPLICA_FETCH_BACKOFF_MS),
        .timeout_ms = (int32_t)config_int(c, CFG_REPLICA_SOCKET_TIMEOUT_MS),
        .connect_ms = (int32_t)config_int(c, CFG_SOCKET_CONNECTION_SETUP_TIMEOUT_MS),
        .listener = config_listeners(c)->inter_broker_name,
        .security = n->network->to_brokers,
    };
}

void node_replicas_open(struct node *n, struct remote_reader *remote) {
    put_strays_aside(n);
    struct config *now = node_config(n);
    struct fetcher_settings fetching = fetcher_settings(n, now);
    n->partitions->remote = remote;
    if (remote) remote_reader_configure(remote, now);

    struct replicas_ops ops = {.arg = n,
                               .control = n->control->loop,
                               .disk_workers = n->disk_workers,
                               .lag_max_ms = config_int(n->config, CFG_REPLICA_LAG_TIME_MAX_MS),
                               .fetching = &fetching,
                               .remote = n->partitions->remote,
                               .events = event_log_sink(n->event_log),
                               .expect = expect,
                               .led_late = led_late,
                               .flush_due = flush_due,
                               .broker_epoch = broker_epoch,
                               .alter_partition = isr_call,
                               .open_log = open_log,
                               .config_of = config_of,
                               .throttled_of = throttled_of,
                               .logs_deleted = logs_deleted,
                               .quiesce = quiesce};
    n->partitions->flush_notes = flush_notes_create(n);
    n->partitions->replicas = replicas_create(n->id, &ops, n->workers);
    throttle_replicas(n, now);
    n->partitions->mover = mover_create(n);
    mover_reconfigure(n->partitions->mover, now);
    config_unref(now);
    replicas_load(n->partitions->replicas, n->image);
    n->partitions->assignments = assignments_create(n);
    mover_load(n->partitions->mover);
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        logdir_end_deletes(n->dirs->logdirs[i]); /* logs its failures */
        logdir_forget_missing(n->dirs->logdirs[i]);
    }
    assignments_load(n->partitions->assignments, n->image);
}

void node_replicas_reconfigure(struct node *n, const struct config *now) {
    throttle_replicas(n, now);
    mover_reconfigure(n->partitions->mover, now);
    replicas_spread(n->partitions->replicas, (int)config_int(now, CFG_NUM_REPLICA_FETCHERS));
}
