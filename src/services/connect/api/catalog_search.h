/* Finds the tables that a user may see in the stores of the IcebergSinks without an outside catalog. Nothing
 * is cached, and nothing is written. On a worker; a function that returns false has set an error answer. */
#ifndef OTTLA_SERVICES_CONNECT_API_CATALOG_SEARCH_H
#define OTTLA_SERVICES_CONNECT_API_CATALOG_SEARCH_H

#include "services/connect/api/call.h"
#include "services/connect/connectors/iceberg/format/metadata.h"

struct catalog_sink {
    const struct connect_stored *stored;
    const char *namespace;
    const char *store_id; /* the same for sinks with the same store; NULL: it has not been opened */

    enum catalog_outcome {
        CATALOG_SEARCHED,   /* or not asked */
        CATALOG_INCOMPLETE, /* its directory is on another host, or a table's metadata is unusable */
        CATALOG_REFUSED,    /* the store, the guards or a provider refuse this sink */
        CATALOG_UNREACHABLE,
    } outcome;
    const char *failure; /* why, without secrets */
};

struct catalog_table {
    const struct catalog_sink *sink;
    const char *name, *topic;
    const struct iceberg_metadata *metadata;
    const struct strbuf *text; /* contents of the metadata file */
};

/* The caller sets the first paragraph. */
struct catalog_search {
    struct web_request *q;
    const char *table; /* NULL: all */
    /* The table is valid during the call. NULL: the search ends at the first table. */
    void (*visit)(struct catalog_search *search, const struct catalog_table *table);

    struct catalog_sink *sinks; /* by namespace, in the request's arena */
    int sinks_n;
    int found; /* tables, in the namespace that was searched last */
};

/* Lists the sinks. */
bool catalog_search_begin(struct catalog_search *search);
/* Visits the tables of one namespace, and sets the outcomes of its sinks. */
bool catalog_search_namespace(struct catalog_search *search, const char *namespace);

#endif
