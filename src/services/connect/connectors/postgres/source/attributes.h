/* Works out which of a table's attributes each column of a change may be. An attribute is a row of
 * pg_attribute: it keeps its number through every rename, and remains after DROP COLUMN. A change has no
 * numbers, only the names that its columns had at the time. Only these facts connect them:
 *
 * 1. A change has its columns in the order of their numbers.
 * 2. An attribute that was never renamed, or has not been altered since the change, had today's name.
 *
 * The task's thread calls all of these. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_ATTRIBUTES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_ATTRIBUTES_H

#include "base/hashmap.h"
#include "services/connect/connectors/postgres/source/table.h"

/* What the catalog shows about a column's past. Only the first two rule out a rename. */
enum cdc_past { CDC_AS_CREATED, CDC_AS_ADDED, CDC_ALTERED, CDC_UNCLEAR };

struct cdc_attribute {
    char *name;      /* today; NULL: it is dropped */
    int64_t version; /* the transaction that has altered it last */
    enum cdc_past past;
    bool is_old;       /* it has not been altered since any change that the slot can still send */
    bool is_settled;   /* it has not been altered since the change */
    bool is_unchanged; /* it has not been altered since we last read it */
    bool is_inherited;
    bool may_be_renamed; /* by the last command that wrote it: a rename writes no other attribute */
};

/* The attribute with the number N is at N - 1. */
struct cdc_attributes {
    VEC_OF(struct cdc_attribute);
    int64_t lsn;           /* the end of the WAL when they were read */
    int64_t slot_lsn;      /* the slot can send nothing older */
    bool is_table_settled; /* the table had today's name in all changes that the slot can still send */
    bool is_partitioned, has_children;
    bool may_have_had_children; /* in a change that the slot can still send */
    bool is_published_late;     /* a publication got it after CREATE TABLE, so the slot may lack changes */
    bool is_dropped;            /* the table is, so there are no attributes */
    bool are_unknown; /* the catalog does not explain the change, so any column may have any number */
};

/* `seen` keeps their versions from one call to the next; free it with hashmap_free_with_values. Errors are
 * those of connection.h. Free the attributes after an error too. */
int cdc_attributes_read(struct postgres *db, const char *slot, const struct cdc_table *table,
                        struct hashmap *seen, struct cdc_attributes *attributes, struct connect_error *error);
/* A partitioned table has no rows, so only its partitions show that a default has filled them. This completes
 * the past of its attributes from there. It reads about every partition, so call it only if needed. */
int cdc_attributes_consult_partitions(struct postgres *db, uint32_t table_id,
                                      struct cdc_attributes *attributes, struct connect_error *error);
void cdc_attributes_free(struct cdc_attributes *attributes);
/* The number that has this name today, or 0. */
int cdc_attributes_find(const struct cdc_attributes *attributes, const char *name);
/* Today's name of this number. NULL: it is dropped, or not known. */
const char *cdc_attributes_name(const struct cdc_attributes *attributes, int64_t number);

enum cdc_candidates {
    CDC_ALL_TABLES,
    CDC_TABLES_WITH_CHILDREN, /* partitioned ones, and those that have had a child since their last ANALYZE */
    CDC_DESPITE_ANALYZE,      /* also those that were written lately, as ANALYZE does after the last child */
};

/* For a table that may have left a parent unseen, which alters each inherited column. Adds to `parents` all
 * tables whose columns it may have inherited, if the settings might hide a column there. The attributes are
 * the table's own, or those of an ancestor that may have left with it. With `may_have_renamed`, names
 * may have changed since. */
int cdc_attributes_guess_parents(struct postgres *db, const struct cdc_settings *settings,
                                 const struct cdc_attributes *attributes, const struct cdc_table *table,
                                 enum cdc_candidates candidates, bool may_have_renamed,
                                 struct cdc_parents *parents, struct connect_error *error);

/* May the attribute with this number have had this name at the time of the change? */
bool cdc_attributes_may_have_had_name(const struct cdc_attributes *attributes, int64_t number,
                                      const char *name);
/* May the table's column with this index have this number? */
bool cdc_attributes_may_be(const struct cdc_attributes *attributes, const struct cdc_table *table, int place,
                           int64_t number);
/* May the table's columns all have been among these attributes, in their order? */
bool cdc_attributes_may_have_had_columns(const struct cdc_attributes *attributes,
                                         const struct cdc_table *table);
/* The only number that this column can have, or 0. */
int cdc_attributes_prove_number(const struct cdc_attributes *attributes, const struct cdc_table *table,
                                int place);

#endif
