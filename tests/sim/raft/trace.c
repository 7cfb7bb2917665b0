/* See trace.h. Absent offsets and errors are left out. */
#include "trace.h"

#include "kafka/wire/kerr.h"

#include <string.h>

static const char *const api_names[] = {"vote",      "begin",          "end",
                                        "fetch",     "fetch-snapshot", "update-voter",
                                        "add-voter", "remove-voter",   "api-versions"};
static const char *const state_names[] = {"unattached", "prospective", "candidate",
                                          "leader",     "follower",    "resigned"};

static void trace_request(const struct raft_request *q, struct strbuf *out) {
    strbuf_addf(out, "%s", api_names[q->api]);
    if (q->epoch >= 0) strbuf_addf(out, " epoch %d", q->epoch);
    if (q->pre_vote) strbuf_adds(out, " pre");
    if (q->api == RAFT_VOTE || q->api == RAFT_FETCH)
        strbuf_addf(out, " at %lld-%d", (long long)q->last.offset, q->last.epoch);
    if (q->api == RAFT_FETCH) strbuf_addf(out, " hw %lld", (long long)q->high_watermark);
    if (q->api == RAFT_FETCH_SNAPSHOT)
        strbuf_addf(out, " %lld-%d from %lld", (long long)q->snapshot.offset, q->snapshot.epoch,
                    (long long)q->position);
    if (q->api == RAFT_ADD_VOTER || q->api == RAFT_REMOVE_VOTER) strbuf_addf(out, " %d", q->from.id);
    for (int32_t i = 0; i < q->ranks_n; i++) strbuf_addf(out, "%s%d", i ? "," : " then ", q->ranks[i].id);
}

static void trace_response(const struct raft_response *p, struct strbuf *out) {
    strbuf_addf(out, "%s epoch %d", api_names[p->api], p->epoch);
    if (p->leader >= 0) strbuf_addf(out, " leader %d", p->leader);
    if (p->error) strbuf_addf(out, " %s", kerr_name(p->error));
    if (p->api == RAFT_VOTE && !p->error) strbuf_adds(out, p->granted ? " granted" : " rejected");
    if (p->api == RAFT_FETCH && !p->error) strbuf_addf(out, " hw %lld", (long long)p->high_watermark);
    if (p->diverging.epoch >= 0)
        strbuf_addf(out, " diverging %lld-%d", (long long)p->diverging.offset, p->diverging.epoch);
    if (p->snapshot.epoch >= 0)
        strbuf_addf(out, " snapshot %lld-%d", (long long)p->snapshot.offset, p->snapshot.epoch);
    if (p->read_offset >= 0) strbuf_addf(out, " read %lld", (long long)p->read_offset);
    if (p->api == RAFT_FETCH_SNAPSHOT && !p->error) strbuf_addf(out, " of %lld", (long long)p->size);
    if (p->message) strbuf_addf(out, " (%s)", p->message);
}

static void trace_election(const char *what, const struct raft_election *e, struct strbuf *out) {
    strbuf_addf(out, "%s epoch %d", what, e->epoch);
    if (e->leader >= 0) strbuf_addf(out, " leader %d", e->leader);
    if (e->voted >= 0) strbuf_addf(out, " voted %d", e->voted);
}

static void trace_control(const struct raft_action *a, struct strbuf *out) {
    static const char *const names[] = {[2] = "leader-change", [5] = "version", [6] = "voters"};
    strbuf_addf(out, "write at %lld epoch %d:", (long long)a->end, a->epoch);
    for (int32_t i = 0; i < a->controls_n; i++) {
        struct voters v;
        strbuf_addf(out, " %s", names[a->controls[i].type]);
        if (a->controls[i].type != 6 || voters_decode(a->controls[i].value, a->controls[i].len, &v)) continue;
        for (int32_t j = 0; j < v.n; j++) strbuf_addf(out, "%s%d", j ? "," : " ", v.v[j].id);
    }
}

void trace_action(const struct raft_action *a, struct strbuf *out) {
    switch (a->kind) {
    case RAFT_DO_PERSIST: trace_election("persist", &a->election, out); break;
    case RAFT_DO_LEADER: trace_election("tell", &a->election, out); break;
    case RAFT_DO_WRITE_CONTROL: trace_control(a, out); break;
    case RAFT_DO_APPEND: strbuf_addf(out, "append at %lld", (long long)a->end); break;
    case RAFT_DO_TRUNCATE: strbuf_addf(out, "truncate to %lld", (long long)a->end); break;
    case RAFT_DO_FLUSH: strbuf_addf(out, "flush to %lld", (long long)a->end); break;
    case RAFT_DO_COMMITTED: strbuf_addf(out, "committed %lld", (long long)a->end); break;
    case RAFT_DO_SEND:
        strbuf_addf(out, "to %d: ", a->peer.id);
        trace_request(&a->request, out);
        break;
    case RAFT_DO_ANSWER:
        strbuf_adds(out, "answer ");
        trace_response(&a->response, out);
        break;
    case RAFT_DO_PIECE:
        strbuf_addf(out, "piece of %lld-%d at %lld, %zu bytes", (long long)a->id.offset, a->id.epoch,
                    (long long)a->position, a->len);
        break;
    case RAFT_DO_INSTALL: strbuf_addf(out, "install %lld-%d", (long long)a->id.offset, a->id.epoch); break;
    }
    strbuf_adds(out, "\n");
}

void trace_state(const struct raft *r, struct strbuf *out) {
    const struct raft_election *e = raft_election(r);
    strbuf_addf(out, "%s in epoch %d", state_names[raft_state(r)], e->epoch);
    if (e->leader >= 0) strbuf_addf(out, " of %d", e->leader);
    strbuf_adds(out, "\n");
}
