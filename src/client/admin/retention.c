/* For each topic that the change reaches, this compares the policy in effect with the one after the change.
 * Where a limit becomes stricter, it counts what lies beyond it. The figures are upper bounds: a broker
 * deletes whole segments only, and a change of one broker is counted as if it were one of all. */
#include "client/admin/retention.h"

#include <stdlib.h>

#include "base/io/clock.h"
#include "client/admin/brokers.h"
#include "client/admin/offsets.h"
#include "client/text/words.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

typedef struct describe_configs_response_describe_configs_resource_result config_entry;
typedef struct metadata_response_metadata_response_topic topic_metadata;

enum { UNLIMITED = -1, TIMEOUT_MS = 3000, SENTENCE_MAX = 2000, TOPICS_NAMED = 5 };
enum source { SOURCE_OF_TOPIC = 1, SOURCE_OF_BROKER, SOURCE_OF_CLUSTER }; /* in order of precedence */
enum key { KEY_MS, KEY_BYTES, KEY_POLICY, KEYS };

static const char *const topic_keys[KEYS] = {"retention.ms", "retention.bytes", "cleanup.policy"};
static const char *const broker_keys[KEYS] = {"log.retention.ms", "log.retention.bytes",
                                              "log.cleanup.policy"};

enum { DELETES = 1, COMPACTS = 2 };

/* A topic's value for each key; that of KEY_POLICY has the flags above. */
struct policy {
    int64_t of[KEYS];
};
static const struct policy kafkas_default = {{INT64_C(7) * 86400000, UNLIMITED, DELETES}};

struct preview {
    struct admin *a;
    enum source source; /* the level at which the changes are applied */
    const config_change *changes[KEYS];
    int64_t static_ms; /* the cached result of ask_static_retention_ms; 0: not asked yet */
    bool is_unknown;   /* some topic could not be judged */

    int32_t topics; /* that lose something */
    struct strbuf names;
    int64_t records, records_in_all, bytes;
    int64_t ms, bytes_limit; /* the new limits by which they lose it */
    bool compacts;           /* some begin to be compacted */
};

static int key_of(enum config_type type, struct kstr name) {
    for (int key = 0; key < KEYS && (type == CONFIG_TOPIC || type == CONFIG_BROKER); key++)
        if (kstr_is(name, type == CONFIG_TOPIC ? topic_keys[key] : broker_keys[key])) return key;
    return -1;
}

bool retention_depends_on(enum config_type type, struct kstr key) { return key_of(type, key) >= 0; }

/* ---- before and after ---- */

/* What is not a number counts as no limit: the broker refuses it. */
static int64_t parse_value(struct admin *a, enum key key, struct kstr value) {
    const char *text = admin_cstr(a, value);
    if (key == KEY_POLICY)
        return (strstr(text, "delete") ? DELETES : 0) | (strstr(text, "compact") ? COMPACTS : 0);

    char *end;
    int64_t number = strtoll(text, &end, 10);
    if (end == text) return UNLIMITED;
    while (*end && (unsigned char)*end <= ' ') end++; /* brokers trim these */
    return *end || number < 0 ? UNLIMITED : number;
}

/* The brokers' log.retention.minutes or log.retention.hours, which the synonyms of retention.ms leave out. */
static int64_t ask_static_retention_ms(struct admin *a) {
    const int32_t *brokers;
    int n;
    struct describe_configs_response answer;
    if (client_nodes(a->client, &brokers, &n) || !n) return kafkas_default.of[KEY_MS];
    struct kstr id = kstr_of(arena_printf(&a->arena, "%d", brokers[0]));
    if (config_try(a, CONFIG_BROKER, &id, 1, false, &answer) || answer.results_n != 1)
        return kafkas_default.of[KEY_MS];

    int64_t ms = kafkas_default.of[KEY_MS];
    for (const config_entry *e = answer.results->configs;
         e < answer.results->configs + answer.results->configs_n; e++) {
        bool is_minutes = kstr_is(e->name, "log.retention.minutes");
        if (e->value.len <= 0 || !(is_minutes || kstr_is(e->name, "log.retention.hours"))) continue;

        int64_t number = parse_value(a, KEY_MS, e->value);
        ms = number == UNLIMITED ? UNLIMITED : number * (is_minutes ? 60000 : 3600000);
        if (is_minutes) break; /* it has precedence */
    }
    return ms;
}

/* The value that applies once that of the changed source is removed. */
static int64_t inherited_value(struct preview *p, enum key key, const config_entry *entry) {
    for (int32_t i = 0; i < entry->synonyms_n; i++)
        if (entry->synonyms[i].source > (int8_t)p->source &&
            kstr_is(entry->synonyms[i].name, broker_keys[key]))
            return parse_value(p->a, key, entry->synonyms[i].value);
    if (key != KEY_MS) return kafkas_default.of[key];

    if (!p->static_ms) p->static_ms = ask_static_retention_ms(p->a);
    return p->static_ms;
}

static int64_t value_after(struct preview *p, enum key key, const config_entry *entry, int64_t before) {
    const config_change *change = p->changes[key];
    bool is_overridden = entry->config_source == SOURCE_OF_TOPIC && p->source != SOURCE_OF_TOPIC;
    if (!change || is_overridden) return before;

    int64_t given = parse_value(p->a, key, change->value);
    switch (change->config_operation) {
    case CONFIG_DELETE:
        return entry->config_source == (int8_t)p->source ? inherited_value(p, key, entry) : before;
    case CONFIG_APPEND: return key == KEY_POLICY ? before | given : before;
    case CONFIG_SUBTRACT: return key == KEY_POLICY ? before & ~given : before;
    default: return given;
    }
}

/* The new limit for this key if it is stricter than the one in effect; otherwise UNLIMITED. */
static int64_t stricter_limit(const struct policy *before, const struct policy *after, enum key key) {
    if (!(after->of[KEY_POLICY] & DELETES)) return UNLIMITED;
    bool had_limit = (before->of[KEY_POLICY] & DELETES) && before->of[key] != UNLIMITED;
    return had_limit && after->of[key] >= before->of[key] ? UNLIMITED : after->of[key];
}

/* ---- what lies beyond a limit ---- */

/* Counts the records that are older than ms, and *all of the topic. */
static int64_t count_older(struct preview *p, topic_metadata *topic, int64_t ms, int64_t *all) {
    enum { FIRST, KEPT, END, POSITIONS };
    int64_t now = clock_wall_ms(), older = 0;
    const int64_t timestamps[POSITIONS] = {OFFSET_EARLIEST, ms < now ? now - ms : 0, OFFSET_LATEST};
    const struct metadata_response one = {.topics = topic, .topics_n = 1};
    struct offset_at *at[POSITIONS];
    int n = 0;

    for (int i = 0; i < POSITIONS; i++)
        if (!(at[i] = offsets_of_topics(p->a, &one, timestamps[i], &n)) || offsets_try(p->a, at[i], n)) {
            p->is_unknown = true;
            return 0;
        }

    for (int i = 0; i < n; i++) {
        if (at[FIRST][i].error || at[KEPT][i].error || at[END][i].error) {
            p->is_unknown = true;
            continue;
        }
        int64_t kept_from = at[KEPT][i].offset < 0 ? at[END][i].offset : at[KEPT][i].offset;
        older += kept_from - at[FIRST][i].offset;
        *all += at[END][i].offset - at[FIRST][i].offset;
    }
    return older;
}

/* The bytes by which the partitions that this broker leads exceed the limit. */
static int64_t count_excess(struct preview *p, const topic_metadata *topic, int32_t broker, int64_t limit) {
    broker_logs_wanted led = {
        topic->name, arena_calloc(&p->a->arena, (size_t)topic->partitions_n + 1, sizeof(int32_t)), 0};
    for (int32_t i = 0; led.partitions && i < topic->partitions_n; i++)
        if (topic->partitions[i].leader_id == broker)
            led.partitions[led.partitions_n++] = topic->partitions[i].partition_index;
    if (!led.partitions_n) return 0;

    struct describe_log_dirs_response answer;
    if (broker_try_logs(p->a, broker, &led, 1, TIMEOUT_MS, &answer) || answer.error_code) {
        p->is_unknown = true;
        return 0;
    }

    int64_t excess = 0;
    for (int32_t d = 0; d < answer.results_n; d++)
        for (int32_t t = 0; t < answer.results[d].topics_n; t++)
            for (int32_t i = 0; i < answer.results[d].topics[t].partitions_n; i++) {
                int64_t size = answer.results[d].topics[t].partitions[i].partition_size;
                if (size > limit) excess += size - limit;
            }
    return excess;
}

/* ---- topics ---- */

/* false: the topic's configuration cannot be read. */
static bool ask_policies(struct preview *p, struct kstr topic, struct policy *before, struct policy *after) {
    struct kstr keys[KEYS];
    for (int key = 0; key < KEYS; key++) keys[key] = kstr_of(topic_keys[key]);
    struct describe_configs_request_describe_configs_resource resource = {.resource_type = CONFIG_TOPIC,
                                                                          .resource_name = topic,
                                                                          .configuration_keys = keys,
                                                                          .configuration_keys_n = KEYS};
    struct describe_configs_request request = {
        .resources = &resource, .resources_n = 1, .include_synonyms = true};
    struct describe_configs_response answer;
    if (admin_ask(p->a, API_DESCRIBE_CONFIGS, &request, &answer) || answer.results_n != 1 ||
        answer.results->error_code)
        return false;

    *before = *after = kafkas_default;
    for (int32_t i = 0; i < answer.results->configs_n; i++) {
        const config_entry *entry = &answer.results->configs[i];
        int key = key_of(CONFIG_TOPIC, entry->name);
        if (key < 0) continue;
        before->of[key] = parse_value(p->a, key, entry->value);
        after->of[key] = value_after(p, key, entry, before->of[key]);
    }
    return true;
}

/* Internal topics are meant to be compacted. */
static bool begins_compaction(struct preview *p, topic_metadata *topic, const struct policy *before,
                              const struct policy *after) {
    bool is_new = after->of[KEY_POLICY] & ~before->of[KEY_POLICY] & COMPACTS;
    if (!is_new || internal_topic_holds(topic->name.s, topic->name.len)) return false;

    int64_t all = 0;
    count_older(p, topic, 0, &all);
    return all > 0;
}

static void preview_topic(struct preview *p, const struct metadata_response *meta, topic_metadata *topic) {
    struct policy before, after;
    if (topic->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION) return;
    if (topic->error_code || !ask_policies(p, topic->name, &before, &after)) {
        p->is_unknown = true;
        return;
    }

    int64_t ms = stricter_limit(&before, &after, KEY_MS), limit = stricter_limit(&before, &after, KEY_BYTES);
    int64_t all = 0, records = ms == UNLIMITED ? 0 : count_older(p, topic, ms, &all), bytes = 0;
    for (int32_t i = 0; limit != UNLIMITED && i < meta->brokers_n; i++)
        bytes += count_excess(p, topic, meta->brokers[i].node_id, limit);
    bool compacts = begins_compaction(p, topic, &before, &after);
    if (!records && !bytes && !compacts) return;

    p->compacts |= compacts;
    if (records) p->ms = ms;
    if (bytes) p->bytes_limit = limit;
    p->records += records;
    p->records_in_all += all;
    p->bytes += bytes;
    if (++p->topics <= TOPICS_NAMED)
        strbuf_addf(&p->names, "%s%.*s", p->names.len ? ", " : "", topic->name.len, topic->name.s);
}

static const char *describe_loss(struct preview *p) {
    char duration[DURATION_TEXT], bytes[24], limit[24], count[COUNT_TEXT];
    if (!p->topics)
        return p->is_unknown
                   ? "this may delete records; some partitions are unreachable, so the number is unknown"
                   : NULL;

    struct strbuf text;
    strbuf_init(&text, SENTENCE_MAX);
    strbuf_addf(&text, "from %s", strbuf_str(&p->names));
    if (p->topics > TOPICS_NAMED) strbuf_addf(&text, " and %d more", p->topics - TOPICS_NAMED);
    strbuf_adds(&text, p->records || p->bytes ? " this deletes up to " : " this deletes ");
    if (p->records)
        strbuf_addf(&text, "%lld of %s (those older than %s)", (long long)p->records,
                    format_count(count, p->records_in_all, "record"), format_duration(duration, p->ms));
    if (p->bytes)
        strbuf_addf(&text, "%s%s (the oldest records beyond %s in each partition)",
                    p->records ? ", and " : "", format_bytes(bytes, (double)p->bytes),
                    format_bytes(limit, (double)p->bytes_limit));
    if (p->compacts)
        strbuf_addf(&text, "%sall but the newest record of each key, and the records without a key",
                    p->records || p->bytes ? ", and " : "");
    if (p->is_unknown) strbuf_adds(&text, "; more in partitions that are unreachable");

    const char *sentence = admin_cstr(p->a, kstr_of(strbuf_str(&text)));
    strbuf_free(&text);
    return sentence;
}

const char *retention_preview(struct admin *a, enum config_type type, const char *name,
                              const config_change *changes, int n) {
    struct preview p = {.a = a, .source = SOURCE_OF_TOPIC};
    if (type == CONFIG_BROKER) p.source = *name ? SOURCE_OF_BROKER : SOURCE_OF_CLUSTER;

    bool matters = false;
    for (int i = 0; i < n; i++) {
        int key = key_of(type, changes[i].name);
        if (key >= 0) p.changes[key] = &changes[i];
        matters |= key >= 0;
    }
    if (!matters) return NULL;

    /* A question that fails makes the preview incomplete, but must not stand in the way of the change. */
    void (*report_failure)(struct admin *, const char *) = a->fail;
    a->fail = admin_ignore_failure;
    strbuf_init(&p.names, SENTENCE_MAX);

    struct metadata_response meta;
    char *topic = (char *)admin_cstr(a, kstr_of(name));
    p.is_unknown = admin_metadata(a, type == CONFIG_TOPIC ? &topic : NULL, type == CONFIG_TOPIC, &meta);
    for (int32_t i = 0, topics = p.is_unknown ? 0 : meta.topics_n; i < topics; i++)
        preview_topic(&p, &meta, &meta.topics[i]);

    const char *sentence = describe_loss(&p);
    strbuf_free(&p.names);
    a->fail = report_failure;
    return sentence;
}
