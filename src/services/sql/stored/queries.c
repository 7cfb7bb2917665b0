#include "services/sql/stored/queries.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/json/member.h"
#include "base/mem.h"
#include "base/sort.h"

#define QUERY_KEY "query/"
#define FAILURE_KEY "failure/"
#define TOKEN_KEY "token/"

enum {
    MEMORY_MAX = 16 << 20, /* the limit for one definition */
    FAILURE_LASTS_MS = 2 * 60 * 1000,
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

void sql_body_group(const struct sql_body *body, char group[SQL_GROUP_SIZE]) {
    snprintf(group, SQL_GROUP_SIZE, SQL_TRANSACTIONAL_PREFIX "%s-%s", body->name, body->id);
}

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
    json_bool(&json, "has_password", body->has_password);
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
                             .fields = jvalue_get(tree, "fields"),
                             .has_password = jvalue_is(jvalue_get(tree, "has_password"), J_TRUE)};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        const char *value = jvalue_text_at(tree, texts[i].name);
        if (!value) return false;
        *(const char **)((char *)out + texts[i].at) = value;
    }

    const char *source_id = jvalue_text_at(tree, "source_id");
    return strlen(out->id) == SQL_ID_SIZE - 1 && strspn(out->id, "0123456789abcdef") == SQL_ID_SIZE - 1 &&
           strlen(out->name) <= SQL_QUERY_NAME_BYTES && source_id &&
           !uuid_parse(source_id, &out->source_id) &&
           jvalue_integer(jvalue_get(tree, "recompute_us"), 0, INT64_MAX / 1000, &out->recompute_us) &&
           jvalue_integer(jvalue_get(tree, "issued_ms"), 0, INT64_MAX, &out->issued_ms) &&
           jvalue_integer(jvalue_get(tree, "grace_us"), 0, INT64_MAX / 1000, &out->grace_us) &&
           jvalue_integer(jvalue_get(tree, "partitions"), 0, INT32_MAX, &out->partitions_n) &&
           jvalue_integer(jvalue_get(tree, "expires_ms"), 0, INT64_MAX, &out->expires_ms);
}

/* ---- reading ---- */

bool sql_failure_is_current(const struct sql_failure *failure) {
    return failure->is_final || failure->time_ms >= clock_wall_ms() - FAILURE_LASTS_MS;
}

/* NULL: there is no entry, or it is malformed. */
static const struct jvalue *load_value(const struct state_entry *entry, struct arena *arena) {
    if (!entry || entry->value.len > 4 * SQL_BODY_MAX) return NULL;
    return jvalue_load(entry->value.s, (size_t)entry->value.len, rules, arena, NULL);
}

static void read_failure(struct sql_definition *definition, const struct state_table *table) {
    const struct state_entry *entry = state_table_get(table, FAILURE_KEY, definition->body.id);
    const struct jvalue *value = load_value(entry, &definition->arena);
    const char *state = jvalue_text_at(value, "state"), *message = jvalue_text_at(value, "message");
    const char *detail = jvalue_text_at(value, "detail"), *node = jvalue_text_at(value, "node");
    struct sql_failure *failure = &definition->failure;
    if (!entry || !state || strlen(state) != sizeof failure->error.state - 1 || !message || !detail || !node)
        return;

    int64_t revision = definition->revision;
    if (!jvalue_integer(jvalue_get(value, "revision"), revision, revision, &revision)) return;

    failure->time_ms = entry->timestamp > 0 ? entry->timestamp : 1;
    failure->is_final = jvalue_is(jvalue_get(value, "final"), J_TRUE);
    sql_fail(&failure->error, state, "%s", message);
    sql_add_detail(&failure->error, "%s", detail);
    snprintf(failure->node, sizeof failure->node, "%s", node);
}

static bool copy_token_text(const struct jvalue *value, const char *name, char out[SQL_TOKEN_TEXT]) {
    const char *text = jvalue_text_at(value, name);
    return text && snprintf(out, SQL_TOKEN_TEXT, "%s", text) < SQL_TOKEN_TEXT;
}

static void read_grants(struct sql_definition *definition, const struct state_table *table) {
    const struct sql_body *body = &definition->body;
    struct sql_grant *first = &definition->first_grant;
    *first = (struct sql_grant){.issued_ms = body->issued_ms, .expires_ms = body->expires_ms};
    snprintf(first->token, sizeof first->token, "%s", body->token);
    snprintf(first->signature, sizeof first->signature, "%s", definition->signature);

    /* A successor counts only for the token that it follows. CREATE OR REPLACE brings another one. */
    const struct jvalue *value = load_value(state_table_get(table, TOKEN_KEY, body->id), &definition->arena);
    const char *follows = jvalue_text_at(value, "follows");
    struct sql_grant successor = {0};
    bool has_successor = follows && !strcmp(follows, body->token) &&
                         copy_token_text(value, "token", successor.token) &&
                         copy_token_text(value, "signature", successor.signature) &&
                         jvalue_integer(jvalue_get(value, "issued_ms"), 0, INT64_MAX, &successor.issued_ms) &&
                         jvalue_integer(jvalue_get(value, "expires_ms"), 0, INT64_MAX, &successor.expires_ms);
    definition->grant = has_successor ? successor : *first;
}

static void free_definition(struct sql_definition *definition) {
    arena_free(&definition->arena);
    free(definition);
}

/* NULL: it is malformed. */
static struct sql_definition *read_definition(const struct state_entry *entry,
                                              const struct state_table *table) {
    struct sql_definition *definition = xcalloc(1, sizeof *definition);
    arena_init(&definition->arena, MEMORY_MAX);
    const struct jvalue *value = load_value(entry, &definition->arena);
    definition->body_text = jvalue_text_at(value, "body");
    definition->signature = jvalue_text_at(value, "signature");
    definition->is_paused = jvalue_is(jvalue_get(value, "paused"), J_TRUE);
    definition->offset = entry->offset;
    definition->changed_ms = entry->timestamp;

    bool is_valid = definition->signature &&
                    jvalue_integer(jvalue_get(value, "revision"), 0, INT64_MAX, &definition->revision) &&
                    sql_body_read(kstr_of(definition->body_text), &definition->arena, &definition->body) &&
                    !strcmp(state_entry_name(entry, QUERY_KEY), definition->body.id);
    if (!is_valid) {
        free_definition(definition);
        return NULL;
    }

    read_failure(definition, table);
    read_grants(definition, table);
    return definition;
}

void sql_queries_load(struct sql_queries *queries, const struct state_table *table) {
    VEC(const struct state_entry *) entries = {0};
    hashmap_each (const struct state_entry, entry, &table->entries) {
        if (state_entry_name(entry, QUERY_KEY)) vec_push(&entries, entry);
    }
    sort_pointers_by(entries.at, entries.n, first_offset);

    sql_queries_free(queries);
    for (int i = 0; i < entries.n && queries->n < SQL_QUERIES_MAX; i++) {
        struct sql_definition *definition = read_definition(entries.at[i], table);
        if (definition) vec_push(queries, definition);
    }
    vec_free(&entries);
}

void sql_queries_free(struct sql_queries *queries) {
    vec_each (definition, queries) free_definition(*definition);
    vec_free(queries);
}

bool sql_definition_is_current(const struct sql_definition *definition, const struct state_table *table) {
    const struct state_entry *entry = state_table_get(table, QUERY_KEY, definition->body.id);
    return entry && entry->offset == definition->offset;
}

/* ---- writing ---- */

static void begin_value(struct json *value) {
    json_init(value);
    json_open(value, '{');
}

/* value NULL: a tombstone. Otherwise it is ended, and taken over. */
static void add_record(struct state_batch *batch, const char *prefix, const char *id, struct json *value) {
    if (value) json_close(value, '}');
    state_batch_add(batch, xasprintf("%s%s", prefix, id), value, NULL);
}

/* The same for a query's own record, with a note of one member for the audit log. */
static void add_query_record(struct state_batch *batch, const char *id, struct json *value,
                             const char *member, const char *text) {
    struct json note;
    begin_value(&note);
    json_text(&note, member, text);
    json_close(&note, '}');

    if (value) json_close(value, '}');
    state_batch_add(batch, xasprintf(QUERY_KEY "%s", id), value, &note);
}

void sql_queries_add_definition(struct state_batch *batch, const struct sql_definition *definition,
                                const char *verb) {
    struct json value;
    begin_value(&value);
    json_text(&value, "body", definition->body_text);
    json_text(&value, "signature", definition->signature);
    json_bool(&value, "paused", definition->is_paused);
    json_int(&value, "revision", (int64_t)(clock_entropy() >> 12)); /* exact for any reader of JSON */
    add_query_record(batch, definition->body.id, &value, STATE_NOTE_VERB, verb);
}

void sql_queries_add_removal(struct state_batch *batch, const struct sql_body *body) {
    add_query_record(batch, body->id, NULL, "name", body->name);
    add_record(batch, FAILURE_KEY, body->id, NULL);
    add_record(batch, TOKEN_KEY, body->id, NULL);
}

void sql_queries_add_grant(struct state_batch *batch, const struct sql_definition *definition,
                           const struct sql_grant *grant) {
    struct json value;
    begin_value(&value);
    json_text(&value, "follows", definition->body.token);
    json_text(&value, "token", grant->token);
    json_text(&value, "signature", grant->signature);
    json_int(&value, "issued_ms", grant->issued_ms);
    json_int(&value, "expires_ms", grant->expires_ms);
    add_record(batch, TOKEN_KEY, definition->body.id, &value);
}

void sql_queries_add_failure(struct state_batch *batch, const struct sql_definition *definition,
                             const struct sql_failure *failure) {
    if (!failure) {
        add_record(batch, FAILURE_KEY, definition->body.id, NULL);
        return;
    }

    struct json value;
    begin_value(&value);
    json_int(&value, "revision", definition->revision);
    json_bool(&value, "final", failure->is_final);
    json_text(&value, "state", failure->error.state);
    json_text(&value, "message", failure->error.message);
    json_text(&value, "detail", failure->error.detail);
    json_text(&value, "node", failure->node);
    add_record(batch, FAILURE_KEY, definition->body.id, &value);
}
