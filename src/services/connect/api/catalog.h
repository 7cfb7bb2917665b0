/* The routes of the built-in Iceberg catalog, which is read-only
 * (docs/reference/data/connectors/iceberg-catalogs.md). services/http/iceberg.h has its errors, and what HEAD
 * does. */
#ifndef OTTLA_SERVICES_CONNECT_API_CATALOG_H
#define OTTLA_SERVICES_CONNECT_API_CATALOG_H

#include "services/http/route.h"

#define ONE_NAMESPACE "/iceberg/v1/namespaces/{namespace}"

/* clang-format off */
#define CATALOG_ROUTES(ROUTE) \
    ROUTE(GET, "/iceberg/v1/config", catalog_show_config, 0, "the catalog's endpoints", "") \
    ROUTE(POST, "/iceberg/v1/oauth/tokens", catalog_issue_token, ROUTE_OPEN | ROUTE_READS, \
          "a token for the catalog, for a Kafka user name and password", "") \
    ROUTE(GET, "/iceberg/v1/namespaces", catalog_list_namespaces, 0, \
          "the namespaces", "Read on the topic of a table in each") \
    ROUTE(GET, ONE_NAMESPACE, catalog_show_namespace, 0, \
          "a namespace", "Read on the topic of a table in it") \
    ROUTE(GET, ONE_NAMESPACE "/tables", catalog_list_tables, 0, \
          "the tables of a namespace", "Read on each table's topic") \
    ROUTE(GET, ONE_NAMESPACE "/tables/{table}", catalog_load_table, 0, \
          "a table's current metadata", "Read on the table's topic")
/* clang-format on */

CATALOG_ROUTES(ROUTE_DECLARE)

#endif
