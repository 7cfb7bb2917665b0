/* DescribeLogDirs: each log directory with its partitions and their sizes, and the size of its disk.
 * KafkaApis.handleDescribeLogDirsRequest, ReplicaManager.describeLogDirs. It runs on a worker, because a log
 * that was not used since the start has to be opened to know its size.
 *
 * Two answers are ottla's own: a directory whose disk hangs has REQUEST_TIMED_OUT, and one that refuses
 * records for lack of bytes or inodes has no usable bytes. */
#include "node/server/handlers/handlers.h"

#include <stdlib.h>
#include <string.h>

#include "api/describe_log_dirs.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/fs/space.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "kafka/features/version.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/node_dirs.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"

enum { HELD_MS = 100 };

struct describe {
    struct job job;
    struct request *request;
    const struct describe_log_dirs_request *in;
    struct describe_log_dirs_response out;
    struct replica **replicas; /* those asked for, with references, neighbours of one topic */
    size_t n;
    struct hashmap futures; /* "topic-0" → its copy on the way to one directory, held */
    int16_t metadata_version;
};

static int by_place(const void *x, const void *y) {
    const struct replica *a = *(struct replica *const *)x, *b = *(struct replica *const *)y;
    if (a->topic != b->topic) return a->topic < b->topic ? -1 : 1;
    return a->index < b->index ? -1 : a->index > b->index;
}

static size_t named_count(const struct describe_log_dirs_request *in) {
    size_t n = 0;
    for (int32_t t = 0; t < in->topics_n; t++) n += (size_t)in->topics[t].partitions_n;
    return n;
}

/* Those that are named, once each. */
static void take_named(struct describe *d) {
    struct replicas *all = d->request->node->partitions->replicas;
    size_t found = 0;
    d->replicas = xcalloc(named_count(d->in), sizeof(struct replica *));
    for (int32_t t = 0; t < d->in->topics_n; t++) {
        const struct describe_log_dirs_request_describable_log_dir_topic *asked = &d->in->topics[t];
        for (int32_t i = 0; i < asked->partitions_n; i++) {
            struct replica *p =
                replicas_get(all, asked->topic.s, (size_t)asked->topic.len, asked->partitions[i]);
            if (p) d->replicas[found++] = p;
        }
    }
    if (found) qsort(d->replicas, found, sizeof(struct replica *), by_place);
    for (size_t i = 0; i < found; i++)
        if (d->n && d->replicas[d->n - 1] == d->replicas[i])
            replica_unref(d->replicas[i]);
        else
            d->replicas[d->n++] = d->replicas[i];
}

static void see_future(void *to, struct log *l) {
    struct describe *d = to;
    const char *name = log_name(l); /* "topic-0.<id>-future" */
    if (!log_is_future(l)) return;
    size_t len = (size_t)(strrchr(name, '.') - name);
    if (hashmap_get(&d->futures, name, len)) return;
    logdir_hold(l);
    hashmap_put(&d->futures, name, len, l);
}

static void release_futures(struct describe *d) {
    hashmap_each (struct log, log, &d->futures) logdir_release(log);
    hashmap_free(&d->futures);
}

/* False: the log's disk hangs. */
static bool lock_unless_hanging(struct log *log) {
    while (!logdir_hangs(log_dir(log)))
        if (log_lock_within(log, HELD_MS)) return true;
    return false;
}

static void fill_partitions(struct describe *d, const struct logdir *dir,
                            struct describe_log_dirs_response_describe_log_dirs_result *o) {
    const struct replica_topic *last = NULL;
    struct describe_log_dirs_response_describe_log_dirs_partition *partitions =
        request_array(d->request, d->n, sizeof *partitions);
    o->topics = request_array(d->request, d->n, sizeof *o->topics);
    if (!partitions || !o->topics) return;
    for (size_t i = 0; i < d->n; i++) {
        struct replica *p = d->replicas[i];
        const char *own = log_name(p->log);
        struct log *future = log_dir(p->log) == dir ? NULL : hashmap_get(&d->futures, own, strlen(own));
        if (log_dir(p->log) != dir && !future) continue;
        if (p->topic != last) {
            struct describe_log_dirs_response_describe_log_dirs_topic *t = &o->topics[o->topics_n++];
            const char *name = arena_strndup(&d->request->arena, p->topic->name, (size_t)p->topic->name_len);
            t->name = name ? (struct kstr){name, p->topic->name_len}
                           : KSTR(""); /* the topic may go before the answer has left */
            t->partitions = partitions;
            last = p->topic;
        }
        int64_t size = 0, end = 0;
        if (lock_unless_hanging(p->log)) {
            size = replica_open(p, clock_wall_ms()) ? 0 : log_size(p->log);
            end = log_end_offset(p->log);
            log_unlock(p->log);
        }
        struct describe_log_dirs_response_describe_log_dirs_partition one = {.partition_index = p->index,
                                                                             .partition_size = size};
        if (future && lock_unless_hanging(future)) {
            one.partition_size = log_size(future);
            one.offset_lag = end - log_end_offset(future);
            log_unlock(future);
        }
        one.is_future_key = future != NULL;
        *partitions++ = one;
        o->topics[o->topics_n - 1].partitions_n++;
    }
}

static void work(struct job *j) { /* a worker */
    struct describe *d = (struct describe *)j;
    struct node *n = d->request->node;
    if (d->in->topics_n < 0)
        d->replicas = replicas_all(n->partitions->replicas, &d->n);
    else
        take_named(d);
    d->out.results = request_array(d->request, (size_t)n->dirs->logdirs_n, sizeof *d->out.results);
    for (int i = 0; d->out.results && i < n->dirs->logdirs_n; i++) {
        struct describe_log_dirs_response_describe_log_dirs_result *o = &d->out.results[d->out.results_n++];
        const char *path = logdir_path(n->dirs->logdirs[i]);
        bool hangs = logdir_hangs(n->dirs->logdirs[i]);
        char *absolute = hangs ? NULL : realpath(path, NULL);
        describe_log_dirs_response_describe_log_dirs_result_init(o);
        const char *copy =
            arena_strndup(&d->request->arena, absolute ? absolute : path, strlen(absolute ? absolute : path));
        o->log_dir = copy ? kstr_of(copy) : KSTR("");
        free(absolute);
        if (logdir_is_offline(n->dirs->logdirs[i])) {
            o->error_code = KERR_KAFKA_STORAGE_ERROR;
            continue;
        }
        if (hangs) {
            o->error_code = KERR_REQUEST_TIMED_OUT;
            continue;
        }
        disk_space(path, &o->total_bytes, &o->usable_bytes);
        if (logdir_is_full(n->dirs->logdirs[i])) o->usable_bytes = 0;
        o->is_cordoned = d->metadata_version >= MV_4_3_IV0 && log_dir_is_cordoned(n, n->dirs->logdirs[i]);
        if (!d->n) continue; /* it asks only for the space, which needs no walk through all logs */

        hashmap_init(&d->futures, n->seed);
        logdir_each(n->dirs->logdirs[i], see_future, d);
        fill_partitions(d, n->dirs->logdirs[i], o);
        release_futures(d);
    }
    for (size_t i = 0; i < d->n; i++) replica_unref(d->replicas[i]);
    free(d->replicas);
}

static void finish(struct request *r) { request_finish(r, &((struct describe *)r->state)->out); }

static void done(struct job *j) {
    work(j);
    request_resume(((struct describe *)j)->request, finish);
}

void handle_describe_log_dirs(struct request *r, const struct describe_log_dirs_request *in) {
    struct describe *d = request_alloc(r, sizeof *d);
    describe_log_dirs_response_init(&d->out);
    if (!access_cluster(r, ACL_DESCRIBE)) {
        d->out.error_code = KERR_CLUSTER_AUTHORIZATION_FAILED;
        request_finish(r, &d->out);
        return;
    }
    d->request = r;
    d->in = in;
    d->metadata_version = request_image(r)->metadata_version;

    /* A question about the directories alone must not wait behind those that open logs on a hanging disk. */
    d->job =
        (struct job){.work = done, .lane = in->topics_n ? (void *)r->node->dirs : r->node->dirs->logdirs};
    r->state = d;
    workers_submit(r->node->workers, &d->job);
}
