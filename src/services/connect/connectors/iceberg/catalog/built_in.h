/* The catalog that needs no server. A table's versions are the files
 * NAMESPACE/TABLE/metadata/vN.metadata.json in the store, and the highest N is the current one. For
 * readers without a catalog, version-hint.text beside them has that N. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_CATALOG_BUILT_IN_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_CATALOG_BUILT_IN_H

#include "services/connect/connectors/iceberg/catalog/catalog.h"

/* Borrows all three, and sends nothing yet. Loading a table corrects its version hint. */
struct iceberg_catalog *iceberg_built_in_catalog_open(struct connect_task *task, struct iceberg_store *store,
                                                      const char *namespace);

/* The steps of a load, for a caller that only reads, and must reserve memory first. The first finds the
 * current version, whose URL the caller frees; OE_NOTFOUND: there is no such table. The second returns 0 or
 * OE_INVALID. */
int iceberg_built_in_locate(struct iceberg_store *store, const char *namespace, const char *table, char **url,
                            int64_t *bytes, struct connect_error *error);
int iceberg_built_in_parse(const struct strbuf *text, const char *url, struct iceberg_metadata **out,
                           struct connect_error *error);

#endif
