/* Finds tables whose changes would not arrive, or would not give an equal copy. A new connector is refused
 * for them. One that has begun only warns, because its slot would fill the database's disk while it stood
 * still. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CHECKS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CHECKS_H

#include "services/connect/connectors/postgres/source/catalog.h"
#include "services/connect/interfaces/task.h"

struct cdc_check {
    struct postgres *db;
    const struct cdc_settings *settings;
    struct connect_task *task;         /* gets the warnings; NULL for a validation */
    struct connect_problems *problems; /* gets a validation's warnings; NULL for a task */
    bool is_new;                       /* the connector has sent nothing yet */
    bool will_read;   /* a snapshot follows, so the role must be allowed to read the tables */
    bool is_repeated; /* the task has started, and the catalog may have changed since */
};

/* Call it before the wanted tables, or all tables, are published. OE_INVALID: PostgreSQL would then refuse
 * the application's updates. */
int cdc_check_identities(struct cdc_list *list, bool is_for_all, struct connect_error *error);
/* Would PostgreSQL still allow updates of the table, and of all partitions in its tree? */
bool cdc_is_safe_to_publish(struct cdc_list *list, const struct cdc_listed *table);
/* Call it once the publication exists. */
int cdc_check_tables(const struct cdc_check *check, struct cdc_list *list, struct cdc_problem *problem);

#endif
