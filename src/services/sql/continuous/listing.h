/* The table ottla.queries. It has no rows for a user who may not read the definitions, and no figures for
 * one who may not describe a query's group. */
#ifndef OTTLA_SERVICES_SQL_CONTINUOUS_LISTING_H
#define OTTLA_SERVICES_SQL_CONTINUOUS_LISTING_H

#include "services/sql/tables/tables.h"

struct sql_listing {
    struct sql_relation relation; /* first */
    struct sql_cluster *cluster;
};

/* The listing lives as long as the tables. */
void sql_listing_offer(struct sql_listing *listing, struct sql_tables *tables);

#endif
