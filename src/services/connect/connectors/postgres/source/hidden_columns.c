#include "services/connect/connectors/postgres/source/hidden_columns.h"

#include <inttypes.h>

#include "base/json/value.h"
#include "base/json/json.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/events.h"

#define PARTITION SOURCE_PRIVATE_PARTITION "\"hidden_column %" PRId64 ".%" PRId64 "\"}"

enum { JSON_MEMORY = 1 << 20 };

/* ---- storing ---- */

static void free_names(struct cdc_hidden_column *column) {
    free(column->schema);
    free(column->table);
    free(column->name);
}

/* Any other offset is ignored. */
static void load_column(struct cdc_hidden_columns *hidden, struct kstr offset, struct arena *arena) {
    char why[JVALUE_WHY];
    const struct jvalue *json =
        jvalue_load(offset.s, (size_t)offset.len, (struct jvalue_rules){.c_strings = true}, arena, why);
    const char *schema = jvalue_text(jvalue_get(json, "schema"));
    const char *table = jvalue_text(jvalue_get(json, "table"));
    const char *name = jvalue_text(jvalue_get(json, "hidden_column"));
    if (!schema || !table || !name) return;

    struct cdc_hidden_column column = {
        .schema = xstrdup(schema), .table = xstrdup(table), .name = xstrdup(name)};
    jvalue_integer(jvalue_get(json, "oid"), 0, INT64_MAX, &column.table_id);
    jvalue_integer(jvalue_get(json, "number"), 0, INT64_MAX, &column.number);
    vec_push(&hidden->all, column);
}

void cdc_hidden_load(struct cdc_hidden_columns *hidden, const struct source_offset *offsets, int offsets_n) {
    struct arena arena;
    arena_init(&arena, JSON_MEMORY);
    for (int i = 0; i < offsets_n; i++) {
        if (offsets[i].offset.len > 0) load_column(hidden, offsets[i].offset, &arena);
        arena_reset(&arena);
    }
    arena_free(&arena);
}

void cdc_hidden_free(struct cdc_hidden_columns *hidden) {
    vec_each (column, &hidden->all) free_names(column);
    vec_free(&hidden->all);
}

/* NULL: the arena is full. */
static const char *write_offset(const struct cdc_hidden_column *column, struct arena *arena) {
    struct json json = {0};
    strbuf_init(&json.out, JSON_MEMORY);
    json_open(&json, '{');
    json_int(&json, "oid", column->table_id);
    json_int(&json, "number", column->number);
    json_text(&json, "schema", column->schema);
    json_text(&json, "table", column->table);
    json_text(&json, "hidden_column", column->name);
    json_close(&json, '}');

    const char *offset = arena_strndup(arena, strbuf_str(&json.out), json.out.len);
    strbuf_free(&json.out);
    return offset;
}

int cdc_hidden_store(struct cdc_hidden_columns *hidden, struct source_batch *batch,
                     struct connect_error *error) {
    if (!hidden->has_unstored) return 0;
    hidden->has_unstored = false;

    vec_each (column, &hidden->all) {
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

static bool is_excluded(const struct cdc_settings *settings, const char *schema, const char *table,
                        const char *column) {
    return cdc_patterns_find(&settings->columns.exclude, schema, table, column) >= 0;
}

static enum protection find_protection(const struct cdc_settings *settings, const char *schema,
                                       const char *table, const char *column) {
    enum protection protection = is_excluded(settings, schema, table, column) ? HIDDEN : UNPROTECTED;
    for (int i = 0; i < settings->masks.n && protection != HIDDEN; i++) {
        const struct cdc_mask *mask = &settings->masks.at[i];
        if (cdc_patterns_find(&mask->columns, schema, table, column) >= 0)
            protection = mask->kind == CDC_MASK_TRUNCATE ? SHORTENED : HIDDEN;
    }
    return protection;
}

static bool is_exposed(const struct cdc_hidden_column *known, const struct cdc_table *table, const char *name,
                       const struct cdc_settings *settings) {
    return find_protection(settings, table->schema, table->name, name) <
           find_protection(settings, known->schema, known->table, known->name);
}

static void note_column(struct cdc_hidden_columns *hidden, const struct cdc_table *table,
                        const struct cdc_column *column, int number, const struct cdc_settings *settings) {
    for (int i = 0; i < hidden->all.n; i++) {
        struct cdc_hidden_column *known = &hidden->all.at[i];
        if (known->table_id != table->id || known->number != number) continue;

        bool has_same_name = !strcmp(known->schema, table->schema) && !strcmp(known->table, table->name) &&
                             !strcmp(known->name, column->name);
        if (has_same_name || is_exposed(known, table, column->name, settings)) return;
        free_names(known);
        vec_swap_remove(&hidden->all, i);
        break;
    }

    struct cdc_hidden_column noted = {
        table->id,          number, xstrdup(table->schema), xstrdup(table->name), xstrdup(column->name),
        .is_unstored = true};
    vec_push(&hidden->all, noted);
    hidden->has_unstored = true;
}

static bool is_name_known(struct cdc_hidden_columns *hidden, const struct cdc_table *table,
                          const char *name) {
    vec_each (known, &hidden->all)
        if (known->table_id == table->id && !strcmp(known->name, name)) return true;
    return false;
}

/* A change has only its columns' names, and the numbers are those that the names have today. If they do not
 * rise, a name has passed to another column since then. */
static bool are_numbers_in_order(const struct cdc_table *table) {
    for (int i = 0, last = 0; i < table->columns_n; i++) {
        int number = table->columns[i].number;
        if (!number) continue;
        if (number <= last) return false;
        last = number;
    }
    return true;
}

/* 0: it is in doubt. A name that is still in its place has not passed to another column. */
static int trusted_number(const struct cdc_table *table, int place, bool is_in_order) {
    const struct cdc_column *column = &table->columns[place];
    if (column->is_number_guessed) return 0;
    return is_in_order || column->number == place + 1 ? column->number : 0;
}

void cdc_hidden_note(struct cdc_hidden_columns *hidden, const struct cdc_table *table,
                     const struct cdc_settings *settings) {
    bool is_in_order = are_numbers_in_order(table);

    for (int i = 0, number = 0; i < table->columns_n; i++) {
        const struct cdc_column *column = &table->columns[i];
        number = is_in_order && column->number ? column->number : number + 1;
        if (find_protection(settings, table->schema, table->name, column->name) == UNPROTECTED) continue;

        /* A guess is all we have for a column that was renamed before we saw it in the catalog. */
        if (trusted_number(table, i, is_in_order) || !is_name_known(hidden, table, column->name))
            note_column(hidden, table, column, number, settings);
    }
}

/* If the column's number is in doubt, the other columns narrow down which one it was. */
static bool may_be_same(const struct cdc_hidden_column *known, const struct cdc_table *table, int place,
                        bool is_in_order) {
    int number = trusted_number(table, place, is_in_order);
    if (number) return number == known->number;
    if (place >= known->number) return false; /* columns only ever move to the left */

    for (int i = 0; i < table->columns_n; i++) {
        int other = trusted_number(table, i, is_in_order);
        if (!other && i < known->number && !strcmp(table->columns[i].name, known->name)) return i == place;
        if (other && (i < place ? other >= known->number : other <= known->number)) return false;
    }
    return true;
}

static int check_column(const struct cdc_hidden_column *known, const struct cdc_table *table,
                        const struct cdc_column *column, const struct cdc_settings *settings,
                        struct connect_error *error) {
    bool is_sent = cdc_settings_has_column(settings, table->schema, table->name, column->name);
    if (!is_sent || !is_exposed(known, table, column->name, settings)) return 0;

    /* Only text has masks. */
    bool was_excluded = is_excluded(settings, known->schema, known->table, known->name);
    if (!was_excluded && column->number != known->number && column->type.kind != CDC_TEXT) return 0;

    return connect_fail(error, OE_INVALID,
                        "The hidden column %s.%s.%s appears under the name %s.%s.%s. Add that name to %s. To "
                        "send the column's values, remove the first name instead.",
                        known->schema, known->table, known->name, table->schema, table->name, column->name,
                        was_excluded ? "column.exclude.list" : "its mask");
}

int cdc_hidden_check(struct cdc_hidden_columns *hidden, const struct cdc_table *table,
                     const struct cdc_settings *settings, struct connect_error *error) {
    bool is_in_order = are_numbers_in_order(table);

    vec_each (known, &hidden->all) {
        for (int i = 0; known->table_id == table->id && i < table->columns_n; i++) {
            if (!may_be_same(known, table, i, is_in_order)) continue;

            int rc = check_column(known, table, &table->columns[i], settings, error);
            if (rc) return rc;
        }
    }
    return 0;
}
