/* Apache Kafka before 3.9.1 may compact the last batches of a log away (KAFKA-17076). A fetch below the high
 * watermark is then empty until somebody writes. The mirror gets a placeholder, so that it has the same end.
 *
 * To pass records by mistake would lose them, and an answer can be empty for other reasons: it is full, a
 * quota holds it back, the records are remote, or ottla is repairing them. So the source must not be ottla,
 * the partition must be compacted and stand still, and two fetches outside the session must bring no record
 * of any partition: one at its offset, and a second later one just below the high watermark. */
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/mem.h"
#include "kafka/record/batch.h"
#include "node/replica/compare.h"
#include "node/replica/replica.h"
#include "node/server/links/copy/copying.h"
#include "node/storage/log.h"

enum { EVERY_MS = 1000, WAIT_MS = 100, FETCH_BY_NAME = 12, NO_SESSION = -1, MEMORY = 64 << 20 };

struct probe {
    struct channel_call call;
    struct session *session;
    int64_t number;
    struct fetch_request fetch;
    struct arena arena;
};

/* A damaged offset could hide a batch, and no CRC covers it. So the log must have verified the headers. */
int tail_has_only_placeholders(const struct copy *c, int64_t offset, bool *only) {
    struct log *log = c->replica->log;
    *only = false;

    while (offset < c->end) {
        uint8_t header[BATCH_HEADER], placeholder[BATCH_HEADER];
        struct log_slice slice;
        int err = compare_read_verified(log, offset, &slice);
        if (err || !slice.file) return err == OE_UNVERIFIED ? err : 0;

        int64_t got = file_pread(slice.file, header, BATCH_HEADER, slice.position);
        file_unref(slice.file);
        if (got != BATCH_HEADER) return 0;

        batch_write_placeholder(placeholder, batch_base_offset(header), batch_leader_epoch(header));
        if (memcmp(header, placeholder, BATCH_HEADER) != 0) return 0;
        offset = batch_last_offset(header) + 1;
    }

    *only = true;
    return 0;
}

static bool has_records(const struct fetch_response *answer) {
    for (int32_t t = 0; t < answer->responses_n; t++)
        for (int32_t i = 0; i < answer->responses[t].partitions_n; i++)
            if (answer->responses[t].partitions[i].records.len > 0) return true;
    return false;
}

static void take_partition(struct copy *c, const struct fetch_response_partition_data *p, bool conclusive) {
    if (p->error_code || p->records.len > 0 || p->preferred_read_replica >= 0) {
        c->tail = (struct tail){.offset = -1}; /* it sits out a round, so that the others get a verdict */
    } else if (conclusive && c->tail.empty_to != p->high_watermark) {
        c->tail.empty_to = p->high_watermark;
    } else if (conclusive && p->high_watermark > c->offset && p->high_watermark >= c->end) {
        c->tail = (struct tail){.offset = -1};
        copy_pass_tail(c, p);
    }
}

static void on_probed(struct channel_call *call, int err, struct reader *body) {
    struct probe *probe = container_of(call, struct probe, call);
    struct session *s = probe->session;
    struct fetch_response answer;
    bool ok = !err && !s->broken && !fetch_response_decode(&answer, body, call->version, &probe->arena);
    bool conclusive = ok && !answer.error_code && answer.throttle_time_ms <= 0 && !has_records(&answer);

    for (int32_t t = 0; ok && t < answer.responses_n; t++)
        for (int32_t i = 0; i < answer.responses[t].partitions_n; i++) {
            const struct fetch_response_fetchable_topic_response *topic = &answer.responses[t];
            const struct fetch_response_partition_data *p = &topic->partitions[i];
            struct copy *c = upstream_copy(s->upstream, topic->topic, &topic->topic_id, p->partition_index);

            if (p->records.len > 0 && s->upstream->link.throttle > 0)
                pace_take(&s->upstream->pace, p->records.len, loop_now(s->upstream->copier->loop));
            if (c && c->session == s && c->first_request <= probe->number && c->tail.offset == c->offset)
                take_partition(c, p, conclusive);
        }

    s->probe_ms = loop_now(s->upstream->copier->loop) + EVERY_MS;
    arena_free(&probe->arena);
    free(probe);
}

/* Has it been behind, and at the same offset, since the last check? */
static bool stands_still(struct copy *c) {
    bool behind = c->state == COPY_COMPARES || (c->state == COPY_FETCHES && c->offset < c->source_end);
    if (!c->compacted || !behind || c->probes_end) {
        c->tail = (struct tail){.offset = -1};
        return false;
    }
    if (c->tail.offset == c->offset) return true;

    c->tail = (struct tail){.offset = c->offset};
    return false;
}

static struct probe *new_probe(struct session *s) {
    struct probe *probe = xcalloc(1, sizeof *probe);
    probe->session = s;
    probe->number = ++s->requests;
    arena_init(&probe->arena, MEMORY + (size_t)s->members.n * 1024);

    fetch_request_init(&probe->fetch);
    probe->fetch.session_epoch = NO_SESSION;
    probe->fetch.min_bytes = probe->fetch.max_bytes = 1;
    probe->fetch.max_wait_ms = WAIT_MS;
    probe->fetch.topics = arena_calloc(&probe->arena, (size_t)s->members.n, sizeof *probe->fetch.topics);
    probe->fetch.topics_n = 0;
    ASSERT(probe->fetch.topics);
    return probe;
}

void copy_add_to_probe(const struct copy *c, int64_t offset, struct fetch_request *fetch,
                       struct arena *arena) {
    struct fetch_request_fetch_partition *p = arena_calloc(arena, 1, sizeof *p);
    ASSERT(p);
    fetch_request_fetch_partition_init(p);
    p->partition = c->index;
    p->current_leader_epoch = c->leader_epoch;
    p->fetch_offset = offset;
    p->partition_max_bytes = 1;

    struct fetch_request_fetch_topic *topic = &fetch->topics[fetch->topics_n++];
    fetch_request_fetch_topic_init(topic);
    topic->topic = kstr_of(arena_strndup(arena, c->topic->name, strlen(c->topic->name)));
    topic->topic_id = c->topic->source_id;
    topic->partitions = p;
    topic->partitions_n = 1;
}

void tail_probe(struct session *s) {
    int64_t now = loop_now(s->upstream->copier->loop);
    if (now < s->probe_ms || s->outdated || channel_offers(s->channel, API_ALTER_LINK)) return;
    if (pace_wait_ms(&s->upstream->pace, now)) return;

    struct probe *probe = NULL;
    vec_each (c, &s->members) {
        if (!stands_still(*c)) continue;
        if (!probe) probe = new_probe(s);

        int64_t offset = (*c)->tail.empty_to > (*c)->offset ? (*c)->tail.empty_to - 1 : (*c)->offset;
        copy_add_to_probe(*c, offset, &probe->fetch, &probe->arena);
    }

    s->probe_ms = probe ? INT64_MAX : now + EVERY_MS;
    if (!probe) return;
    probe->call = (struct channel_call){.key = API_FETCH,
                                        .at_most = s->by_id ? -1 : FETCH_BY_NAME,
                                        .request = &probe->fetch,
                                        .deadline_ms = now + SOURCE_TIMEOUT_MS,
                                        .done = on_probed};
    channel_send(s->channel, &probe->call);
}
