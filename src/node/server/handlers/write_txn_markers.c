/* WriteTxnMarkers: the decision of another broker's transaction coordinator, or of an administrator who
 * aborts a hanging transaction. KafkaApis.handleWriteTxnMarkersRequest. */
#include "node/server/handlers/handlers.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "api/write_txn_markers.h"
#include "node/server/coordination/markers.h"
#include "node/server/network/connection.h"
#include "node/server/network/net.h"
#include "node/server/network/security/audited.h"

#define PRODUCER struct write_txn_markers_response_writable_txn_marker_result
#define TOPIC struct write_txn_markers_response_writable_txn_marker_topic_result
#define PARTITION struct write_txn_markers_response_writable_txn_marker_partition_result

struct write_markers {
    struct request *request;
    struct write_txn_markers_response out;
    struct marker_write *writes;
    int32_t n;
    _Atomic int32_t left;
};

/* By producer, topic and partition; those for the same in the order of the request. */
static int by_place(const void *x, const void *y) {
    const struct marker_slot *a = *(struct marker_slot *const *)x, *b = *(struct marker_slot *const *)y;
    int64_t p = a->write->producer_id, q = b->write->producer_id;
    int c = (p > q) - (p < q);
    if (!c) c = kstr_compare(a->topic, b->topic);
    if (!c) c = (a->partition > b->partition) - (a->partition < b->partition);
    if (!c) c = (a->write > b->write) - (a->write < b->write);
    return c ? c : (a > b) - (a < b);
}

/* Each producer, topic and partition stands in the answer once, though several markers may be for it: the
 * last one counts. */
static bool fill(struct write_markers *w) {
    size_t n = 0, total = 0;
    for (int32_t m = 0; m < w->n; m++) total += (size_t)w->writes[m].n;
    struct marker_slot **all = request_array(w->request, total, sizeof(struct marker_slot *));
    TOPIC *t = request_array(w->request, total, sizeof *t);
    PARTITION *p = request_array(w->request, total, sizeof *p);
    const struct marker_slot *last = NULL;
    if (!all || !t || !p) return false;
    for (int32_t m = 0; m < w->n; m++)
        for (int32_t i = 0; i < w->writes[m].n; i++) all[n++] = &w->writes[m].slots[i];
    qsort(all, n, sizeof *all, by_place);
    for (size_t i = 0; i < n; last = all[i++]) {
        const struct marker_slot *s = all[i];
        bool new_producer = !last || last->write->producer_id != s->write->producer_id;
        bool new_topic = new_producer || !kstr_equal(last->topic, s->topic);
        if (!new_topic && last->partition == s->partition) {
            p[-1].error_code = s->error;
            continue;
        }
        if (new_producer)
            w->out.markers[w->out.markers_n++] =
                (PRODUCER){.producer_id = s->write->producer_id, .topics = t};
        if (new_topic) {
            *t++ = (TOPIC){.name = s->topic, .partitions = p};
            w->out.markers[w->out.markers_n - 1].topics_n++;
        }
        *p++ = (PARTITION){.partition_index = s->partition, .error_code = s->error};
        t[-1].partitions_n++;
    }
    return true;
}

static void answer(struct request *r) {
    struct write_markers *w = r->state;
    if (fill(w))
        request_finish(r, &w->out);
    else
        request_fail(r, "out of memory");
}

static void settle(struct write_markers *w) {
    if (atomic_fetch_sub(&w->left, 1) == 1) request_resume(w->request, answer);
}

static void on_done(struct marker_write *m) { settle(m->owner); } /* any thread */

static bool prepare(struct request *r, const struct write_txn_markers_request_writable_txn_marker *in,
                    struct marker_write *w) {
    size_t n = 0;
    for (int32_t t = 0; t < in->topics_n; t++) n += (size_t)in->topics[t].partition_indexes_n;
    *w = (struct marker_write){
        .node = r->node,
        .producer_id = in->producer_id,
        .coordinator_epoch = in->coordinator_epoch,
        .epoch = in->producer_epoch,
        .transaction_version = in->transaction_version,
        .commit = in->transaction_result,
        .is_durable = in->is_durable,
        .slots = request_array(r, n + 1, sizeof *w->slots),
        .done = on_done,
        .owner = r->state,
    };
    if (!w->slots) return false;
    for (int32_t t = 0; t < in->topics_n; t++)
        for (int32_t i = 0; i < in->topics[t].partition_indexes_n; i++)
            w->slots[w->n++] = (struct marker_slot){.topic = in->topics[t].name,
                                                    .partition = in->topics[t].partition_indexes[i]};
    return true;
}

/* If the coordinator has closed the connection, it has given these markers up and sends them again. Written
 * now, they could end the producer's next transaction. */
void handle_write_txn_markers(struct request *r, const struct write_txn_markers_request *in) {
    if (r->conn && socket_peer_ended(r->conn->stream.fd)) {
        request_fail(r, "its sender has closed the connection");
        return;
    }
    request_audit_markers(r, in);

    struct write_markers *w = request_alloc(r, sizeof *w);
    size_t n = (size_t)in->markers_n;
    write_txn_markers_response_init(&w->out);
    w->request = r;
    r->state = w;
    w->out.markers = request_array(r, n + 1, sizeof *w->out.markers);
    w->writes = request_array(r, n + 1, sizeof *w->writes);
    bool ok = w->out.markers && w->writes;
    for (; ok && w->n < in->markers_n; w->n++) ok = prepare(r, &in->markers[w->n], &w->writes[w->n]);
    if (!ok) {
        request_fail(r, "out of memory");
        return;
    }
    atomic_init(&w->left, w->n + 1);
    marker_writes_begin(w->writes, w->n, r->net->loop);
    settle(w);
}
