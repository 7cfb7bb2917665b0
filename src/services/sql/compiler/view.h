/* A view, as the catalog gives it to the compiler. The compiler analyzes its query in the place of its name,
 * so the plan scans only topics, with the rights of whoever runs it. */
#ifndef OTTLA_SERVICES_SQL_COMPILER_VIEW_H
#define OTTLA_SERVICES_SQL_COMPILER_VIEW_H

#include "services/sql/compiler/compiler.h"
#include "services/sql/stored/objects.h"

struct compiler;
struct expr;

struct sql_view {
    struct sql_relation relation; /* first; its source is sql_view_source */
    const struct sql_object *stored;
};

/* Marks a relation as a view. It cannot be scanned. */
extern const struct sql_source sql_view_source;

static inline bool sql_relation_is_view(const struct sql_relation *relation) {
    return relation->source == &sql_view_source;
}

/* Does it end a session or change a setting? A view must not do that with its reader's rights. */
bool sql_function_acts_on_sessions(const struct sql_function *function);

/* ---- for the compiler's own files ---- */

/* The `number` of a variable for a column that a view knows, but that its relation no longer has. */
enum { VIEW_GONE_COLUMN = -1 };

/* The view as an item of FROM. location: of its name. */
struct range *analyze_view(struct compiler *c, const struct sql_view *view, int32_t location);
/* Within a view: the schema that an unqualified name had when the view was created. */
const char *view_schema_of(const struct compiler *c, const char *name);
/* Within a view: gives a relation's range the columns that it had when the view was created, in that order.
 * Otherwise a new or moved field could change what `*`, a position or an unqualified name means. */
void view_restore_columns(struct compiler *c, struct range *range);
/* Is this a column that is gone, and that `*` can leave out without changing the result? */
bool view_star_omits(const struct compiler *c, const struct expr *column);
_Noreturn void view_fail_gone_column(struct compiler *c, const char *name);
/* After a failure: if it is within a view, the error names that view, and points into the user's own text. */
void view_explain_error(const struct compiler *c);

#endif
