#include "kafka/config/group_config.h"

#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/err.h"
#include "base/log.h"
#include "base/strbuf.h"
#include "kafka/config/client_match.h"
#include "kafka/config/internal.h"
#include "kafka/config/text.h"

enum { SENTENCE_MAX = 1 << 20, NO_KEY = -1 };

/* The broker's bounds of a group's key. */
struct bound {
    enum gcfg_id id;
    int low, high; /* enum cfg_id or NO_KEY */
};

static const struct bound bounds[] = {
    {GCFG_CONSUMER_HEARTBEAT_INTERVAL_MS, CFG_GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS,
     CFG_GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS},
    {GCFG_CONSUMER_SESSION_TIMEOUT_MS, CFG_GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS,
     CFG_GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS},
    {GCFG_CONSUMER_ASSIGNMENT_INTERVAL_MS, CFG_GROUP_CONSUMER_MIN_ASSIGNMENT_INTERVAL_MS,
     CFG_GROUP_CONSUMER_MAX_ASSIGNMENT_INTERVAL_MS},
    {GCFG_SHARE_HEARTBEAT_INTERVAL_MS, CFG_GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS,
     CFG_GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS},
    {GCFG_SHARE_SESSION_TIMEOUT_MS, CFG_GROUP_SHARE_MIN_SESSION_TIMEOUT_MS,
     CFG_GROUP_SHARE_MAX_SESSION_TIMEOUT_MS},
    {GCFG_SHARE_RECORD_LOCK_DURATION_MS, CFG_GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS,
     CFG_GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS},
    {GCFG_SHARE_DELIVERY_COUNT_LIMIT, CFG_GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT,
     CFG_GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT},
    {GCFG_SHARE_PARTITION_MAX_RECORD_LOCKS, CFG_GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS,
     CFG_GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS},
    {GCFG_SHARE_ASSIGNMENT_INTERVAL_MS, CFG_GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS,
     CFG_GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS},
    {GCFG_STREAMS_HEARTBEAT_INTERVAL_MS, CFG_GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS,
     CFG_GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS},
    {GCFG_STREAMS_SESSION_TIMEOUT_MS, CFG_GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS,
     CFG_GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS},
    {GCFG_STREAMS_NUM_STANDBY_REPLICAS, NO_KEY, CFG_GROUP_STREAMS_MAX_STANDBY_REPLICAS},
    {GCFG_STREAMS_ASSIGNMENT_INTERVAL_MS, CFG_GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS,
     CFG_GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS},
    {GCFG_STREAMS_TASK_OFFSET_INTERVAL_MS, CFG_GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS, NO_KEY},
    {GCFG_STREAMS_NUM_WARMUP_REPLICAS, NO_KEY, CFG_GROUP_STREAMS_MAX_WARMUP_REPLICAS},
};
enum { BOUNDS = sizeof bounds / sizeof *bounds };

struct config_value group_config_inherited(const struct config *c, enum gcfg_id id) {
    const struct config_def *def = group_config_def(id);
    ASSERT(def->same_n);
    if (id == GCFG_STREAMS_ASSIGNOR_NAME) return (struct config_value){.s = STREAMS_ASSIGNOR};
    return *config_value(c, def->same[0].id);
}

static int parse_key(const struct config *c, enum gcfg_id id, const struct config_pair *pairs, int32_t n,
                     struct arena *a, struct config_value *v, struct strbuf *error) {
    const struct config_def *def = group_config_def(id);
    const char *raw = config_pairs_get(pairs, n, def->name);
    if (raw || !def->same_n) return config_value_parse(def, raw, a, v, error);
    *v = group_config_inherited(c, id);
    return 0;
}

static int64_t limit_or(const struct config *c, int key, int64_t otherwise) {
    return key == NO_KEY ? otherwise : config_int(c, (enum cfg_id)key);
}

static void clamp(const struct config *c, const struct bound *b, struct config_value *v) {
    int64_t low = limit_or(c, b->low, INT64_MIN), high = limit_or(c, b->high, INT64_MAX);
    int64_t to = v->i < low ? low : v->i > high ? high : v->i;
    if (to == v->i) return;
    LOG_WARN("config", "%s=%lld of a group is outside the broker's limits; using %lld",
             group_config_def(b->id)->name, (long long)v->i, (long long)to);
    v->i = to;
}

static void fill_reset(struct group_config *g, const char *text) {
    const char *colon = strchr(text, ':');
    g->share_reset = !strcmp(text, "earliest") ? SHARE_RESET_EARLIEST : SHARE_RESET_LATEST;
    if (colon && text_duration(colon + 1, &g->share_reset_duration)) g->share_reset = SHARE_RESET_BY_DURATION;
}

static void fill(struct group_config *g, const struct config_value *v) {
    *g = (struct group_config){
        .consumer_session_timeout = (int32_t)v[GCFG_CONSUMER_SESSION_TIMEOUT_MS].i,
        .consumer_heartbeat_interval = (int32_t)v[GCFG_CONSUMER_HEARTBEAT_INTERVAL_MS].i,
        .consumer_assignment_interval = (int32_t)v[GCFG_CONSUMER_ASSIGNMENT_INTERVAL_MS].i,
        .share_session_timeout = (int32_t)v[GCFG_SHARE_SESSION_TIMEOUT_MS].i,
        .share_heartbeat_interval = (int32_t)v[GCFG_SHARE_HEARTBEAT_INTERVAL_MS].i,
        .share_assignment_interval = (int32_t)v[GCFG_SHARE_ASSIGNMENT_INTERVAL_MS].i,
        .share_record_lock_duration = (int32_t)v[GCFG_SHARE_RECORD_LOCK_DURATION_MS].i,
        .share_delivery_count_limit = (int32_t)v[GCFG_SHARE_DELIVERY_COUNT_LIMIT].i,
        .share_partition_max_record_locks = (int32_t)v[GCFG_SHARE_PARTITION_MAX_RECORD_LOCKS].i,
        .streams_session_timeout = (int32_t)v[GCFG_STREAMS_SESSION_TIMEOUT_MS].i,
        .streams_heartbeat_interval = (int32_t)v[GCFG_STREAMS_HEARTBEAT_INTERVAL_MS].i,
        .streams_assignment_interval = (int32_t)v[GCFG_STREAMS_ASSIGNMENT_INTERVAL_MS].i,
        .streams_initial_rebalance_delay = (int32_t)v[GCFG_STREAMS_INITIAL_REBALANCE_DELAY_MS].i,
        .streams_num_standby_replicas = (int32_t)v[GCFG_STREAMS_NUM_STANDBY_REPLICAS].i,
        .share_read_committed = !strcmp(v[GCFG_SHARE_ISOLATION_LEVEL].s, "read_committed"),
        .share_renew_acknowledge = v[GCFG_SHARE_RENEW_ACKNOWLEDGE_ENABLE].b,
    };
    fill_reset(g, v[GCFG_SHARE_AUTO_OFFSET_RESET].s);
}

void group_config_resolve(const struct config *c, const struct config_pair *overrides, int32_t n,
                          struct group_config *g) {
    struct config_value values[GCFG_COUNT];
    struct arena a;
    struct strbuf error;
    arena_init(&a, SIZE_MAX);
    strbuf_init(&error, SENTENCE_MAX);
    for (int id = 0; id < GCFG_COUNT; id++) {
        if (!parse_key(c, (enum gcfg_id)id, overrides, n, &a, &values[id], &error)) continue;
        LOG_ERROR("config", "a group's configuration is ignored: %s", strbuf_str(&error));
        strbuf_reset(&error);
        int err = parse_key(c, (enum gcfg_id)id, NULL, 0, &a, &values[id], &error);
        ASSERT(!err);
    }
    for (int i = 0; i < BOUNDS; i++)
        if (config_pairs_get(overrides, n, group_config_def(bounds[i].id)->name))
            clamp(c, &bounds[i], &values[bounds[i].id]);
    fill(g, values);
    strbuf_free(&error);
    arena_free(&a);
}

static int must_be(struct strbuf *error, enum gcfg_id id, const char *how, const char *than) {
    strbuf_addf(error, "%s must be %s %s", group_config_def(id)->name, how, than);
    return OE_INVALID;
}

static int check_bound(const struct config *c, const struct bound *b, const struct config_value *v,
                       struct strbuf *error) {
    long long low = limit_or(c, b->low, INT64_MIN), high = limit_or(c, b->high, INT64_MAX);
    if (v->i >= low && v->i <= high) return 0;

    const char *name = group_config_def(b->id)->name;
    if (b->low == NO_KEY)
        strbuf_addf(error, "%s must be less than or equal to %lld", name, high);
    else if (b->high == NO_KEY)
        strbuf_addf(error, "%s must be greater than or equal to %lld", name, low);
    else
        strbuf_addf(error, "%s must be in the range %lld to %lld inclusive.", name, low, high);
    return OE_INVALID;
}

/* Parsing has dropped the duplicates. */
static int check_tags(const struct config_pair *overrides, int32_t n, const struct config_value *values,
                      struct arena *a, struct strbuf *error) {
    const enum gcfg_id id = GCFG_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS;
    const char *name = group_config_def(id)->name, *raw = config_pairs_get(overrides, n, name);
    if (!raw || text_list(a, text_trim(a, raw)).n == values[id].list.n) return 0;

    strbuf_addf(error, "%s must not contain duplicate tag keys.", name);
    return OE_INVALID;
}

static int check_assignor(const char *name, struct strbuf *error) {
    if (!strcmp(name, STREAMS_ASSIGNOR)) return 0;
    strbuf_addf(
        error,
        "streams.assignor.name '%s' is not a registered task assignor. Registered assignors are: [%s].", name,
        STREAMS_ASSIGNOR);
    return OE_INVALID;
}

/* The prefix and the topic's consent can change later, so they are checked when a letter is written. */
static int check_dead_letter_topic(const char *name, struct strbuf *error) {
    if (strncmp(name, "__", 2) != 0) return 0;
    strbuf_adds(error, "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'");
    return OE_INVALID;
}

static int check_sessions(const struct config_value *v, struct strbuf *error) {
    static const enum gcfg_id pairs[][2] = {
        {GCFG_CONSUMER_SESSION_TIMEOUT_MS, GCFG_CONSUMER_HEARTBEAT_INTERVAL_MS},
        {GCFG_SHARE_SESSION_TIMEOUT_MS, GCFG_SHARE_HEARTBEAT_INTERVAL_MS},
        {GCFG_STREAMS_SESSION_TIMEOUT_MS, GCFG_STREAMS_HEARTBEAT_INTERVAL_MS},
    };
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
        if (v[pairs[i][0]].i <= v[pairs[i][1]].i)
            return must_be(error, pairs[i][0], "greater than", group_config_def(pairs[i][1])->name);
    return 0;
}

int group_config_validate(const struct config *c, const struct config_pair *overrides, int32_t n,
                          struct strbuf *error) {
    struct config_value values[GCFG_COUNT];
    struct arena a;
    int err = 0;
    for (int32_t i = 0; i < n; i++) {
        if (group_config_find(overrides[i].name) >= 0) continue;
        strbuf_addf(error, "Unknown group config name: %s", overrides[i].name);
        return OE_INVALID;
    }
    arena_init(&a, SIZE_MAX);
    for (int id = 0; !err && id < GCFG_COUNT; id++)
        err = parse_key(c, (enum gcfg_id)id, overrides, n, &a, &values[id], error);
    if (!err) err = check_tags(overrides, n, values, &a, error);
    for (int i = 0; !err && i < BOUNDS; i++)
        if (config_pairs_get(overrides, n, group_config_def(bounds[i].id)->name))
            err = check_bound(c, &bounds[i], &values[bounds[i].id], error);
    if (!err) err = check_assignor(values[GCFG_STREAMS_ASSIGNOR_NAME].s, error);
    if (!err) err = check_sessions(values, error);
    if (!err) err = check_dead_letter_topic(values[GCFG_ERRORS_DEADLETTERQUEUE_TOPIC_NAME].s, error);
    arena_free(&a);
    return err;
}

void client_metrics_resolve(const struct config_pair *overrides, int32_t n, struct arena *a,
                            struct client_metrics_config *to) {
    struct config_value v[MCFG_COUNT];
    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    for (int id = 0; id < MCFG_COUNT; id++) {
        const struct config_def *def = client_metrics_def((enum mcfg_id)id);
        if (config_value_parse(def, config_pairs_get(overrides, n, def->name), a, &v[id], &error))
            config_value_parse(def, NULL, a, &v[id], &error);
    }
    strbuf_free(&error);
    *to = (struct client_metrics_config){.interval_ms = (int32_t)v[MCFG_INTERVAL_MS].i,
                                         .metrics = v[MCFG_METRICS].list,
                                         .match = v[MCFG_MATCH].list};
}

int client_metrics_validate(const struct config_pair *overrides, int32_t n, struct strbuf *error) {
    struct config_value v[MCFG_COUNT];
    struct arena a;
    int err = 0;
    for (int32_t i = 0; i < n; i++) {
        if (client_metrics_find(overrides[i].name) >= 0) continue;
        strbuf_addf(error, "Unknown client metrics configuration: %s", overrides[i].name);
        return OE_MALFORMED;
    }
    arena_init(&a, SIZE_MAX);
    for (int id = 0; !err && id < MCFG_COUNT; id++) {
        const struct config_def *def = client_metrics_def((enum mcfg_id)id);
        err = config_value_parse(def, config_pairs_get(overrides, n, def->name), &a, &v[id], error);
    }
    if (!err && (v[MCFG_INTERVAL_MS].i < 100 || v[MCFG_INTERVAL_MS].i > 3600000)) {
        strbuf_addf(error,
                    "Invalid value %lld for interval.ms, interval must be between 100 and 3600000 (1 hour)",
                    (long long)v[MCFG_INTERVAL_MS].i);
        err = OE_MALFORMED;
    }
    struct client_match *match = NULL;
    const char *illegal = NULL;
    if (!err && client_match_compile(v[MCFG_MATCH].list, &match, &illegal)) {
        strbuf_addf(error, "Illegal client matching pattern: %s", illegal);
        err = OE_INVALID;
    }
    client_match_free(match);
    arena_free(&a);
    return err;
}
