/* A table as the source sends it: its topic, columns, key and schemas. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_TABLE_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_TABLE_H

#include "services/connect/connectors/postgres/source/settings.h"

struct cdc_column {
    const char *name;
    /* pg_attribute.attnum, or 0. For a change it is a guess, until a review of hidden columns has left only
     * what is proven. */
    int number;
    struct cdc_type type;
    const char *type_name; /* "VARCHAR"; NULL if the column has been dropped or altered since the change */
    bool is_optional;
    bool is_identity; /* old rows have it */
    /* Its place from 1 in the primary key, in the index of the replica identity, and in the first unique
     * index; 0: it is not there. */
    int in_primary, in_identity, in_unique;
    const char *default_expression; /* as SQL, or NULL */
    const char *initial_value;      /* see hints.h; or NULL */
    bool is_altered;                /* it was added or altered after the table was created */
    bool may_be_renamed_hidden;     /* it may be a column that is hidden under another name */

    /* Set by cdc_table_shape. */
    const char *field;
    bool is_in_value, is_in_key, propagates_type;
    const struct cdc_mask *mask;   /* or NULL */
    bool may_be_inexact;           /* see exact.h */
    struct kstr unit_header, unit; /* the name and value of that header (hints.h); empty: it has none */

    bool has_schema_note; /* events.c has noted a value that does not fit */
};

/* A table inherits from its parents or is their partition, at any level; or it may have been so before. */
struct cdc_parent {
    uint32_t id; /* 0: only its name matters */
    char *schema, *name;
    bool is_current; /* today's catalog lists it as a parent */
    bool was_seen;   /* the catalog has listed it as a parent before, so it is no guess */
};

struct cdc_parents {
    VEC_OF(struct cdc_parent);
};

struct cdc_table {
    struct arena arena; /* has all that the table points to, but for the schemas and parents */
    uint32_t id;
    const char *schema, *name;
    char identity; /* as in pgoutput.h */
    struct cdc_column *columns;
    int columns_n;
    int64_t change_lsn;      /* the commit of the change that it describes; 0: it is from the catalog */
    bool is_catalog_behind;  /* that change's transaction has altered it, and is not visible yet */
    int primary_n, unique_n; /* columns of those indexes; `columns` may lack some of them */
    bool is_key_deferrable;  /* the primary key, or else that unique index */

    /* Their masks and exclusions cover this table too. Empty unless the settings hide columns. */
    struct cdc_parents parents;

    /* These are cleared when its first row is sent. */
    int last_initial; /* PostgreSQL's number of the last column with an initial value, or 0 */
    /* Former name of a column that has been renamed or dropped since the change, or NULL. */
    const char *old_name;

    /* Generated columns that changes lack. Only cdc_describe_listed sets these. */
    const char *unsent_column;                        /* one that the connector's lists include, or NULL */
    bool is_own_key_unsent, is_configured_key_unsent; /* such a column is a part of that key */

    /* Set by cdc_table_shape. */
    const char *qualified_name, *topic;
    const char *schema_stem; /* before ".Key", ".Value" and ".Envelope" */
    int *key;                /* indexes of columns */
    int key_n, fields_n;
    bool has_configured_key, has_masks;
    bool may_be_inexact; /* one of its columns may */
    int units_n;         /* columns that have a unit_header */

    /* Set by cdc_table_make_schemas. */
    const struct connect_schema *key_schema; /* NULL: there is no key */
    const struct connect_schema *envelope_schema;
};

/* The schemas that all tables share. */
struct cdc_schemas {
    struct connect_schemas *pool;
    const struct connect_schema *source, *transaction; /* parts of the envelope */
    const struct connect_schema *boundary_key, *boundary_value;
};

/* The fields of the envelope, and those of its `source`, which Debezium calls the source info. */
enum {
    ENVELOPE_BEFORE,
    ENVELOPE_AFTER,
    ENVELOPE_SOURCE,
    ENVELOPE_TRANSACTION,
    ENVELOPE_OP,
    ENVELOPE_TS_MS,
    ENVELOPE_TS_US,
    ENVELOPE_TS_NS,
    ENVELOPE_FIELDS
};
enum {
    INFO_VERSION,
    INFO_CONNECTOR,
    INFO_NAME,
    INFO_TS_MS,
    INFO_SNAPSHOT,
    INFO_DB,
    INFO_SEQUENCE,
    INFO_TS_US,
    INFO_TS_NS,
    INFO_SCHEMA,
    INFO_TABLE,
    INFO_XID,
    INFO_LSN,
    INFO_XMIN,
    INFO_ORIGIN,
    INFO_ORIGIN_LSN,
    INFO_FIELDS
};

/* Errors of all these are OE_INVALID. */
int cdc_schemas_make(struct cdc_schemas *schemas, struct connect_schemas *pool, struct connect_error *error);

/* It has no columns yet. */
struct cdc_table *cdc_table_create(uint32_t id, const char *schema, const char *name, char identity);
void cdc_table_destroy(struct cdc_table *table); /* NULL is allowed */

/* Copies the names, unless a parent has them already. Returns that parent, valid until the next call. */
struct cdc_parent *cdc_parents_add(struct cdc_parents *parents, uint32_t id, const char *schema,
                                   const char *name);
void cdc_parents_free(struct cdc_parents *parents);
/* Does a pattern match this column under the name of the table, or of one of its parents? */
bool cdc_table_matches(const struct cdc_table *table, const struct cdc_patterns *patterns,
                       const char *column);
/* Does column.safe.list match it, under the name of the table or of a parent that is no guess? */
bool cdc_table_approves(const struct cdc_table *table, const struct cdc_settings *settings,
                        const char *column);
/* Do the connector's lists let the records' values have this column? */
bool cdc_table_includes(const struct cdc_table *table, const struct cdc_settings *settings,
                        const char *column);

/* Sets the names alone, for which it needs no columns. */
int cdc_table_choose_names(struct cdc_table *table, const struct cdc_settings *settings,
                           struct connect_error *error);
/* Once it has its columns: chooses the key, unless that is done. */
int cdc_table_choose_key(struct cdc_table *table, const struct cdc_settings *settings,
                         struct connect_error *error);
/* Once it has its columns: chooses names, fields and the key. */
int cdc_table_shape(struct cdc_table *table, const struct cdc_settings *settings,
                    struct connect_error *error);
/* Is the key a part of the replica identity? */
bool cdc_table_is_key_in_old_rows(const struct cdc_table *table);
/* After that, and again if a column's type or is_optional has changed. */
int cdc_table_make_schemas(struct cdc_table *table, const struct cdc_modes *modes,
                           const struct cdc_schemas *schemas, struct connect_error *error);

#endif
