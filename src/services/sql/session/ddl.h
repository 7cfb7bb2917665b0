/* What the statements that change the catalog share: CREATE, ALTER and DROP of schemas, views and tables.
 * Their changes join the session's transaction (tables/object_store.h). None of them deletes a record.
 *
 * The brokers decide who may write each definition (client/state/catalog_rights.h). A statement asks first,
 * so that it can name the missing grant, and it warns of brokers that do not check. Among the users who share
 * a grant, it lets only the owner or an administrator change a schema or a view. The session's thread; the
 * functions block. */
#ifndef OTTLA_SERVICES_SQL_SESSION_DDL_H
#define OTTLA_SERVICES_SQL_SESSION_DDL_H

#include "services/sql/catalog/catalog.h"
#include "services/sql/session/select.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"
#include "services/sql/tables/access.h"
#include "services/sql/tables/object_store.h"

/* One such statement while it runs. It owns nothing. */
struct sql_ddl {
    struct sql_portal *portal;
    const struct jvalue *node;
    struct sql_catalog *catalog;
    struct sql_cluster *cluster;
    const struct sql_objects *objects; /* before the statement */
    struct sql_access access;          /* to the catalog's topic; the principal is never empty */
    struct sql_error *error;           /* for all functions that take this struct */
};

/* Checks that the transaction and the user may change the catalog, and takes a new snapshot. */
int sql_ddl_begin(struct sql_ddl *ddl, struct sql_portal *portal, struct sql_error *error);
void sql_ddl_notify(const struct sql_ddl *ddl, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The schema in which a RangeVar names a new relation: `public` or a user's. */
int sql_ddl_choose_schema(const struct sql_ddl *ddl, const struct jvalue *relation, const char **schema);
/* Finds the view or table of a RangeVar. *out NULL: it is missing, the statement has IF EXISTS, and the
 * client has had a notice. */
int sql_ddl_find(const struct sql_ddl *ddl, const struct jvalue *relation, const struct sql_relation **out);
/* The topic public.NAME; *out NULL: there is none. */
int sql_ddl_find_topic(const struct sql_ddl *ddl, const char *name, const struct sql_relation **out);
/* 42701 if two have the same name. */
int sql_ddl_check_distinct(const struct sql_ddl *ddl, const struct sql_column *columns, int n);
/* 42501 if the brokers would not let the user change an object with these names. */
int sql_ddl_check_grant(const struct sql_ddl *ddl, const struct sql_object *object);
/* 42501 unless the user owns the object, or is an administrator. */
int sql_ddl_check_owner(const struct sql_ddl *ddl, const struct sql_object *object);

/* Creates or replaces the object with these names. It fills in the origin and the time, and an owner that is
 * NULL. */
int sql_ddl_put(const struct sql_ddl *ddl, struct sql_object object);
int sql_ddl_remove(const struct sql_ddl *ddl, const struct sql_object *object);

/* declare.c: removes the declared columns of a table, so that they are guessed again. */
int sql_ddl_undeclare(const struct sql_ddl *ddl, const struct sql_relation *relation);

#endif
