/* A catalog knows the current metadata of each table in one namespace, and replaces it atomically. It has one
 * owner, and calls block. Errors are those of data/error.h, and the two that are named here. After OE_AGAIN
 * the caller waits; a change may have been made, or may still be made later. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_CATALOG_CATALOG_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_CATALOG_CATALOG_H

#include "services/connect/connectors/iceberg/format/metadata.h"
#include "services/connect/connectors/iceberg/store.h"

struct iceberg_catalog {
    /* OE_NOTFOUND: there is no such table. The caller frees *out. */
    int (*load)(struct iceberg_catalog *catalog, const char *table, struct iceberg_metadata **out,
                struct connect_error *error);
    /* Creates the namespace too. OE_EXISTS: another writer was first. */
    int (*create)(struct iceberg_catalog *catalog, const char *table, const struct iceberg_new_table *draft,
                  struct connect_error *error);
    /* Applies the update only if the table still has the UUID, the head of main and the schema of `base`. The
     * caller frees *out, the new version. OE_EXISTS: the table has changed or is gone. Even then the update
     * may be in it, since a request can arrive twice. OE_MALFORMED, only for an update with a schema: the
     * catalog refuses what the update says, and not the login. */
    int (*commit)(struct iceberg_catalog *catalog, const char *table, const struct iceberg_metadata *base,
                  const struct iceberg_update *update, struct iceberg_metadata **out,
                  struct connect_error *error);
    void (*close)(struct iceberg_catalog *catalog);
};

#endif
