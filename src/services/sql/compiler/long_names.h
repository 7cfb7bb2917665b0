/* PostgreSQL's parser cuts each name after 63 bytes, but a topic's name may have 249. So a text with long
 * names is parsed a second time, with a number in the place of each. The two trees differ just where those
 * names stand.
 *
 * A name that the text uses for a table gets its full length back, wherever it stands. All others stay cut,
 * as in PostgreSQL. Pure. */
#ifndef OTTLA_SERVICES_SQL_COMPILER_LONG_NAMES_H
#define OTTLA_SERVICES_SQL_COMPILER_LONG_NAMES_H

#include "base/json/value.h"
#include "services/sql/values/error.h"

struct sql_long_names {
    char *numbered; /* the text for the second tree */
    struct sql_long_name *at;
    int n;
};

/* Finds the long names of a text that can be parsed. *out lies in the arena; mostly its `n` is 0. */
int sql_long_names_find(const char *text, struct arena *arena, struct sql_long_names *out,
                        struct sql_error *error);
/* Changes `tree`, which nobody else may have yet. `numbered` is the second tree. */
void sql_long_names_restore(struct sql_long_names *names, struct jvalue *tree, const struct jvalue *numbered);

#endif
