/* The only client of a tiered topic whose records expire, by size or by time. It writes one record at a time,
 * all of one size and with rising timestamps, so it knows which of them retention may have taken. Of the
 * others it asks for the first (T2), reads some, and finds some by their time (T3). After a while it deletes
 * the topic and begins another (T5).
 *
 * It turns the tiering of some topics off, and on again at once. Those may start anywhere, but must have no
 * gap after their start (T5). */
#include <stdio.h>
#include <string.h>

#include "api/delete_topics.h"
#include "api/fetch.h"
#include "api/incremental_alter_configs.h"
#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_host.h"
#include "base/log.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"
#include "sim/client.h"

enum {
    ANSWER_MS = 6000,
    PAUSE_MS = 120,
    LIMIT = 4 << 20,
    VALUE_BYTES = 300,
    LIFE_MOST_MS = 90000,
    OFF_EVERY = 60, /* turns */
    OFF_MOST_MS = 1500,
    TOPIC_RESOURCE = 2,
    EXPIRY_MS = 120000,
    ROUNDING_BYTES = 16 /* allows for rounding in the shares of segments that overlap */
};

struct retainer {
    struct sim_client *c;
    char topic[32];
    int64_t retention_bytes, retention_ms; /* one of them is -1 */
    /* the timestamps of the acknowledged records, by offset; 0: not known */
    VEC(int64_t) times;
    int64_t start; /* the highest that a leader has reported */
    bool was_off;
    int64_t fetched; /* the offset of the last record that a fetch has given */

    int64_t id;
    int32_t sequence;
    int64_t time;   /* the timestamp of the newest record, which is also its value */
    bool in_flight; /* that record is not acknowledged yet */
    size_t batch_bytes;
};

/* ---- what retention may do ---- */

static bool may_have_expired(const struct retainer *r, int64_t offset) {
    const struct cluster *c = r->c->cluster;
    if (r->was_off) return true;
    if (offset >= r->times.n) offset = r->times.n; /* the record in flight */

    if (r->retention_bytes >= 0) {
        int64_t later_records = r->times.n + r->in_flight - offset - 1;
        return later_records * (int64_t)r->batch_bytes + ROUNDING_BYTES >= r->retention_bytes;
    }

    /* By the fastest clock that any node may have had. */
    int64_t skew_ms = sim_now_ns(c->sim) / 1000000 * 2 * CLUSTER_SKEW_PPM / 1000000 + 1;
    int64_t time = offset < r->times.n ? r->times.at[offset] : r->time;
    return time < clock_wall_ms() + c->most_ahead_ms + skew_ms - r->retention_ms;
}

/* ---- writing ---- */

static bool write_one(struct retainer *r, struct client_connection *k) {
    struct batch_options o = BATCH_OPTIONS_NONE;
    struct batch_builder builder;
    uint8_t value[VALUE_BYTES] = {0}, *bytes;
    int64_t offset;

    if (!r->in_flight) r->time = clock_wall_ms() > r->time ? clock_wall_ms() : r->time + 1;
    r->in_flight = true;
    put_i64(value, r->time);
    o.producer_id = r->id;
    o.producer_epoch = 0;
    o.base_sequence = r->sequence;
    batch_builder_init(&builder, &o, LIMIT);
    int err = batch_builder_add(&builder, r->time, NULL, 0, value, sizeof value);
    if (!err) err = batch_builder_finish(&builder, NULL, &bytes, &r->batch_bytes);
    ASSERT(!err);

    int16_t code = sim_client_produce(r->c, k, 0, bytes, r->batch_bytes, &offset);
    batch_builder_free(&builder);
    if (code) return false;

    /* A replica that has started over after an expired record does not know that it comes again. */
    if (offset != r->times.n && (offset < r->times.n || !may_have_expired(r, r->times.n)))
        client_history_broken(&r->c->cluster->history, "H3: record %d of %s is acknowledged at offset %lld",
                              r->times.n, r->topic, (long long)offset);
    while (r->times.n < offset) vec_push(&r->times, 0);
    vec_push(&r->times, r->time);
    r->sequence++;
    r->in_flight = false;
    return true;
}

/* ---- asking ---- */

static bool check_start(struct retainer *r, struct client_connection *k) {
    int64_t start;
    if (sim_client_list_offset(r->c, k, 0, SIM_EARLIEST, &start)) return false;

    if (start > 0 && !may_have_expired(r, start - 1))
        client_history_broken(
            &r->c->cluster->history,
            "T2: %s starts at offset %lld of %d, with retention.bytes=%lld and retention.ms=%lld", r->topic,
            (long long)start, r->times.n, (long long)r->retention_bytes, (long long)r->retention_ms);
    if (start > r->start) r->start = start;
    return true;
}

/* One of the records that this leader has committed. It may be cut off, and know nothing of newer ones. */
static bool choose_offset(struct retainer *r, struct client_connection *k, int64_t *offset) {
    int64_t end;
    if (sim_client_list_offset(r->c, k, 0, SIM_LATEST, &end)) return false;
    if (end > r->times.n) end = r->times.n;
    if (end <= r->start) return false;

    *offset = r->start + (int64_t)sim_client_below(r->c, (uint64_t)(end - r->start));
    return true;
}

static bool check_search(struct retainer *r, struct client_connection *k) {
    int64_t offset, found;
    if (!choose_offset(r, k, &offset) || sim_client_list_offset(r->c, k, 0, r->times.at[offset], &found))
        return false;

    bool is_repeated = found >= 0 && found < offset && !r->times.at[found];
    if (found != offset && !is_repeated && !may_have_expired(r, offset))
        client_history_broken(&r->c->cluster->history, "T3: the time of offset %lld of %s is found at %lld",
                              (long long)offset, r->topic, (long long)found);
    return true;
}

static void check_fetched(struct retainer *r, int64_t offset, const struct fetch_response_partition_data *p) {
    const uint8_t *batch = p->records.p;
    struct client_history *h = &r->c->cluster->history;
    if (p->error_code == KERR_OFFSET_OUT_OF_RANGE && !may_have_expired(r, offset))
        client_history_broken(h, "T3: offset %lld of %s is out of range", (long long)offset, r->topic);
    if (p->error_code || p->records.len <= 0) return;
    r->fetched = offset;
    if (!r->times.at[offset]) return;

    if ((size_t)p->records.len < r->batch_bytes || batch_check(batch, r->batch_bytes) ||
        batch_base_offset(batch) != offset || batch_max_timestamp(batch) != r->times.at[offset])
        client_history_broken(h, "T3: a fetch at offset %lld of %s gets another record", (long long)offset,
                              r->topic);
}

static bool fetch_at(struct retainer *r, struct client_connection *k, int64_t offset) {
    struct fetch_request_fetch_partition part;
    struct fetch_request_fetch_topic topic = {
        .topic = kstr_of(r->topic), .partitions = &part, .partitions_n = 1};
    struct fetch_request request;
    struct fetch_response response;
    struct arena a;
    fetch_request_fetch_partition_init(&part);

    part.fetch_offset = offset;
    part.current_leader_epoch = r->c->epochs[0];
    part.partition_max_bytes = 1 + (int32_t)sim_client_below(r->c, 4096);
    fetch_request_init(&request);
    request.max_wait_ms = PAUSE_MS;
    request.min_bytes = 1;
    request.topics = &topic;
    request.topics_n = 1;

    arena_init(&a, LIMIT);
    bool answered = !sim_client_call(r->c, k, API_FETCH, 12, &request, &response, &a, ANSWER_MS) &&
                    response.responses_n == 1 && response.responses[0].partitions_n == 1;
    if (answered) {
        sim_client_code(r->c, API_FETCH, response.responses[0].partitions->error_code);
        check_fetched(r, part.fetch_offset, response.responses[0].partitions);
    }
    arena_free(&a);
    return answered;
}

static bool check_fetch(struct retainer *r, struct client_connection *k) {
    int64_t offset;
    return choose_offset(r, k, &offset) && fetch_at(r, k, offset);
}

/* The record after the last one that was fetched, or the first that the log has. */
static bool fetch_next(struct retainer *r, struct client_connection *k) {
    int64_t start;
    if (sim_client_list_offset(r->c, k, 0, SIM_EARLIEST, &start)) return false;

    if (r->fetched < start) r->fetched = start - 1;
    return r->fetched + 1 >= r->times.n || fetch_at(r, k, r->fetched + 1);
}

static void turn(struct retainer *r, bool (*step)(struct retainer *r, struct client_connection *k)) {
    struct client_connection *k = sim_client_leader(r->c, 0);
    if (!k || !step(r, k)) sim_client_forget(r->c, 0);
    sim_client_pause(r->c, PAUSE_MS);
}

/* ---- the life of a topic ---- */

static void create_topic(struct retainer *r, int number) {
    bool by_size = sim_client_below(r->c, 2);
    char bytes[48], ms[48];
    snprintf(r->topic, sizeof r->topic, "expiring-%d", number);
    r->retention_bytes = by_size ? INT64_C(4000) << sim_client_below(r->c, 4) : -1;
    r->retention_ms = by_size ? -1 : INT64_C(4000) << sim_client_below(r->c, 3);
    snprintf(bytes, sizeof bytes, "retention.bytes=%lld", (long long)r->retention_bytes);
    snprintf(ms, sizeof ms, "retention.ms=%lld", (long long)r->retention_ms);

    const char *local = by_size ? "local.retention.bytes=1000" : "local.retention.ms=1000";
    const char *const configs[] = {"remote.storage.enable=true", "segment.ms=1500", bytes, ms, local, NULL};
    sim_client_create(r->c, r->topic, 1, configs);
    r->c->topic = r->topic;
    sim_client_forget(r->c, 0);
    while (!sim_client_producer_id(r->c, &r->id)) continue;
    LOG_INFO("sim", "%s has %s and %s", r->topic, bytes, ms);
}

static bool set_tiering(struct retainer *r, bool on) {
    struct client_connection *k = sim_client_any(r->c);
    struct incremental_alter_configs_request_alterable_config configs[] = {
        {.name = KSTR("remote.storage.enable"), .value = kstr_of(on ? "true" : "false")},
        {.name = KSTR("remote.log.delete.on.disable"), .value = KSTR("true")}};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = TOPIC_RESOURCE,
        .resource_name = kstr_of(r->topic),
        .configs = configs,
        .configs_n = 2};
    struct incremental_alter_configs_request request = {.resources = &resource, .resources_n = 1};
    struct incremental_alter_configs_response response;
    struct arena a;

    arena_init(&a, LIMIT);
    bool done =
        k &&
        !sim_client_call(r->c, k, API_INCREMENTAL_ALTER_CONFIGS, -1, &request, &response, &a, ANSWER_MS) &&
        response.responses_n == 1 && !response.responses[0].error_code;
    arena_free(&a);
    return done;
}

static void turn_off_and_on(struct retainer *r) {
    LOG_INFO("sim", "%s: tiering is turned off", r->topic);
    r->was_off = true;
    set_tiering(r, false);
    sim_client_pause(r->c, sim_client_below(r->c, 2) ? OFF_MOST_MS : PAUSE_MS);
    while (!set_tiering(r, true)) sim_client_pause(r->c, PAUSE_MS);
}

static bool delete_topic(struct retainer *r) {
    struct client_connection *k = sim_client_any(r->c);
    struct kstr name = kstr_of(r->topic);
    struct delete_topics_request request = {
        .topic_names = &name, .topic_names_n = 1, .timeout_ms = ANSWER_MS};
    struct delete_topics_response response;
    struct arena a;
    int16_t code = SIM_NO_ANSWER;

    arena_init(&a, LIMIT);
    if (k && !sim_client_call(r->c, k, API_DELETE_TOPICS, 5, &request, &response, &a, ANSWER_MS) &&
        response.responses_n == 1)
        code = sim_client_code(r->c, API_DELETE_TOPICS, response.responses[0].error_code);
    arena_free(&a);
    return !code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* T5. Nothing is written meanwhile, so retention by size cannot take a gap away. */
static void read_to_end(struct retainer *r) {
    int64_t until = clock_mono_ms() + EXPIRY_MS;
    for (r->fetched = -1; r->fetched + 1 < r->times.n;) {
        turn(r, fetch_next);
        if (clock_mono_ms() > until)
            client_history_broken(&r->c->cluster->history, "T5: offset %lld of %s cannot be read",
                                  (long long)r->fetched + 1, r->topic);
    }
}

/* T5. Only by size, because a node's clock may be far behind. */
static void await_expiry(struct retainer *r) {
    int64_t until = clock_mono_ms() + EXPIRY_MS, written = r->times.n;
    while (r->retention_bytes >= 0 && r->start < written) {
        turn(r, sim_client_below(r->c, 8) ? write_one : check_start);
        if (clock_mono_ms() > until)
            client_history_broken(&r->c->cluster->history,
                                  "T5: %s starts at offset %lld of %d, with retention.bytes=%lld", r->topic,
                                  (long long)r->start, r->times.n, (long long)r->retention_bytes);
    }
}

void sim_retainer(struct sim_client *c) {
    static bool (*const steps[])(struct retainer * r, struct client_connection * k) = {
        write_one, write_one, write_one, write_one, check_start, check_search, check_fetch};
    while (!c->cluster->ready) sim_client_pause(c, PAUSE_MS);

    for (int number = 0; !c->cluster->finishing; number++) {
        struct retainer r = {.c = c};
        create_topic(&r, number);

        int64_t until = clock_mono_ms() + (int64_t)sim_client_below(c, LIFE_MOST_MS);
        bool is_turned_off = !sim_client_below(c, 3);
        while (clock_mono_ms() < until && !c->cluster->finishing) {
            turn(&r, steps[sim_client_below(c, sizeof steps / sizeof *steps)]);
            if (is_turned_off && !sim_client_below(c, OFF_EVERY)) turn_off_and_on(&r);
        }

        if (c->cluster->finishing) {
            read_to_end(&r);
            await_expiry(&r);
        }

        while (!delete_topic(&r)) sim_client_pause(c, PAUSE_MS);
        vec_free(&r.times);
    }
}
