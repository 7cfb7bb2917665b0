/* Readers that fetch at random offsets of the topic until the cluster finishes, and one that reads it
 * whole. */
#include "api/fetch.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/record/record.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"

enum {
    ANSWER_MS = 6000,
    PAUSE_MS = 200,
    LIMIT = 64 << 20,
    MOST_BYTES = 65536,
    WHOLE_MS = 120000,
    READ_VERSION = 12,
    FIRST_VERSION_WITH_EPOCH = 9,
    FIRST_VERSION_OF_FOLLOWERS = 11
};

struct asked {
    int32_t partition;
    int64_t offset;
    bool whole;
    int32_t epoch; /* the leader epoch in the request; INT32_MAX: none */
    bool remote;   /* the node has the offset only in the store */
    bool strict;   /* no replica may have a gap, even outside the ISR */
    /* The response: */
    int64_t next, high_watermark;
    int16_t code;
};

static void read_batch(struct client_history *h, struct asked *q, const uint8_t *batch, size_t n) {
    struct record_iter it;
    struct record r;
    int err = record_iter_start(&it, h->codec, batch, n, LIMIT), got = 0;
    while (!err && (got = record_iter_next(&it, &r)) > 0) {
        if (r.offset < q->next) continue;
        if (r.offset > q->next && q->remote)
            client_history_broken(h, "T3: a fetch at offset %lld of partition %d skips from %lld to %lld",
                                  (long long)q->offset, q->partition, (long long)q->next,
                                  (long long)r.offset);
        if (r.offset > q->next && q->strict)
            client_history_broken(h, "H5: a fetch at offset %lld of partition %d skips from %lld to %lld",
                                  (long long)q->offset, q->partition, (long long)q->next,
                                  (long long)r.offset);
        client_history_read(
            h, &(struct client_history_seen){.partition = q->partition,
                                             .offset = r.offset,
                                             .value = r.value,
                                             .n = r.value_len,
                                             .id = batch_producer_id(batch),
                                             .sequence = batch_base_sequence(batch) +
                                                         (int32_t)(r.offset - batch_base_offset(batch)),
                                             .whole = q->whole});
        q->next = r.offset + 1;
    }
    if (err || got < 0)
        client_history_broken(h, "H5: a batch at offset %lld of partition %d cannot be read",
                              (long long)batch_base_offset(batch), q->partition);
    record_iter_end(&it);
}

/* The last batch may be incomplete. from: the node that sent the response. */
static void take_records(struct cluster *c, const struct member *from, struct asked *q, const uint8_t *p,
                         size_t n) {
    struct client_history *h = &c->history;
    for (int64_t size; n >= BATCH_HEADER && (size = batch_peek(p, n)) > 0 && (size_t)size <= n;) {
        if (batch_check(p, (size_t)size)) {
            if (!damage_found(from->cluster, from, q->partition))
                client_history_broken(h, "D1: partition %d has a batch with a wrong checksum at offset %lld",
                                      q->partition, (long long)batch_base_offset(p));
            return;
        }
        if (batch_leader_epoch(p) > q->epoch)
            client_history_broken(h,
                                  "H14: partition %d is read by epoch %d, and its leader serves in epoch %d",
                                  q->partition, q->epoch, batch_leader_epoch(p));
        read_batch(h, q, p, (size_t)size);
        p += size;
        n -= (size_t)size;
    }
}

/* For C4. A link may cut a log back, or start it over. */
static void note_read(struct cluster *cluster, const struct asked *q) {
    struct watch_partition *p = &cluster->watch.partitions[WATCH_RECORDS][q->partition];
    if (!cluster->linked && q->next > q->offset && q->next > p->read_end) p->read_end = q->next;
}

/* Sends one fetch. false: no response. */
static bool fetch_once(struct sim_client *c, struct asked *q, int16_t at_most, struct arena *a) {
    bool anywhere = !q->whole && at_most >= FIRST_VERSION_OF_FOLLOWERS;
    int member;
    struct client_connection *k = sim_client_replica(c, q->partition, anywhere, &member);
    struct fetch_request_fetch_partition part;
    struct fetch_request_fetch_topic topic;
    struct fetch_request request;
    struct fetch_response response;
    struct client_history *h = &c->cluster->history;
    int cuts = h->cuts;
    int64_t end = h->partitions[q->partition].end;
    if (!k) return false;
    const struct member *from = &c->site->members[member];
    q->remote = tiered_cluster_is_remote(from, q->partition, q->offset);
    q->strict = c->cluster->victim != NULL;
    fetch_request_fetch_partition_init(&part);
    part.partition = q->partition;
    part.fetch_offset = q->offset;
    part.partition_max_bytes = 1 + (int32_t)sim_client_below(c, MOST_BYTES);
    q->epoch = INT32_MAX;
    /* Sometimes act like a client that has not heard of an election. */
    if (at_most >= FIRST_VERSION_WITH_EPOCH) {
        q->epoch = c->epochs[q->partition];
        if (q->epoch > 0 && !q->whole && !sim_client_below(c, 20)) q->epoch--;
        part.current_leader_epoch = q->epoch;
    }
    fetch_request_fetch_topic_init(&topic);
    topic.topic = KSTR(CLUSTER_TOPIC);
    topic.partitions = &part;
    topic.partitions_n = 1;
    fetch_request_init(&request);
    request.max_wait_ms = (int32_t)sim_client_below(c, 500);
    request.min_bytes = (int32_t)sim_client_below(c, 2000);
    request.topics = &topic;
    request.topics_n = 1;
    int err = sim_client_call(c, k, API_FETCH, at_most, &request, &response, a, ANSWER_MS);
    if (err || sim_client_code(c, API_FETCH, response.error_code) || response.responses_n != 1 ||
        response.responses[0].partitions_n != 1)
        return false;
    const struct fetch_response_partition_data *r = response.responses[0].partitions;
    q->next = q->offset;
    q->code = sim_client_code(c, API_FETCH, r->error_code);
    q->high_watermark = r->high_watermark;
    /* A follower may have started over since. */
    bool leads = member == c->leaders[q->partition] && q->epoch == c->epochs[q->partition];
    if (q->code == KERR_OFFSET_OUT_OF_RANGE && q->remote && leads)
        client_history_broken(h, "T3: offset %lld of partition %d is in the store, and out of range",
                              (long long)q->offset, q->partition);
    if (q->code == KERR_OFFSET_OUT_OF_RANGE && q->offset < end && (!h->replicated || q->whole))
        client_history_broken(h, "H6: offset %lld of partition %d is out of range, %lld is acknowledged",
                              (long long)q->offset, q->partition, (long long)end - 1);
    c->cluster->tiered.remote_reads += q->remote && r->records.len > 0;
    if (q->whole)
        LOG_INFO("sim", "partition %d from %lld: %s, %d bytes, high watermark %lld, start %lld", q->partition,
                 (long long)q->offset, kerr_name(q->code), r->records.len, (long long)q->high_watermark,
                 (long long)r->log_start_offset);
    if (!q->code && r->records.len > 0 && cuts == h->cuts)
        take_records(c->cluster, from, q, r->records.p, (size_t)r->records.len);
    note_read(c->cluster, q);
    return true;
}

static bool read_once(struct sim_client *c, struct asked *q, int16_t at_most) {
    struct arena a;
    arena_init(&a, LIMIT);
    bool ok = fetch_once(c, q, at_most, &a) && (!q->code || q->code == KERR_OFFSET_OUT_OF_RANGE);
    arena_free(&a);
    if (!ok) {
        sim_client_forget(c, q->partition);
        sim_client_pause(c, PAUSE_MS);
    }
    return ok;
}

bool sim_read_for_group(struct sim_client *c, int32_t partition, int64_t *offset) {
    struct asked q = {.partition = partition, .offset = *offset};
    if (!read_once(c, &q, READ_VERSION) || q.code) return false;

    int64_t *given = &c->cluster->history.given[partition];
    if (q.offset <= *given && q.next > *given) *given = q.next;
    *offset = q.next;
    return true;
}

/* A random offset; if a replica is damaged, sometimes the damaged one. */
static int64_t where_to_look(struct sim_client *c, int32_t partition) {
    int64_t damaged = damage_offset(c->site, partition);
    if (damaged >= 0 && !sim_client_below(c, 4)) return damaged;
    return (int64_t)sim_client_below(c, (uint64_t)c->cluster->history.partitions[partition].end + 1);
}

static int64_t near_the_end(struct sim_client *c, int32_t partition) {
    int64_t end = c->cluster->history.partitions[partition].end;
    return end ? end - 1 : 0;
}

void sim_reader(struct sim_client *c) {
    int64_t position[HISTORY_PARTITIONS] = {0};
    int16_t at_most = (int16_t)(4 + sim_client_below(c, 9));
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);
    while (!c->cluster->finishing) {
        int32_t p = (int32_t)sim_client_below(c, (uint64_t)c->cluster->partitions);
        struct asked q = {.partition = p, .offset = position[p]};
        bool follows = sim_client_below(c, 4);
        if (!follows) q.offset = where_to_look(c, p);
        /* One reader does not wait for a store that is unreachable. */
        if (c->cluster->tiered.store && c->number && follows) q.offset = near_the_end(c, p);
        if (read_once(c, &q, at_most) && follows) position[p] = q.code ? 0 : q.next;
        sim_client_rest(c, PAUSE_MS);
    }
}

/* A new leader may know a lower high watermark than its predecessor has reported. */
static bool is_behind(const struct client_history *h, const struct asked *q) {
    return q->high_watermark < 0 || q->offset < q->high_watermark ||
           (h->replicated && q->offset < h->partitions[q->partition].end);
}

void sim_read_whole(struct sim_client *c) {
    struct client_history *h = &c->cluster->history;
    int64_t until = clock_mono_ms() + WHOLE_MS;
    for (int32_t p = 0; p < c->cluster->partitions; p++) {
        struct asked q = {.partition = p, .whole = true, .high_watermark = -1};
        client_history_whole_begin(h, p);
        while (is_behind(h, &q)) {
            if (read_once(c, &q, READ_VERSION)) q.offset = q.next;
            if (clock_mono_ms() > until)
                client_history_broken(
                    h, "partition %d cannot be read whole: at %lld of %lld, %lld is acknowledged", p,
                    (long long)q.offset, (long long)q.high_watermark, (long long)h->partitions[p].end - 1);
        }
        client_history_whole_end(h, p);
    }
}
