/* Queries that go on (continuous/stream.h). Such a query is run on one piece of its topic after another, so
 * the pieces' results together must be the result over the whole. That holds if
 *
 * 1. one topic is read, once, and all other tables are in `latest`;
 * 2. between that topic and the result, rows are only filtered, computed and joined, and no outer join makes
 *    a row for the lack of a record;
 * 3. except for at most one GROUP BY, one of whose keys is a window of the record's time.
 *
 * Ranges and queries say whether they have the stream, and columns whether they are its time or a window. */
#include "services/sql/compiler/tree.h"

void stream_refuse(struct compiler *c, int32_t location, const char *what) {
    sql_fail_at(c->error, location, "0A000", "%s is not supported in a streaming query", what);
    sql_add_detail(c->error,
                   "Such a query keeps no state but offsets. It can filter, compute, join tables of the "
                   "schema latest, and GROUP BY date_trunc, date_bin or hop of _timestamp.");
    sql_add_hint(c->error, "For jobs with more state, use Apache Flink.");
    compile_abort(c);
}

/* ---- FROM ---- */

static struct expr *column_named(struct compiler *c, const struct range *range, const char *name) {
    for (int i = 0; i < range->columns.n; i++)
        if (same_name(range->columns.at[i].name, name)) return range->columns.at[i].expr;
    compile_fail(c, -1, "XX000", "a topic lacks the column %s", name);
}

void stream_note_scan(struct compiler *c, struct range *range, int32_t location) {
    if (!c->compilation->streaming) return;
    PUSH(c, c->scanned, range);
    if (same_name(range->schema, "latest")) return;

    if (!same_name(range->schema, "public"))
        stream_refuse(c, location, compile_format(c, "a table of the schema %s", range->schema));
    if (c->stream) stream_refuse(c, location, "reading a second stream of records");

    c->stream = range;
    range->has_stream = range->is_ordered = true;
    column_named(c, range, "_timestamp")->variable->is_record_time = true;

    /* A join must not change the order of a key's records. */
    PUSH(c, range->order, (struct sort_key){scope_use(c, column_named(c, range, "_partition"), -1)});
    PUSH(c, range->order, (struct sort_key){scope_use(c, column_named(c, range, "_offset"), -1)});
}

void stream_forget_columns(struct fields columns) {
    for (int i = 0; i < columns.n; i++) {
        struct variable *variable = columns.at[i].expr->variable;
        if (!variable) continue;
        variable->is_record_time = false;
        variable->window = NULL;
    }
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

static bool is_record_time(const struct expr *e) {
    return e->kind == EXPR_COLUMN && e->variable->is_record_time;
}

/* NULL: it is none. */
static const struct sql_window *window_of(struct compiler *c, const struct expr *e) {
    if (e->kind == EXPR_COLUMN) return e->variable->window;

    const struct expr *call = e->kind == EXPR_SET ? e->arguments.at[0] : e;
    if (!call->function || !call->function->name || !call->function->code) return NULL;
    if (!name_is_among(call->function->name, e->kind == EXPR_SET ? " hop " : " date_trunc date_bin "))
        return NULL;

    struct sql_window window = {call->function, .arguments_n = call->arguments.n,
                                .time_at = e->kind != EXPR_SET};
    for (int i = 0; i < call->arguments.n; i++) {
        const struct expr *argument = call->arguments.at[i];
        if (i == window.time_at ? !is_record_time(argument) : !expr_is_value(argument)) return NULL;

        struct sql_value *value = &window.arguments[i];
        *value = argument->value;
        if (argument->type.oid == SQL_TEXT)
            value->text.s = compile_keep(c, value->text.s, (size_t)value->text.len);
    }
    return compile_keep(c, &window, sizeof window);
}

void stream_note_column(struct compiler *c, const struct expr *column, const struct expr *e) {
    if (!c->stream) return;
    column->variable->is_record_time = is_record_time(e);
    column->variable->window = window_of(c, e);
}

/* Windows come out in the order of their times. */
static void choose_window(struct compiler *c, struct select *select) {
    if (c->window) stream_refuse(c, -1, "grouping the rows of windows again");
    if (select->sets.n) stream_refuse(c, -1, "a grouping set");

    for (int i = 0; i < select->group.n && !select->window; i++) {
        c->window = window_of(c, select->group.at[i]);
        if (!c->window) continue;

        select->window = select->group.at[i];
        if (!select->order.n) PUSH(c, select->order, (struct sort_key){select->group.at[i]});
    }
    if (!select->window) stream_refuse(c, -1, "an aggregate without a window of _timestamp");
}

void stream_check_select(struct compiler *c, struct select *select, unsigned flags) {
    if (!c->scope->from->has_stream) return;
    if (select->distinct.n) stream_refuse(c, -1, "DISTINCT");
    if (select->limit || select->offset) stream_refuse(c, -1, "LIMIT or OFFSET");
    if (flags & HAS_WINDOW) stream_refuse(c, -1, "a function with OVER");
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
    if (c->window) plan->window = *c->window;

    for (int s = 0; s < c->scanned.n; s++) {
        const struct range *range = c->scanned.at[s];
        size_t size = (size_t)range->columns.n * sizeof(bool);
        bool *is_used = compile_alloc(c, size);
        for (int i = 0; i < range->columns.n; i++) is_used[i] = range->columns.at[i].expr->variable->is_used;
        c->scans.at[range->scan].is_used = compile_keep(c, is_used, size);
    }
}
