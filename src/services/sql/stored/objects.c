#include "services/sql/stored/objects.h"

#include <stdio.h>

#include "base/json/member.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/sort.h"

const char *sql_object_kind_name(enum sql_object_kind kind) {
    static const char *const names[] = {"schema", "table", "view"};
    return names[kind];
}

bool sql_is_user_schema_name(const char *name) {
    /* "$user" is in everybody's search path, so a schema of that name could hide their topics. */
    static const char *const taken[] = {"", "$user", "information_schema", "latest", "ottla", "public"};
    for (size_t i = 0; i < sizeof taken / sizeof *taken; i++)
        if (!strcmp(name, taken[i])) return false;
    return !kstr_begins_with(kstr_of(name), "pg_") && !strchr(name, '.');
}

bool sql_type_can_be_declared(uint32_t type) {
    static const uint32_t scalars[] = {SQL_BOOL,        SQL_INT2,     SQL_INT4, SQL_INT8,    SQL_FLOAT4,
                                       SQL_FLOAT8,      SQL_NUMERIC,  SQL_TEXT, SQL_VARCHAR, SQL_BPCHAR,
                                       SQL_BYTEA,       SQL_UUID,     SQL_DATE, SQL_TIME,    SQL_TIMESTAMP,
                                       SQL_TIMESTAMPTZ, SQL_INTERVAL, SQL_JSON, SQL_JSONB};
    for (size_t i = 0; i < sizeof scalars / sizeof *scalars; i++)
        if (type == scalars[i] || type == sql_type_by_oid(scalars[i])->array) return true;
    return false;
}

bool sql_object_depends_on(const struct sql_object *view, const struct sql_object *needed) {
    if (view->kind != SQL_OBJECT_VIEW || needed->kind == SQL_OBJECT_TABLE) return false;
    if (needed->kind == SQL_OBJECT_SCHEMA) return !strcmp(view->schema, needed->name);

    for (int i = 0; i < view->reads_n; i++)
        if (!strcmp(view->reads[i].schema, needed->schema) && !strcmp(view->reads[i].name, needed->name))
            return true;
    return false;
}

/* ---- writing a record ---- */

void sql_object_key(const struct sql_object *object, char key[SQL_OBJECT_KEY_SIZE]) {
    if (object->kind == SQL_OBJECT_SCHEMA) {
        snprintf(key, SQL_OBJECT_KEY_SIZE, "schema/%s", object->name);
    } else if (object->kind == SQL_OBJECT_VIEW) {
        snprintf(key, SQL_OBJECT_KEY_SIZE, "view/%s.%s", object->schema, object->name);
    } else {
        char id[UUID_TEXT];
        uuid_format(&object->topic_id, id);
        snprintf(key, SQL_OBJECT_KEY_SIZE, "table/%s/%s", object->name, id);
    }
}

static void write_columns(const struct sql_object *object, struct json *json) {
    json_open_member(json, "columns", '[');
    for (int i = 0; i < object->columns_n; i++) {
        json_open(json, '{');
        json_text(json, "name", object->columns[i].name);
        json_int(json, "type", object->columns[i].type.oid);
        json_int(json, "modifier", object->columns[i].type.modifier);
        if (object->kind == SQL_OBJECT_VIEW) json_text(json, "from", object->query_names[i]);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void write_names(struct json *json, const char *member, const char *const *names, int n) {
    json_open_member(json, member, '[');
    for (int i = 0; i < n; i++) json_text(json, NULL, names[i]);
    json_close(json, ']');
}

static void write_query(const struct sql_object *view, struct json *json) {
    json_text(json, "text", view->text);

    json_open_member(json, "reads", '[');
    for (int i = 0; i < view->reads_n; i++) {
        json_open(json, '{');
        json_text(json, "schema", view->reads[i].schema);
        json_text(json, "name", view->reads[i].name);
        json_bool(json, "unqualified", view->reads[i].is_unqualified);
        write_names(json, "columns", view->reads[i].columns, view->reads[i].columns_n);
        json_close(json, '}');
    }
    json_close(json, ']');

    write_names(json, "topics", view->topics, view->topics_n);
}

void sql_object_write(const struct sql_object *object, struct json *value) {
    json_open(value, '{');
    json_text(value, "owner", object->owner);
    json_text(value, "origin", object->origin);
    json_int(value, "changed_ms", object->changed_ms);
    if (object->kind != SQL_OBJECT_SCHEMA) write_columns(object, value);
    if (object->kind == SQL_OBJECT_VIEW) write_query(object, value);
    json_close(value, '}');
}

/* ---- reading a record; false: it is malformed ---- */

static void *allocate(struct arena *arena, size_t count, size_t size) {
    void *items = arena_calloc(arena, count + 1, size);
    ASSERT(items);
    return items;
}

static char *copy_text(struct arena *arena, struct kstr text) {
    return memcpy(allocate(arena, (size_t)text.len, 1), text.s, (size_t)text.len);
}

/* Cuts `rest`, which is a copy of the key, into the object's names. */
static bool read_key(char *rest, struct sql_object *object) {
    const char *kind = strsep(&rest, "/");
    if (!rest) return false;

    if (!strcmp(kind, "schema")) {
        *object = (struct sql_object){SQL_OBJECT_SCHEMA, rest, rest};
        return sql_is_user_schema_name(rest);
    }
    if (!strcmp(kind, "table")) {
        *object = (struct sql_object){SQL_OBJECT_TABLE, "public", strsep(&rest, "/")};
        return rest && !uuid_parse(rest, &object->topic_id);
    }

    const char *schema = strsep(&rest, ".");
    *object = (struct sql_object){SQL_OBJECT_VIEW, schema, rest};
    return !strcmp(kind, "view") && rest && (!strcmp(schema, "public") || sql_is_user_schema_name(schema));
}

/* Casts trust a modifier to be one that the compiler could have made. */
static bool is_modifier_of(const struct sql_type_info *type, int32_t modifier) {
    enum { LENGTH_MAX = 10 << 20, PRECISION_MAX = 1000, SECOND_DIGITS_MAX = 6 };
    if (modifier == -1) return true;

    switch (type->element ?: type->oid) {
    case SQL_VARCHAR:
    case SQL_BPCHAR: return modifier > SQL_MODIFIER_BASE && modifier <= SQL_MODIFIER_BASE + LENGTH_MAX;
    case SQL_NUMERIC:
        return sql_modifier_precision(modifier) >= 1 && sql_modifier_precision(modifier) <= PRECISION_MAX;
    case SQL_TIME:
    case SQL_TIMESTAMP:
    case SQL_TIMESTAMPTZ: return modifier <= SECOND_DIGITS_MAX;
    case SQL_INTERVAL:
        return (modifier & UINT16_MAX) <= SECOND_DIGITS_MAX || (modifier & UINT16_MAX) == UINT16_MAX;
    default: return false;
    }
}

static bool read_columns(const struct jvalue *list, struct arena *arena, struct sql_object *object) {
    if (jvalue_count(list) >
        (object->kind == SQL_OBJECT_TABLE ? SQL_DECLARED_COLUMNS_MAX : SQL_OBJECT_COLUMNS_MAX))
        return false;

    struct sql_column *columns = allocate(arena, jvalue_count(list), sizeof *columns);
    const char **names = (const char **)allocate(arena, jvalue_count(list), sizeof *names);
    object->columns = columns;
    object->query_names = names;
    object->columns_n = (int)jvalue_count(list);

    for (size_t i = 0; i < jvalue_count(list); i++) {
        const struct jvalue *column = jvalue_item(list, i);
        int64_t type, modifier;
        if (!jvalue_text_at(column, "name") ||
            !jvalue_integer(jvalue_get(column, "type"), 1, INT32_MAX, &type) ||
            !sql_type_by_oid((uint32_t)type) ||
            !jvalue_integer(jvalue_get(column, "modifier"), -1, INT32_MAX, &modifier))
            return false;
        if (object->kind == SQL_OBJECT_TABLE &&
            (!sql_type_can_be_declared((uint32_t)type) ||
             !is_modifier_of(sql_type_by_oid((uint32_t)type), (int32_t)modifier)))
            return false;

        columns[i] = (struct sql_column){jvalue_text_at(column, "name"), {(uint32_t)type, (int32_t)modifier}};
        names[i] = jvalue_text_at(column, "from") ?: columns[i].name;
    }
    return true;
}

static const char *const *read_names(const struct jvalue *list, struct arena *arena, int *n) {
    const char **names = (const char **)allocate(arena, jvalue_count(list), sizeof *names);
    const struct jvalue *item;
    for (size_t i = 0; (item = jvalue_item(list, i)); i++)
        if (jvalue_text(item)) names[(*n)++] = jvalue_text(item);
    return names;
}

static bool read_query(const struct jvalue *root, struct arena *arena, struct sql_object *view) {
    const struct jvalue *list = jvalue_get(root, "reads"), *item;
    struct sql_reference *reads = allocate(arena, jvalue_count(list), sizeof *reads);
    for (size_t i = 0; (item = jvalue_item(list, i)); i++) {
        reads[view->reads_n++] =
            (struct sql_reference){jvalue_text_at(item, "schema"), jvalue_text_at(item, "name"),
                                   jvalue_is(jvalue_get(item, "unqualified"), J_TRUE)};
        if (!reads[i].schema || !reads[i].name) return false;
        reads[i].columns = read_names(jvalue_get(item, "columns"), arena, &reads[i].columns_n);
    }

    view->reads = reads;
    view->topics = read_names(jvalue_get(root, "topics"), arena, &view->topics_n);
    view->text = jvalue_text_at(root, "text");
    return view->text != NULL;
}

/* ---- the list ---- */

struct sql_objects *sql_objects_create(void) {
    struct sql_objects *objects = xcalloc(1, sizeof *objects);
    arena_init(&objects->arena, SIZE_MAX / 2); /* the state table limits the records */
    objects->holders = 1;
    return objects;
}

void sql_objects_release(struct sql_objects *objects) {
    if (!objects || --objects->holders) return;

    vec_free(objects);
    arena_free(&objects->arena);
    free(objects);
}

void sql_objects_add(struct sql_objects *objects, struct kstr key, struct kstr value) {
    struct arena *arena = &objects->arena;
    struct sql_object object;
    if (key.len <= 0 || key.len >= SQL_OBJECT_KEY_SIZE - 1 || memchr(key.s, 0, (size_t)key.len)) return;
    if (value.len <= 0 || value.len > SQL_OBJECT_BYTES || !read_key(copy_text(arena, key), &object)) return;

    const struct jvalue *root =
        jvalue_load(value.s, (size_t)value.len, (struct jvalue_rules){0}, arena, NULL);
    object.owner = jvalue_text_at(root, "owner");
    object.origin = jvalue_text_at(root, "origin");
    if (!object.owner || !object.origin || !read_columns(jvalue_get(root, "columns"), arena, &object)) return;
    if (!jvalue_integer(jvalue_get(root, "changed_ms"), 0, INT64_MAX / 2, &object.changed_ms)) return;
    if (object.kind == SQL_OBJECT_VIEW && !read_query(root, arena, &object)) return;

    object.key = copy_text(arena, key);
    object.value = copy_text(arena, value);
    vec_push(objects, object);
}

void sql_objects_sort(struct sql_objects *objects) { sort_by(objects->at, objects->n, key); }

const struct sql_object *sql_objects_get(const struct sql_objects *objects, const char *key) {
    return sorted_find(objects->at, objects->n, key, key);
}

static const struct sql_object *find_by_names(const struct sql_objects *objects, struct sql_object wanted) {
    char key[SQL_OBJECT_KEY_SIZE];
    sql_object_key(&wanted, key);
    return sql_objects_get(objects, key);
}

const struct sql_object *sql_objects_schema(const struct sql_objects *objects, const char *name) {
    return find_by_names(objects, (struct sql_object){SQL_OBJECT_SCHEMA, name, name});
}

const struct sql_object *sql_objects_view(const struct sql_objects *objects, const char *schema,
                                          const char *name) {
    if (strchr(schema, '.')) return NULL;
    return find_by_names(objects, (struct sql_object){SQL_OBJECT_VIEW, schema, name});
}

const struct sql_object *sql_objects_table(const struct sql_objects *objects, const char *topic,
                                           struct uuid topic_id) {
    return find_by_names(objects, (struct sql_object){SQL_OBJECT_TABLE, "public", topic, topic_id});
}
