/* A field that is not optional makes a column NOT NULL, and a schema's default becomes the column's. But a
 * column that is added without a default allows null, which is all that the older rows can have. The original
 * fails there. No column is ever changed or dropped. */
#include "services/connect/connectors/postgres/sink/evolution.h"

#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/connectors/postgres/sink/text.h"

enum { STATEMENT_BYTES_MAX = 16 << 20 };

struct evolution {
    const struct pgsink_settings *settings;
    const struct pgsink_change *change;
    struct strbuf sql, text;
    struct arena scratch;
    struct connect_error *error;
};

/* Has an earlier field the same column? Usually that is the key's. */
static bool is_repeated(const struct pgsink_change *change, const struct pgsink_field *field) {
    for (const struct pgsink_field *earlier = change->fields.at; earlier < field; earlier++)
        if (!strcmp(earlier->column.text, field->column.text)) return true;
    return false;
}

/* Only single values, and not those whose text depends on more than their schema. */
static bool takes_default(const struct connect_schema *schema, const char *column_type) {
    if (!schema || !schema->default_value || schema->default_value->type == CONNECT_NULL) return false;
    if (schema->type == CONNECT_ARRAY || schema->type == CONNECT_MAP || schema->type == CONNECT_STRUCT)
        return false;
    return !strstr(column_type, "serial") && !strstr(column_type, "bit") && !strstr(column_type, "hstore");
}

static int add_default(struct evolution *evolution, const struct connect_schema *schema,
                       const char *column_type) {
    struct pgsink_printer printer = {
        .has_assumed_unit = &(bool){false},
        .encoding = &evolution->settings->encoding,
        .type = {.kind = strcmp(column_type, "bigint") ? PGSINK_OTHER : PGSINK_INTEGER, .modifier = -1},
        .out = &evolution->text,
        .scratch = &evolution->scratch,
        .error = evolution->error,
    };
    strbuf_reset(&evolution->text);
    int rc = pgsink_print(&printer, &(struct connect_data){schema, *schema->default_value});
    if (rc) return rc;

    strbuf_adds(&evolution->sql, " DEFAULT ");
    postgres_add_text(&evolution->sql, kstr_of(strbuf_str(&evolution->text)));
    return 0;
}

static int add_column(struct evolution *evolution, const struct pgsink_field *field, bool is_table_new) {
    const struct connect_schema *schema = field->data.schema;
    struct strbuf *sql = &evolution->sql;
    postgres_add_name(sql, pgsink_name_text(&field->column));
    strbuf_adds(sql, " ");

    size_t type_at = sql->len;
    pgsink_add_column_type(sql, &field->data, field->is_key);
    if (!strbuf_ok(sql)) return connect_fail_size(evolution->error);

    /* The initial value stays the default: another partition may still have rows from before the column. */
    const char *initial =
        evolution->settings->follows_hints ? connect_schema_parameter(schema, POSTGRES_INITIAL_VALUE) : NULL;
    bool has_default = initial || takes_default(schema, sql->s + type_at);
    int rc = 0;
    if (initial) {
        strbuf_adds(sql, " DEFAULT ");
        postgres_add_text(sql, kstr_of(initial));
    } else if (has_default) {
        rc = add_default(evolution, schema, sql->s + type_at);
    }

    if (schema && !schema->is_optional && (is_table_new || has_default)) strbuf_adds(sql, " NOT NULL");
    return rc;
}

static int add_create_table(struct evolution *evolution) {
    const struct pgsink_change *change = evolution->change;
    struct strbuf *sql = &evolution->sql;
    strbuf_addf(sql, "CREATE TABLE IF NOT EXISTS %s (", strbuf_str(&change->table));

    int columns = 0;
    for (int i = 0; i < change->fields.n; i++) {
        const struct pgsink_field *field = &change->fields.at[i];
        if (!pgsink_field_needs_column(field) || is_repeated(change, field)) continue;
        if (columns++) strbuf_adds(sql, ", ");
        int rc = add_column(evolution, field, true);
        if (rc) return rc;
    }
    if (!columns)
        return connect_fail(evolution->error, OE_MALFORMED,
                            "The record has no value to make the table %s for.", strbuf_str(&change->table));

    int keys = 0;
    for (int i = 0; i < change->fields.n; i++) {
        const struct pgsink_field *field = &change->fields.at[i];
        if (!field->is_key || is_repeated(change, field)) continue;
        strbuf_adds(sql, keys++ ? ", " : ", PRIMARY KEY (");
        postgres_add_name(sql, pgsink_name_text(&field->column));
    }
    strbuf_adds(sql, keys ? "))" : ")");
    return 0;
}

static int add_alter_table(struct evolution *evolution, const struct pgsink_table *table) {
    const struct pgsink_change *change = evolution->change;
    strbuf_addf(&evolution->sql, "ALTER TABLE %s", table->name);

    int columns = 0;
    for (int i = 0; i < change->fields.n; i++) {
        const struct pgsink_field *field = &change->fields.at[i];
        if (pgsink_table_column(table, pgsink_name_text(&field->column))) continue;
        if (!pgsink_field_needs_column(field) || is_repeated(change, field)) continue;

        strbuf_adds(&evolution->sql,
                    columns++ ? ", ADD COLUMN IF NOT EXISTS " : " ADD COLUMN IF NOT EXISTS ");
        int rc = add_column(evolution, field, false);
        if (rc) return rc;
    }
    return 0;
}

static int run_statement(struct postgres *db, const struct evolution *evolution) {
    struct connect_error cause;
    int rc = postgres_run(db, strbuf_str(&evolution->sql), &cause);
    if (!rc || rc == OE_CLOSED) return rc;

    /* IF NOT EXISTS does not see a table that another task is creating. */
    if (!strcmp(db->state, "23505") || !strcmp(db->state, "42P07") || !strcmp(db->state, "42710")) return 0;

    /* Too many columns, and a name such as xmin, are the record's fault. */
    if (!strcmp(db->state, "54011") || !strcmp(db->state, "42701")) rc = OE_MALFORMED;
    const char *advice = strcmp(db->state, "42704") ? "" : " Create the extension that has this type.";
    return connect_fail(evolution->error, rc, "The table %s cannot be created or extended. %s.%s",
                        strbuf_str(&evolution->change->table), cause.message, advice);
}

int pgsink_evolve(struct postgres *db, const struct pgsink_settings *settings,
                  const struct pgsink_table *table, const struct pgsink_change *change,
                  struct connect_error *error) {
    struct evolution evolution = {.settings = settings, .change = change, .error = error};
    strbuf_init(&evolution.sql, STATEMENT_BYTES_MAX);
    strbuf_init(&evolution.text, STATEMENT_BYTES_MAX);
    arena_init(&evolution.scratch, STATEMENT_BYTES_MAX);

    int rc = table ? add_alter_table(&evolution, table) : add_create_table(&evolution);
    if (!rc && !strbuf_ok(&evolution.sql)) rc = connect_fail_size(error);
    if (!rc) rc = run_statement(db, &evolution);

    arena_free(&evolution.scratch);
    strbuf_free(&evolution.text);
    strbuf_free(&evolution.sql);
    return rc;
}
