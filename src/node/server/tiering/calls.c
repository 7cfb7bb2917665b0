/* Lets a job wait for another thread or node. A job may give up before the answer comes, so a call has two
 * owners, and the last one frees it. */
#include <stdio.h>

#include "api/alter_mirrors.h"
#include "api/describe_quorum.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/link/operations.h"
#include "kafka/wire/kerr.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/control/control.h"
#include "node/server/control/to_controller.h"
#include "node/server/network/peers.h"
#include "node/server/network/error_map.h"
#include "node/server/node.h"
#include "node/server/partitions/own_append.h"
#include "node/server/tiering/internal.h"

enum { COMMIT_MS = 30000, CONTROLLER_MS = 5000, IMAGE_POLL_MS = 10, NS_PER_MS = 1000000 };

struct answer {
    struct tiering *tiering;
    bool given, abandoned;
    int64_t value;
};

bool tiering_pause(struct tiering *t, int64_t ms) {
    int64_t until = clock_mono_ns() + ms * NS_PER_MS;
    mutex_lock(&t->lock);
    while (!t->stopping && cond_wait_until(&t->wake, &t->lock, until)) continue;
    mutex_unlock(&t->lock);
    return !t->stopping;
}

/* The answer is the first member of its allocation. */
static void give(struct answer *answer, int64_t value) {
    struct tiering *t = answer->tiering;
    mutex_lock(&t->lock);
    answer->value = value;
    answer->given = true;
    if (answer->abandoned) free(answer);
    cond_broadcast(&t->wake);
    mutex_unlock(&t->lock);
}

/* The value, or OE_TIMEOUT. It gives the answer up. */
static int64_t await(struct answer *answer, int ms) {
    struct tiering *t = answer->tiering;
    int64_t until = clock_mono_ns() + (int64_t)ms * NS_PER_MS, value = OE_TIMEOUT;

    mutex_lock(&t->lock);
    while (!answer->given && !t->stopping && cond_wait_until(&t->wake, &t->lock, until)) continue;
    answer->abandoned = true;
    if (answer->given) {
        value = answer->value;
        free(answer);
    }
    mutex_unlock(&t->lock);
    return value;
}

/* ---- another broker ---- */

struct question {
    struct answer answer;
    struct peer_call call;
    void (*take)(void *arg, const void *response);
    void *arg;
};

static void on_peer_answered(struct peer_call *call, int err, const void *response) {
    struct question *q = container_of(call, struct question, call);
    if (!err) q->take(q->arg, response);
    give(&q->answer, err);
}

/* It never gives up, because the request is the caller's. A stop ends the call. */
int tiering_ask_peer(struct tiering *t, const struct peer_call *call,
                     void (*take)(void *arg, const void *response), void *arg) {
    struct question *q = xcalloc(1, sizeof *q);
    *q = (struct question){.answer.tiering = t, .call = *call, .take = take, .arg = arg};
    q->call.done = on_peer_answered;
    peers_send(t->peers, &q->call);

    mutex_lock(&t->lock);
    while (!q->answer.given) cond_wait(&t->wake, &t->lock);
    mutex_unlock(&t->lock);

    int err = (int)q->answer.value;
    free(q);
    return err;
}

/* ---- this broker ---- */

static void on_committed(void *answer, int64_t next, int err) { give(answer, err); }

int16_t tiering_append_here(struct tiering *t, struct replica *replica, int32_t epoch, uint8_t *batch,
                            size_t len) {
    struct answer *answer = xcalloc(1, sizeof *answer);
    struct own_append append = {.batch = batch,
                                .n = len,
                                .leader_epoch = epoch,
                                .now_ms = clock_wall_ms(),
                                .committed = on_committed,
                                .arg = answer};
    int64_t next;
    bool waits = false;
    answer->tiering = t;

    int16_t code = own_append(t->node, replica, &append, &next, &waits);
    if (!waits) {
        free(answer);
        return code;
    }

    int err = (int)await(answer, COMMIT_MS);
    return err == OE_TIMEOUT ? KERR_REQUEST_TIMED_OUT : kerr_of_commit(err);
}

/* ---- the controller ---- */

struct quorum_question {
    struct answer answer; /* the high watermark of the metadata log, or an error */
    struct controller_call call;
    struct describe_quorum_request request;
    struct describe_quorum_request_topic_data topic;
    struct describe_quorum_request_partition_data partition;
};

static void on_quorum_described(struct controller_call *call, int err, const void *response) {
    const struct describe_quorum_response *r = response;
    struct answer *answer = &container_of(call, struct quorum_question, call)->answer;
    if (!err && r->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED) err = OE_INVALID;
    if (!err && (r->error_code || r->topics_n != 1 || r->topics->partitions_n != 1)) err = OE_AGAIN;
    if (!err && (r->topics->partitions->error_code || r->topics->partitions->high_watermark < 0))
        err = OE_AGAIN;
    give(answer, err ? err : r->topics->partitions->high_watermark);
}

/* The active controller publishes what it commits. */
static void describe_quorum_here(struct controller_call *call) {
    give(&container_of(call, struct quorum_question, call)->answer, 0);
}

static int64_t ask_high_watermark(struct tiering *t) {
    struct quorum_question *q = xcalloc(1, sizeof *q);
    q->answer.tiering = t;
    q->topic = (struct describe_quorum_request_topic_data){
        .topic_name = KSTR("__cluster_metadata"), .partitions = &q->partition, .partitions_n = 1};
    q->request = (struct describe_quorum_request){.topics = &q->topic, .topics_n = 1};
    q->call = (struct controller_call){.key = API_DESCRIBE_QUORUM,
                                       .request = &q->request,
                                       .deadline_ms = clock_mono_ms() + CONTROLLER_MS,
                                       .done = on_quorum_described,
                                       .here = describe_quorum_here};
    to_controller_send(t->node, &q->call);
    return await(&q->answer, CONTROLLER_MS);
}

int tiering_await_controller(struct tiering *t, struct strbuf *problem) {
    int64_t committed = t->stopping ? OE_CLOSED : ask_high_watermark(t);

    for (int waited = 0; committed >= 0 && waited < CONTROLLER_MS; waited += IMAGE_POLL_MS) {
        struct kraft_status here; /* what it counts as committed has been published */
        kraft_look(t->node->control->kraft, &here);
        if (here.high_watermark >= committed) return 0;
        if (!tiering_pause(t, IMAGE_POLL_MS)) break;
    }

    strbuf_adds(problem, committed == OE_INVALID
                             ? "nothing is deleted, because the brokers have no right to describe the cluster"
                             : "nothing is deleted until this broker is in touch with the controller");
    return OE_AGAIN;
}

struct epoch_request {
    struct answer answer; /* 0 or an error */
    struct controller_call call;
    struct alter_mirrors_request request;
    struct alter_mirrors_request_topic topic;
    struct alter_mirrors_request_epoch epoch;
    char name[STORED_NAME_MAX];
};

/* An older ottla answers that the topic is not part of a restore. */
static void on_epoch_raised(struct controller_call *call, int err, const void *response) {
    const struct alter_mirrors_response *r = response;
    if (!err && (r->error_code || r->topics_n != 1)) err = OE_AGAIN;
    if (!err && r->topics->error_code)
        err = r->topics->error_code == KERR_POLICY_VIOLATION ? OE_UNSUPPORTED : OE_AGAIN;
    give(&container_of(call, struct epoch_request, call)->answer, err);
}

int tiering_raise_epoch(struct tiering *t, const struct replica *replica, int32_t epoch,
                        struct strbuf *problem) {
    struct epoch_request *q = xcalloc(1, sizeof *q);
    q->answer.tiering = t;
    q->epoch = (struct alter_mirrors_request_epoch){replica->index, epoch};
    snprintf(q->name, sizeof q->name, "%s", replica->topic->name);

    alter_mirrors_request_topic_init(&q->topic);
    q->topic.name = kstr_of(q->name);
    q->topic.epochs = &q->epoch;
    q->topic.epochs_n = 1;

    alter_mirrors_request_init(&q->request);
    q->request.operation = MIRRORS_RAISE_EPOCHS;
    q->request.link = KSTR("");
    q->request.link_id = replica->topic->id;
    q->request.topics = &q->topic;
    q->request.topics_n = 1;

    q->call = (struct controller_call){.key = API_ALTER_MIRRORS,
                                       .request = &q->request,
                                       .deadline_ms = clock_mono_ms() + CONTROLLER_MS,
                                       .done = on_epoch_raised};
    to_controller_send(t->node, &q->call);

    int err = (int)await(&q->answer, CONTROLLER_MS);
    if (!err) return tiering_await_controller(t, problem);

    strbuf_addf(problem, "the controller does not raise the leader epoch to %d: %s", epoch,
                err == OE_UNSUPPORTED ? "it is Apache Kafka or an older ottla" : oerr_text(err));
    return err;
}
