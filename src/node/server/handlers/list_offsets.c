/* ListOffsets: earliest, latest, by time, largest timestamp, local and tiered.
 * KafkaApis.handleListOffsetRequest, Partition.fetchOffsetForTimestamp, UnifiedLog.fetchOffsetByTimestamp.
 *
 * while a leader's high watermark is below the start of its epoch, it may be behind what its
 * predecessor has given clients. Until then it does not say where the log ends.
 *
 * The loop answers for the start and the end of a log that is open and not busy. A job does the rest. A
 * search that needs remote storage does not block there: the request waits as a fetch does, until the remote
 * reader has loaded what it needs or its time is over (KIP-1075). */
#include "node/server/handlers/handlers.h"

#include "api/list_offsets.h"
#include "node/replica/leader.h"
#include "node/replica/read_lock.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/replica/role.h"
#include "node/server/network/error_map.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/partitions/asked_partition.h"
#include "node/server/partitions/lookup.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"

enum { MANY_PARTITIONS = 2000 }; /* sorting or answering them would hold up the loop */

/* Timestamps with a meaning of their own, and the first version that knows them. */
enum {
    LATEST = -1,
    EARLIEST = -2,
    MAX_TIMESTAMP = -3,          /* 7 */
    EARLIEST_LOCAL = -4,         /* 8 */
    LATEST_TIERED = -5,          /* 9 */
    EARLIEST_PENDING_UPLOAD = -6 /* 11 */
};
enum {
    CONSUMER = -1,
    DEBUGGING = -2, /* asks followers, too */
    READ_COMMITTED = 1,
    FIRST_VERSION_WITH_EPOCH = 4,
    FIRST_VERSION_WITH_NOT_AVAILABLE = 5
};

/* One partition of the request. */
struct question {
    const struct list_offsets_request_list_offsets_partition *asked;
    struct list_offsets_response_list_offsets_partition_response *answer;
    struct replica *replica; /* a reference; NULL: it has its answer */
    struct remote_search search;
};

struct listing {
    const struct list_offsets_request *in;
    struct list_offsets_response out;
    struct question *questions;
    int32_t questions_n;
    bool is_listed;          /* the questions have fitted into the request's memory */
    struct fetch_wait *wait; /* NULL: it has not waited for remote storage */
    bool expired;            /* the time for that is over */
};

static bool known_timestamp(int64_t timestamp, int16_t version) {
    /* The first version that knows each special timestamp: −1, −2, … */
    static const int8_t first[] = {0, 0, 7, 8, 9, 11};
    return timestamp >= 0 || (timestamp >= EARLIEST_PENDING_UPLOAD && version >= first[-timestamp - 1]);
}

/* The last offset in remote storage, or the first that is still to be copied. With the log's lock held. */
static int find_copied(struct replica *p, int64_t timestamp, struct log_position *at) {
    struct log *log = p->log;
    int64_t last;
    if (!log_config(log)->remote_storage) return 0;
    int err = remote_last_offset(p, &last);
    if (err) return err;

    if (timestamp == LATEST_TIERED) {
        if (last >= 0) *at = (struct log_position){last, -1, log_epoch_for_offset(log, last)};
        return 0;
    }
    if (last >= 0) {
        *at = (struct log_position){last + 1, -1, log_epoch_for_offset(log, last + 1)};
        return 0;
    }

    /* If records are only in the store, then this node has not heard of their copies yet. */
    bool all_local = log_local_start_offset(log) == log_start_offset(log);
    return all_local ? log_earliest(log, at) : 0;
}

/* 0, an error, or above 0 while remote storage is waited for. With the log's lock held. */
static int search(struct question *q, struct log_position *at) {
    struct replica *p = q->replica;
    struct codec *codec = burst_here()->codec;
    if (q->asked->timestamp == MAX_TIMESTAMP) return remote_max_timestamp(p, &q->search, codec, at);
    return remote_offset_for_timestamp(p, q->asked->timestamp, &q->search, codec, at);
}

/* With the log's lock held. REQUEST_TIMED_OUT: it waits for remote storage. */
static int16_t find(struct request *r, const struct list_offsets_request *in, struct question *q,
                    struct log_position *at) {
    struct replica *p = q->replica;
    struct log *log = p->log;
    int64_t timestamp = q->asked->timestamp, local_start;
    /* The last stable offset is only known while the log is open. */
    bool end_only =
        timestamp == LATEST && (in->replica_id != CONSUMER || in->isolation_level != READ_COMMITTED);
    int err = (end_only ? replica_open_for_end : replica_open)(p, loop_wall(r->net->loop));
    if (err) return kerr_of_storage(err);
    int64_t bound = in->replica_id != CONSUMER              ? log_end_offset(log)
                    : in->isolation_level == READ_COMMITTED ? log_last_stable_offset(log)
                                                            : log_high_watermark(log);
    int16_t unsure = KERR_NONE;
    if (in->replica_id == CONSUMER && !leading_is_settled(p))
        unsure = r->version >= FIRST_VERSION_WITH_NOT_AVAILABLE ? KERR_OFFSET_NOT_AVAILABLE
                                                                : KERR_LEADER_NOT_AVAILABLE;
    if (timestamp == LATEST && unsure) return unsure;

    switch (timestamp) {
    case LATEST: *at = (struct log_position){bound, -1, replica_latest_epoch(p)}; return 0;
    case EARLIEST: return kerr_of_storage(log_earliest(log, at));
    case EARLIEST_LOCAL:
        local_start = log_local_start_offset(log);
        if (local_start == log_start_offset(log)) return kerr_of_storage(log_earliest(log, at));
        *at = (struct log_position){local_start, -1, log_epoch_for_offset(log, local_start)};
        return 0;
    case LATEST_TIERED:
    case EARLIEST_PENDING_UPLOAD: return kerr_of_storage(find_copied(p, timestamp, at));
    default: err = search(q, at);
    }
    r->store_failed |= err == OE_IO && !log_is_offline(log) && remote_has(log, log_start_offset(log));
    if (err > 0) return KERR_REQUEST_TIMED_OUT;
    if (err) return kerr_of_storage(err);

    bool found = at->offset >= 0 && at->offset < bound;
    if (at->offset >= bound) *at = (struct log_position){-1, -1, -1};
    return found ? KERR_NONE : unsure;
}

/* False: it is for the loop, which would have to wait. */
static bool lock_log(const struct question *q, bool on_loop) {
    bool is_search = q->asked->timestamp != LATEST && q->asked->timestamp != EARLIEST;
    if (on_loop) return !is_search && replica_try_lock_to_read(q->replica);

    /* A search by time goes through all segments, also those that retention is renaming. */
    if (is_search)
        log_lock(q->replica->log);
    else
        replica_lock_to_read(q->replica);
    return true;
}

/* With the log's lock held, which it releases. */
static void answer(struct request *r, const struct list_offsets_request *in, struct question *q) {
    struct list_offsets_response_list_offsets_partition_response *o = q->answer;
    struct replica *p = q->replica;
    struct log_position at = {-1, -1, -1};

    o->error_code = replica_check_leader(p, q->asked->current_leader_epoch);
    if (o->error_code == KERR_NOT_LEADER_OR_FOLLOWER && in->replica_id == DEBUGGING && !p->deleted)
        o->error_code = KERR_NONE;
    if (!o->error_code) o->error_code = find(r, in, q, &at);
    log_unlock(p->log);

    if (o->error_code == KERR_REQUEST_TIMED_OUT) return;

    replica_unref(p);
    q->replica = NULL;
    if (o->error_code) return;
    o->offset = at.offset;
    o->timestamp = at.timestamp;
    if (r->version >= FIRST_VERSION_WITH_EPOCH) o->leader_epoch = at.leader_epoch;
}

/* Answers what it can, and keeps the other questions. The loop gives up at the first that needs a job. */
static void answer_questions(struct request *r, bool on_loop) {
    struct listing *x = r->state;
    int32_t open = 0;

    for (int32_t i = 0; i < x->questions_n; i++) {
        struct question *q = &x->questions[i];
        if (!(on_loop && open) && lock_log(q, on_loop)) answer(r, x->in, q);
        if (q->replica) x->questions[open++] = *q;
    }
    x->questions_n = open;
}

static void answer_in_job(struct request *r) { answer_questions(r, false); }

/* The directory of all open questions; NULL: they have several. */
static const void *common_dir(const struct listing *x) {
    const struct logdir *dir = log_dir(x->questions[0].replica->log);
    for (int32_t i = 1; i < x->questions_n; i++)
        if (log_dir(x->questions[i].replica->log) != dir) return NULL;
    return dir;
}

static void drop_questions(struct request *r) {
    struct listing *x = r->state;
    r->cancel = NULL;
    if (x->wait) fetch_wait_end(x->wait);
    for (int32_t i = 0; i < x->questions_n; i++) replica_unref(x->questions[i].replica);
}

static void finish(struct request *r) {
    struct listing *x = r->state;
    drop_questions(r);
    request_finish_or_fail(r, x->is_listed ? &x->out : NULL, "the request exceeds the memory limit");
}

/* ---- waiting for remote storage ---- */

static void on_searched_again(struct request *r) {
    struct listing *x = r->state;
    fetch_wait_resume(x->wait);
    if (!x->questions_n || x->expired) finish(r);
}

static void on_signal(struct request *r, bool expired) {
    struct listing *x = r->state;
    x->expired = expired;
    fetch_wait_suspend(x->wait);
    request_run_job(r, common_dir(x), answer_in_job, on_searched_again);
}

static void on_cancel(struct request *r) { /* the client has gone */
    drop_questions(r);
    request_finish_silent(r);
}

/* The questions that a job has left open need remote storage. */
static void finish_or_wait(struct request *r) {
    struct listing *x = r->state;
    struct replica **replicas = request_array(r, (size_t)x->questions_n, sizeof(struct replica *));
    if (!x->questions_n || !replicas) {
        finish(r);
        return;
    }

    int64_t ms =
        x->in->timeout_ms > 0 ? x->in->timeout_ms : remote_search_wait_ms(r->node->partitions->remote);
    for (int32_t i = 0; i < x->questions_n; i++) replicas[i] = x->questions[i].replica;
    r->cancel = on_cancel;
    x->wait = fetch_wait_begin(r, replicas, x->questions_n, false, loop_now(r->net->loop) + ms, on_signal);
}

/* ---- the request ---- */

/* Everything that is asked for, in order of topics and partitions; NULL: no memory. */
static struct asked_partition *list_asked(struct request *r, const struct list_offsets_request *in,
                                          int32_t *n) {
    size_t total = 0;
    for (int32_t t = 0; t < in->topics_n; t++) total += (size_t)in->topics[t].partitions_n;
    struct asked_partition *asked = total < INT32_MAX ? request_array(r, total, sizeof *asked) : NULL;
    *n = 0;
    for (int32_t t = 0; asked && t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partitions_n; i++, ++*n)
            asked[*n] = (struct asked_partition){.topic = in->topics[t].name,
                                                 .partition = in->topics[t].partitions[i].partition_index,
                                                 .at = *n,
                                                 .ask = &in->topics[t].partitions[i]};
    if (asked) asked_sort(asked, (size_t)*n);
    return asked;
}

/* A partition that is asked for more than once is not answered. */
static void add_question(struct request *r, const struct asked_partition *asked, int32_t times,
                         struct list_offsets_response_list_offsets_partition_response *o) {
    struct listing *x = r->state;
    struct question q = {.asked = asked->ask, .answer = o};
    list_offsets_response_list_offsets_partition_response_init(o);
    o->partition_index = asked->partition;

    if (times > 1)
        o->error_code = KERR_INVALID_REQUEST;
    else if (!known_timestamp(q.asked->timestamp, r->version))
        o->error_code = KERR_UNSUPPORTED_VERSION;
    else
        q.replica = lookup_hold(r->node, asked->topic, asked->partition, &o->error_code);
    if (q.replica) x->questions[x->questions_n++] = q;
}

/* Lays out the response, in which a topic has one entry however many the request has. False: no memory. */
static bool list_questions(struct request *r) {
    struct listing *x = r->state;
    struct list_offsets_response *out = &x->out;
    int32_t n;
    struct asked_partition *asked = list_asked(r, x->in, &n);
    if (!asked) return false;

    struct list_offsets_response_list_offsets_partition_response *p = request_array(r, (size_t)n, sizeof *p);
    out->topics = request_array(r, (size_t)(n < x->in->topics_n ? n : x->in->topics_n), sizeof *out->topics);
    x->questions = request_array(r, (size_t)n, sizeof *x->questions);
    if (!p || !out->topics || !x->questions) return false;

    for (int32_t i = 0, times; i < n; i += times, p++) {
        for (times = 1; i + times < n && asked_same(&asked[i], &asked[i + times]);) times++;
        if (!i || !asked_same_topic(&asked[i - 1], &asked[i])) {
            struct list_offsets_response_list_offsets_topic_response *t = &out->topics[out->topics_n++];
            list_offsets_response_list_offsets_topic_response_init(t);
            t->name = asked[i].topic;
            t->partitions = p;
        }
        out->topics[out->topics_n - 1].partitions_n++;
        add_question(r, &asked[i], times, p);
    }
    return true;
}

static void list_and_answer(struct request *r) { /* a job */
    struct listing *x = r->state;
    x->is_listed = list_questions(r);
    answer_in_job(r);
}

void handle_list_offsets(struct request *r, const struct list_offsets_request *in) {
    struct listing *x = r->state = request_alloc(r, sizeof *x);
    x->in = in;
    list_offsets_response_init(&x->out);

    int64_t asked = 0;
    for (int32_t t = 0; t < in->topics_n; t++) asked += in->topics[t].partitions_n;
    if (asked >= MANY_PARTITIONS) {
        request_run_job(r, NULL, list_and_answer, finish_or_wait);
        return;
    }

    x->is_listed = list_questions(r);
    answer_questions(r, true);
    if (x->questions_n)
        request_run_job(r, common_dir(x), answer_in_job, finish_or_wait);
    else
        finish(r);
}
