/* OVER: named windows, partitions, orders and frames. */
#include "services/sql/compiler/tree.h"
#include "services/sql/values/zone.h"

/* The bits of WindowDef.frameOptions. Each bound has one for the start, and the next one for the end. */
enum {
    FRAME_GIVEN = 0x1,
    FRAME_RANGE = 0x2,
    FRAME_ROWS = 0x4,
    FRAME_GROUPS = 0x8,
    FRAME_UNBOUNDED_PRECEDING = 0x20,
    FRAME_UNBOUNDED_FOLLOWING = 0x80,
    FRAME_CURRENT_ROW = 0x200,
    FRAME_OFFSET_PRECEDING = 0x800,
    FRAME_EXCLUDE_ROW = 0x8000,
    FRAME_EXCLUDE_GROUP = 0x10000,
    FRAME_EXCLUDE_TIES = 0x20000,
};

/* A window with what it has inherited. */
struct window {
    const struct jvalue *partition, *order; /* lists */
    const struct jvalue *definition;        /* has the frame */
};

/* Among the first n of the WINDOW clause. */
static int find_window(struct compiler *c, const char *name, int n, int32_t location) {
    for (int i = 0; i < n; i++)
        if (node_text_is(node_fields(node_at(c->scope->windows, i)), "name", name)) return i;
    compile_fail(c, location, "42704", "window \"%s\" does not exist", name);
}

static struct window inherit_window(struct compiler *c, const struct jvalue *definition, int visible) {
    struct window window = {jvalue_get(definition, "partitionClause"), jvalue_get(definition, "orderClause"),
                            definition};
    const char *name = node_text(definition, "refname");
    if (!name) return window;

    int32_t location = node_location(definition);
    int i = find_window(c, name, visible, location);
    compile_enter(c);
    struct window base = inherit_window(c, node_fields(node_at(c->scope->windows, i)), i);
    compile_leave(c);

    if (window.partition)
        compile_fail(c, location, "42P20", "cannot override PARTITION BY clause of window \"%s\"", name);
    if (window.order && base.order)
        compile_fail(c, location, "42P20", "cannot override ORDER BY clause of window \"%s\"", name);
    if (node_integer(base.definition, "frameOptions") & FRAME_GIVEN)
        compile_fail(c, location, "42P20", "cannot copy window \"%s\" because it has a frame clause", name);
    return (struct window){base.partition, window.order ? window.order : base.order, definition};
}

static struct expr *analyze_window_key(struct compiler *c, const struct jvalue *node) {
    return coerce_unknown(c,
                          analyze_in_clause(c, node, (struct clause){"window definitions", HAS_AGGREGATE}));
}

/* ---- frames ---- */

/* The type of RANGE's offsets for a key of this type. 0: there is none. */
static uint32_t find_offset_type(uint32_t key) {
    if (type_is_integer(key)) return SQL_INT8;
    if (key == SQL_FLOAT4 || key == SQL_FLOAT8) return SQL_FLOAT8;
    if (key == SQL_NUMERIC) return SQL_NUMERIC;
    return type_category(key) == 'D' && key != SQL_TIME ? SQL_INTERVAL : 0;
}

static struct expr *coerce_range_offset(struct compiler *c, struct expr *offset, uint32_t key) {
    uint32_t wanted = find_offset_type(key);
    if (!wanted || !type_coerces(offset->type.oid, wanted))
        compile_refuse(c, offset->location,
                       compile_format(c, "RANGE with an offset of type %s for a column of type %s",
                                      sql_type_label(offset->type.oid), sql_type_label(key)));
    return coerce_implicitly(c, offset, wanted);
}

/* A key or an offset of RANGE, in a form in which the engine adds them exactly. A numeric becomes one of its
 * decimals, which it compares by itself, as it does floats. */
static struct expr *make_addable(struct compiler *c, struct expr *e) {
    if (e->type.oid == SQL_DATE) return coerce_implicitly(c, e, SQL_TIMESTAMP);
    if (type_is_integer(e->type.oid)) return coerce_implicitly(c, e, SQL_INT8);
    if (e->type.oid == SQL_FLOAT4) return coerce_implicitly(c, e, SQL_FLOAT8);
    if (e->type.oid != SQL_NUMERIC) return e;

    struct expr *subject = expr_subject(c, e);
    const char *text = "CASE WHEN NOT regexp_full_match($1, '-?[0-9]{1,17}([.][0-9]{1,20}0*)?') "
                       "THEN error('0A000: RANGE is not supported for a numeric with more than 17 digits "
                       "before its point or 20 after it') ELSE CAST($1 AS DECIMAL(38, 20)) END";
    return expr_let(c, e, TEMPLATE(c, SQL_FLOAT8, text, subject));
}

/* The engine's days all have 24 hours. So where the zone's may not, each row gets an offset of its own. */
static struct expr *measure_in_zone(struct compiler *c, struct expr *key, struct expr *offset,
                                    bool is_added) {
    if (name_is_among(sql_zone_name(c->context->zone), " UTC Etc/UTC GMT ")) return offset;
    if (key->flags & HAS_VOLATILE) compile_refuse(c, key->location, "a volatile function in this place");

    struct expr *end = call_operator(c, is_added ? "+" : "-", EXPRS(c, key, offset), -1);
    return call_operator(c, "-", is_added ? EXPRS(c, end, key) : EXPRS(c, key, end), -1);
}

static struct expr *check_offset(struct compiler *c, struct expr *offset) {
    struct expr *zero = coerce_implicitly(c, expr_string(c, SQL_UNKNOWN, "0"), offset->type.oid);
    return TEMPLATE(c, offset->type.oid,
                    "CASE WHEN $1 IS NULL THEN error('22004: frame offset must not be null') "
                    "WHEN $2 THEN error('22013: frame offset must not be negative') ELSE $1 END",
                    offset, compare_exprs(c, "<", offset, zero, -1));
}

static const char *analyze_bound(struct compiler *c, const struct jvalue *definition, bool is_end,
                                 struct sort_keys order, struct exprs *arguments) {
    int options = node_integer(definition, "frameOptions"), bound = options >> is_end;
    if (bound & FRAME_UNBOUNDED_PRECEDING) return "UNBOUNDED PRECEDING";
    if (bound & FRAME_UNBOUNDED_FOLLOWING) return "UNBOUNDED FOLLOWING";
    if (bound & FRAME_CURRENT_ROW) return "CURRENT ROW";

    if ((options & FRAME_RANGE) && order.n != 1)
        compile_fail(c, node_location(definition), "42P20",
                     "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column");
    struct expr *offset = analyze_in_clause(c, jvalue_get(definition, is_end ? "endOffset" : "startOffset"),
                                            (struct clause){"window frames", 0});
    if (options & FRAME_RANGE)
        offset = coerce_range_offset(c, offset, order.at[0].expr->type.oid);
    else
        offset = coerce_argument(c, offset, SQL_INT8, "ROWS");
    if (expr_level(offset) == c->scope->level)
        compile_fail(c, offset->location, "42P10", "a frame's offset must not contain variables");

    bool precedes = bound & FRAME_OFFSET_PRECEDING;
    offset = make_addable(c, check_offset(c, offset));
    if ((options & FRAME_RANGE) && order.at[0].expr->type.oid == SQL_TIMESTAMPTZ)
        offset = measure_in_zone(c, order.at[0].expr, offset, precedes == order.at[0].is_descending);
    return compile_format(c, "%s %s", expr_argument(c, arguments, offset),
                          precedes ? "PRECEDING" : "FOLLOWING");
}

static const char *analyze_frame(struct compiler *c, const struct jvalue *definition, struct sort_keys order,
                                 struct exprs *arguments) {
    int options = node_integer(definition, "frameOptions");
    if (!(options & FRAME_GIVEN)) return "";
    if ((options & FRAME_GROUPS) && !order.n)
        compile_fail(c, node_location(definition), "42P20", "GROUPS mode requires an ORDER BY clause");

    const char *unit = "RANGE", *exclusion = "";
    if (options & FRAME_ROWS) unit = "ROWS";
    if (options & FRAME_GROUPS) unit = "GROUPS";
    if (options & FRAME_EXCLUDE_ROW) exclusion = " EXCLUDE CURRENT ROW";
    if (options & FRAME_EXCLUDE_GROUP) exclusion = " EXCLUDE GROUP";
    if (options & FRAME_EXCLUDE_TIES) exclusion = " EXCLUDE TIES";

    const char *start = analyze_bound(c, definition, false, order, arguments);
    const char *end = analyze_bound(c, definition, true, order, arguments);
    if ((options & FRAME_RANGE) &&
        (jvalue_get(definition, "startOffset") || jvalue_get(definition, "endOffset")))
        order.at[0].expr = make_addable(c, order.at[0].expr);
    return compile_format(c, " %s BETWEEN %s AND %s%s", unit, start, end, exclusion);
}

const char *analyze_window(struct compiler *c, const struct jvalue *over, const char *function,
                           struct exprs *arguments) {
    const struct scope *scope = c->scope;
    int visible = node_count(scope->windows);
    if (node_text(over, "name")) {
        visible = find_window(c, node_text(over, "name"), visible, node_location(over));
        over = node_fields(node_at(scope->windows, visible));
    }
    struct window window = inherit_window(c, over, visible);
    c->scope->has_sorted_window |= window.partition || window.order;

    struct sort_keys order = {0};
    for (int i = 0; i < node_count(window.order); i++) {
        const struct jvalue *by = node_fields(node_at(window.order, i));
        PUSH(c, order, order_key(c, by, analyze_window_key(c, jvalue_get(by, "node"))));
    }

    struct text partition = {0};
    for (int i = 0; i < node_count(window.partition); i++) {
        struct expr *e = analyze_window_key(c, node_at(window.partition, i));
        order_check_equality(c, e);
        compile_append(c, &partition, "%s%s", i ? ", " : "PARTITION BY ",
                       expr_argument(c, arguments, expr_key(c, e)));
    }
    const char *frame = analyze_frame(c, over, order, arguments);

    /* These take the rows as they come, whatever their peers are. */
    bool follows_input = name_is_among(function, " row_number lag lead ntile ") && scope->from;
    if (follows_input && !window.order && (window.partition || scope->from->is_unsorted))
        order = scope->from->order;
    return compile_format(c, "OVER (%s%s%s)", text_string(partition), order_template(c, order, arguments),
                          frame);
}
