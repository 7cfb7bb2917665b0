/* The transformations that add, drop and rename fields: ReplaceField, InsertField and SetSchemaMetadata. */
#include "services/connect/transforms/transform.h"

/* ---- ReplaceField ---- */

struct replace_field {
    struct transform base;
    struct name_list excluded, included;
    struct name_list old_names;
    const char **new_names;
};

static const struct connect_key replace_field_keys[] = {
    {"exclude", CONNECT_KEY_LIST, CONNECT_IMPORTANT, "", "The fields to drop."},
    {"include", CONNECT_KEY_LIST, CONNECT_IMPORTANT, "", "If any are named, all other fields are dropped."},
    {"renames", CONNECT_KEY_LIST, CONNECT_IMPORTANT, "", "The fields to rename, such as old:new,a:b."},
    CONNECT_OLD_NAME("blacklist", "exclude"),
    CONNECT_OLD_NAME("whitelist", "include"),
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static int replace_field_configure(struct transform *transform, const struct connect_config *config) {
    struct replace_field *replace = (struct replace_field *)transform;
    struct name_list *renames = &replace->old_names;

    int err = transform_read_list(transform, config, "exclude", false, &replace->excluded);
    if (!err) err = transform_read_list(transform, config, "include", false, &replace->included);
    if (!err) err = transform_read_list(transform, config, "renames", false, renames);
    if (err) return err;

    replace->new_names = arena_calloc(&transform->settings, (size_t)renames->n, sizeof *replace->new_names);
    if (!replace->new_names) return transform_refuse(transform, "renames", "The list is too long.");

    for (int i = 0; i < renames->n; i++) {
        struct name_list parts;
        err = transform_split_item(transform, "renames", renames->at[i], &parts);
        if (err) return err;
        if (parts.n != 2)
            return transform_refuse(transform, "renames", "'%s' is not OLD:NEW.", renames->at[i]);

        renames->at[i] = parts.at[0];
        replace->new_names[i] = parts.at[1];
    }
    return 0;
}

static bool is_kept(const struct replace_field *replace, struct kstr name) {
    return name_list_find(&replace->excluded, name) < 0 &&
           (!replace->included.n || name_list_find(&replace->included, name) >= 0);
}

static int plan_replacement(struct transform *transform, const struct connect_schema *old,
                            struct plan_draft *draft) {
    const struct replace_field *replace = (struct replace_field *)transform;

    for (int i = 0; i < old->fields_n; i++) {
        const char *name = old->fields[i].name;
        if (!is_kept(replace, kstr_of(name))) continue;

        int rename = name_list_find(&replace->old_names, kstr_of(name));
        plan_add_field(draft, rename < 0 ? name : replace->new_names[rename], old->fields[i].schema, i);
    }
    return 0;
}

static int replace_entries(struct replace_field *replace, struct connect_value *map) {
    const struct connect_value old = *map;
    struct connect_value *items = connect_value_open(CONNECT_MAP, (size_t)old.n, replace->base.arena, map);
    if (!items) return connect_fail_size(replace->base.error);

    map->n = 0;
    for (int32_t i = 0; i < old.n; i += 2) {
        struct kstr name = old.items[i].type == CONNECT_STRING ? old.items[i].text : KSTR_NULL;
        if (!is_kept(replace, name)) continue;

        int rename = name_list_find(&replace->old_names, name);
        items[map->n++] = rename < 0 ? old.items[i] : connect_string(kstr_of(replace->new_names[rename]));
        items[map->n++] = old.items[i + 1];
    }

    /* If two fields get the same name, Java keeps either one. */
    return replace->old_names.n ? transform_check_keys(&replace->base, map) : 0;
}

static int replace_field_apply(struct transform *transform, struct connect_record *record) {
    struct connect_data *data = transform_operand(transform, record);
    if (data->value.type == CONNECT_NULL) return 0;

    int err = transform_need_fields(transform, data);
    if (err) return err;
    if (!data->schema) return replace_entries((struct replace_field *)transform, &data->value);
    return transform_reshape(transform, plan_replacement, data);
}

TRANSFORM_PAIR(replace_field, KAFKA_TRANSFORMS "ReplaceField", "Drops or renames fields");

/* ---- InsertField ---- */

/* In the order of their keys, and of the new fields. */
enum inserted {
    INSERTED_TOPIC,
    INSERTED_PARTITION,
    INSERTED_OFFSET,
    INSERTED_TIMESTAMP,
    INSERTED_STATIC,
    INSERTED_KINDS
};

struct insert_field {
    struct transform base;
    const char *names[INSERTED_KINDS]; /* NULL: it is not inserted */
    bool is_required[INSERTED_KINDS];
    struct kstr static_value;
};

#define REQUIRED_BY_MARK " With ! after it, the field is not optional."

static const struct connect_key insert_field_keys[] = {
    {"topic.field", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL, "A name for the topic." REQUIRED_BY_MARK},
    {"partition.field", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL,
     "A name for the partition." REQUIRED_BY_MARK},
    {"offset.field", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL,
     "A name for the offset, in a sink." REQUIRED_BY_MARK},
    {"timestamp.field", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL,
     "A name for the record's time." REQUIRED_BY_MARK},
    {"static.field", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL,
     "A name for static.value." REQUIRED_BY_MARK},
    {"static.value", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL, "The text of static.field."},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static int insert_field_configure(struct transform *transform, const struct connect_config *config) {
    struct insert_field *insert = (struct insert_field *)transform;
    bool has_any = false;

    for (int kind = 0; kind < INSERTED_KINDS; kind++) {
        const char *key = insert_field_keys[kind].name, *name = connect_config_text(config, key);
        if (!name) continue;

        size_t len = strlen(name);
        insert->is_required[kind] = len && name[len - 1] == '!';
        if (len && strchr("!?", name[len - 1])) len--;
        insert->names[kind] = arena_strndup(&transform->settings, name, len);
        if (!insert->names[kind]) return transform_refuse(transform, key, "The name is too long.");
        has_any = true;
    }
    if (!has_any) return transform_refuse(transform, "static.field", "Name at least one field to insert.");

    insert->static_value = kstr_of(connect_config_text(config, "static.value"));
    if (insert->names[INSERTED_STATIC] && insert->static_value.len < 0)
        return transform_refuse(transform, "static.value", "static.field needs a value.");
    return 0;
}

static int plan_insertion(struct transform *transform, const struct connect_schema *old,
                          struct plan_draft *draft) {
    static const enum connect_type types[] = {CONNECT_STRING, CONNECT_INT32, CONNECT_INT64, CONNECT_INT64,
                                              CONNECT_STRING};
    const struct insert_field *insert = (struct insert_field *)transform;

    plan_add_old_fields(draft, old);
    for (int kind = 0; kind < INSERTED_KINDS; kind++) {
        if (!insert->names[kind]) continue;

        const struct connect_schema *schema = connect_schema_plain(types[kind], false);
        if (kind == INSERTED_TIMESTAMP)
            schema = connect_schema_logical(transform->pool, CONNECT_AS_TIMESTAMP, 0);
        schema = connect_schema_optional(transform->pool, schema, !insert->is_required[kind]);
        plan_add_field(draft, insert->names[kind], schema, -1);
    }
    return 0;
}

static int insert_field_apply(struct transform *transform, struct connect_record *record) {
    const struct insert_field *insert = (struct insert_field *)transform;
    struct connect_data *data = transform_operand(transform, record);
    if (data->value.type == CONNECT_NULL) return 0;

    int err = transform_need_fields(transform, data);
    if (err) return err;
    if (insert->names[INSERTED_OFFSET] && !record->origin.topic)
        return connect_fail(transform->error, OE_INVALID, "offset.field works only in a sink connector.");

    const struct connect_value values[INSERTED_KINDS] = {
        connect_string(kstr_of(record->topic)),
        connect_integer(record->partition < 0 ? CONNECT_NULL : CONNECT_INT32, record->partition),
        connect_integer(CONNECT_INT64, record->origin.offset),
        connect_integer(record->timestamp < 0 ? CONNECT_NULL : CONNECT_INT64, record->timestamp),
        connect_string(insert->static_value),
    };

    if (!data->schema) {
        for (int kind = 0; kind < INSERTED_KINDS && !err; kind++)
            if (insert->names[kind] && values[kind].type != CONNECT_NULL)
                err = transform_put_entry(transform, &data->value, insert->names[kind], values[kind]);
        return err;
    }

    const struct transform_plan *plan;
    int next = data->schema->fields_n;
    err = transform_find_plan(transform, data->schema, 0, plan_insertion, &plan);
    struct connect_value *fields = err ? NULL : transform_follow_plan(transform, plan, data);
    if (!fields) return OE_MALFORMED;

    for (int kind = 0; kind < INSERTED_KINDS; kind++)
        if (insert->names[kind]) fields[next++] = values[kind];
    return 0;
}

TRANSFORM_PAIR(insert_field, KAFKA_TRANSFORMS "InsertField", "Adds to the fields");

/* ---- SetSchemaMetadata ---- */

struct set_schema {
    struct transform base;
    const char *name; /* or NULL */
    int32_t version;  /* or 0 */
};

static const struct connect_key set_schema_keys[] = {
    {"schema.name", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL, "The schema's new name."},
    {"schema.version", CONNECT_KEY_INT, CONNECT_IMPORTANT, NULL, "The schema's new version.", NULL, 1,
     INT32_MAX},
    TRANSFORM_DEFAULTS_KEY,
    {0},
};

static int set_schema_configure(struct transform *transform, const struct connect_config *config) {
    struct set_schema *set = (struct set_schema *)transform;

    set->name = connect_config_text(config, "schema.name");
    set->version = (int32_t)connect_config_number(config, "schema.version");
    return set->name || set->version
               ? 0
               : transform_refuse(transform, "schema.name", "Set a name, a version or both.");
}

static int plan_metadata(struct transform *transform, const struct connect_schema *old,
                         struct plan_draft *draft) {
    const struct set_schema *set = (struct set_schema *)transform;

    draft->schema = *old;
    if (set->name) draft->schema.name = set->name;
    if (set->version) draft->schema.version = set->version;
    plan_add_old_fields(draft, old);
    return 0;
}

static int set_schema_apply(struct transform *transform, struct connect_record *record) {
    struct connect_data *data = transform_operand(transform, record);

    if (data->value.type == CONNECT_STRUCT) return transform_reshape(transform, plan_metadata, data);
    if (!data->schema && data->value.type == CONNECT_NULL) return 0;
    if (!data->schema)
        return connect_fail(transform->error, OE_MALFORMED,
                            "There is no schema to change: check the converter.");

    const struct transform_plan *plan;
    int err = transform_find_plan(transform, data->schema, 0, plan_metadata, &plan);
    if (!err) data->schema = plan->schema;
    return err;
}

TRANSFORM_PAIR(set_schema, KAFKA_TRANSFORMS "SetSchemaMetadata", "Names or numbers the schema");
