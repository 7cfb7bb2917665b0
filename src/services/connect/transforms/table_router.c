/* Debezium's ByLogicalTableRouter: sends the changes of several tables to one topic. Unlike RegexRouter, it
 * names the schemas after the new topic, and adds the old topic to the key, so that equal keys of two tables
 * stay different. */
#include "base/java/regex.h"
#include "services/connect/transforms/debezium.h"

struct table_router {
    struct transform base;
    const char *key_field;                   /* NULL: keys get no field */
    const char *key_regex, *key_replacement; /* for that field's text; "": it is the old topic */
};

/* What happens to the records of one topic with one pair of schemas. */
struct route {
    bool is_matched;
    const struct connect_schema *key_schema, *value_schema;
    char table[]; /* the text of the key's new field */
};

static const struct connect_key table_router_keys[] = {
    {"topic.regex", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "A pattern for the whole name of a topic."},
    {"topic.replacement", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL,
     "The new name, with the pattern's groups."},
    {"key.enforce.uniqueness", CONNECT_KEY_BOOLEAN, 0, "true",
     "Keys get a field that names their old topic."},
    {"key.field.name", CONNECT_KEY_STRING, 0, "__dbz__physicalTableIdentifier", "The name of that field."},
    {"key.field.regex", CONNECT_KEY_STRING, 0, "", "A pattern for the old topic, to shorten that field."},
    {"key.field.replacement", CONNECT_KEY_STRING, 0, "", "That field's text, with the pattern's groups."},
    CONNECT_LACKING("schema.name.adjustment.mode", "none", "Use the converter's scrub.invalid.names."),
    CONNECT_TUNING("logical.table.cache.size"),
    CONNECT_TUNING("logical.destination.cache.size"),
    {0},
};

static int table_router_configure(struct transform *transform, const struct connect_config *config) {
    struct table_router *router = (struct table_router *)transform;

    if (connect_config_bool(config, "key.enforce.uniqueness"))
        router->key_field = connect_config_text(config, "key.field.name");
    router->key_regex = connect_config_text(config, "key.field.regex");
    router->key_replacement = connect_config_text(config, "key.field.replacement");
    if (!*router->key_regex != !*router->key_replacement)
        return transform_refuse(transform, "key.field.replacement",
                                "Set both key.field.regex and key.field.replacement, or neither.");

    /* This pattern is only checked here. It is needed once for each table, and is compiled again then. */
    int err = transform_read_route(transform, config, "key.field.regex", "key.field.replacement");
    if (err) return err;
    regex_free(transform->regex);
    transform->regex = NULL;

    return transform_read_route(transform, config, "topic.regex", "topic.replacement");
}

/* ---- planning a route ---- */

/* A copy of the struct's fields with room for one more, in the record's arena, or NULL. */
static struct connect_field *copy_fields(struct transform *transform, const struct connect_schema *schema) {
    struct connect_field *fields =
        arena_calloc(transform->arena, (size_t)schema->fields_n + 1, sizeof *fields);
    for (int i = 0; fields && i < schema->fields_n; i++) fields[i] = schema->fields[i];
    return fields;
}

static int rename_schema(struct transform *transform, struct connect_schema draft, const char *topic,
                         const char *suffix, const struct connect_schema **out) {
    draft.name = arena_printf(transform->arena, "%s.%s", topic, suffix);
    draft.default_value = NULL;
    if (!draft.name) return connect_fail_size(transform->error);
    return connect_schema_finish(transform->pool, &draft, out, transform->error);
}

static int rename_key(struct table_router *router, const char *topic, const struct connect_schema **schema) {
    struct connect_schema draft = **schema;
    struct connect_field *fields = copy_fields(&router->base, &draft);
    if (!fields) return connect_fail_size(router->base.error);

    draft.fields = fields;
    if (router->key_field)
        fields[draft.fields_n++] =
            (struct connect_field){router->key_field, connect_schema_plain(CONNECT_STRING, false)};
    return rename_schema(&router->base, draft, topic, "Key", schema);
}

static int rename_envelope(struct transform *transform, const char *topic,
                           const struct connect_schema **schema) {
    struct connect_schema draft = **schema;
    struct connect_field *fields = copy_fields(transform, &draft);
    if (!fields) return connect_fail_size(transform->error);

    draft.fields = fields;
    for (struct connect_field *field = fields; field < fields + draft.fields_n; field++) {
        if (strcmp(field->name, "before") != 0 && strcmp(field->name, "after") != 0) continue;
        int err = rename_schema(transform, *field->schema, topic, "Value", &field->schema);
        if (err) return err;
    }
    return rename_schema(transform, draft, topic, "Envelope", schema);
}

static int name_table(struct table_router *router, struct kstr topic, struct kstr *out) {
    struct transform *transform = &router->base;
    struct regex *regex = NULL;

    strbuf_reset(&transform->text);
    int err = regex_compile(router->key_regex, strlen(router->key_regex), &regex, NULL);
    if (!err && regex_matches(regex, topic.s, (size_t)topic.len))
        err = regex_replace(regex, topic.s, (size_t)topic.len, router->key_replacement, false,
                            &transform->text);
    else
        strbuf_add(&transform->text, topic.s, (size_t)topic.len);
    regex_free(regex);

    if (err)
        return connect_fail(transform->error, OE_MALFORMED,
                            "key.field.regex takes too much work for this topic.");
    return transform_take_text(transform, out);
}

/* The record has its new topic already. *out is valid until the next call. */
static int find_route(struct table_router *router, const struct connect_record *record, struct kstr old_topic,
                      const struct route **out) {
    struct transform *transform = &router->base;
    const struct connect_schema *key = record->key.value.type == CONNECT_STRUCT ? record->key.schema : NULL;
    const struct connect_schema *value = debezium_is_envelope(&record->value) ? record->value.schema : NULL;

    const uintptr_t schemas[] = {(uintptr_t)key, (uintptr_t)value};
    size_t id_len = sizeof schemas + (size_t)old_topic.len;
    char *id = arena_alloc(transform->arena, id_len);
    if (!id) return connect_fail_size(transform->error);
    memcpy(id, schemas, sizeof schemas);
    memcpy(id + sizeof schemas, old_topic.s, (size_t)old_topic.len);
    *out = connect_memo_get(&transform->plans, id, id_len);
    if (*out) return 0;

    bool is_matched = regex_matches(transform->regex, old_topic.s, (size_t)old_topic.len);
    struct kstr table = KSTR("");
    int err = name_table(router, old_topic, &table);
    if (!err && is_matched && key) err = rename_key(router, record->topic, &key);
    if (!err && is_matched && value) err = rename_envelope(transform, record->topic, &value);
    if (err) return err;

    struct route *route =
        connect_memo_add(&transform->plans, id, id_len, sizeof *route + (size_t)table.len + 1);
    if (!route) return connect_fail_size(transform->error);
    *route = (struct route){is_matched, key, value};
    memcpy(route->table, table.s, (size_t)table.len + 1);
    *out = route;
    return 0;
}

/* ---- following it ---- */

static int extend_key(struct transform *transform, struct connect_value *key, const char *table) {
    const struct connect_value old = *key;
    const char *text = arena_strndup(transform->arena, table, strlen(table));
    struct connect_value *fields =
        connect_value_open(CONNECT_STRUCT, (size_t)old.n + 1, transform->arena, key);
    if (!text || !fields) return connect_fail_size(transform->error);

    for (int i = 0; i < old.n; i++) fields[i] = old.items[i];
    fields[old.n] = connect_string(kstr_of(text));
    return 0;
}

static int table_router_apply(struct transform *transform, struct connect_record *record) {
    struct table_router *router = (struct table_router *)transform;
    struct kstr old_topic = kstr_of(record->topic);
    const struct route *route = NULL;

    int err = transform_route_topic(transform, record);
    if (!err) err = find_route(router, record, old_topic, &route);
    if (!route || !route->is_matched) return err;

    if (route->value_schema) record->value.schema = route->value_schema;
    if (route->key_schema) record->key.schema = route->key_schema;
    if (!router->key_field || record->key.value.type == CONNECT_NULL) return 0;

    if (!route->key_schema)
        return connect_fail(transform->error, OE_MALFORMED,
                            "key.enforce.uniqueness needs a key that is a struct.");
    return extend_key(transform, &record->key.value, route->table);
}

TRANSFORM(table_router, "io.debezium.transforms.ByLogicalTableRouter", "Sends several tables to one topic");
