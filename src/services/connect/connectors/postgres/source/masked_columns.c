#include "services/connect/connectors/postgres/source/masked_columns.h"

#include <inttypes.h>

#include "base/json/value.h"
#include "base/json/json.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/events.h"

#define PARTITION SOURCE_PRIVATE_PARTITION "\"masked_column %" PRId64 ".%" PRId64 "\"}"

enum { JSON_MEMORY = 1 << 20 };

/* ---- storing ---- */

static void free_names(struct cdc_masked_column *column) {
    free(column->schema);
    free(column->table);
    free(column->name);
}

/* Any other offset is ignored. */
static void load_column(struct cdc_masked_columns *masked, struct kstr offset, struct arena *arena) {
    char why[JVALUE_WHY];
    const struct jvalue *json =
        jvalue_load(offset.s, (size_t)offset.len, (struct jvalue_rules){.c_strings = true}, arena, why);
    const char *schema = jvalue_text(jvalue_get(json, "schema"));
    const char *table = jvalue_text(jvalue_get(json, "table"));
    const char *name = jvalue_text(jvalue_get(json, "masked_column"));
    if (!schema || !table || !name) return;

    struct cdc_masked_column column = {
        .schema = xstrdup(schema), .table = xstrdup(table), .name = xstrdup(name)};
    jvalue_integer(jvalue_get(json, "oid"), 0, INT64_MAX, &column.table_id);
    jvalue_integer(jvalue_get(json, "number"), 0, INT64_MAX, &column.number);
    vec_push(&masked->all, column);
}

void cdc_masked_load(struct cdc_masked_columns *masked, const struct source_offset *offsets, int offsets_n) {
    struct arena arena;
    arena_init(&arena, JSON_MEMORY);
    for (int i = 0; i < offsets_n; i++) {
        if (offsets[i].offset.len > 0) load_column(masked, offsets[i].offset, &arena);
        arena_reset(&arena);
    }
    arena_free(&arena);
}

void cdc_masked_free(struct cdc_masked_columns *masked) {
    vec_each (column, &masked->all) free_names(column);
    vec_free(&masked->all);
}

/* NULL: the arena is full. */
static const char *write_offset(const struct cdc_masked_column *column, struct arena *arena) {
    struct json json = {0};
    strbuf_init(&json.out, JSON_MEMORY);
    json_open(&json, '{');
    json_int(&json, "oid", column->table_id);
    json_int(&json, "number", column->number);
    json_text(&json, "schema", column->schema);
    json_text(&json, "table", column->table);
    json_text(&json, "masked_column", column->name);
    json_close(&json, '}');

    const char *offset = arena_strndup(arena, strbuf_str(&json.out), json.out.len);
    strbuf_free(&json.out);
    return offset;
}

int cdc_masked_store(struct cdc_masked_columns *masked, struct source_batch *batch,
                     struct connect_error *error) {
    if (!masked->has_unstored) return 0;
    masked->has_unstored = false;

    vec_each (column, &masked->all) {
        if (!column->is_unstored) continue;
        column->is_unstored = false;

        const char *partition = arena_printf(batch->arena, PARTITION, column->table_id, column->number);
        const char *offset = write_offset(column, batch->arena);
        if (!partition || !offset) return cdc_fail_size(NULL, error);
        vec_push(&batch->offsets, (struct source_offset){kstr_of(partition), kstr_of(offset)});
    }
    return 0;
}

/* ---- comparing ---- */

enum protection { UNPROTECTED, SHORTENED, HIDDEN };

static enum protection find_protection(const struct cdc_settings *settings, const char *schema,
                                       const char *table, const char *column) {
    enum protection protection = UNPROTECTED;
    for (int i = 0; i < settings->masks.n && protection != HIDDEN; i++) {
        const struct cdc_mask *mask = &settings->masks.at[i];
        if (cdc_patterns_find(&mask->columns, schema, table, column) >= 0)
            protection = mask->kind == CDC_MASK_TRUNCATE ? SHORTENED : HIDDEN;
    }
    return protection;
}

static bool is_exposed(const struct cdc_masked_column *known, const struct cdc_table *table, const char *name,
                       const struct cdc_settings *settings) {
    return find_protection(settings, table->schema, table->name, name) <
           find_protection(settings, known->schema, known->table, known->name);
}

static void note_column(struct cdc_masked_columns *masked, const struct cdc_table *table,
                        const struct cdc_column *column, const struct cdc_settings *settings) {
    for (int i = 0; i < masked->all.n; i++) {
        struct cdc_masked_column *known = &masked->all.at[i];
        if (known->table_id != table->id || known->number != column->number) continue;

        bool has_same_name = !strcmp(known->schema, table->schema) && !strcmp(known->table, table->name) &&
                             !strcmp(known->name, column->name);
        if (has_same_name || is_exposed(known, table, column->name, settings)) return;
        free_names(known);
        vec_swap_remove(&masked->all, i);
        break;
    }

    struct cdc_masked_column noted = {table->id,
                                      column->number,
                                      xstrdup(table->schema),
                                      xstrdup(table->name),
                                      xstrdup(column->name),
                                      .is_unstored = true};
    vec_push(&masked->all, noted);
    masked->has_unstored = true;
}

void cdc_masked_note(struct cdc_masked_columns *masked, const struct cdc_table *table,
                     const struct cdc_settings *settings) {
    for (int i = 0; i < table->columns_n; i++) {
        const struct cdc_column *column = &table->columns[i];
        if (column->number &&
            find_protection(settings, table->schema, table->name, column->name) != UNPROTECTED)
            note_column(masked, table, column, settings);
    }
}

/* A change has only its columns' names. If the catalog no longer has a name, the other columns narrow down
 * which one it was. */
static bool may_be_same(const struct cdc_masked_column *known, const struct cdc_table *table, int place) {
    const struct cdc_column *column = &table->columns[place];
    if (column->number) return column->number == known->number;
    if (column->type.kind != CDC_TEXT || place >= known->number) return false;

    for (int i = 0; i < table->columns_n; i++) {
        const struct cdc_column *other = &table->columns[i];
        if (!other->number && !strcmp(other->name, known->name)) return i == place;
        if (other->number && (i < place ? other->number >= known->number : other->number <= known->number))
            return false;
    }
    return true;
}

int cdc_masked_check(struct cdc_masked_columns *masked, const struct cdc_table *table,
                     const struct cdc_settings *settings, struct connect_error *error) {
    vec_each (known, &masked->all) {
        for (int i = 0; known->table_id == table->id && i < table->columns_n; i++) {
            const struct cdc_column *column = &table->columns[i];
            if (column->is_in_value && may_be_same(known, table, i) &&
                is_exposed(known, table, column->name, settings))
                return connect_fail(error, OE_INVALID,
                                    "The masked column %s.%s.%s appears under the name %s.%s.%s, which its "
                                    "mask does not match. Add that name to the mask. To send the column "
                                    "unmasked, remove the first name instead.",
                                    known->schema, known->table, known->name, table->schema, table->name,
                                    column->name);
        }
    }
    return 0;
}
