/* The catalog's own relations as sources: from a definition to columns, and from a fill function to rows.
 *
 * Rows about tables are built a few tables at a time, so a LIMIT spares the topics after it. Only the wanted
 * columns are kept. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "services/sql/catalog/internal.h"

struct system_relation {
    struct sql_relation relation; /* first */
    struct sql_catalog *catalog;
    const struct catalog_definition *definition;
    struct system_column {
        int given; /* its place among the values of the fill function; -1: it is `constant` */
        struct sql_value constant;
    } * sources;
    int given_n;
};

struct catalog_scan {
    struct sql_scan scan; /* first */
    const struct system_relation *system;
    const struct sql_scan_request *request;
    int next_table;
    bool has_ended, lacks_memory;

    struct arena arena;
    struct sql_value *values; /* row after row */
    size_t rows_n, rows_room, rows_read;
};

/* ---- for fill functions ---- */

void catalog_scan_add(struct catalog_scan *scan, const struct sql_value *values, int n) {
    ASSERT(n == scan->system->given_n);
    size_t width = (size_t)scan->request->columns_n;

    if (scan->rows_n == scan->rows_room) {
        size_t room = 2 * scan->rows_room + 1;
        struct sql_value *more = realloc(scan->values, (room * width + 1) * sizeof *more);
        if (!more) {
            scan->lacks_memory = true;
            return;
        }
        scan->values = more;
        scan->rows_room = room;
    }

    struct sql_value *row = scan->values + scan->rows_n++ * width;
    for (size_t i = 0; i < width; i++) {
        const struct system_column *column = &scan->system->sources[scan->request->columns[i]];
        row[i] = column->given < 0 ? column->constant : values[column->given];
    }
}

struct arena *catalog_scan_arena(struct catalog_scan *scan) {
    return &scan->arena;
}

bool catalog_scan_wants(const struct catalog_scan *scan, const char *column) {
    for (int i = 0; i < scan->request->columns_n; i++)
        if (!strcmp(scan->system->relation.columns[scan->request->columns[i]].name, column)) return true;
    return false;
}

static bool bound_admits(const struct sql_bound *bound, bool is_text, struct sql_value value) {
    for (const struct sql_value *end = bound->values; end < bound->values + bound->values_n; end++) {
        int order = is_text ? kstr_compare(value.text, end->text)
                            : (value.integer > end->integer) - (value.integer < end->integer);
        if (!order || bound->comparison == (order > 0 ? SQL_AT_LEAST : SQL_AT_MOST)) return true;
    }
    return false;
}

bool catalog_scan_admits(const struct catalog_scan *scan, const char *column, struct sql_value value) {
    for (int i = 0; i < scan->request->bounds_n; i++) {
        const struct sql_bound *bound = &scan->request->bounds[i];
        const struct sql_column *bounded = &scan->system->relation.columns[bound->column];
        if (!strcmp(bounded->name, column) && !bound_admits(bound, bounded->type.oid == SQL_NAME, value))
            return false;
    }
    return true;
}

/* ---- the source ---- */

static int open_scan(const struct sql_relation *relation, const struct sql_scan_request *request,
                     struct sql_scan **out, struct sql_error *error) {
    struct catalog_scan *scan = xcalloc(1, sizeof *scan);
    scan->scan.parts = 1;
    scan->system = (const struct system_relation *)relation;
    scan->request = request;
    arena_init(&scan->arena, CATALOG_ARENA_MAX);
    *out = &scan->scan;
    return 0;
}

static int make_rows(struct catalog_scan *scan, struct sql_error *error) {
    const struct catalog_definition *definition = scan->system->definition;
    struct sql_catalog *catalog = scan->system->catalog;
    scan->rows_n = scan->rows_read = 0;
    arena_reset(&scan->arena);

    if (!definition->fill_table) {
        scan->has_ended = true;
        return definition->fill ? definition->fill(scan, catalog, error) : 0;
    }

    while (!scan->has_ended && scan->rows_n < SQL_ROWS_MAX) {
        const atomic_bool *is_cancelled = catalog->context->is_cancelled;
        if (is_cancelled && *is_cancelled)
            return sql_fail(error, "57014", "canceling statement due to user request");

        struct catalog_table *table;
        if (catalog_table_at(catalog, scan->next_table++, &table, error)) return OE_INVALID;
        scan->has_ended = !table;
        if (table && definition->fill_table(scan, catalog, table, error)) return OE_INVALID;
    }
    return 0;
}

static int read_rows(struct sql_scan *base, int part, struct sql_rows *rows, struct sql_error *error) {
    struct catalog_scan *scan = (struct catalog_scan *)base;
    if (scan->rows_read == scan->rows_n && !scan->has_ended && make_rows(scan, error)) return OE_INVALID;
    if (scan->lacks_memory) return sql_fail_memory(error);

    size_t width = (size_t)scan->request->columns_n;
    for (rows->n = 0; rows->n < SQL_ROWS_MAX && scan->rows_read < scan->rows_n; rows->n++, scan->rows_read++)
        for (size_t i = 0; i < width; i++)
            rows->columns[i][rows->n] = scan->values[scan->rows_read * width + i];
    return 0;
}

static void close_scan(struct sql_scan *base) {
    struct catalog_scan *scan = (struct catalog_scan *)base;
    arena_free(&scan->arena);
    free(scan->values);
    free(scan);
}

static const struct sql_source source = {open_scan, read_rows, close_scan};

/* ---- definitions ---- */

/* The text at *at up to one of the characters, or to the end. Moves *at there. */
static struct kstr take_until(const char **at, const char *characters) {
    struct kstr text = {*at, (int32_t)strcspn(*at, characters)};
    *at += text.len;
    return text;
}

static struct sql_type read_type(struct kstr name) {
    if (kstr_is(name, "yes_or_no")) return (struct sql_type){SQL_VARCHAR, SQL_MODIFIER_BASE + 3};

    const struct sql_type_info *info = sql_type_by_name(name);
    ASSERT(info);
    return sql_type_of(info->oid);
}

static bool read_constant(struct sql_catalog *catalog, struct sql_type type, struct kstr text,
                          struct sql_value *out) {
    struct sql_error ignored;
    if (kstr_is(text, "$user"))
        *out = text_value(catalog->context->user);
    else if (kstr_is(text, "$database"))
        *out = text_value(catalog->context->database);
    else
        return !sql_value_read(type, SQL_FORMAT_TEXT, text, NULL, &catalog->arena, out, &ignored);
    return true;
}

static bool read_columns(struct system_relation *system, struct sql_column *columns) {
    const char *at = system->definition->columns;
    struct sql_type type = {0};
    for (int i = 0; i < system->relation.columns_n; i++) {
        struct kstr name = take_until(&at, ":*= ");
        if (*at == ':') {
            at++;
            type = read_type(take_until(&at, "*= "));
        }
        columns[i] =
            (struct sql_column){arena_strndup(&system->catalog->arena, name.s, (size_t)name.len), type};
        if (!columns[i].name) return false;

        struct system_column *column = &system->sources[i];
        *column = (struct system_column){*at == '*' ? system->given_n++ : -1, SQL_NULL};
        if (*at == '=') {
            at++;
            if (!read_constant(system->catalog, type, take_until(&at, " "), &column->constant)) return false;
        }
        at += strspn(at, "* ");
    }
    return true;
}

const struct sql_relation *catalog_relation_create(struct sql_catalog *catalog,
                                                   const struct catalog_definition *definition) {
    enum { SOME_ROWS = 1000 };
    int n = 1;
    for (const char *c = definition->columns; *c; c++) n += *c == ' ';

    struct system_relation *system = arena_calloc(&catalog->arena, 1, sizeof *system);
    struct sql_column *columns = arena_calloc(&catalog->arena, (size_t)n, sizeof *columns);
    struct system_column *sources = arena_calloc(&catalog->arena, (size_t)n, sizeof *sources);
    if (!system || !columns || !sources) return NULL;

    int64_t estimated_rows = definition->fill_table ? SOME_ROWS : 1;
    *system = (struct system_relation){
        {definition->oid, definition->schema, definition->name, columns, n, estimated_rows, &source},
        catalog,
        definition,
        sources};
    return read_columns(system, columns) ? &system->relation : NULL;
}
