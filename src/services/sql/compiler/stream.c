/* Streaming queries (continuous/stream.h). Such a query is run on one piece of its topic after another, so
 * the pieces' results together must be the result over the whole. That holds if
 *
 * 1. one topic is read, once, and all other tables are in `latest`;
 * 2. between that topic and the result, rows are only filtered, computed and joined, and no outer join makes
 *    a row for the lack of a record;
 * 3. except for at most one GROUP BY, one of whose keys is a window of a time that the record has.
 *
 * Ranges and queries say whether they have the stream, and columns whether they are a window. */
#include "services/sql/compiler/tree.h"

void stream_refuse(struct compiler *c, int32_t location, const char *what) {
    sql_fail_at(c->error, location, "0A000", "%s is not supported in a streaming query", what);
    sql_add_detail(c->error,
                   "Such a query keeps no state but offsets. It can filter, compute, join tables of the "
                   "schema latest, and GROUP BY date_trunc, date_bin or hop of _timestamp or a field.");
    sql_add_hint(c->error, "For jobs with more state, use Apache Flink.");
    compile_abort(c);
}

/* ---- FROM ---- */

void stream_note_scan(struct compiler *c, struct range *range, int32_t location) {
    if (!c->compilation->streaming) return;
    PUSH(c, c->scanned, range);
    if (same_name(range->schema, "latest")) return;

    if (!same_name(range->schema, "public"))
        stream_refuse(c, location, compile_format(c, "a table of the schema %s", range->schema));
    if (c->stream) stream_refuse(c, location, "reading a second stream of records");

    c->stream = range;
    range->has_stream = range->is_ordered = true;
    for (int i = 0; i < range->columns.n; i++)
        range->columns.at[i].expr->variable->origin = range->columns.at[i].expr;
    if (c->compilation->passes_deletes)
        range->condition = TEMPLATE(c, SQL_BOOL, "NOT $1", origin_is_tombstone(c));

    /* A join must not change the order of a key's records. */
    PUSH(c, range->order, (struct sort_key){origin_use_column(c, "_partition")});
    PUSH(c, range->order, (struct sort_key){origin_use_column(c, "_offset")});
}

static void forget_column(const struct expr *column) {
    for (int i = 0; column->kind == EXPR_ROW && i < column->arguments.n; i++)
        forget_column(column->arguments.at[i]);
    if (!column->variable) return;

    column->variable->origin = NULL;
    column->variable->window = NULL;
}

void stream_forget_columns(struct fields columns) {
    for (int i = 0; i < columns.n; i++) forget_column(columns.at[i].expr);
}

/* A join's own columns are listed only after it has been made, and never for a comma. */
static void forget_range(const struct range *range) {
    stream_forget_columns(range->columns);
    if (!range->left) return;
    forget_range(range->left);
    forget_range(range->right);
}

bool stream_note_join(struct compiler *c, struct range *join) {
    const struct range *left = join->left, *right = join->right;
    if (!c->compilation->streaming) return false;

    bool pads_left = name_is_among(join->join, " RIGHT FULL ");
    bool pads_right = name_is_among(join->join, " LEFT FULL ");
    if ((pads_left && left->has_stream) || (pads_right && right->has_stream))
        stream_refuse(c, -1, "an outer join that keeps rows without a record");
    if (pads_left) forget_range(left);
    if (pads_right) forget_range(right);
    if (!left->has_stream && !right->has_stream) return false;

    const struct range *first = left->has_stream ? left : right, *second = left->has_stream ? right : left;
    join->has_stream = join->is_ordered = true;
    for (int i = 0; i < first->order.n; i++) PUSH(c, join->order, first->order.at[i]);
    for (int i = 0; i < second->order.n; i++) PUSH(c, join->order, second->order.at[i]);
    return true;
}

/* ---- windows ---- */

struct stream_window {
    struct sql_window call;
    const struct expr *time; /* an origin */
};

/* Sets the window's time. false: it is neither _timestamp itself, nor made from what the record holds. */
static bool find_time(struct compiler *c, const struct expr *e, struct stream_window *window) {
    window->time = origin_of(c, e);
    if (!window->time || (e->type.oid != SQL_TIMESTAMPTZ && e->type.oid != SQL_TIMESTAMP)) return false;

    window->call.field = origin_find_other(c, window->time, " _partition _offset _timestamp ");
    return window->call.field || origin_is_column(c, e, "_timestamp");
}

/* NULL: it is none. */
static const struct stream_window *window_of(struct compiler *c, const struct expr *e) {
    if (e->kind == EXPR_COLUMN) return e->variable->window;

    const struct expr *call = e->kind == EXPR_SET ? e->arguments.at[0] : e;
    if (!call->function || !call->function->name || !call->function->code) return NULL;
    if (!name_is_among(call->function->name, e->kind == EXPR_SET ? " hop " : " date_trunc date_bin "))
        return NULL;

    struct stream_window window = {
        {call->function, .arguments_n = call->arguments.n, .time_at = e->kind != EXPR_SET}};
    for (int i = 0; i < call->arguments.n; i++) {
        const struct expr *argument = call->arguments.at[i];
        if (i == window.call.time_at ? !find_time(c, argument, &window) : !expr_is_value(argument))
            return NULL;

        struct sql_value *value = &window.call.arguments[i];
        *value = argument->value;
        if (argument->type.oid == SQL_TEXT)
            value->text.s = compile_keep(c, value->text.s, (size_t)value->text.len);
    }
    return compile_keep(c, &window, sizeof window);
}

void stream_note_column(struct compiler *c, const struct expr *column, const struct expr *e) {
    if (!c->stream) return;
    column->variable->origin = origin_of(c, e);
    column->variable->window = window_of(c, e);
}

/* Windows come out in the order of their times. */
static void choose_window(struct compiler *c, struct select *select) {
    if (c->window) stream_refuse(c, -1, "grouping the rows of windows again");
    if (select->sets.n) stream_refuse(c, -1, "a grouping set");

    /* A window of _timestamp comes first: another key may be, say, the year of a birthday. */
    struct expr *key = NULL;
    for (int i = 0; i < select->group.n; i++) {
        const struct stream_window *window = window_of(c, select->group.at[i]);
        if (!window || (c->window && (window->call.field || !c->window->call.field))) continue;

        c->window = window;
        key = select->group.at[i];
    }
    if (!key) stream_refuse(c, -1, "an aggregate without a window of _timestamp or a field");

    select->window = key;
    if (!select->order.n) PUSH(c, select->order, (struct sort_key){key});
}

void stream_check_select(struct compiler *c, struct select *select, unsigned flags) {
    if (!c->scope->from->has_stream) return;
    if (select->distinct.n) stream_refuse(c, -1, "DISTINCT");
    if (select->limit || select->offset) stream_refuse(c, -1, "LIMIT or OFFSET");
    if (flags & HAS_WINDOW) stream_refuse(c, -1, "a function with OVER");
    c->filters_windows |= select->having || (c->window && select->where);
    if (!c->window) origin_note_select(c, select);
    if (c->scope->is_grouped || c->scope->has_aggregates) choose_window(c, select);
    if (!select->order.n) return;

    struct sort_key first = select->order.at[0];
    if (!select->window || first.is_descending || !expr_equal(c, first.expr, select->window))
        stream_refuse(c, first.expr->location, "an ORDER BY that does not begin with the window");
}

void stream_filter_windows(struct compiler *c, struct layer *layer, struct expr *column) {
    const struct sql_streaming *step = c->compilation->streaming;
    struct expr *is_closing =
        TEMPLATE(c, SQL_BOOL, "$1 >= $2 AND $1 < $3", column, expr_integer(c, SQL_TIMESTAMPTZ, step->from_us),
                 expr_integer(c, SQL_TIMESTAMPTZ, step->to_us));
    layer->from = compile_format(c, "(SELECT * FROM (SELECT * FROM %s) WHERE %s)", layer->from,
                                 print_expr(c, is_closing));
}

/* ---- the plan ---- */

void stream_finish_plan(struct compiler *c, const struct query *query, struct sql_plan *plan) {
    if (!c->compilation->streaming) return;
    if (!query->has_stream)
        compile_fail(c, -1, "0A000", "a streaming query must read a topic of the schema public in its FROM");

    plan->stream_scan = c->stream->scan;
    plan->reads_tombstones = c->reads_tombstones;
    plan->filters_records = c->filters_records;
    plan->filters_windows = c->filters_windows;
    if (c->window) plan->window = c->window->call;
    if (c->window && plan->window.field) plan->window.times_text = origin_print_times(c, c->window->time);

    for (int s = 0; s < c->scanned.n; s++) {
        const struct range *range = c->scanned.at[s];
        size_t size = (size_t)range->columns.n * sizeof(bool);
        bool *is_used = compile_alloc(c, size);
        for (int i = 0; i < range->columns.n; i++) is_used[i] = range->columns.at[i].expr->variable->is_used;
        c->scans.at[range->scan].is_used = compile_keep(c, is_used, size);
    }
}
