/* Works out which of a table's attributes each column of a change may be. An attribute is a row of
 * pg_attribute: it keeps its number through every rename, and remains after DROP COLUMN. A change has no
 * numbers, only the names that its columns had at the time. Three facts connect the two:
 *
 * 1. A change has its columns in the order of their numbers.
 * 2. A settled attribute, which has not been altered since the change, had today's name.
 * 3. Any other attribute may have had any name. The change can lack it only if it is optional, or if it and
 *    all later ones were not added yet.
 *
 * The task's thread calls all of these. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_ATTRIBUTES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_ATTRIBUTES_H

#include "base/hashmap.h"
#include "services/connect/connectors/postgres/source/table.h"

struct cdc_attribute {
    char *name;      /* today; NULL: it is dropped */
    int root_number; /* number of the same column in the root of its partitions, or 0 */
    int64_t version; /* the transaction that has altered it last */
    bool is_settled;
    bool is_optional;   /* it is dropped or generated, or a publication's list of columns lacks it */
    bool is_original;   /* it shows no sign of a change since CREATE TABLE */
    bool is_as_added;   /* it is the last one, and shows no sign of a change since ADD COLUMN */
    bool looks_renamed; /* it was altered later than its table, and no default or NOT NULL explains that */
};

/* The attribute with the number N is at N - 1. */
struct cdc_attributes {
    VEC_OF(struct cdc_attribute);
    uint32_t root; /* OID of the root of the table's tree of partitions, or 0 */
    int64_t lsn;   /* the end of the WAL when they were read */
    bool is_partitioned;
    bool is_table_settled;  /* the table had today's name in all changes that the slot can still send */
    bool is_published_late; /* a publication got it after CREATE TABLE, so the slot may lack changes */
    bool has_untouched;     /* one was never altered, so the table was never detached: that alters them all */
    bool are_unknown;       /* cdc_attributes_match has replaced them */
    bool *matches;          /* private */
};

/* A dropped table has none. Errors are those of connection.h; free the attributes after an error too. */
int cdc_attributes_read(struct postgres *db, const char *slot, uint32_t table_id,
                        struct cdc_attributes *attributes, struct connect_error *error);
void cdc_attributes_free(struct cdc_attributes *attributes);
/* Notes their versions in `seen`, and settles those that already had them before the commit at change_lsn.
 * Free the map with hashmap_free_with_values. */
void cdc_attributes_settle(struct cdc_attributes *attributes, uint32_t table_id, struct hashmap *seen,
                           int64_t change_lsn);
/* The number that has this name today, or 0. */
int cdc_attributes_find(const struct cdc_attributes *attributes, const char *name);

/* Matches them with the columns of a change. If the catalog cannot explain those, as for a dropped table, the
 * attributes are replaced by unknown ones, of which `spare` may be absent. */
void cdc_attributes_match(struct cdc_attributes *attributes, const struct cdc_table *table, int spare);
/* After that: may the change's column with this index have this number? */
bool cdc_attributes_may_be(const struct cdc_attributes *attributes, int place, int64_t number);
/* Rules out the matches that contradict this one, if it is possible. */
void cdc_attributes_assume(struct cdc_attributes *attributes, const struct cdc_table *table, int place,
                           int number);

/* These take the attributes of a partitioned table. A partition has the same names, in any order. */
bool cdc_attributes_fit_partition(const struct cdc_attributes *attributes, const struct cdc_table *table);
bool cdc_attributes_may_have_had_name(const struct cdc_attributes *attributes, int64_t number,
                                      const char *name);

#endif
