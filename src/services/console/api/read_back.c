#include "services/console/api/read_back.h"

#include "base/io/clock.h"
#include "base/sort.h"
#include "client/admin/configs.h"
#include "client/fetch/fetch.h"
#include "kafka/wire/acl.h"

enum { FETCH_BYTES = 1 << 20, WAIT_MS = 200, TIMEOUT_MS = 5000 };

typedef struct metadata_response_metadata_response_topic topic_metadata;

/* Where the topic has acknowledged a record. */
struct place {
    int32_t partition;
    int64_t offset;
    bool *is_stored;
};

/* The places of one partition that the fetch has not passed yet, by offset. */
struct places {
    const struct place *next, *end;
};

bool read_back_is_needed(struct admin *a, const topic_metadata *topic) {
    struct describe_configs_response answer;
    if (!(topic->topic_authorized_operations & 1 << ACL_DESCRIBE_CONFIGS)) return true;
    if (config_try(a, CONFIG_TOPIC, &topic->name, 1, false, &answer)) return true;
    if (answer.results_n != 1 || answer.results->error_code) return true;

    for (int32_t i = 0; i < answer.results->configs_n; i++)
        if (kstr_is(answer.results->configs[i].name, "ottla.invalid.records"))
            return !kstr_is(answer.results->configs[i].value, "reject");
    return false;
}

static void mark_stored(void *ctx, const struct record *record) {
    struct places *places = ctx;
    for (; places->next < places->end && places->next->offset <= record->offset; places->next++)
        *places->next->is_stored = places->next->offset == record->offset;
}

static bool read_partition(struct admin *a, const topic_metadata *topic, struct places places,
                           int64_t deadline_ms) {
    struct admin_fetch fetch = {.topic = topic->name,
                                .partition = places.next->partition,
                                .leader = -1,
                                .from = places.next->offset,
                                .to = places.end[-1].offset + 1,
                                .bytes = FETCH_BYTES,
                                .wait_ms = WAIT_MS,
                                .each = mark_stored,
                                .ctx = &places};
    for (int32_t i = 0; i < topic->partitions_n; i++)
        if (topic->partitions[i].partition_index == fetch.partition)
            fetch.leader = topic->partitions[i].leader_id;
    if (fetch.leader < 0) return false;

    for (; fetch.from < fetch.to; fetch.from = fetch.next) {
        if (admin_fetch(a, &fetch) || fetch.unreadable) return false;
        if (fetch.next <= fetch.from && clock_mono_ms() >= deadline_ms) return false;
    }
    return true;
}

bool read_back(struct admin *a, const topic_metadata *topic, const struct producer_record *records, int n,
               bool *is_stored) {
    struct place *places = arena_calloc(&a->arena, (size_t)n + 1, sizeof *places);
    int places_n = 0;
    bool is_complete = true;
    if (!places) return false;

    for (int i = 0; i < n; i++) {
        is_stored[i] = false;
        if (records[i].error) continue;
        if (records[i].offset < 0)
            is_complete = false;
        else
            places[places_n++] = (struct place){records[i].partition, records[i].offset, &is_stored[i]};
    }
    sort_by_two(places, places_n, partition, offset);

    int64_t deadline_ms = clock_mono_ms() + TIMEOUT_MS;
    for (int first = 0, end = 0; first < places_n; first = end) {
        while (end < places_n && places[end].partition == places[first].partition) end++;
        is_complete &= read_partition(a, topic, (struct places){places + first, places + end}, deadline_ms);
    }
    return is_complete;
}
