#include "node/server/links/config_scans.h"

#include "api/describe_causes.h"
#include "api/list_offsets.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "node/server/node.h"

enum { KEEP_MS = 60000, ASK_MS = 5000, AT_ONCE = 32, FETCH_BY_NAME = 12, CONSUMER = -1, EARLIEST = -2 };

/* It outlasts a failure, so that the next round of the link continues it. */
struct topic_scan {
    struct config_scan scan;
    bool needs_start; /* scan.next was out of range */
    struct uuid topic_id;
    char name[];
};

static struct topic_scan *find_scan(const struct work *w, const source_topic *topic) {
    struct topic_scan *found = hashmap_get(&w->config_scans, topic->name.s, (size_t)topic->name.len);
    return found && uuid_equal(&found->topic_id, &topic->topic_id) ? found : NULL;
}

static void add_scan(struct work *w, const source_topic *topic) {
    size_t len = (size_t)topic->name.len;
    struct topic_scan *added = xcalloc(1, sizeof *added + len);
    added->topic_id = topic->topic_id;
    memcpy(added->name, topic->name.s, len);

    if (!w->config_scans.count) w->config_scans_ms = clock_mono_ms();
    free(hashmap_del(&w->config_scans, added->name, len));
    hashmap_put(&w->config_scans, added->name, len, added);
}

const struct config_scan *config_scans_result(const struct work *w, const source_topic *topic) {
    const struct topic_scan *found = find_scan(w, topic);
    return found && found->scan.is_done ? &found->scan : NULL;
}

void config_scans_expire(struct work *w) {
    if (clock_mono_ms() - w->config_scans_ms < KEEP_MS) return;

    struct hashmap kept;
    hashmap_init(&kept, w->task->node->seed);
    hashmap_each (const source_topic, source, &w->source_topics) {
        struct topic_scan *topic = find_scan(w, source);
        if (!topic || work_topic(w, source->name)) continue;
        if (topic->scan.is_done && !topic->scan.has_format) continue;

        /* A long log may take more than KEEP_MS to read, so its scan continues where it is. */
        topic->scan.is_done = false;
        hashmap_del(&w->config_scans, topic->name, (size_t)source->name.len);
        hashmap_put(&kept, topic->name, (size_t)source->name.len, topic);
    }

    hashmap_free_with_values(&w->config_scans);
    w->config_scans = kept;
    w->config_scans_ms = clock_mono_ms();
}

/* ---- requests ---- */

static struct broker_call make_start_call(struct kstr name, struct arena *arena) {
    struct list_offsets_request *request = work_array(arena, 1, sizeof *request);
    list_offsets_request_init(request);
    request->replica_id = CONSUMER;

    typeof(request->topics) topic = request->topics = work_array(arena, 1, sizeof *topic);
    topic->name = name;
    topic->partitions = work_array(arena, 1, sizeof *topic->partitions);
    request->topics_n = topic->partitions_n = 1;
    list_offsets_request_list_offsets_partition_init(topic->partitions);
    topic->partitions->timestamp = EARLIEST;
    return (struct broker_call){.key = API_LIST_OFFSETS, .request = request, .arena = arena};
}

static struct broker_call make_fetch_call(struct kstr name, const struct config_scan *scan,
                                          struct arena *arena) {
    struct fetch_request *request = work_array(arena, 1, sizeof *request);
    fetch_request_init(request);

    typeof(request->topics) topic = request->topics = work_array(arena, 1, sizeof *topic);
    topic->topic = name;
    topic->partitions = work_array(arena, 1, sizeof *topic->partitions);
    request->topics_n = topic->partitions_n = 1;
    fetch_request_fetch_partition_init(topic->partitions);
    topic->partitions->fetch_offset = scan->next;
    topic->partitions->partition_max_bytes = config_scan_fetch_bytes(scan);
    return (struct broker_call){
        .key = API_FETCH, .at_most = FETCH_BY_NAME, .request = request, .arena = arena};
}

static bool is_apache_kafka(struct work *w) {
    struct describe_causes_request request;
    describe_causes_request_init(&request);
    struct broker_call call = {.key = API_DESCRIBE_CAUSES, .request = &request, .arena = &w->source_arena};
    return link_brokers_ask_any(w->source, &call, clock_mono_ms() + work_timeout(w, ASK_MS)) ==
           OE_UNSUPPORTED;
}

/* Both return whether the scan can continue at once. */
static bool take_start(struct topic_scan *topic, const struct list_offsets_response *response) {
    if (response->topics_n != 1 || response->topics->partitions_n != 1) return false;
    typeof(response->topics->partitions) answer = response->topics->partitions;
    if (answer->error_code || answer->offset < 0) return false;

    bool has_advanced = answer->offset > topic->scan.next;
    topic->scan = (struct config_scan){.next = answer->offset};
    topic->needs_start = false;
    return has_advanced;
}

static bool take_records(struct work *w, struct topic_scan *topic, const struct fetch_response *response) {
    if (response->responses_n != 1 || response->responses->partitions_n != 1) return false;
    const struct fetch_response_partition_data *answer = response->responses->partitions;

    topic->needs_start = answer->error_code == KERR_OFFSET_OUT_OF_RANGE;
    if (answer->error_code) return topic->needs_start;
    if (response->throttle_time_ms > 0 && answer->records.len <= 0) return false;
    if (config_scan_take(&topic->scan, answer)) return !topic->scan.is_done;

    topic->scan.is_done = is_apache_kafka(w);
    return false;
}

/* Sends one request for each topic. Keeps those in the list that need another, and returns their number. */
static int advance_scans(struct work *w, const source_topic **topics, int n) {
    struct broker_call calls[AT_ONCE];
    struct arena arena;
    ASSERT(n <= AT_ONCE);
    work_arena_init(&arena);

    for (int i = 0; i < n; i++) {
        const struct topic_scan *topic = find_scan(w, topics[i]);
        calls[i] = topic->needs_start ? make_start_call(topics[i]->name, &arena)
                                      : make_fetch_call(topics[i]->name, &topic->scan, &arena);
        link_brokers_send(w->source, topics[i]->partitions->leader_id, &calls[i], work_timeout(w, ASK_MS));
    }
    link_brokers_await(w->source, calls, n);

    int kept = 0;
    for (int i = 0; i < n; i++) {
        struct topic_scan *topic = find_scan(w, topics[i]);
        if (calls[i].err || topic->scan.is_done) continue;

        bool goes_on = calls[i].key == API_FETCH ? take_records(w, topic, calls[i].response)
                                                 : take_start(topic, calls[i].response);
        if (goes_on) topics[kept++] = topics[i];
    }
    arena_free(&arena);
    return kept;
}

void config_scans_run(struct work *w, const source_topic *const *topics, int32_t n) {
    const source_topic *running[AT_ONCE];
    int running_n = 0;
    int64_t until_ms = clock_mono_ms() + work_timeout(w, ASK_MS);

    for (int32_t i = 0; (i < n || running_n) && clock_mono_ms() < until_ms;) {
        for (; i < n && running_n < AT_ONCE; i++) {
            ASSERT(topics[i]->partitions_n == 1);
            if (!find_scan(w, topics[i])) add_scan(w, topics[i]);
            if (!config_scans_result(w, topics[i])) running[running_n++] = topics[i];
        }
        if (running_n) running_n = advance_scans(w, running, running_n);
    }
}
