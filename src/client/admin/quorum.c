#include "client/admin/quorum.h"

#include "base/io/clock.h"
#include "client/admin/send.h"

#define REPLICA struct describe_quorum_response_replica_state

enum { TIMEOUT_MS = 5000 /* an election takes less */ };

/* Finds a replica by node id. A node that has lost its disk is listed twice for a while: with its old
 * directory and with the new one. */
static const REPLICA *find(const REPLICA *v, int32_t n, int32_t id, bool newest) {
    const REPLICA *best = NULL;
    for (int32_t i = 0; i < n; i++)
        if (v[i].replica_id == id &&
            (!best || (v[i].last_fetch_timestamp > best->last_fetch_timestamp) == newest))
            best = &v[i];
    return best;
}

void quorum_begin(struct quorum_question *question, struct quorum_view *q) {
    *question = (struct quorum_question){.request = {.topics = &question->topic, .topics_n = 1},
                                         .topic = {KSTR("__cluster_metadata"), &question->partition, 1}};
    *q = (struct quorum_view){0};
}

bool quorum_read(struct quorum_view *q) {
    if (q->answer.topics_n != 1 || q->answer.topics[0].partitions_n != 1) return false;
    q->metadata = &q->answer.topics[0].partitions[0];
    q->leader =
        find(q->metadata->current_voters, q->metadata->current_voters_n, q->metadata->leader_id, true);
    return !q->answer.error_code && !q->metadata->error_code;
}

/* Returns what client_do does. timeout_ms 0: the default. */
static int ask(struct admin *a, struct quorum_view *q, int timeout_ms) {
    struct quorum_question question;
    quorum_begin(&question, q);
    int err = admin_send_within(a, timeout_ms, API_DESCRIBE_QUORUM, &question.request, &q->answer);
    if (!err) quorum_read(q);
    return err;
}

int quorum_ask(struct admin *a, struct quorum_view *q) {
    int status = admin_done(a, ask(a, q, 0));
    if (status) return status;
    if (q->answer.error_code) return admin_reject(a, "quorum", q->answer.error_code, q->answer.error_message);
    if (!q->metadata) return admin_fail(a, "the response does not describe the quorum");
    return q->metadata->error_code
               ? admin_reject(a, "quorum", q->metadata->error_code, q->metadata->error_message)
               : 0;
}

bool quorum_try(struct admin *a, struct quorum_view *q) {
    int timeout_ms = a->timeout_ms < TIMEOUT_MS ? a->timeout_ms : TIMEOUT_MS;
    return !ask(a, q, timeout_ms) && quorum_read(q);
}

const REPLICA *quorum_voter(const struct quorum_view *q, int32_t id) {
    return find(q->metadata->current_voters, q->metadata->current_voters_n, id, false);
}

const REPLICA *quorum_observer(const struct quorum_view *q, int32_t id) {
    return find(q->metadata->observers, q->metadata->observers_n, id, true);
}

int64_t quorum_now(const struct quorum_view *q) {
    return q->leader && q->leader->last_caught_up_timestamp > 0 ? q->leader->last_caught_up_timestamp
                                                                : clock_wall_ms();
}
