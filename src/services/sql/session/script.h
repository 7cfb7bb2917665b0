/* A text of statements and their trees. Prepared statements and portals share it. */
#ifndef OTTLA_SERVICES_SQL_SESSION_SCRIPT_H
#define OTTLA_SERVICES_SQL_SESSION_SCRIPT_H

#include "services/sql/compiler/compiler.h"

struct sql_script {
    int references;
    struct arena arena;
    const char *text;
    struct sql_statement *statements;
    int n;
};

/* The text is copied. *out has one reference. */
int sql_script_parse(const char *text, struct sql_script **out, struct sql_error *error);
void sql_script_release(struct sql_script *script);
/* If the error is about a topic's name that lacks its quotes, adds a hint. text: that of its location. */
void sql_script_suggest_quotes(const char *text, struct sql_error *error);

#endif
