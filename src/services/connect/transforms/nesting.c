/* The transformations that move fields between levels: ExtractField, HoistField, ValueToKey and Flatten. */
#include "services/connect/transforms/transform.h"

/* ---- ExtractField ---- */

struct extract_field {
    struct transform base;
    const char *path;
    struct name_list steps;
};

enum { SYNTAX_V2 = 1 };

static const struct connect_key extract_field_keys[] = {
    {"field", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The field that replaces the whole."},
    {"field.syntax.version", CONNECT_KEY_STRING, 0, "V1",
     "With V2, a.b is the field b within a, and `a.b` a field with a dot in its name.", "V1,V2"},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

/* Copies a step of a path (KIP-821), and returns the dot or the NUL after it. NULL: a backtick is not
 * closed. */
static const char *read_step(const char *at, char *step) {
    if (*at != '`') {
        size_t len = strcspn(at, ".");
        memcpy(step, at, len);
        return at + len;
    }

    /* Only a backtick at the end of a step closes it, and a backslash escapes such a one. */
    for (at++; *at; at++) {
        bool is_escape = at[0] == '\\' && at[1] == '`' && (at[2] == '.' || !at[2]);
        if (*at == '`' && (at[1] == '.' || !at[1])) return at + 1;
        at += is_escape;
        *step++ = *at;
    }
    return NULL;
}

static int extract_field_configure(struct transform *transform, const struct connect_config *config) {
    struct extract_field *extract = (struct extract_field *)transform;

    extract->path = connect_config_text(config, "field");
    extract->steps = (struct name_list){&extract->path, 1};
    if (connect_config_choice(config, "field.syntax.version") != SYNTAX_V2) return 0;

    size_t room = strlen(extract->path) + 1;
    char *text = arena_calloc(&transform->settings, room, 1);
    extract->steps = (struct name_list){arena_calloc(&transform->settings, room, sizeof(const char *))};
    if (!text || !extract->steps.at) return transform_refuse(transform, "field", "The path is too long.");

    const char *at = extract->path;
    do {
        at = read_step(at, text);
        if (!at) return transform_refuse(transform, "field", "A backtick is not closed.");
        extract->steps.at[extract->steps.n++] = text;
        text += strlen(text) + 1;
    } while (*at++);
    return 0;
}

static int extract_field_apply(struct transform *transform, struct connect_record *record) {
    const struct extract_field *extract = (struct extract_field *)transform;
    struct connect_data *data = transform_operand(transform, record);

    for (int i = 0; i < extract->steps.n; i++) {
        const char *step = extract->steps.at[i];
        int err = data->value.type == CONNECT_NULL ? 0 : transform_need_fields(transform, data);
        if (err) return err;

        if (!data->schema) {
            *data = transform_member(transform, data, step);
            continue;
        }

        int at = connect_schema_find_field(data->schema, kstr_of(step));
        if (at < 0)
            return connect_fail(transform->error, OE_MALFORMED, "There is no field '%s'.", extract->path);
        if (data->value.type == CONNECT_NULL)
            data->schema = data->schema->fields[at].schema;
        else
            *data = transform_field(transform, data, at);
    }
    return 0;
}

TRANSFORM_PAIR(extract_field, KAFKA_TRANSFORMS "ExtractField", "Keeps one field in place");

/* ---- HoistField ---- */

struct hoist_field {
    struct transform base;
    const char *name;
};

static const struct connect_key hoist_field_keys[] = {
    {"field", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The name of the new struct's only field."},
    {0},
};

static int hoist_field_configure(struct transform *transform, const struct connect_config *config) {
    ((struct hoist_field *)transform)->name = connect_config_text(config, "field");
    return 0;
}

static int plan_hoisting(struct transform *transform, const struct connect_schema *old,
                         struct plan_draft *draft) {
    draft->schema = (struct connect_schema){CONNECT_STRUCT};
    plan_add_field(draft, ((struct hoist_field *)transform)->name, old, -1);
    return 0;
}

static int hoist_field_apply(struct transform *transform, struct connect_record *record) {
    struct connect_data *data = transform_operand(transform, record);
    const struct connect_value whole = data->value;

    if (!data->schema) {
        data->value = (struct connect_value){CONNECT_MAP};
        return transform_put_entry(transform, &data->value, ((struct hoist_field *)transform)->name, whole);
    }

    const struct transform_plan *plan;
    int err = transform_find_plan(transform, data->schema, 0, plan_hoisting, &plan);
    struct connect_value *fields = err ? NULL : transform_follow_plan(transform, plan, data);
    if (!fields) return OE_MALFORMED;

    fields[0] = whole;
    return 0;
}

TRANSFORM_PAIR(hoist_field, KAFKA_TRANSFORMS "HoistField", "Makes a struct's only field");

/* ---- ValueToKey ---- */

struct value_to_key {
    struct transform base;
    struct name_list names;
};

static const struct connect_key value_to_key_keys[] = {
    {"fields", CONNECT_KEY_LIST, CONNECT_REQUIRED, NULL, "The value's fields that make up the key."},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static int value_to_key_configure(struct transform *transform, const struct connect_config *config) {
    return transform_read_list(transform, config, "fields", true, &((struct value_to_key *)transform)->names);
}

static int plan_key(struct transform *transform, const struct connect_schema *old, struct plan_draft *draft) {
    const struct name_list *names = &((struct value_to_key *)transform)->names;

    draft->schema = (struct connect_schema){CONNECT_STRUCT};
    for (int i = 0; i < names->n; i++) {
        int at = connect_schema_find_field(old, kstr_of(names->at[i]));
        if (at < 0)
            return connect_fail(transform->error, OE_MALFORMED, "The value has no field '%s'.", names->at[i]);
        plan_add_field(draft, names->at[i], old->fields[at].schema, at);
    }
    return 0;
}

static int value_to_key_apply(struct transform *transform, struct connect_record *record) {
    const struct name_list *names = &((struct value_to_key *)transform)->names;

    int err = transform_need_fields(transform, &record->value);
    if (err) return err;

    if (record->value.schema) {
        record->key = record->value;
        return transform_reshape(transform, plan_key, &record->key);
    }

    record->key = (struct connect_data){.value = {CONNECT_MAP}};
    for (int i = 0; i < names->n && !err; i++)
        err = transform_put_entry(transform, &record->key.value, names->at[i],
                                  transform_member(transform, &record->value, names->at[i]).value);
    return err;
}

TRANSFORM(value_to_key, KAFKA_TRANSFORMS "ValueToKey", "Makes the key of fields of the value");

/* ---- Flatten ---- */

struct flatten {
    struct transform base;
    const char *delimiter;
};

static const struct connect_key flatten_keys[] = {
    {"delimiter", CONNECT_KEY_STRING, CONNECT_IMPORTANT, ".",
     "What joins the names of a field and of those around it."},
    {0},
};

static int flatten_configure(struct transform *transform, const struct connect_config *config) {
    ((struct flatten *)transform)->delimiter = connect_config_text(config, "delimiter");
    return 0;
}

/* Its s is NULL if the arena is full. */
static struct kstr join_names(struct transform *transform, struct kstr outer, struct kstr name) {
    if (!outer.len) return name;

    struct kstr joined;
    strbuf_reset(&transform->text);
    strbuf_add(&transform->text, outer.s, (size_t)outer.len);
    strbuf_adds(&transform->text, ((struct flatten *)transform)->delimiter);
    strbuf_add(&transform->text, name.s, (size_t)name.len);
    return transform_take_text(transform, &joined) ? KSTR_NULL : joined;
}

/* `around` is a struct's schema with what it inherits: whether it is optional, and a default. */
static int plan_leaves(struct transform *transform, const struct connect_schema *around, struct kstr prefix,
                       struct plan_draft *draft) {
    for (int i = 0; i < around->fields_n; i++) {
        struct kstr name = join_names(transform, prefix, kstr_of(around->fields[i].name));
        if (!name.s) return OE_MALFORMED;

        struct connect_schema field = *around->fields[i].schema;
        field.is_optional |= around->is_optional;
        if (!field.default_value && around->default_value &&
            around->default_value->items[i].type != CONNECT_NULL)
            field.default_value = &around->default_value->items[i];

        if (field.type == CONNECT_MAP)
            return connect_fail(transform->error, OE_MALFORMED,
                                "The field '%s' is a map, which cannot be flattened.", name.s);
        if (field.type != CONNECT_STRUCT) {
            plan_add_field(draft, name.s, connect_schema_keep(transform->pool, &field), -1);
            continue;
        }

        int err = plan_leaves(transform, &field, name, draft);
        if (err) return err;
    }
    return 0;
}

static int plan_flat(struct transform *transform, const struct connect_schema *old,
                     struct plan_draft *draft) {
    return plan_leaves(transform, old, KSTR(""), draft);
}

/* Copies the leaves of a struct, which may be null, and returns the place after them. Java would put defaults
 * in place of nulls here; that is left to the converter, which can be told not to. */
static struct connect_value *copy_leaves(const struct connect_schema *schema,
                                         const struct connect_value *value, struct connect_value *to) {
    for (int i = 0; i < schema->fields_n; i++) {
        const struct connect_value *field = value->type == CONNECT_NULL ? value : &value->items[i];

        if (schema->fields[i].schema->type == CONNECT_STRUCT)
            to = copy_leaves(schema->fields[i].schema, field, to);
        else
            *to++ = *field;
    }
    return to;
}

static size_t count_entries(const struct connect_value *map) {
    size_t n = 0;

    for (int32_t i = 1; i < map->n; i += 2)
        n += map->items[i].type == CONNECT_MAP ? count_entries(&map->items[i]) : 1;
    return n;
}

static int copy_entries(struct transform *transform, const struct connect_value *map, struct kstr prefix,
                        struct connect_value **to) {
    for (int32_t i = 0; i < map->n; i += 2) {
        const struct connect_value *key = &map->items[i], *value = key + 1;
        if (key->type != CONNECT_STRING)
            return connect_fail(transform->error, OE_MALFORMED, "A map's key is not a string.");

        struct kstr name = join_names(transform, prefix, key->text);
        if (name.len < 0) return OE_MALFORMED;

        if (value->type != CONNECT_MAP) {
            *(*to)++ = connect_string(name);
            *(*to)++ = *value;
            continue;
        }

        int err = copy_entries(transform, value, name, to);
        if (err) return err;
    }
    return 0;
}

static int flatten_apply(struct transform *transform, struct connect_record *record) {
    struct connect_data *data = transform_operand(transform, record);
    const struct connect_data old = *data;
    if (old.value.type == CONNECT_NULL) return 0;

    int err = transform_need_fields(transform, data);
    if (err) return err;

    if (!old.schema) {
        struct connect_value *to =
            connect_value_open(CONNECT_MAP, 2 * count_entries(&old.value), transform->arena, &data->value);
        if (!to) return connect_fail_size(transform->error);

        err = copy_entries(transform, &old.value, KSTR(""), &to);
        return err ? err : transform_check_keys(transform, &data->value);
    }

    const struct transform_plan *plan;
    err = transform_find_plan(transform, old.schema, 0, plan_flat, &plan);
    struct connect_value *fields = err ? NULL : transform_follow_plan(transform, plan, data);
    if (!fields) return OE_MALFORMED;

    copy_leaves(old.schema, &old.value, fields);
    return 0;
}

TRANSFORM_PAIR(flatten, KAFKA_TRANSFORMS "Flatten", "Brings to the top the nested fields");
