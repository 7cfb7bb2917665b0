/* One use of a statement: it is created, analyzed, given its parameters, started, and read. A cursor is a
 * portal with a name. A statement that holds another, such as EXPLAIN, has an inner portal for that one. */
#ifndef OTTLA_SERVICES_SQL_SESSION_PORTAL_H
#define OTTLA_SERVICES_SQL_SESSION_PORTAL_H

#include "services/sql/session/script.h"
#include "services/sql/session/state.h"

struct sql_parameters {
    const uint32_t *types; /* 0: to be inferred */
    const struct sql_value *values;
    int n;
    bool are_allowed;
};

struct sql_portal {
    struct sql_session *session;
    char name[SQL_NAME_SIZE];
    int references;
    int64_t serial; /* counts the session's portals */
    struct arena arena;

    struct sql_script *script;
    struct sql_statement statement; /* its kind is NULL if the text was empty */
    const struct sql_statement_kind *kind;
    struct sql_parameters parameters;
    struct sql_description rows;
    const char *tag;
    bool counts_rows;

    struct sql_select *select; /* owned */
    struct sql_portal *inner;  /* a reference */
    void *own;                 /* the kind's, in the arena */

    bool is_started, has_failed;
    bool is_scrollable, is_holdable, is_binary; /* as DECLARE says */

    /* The rows count from 1. */
    int64_t position; /* 0: before the first; produced + 1: after the last */
    int64_t produced;
    bool is_exhausted;
    struct arena store; /* has all that were produced, if it is scrollable */
    VEC(const struct sql_value *) stored;
};

/* It has one reference, and no name. */
struct sql_portal *sql_portal_create(struct sql_session *session, struct sql_script *script,
                                     const struct sql_statement *statement);
void sql_portal_release(struct sql_portal *portal); /* NULL is allowed */

int sql_portal_analyze(struct sql_portal *portal, struct sql_error *error);
/* Creates and analyzes the inner portal for a statement's node. The two have the same parameters. */
int sql_portal_analyze_inner(struct sql_portal *portal, const struct jvalue *node, struct sql_error *error);
/* By their names and types. */
bool sql_portal_has_columns(const struct sql_portal *portal, const struct sql_description *rows);
/* Makes the value borrow from the arena alone. false: that is full. */
bool sql_value_detach(uint32_t type, struct sql_value *value, struct arena *arena);
/* Copies values of the parameters' types. */
int sql_portal_set_values(struct sql_portal *portal, const struct sql_value *values, struct sql_error *error);
/* Runs the statement unless it has been run. */
int sql_portal_start(struct sql_portal *portal, struct sql_error *error);

/* Goes to a row, or as far as there are rows. *row lives until the next call; NULL: it is before the first
 * or after the last. Only a scrollable portal goes back, or stays on its row. */
int sql_portal_seek(struct sql_portal *portal, int64_t position, const struct sql_value **row,
                    struct sql_error *error);
int sql_portal_next(struct sql_portal *portal, const struct sql_value **row, struct sql_error *error);
/* For reading and writing its values: the session's current settings, and the portal's catalog. */
struct sql_context sql_portal_context(const struct sql_portal *portal);

/* For the kinds: columns of text; a row of the result, which is copied; a tag with a number. */
int sql_portal_set_text_columns(struct sql_portal *portal, const char *const *names, int n,
                                struct sql_error *error);
int sql_portal_add_row(struct sql_portal *portal, const struct sql_value *row, struct sql_error *error);
int sql_portal_set_count(struct sql_portal *portal, const char *tag, int64_t count, struct sql_error *error);

/* ---- the session's portals by their names ---- */

/* Adds a reference. The unnamed portal replaces the one before. */
int sql_portals_add(struct sql_portal *portal, const char *name, struct sql_error *error);
/* NULL: there is none. */
struct sql_portal *sql_portals_find(const struct sql_session *session, const char *name);
/* Compiles a bound portal again, of which the caller holds a reference. The new one takes its name, and has a
 * reference for the caller. NULL: that has failed, or its columns are others. */
struct sql_portal *sql_portals_renew(struct sql_portal *old);
void sql_portals_close(struct sql_session *session, const char *name);
/* Those that were created after the session had made so many. */
void sql_portals_close_since(struct sql_session *session, int64_t portals_made);
/* All but the cursors WITH HOLD. */
void sql_portals_close_unheld(struct sql_session *session);

#endif
