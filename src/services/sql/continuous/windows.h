/* Which windows a record belongs to, and where the records of the open windows lie. A window is named by its
 * start, in µs since 1970. One thread. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_WINDOWS_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_WINDOWS_H

#include "base/vec.h"
#include "services/sql/compiler/plan.h"
#include "services/sql/tables/table.h"

struct sql_windows {
    struct sql_window window;
    struct sql_call call;
    int64_t size_us;  /* for date_trunc, the size of the window before the current one */
    int64_t slide_us; /* 0: they tumble */
};

/* The first and the last window that have some time. */
struct sql_span {
    int64_t first_us, last_us;
};

/* Borrows the context. Fails if the function does not take its arguments. */
int sql_windows_init(struct sql_windows *windows, const struct sql_window *window,
                     const struct sql_context *context, struct sql_error *error);
void sql_windows_free(struct sql_windows *windows);
struct sql_span sql_windows_at(struct sql_windows *windows, int64_t us);
/* Appends a text that is the same just for the same windows. */
void sql_windows_describe(const struct sql_windows *windows, struct strbuf *out);
/* Does another plan have these windows? */
bool sql_windows_match(const struct sql_windows *windows, const struct sql_window *window);

/* The records of one partition that have the same last window. Others may lie between them. */
struct sql_pane {
    struct sql_span span;
    struct sql_range offsets;
    int64_t records;
};

/* By their last windows. {0} has none. */
struct sql_panes {
    VEC_OF(struct sql_pane);
};

/* A pane's offsets come in ascending order; one that it has passed is not counted again. Beyond `most` panes,
 * a record widens a neighbour. */
void sql_panes_add(struct sql_panes *panes, struct sql_span span, int64_t offset, int most);
/* The index of the first one whose last window is at least this; `n` if there is none. */
int sql_panes_find(const struct sql_panes *panes, int64_t us);
/* The offsets that cover all records with a window that begins in this range; empty if there are none. */
struct sql_range sql_panes_between(const struct sql_panes *panes, int64_t from_us, int64_t to_us);
/* Forgets the records that have only windows before this one. */
void sql_panes_forget(struct sql_panes *panes, int64_t us);
/* Removes those that have a record before this offset. Returns where their offsets end, and at least it. */
int64_t sql_panes_remove_before(struct sql_panes *panes, int64_t offset);

#endif
