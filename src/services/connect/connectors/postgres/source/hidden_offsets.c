/* Keeps the entries of hidden_columns.h, and each table's parents and key columns, among the offsets. */
#include <inttypes.h>

#include "base/json/json.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/events.h"
#include "services/connect/connectors/postgres/source/hidden_columns.h"

#define COLUMN_PARTITION SOURCE_PRIVATE_PARTITION "\"hidden_column %" PRId64 ".%" PRId64 " %" PRIx64 "\"}"
#define TABLE_PARTITION SOURCE_PRIVATE_PARTITION "\"key_columns %" PRId64 "\"}"

enum { JSON_MEMORY = 1 << 20, NUMBER_MAX = 1600 /* PostgreSQL's limit */ };

/* Values of "evidence" from this one on mean a suspicion. */
enum { EVIDENCE_SUSPECTED = 2, EVIDENCE_OF_PATTERN = 3 };

struct cdc_seen_table *cdc_hidden_find_table(struct cdc_hidden_columns *hidden, int64_t id) {
    struct cdc_seen_table *seen = hashmap_get(&hidden->tables, &id, sizeof id);
    if (seen) return seen;

    seen = xcalloc(1, sizeof *seen);
    seen->id = id;
    hashmap_put(&hidden->tables, &seen->id, sizeof seen->id, seen);
    return seen;
}

bool cdc_seen_table_add_parent(struct cdc_seen_table *seen, uint32_t id, const char *schema,
                               const char *name) {
    vec_each (parent, &seen->parents)
        if (parent->id == id && !strcmp(parent->schema, schema) && !strcmp(parent->name, name)) return false;

    vec_push(&seen->parents, (struct cdc_parent){id, xstrdup(schema), xstrdup(name)});
    return true;
}

static void load_parents(struct cdc_hidden_columns *hidden, int64_t table_id, const struct jvalue *parents) {
    const struct jvalue *parent;
    for (size_t i = 0; (parent = jvalue_item(parents, i)); i++) {
        int64_t id;
        const char *schema = jvalue_text(jvalue_get(parent, "schema"));
        const char *name = jvalue_text(jvalue_get(parent, "table"));
        if (schema && name && jvalue_integer(jvalue_get(parent, "oid"), 1, UINT32_MAX, &id))
            cdc_seen_table_add_parent(cdc_hidden_find_table(hidden, table_id), (uint32_t)id, schema, name);
    }
}

/* Any other offset is ignored. Older ones have a table's parents in an offset of their own. */
static void load_offset(struct cdc_hidden_columns *hidden, const struct jvalue *json) {
    struct cdc_hidden_column column = {0};
    jvalue_integer(jvalue_get(json, "oid"), 0, INT64_MAX, &column.table_id);
    load_parents(hidden, column.table_id, jvalue_get(json, "parents"));

    const char *key_columns = jvalue_text(jvalue_get(json, "key_columns"));
    struct cdc_seen_table *seen = key_columns ? cdc_hidden_find_table(hidden, column.table_id) : NULL;
    if (seen && !seen->key_columns) {
        seen->key_columns = xstrdup(key_columns);
        seen->is_key_reviewed = jvalue_is(jvalue_get(json, "reviewed"), J_TRUE);
        seen->is_stray = jvalue_is(jvalue_get(json, "stray"), J_TRUE);
        jvalue_integer(jvalue_get(json, "last_column"), 0, NUMBER_MAX, &seen->last_column);
    }

    const char *schema = jvalue_text(jvalue_get(json, "schema"));
    const char *table = jvalue_text(jvalue_get(json, "table"));
    const char *name = jvalue_text(jvalue_get(json, "hidden_column"));
    if (!schema || !table || !name ||
        !jvalue_integer(jvalue_get(json, "number"), 1, NUMBER_MAX, &column.number))
        return;

    int64_t evidence = 0;
    jvalue_integer(jvalue_get(json, "evidence"), 0, INT64_MAX, &evidence);
    jvalue_integer(jvalue_get(json, "dropped_lsn"), 0, INT64_MAX, &column.dropped_lsn);
    column.schema = xstrdup(schema);
    column.table = xstrdup(table);
    column.name = xstrdup(name);
    column.is_suspected = evidence >= EVIDENCE_SUSPECTED;
    column.is_inherited = jvalue_is(jvalue_get(json, "is_inherited"), J_TRUE);
    column.is_of_parent = jvalue_is(jvalue_get(json, "is_of_parent"), J_TRUE);
    vec_push(&hidden->all, column);
}

void cdc_hidden_load(struct cdc_hidden_columns *hidden, const struct source_offset *offsets, int offsets_n) {
    struct arena arena;
    arena_init(&arena, JSON_MEMORY);
    for (int i = 0; i < offsets_n; i++) {
        char why[JVALUE_WHY];
        struct kstr offset = offsets[i].offset;
        if (offset.len > 0)
            load_offset(hidden, jvalue_load(offset.s, (size_t)offset.len,
                                            (struct jvalue_rules){.c_strings = true}, &arena, why));
        arena_reset(&arena);
    }
    arena_free(&arena);
}

void cdc_hidden_free(struct cdc_hidden_columns *hidden) {
    vec_each (column, &hidden->all) {
        free(column->schema);
        free(column->table);
        free(column->name);
    }
    vec_free(&hidden->all);

    hashmap_each (struct cdc_seen_table, seen, &hidden->tables) {
        cdc_parents_free(&seen->parents);
        free(seen->key_columns);
    }
    hashmap_free_with_values(&hidden->tables);
    hashmap_free_with_values(&hidden->seen_versions);
}

static void write_column(const struct cdc_hidden_column *column, struct json *json) {
    json_open(json, '{');
    json_int(json, "oid", column->table_id);
    json_int(json, "number", column->number);
    json_int(json, "evidence", column->is_suspected ? EVIDENCE_OF_PATTERN : 0);
    json_int(json, "dropped_lsn", column->dropped_lsn);
    json_bool(json, "is_inherited", column->is_inherited);
    json_bool(json, "is_of_parent", column->is_of_parent);
    json_text(json, "schema", column->schema);
    json_text(json, "table", column->table);
    json_text(json, "hidden_column", column->name);
    json_close(json, '}');
}

static void write_table(struct cdc_seen_table *seen, struct json *json) {
    json_open(json, '{');
    json_int(json, "oid", seen->id);
    json_int(json, "last_column", seen->last_column);
    json_text(json, "key_columns", seen->key_columns ?: "");
    json_bool(json, "reviewed", seen->is_key_reviewed);
    json_bool(json, "stray", seen->is_stray);

    json_open_member(json, "parents", '[');
    vec_each (parent, &seen->parents) {
        json_open(json, '{');
        json_int(json, "oid", parent->id);
        json_text(json, "schema", parent->schema);
        json_text(json, "table", parent->name);
        json_close(json, '}');
    }
    json_close(json, ']');
    json_close(json, '}');
}

static uint64_t hash_names(const struct cdc_hidden_column *column) {
    uint64_t hash = hash_bytes(column->schema, strlen(column->schema), 0);
    hash = hash_bytes(column->table, strlen(column->table), hash);
    return hash_bytes(column->name, strlen(column->name), hash);
}

/* Frees the JSON. `partition` is NULL if the arena was full. */
static int add_offset(struct source_batch *batch, const char *partition, struct json *json,
                      struct connect_error *error) {
    const char *offset = arena_strndup(batch->arena, strbuf_str(&json->out), json->out.len);
    strbuf_free(&json->out);
    if (!partition || !offset) return cdc_fail_size(NULL, error);

    vec_push(&batch->offsets, (struct source_offset){kstr_of(partition), kstr_of(offset)});
    return 0;
}

int cdc_hidden_store(struct cdc_hidden_columns *hidden, struct source_batch *batch,
                     struct connect_error *error) {
    if (!hidden->has_unstored) return 0;
    hidden->has_unstored = false;

    int rc = 0;
    vec_each (column, &hidden->all) {
        if (rc || !column->is_unstored) continue;
        column->is_unstored = false;

        struct json json = {.out.limit = JSON_MEMORY};
        write_column(column, &json);
        const char *partition = arena_printf(batch->arena, COLUMN_PARTITION, column->table_id, column->number,
                                             hash_names(column));
        rc = add_offset(batch, partition, &json, error);
    }

    hashmap_each (struct cdc_seen_table, seen, &hidden->tables) {
        if (rc || !seen->is_unstored) continue;
        seen->is_unstored = false;

        struct json json = {.out.limit = JSON_MEMORY};
        write_table(seen, &json);
        rc = add_offset(batch, arena_printf(batch->arena, TABLE_PARTITION, seen->id), &json, error);
    }
    return rc;
}
