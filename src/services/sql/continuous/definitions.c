#include "services/sql/continuous/definitions.h"

#include <stdio.h>

#include "api/create_topics.h"
#include "api/describe_cluster.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/producer/append.h"
#include "kafka/wire/kerr.h"
#include "services/sql/compiler/node.h"
#include "services/sql/tables/commit.h"
#include "services/sql/tables/reader.h"

#define QUERY_KEY "query/"
#define FAILURE_KEY "failure/"
#define TOKEN_KEY "token/"

enum {
    KEY_SIZE = 32,
    MEMORY_MAX = 16 << 20, /* of one definition */
    REPLICAS = 3,
    SUCCESSORS_MAX = 4 * SQL_QUERIES_MAX, /* one that is written during a DROP stays */
    STALE_MS = 60 * 60 * 1000, /* a reader that has paused for longer may have missed a tombstone */
};

static const struct jvalue_rules rules = {.no_nul = true};

/* ---- bodies ---- */

static const struct {
    const char *name;
    size_t at;
} texts[] = {
    {"id", offsetof(struct sql_body, id)},         {"name", offsetof(struct sql_body, name)},
    {"owner", offsetof(struct sql_body, owner)},   {"text", offsetof(struct sql_body, text)},
    {"zone", offsetof(struct sql_body, zone)},     {"source", offsetof(struct sql_body, source)},
    {"target", offsetof(struct sql_body, target)}, {"windows", offsetof(struct sql_body, windows)},
    {"token", offsetof(struct sql_body, token)},
};

void sql_body_write(const struct sql_body *body, struct strbuf *out) {
    struct json json = {*out};
    char source_id[UUID_TEXT];
    json_open(&json, '{');
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        json_text(&json, texts[i].name, *(const char *const *)((const char *)body + texts[i].at));
    json_value(&json, "search_path", body->search_path);
    json_int(&json, "grace_us", body->grace_us);
    json_int(&json, "recompute_us", body->recompute_us);
    json_text(&json, "source_id", uuid_format(&body->source_id, source_id));
    json_int(&json, "partitions", body->partitions_n);
    json_value(&json, "fields", body->fields);
    json_int(&json, "issued_ms", body->issued_ms);
    json_int(&json, "expires_ms", body->expires_ms);
    json_close(&json, '}');
    *out = json.out;
}

bool sql_body_read(struct kstr text, struct arena *arena, struct sql_body *out) {
    const struct jvalue *tree = text.len > 0 && text.len <= SQL_BODY_MAX
                                    ? jvalue_load(text.s, (size_t)text.len, rules, arena, NULL)
                                    : NULL;
    *out = (struct sql_body){.search_path = jvalue_get(tree, "search_path"),
                             .fields = jvalue_get(tree, "fields")};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        const char *value = node_text(tree, texts[i].name);
        if (!value) return false;
        *(const char **)((char *)out + texts[i].at) = value;
    }

    const char *source_id = node_text(tree, "source_id");
    return strlen(out->id) == SQL_ID_SIZE - 1 && strspn(out->id, "0123456789abcdef") == SQL_ID_SIZE - 1 &&
           strlen(out->name) <= SQL_NAME_BYTES && source_id && !uuid_parse(source_id, &out->source_id) &&
           jvalue_integer(jvalue_get(tree, "recompute_us"), 0, INT64_MAX / 1000, &out->recompute_us) &&
           jvalue_integer(jvalue_get(tree, "issued_ms"), 0, INT64_MAX, &out->issued_ms) &&
           jvalue_integer(jvalue_get(tree, "grace_us"), 0, INT64_MAX / 1000, &out->grace_us) &&
           jvalue_integer(jvalue_get(tree, "partitions"), 0, INT32_MAX, &out->partitions_n) &&
           jvalue_integer(jvalue_get(tree, "expires_ms"), 0, INT64_MAX, &out->expires_ms);
}

void sql_body_group(const struct sql_body *body, char group[SQL_GROUP_SIZE]) {
    snprintf(group, SQL_GROUP_SIZE, SQL_TRANSACTIONAL_PREFIX "%s-%s", body->name, body->id);
}

/* ---- reading ---- */

static void free_definition(struct sql_definition *definition) {
    arena_free(&definition->arena);
    free(definition);
}

void sql_definitions_free(struct sql_definitions *definitions) {
    vec_each (definition, &definitions->all) free_definition(*definition);
    vec_free(&definitions->all);
    vec_free(&definitions->successors);
    definitions->next = 0;
}

/* -1: there is none. */
static int find_index(const struct sql_definitions *definitions, struct kstr id) {
    for (int i = 0; i < definitions->all.n; i++)
        if (kstr_is(id, definitions->all.at[i]->body.id)) return i;
    return -1;
}

const struct sql_definition *sql_definitions_by_id(const struct sql_definitions *definitions,
                                                   const char *id) {
    int index = find_index(definitions, kstr_of(id));
    return index < 0 ? NULL : definitions->all.at[index];
}

const struct sql_definition *sql_definitions_by_name(const struct sql_definitions *definitions,
                                                     const char *name) {
    for (int i = 0; i < definitions->all.n; i++)
        if (!strcmp(definitions->all.at[i]->body.name, name)) return definitions->all.at[i];
    return NULL;
}

struct sql_grant sql_definition_first_grant(const struct sql_definition *definition) {
    struct sql_grant grant = {.issued_ms = definition->body.issued_ms,
                              .expires_ms = definition->body.expires_ms};
    snprintf(grant.token, sizeof grant.token, "%s", definition->body.token);
    snprintf(grant.signature, sizeof grant.signature, "%s", definition->signature);
    return grant;
}

struct sql_grant sql_definitions_grant(const struct sql_definitions *definitions,
                                       const struct sql_definition *definition) {
    const struct sql_body *body = &definition->body;
    for (int i = 0; i < definitions->successors.n; i++) {
        const struct sql_successor *successor = &definitions->successors.at[i];
        if (!strcmp(successor->id, body->id) && !strcmp(successor->follows, body->token))
            return successor->grant;
    }
    return sql_definition_first_grant(definition);
}

/* NULL: it is a tombstone, or malformed. */
static const struct jvalue *load_value(const struct record *record, struct arena *arena) {
    if (!record->value || record->value_len > 4 * SQL_BODY_MAX) return NULL;
    return jvalue_load((const char *)record->value, (size_t)record->value_len, rules, arena, NULL);
}

static void apply_definition(struct sql_definitions *definitions, struct kstr id,
                             const struct record *record) {
    struct sql_definition *definition = xcalloc(1, sizeof *definition);
    arena_init(&definition->arena, MEMORY_MAX);
    const struct jvalue *value = load_value(record, &definition->arena);
    definition->body_text = node_text(value, "body");
    definition->signature = node_text(value, "signature");
    definition->is_paused = node_flag(value, "paused");
    bool is_valid = definition->signature &&
                    jvalue_integer(jvalue_get(value, "revision"), 0, INT64_MAX, &definition->revision) &&
                    sql_body_read(kstr_of(definition->body_text), &definition->arena, &definition->body) &&
                    kstr_is(id, definition->body.id);

    int index = find_index(definitions, id);
    if (index >= 0) free_definition(definitions->all.at[index]);
    if (index >= 0 && is_valid) {
        definitions->all.at[index] = definition;
    } else if (is_valid && definitions->all.n < SQL_QUERIES_MAX) {
        vec_push(&definitions->all, definition);
    } else {
        if (index >= 0) vec_remove(&definitions->all, index);
        free_definition(definition);
    }
}

static void apply_failure(struct sql_definitions *definitions, struct kstr id, const struct record *record) {
    int index = find_index(definitions, id);
    if (index < 0) return;
    struct sql_definition *definition = definitions->all.at[index];

    struct arena arena;
    arena_init(&arena, MEMORY_MAX);
    const struct jvalue *value = load_value(record, &arena);
    const char *state = node_text(value, "state"), *message = node_text(value, "message");
    const char *detail = node_text(value, "detail"), *node = node_text(value, "node");
    int64_t revision;

    struct sql_failure *failure = &definition->failure;
    *failure = (struct sql_failure){0};
    if (state && strlen(state) == sizeof failure->error.state - 1 && message && detail && node &&
        jvalue_integer(jvalue_get(value, "revision"), definition->revision, definition->revision,
                       &revision)) {
        *failure =
            (struct sql_failure){record->timestamp > 0 ? record->timestamp : 1, node_flag(value, "final")};
        sql_fail(&failure->error, state, "%s", message);
        sql_add_detail(&failure->error, "%s", detail);
        snprintf(failure->node, sizeof failure->node, "%s", node);
    }
    arena_free(&arena);
}

static bool copy_token_text(const struct jvalue *value, const char *name, char out[SQL_TOKEN_TEXT]) {
    const char *text = node_text(value, name);
    return text && snprintf(out, SQL_TOKEN_TEXT, "%s", text) < SQL_TOKEN_TEXT;
}

static void apply_successor(struct sql_definitions *definitions, struct kstr id,
                            const struct record *record) {
    for (int i = definitions->successors.n; i--;)
        if (kstr_is(id, definitions->successors.at[i].id)) vec_swap_remove(&definitions->successors, i);
    if (id.len != SQL_ID_SIZE - 1 || definitions->successors.n == SUCCESSORS_MAX) return;

    struct arena arena;
    arena_init(&arena, MEMORY_MAX);
    const struct jvalue *value = load_value(record, &arena);
    struct sql_successor successor = {0};
    struct sql_grant *grant = &successor.grant;
    memcpy(successor.id, id.s, SQL_ID_SIZE - 1);

    if (copy_token_text(value, "follows", successor.follows) &&
        copy_token_text(value, "token", grant->token) &&
        copy_token_text(value, "signature", grant->signature) &&
        jvalue_integer(jvalue_get(value, "issued_ms"), 0, INT64_MAX, &grant->issued_ms) &&
        jvalue_integer(jvalue_get(value, "expires_ms"), 0, INT64_MAX, &grant->expires_ms))
        vec_push(&definitions->successors, successor);
    arena_free(&arena);
}

/* *id: what follows the prefix. */
static bool has_prefix(const struct record *record, const char *prefix, struct kstr *id) {
    int32_t len = (int32_t)strlen(prefix);
    if (record->key_len < len || memcmp(record->key, prefix, (size_t)len) != 0) return false;
    *id = (struct kstr){(const char *)record->key + len, record->key_len - len};
    return true;
}

static int read_topic(struct sql_definitions *definitions, const struct sql_topic *topic,
                      struct sql_error *error) {
    if (!topic->may_read) return sql_fail(error, "42501", "permission denied for table " SQL_QUERIES_TOPIC);
    const struct sql_partition *extent = topic->partitions;
    if (!uuid_equal(&definitions->topic_id, &topic->id) || definitions->next < extent->start ||
        clock_mono_ms() - definitions->read_ms > STALE_MS) {
        sql_definitions_free(definitions);
        definitions->topic_id = topic->id;
        definitions->next = extent->start;
    }
    definitions->read_ms = clock_mono_ms();

    struct sql_reader reader = {definitions->cluster,
                                topic,
                                0,
                                definitions->cluster->is_cancelled,
                                SQL_KEEP_KEY | SQL_KEEP_VALUE,
                                .next = definitions->next,
                                .to = extent->end};
    int err = 0;
    while (reader.next < reader.to && !(err = sql_reader_fetch(&reader, error))) {
        for (int i = 0; i < reader.records_n; i++) {
            struct kstr id;
            if (has_prefix(&reader.records[i], QUERY_KEY, &id))
                apply_definition(definitions, id, &reader.records[i]);
            if (has_prefix(&reader.records[i], FAILURE_KEY, &id))
                apply_failure(definitions, id, &reader.records[i]);
            if (has_prefix(&reader.records[i], TOKEN_KEY, &id))
                apply_successor(definitions, id, &reader.records[i]);
        }
        definitions->next = reader.next;
    }
    sql_reader_free(&reader);
    return err;
}

int sql_definitions_read(struct sql_definitions *definitions, struct sql_error *error) {
    struct arena arena;
    struct sql_topic *topic;
    arena_init(&arena, MEMORY_MAX);
    int err = sql_topic_find(definitions->cluster, SQL_QUERIES_TOPIC, &arena, &topic, error);

    if (!err) definitions->has_topic = topic && topic->partitions_n;
    if (!err && !definitions->has_topic) sql_definitions_free(definitions);
    if (!err && topic && topic->partitions_n) err = read_topic(definitions, topic, error);
    arena_free(&arena);
    return err;
}

/* ---- writing ---- */

/* Small segments keep the part short that is not compacted yet, and that every reader has to read. */
static int create_topic(struct pooled_client *pooled, struct sql_error *error) {
    struct describe_cluster_request all;
    struct describe_cluster_response cluster;
    describe_cluster_request_init(&all);
    all.include_fenced_brokers = true;
    if (admin_ask(&pooled->admin, API_DESCRIBE_CLUSTER, &all, &cluster))
        return sql_fail_client(pooled, error);

    struct create_topics_request_creatable_topic_config configs[] = {
        {KSTR("cleanup.policy"), KSTR("compact")},
        {KSTR("min.compaction.lag.ms"), KSTR("0")},
        {KSTR("segment.bytes"), KSTR("1048576")}};
    struct create_topics_request_creatable_topic topic = {
        .name = KSTR(SQL_QUERIES_TOPIC),
        .num_partitions = 1,
        .replication_factor = (int16_t)(cluster.brokers_n < REPLICAS ? cluster.brokers_n : REPLICAS),
        .configs = configs,
        .configs_n = sizeof configs / sizeof *configs};
    struct create_topics_request request = {
        .topics = &topic, .topics_n = 1, .timeout_ms = pooled->admin.timeout_ms};
    struct create_topics_response response;
    if (admin_ask(&pooled->admin, API_CREATE_TOPICS, &request, &response))
        return sql_fail_client(pooled, error);

    int16_t code = response.topics_n == 1 ? response.topics->error_code : KERR_UNKNOWN_SERVER_ERROR;
    return !code || code == KERR_TOPIC_ALREADY_EXISTS
               ? 0
               : sql_fail_topic(error, code, SQL_QUERIES_TOPIC, pooled->admin.client);
}

/* A broker may not have heard yet of a topic that has just been created. */
static int append_record(struct pooled_client *pooled, const char *key, const char *value,
                         struct sql_error *error) {
    enum { PAUSE_MS = 50 };
    struct producer_records records = {0};
    producer_records_add_text(&records, key, value);
    records.at->partition = 0;
    struct producer_write write = {.topic = KSTR(SQL_QUERIES_TOPIC),
                                   .records = records.at,
                                   .records_n = 1,
                                   .arena = &pooled->admin.arena,
                                   .request_timeout_ms = pooled->admin.timeout_ms,
                                   .retry_ms = pooled->admin.timeout_ms};

    int64_t until_ms = clock_mono_ms() + pooled->admin.timeout_ms;
    int16_t code;
    while ((code = producer_write(producer_of_client(pooled->admin.client), &write)) ==
               KERR_UNKNOWN_TOPIC_OR_PARTITION &&
           clock_mono_ms() < until_ms)
        clock_sleep_ms(PAUSE_MS);
    vec_free(&records);
    return code ? sql_fail_topic(error, code, SQL_QUERIES_TOPIC, pooled->admin.client) : 0;
}

/* value NULL: a tombstone. Otherwise it is ended and freed. */
static int write_record(struct sql_definitions *definitions, const char *prefix, const char *id,
                        struct json *value, struct sql_error *error) {
    char key[KEY_SIZE];
    snprintf(key, sizeof key, "%s%s", prefix, id);
    if (value) json_close(value, '}');

    struct pooled_client *pooled = pooled_client_take(&definitions->cluster->pool);
    int err = value && !strbuf_ok(&value->out) ? sql_fail_memory(error) : 0;
    if (!err && !definitions->has_topic) err = create_topic(pooled, error);
    if (!err) err = append_record(pooled, key, value ? strbuf_str(&value->out) : NULL, error);
    pooled_client_return(pooled);
    if (value) strbuf_free(&value->out);
    return err;
}

int sql_definitions_put(struct sql_definitions *definitions, const struct sql_definition *definition,
                        struct sql_error *error) {
    struct json value;
    json_init(&value);
    json_open(&value, '{');
    json_text(&value, "body", definition->body_text);
    json_text(&value, "signature", definition->signature);
    json_bool(&value, "paused", definition->is_paused);
    json_int(&value, "revision", (int64_t)(clock_entropy() >> 12)); /* exact for any reader of JSON */
    return write_record(definitions, QUERY_KEY, definition->body.id, &value, error);
}

int sql_definitions_remove(struct sql_definitions *definitions, const char *id, struct sql_error *error) {
    if (write_record(definitions, QUERY_KEY, id, NULL, error)) return OE_INVALID;

    struct sql_error ignored; /* without their query, these count for nothing */
    write_record(definitions, FAILURE_KEY, id, NULL, &ignored);
    write_record(definitions, TOKEN_KEY, id, NULL, &ignored);
    return 0;
}

int sql_definitions_put_grant(struct sql_definitions *definitions, const struct sql_definition *definition,
                              const struct sql_grant *grant, struct sql_error *error) {
    struct json value;
    json_init(&value);
    json_open(&value, '{');
    json_text(&value, "follows", definition->body.token);
    json_text(&value, "token", grant->token);
    json_text(&value, "signature", grant->signature);
    json_int(&value, "issued_ms", grant->issued_ms);
    json_int(&value, "expires_ms", grant->expires_ms);
    return write_record(definitions, TOKEN_KEY, definition->body.id, &value, error);
}

int sql_definitions_report(struct sql_definitions *definitions, const struct sql_definition *definition,
                           const struct sql_failure *failure, struct sql_error *error) {
    if (!failure) return write_record(definitions, FAILURE_KEY, definition->body.id, NULL, error);

    struct json value;
    json_init(&value);
    json_open(&value, '{');
    json_int(&value, "revision", definition->revision);
    json_bool(&value, "final", failure->is_final);
    json_text(&value, "state", failure->error.state);
    json_text(&value, "message", failure->error.message);
    json_text(&value, "detail", failure->error.detail);
    json_text(&value, "node", failure->node);
    return write_record(definitions, FAILURE_KEY, definition->body.id, &value, error);
}
