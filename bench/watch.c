#include "bench/watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/fetch.h"
#include "api/keys.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "bench/figures.h"
#include "bench/target.h"
#include "kafka/record/batch.h"

enum { LAST_VERSION_WITH_NAMES = 12, WAIT_MS = 500, PARTITION_BYTES = 1 << 20, RESPONSE_MAX = 256 << 20 };

static void name_partition(struct fetch_request_fetch_topic *topic, int32_t partition, int64_t offset) {
    struct fetch_request_fetch_partition *p = &topic->partitions[topic->partitions_n++];
    fetch_request_fetch_partition_init(p);
    p->partition = partition;
    p->fetch_offset = offset;
    p->partition_max_bytes = PARTITION_BYTES;
}

/* Moves the partition's position past the whole batches, and names it in the next request. */
static void take_records(struct target *t, const struct fetch_response_partition_data *answer,
                         struct fetch_request_fetch_topic *next) {
    int32_t partition = answer->partition_index;
    if (answer->error_code) fail("Fetch: error %d for partition %d", answer->error_code, partition);
    if (partition < 0 || partition >= t->partitions) fail("Fetch: unknown partition %d", partition);
    if (answer->records.len <= 0) return;

    const uint8_t *batch = answer->records.p, *end = batch + answer->records.len;
    for (; end - batch >= BATCH_HEADER && end - batch >= (int64_t)batch_size(batch);
         batch += batch_size(batch))
        for (; t->end[partition] <= batch_last_offset(batch); t->end[partition]++) putchar('.');
    name_partition(next, partition, t->end[partition]);
}

static void fetch_once(struct target *t, struct fetch_request *request) {
    struct fetch_response response;
    struct arena arena;
    arena_init(&arena, RESPONSE_MAX);
    struct client_call call = {.key = API_FETCH,
                               .at_most = LAST_VERSION_WITH_NAMES,
                               .target = CLIENT_NODE,
                               .node = t->leader[0],
                               .request = request,
                               .response = &response,
                               .arena = &arena};

    request->topics_n = request->topics->partitions_n > 0;
    if (client_do(t->client, &call)) fail("Fetch: %s", client_why(t->client));
    if (response.error_code) fail("Fetch: error %d", response.error_code);
    if (!response.session_id) fail("the broker grants no fetch session");

    request->session_id = response.session_id;
    request->session_epoch++;
    request->topics->partitions_n = 0;
    for (int32_t i = 0; i < response.responses_n; i++)
        for (int32_t k = 0; k < response.responses[i].partitions_n; k++)
            take_records(t, &response.responses[i].partitions[k], request->topics);
    fflush(stdout);
    arena_free(&arena);
}

void watch_run(struct target *t, double seconds) {
    target_wait(t);

    struct fetch_request_fetch_topic topic;
    fetch_request_fetch_topic_init(&topic);
    topic.topic = kstr_of(t->topic);
    topic.partitions = xcalloc((size_t)t->partitions, sizeof *topic.partitions);
    for (int i = 0; i < t->partitions; i++) name_partition(&topic, i, t->end[i]);

    struct fetch_request request;
    fetch_request_init(&request);
    request.max_wait_ms = WAIT_MS;
    request.min_bytes = 1;
    request.session_epoch = 0;
    request.topics = &topic;

    int64_t until = clock_mono_ms() + (int64_t)(seconds * 1000);
    while (clock_mono_ms() < until) fetch_once(t, &request);
    free(topic.partitions);
}
