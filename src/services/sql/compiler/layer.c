/* The layers of a SELECT. Each is a subquery that keeps the columns below it and adds some, so the engine
 * only ever groups, expands and sorts by plain columns, and never has to see that two expressions are the
 * same. */
#include "services/sql/compiler/guess.h"

struct expr *layer_add(struct compiler *c, struct layer *layer, struct expr *e) {
    if (e->kind == EXPR_COLUMN && e->variable->level == layer->level) return e;

    /* Two calls of random() are two values, unless one is a name for the other, as in ORDER BY 1. */
    for (int i = 0; i < layer->sources.n; i++) {
        const struct expr *source = layer->sources.at[i];
        bool may_share = !(e->flags & HAS_VOLATILE) || source->location == e->location;
        if (may_share && expr_equal(c, source, e)) return layer->columns.at[i];
    }

    struct expr *column = expr_new_column(c, e->type, layer->level);
    compile_append(c, &layer->list, ", %s AS x%d", print_expr(c, e), column->variable->id);
    stream_note_column(c, column, e);
    lineage_pass_on(c, column, e);
    PUSH(c, layer->sources, e);
    PUSH(c, layer->columns, column);
    return column;
}

void layer_close(struct compiler *c, struct layer *layer) {
    if (!layer->list.len) return;

    const char *from = compile_format(c, "(SELECT *%s FROM %s)", layer->list.s, layer->from);
    *layer = (struct layer){from, layer->level};
}

struct expr *layer_lift(struct compiler *c, struct layer *layer, struct expr *e, enum expr_kind kind) {
    unsigned flag = kind == EXPR_SET ? HAS_SET : HAS_WINDOW;
    if (!(e->flags & flag)) return e;

    /* A set within a set is expanded first, by an earlier layer. */
    bool has_inner = false;
    for (int i = 0; i < e->arguments.n; i++) has_inner |= (e->arguments.at[i]->flags & flag) != 0;
    if (e->kind == kind && !has_inner) return layer_add(c, layer, e);

    struct exprs arguments = {0};
    for (int i = 0; i < e->arguments.n; i++)
        PUSH(c, arguments, layer_lift(c, layer, e->arguments.at[i], kind));
    return expr_with_arguments(c, e, arguments);
}

struct expr *layer_lift_window_inputs(struct compiler *c, struct layer *layer, struct expr *e) {
    if (!(e->flags & HAS_WINDOW)) return e;

    struct exprs arguments = {0};
    for (int i = 0; i < e->arguments.n; i++) {
        struct expr *argument = layer_lift_window_inputs(c, layer, e->arguments.at[i]);
        if (e->kind == EXPR_WINDOW && expr_varies(argument)) argument = layer_add(c, layer, argument);
        PUSH(c, arguments, argument);
    }
    return expr_with_arguments(c, e, arguments);
}

/* Turns the layer's sets into two layers: their arrays, and then the items side by side with their number. */
static struct expr *number_rows(struct compiler *c, struct layer *layer) {
    struct layer arrays = {layer->from, layer->level};
    struct text items = {0}, lengths = {0};
    for (int i = 0; i < layer->sources.n; i++) {
        int id = layer_add(c, &arrays, layer->sources.at[i]->arguments.at[0])->variable->id;
        compile_append(c, &items, ", unnest(x%d) AS x%d", id, layer->columns.at[i]->variable->id);
        compile_append(c, &lengths, ", len(x%d)", id);
    }
    layer_close(c, &arrays);

    struct expr *number = expr_new_column(c, sql_type_of(SQL_INT8), layer->level);
    compile_append(c, &items, ", unnest(range(1, greatest(0%s) + 1)) AS x%d", text_string(lengths),
                   number->variable->id);
    layer->from = arrays.from;
    layer->list = items;
    return number;
}

void layer_expand_sets(struct compiler *c, struct layer *layer, struct exprs exprs, struct sort_keys *order) {
    for (;;) {
        for (int i = 0; i < exprs.n; i++) exprs.at[i] = layer_lift(c, layer, exprs.at[i], EXPR_SET);
        if (!layer->sources.n) return;

        /* The shorter of two sets is filled up with nulls, which belong to no window. */
        for (int i = 0; layer->columns.n > 1 && i < layer->columns.n; i++)
            if (layer->columns.at[i]->variable->window)
                stream_refuse(c, layer->sources.at[i]->location, "hop beside another set-returning function");

        if (order) PUSH(c, *order, (struct sort_key){number_rows(c, layer)});
        layer_close(c, layer);
    }
}
