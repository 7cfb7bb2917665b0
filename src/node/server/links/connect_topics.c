#include "node/server/links/connect_topics.h"

#include "api/describe_causes.h"
#include "base/io/clock.h"
#include "client/service_copy/renamed.h"
#include "client/state/topic.h"
#include "node/server/links/config_scans.h"

enum { ASK_MS = 5000, TOPICS_AT_ONCE = 500 };

bool connect_topics_has(const struct work *w, struct kstr name) {
    for (int i = 0; i < w->connect_topics.n; i++)
        if (kstr_is(name, w->connect_topics.at[i].name)) return true;
    return false;
}

typedef struct describe_configs_response_describe_configs_result topic_settings;

static bool is_wanted(const struct work *w, struct kstr name) {
    return name.len <= 0 || work_topic(w, name) || renamed_is_listed(w->topic_pattern_text, name);
}

static void add_unless_wanted(struct work *w, struct kstr name, bool is_carried) {
    if (!is_wanted(w, name))
        vec_push(&w->connect_topics, (struct connect_topic){work_text(&w->source_arena, name), is_carried});
}

static enum connect_verdict find_verdict(const struct work *w, const topic_settings *topic) {
    const source_topic *source = work_source_topic(w, topic->resource_name);
    if (!source || is_wanted(w, source->name)) return CONNECT_TOPIC_MIRRORED;

    bool needs_scan = false;
    for (int32_t i = 0; i < topic->configs_n; i++) {
        struct kstr key = topic->configs[i].name, value = topic->configs[i].value;
        if (state_config_is_mark(key, value)) return CONNECT_TOPIC_LEFT_OUT;
        needs_scan |= config_scan_is_needed(source->partitions_n, key, value);
    }
    if (!needs_scan) return CONNECT_TOPIC_MIRRORED;

    const struct config_scan *scan = config_scans_result(w, source);
    if (!scan) return CONNECT_TOPIC_UNREAD;
    return scan->is_ottlas ? CONNECT_TOPIC_LEFT_OUT : CONNECT_TOPIC_MIRRORED;
}

enum connect_verdict connect_topics_judge(struct work *w, const topic_settings *topic) {
    enum connect_verdict verdict = find_verdict(w, topic);
    if (verdict == CONNECT_TOPIC_LEFT_OUT) add_unless_wanted(w, topic->resource_name, false);
    return verdict;
}

/* NULL: the source does not report it. */
static const void *ask_source(struct work *w, int16_t key, const void *request) {
    struct broker_call call = {.key = key, .request = request, .arena = &w->source_arena};
    int64_t until_ms = clock_mono_ms() + work_timeout(w, ASK_MS);
    return link_brokers_ask_any(w->source, &call, until_ms) ? NULL : call.response;
}

static bool lacks_mirror(const struct work *w, const source_topic *topic) {
    return topic->name.len > 0 && !work_topic(w, topic->name) && topics_chooses(w, topic);
}

static void add_topics_of_nodes(struct work *w) {
    struct describe_causes_request request;
    describe_causes_request_init(&request);
    request.wants_services = true;

    const struct describe_causes_response *response = ask_source(w, API_DESCRIBE_CAUSES, &request);
    for (int32_t i = 0; response && i < response->connect_topics_n; i++)
        add_unless_wanted(w, response->connect_topics[i], true);
}

/* Looks at the source's topics from this index on, and returns the index at which to continue. */
static int32_t add_recognized_topics(struct work *w, int32_t index) {
    struct kstr keys[] = {KSTR(STATE_MARK_KEY), KSTR("cleanup.policy")};
    struct describe_configs_request request = {
        .resources = work_array(&w->source_arena, TOPICS_AT_ONCE, sizeof *request.resources)};
    for (; index < w->metadata->topics_n && request.resources_n < TOPICS_AT_ONCE; index++) {
        const source_topic *topic = &w->metadata->topics[index];
        if (!lacks_mirror(w, topic)) continue;

        request.resources[request.resources_n++] =
            (struct describe_configs_request_describe_configs_resource){.resource_type = CONFIG_TOPIC,
                                                                        .resource_name = topic->name,
                                                                        .configuration_keys = keys,
                                                                        .configuration_keys_n = 2};
    }
    if (!request.resources_n) return index;

    const struct describe_configs_response *response = ask_source(w, API_DESCRIBE_CONFIGS, &request);
    if (!response) return w->metadata->topics_n;

    const source_topic *unread[TOPICS_AT_ONCE];
    int32_t unread_n = 0;
    for (int32_t i = 0; i < response->results_n && unread_n < TOPICS_AT_ONCE; i++)
        if (find_verdict(w, &response->results[i]) == CONNECT_TOPIC_UNREAD)
            unread[unread_n++] = work_source_topic(w, response->results[i].resource_name);
    config_scans_run(w, unread, unread_n);

    for (int32_t i = 0; i < response->results_n; i++) connect_topics_judge(w, &response->results[i]);
    return index;
}

void connect_topics_find(struct work *w) {
    ASSERT(!w->connect_topics.n);
    config_scans_expire(w);

    /* A link that mirrors all that it chooses asks nothing. */
    int32_t index = 0;
    while (index < w->metadata->topics_n && !lacks_mirror(w, &w->metadata->topics[index])) index++;
    if (index == w->metadata->topics_n) return;

    add_topics_of_nodes(w);
    while (index < w->metadata->topics_n) index = add_recognized_topics(w, index);
}
