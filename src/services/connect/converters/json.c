/* JsonConverter. With schemas, a value is {"schema":…,"payload":…}, and the schema is most of it. So each
 * schema is rendered once, and a value that begins as a recent one did has only its payload parsed. */
#include <stdlib.h>

#include "base/charset.h"
#include "base/mem.h"
#include "services/connect/converters/envelope.h"
#include "services/connect/data/json.h"
#include "services/connect/data/memo.h"
#include "services/connect/interfaces/converter.h"
#include "services/sql/tables/members.h"

enum { RECENT_HEADS = 8, RECENT_HEAD_MAX = 1 << 20, SCRATCH_INLINE = 32 << 10, DECIMALS_NUMERIC = 1 };

/* All that comes before a payload. */
struct rendered_head {
    size_t len;
    char text[];
};

struct recent_head {
    struct strbuf text;
    const struct connect_schema *schema;
};

struct json_converter {
    struct connect_task *task;
    struct connect_schemas *pool;
    bool has_schemas, may_give_json, keeps_nulls, keeps_json_exact;
    bool detects_schemas; /* what is no envelope is plain JSON */
    unsigned style;
    const struct connect_schema *given_schema; /* schema.content, or NULL */

    /* What reading has lost so far. Each kind gets one warning. */
    struct typed_json_losses losses;
    bool has_twins;

    struct strbuf text;
    struct connect_memo rendered; /* by the schema's address */
    struct recent_head recent[RECENT_HEADS];
    int oldest;

    struct arena scratch; /* for a tree that is not kept */
    uint64_t scratch_memory[SCRATCH_INLINE / sizeof(uint64_t)];
};

/* ---- writing ---- */

static int find_head(struct json_converter *converter, const struct connect_schema *schema,
                     const struct rendered_head **out, struct connect_error *error) {
    uintptr_t key = (uintptr_t)schema;
    *out = connect_memo_get(&converter->rendered, &key, sizeof key);
    if (*out) return 0;

    struct strbuf *text = &converter->text;
    strbuf_reset(text);
    strbuf_adds(text, schema ? "{\"schema\":" : "{\"schema\":null");
    int err = schema ? envelope_write_schema(schema, converter->style, text, error) : 0;
    if (err) return err;
    strbuf_adds(text, ",\"payload\":");

    struct rendered_head *head = NULL;
    if (strbuf_ok(text))
        head = connect_memo_add(&converter->rendered, &key, sizeof key, sizeof *head + text->len);
    if (!head) return connect_fail_size(error);

    head->len = text->len;
    memcpy(head->text, text->s, text->len);
    *out = head;
    return 0;
}

static int write_json(void *instance, const char *topic, const struct connect_data *data, struct arena *arena,
                      struct kbytes *out, struct connect_error *error) {
    struct json_converter *converter = instance;
    struct strbuf *payload = &converter->text;

    *out = KBYTES_NULL;
    if (!data->schema && data->value.type == CONNECT_NULL) return 0;

    const struct rendered_head *head = NULL;
    int err = converter->has_schemas ? find_head(converter, data->schema, &head, error) : 0;
    strbuf_reset(payload);
    if (!err) err = connect_json_write(data, converter->style, payload, error);
    if (err) return err;

    size_t head_len = head ? head->len : 0, len = head_len + payload->len + (head != NULL);
    uint8_t *bytes = arena_alloc(arena, len);
    if (!bytes) return connect_fail_size(error);

    memcpy(bytes + head_len, payload->s, payload->len);
    if (head) {
        memcpy(bytes, head->text, head_len);
        bytes[len - 1] = '}';
    }
    *out = (struct kbytes){bytes, (int32_t)len};
    return 0;
}

/* ---- reading ---- */

static int parse_json(struct kstr text, struct arena *arena, struct jvalue *out, bool *has_twins,
                      struct connect_error *error) {
    char why[JVALUE_WHY];

    if (!connect_json_parse(text, arena, out, why, has_twins)) return 0;
    return connect_fail(error, OE_MALFORMED,
                        "It cannot be read as JSON: %s. Check whether the topic needs another converter.",
                        why);
}

static void check_member(void *context, struct kstr name, const struct sql_token *value) {
    enum { SHORT_TOKEN = 17 }; /* bytes: too few to exceed the parser's limits for depth and exponents */
    bool *is_simple = context;
    if (value->len > SHORT_TOKEN && (value->kind == SQL_TOKEN_NESTED || value->kind == SQL_TOKEN_REAL))
        *is_simple = false;
}

/* A check that builds no tree. false: the parser must decide. */
static bool is_simple_object(struct kstr text, struct arena *scratch) {
    size_t len = (size_t)text.len;
    const char *padded = len < SCRATCH_INLINE / 2 ? sql_copy_padded(scratch, text.s, len) : NULL;
    bool is_simple = true;
    return padded && sql_members_each_raw(padded, len, check_member, &is_simple) && is_simple &&
           charset_is_utf8(padded, len);
}

static int read_plain(struct json_converter *converter, struct kstr text, struct arena *arena,
                      struct connect_data *out, struct connect_error *error) {
    struct jvalue json;

    if (!text.len) return 0; /* as in Java */
    if (!converter->may_give_json || (text.s[0] != '{' && text.s[0] != '[')) {
        int err = parse_json(text, arena, &json, &converter->has_twins, error);
        return err ? err : connect_json_read_tree(&json, arena, &out->value, error);
    }

    /* The sink gets the text itself, which loses nothing. */
    out->value = (struct connect_value){CONNECT_JSON, .text = text};
    int err = 0;
    if (!is_simple_object(text, &converter->scratch))
        err = parse_json(text, &converter->scratch, &json, &(bool){false}, error);
    arena_reset(&converter->scratch);
    return err;
}

/* false: the whole text must be parsed. */
static bool parse_after_recent_head(struct json_converter *converter, struct kstr text, struct arena *arena,
                                    const struct connect_schema **schema, struct jvalue *payload) {
    size_t len = (size_t)text.len;
    if (!len || text.s[len - 1] != '}') return false;

    for (int i = 0; i < RECENT_HEADS; i++) {
        const struct strbuf *head = &converter->recent[i].text;
        if (!head->len || head->len >= len || memcmp(head->s, text.s, head->len) != 0) continue;

        *schema = converter->recent[i].schema;
        struct kstr rest = {text.s + head->len, (int32_t)(len - head->len - 1)};
        return !connect_json_parse(rest, arena, payload, NULL, &converter->has_twins);
    }
    return false;
}

/* Does it begin with one of an envelope's two members? */
static bool may_be_envelope(struct kstr text) {
    const char *name = text.len ? memchr(text.s, '"', (size_t)text.len) : NULL;
    if (!name || text.s + text.len - name < KSTR("\"payload\"").len) return false;
    return !memcmp(name, "\"schema\"", strlen("\"schema\"")) ||
           !memcmp(name, "\"payload\"", strlen("\"payload\""));
}

/* Also OE_NOTFOUND, without a message: it is to be read as plain JSON. */
static int parse_envelope(struct json_converter *converter, const struct typed_json_reader *reader,
                          struct kstr text, const struct connect_schema **schema, struct jvalue *payload) {
    struct jvalue json;
    int err = parse_json(text, reader->arena, &json, &converter->has_twins, reader->error);
    if (err) return err;

    struct jvalue schema_name = jvalue_string("schema"), payload_name = jvalue_string("payload");
    const struct jmember *first = jvalue_member(&json, &schema_name),
                         *second = jvalue_member(&json, &payload_name);
    bool is_envelope = first && second && json.len == 2;
    bool has_schema = is_envelope && (first->value.kind == J_NULL || jvalue_get(&first->value, "type"));
    if (converter->detects_schemas && !has_schema) return OE_NOTFOUND;
    if (!is_envelope)
        return connect_fail(
            reader->error, OE_MALFORMED,
            "JsonConverter with schemas.enable requires \"schema\" and \"payload\", and no other "
            "member. For plain JSON, set the converter's schemas.enable to false.");

    *schema = NULL;
    *payload = second->value;
    if (first->value.kind != J_NULL)
        err = envelope_read_schema(reader, converter->pool, &first->value, schema);
    if (err || first->offset > second->offset || second->offset > RECENT_HEAD_MAX) return err;

    struct recent_head *recent = &converter->recent[converter->oldest];
    converter->oldest = (converter->oldest + 1) % RECENT_HEADS;
    strbuf_reset(&recent->text);
    strbuf_add(&recent->text, text.s, second->offset);
    recent->schema = *schema;
    return 0;
}

/* A payload with members that its schema lacks is read without the schema, as by JsonSchemaConverter. */
static int read_all_members(struct typed_json_reader reader, const struct jvalue *payload,
                            struct connect_data *out) {
    reader.losses = NULL;
    reader.refuses_unknown = true;
    if (!typed_json_read(&reader, out->schema, payload, &out->value)) return 0;

    reader.refuses_unknown = false;
    int err = typed_json_read(&reader, out->schema, payload, &out->value);
    if (err) return err;

    out->schema = NULL;
    return connect_json_read_tree(payload, reader.arena, &out->value, reader.error);
}

static int read_value(struct json_converter *converter, struct kbytes bytes, struct arena *arena,
                      struct connect_data *out, struct connect_error *error) {
    struct kstr text = {(const char *)bytes.p, bytes.len};

    *out = (struct connect_data){0};
    if (bytes.len < 0) return 0;
    if (!converter->has_schemas || (converter->detects_schemas && !may_be_envelope(text)))
        return read_plain(converter, text, arena, out, error);

    const struct typed_json_reader reader = {arena,
                                             error,
                                             converter->style & CONNECT_JSON_DEFAULTS,
                                             .keeps_nulls = converter->keeps_nulls,
                                             .keeps_json_exact = converter->keeps_json_exact,
                                             .losses = &converter->losses};
    struct jvalue payload;
    int err = 0;
    if (converter->given_schema) {
        out->schema = converter->given_schema;
        err = parse_json(text, arena, &payload, &converter->has_twins, error);
    } else if (!parse_after_recent_head(converter, text, arena, &out->schema, &payload)) {
        err = parse_envelope(converter, &reader, text, &out->schema, &payload);
    }
    if (err == OE_NOTFOUND) return read_plain(converter, text, arena, out, error);
    if (err) return err;

    if (!out->schema) return connect_json_read_tree(&payload, arena, &out->value, error);
    if (converter->keeps_json_exact && !converter->given_schema)
        return read_all_members(reader, &payload, out);
    return typed_json_read(&reader, out->schema, &payload, &out->value);
}

static int read_json(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                     struct connect_data *out, struct connect_error *error) {
    struct json_converter *converter = instance;
    struct connect_task *task = converter->task;
    struct typed_json_losses before = converter->losses;
    bool had_twins = converter->has_twins;
    int err = read_value(converter, bytes, arena, out, error);

    if (converter->has_twins && !had_twins) task->warn(task, CONNECT_JSON_TWINS_WARNING, topic);
    if (converter->losses.has_dropped_member && !before.has_dropped_member)
        task->warn(task,
                   "JSON in %s has members that its schema lacks, and they are dropped. Add them to %s.",
                   topic, converter->given_schema ? "schema.content" : "the records' schema");
    if (converter->losses.has_rounded_number && !before.has_rounded_number)
        task->warn(task,
                   "JSON in %s has numbers with more digits than their schema's double holds, and they are "
                   "rounded. Give such fields the type Decimal.",
                   topic);
    return err;
}

/* ---- the plug-in ---- */

static int read_given_schema(const struct connect_config *config, struct connect_schemas *pool,
                             const struct connect_schema **out, struct connect_error *error) {
    const char *text = connect_config_text(config, "schema.content");
    if (!text || !*text) return 0;

    struct arena arena;
    struct jvalue json;
    char why[JVALUE_WHY];
    arena_init(&arena, CONNECT_TEXT_MAX);

    const struct typed_json_reader reader = {&arena, error,
                                             connect_config_bool(config, "replace.null.with.default")};
    int err = jvalue_parse(text, strlen(text), &arena, &json, why);
    if (err)
        connect_fail(error, err, "The schema cannot be read: %s.", why);
    else
        err = envelope_read_schema(&reader, pool, &json, out);

    arena_free(&arena);
    return err ? OE_INVALID : 0;
}

static void validate_json(const struct connect_config *config, const struct connect_guards *guards,
                          struct connect_problems *problems) {
    struct connect_schemas *pool = connect_schemas_create();
    const struct connect_schema *schema;
    struct connect_error error;

    if (read_given_schema(config, pool, &schema, &error))
        connect_problem_add(problems, "schema.content", "%s", error.message);
    connect_schemas_destroy(pool);
}

static int start_json(struct connect_task *task, const struct connect_config *config,
                      struct converter_use use, void **instance, struct connect_error *error) {
    const struct connect_schema *given_schema = NULL;
    int err = read_given_schema(config, task->schemas, &given_schema, error);
    if (err) return err;

    struct json_converter *converter = xcalloc(1, sizeof *converter);
    converter->task = task;
    converter->pool = task->schemas;
    converter->has_schemas = connect_config_bool(config, "schemas.enable");
    converter->may_give_json = use.may_give_json;
    converter->keeps_nulls =
        task->pipeline.keeps_nulls && !connect_config_has(config, "replace.null.with.default");
    converter->keeps_json_exact = task->pipeline.keeps_json_exact;
    converter->given_schema = given_schema;
    converter->detects_schemas =
        task->pipeline.detects_json_schemas && !given_schema && !connect_config_has(config, "schemas.enable");

    converter->style = CONNECT_JSON_STRICT;
    if (connect_config_bool(config, "replace.null.with.default")) converter->style |= CONNECT_JSON_DEFAULTS;
    if (connect_config_choice(config, "decimal.format") == DECIMALS_NUMERIC)
        converter->style |= CONNECT_JSON_NUMERIC_DECIMALS;

    strbuf_init(&converter->text, CONNECT_TEXT_MAX);
    connect_memo_init(&converter->rendered);
    for (int i = 0; i < RECENT_HEADS; i++) strbuf_init(&converter->recent[i].text, RECENT_HEAD_MAX);
    arena_init_with(&converter->scratch, converter->scratch_memory, SCRATCH_INLINE, CONNECT_TEXT_MAX);
    *instance = converter;
    return 0;
}

static void stop_json(void *instance) {
    struct json_converter *converter = instance;

    strbuf_free(&converter->text);
    connect_memo_free(&converter->rendered);
    for (int i = 0; i < RECENT_HEADS; i++) strbuf_free(&converter->recent[i].text);
    arena_free(&converter->scratch);
    free(converter);
}

static const struct connect_key json_keys[] = {
    {"schemas.enable", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "true",
     "Each value is {\"schema\":…,\"payload\":…}. Set it to false for plain JSON."},
    {"schema.content", CONNECT_KEY_STRING, 0, NULL,
     "A schema by which a sink reads plain JSON. It counts only with schemas.enable=true."},
    {"decimal.format", CONNECT_KEY_STRING, 0, "BASE64",
     "Whether a decimal is written as the bytes of its unscaled number, or as a number. Both are read.",
     "BASE64,NUMERIC"},
    {"replace.null.with.default", CONNECT_KEY_BOOLEAN, 0, "true",
     "A null becomes the default of its schema, if that has one."},
    {"schemas.cache.size", CONNECT_KEY_INT, CONNECT_IGNORED, "1000", "The cache is bounded by its bytes."},
    {"converter.type", CONNECT_KEY_STRING, CONNECT_IGNORED, NULL,
     "It follows from where the converter is used."},
    {0},
};

const struct connect_converter json_converter = {
    {CONNECT_CONVERTER, "org.apache.kafka.connect.json.JsonConverter", "JSON, with or without its schema",
     json_keys, validate_json},
    true,
    start_json,
    write_json,
    read_json,
    stop_json};
