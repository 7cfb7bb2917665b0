/* Three nodes with one partition, in one thread, each with its own disk in memory. Their replicas are real;
 * the test makes the metadata and the fetches between them. Nothing happens by itself: a test publishes,
 * fetches, and lets time pass. */
#ifndef TESTS_UNIT_REPLICA_WORLD_H
#define TESTS_UNIT_REPLICA_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "api/alter_partition.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_disk.h"
#include "base/mem.h"
#include "kafka/diagnosis/event.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/record.h"
#include "node/replica/fetching.h"
#include "node/replica/internal.h"
#include "node/replica/leader.h"
#include "node/replica/serve.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/repair/damage.h"
#include "node/storage/roll.h"

#define HELPER __attribute__((unused)) static

enum { NODES = 3, LAG_MS = 30000, WALL_MS = 1700000, RECORDS_MAX = 1 << 20 };

struct world;

struct peer {
    struct world *w;
    int32_t id;
    bool up;
    struct sim_disk *disk;
    struct logdir *dir;
    struct log_config config;
    struct workers *workers;
    bool unread;       /* starts with its log as a power cut left it, not recovered */
    uint8_t throttled; /* which of its replicas the topic's configuration throttles */
    struct replicas *rs;
    struct fetchers fetchers;
    struct fetcher fetcher; /* without a thread */
    struct follow *follow;  /* the partition that it follows, or NULL */
    /* Its AlterPartition request in flight. */
    const struct alter_partition_request *isr_request;
    void (*answer)(void *arg, int err, const struct alter_partition_response *r);
    void *answer_arg;
};

struct world {
    int more_per_batch;   /* records besides the first */
    struct loop *control; /* shared by all */
    bool holds_log;       /* the test has locked a log, so its roles wait */
    struct peer peers[NODES];
    struct image *image;
    int64_t now_ms;
    int64_t broker_epochs[NODES];
    const char *cause; /* the cause of the last event that a leader has reported, */
    int32_t about;     /* and its broker */
    bool hides_purges; /* leaders do not tell them, like Apache Kafka */
    int32_t records;   /* how many records were written, to number them */
};

static const struct uuid topic_id = {{7, 7, 7}};

/* ---- metadata ---- */

HELPER const struct partition *partition_of(const struct world *w) {
    return topic_partition(image_topic_by_id(w->image, &topic_id), 0);
}

HELPER struct replica *replica_of(struct replicas *rs) {
    enum replica_missing why;
    return replicas_find_by_id(rs, &topic_id, 0, &why);
}

/* After a partition has moved away, the old replica stays until every node can know that. */
HELPER void apply(struct replicas *rs, const struct image_delta *d) {
    bool was = replica_of(rs) != NULL;
    replicas_apply(rs, d);
    assert_true(!was || replica_of(rs) || !image_topic_by_id(d->after, &topic_id));
    replicas_leave(rs, d);
}

/* Publishes an image to every running node. */
HELPER void publish(struct world *w, struct record_list *l) {
    struct image_delta *d = delta_begin(w->image);
    assert_true(record_list_ok(l));
    for (int32_t i = 0; i < l->n; i++)
        assert_int_equal(delta_replay(d, l->v[i].data, l->v[i].len, w->image->offset + 1 + i, 3), 0);
    delta_finish(d, WALL_MS);
    record_list_free(l);
    image_unref(w->image);
    w->image = image_ref(d->after);
    for (int i = 0; i < NODES; i++)
        if (w->peers[i].up && w->peers[i].rs) apply(w->peers[i].rs, d);
    delta_free(d);

    /* A job takes the role if a worker happens to be busy with the log, as after a roll. */
    for (int i = 0; i < NODES && !w->holds_log; i++) {
        const struct replica *p = w->peers[i].up && w->peers[i].rs ? replica_of(w->peers[i].rs) : NULL;
        while (p && p->has_role_job && !p->recovering)
            if (!loop_deliver(w->control)) clock_sleep_ms(1);
    }
}

HELPER void add_broker(struct record_list *l, int32_t id, int64_t epoch, bool fenced) {
    struct register_broker_record b;
    struct register_broker_record_broker_endpoint e = {KSTR("PLAINTEXT"), KSTR("host"), 9092, 0};
    register_broker_record_init(&b);
    b.broker_id = id;
    b.broker_epoch = epoch;
    b.end_points = &e;
    b.end_points_n = 1;
    b.fenced = fenced;
    record_add_register_broker(l, 1, &b);
}

HELPER void register_broker(struct world *w, int32_t id, bool fenced) {
    struct record_list l;
    record_list_init(&l);
    w->broker_epochs[id - 1] = w->image->offset + 1;
    add_broker(&l, id, w->broker_epochs[id - 1], fenced);
    publish(w, &l);
}

/* leader −2: unchanged. isr: n broker ids; n −1: unchanged. */
HELPER void change_partition(struct world *w, int32_t leader, const int32_t *isr, int32_t n) {
    struct record_list l;
    struct partition_change_record c;
    record_list_init(&l);
    partition_change_record_init(&c);
    c.topic_id = topic_id;
    c.partition_id = 0;
    c.leader = leader;
    if (n >= 0) {
        c.isr = (int32_t *)(uintptr_t)isr;
        c.isr_n = n;
    }
    record_add_partition_change(&l, 0, &c);
    publish(w, &l);
}

/* The replicas are 1 … n, all in sync, and 1 leads. */
HELPER void create_partition(struct world *w, int32_t n) {
    int32_t ids[] = {1, 2, 3};
    struct record_list l;
    struct partition_record p;
    record_list_init(&l);
    record_add_topic(&l, 0, &(struct topic_record){.name = KSTR("t"), .topic_id = topic_id});
    partition_record_init(&p);
    p.topic_id = topic_id;
    p.partition_id = 0;
    p.replicas = p.isr = ids;
    p.replicas_n = p.isr_n = n;
    p.leader = 1;
    p.leader_epoch = p.partition_epoch = 0;
    record_add_partition(&l, 0, &p);
    publish(w, &l);
}

/* ---- what replicas ask of their node ---- */

HELPER struct log *open_log(void *arg, const struct replica_topic *t, int32_t index,
                            const struct partition *of) {
    struct peer *p = arg;
    struct log *l = logdir_find(p->dir, "t-0");
    if (!l) assert_int_equal(logdir_create_log(p->dir, "t", index, &t->id, t->config, &l), 0);
    log_set_config(l, t->config);
    return l;
}
HELPER struct log_config *config_of(void *arg, const char *topic, const struct image *image) {
    struct log_config *c = xmalloc(sizeof *c);
    *c = ((struct peer *)arg)->config;
    return c;
}
HELPER void throttled_of(void *arg, const char *topic, const struct image *image, int32_t n, uint8_t *of) {
    memset(of, ((struct peer *)arg)->throttled, (size_t)n);
}
HELPER void logs_deleted(void *arg) {}
HELPER void quiesce(void *arg, void (*then)(void *), void *then_arg) { then(then_arg); }
HELPER void expect(void *arg, int32_t broker, bool urgent) {}
HELPER void flush_due(void *arg, int64_t at) {}
HELPER int64_t own_epoch(void *arg) {
    const struct peer *p = arg;
    return p->w->broker_epochs[p->id - 1];
}
HELPER int64_t now_of(void *arg) { return ((struct peer *)arg)->w->now_ms; }
HELPER void on_event(void *arg, const struct event *e) {
    struct world *w = arg;
    w->cause = e->cause;
    w->about = e->broker;
}
HELPER void on_isr_change(void *arg, const struct alter_partition_request *r,
                          void (*done)(void *done_arg, int err, const struct alter_partition_response *r),
                          void *done_arg) {
    struct peer *p = arg;
    assert_null(p->isr_request);
    p->isr_request = r;
    p->answer = done;
    p->answer_arg = done_arg;
}

/* ---- nodes ---- */

HELPER void start(struct world *w, int32_t id) {
    static const struct fetcher_settings nobody_fetches = {.backoff_ms = 1000};
    struct peer *p = &w->peers[id - 1];
    struct logdir_options o = {
        .fs = sim_disk_fs(p->disk), .path = "/d", .config = &p->config, .now_ms = WALL_MS};
    assert_int_equal(logdir_open(&o, &p->dir), 0);
    struct log *l = logdir_find(p->dir, "t-0");
    if (l && !p->unread) { /* recovers the log here, not on a worker */
        log_lock(l);
        assert_int_equal(log_open(l, WALL_MS), 0);
        log_unlock(l);
    }
    struct replicas_ops ops = {.arg = p,
                               .control = w->control,
                               .lag_max_ms = LAG_MS,
                               .now_ms = now_of,
                               .events = {on_event, w},
                               .fetching = &nobody_fetches,
                               .open_log = open_log,
                               .config_of = config_of,
                               .throttled_of = throttled_of,
                               .logs_deleted = logs_deleted,
                               .quiesce = quiesce,
                               .expect = expect,
                               .flush_due = flush_due,
                               .broker_epoch = own_epoch,
                               .alter_partition = on_isr_change};
    p->workers = workers_create(1);
    p->rs = replicas_create(id, &ops, p->workers);
    replicas_load(p->rs, w->image);
    p->fetchers = (struct fetchers){.all = p->rs, .settings = nobody_fetches};
    p->fetcher = (struct fetcher){.all = &p->fetchers, .loop = w->control};
    hashmap_init(&p->fetcher.follows, 1);
    p->up = true;
}

HELPER void stop_following(struct peer *p) {
    struct follow *f = p->follow;
    if (!f) return;
    leader_connection_remove(f);
    assert_false(follow_end(f));
    replica_unref(f->replica);
    free(f);
    p->follow = NULL;
}

/* killed: completed writes survive. Otherwise unsynced data may be lost (sim_disk_cut). */
HELPER void stop(struct world *w, int32_t id, bool killed) {
    struct peer *p = &w->peers[id - 1];
    stop_following(p);
    for (struct leader_connection *l = p->fetcher.connections, *next; l; l = next) {
        next = l->next;
        leader_connection_free(l);
    }
    hashmap_free(&p->fetcher.connections_by_leader);
    hashmap_free(&p->fetcher.follows);
    replicas_quiet(p->rs);
    replicas_stop(p->rs);
    while (loop_deliver(w->control))
        ;
    workers_destroy(p->workers);
    while (loop_deliver(w->control)) /* a job that has only just ended still holds its replica */
        ;
    replicas_settle(p->rs);
    if (killed)
        logdir_abandon(p->dir);
    else
        assert_int_equal(logdir_close(p->dir, WALL_MS), 0);
    replicas_destroy(p->rs);
    p->rs = NULL;
    p->isr_request = NULL;
    p->up = false;
}

HELPER int setup(void **state) {
    struct world *w = xcalloc(1, sizeof *w);
    w->control = loop_create();
    w->image = image_empty();
    w->now_ms = 1000000;
    for (int32_t id = 1; id <= NODES; id++) register_broker(w, id, false);
    for (int32_t id = 1; id <= NODES; id++) {
        struct peer *p = &w->peers[id - 1];
        *p = (struct peer){
            .w = w, .id = id, .config = LOG_CONFIG_DEFAULT, .disk = sim_disk_create((uint64_t)id)};
        start(w, id);
    }
    *state = w;
    return 0;
}

HELPER int teardown(void **state) {
    struct world *w = *state;
    for (int32_t id = 1; id <= NODES; id++) {
        if (w->peers[id - 1].up) stop(w, id, false);
        sim_disk_destroy(w->peers[id - 1].disk);
    }
    image_unref(w->image);
    loop_destroy(w->control);
    free(w);
    return 0;
}

/* ---- one replica ---- */

HELPER struct replica *replica_at(struct world *w, int32_t id) {
    struct peer *p = &w->peers[id - 1];
    return p->up ? replica_of(p->rs) : NULL;
}

HELPER int64_t end_at(struct world *w, int32_t id) { return log_end_offset(replica_at(w, id)->log); }
HELPER int64_t mark_at(struct world *w, int32_t id) { return log_high_watermark(replica_at(w, id)->log); }

/* Appends a batch with one record, which has the next number, as a client does with acks=all. 0 or the error;
 * *end: the offset after it. */
HELPER int16_t append_in(struct world *w, struct replica *p, int64_t *end) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder b;
    struct arena a;
    struct log_append_args args = {
        .leader_epoch = p->leader_epoch, .origin = APPEND_CLIENT, .now_ms = WALL_MS, .arena = &a};
    struct log_append_result r;
    char value[16];
    log_lock(p->log);
    int16_t error = replica_check_leader(p, -1);
    if (!error) {
        assert_int_equal(replica_open(p, WALL_MS), 0);
        if (!replica_enough_in_sync(p)) error = KERR_NOT_ENOUGH_REPLICAS;
    }
    if (!error) {
        int n = snprintf(value, sizeof value, "%d", w->records++);
        arena_init(&a, 1 << 20);
        batch_builder_init(&b, &o, 1 << 16);
        for (int i = 0; i <= w->more_per_batch; i++)
            assert_int_equal(batch_builder_add(&b, WALL_MS, NULL, 0, value, (size_t)n), 0);
        assert_int_equal(batch_builder_finish(&b, NULL, &args.bytes, &args.len), 0);
        args.leader_epoch = p->leader_epoch;
        assert_int_equal(log_append(p->log, &args, &r), 0);
        assert_int_equal(log_write_queue(p->log, WALL_MS), 0);
        replica_advance(p);
        *end = r.last_offset + 1;
        batch_builder_free(&b);
        arena_free(&a);
    }
    log_unlock(p->log);
    return error;
}

HELPER int16_t append_to(struct world *w, int32_t id, int64_t *end) {
    return append_in(w, replica_at(w, id), end);
}

HELPER void append_some(struct world *w, int32_t id, int n) {
    int64_t end;
    for (int i = 0; i < n; i++) assert_int_equal(append_to(w, id, &end), KERR_NONE);
}

/* ---- following ---- */

/* Gives a fetcher an order of the control thread. */
HELPER void follow_leader(struct world *w, int32_t id) {
    struct peer *p = &w->peers[id - 1];
    struct replica *r = replica_at(w, id);
    stop_following(p);
    if (!r || r->leads || r->leader < 0) return;
    const struct partition *now = partition_of(w);
    bool in_sync = false;
    for (int32_t i = 0; i < now->isr_n; i++) in_sync |= now->isr[i] == id;

    struct follow *f = p->follow = xcalloc(1, sizeof *f);
    *f = (struct follow){.key = {topic_id, 0},
                         .replica = replica_ref(r),
                         .fetcher = &p->fetcher,
                         .order = ++p->fetchers.last_order,
                         .epoch = r->leader_epoch,
                         .out_of_sync = !in_sync,
                         .checks_start = !in_sync,
                         .last_epoch = -1,
                         .timer.on_due = follow_timer};
    leader_connection_add(leader_connection_of(&p->fetcher, r->leader), f);
    follow_begin(f);
}

HELPER void take_served(struct world *w, struct follow *f, const struct serve_answer *a) {
    struct fetch_response_partition_data r;
    fetch_response_partition_data_init(&r);
    r.error_code = a->error;
    r.high_watermark = a->high_watermark;
    r.log_start_offset = a->log_start;
    r.diverging_epoch.epoch = a->diverging_epoch;
    r.diverging_epoch.end_offset = a->diverging_end;
    struct fetch_response_aborted_transaction purges;
    purges_tell(&a->purges, &purges);
    r.aborted_transactions = &purges;
    r.aborted_transactions_n = a->tells_purges && !w->hides_purges;

    uint8_t *bytes = a->slice.len ? xmalloc(a->slice.len) : NULL;
    if (bytes)
        assert_int_equal(file_pread(a->slice.file, bytes, a->slice.len, a->slice.position), a->slice.len);
    file_unref(a->slice.file);
    r.records = (struct krecords){.p = bytes, .len = (int32_t)a->slice.len};
    follow_take(f, &r);
    log_write_rolls(f->replica->log); /* a worker may be at them, and the disk is for one thread at a time */
    free(bytes);
}

/* One step of a follower: a fetch, or what it must do instead. False: the leader is down, or there is nothing
 * to do. */
HELPER bool fetch_by(struct world *w, int32_t id, struct serve_answer *a) {
    struct follow *f = w->peers[id - 1].follow;
    struct serve_answer own;
    if (!a) a = &own;
    if (!f || f->state == FOLLOW_FAILED || !w->peers[f->connection->leader - 1].up) return false;
    struct replica *leader = replica_at(w, f->connection->leader);
    if (f->state == FOLLOW_WAITS) {
        assert_int_equal(log_verify_suspect(f->replica->log), 0); /* as the repairer does meanwhile */
        loop_timer_cancel(w->control, &f->timer);
        follow_timer(&f->timer);
    }
    if (f->state == FOLLOW_RESETS) {
        f->leader_start = log_start_offset(leader->log);
        f->leader_end = log_end_offset(leader->log);
        follow_reset(f);
    }
    if (f->state != FOLLOW_FETCHES) return false;
    struct serve_request q = {.from = {.id = id,
                                       .broker_epoch = w->broker_epochs[id - 1],
                                       .offset = f->offset,
                                       .log_start = f->log_start,
                                       .now_ms = w->now_ms},
                              .leader_epoch = f->epoch,
                              .last_epoch = f->last_epoch,
                              .max_bytes = RECORDS_MAX,
                              .min_one = true,
                              .wall_ms = WALL_MS};
    replicas_broker_fetches(w->peers[f->connection->leader - 1].rs, id, w->now_ms);
    log_lock(leader->log);
    serve_follower(leader, &q, a);
    if (leader->verifying && a->more && !a->slice.len) { /* a fetch waits for that, and is served again */
        while (leader->verifying) {
            log_unlock(leader->log);
            clock_sleep_ms(1);
            log_lock(leader->log);
        }
        serve_follower(leader, &q, a);
    }
    log_unlock(leader->log);
    take_served(w, f, a);
    return true;
}

/* The followers fetch until they have everything, and know that it is committed. */
HELPER void catch_up(struct world *w) {
    for (int round = 0; round < 6; round++)
        for (int32_t id = 1; id <= NODES; id++) fetch_by(w, id, NULL);
}

/* ---- the controller ---- */

/* The leader's AlterPartition request; NULL: none. */
HELPER const struct alter_partition_request_partition_data *isr_change_of(struct world *w, int32_t id) {
    while (loop_deliver(w->control))
        ;
    return w->peers[id - 1].isr_request ? &w->peers[id - 1].isr_request->topics[0].partitions[0] : NULL;
}
HELPER const struct alter_partition_request_partition_data *isr_change(struct world *w) {
    return isr_change_of(w, 1);
}

/* Answers it with an error, or with the requested ISR. The metadata records come later (change_partition). */
HELPER void answer_isr_change_of(struct world *w, int32_t id, int16_t error) {
    const struct alter_partition_request_partition_data *asked = isr_change_of(w, id);
    struct peer *from = &w->peers[id - 1];
    assert_non_null(asked);
    struct alter_partition_response_partition_data p;
    struct alter_partition_response_topic_data t = {
        .topic_id = topic_id, .partitions = &p, .partitions_n = 1};
    struct alter_partition_response r;
    alter_partition_response_init(&r);
    alter_partition_response_partition_data_init(&p);
    r.topics = &t;
    r.topics_n = 1;
    p.error_code = error;
    p.leader_epoch = asked->leader_epoch;
    p.partition_epoch = asked->partition_epoch + 1;
    p.isr = asked->new_isr;
    p.isr_n = asked->new_isr_n;
    from->isr_request = NULL;
    from->answer(from->answer_arg, 0, &r);
}
HELPER void answer_isr_change(struct world *w, int16_t error) { answer_isr_change_of(w, 1, error); }

#endif
