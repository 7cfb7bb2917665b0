/* What a streaming query computes from a record alone. A column's *origin* is its value as an expression
 * over the stream's own columns. It has none if it depends on another table, on other rows, or on the clock.
 *
 * Origins allow two further scans of the stream, which leave out its joins and subqueries: one for the times
 * of records whose windows are on a field, and one for tombstones. */
#include "base/assert.h"
#include "base/prefix.h"
#include "services/sql/compiler/tree.h"

/* In nodes. Each level of subqueries can double an origin. */
enum { ORIGIN_SIZE_MAX = 20000, ORIGIN_HEIGHT_MAX = 200 };

#define TOMBSTONE_COLUMNS " _partition _offset _timestamp _key _headers "

struct expr *origin_of(struct compiler *c, const struct expr *e) {
    if (e->kind == EXPR_COLUMN) return e->variable->origin;
    if (e->kind == EXPR_ROW || (e->flags & ~(unsigned)HAS_COLLATION_C)) return NULL;
    if (e->function && !e->arguments.n) return NULL; /* such as now() */

    struct exprs arguments = {0};
    for (int i = 0, size = 0; i < e->arguments.n; i++) {
        compile_step(c);
        struct expr *argument = origin_of(c, e->arguments.at[i]);
        if (!argument) return NULL;

        size += argument->size;
        if (size > ORIGIN_SIZE_MAX || argument->height > ORIGIN_HEIGHT_MAX) return NULL;
        PUSH(c, arguments, argument);
    }
    return expr_with_arguments(c, e, arguments);
}

/* An alias may have given the column another name in the query. */
static const char *name_in_topic(const struct compiler *c, const struct expr *column) {
    return c->stream->relation->columns[column->variable->number - 1].name;
}

struct expr *origin_use_column(struct compiler *c, const char *name) {
    for (int i = c->stream->columns.n; i--;) {
        struct expr *column = c->stream->columns.at[i].expr;
        if (!same_name(name_in_topic(c, column), name)) continue;

        column->variable->is_used = true;
        return column;
    }
    compile_fail(c, -1, "XX000", "a topic lacks the column %s", name);
}

bool origin_is_column(const struct compiler *c, const struct expr *e, const char *name) {
    const struct expr *origin = e->kind == EXPR_COLUMN ? e->variable->origin : NULL;
    return origin && origin->kind == EXPR_COLUMN && same_name(name_in_topic(c, origin), name);
}

const char *origin_find_other(const struct compiler *c, const struct expr *origin, const char *names) {
    if (origin->kind == EXPR_COLUMN)
        return name_is_among(name_in_topic(c, origin), names) ? NULL : name_in_topic(c, origin);

    const char *other = NULL;
    for (int i = 0; i < origin->arguments.n && !other; i++)
        other = origin_find_other(c, origin->arguments.at[i], names);
    return other;
}

/* ---- conditions ---- */

/* Does it ask anywhere whether _value is null? */
static bool tests_for_tombstone(const struct compiler *c, const struct expr *e) {
    bool is_test = same_name(e->text, "$1 IS NULL") || same_name(e->text, "$1 IS NOT NULL") ||
                   kstr_begins_with(kstr_of(e->text), "coalesce($1");
    if (is_test && origin_is_column(c, e->arguments.at[0], "_value")) return true;

    for (int i = 0; i < e->arguments.n; i++)
        if (tests_for_tombstone(c, e->arguments.at[i])) return true;
    return false;
}

static void note_condition(struct compiler *c, const struct expr *e) {
    if (e->filter_text == e->text && kstr_begins_with(kstr_of(e->text), "$1 AND $2")) {
        for (int i = 0; i < e->arguments.n; i++) note_condition(c, e->arguments.at[i]);
        return;
    }

    struct expr *origin = origin_of(c, e);
    if (origin) PUSH(c, c->record_conditions, origin);
    c->reads_tombstones |= same_name(e->text, "$1 IS NULL") && tests_for_tombstone(c, e);
    c->filters_records |= !tests_for_tombstone(c, e) && (!origin || origin_find_other(c, origin, " _key "));
}

void origin_note_select(struct compiler *c, const struct select *select) {
    if (select->where) note_condition(c, select->where);
    for (int i = 0; i < select->targets.n; i++)
        c->reads_tombstones |= tests_for_tombstone(c, select->targets.at[i].expr);
}

/* In this form the engine keeps conditions in their order, so that one can guard the next. */
static void print_condition(struct compiler *c, struct text *text, const struct expr *condition) {
    compile_append(c, text, " AND coalesce(%s, false)", print_expr(c, condition));
}

/* ---- the times of records ---- */

const char *origin_print_times(struct compiler *c, const struct expr *time) {
    struct range scan = *c->stream;
    scan.condition = NULL;

    struct text text = {0};
    compile_append(c, &text, "SELECT x%d, x%d, CAST(%s AS %s) FROM %s WHERE true",
                   origin_use_column(c, "_partition")->variable->id,
                   origin_use_column(c, "_offset")->variable->id, print_expr(c, time),
                   print_type(c, time->type.oid), print_range(c, &scan));
    for (int i = 0; i < c->record_conditions.n; i++) print_condition(c, &text, c->record_conditions.at[i]);
    compile_append(c, &text, " ORDER BY 1, 2");
    return compile_keep(c, text.s, text.len + 1);
}

/* ---- deletes ---- */

struct expr *origin_is_tombstone(struct compiler *c) {
    return TEMPLATE(c, SQL_BOOL, "$1 IS NULL AND $2 IS NOT NULL", origin_use_column(c, "_value"),
                    origin_use_column(c, "_key"));
}

/* Lists the columns that a tombstone has too. Returns whether its key is derived from the record's. */
static bool print_tombstone_columns(struct compiler *c, const struct query *query, struct text *list) {
    bool has_key = false;
    for (int i = 0; i < query->columns.n && i < c->compilation->targets_n; i++) {
        const char *name = c->compilation->targets[i].name;
        const struct expr *column = query->columns.at[i].expr;
        const struct expr *origin = column->kind == EXPR_COLUMN ? column->variable->origin : NULL;
        if (!origin || !name_is_among(name, TOMBSTONE_COLUMNS) ||
            origin_find_other(c, origin, TOMBSTONE_COLUMNS))
            continue;

        compile_append(c, list, ", %s AS x%d", print_expr(c, origin), column->variable->id);
        has_key |= same_name(name, "_key") &&
                   origin_find_other(c, origin, " _partition _offset _timestamp _headers ");
    }
    return has_key;
}

void origin_add_deletes(struct compiler *c, struct query *query) {
    ASSERT(query->order.n >= 2); /* rows without windows are in the order of their records */
    struct expr *partition = query->order.at[0].expr, *offset = query->order.at[1].expr;
    struct expr *kind = expr_new_column(c, sql_type_of(SQL_INT4), 0);
    struct range scan = *c->stream;
    scan.condition = origin_is_tombstone(c);

    struct text text = {0};
    compile_append(c, &text, "SELECT *, %d AS x%d FROM (%s) UNION ALL BY NAME SELECT x%d AS x%d, x%d AS x%d",
                   SQL_ROW_PLAIN, kind->variable->id, query->text,
                   origin_use_column(c, "_partition")->variable->id, partition->variable->id,
                   origin_use_column(c, "_offset")->variable->id, offset->variable->id);
    bool has_key = print_tombstone_columns(c, query, &text);
    compile_append(c, &text, ", %d AS x%d FROM %s WHERE true",
                   has_key ? SQL_ROW_DELETE : SQL_ROW_KEYLESS_DELETE, kind->variable->id,
                   print_range(c, &scan));

    /* A tombstone has no fields, so a condition on those cannot say whether its key was ever written. */
    for (int i = 0; i < c->record_conditions.n; i++) {
        const struct expr *condition = c->record_conditions.at[i];
        if (!origin_find_other(c, condition, TOMBSTONE_COLUMNS) || tests_for_tombstone(c, condition))
            print_condition(c, &text, condition);
    }

    query->text = text.s;
    query->is_unsorted = true;
    PUSH(c, query->columns, (struct field){"", kind});
    PUSH(c, query->columns, (struct field){"", partition});
    PUSH(c, query->columns, (struct field){"", offset});
}
