/* Records are sorted by partition, and each partition's become batches of BATCH_BYTES. One request carries
 * one batch. What the cluster refuses costs the others nothing: of a batch that is too large for the topic
 * each half is sent, and a batch with wrong records goes again without them. */
#include "services/rest/produce.h"

#include <stdlib.h>

#include "api/produce.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "kafka/record/murmur2.h"
#include "kafka/wire/kerr.h"
#include "services/rest/v3/v3.h"

enum {
    BATCH_BYTES = 900 << 10, /* below max.message.bytes, 1 MiB by default */
    RECORD_OVERHEAD = 64,
    BY_NAME = 12,        /* the last version with the names of topics */
    PATIENCE_MS = 15000, /* for leaders, in all */
    PAUSE_MS = 100,
};

struct job {
    struct web_request *q;
    struct kstr topic;
    struct metadata_response metadata;
    int64_t until_ms;
};

static int32_t leader_of(const struct job *j, int32_t partition) {
    const struct metadata_response_metadata_response_topic *t = &j->metadata.topics[0];
    for (int32_t i = 0; i < t->partitions_n; i++)
        if (t->partitions[i].partition_index == partition) return t->partitions[i].leader_id;
    return -1;
}

static void refuse(struct web_record **v, int n, int16_t code, struct kstr message) {
    for (int i = 0; i < n; i++) {
        v[i]->error = code;
        v[i]->message = message;
    }
}

static int32_t size_of(const struct web_record *r) {
    int32_t n = RECORD_OVERHEAD + (r->key.len > 0 ? r->key.len : 0) + (r->value.len > 0 ? r->value.len : 0);
    for (int32_t i = 0; i < r->headers_n; i++)
        n += r->headers[i].key_len + (r->headers[i].value_len > 0 ? r->headers[i].value_len : 0) + 10;
    return n;
}

static int build(struct batch_builder *b, struct web_record *const *v, int n, size_t size,
                 struct krecords *out) {
    uint8_t *bytes;
    size_t len;
    int err = 0;
    batch_builder_init(b, &BATCH_OPTIONS_NONE, size + BATCH_HEADER);
    for (int i = 0; i < n && !err; i++) {
        const struct web_record *r = v[i];
        err = batch_builder_add_full(b, i, r->timestamp, r->key.p, (size_t)(r->key.len > 0 ? r->key.len : 0),
                                     r->value.p, (size_t)(r->value.len > 0 ? r->value.len : 0), r->headers,
                                     r->headers_n);
    }
    if (!err) err = batch_builder_finish(b, NULL, &bytes, &len);
    if (!err) *out = (struct krecords){.p = bytes, .len = (int32_t)len};
    return err;
}

bool web_record_is_invalid(int16_t error) {
    /* Before Kafka 2.4, a record without a key for a compacted topic was "corrupt". */
    return error == KERR_INVALID_RECORD || error == KERR_INVALID_TIMESTAMP || error == KERR_CORRUPT_MESSAGE ||
           error == KERR_INVALID_TOPIC_EXCEPTION;
}

/* The partition's leader has moved: nothing was written. */
static bool has_moved(int16_t code) {
    return code == KERR_NOT_LEADER_OR_FOLLOWER || code == KERR_LEADER_NOT_AVAILABLE ||
           code == KERR_UNKNOWN_TOPIC_OR_PARTITION || code == KERR_FENCED_LEADER_EPOCH;
}

typedef struct produce_response_partition_produce_response answer;

/* What the cluster has against single records. They go to the end; how many are left, 0 also if it has
 * nothing against single ones. */
static int leave_refused(struct web_request *q, struct web_record **v, int n, const answer *p) {
    struct web_record **refused = arena_calloc(&q->admin.arena, (size_t)n, sizeof *refused);
    int good = 0, bad = 0;
    if (!refused || !p->record_errors_n) return 0;
    for (int32_t i = 0; i < p->record_errors_n; i++) {
        int32_t at = p->record_errors[i].batch_index;
        if (at < 0 || at >= n) return 0;
        refused[at] = v[at];
        if (p->record_errors[i].batch_index_error_message.len > 0)
            v[at]->message = p->record_errors[i].batch_index_error_message;
    }
    for (int i = 0; i < n; i++)
        if (!refused[i]) v[good++] = v[i];
    for (int i = 0; i < n; i++)
        if (refused[i]) v[good + bad++] = refused[i];
    return good;
}

/* Returns how many of the first records are to be sent again, without the others. */
static int keep(struct web_request *q, struct web_record **v, int n, const struct produce_response *r) {
    const answer *p = r->responses_n == 1 && r->responses[0].partition_responses_n == 1
                          ? &r->responses[0].partition_responses[0]
                          : NULL;
    refuse(v, n, p ? p->error_code : KERR_UNKNOWN_SERVER_ERROR, p ? p->error_message : KSTR_NULL);
    if (p && p->error_code) return leave_refused(q, v, n, p);
    for (int i = 0; i < n && p; i++) v[i]->offset = p->base_offset + i;
    return 0;
}

/* Another node leads the partition now, or may soon. */
static bool look_again(struct job *j, int32_t partition, int32_t leader, int err) {
    struct metadata_response m;
    if (clock_mono_ms() + PAUSE_MS > j->until_ms) return false;
    clock_sleep_ms(PAUSE_MS);
    if (!v3_try_metadata(j->q, j->topic, &j->q->admin.arena, &m)) return err != 0;
    j->metadata = m;
    return !err || leader_of(j, partition) != leader;
}

/* One batch of one partition. Returns what `keep` does. */
static int send_batch(struct job *j, struct web_record **v, int n, struct krecords records) {
    struct produce_request_partition_produce_data partition;
    struct produce_request_topic_produce_data topic;
    struct produce_request p;
    struct produce_response r;
    produce_request_init(&p);
    produce_request_topic_produce_data_init(&topic);
    produce_request_partition_produce_data_init(&partition);
    partition.index = v[0]->partition;
    partition.records = records;
    topic.name = j->topic;
    topic.partition_data = &partition;
    p.topic_data = &topic;
    topic.partition_data_n = p.topic_data_n = 1;
    p.acks = -1;
    p.timeout_ms = j->q->admin.timeout_ms;
    for (;;) {
        int32_t leader = leader_of(j, v[0]->partition);
        struct client_call call = {.key = API_PRODUCE,
                                   .at_most = BY_NAME,
                                   .target = CLIENT_NODE,
                                   .node = leader,
                                   .request = &p,
                                   .response = &r,
                                   .arena = &j->q->admin.arena};
        int err = leader < 0 ? 0 : client_do(j->q->admin.client, &call), again = 0;
        if (leader < 0)
            refuse(v, n, KERR_LEADER_NOT_AVAILABLE, KSTR_NULL);
        else if (err)
            refuse(v, n, KERR_NETWORK_EXCEPTION,
                   kstr_of(arena_printf(&j->q->admin.arena, "%s", client_why(j->q->admin.client))));
        else
            again = keep(j->q, v, n, &r);
        if (!err && !has_moved(v[0]->error)) return again;
        if (!look_again(j, v[0]->partition, leader, err)) return 0;
    }
}

/* Records of one partition. */
static void write_batch(struct job *j, struct web_record **v, int n) {
    while (n) {
        struct batch_builder b;
        struct krecords records;
        size_t size = 0;
        int again = 0;
        for (int i = 0; i < n; i++) size += (size_t)size_of(v[i]);
        if (build(&b, v, n, size, &records))
            refuse(v, n, KERR_MESSAGE_TOO_LARGE, KSTR_NULL);
        else
            again = send_batch(j, v, n, records);
        batch_builder_free(&b);
        if (n > 1 && v[0]->error == KERR_MESSAGE_TOO_LARGE) {
            write_batch(j, v, n / 2);
            v += n / 2;
            again = n - n / 2;
        }
        n = again;
    }
}

static int by_partition(const void *a, const void *b) {
    const struct web_record *x = *(struct web_record *const *)a, *y = *(struct web_record *const *)b;
    if (x->partition != y->partition) return x->partition < y->partition ? -1 : 1;
    return (x > y) - (x < y); /* the order in which they came */
}

static void choose_partitions(const struct job *j, struct web_record *v, int n) {
    int32_t count = j->metadata.topics[0].partitions_n;
    int32_t sticky = count ? (int32_t)(clock_entropy() % (uint32_t)count) : 0;
    for (int i = 0; i < n && count; i++)
        if (v[i].partition < 0)
            v[i].partition =
                v[i].key.len < 0 ? sticky : murmur2_partition(v[i].key.p, (size_t)v[i].key.len, count);
}

bool web_produce(struct web_request *q, struct kstr topic, struct web_record *v, int n) {
    struct job j = {.q = q, .topic = topic, .until_ms = clock_mono_ms() + PATIENCE_MS};
    struct web_record **sorted = arena_calloc(&q->admin.arena, (size_t)n + 1, sizeof *sorted);
    if (!sorted || !v3_metadata(q, topic, &j.metadata)) return false;
    choose_partitions(&j, v, n);
    for (int i = 0; i < n; i++) sorted[i] = &v[i];
    qsort(sorted, (size_t)n, sizeof(struct web_record *), by_partition);
    for (int i = 0, end; i < n; i = end) {
        size_t size = 0;
        if (sorted[i]->partition >= j.metadata.topics[0].partitions_n) {
            end = i + 1;
            refuse(sorted + i, 1, KERR_UNKNOWN_TOPIC_OR_PARTITION, KSTR("there is no such partition"));
            continue;
        }
        for (end = i; end < n && sorted[end]->partition == sorted[i]->partition; end++) {
            size_t more = (size_t)size_of(sorted[end]);
            if (end > i && size + more > BATCH_BYTES) break;
            size += more;
        }
        write_batch(&j, sorted + i, end - i);
    }
    return true;
}
