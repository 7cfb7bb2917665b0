/* The pool of schemas. A schema's key is the addresses of its parts, which are kept first, followed by all
 * else that it says. So the key of a struct is as long as its own fields, however deep they go. */
#include "services/connect/data/schema.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/json/json.h"
#include "base/mem.h"
#include "base/number.h"
#include "services/connect/data/record.h"

enum {
    POOL_CROWDED = 32 << 20, /* bytes */
    POOL_MAX = 96 << 20,
    KEY_MAX = 16 << 20,
    /* Parts are shared, so a small schema could take very long to walk or to write out. */
    PARTS_MAX = 200000,
};

struct connect_schemas {
    struct arena arena;
    struct hashmap by_key;
    struct strbuf keys; /* a stack: those of the drafts that are being kept */
    struct strbuf label;
    bool is_full; /* an allocation for the current schema has failed */
};

struct kept_schema {
    struct connect_schema schema;
    const struct connect_schemas *pool;
    int depth;
    int64_t parts; /* with itself, and each as often as it is used */
};

struct connect_schemas *connect_schemas_create(void) {
    struct connect_schemas *pool = xcalloc(1, sizeof *pool);

    arena_init(&pool->arena, POOL_MAX);
    hashmap_init(&pool->by_key, clock_entropy());
    strbuf_init(&pool->keys, KEY_MAX);
    strbuf_init(&pool->label, KEY_MAX);
    return pool;
}

void connect_schemas_destroy(struct connect_schemas *pool) {
    if (!pool) return;

    arena_free(&pool->arena);
    hashmap_free(&pool->by_key);
    strbuf_free(&pool->keys);
    strbuf_free(&pool->label);
    free(pool);
}

bool connect_schemas_is_crowded(const struct connect_schemas *pool) {
    return pool->arena.used > POOL_CROWDED;
}

/* ---- the parts of a schema ---- */

static int count_parts(const struct connect_schema *schema) {
    if (schema->type == CONNECT_STRUCT) return schema->fields_n;
    if (schema->type == CONNECT_MAP) return 2;
    return schema->type == CONNECT_ARRAY;
}

static const struct connect_schema *part_at(const struct connect_schema *schema, int i) {
    if (schema->type == CONNECT_STRUCT) return schema->fields[i].schema;
    return i ? schema->keys : schema->items;
}

/* NULL: it is a draft, or a plain one. */
static const struct kept_schema *as_kept(const struct connect_schema *schema) {
    return schema->self == schema ? (const struct kept_schema *)schema : NULL;
}

static bool is_plain(const struct connect_schema *schema) {
    return !connect_type_has_items(schema->type) && !schema->name && !schema->doc && !schema->version &&
           !schema->default_value && !schema->parameters_n;
}

/* ---- keys ---- */

static void add_number(struct strbuf *key, int64_t number) { strbuf_add(key, &number, sizeof number); }

static void add_text(struct strbuf *key, struct kstr text) {
    strbuf_add(key, &text.len, sizeof text.len);
    if (text.len > 0) strbuf_add(key, text.s, (size_t)text.len);
}

static bool has_text(enum connect_type type) {
    return type == CONNECT_STRING || type == CONNECT_BYTES || type == CONNECT_NUMBER || type == CONNECT_JSON;
}

static void add_value(struct strbuf *key, const struct connect_value *value) {
    add_number(key, value->type);
    if (connect_type_has_items(value->type)) {
        add_number(key, value->n);
        for (int32_t i = 0; i < value->n; i++) add_value(key, &value->items[i]);
    } else if (has_text(value->type)) {
        add_text(key, value->text);
    } else if (value->type == CONNECT_BOOLEAN) {
        add_number(key, value->boolean);
    } else if (value->type != CONNECT_NULL) {
        add_number(key, value->integer); /* or the bits of a real */
    }
}

static void add_properties(struct strbuf *key, const struct connect_schema *draft) {
    add_number(key, draft->type * 2 + draft->is_optional);
    add_number(key, draft->version);
    add_text(key, kstr_of(draft->name));
    add_text(key, kstr_of(draft->doc));

    add_number(key, draft->parameters_n);
    for (int i = 0; i < draft->parameters_n; i++) {
        add_text(key, kstr_of(draft->parameters[i].name));
        add_text(key, kstr_of(draft->parameters[i].value));
    }

    if (draft->type == CONNECT_STRUCT)
        for (int i = 0; i < draft->fields_n; i++) add_text(key, kstr_of(draft->fields[i].name));
    if (draft->default_value) add_value(key, draft->default_value);
    add_number(key, count_parts(draft));
}

/* ---- copies; each sets pool->is_full if it fails ---- */

static void *copy_bytes(struct connect_schemas *pool, const void *bytes, size_t n) {
    void *copy = arena_memdup(&pool->arena, bytes, n);
    pool->is_full |= !copy;
    return copy;
}

static const char *copy_text(struct connect_schemas *pool, const char *text) {
    return text ? copy_bytes(pool, text, strlen(text) + 1) : NULL;
}

static const struct connect_value *copy_values(struct connect_schemas *pool,
                                               const struct connect_value *values, int32_t n) {
    struct connect_value *copy = copy_bytes(pool, values, (size_t)n * sizeof *values);

    for (int32_t i = 0; copy && i < n; i++) {
        if (connect_type_has_items(copy[i].type)) copy[i].items = copy_values(pool, copy[i].items, copy[i].n);
        if (has_text(copy[i].type) && copy[i].text.len >= 0)
            copy[i].text.s = copy_bytes(pool, copy[i].text.s, (size_t)copy[i].text.len);
    }
    return copy;
}

static const struct connect_parameter *copy_parameters(struct connect_schemas *pool,
                                                       const struct connect_schema *draft) {
    struct connect_parameter *copy =
        copy_bytes(pool, draft->parameters, (size_t)draft->parameters_n * sizeof *copy);

    for (int i = 0; copy && i < draft->parameters_n; i++)
        copy[i] = (struct connect_parameter){copy_text(pool, copy[i].name), copy_text(pool, copy[i].value)};
    return copy;
}

static struct kstr make_label(struct connect_schemas *pool, const char *name) {
    struct strbuf *label = &pool->label;

    strbuf_reset(label);
    strbuf_add(label, ",", 1);
    json_quote(label, name, strlen(name), ESCAPES_JACKSON_BYTES);
    strbuf_add(label, ":", 1);
    pool->is_full |= !strbuf_ok(label);
    return (struct kstr){copy_bytes(pool, label->s, label->len), (int32_t)label->len};
}

static const struct connect_field *copy_fields(struct connect_schemas *pool,
                                               const struct connect_schema *draft,
                                               const struct connect_schema *const *parts) {
    struct connect_field *copy = copy_bytes(pool, draft->fields, (size_t)draft->fields_n * sizeof *copy);

    for (int i = 0; copy && i < draft->fields_n; i++) {
        const char *name = draft->fields[i].name;
        copy[i] = (struct connect_field){copy_text(pool, name), parts[i], make_label(pool, name)};
    }
    return copy;
}

/* ---- keeping ---- */

/* A name counts only together with the type that belongs to it. */
static void recognize_logical_type(struct connect_schema *schema) {
    static const struct {
        char name[40];
        enum connect_type type;
        enum connect_logical logical;
        int32_t scale;
    } known[] = {
        {CONNECT_DATE, CONNECT_INT32, CONNECT_AS_DATE},
        {CONNECT_TIME, CONNECT_INT32, CONNECT_AS_TIME, 3},
        {CONNECT_TIMESTAMP, CONNECT_INT64, CONNECT_AS_TIMESTAMP, 3},
        {"io.debezium.time.Date", CONNECT_INT32, CONNECT_AS_DEBEZIUM_DATE},
        {"io.debezium.time.Time", CONNECT_INT32, CONNECT_AS_DEBEZIUM_TIME, 3},
        {"io.debezium.time.MicroTime", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIME, 6},
        {"io.debezium.time.NanoTime", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIME, 9},
        {"io.debezium.time.Timestamp", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIMESTAMP, 3},
        {"io.debezium.time.MicroTimestamp", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIMESTAMP, 6},
        {"io.debezium.time.NanoTimestamp", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIMESTAMP, 9},
        {CONNECT_AVRO "time-micros", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIME, 6},
        {CONNECT_AVRO "timestamp-micros", CONNECT_INT64, CONNECT_AS_TIMESTAMP, 6},
        {CONNECT_AVRO "timestamp-nanos", CONNECT_INT64, CONNECT_AS_TIMESTAMP, 9},
        {CONNECT_AVRO "local-timestamp-millis", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIMESTAMP, 3},
        {CONNECT_AVRO "local-timestamp-micros", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIMESTAMP, 6},
        {CONNECT_AVRO "local-timestamp-nanos", CONNECT_INT64, CONNECT_AS_DEBEZIUM_TIMESTAMP, 9},
        {CONNECT_AVRO "big-decimal", CONNECT_BYTES, CONNECT_AS_AVRO_DECIMAL},
        {CONNECT_AVRO "uuid", CONNECT_BYTES, CONNECT_AS_AVRO_UUID},
        {CONNECT_AVRO "duration", CONNECT_BYTES, CONNECT_AS_AVRO_DURATION},
        {CONNECT_FREE, CONNECT_STRING, CONNECT_AS_JSON},
    };

    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (schema->type != known[i].type || !connect_schema_is(schema, known[i].name)) continue;
        schema->logical = known[i].logical;
        schema->scale = known[i].scale;
    }

    int64_t scale;
    const char *text = connect_schema_parameter(schema, "scale");
    if (schema->type == CONNECT_BYTES && connect_schema_is(schema, CONNECT_DECIMAL) && text &&
        !number_parse(kstr_of(text), INT32_MIN, INT32_MAX, &scale)) {
        schema->logical = CONNECT_AS_DECIMAL;
        schema->scale = (int32_t)scale;
    }

    if (connect_schema_is(schema, "io.debezium.data.VariableScaleDecimal") && schema->fields_n == 2 &&
        schema->fields[0].schema->type == CONNECT_INT32 && schema->fields[1].schema->type == CONNECT_BYTES)
        schema->logical = CONNECT_AS_DEBEZIUM_DECIMAL;
}

static bool has_times(const struct connect_schema *schema) {
    bool found = connect_type_is_integer(schema->type) && schema->scale > 0;

    if (schema->keys) found |= schema->keys->has_times;
    if (schema->items) found |= schema->items->has_times;
    for (int i = 0; i < schema->fields_n; i++) found |= schema->fields[i].schema->has_times;
    return found;
}

/* The key begins with the addresses of the draft's parts. */
static const struct connect_schema *add_schema(struct connect_schemas *pool,
                                               const struct connect_schema *draft, const char *draft_key,
                                               size_t key_len) {
    pool->is_full = false;
    const struct connect_schema *const *parts = copy_bytes(pool, draft_key, key_len);
    struct kept_schema *kept = arena_calloc(&pool->arena, 1, sizeof *kept);
    if (!parts || !kept) return NULL;

    *kept = (struct kept_schema){.pool = pool, .depth = 1, .parts = 1};
    for (int i = 0; i < count_parts(draft); i++) {
        const struct kept_schema *part = as_kept(parts[i]);
        int depth = 1 + (part ? part->depth : 1);

        if (depth > kept->depth) kept->depth = depth;
        kept->parts += part ? part->parts : 1;
    }
    if (kept->depth > CONNECT_DEPTH_MAX || kept->parts > PARTS_MAX) return NULL;

    struct connect_schema *schema = &kept->schema;
    *schema = (struct connect_schema){
        .type = draft->type,
        .is_optional = draft->is_optional,
        .name = copy_text(pool, draft->name),
        .doc = copy_text(pool, draft->doc),
        .version = draft->version,
        .default_value = draft->default_value ? copy_values(pool, draft->default_value, 1) : NULL,
        .parameters = copy_parameters(pool, draft),
        .parameters_n = draft->parameters_n,
        .self = schema,
    };
    if (draft->type == CONNECT_STRUCT) {
        schema->fields = copy_fields(pool, draft, parts);
        schema->fields_n = draft->fields_n;
    }
    if (draft->type == CONNECT_ARRAY || draft->type == CONNECT_MAP) schema->items = parts[0];
    if (draft->type == CONNECT_MAP) schema->keys = parts[1];
    if (pool->is_full) return NULL;

    recognize_logical_type(schema);
    schema->has_times = has_times(schema);
    hashmap_put(&pool->by_key, parts, key_len, schema);
    return schema;
}

static const struct connect_schema *keep_at_depth(struct connect_schemas *pool,
                                                  const struct connect_schema *draft, int depth) {
    if (!draft || depth > CONNECT_DEPTH_MAX) return NULL;
    if (is_plain(draft)) return connect_schema_plain(draft->type, draft->is_optional);

    const struct kept_schema *kept = as_kept(draft);
    if (kept && kept->pool == pool) return draft;

    size_t start = pool->keys.len;
    for (int i = 0; i < count_parts(draft); i++) {
        const void *part = keep_at_depth(pool, part_at(draft, i), depth + 1);
        if (!part) return NULL;
        strbuf_add(&pool->keys, &part, sizeof part);
    }
    add_properties(&pool->keys, draft);
    if (!strbuf_ok(&pool->keys)) return NULL;

    const char *key = pool->keys.s + start;
    size_t key_len = pool->keys.len - start;
    const struct connect_schema *schema = hashmap_get(&pool->by_key, key, key_len);
    pool->keys.len = start;
    return schema ? schema : add_schema(pool, draft, key, key_len);
}

const struct connect_schema *connect_schema_keep(struct connect_schemas *pool,
                                                 const struct connect_schema *draft) {
    strbuf_reset(&pool->keys);
    return keep_at_depth(pool, draft, 1);
}

/* ---- looking at a schema ---- */

const struct connect_schema *connect_schema_plain(enum connect_type type, bool is_optional) {
#define BOTH(type) [type] = { {type, false}, {type, true} }
    static const struct connect_schema plain[][2] = {
        BOTH(CONNECT_INT8),    BOTH(CONNECT_INT16),   BOTH(CONNECT_INT32),
        BOTH(CONNECT_INT64),   BOTH(CONNECT_FLOAT32), BOTH(CONNECT_FLOAT64),
        BOTH(CONNECT_BOOLEAN), BOTH(CONNECT_STRING),  BOTH(CONNECT_BYTES),
    };
#undef BOTH

    ASSERT(type >= CONNECT_INT8 && type <= CONNECT_BYTES);
    return &plain[type][is_optional];
}

bool connect_schema_is(const struct connect_schema *schema, const char *name) {
    return schema && schema->name && !strcmp(schema->name, name);
}

const char *connect_schema_parameter(const struct connect_schema *schema, const char *name) {
    for (int i = 0; schema && i < schema->parameters_n; i++)
        if (!strcmp(schema->parameters[i].name, name)) return schema->parameters[i].value;
    return NULL;
}

int connect_schema_find_field(const struct connect_schema *schema, struct kstr name) {
    for (int i = 0; schema && i < schema->fields_n; i++) {
        const char *candidate = schema->fields[i].name;
        if ((name.len <= 0 || *candidate == *name.s) && kstr_is(name, candidate)) return i;
    }
    return -1;
}

const char *connect_schema_avro_type(const struct connect_schema *schema) {
    size_t len = strlen(CONNECT_AVRO);
    return schema && schema->logical && !strncmp(schema->name, CONNECT_AVRO, len) ? schema->name + len : NULL;
}

const char *connect_field_identity(const char *name, const struct connect_schema *schema,
                                   const char *parameter) {
    const char *given_to = connect_schema_parameter(schema, CONNECT_FIELD_NAME);
    return given_to && !strcmp(given_to, name) ? connect_schema_parameter(schema, parameter) ?: "" : "";
}

const char *connect_type_name(enum connect_type type) {
    static const char names[][8] = {
        [CONNECT_NULL] = "null",       [CONNECT_INT8] = "INT8",       [CONNECT_INT16] = "INT16",
        [CONNECT_INT32] = "INT32",     [CONNECT_INT64] = "INT64",     [CONNECT_FLOAT32] = "FLOAT32",
        [CONNECT_FLOAT64] = "FLOAT64", [CONNECT_BOOLEAN] = "BOOLEAN", [CONNECT_STRING] = "STRING",
        [CONNECT_BYTES] = "BYTES",     [CONNECT_ARRAY] = "ARRAY",     [CONNECT_MAP] = "MAP",
        [CONNECT_STRUCT] = "STRUCT",   [CONNECT_NUMBER] = "NUMBER",   [CONNECT_JSON] = "JSON",
    };
    return names[type];
}
