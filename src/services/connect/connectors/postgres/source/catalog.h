/* Reads tables and types from PostgreSQL's catalog. The statements have no parameters, so a connection for
 * replication can run them too. Errors are those of connection.h. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CATALOG_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_CATALOG_H

#include "services/connect/connectors/postgres/source/pgoutput.h"
#include "services/connect/connectors/postgres/source/table.h"

/* Runs a statement that is formatted as by printf. `result` is as for postgres_query. */
int cdc_query(struct postgres *db, struct pg_result **result, struct connect_error *error, const char *format,
              ...) __attribute__((format(printf, 4, 5)));
/* Runs the statement in the buffer, and frees that. */
int cdc_query_buffer(struct postgres *db, struct strbuf *sql, struct pg_result **result,
                     struct connect_error *error);

enum { CDC_SQL_MAX = 64 << 20 };

/* From this version on PostgreSQL can publish stored generated columns. */
enum { CDC_VERSION_WITH_GENERATED = 180000 };

/* As a number. */
#define CDC_WAL_END_SQL                                                                                      \
    "CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END - "    \
    "'0/0'"

/* A condition on pg_type t: its text means the same to the column that a sink creates for it. */
#define CDC_HAS_PORTABLE_TEXT                                                                                \
    "(t.typcategory IN ('B', 'S', 'E', 'D') OR t.oid = ANY "                                                 \
    "('{int2,int4,int8,float4,float8,numeric,uuid,json,"                                                     \
    "jsonb,text[],varchar[],int4[],int8[]}'::regtype[]))"

/* A table of the database. Its texts are the list's. */
struct cdc_listed {
    uint32_t id;
    uint32_t root; /* OID of the root of its tree of partitions; 0: it is in none */
    const char *schema, *name;
    char identity;
    bool is_partitioned;
    bool is_wanted;    /* by the connector's lists */
    bool is_member;    /* the publication names it */
    bool is_published; /* the server sends changes under its name */
    bool is_readable;
    bool lacks_identity; /* if it is published, PostgreSQL refuses its updates and deletes */
    /* It refuses them too, because the identity has a generated column that the publication does not send. */
    bool has_unsent_identity;
    bool has_generated;   /* columns */
    bool sends_generated; /* the publication sends stored generated columns, or will once it is created */
    /* The publication's column list and row filter, as an array's text and as SQL; "": all. */
    const char *columns, *row_filter;
};

struct cdc_list {
    VEC_OF(struct cdc_listed);
    struct pg_result *result;
};

/* All tables that can be published, by their names. Free the list after an error too. */
int cdc_list_tables(struct postgres *db, const struct cdc_settings *settings, struct cdc_list *list,
                    struct connect_error *error);
void cdc_list_free(struct postgres *db, struct cdc_list *list);
/* Appends "ONLY" unless it is partitioned, and its name. */
void cdc_listed_add_name(const struct cdc_listed *table, struct strbuf *sql);

/* Sets is_used[i] to whether pattern i matches a column of any table, captured or not. */
int cdc_find_used_patterns(struct postgres *db, const struct cdc_patterns *patterns, bool *is_used,
                           struct connect_error *error);

/* Does one of the patterns match the name of any table, captured or not? */
int cdc_find_matching_table(struct postgres *db, const struct cdc_patterns *patterns, bool *is_found,
                            struct connect_error *error);

/* These give an empty table its columns: as they are now, or as the server says that they were at the time of
 * a change. What a relation does not say is taken from today's table, if that still exists. */
int cdc_describe_listed(struct postgres *db, const struct cdc_settings *settings,
                        const struct cdc_listed *listed, struct cdc_table *table,
                        struct connect_error *error);
int cdc_describe_relation(struct postgres *db, const struct cdc_settings *settings,
                          const struct pgoutput_relation *relation, struct cdc_table *table,
                          struct connect_error *error);

#endif
