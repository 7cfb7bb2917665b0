/* What the catalog's files share. Any thread, except where a struct says otherwise. */
#ifndef OTTLA_SERVICES_SQL_CATALOG_INTERNAL_H
#define OTTLA_SERVICES_SQL_CATALOG_INTERNAL_H

#include "base/io/thread.h"
#include "services/sql/catalog/catalog.h"
#include "services/sql/tables/object_store.h"

/* A session knows one role, its user, who owns everything; and one database. */
enum { CATALOG_ROLE = 10, CATALOG_DATABASE = 16384 };
enum { CATALOG_DEFAULT_COLLATION = 100, CATALOG_C_COLLATION = 950, CATALOG_POSIX_COLLATION = 951 };

/* Bytes of an arena of the catalog. */
#define CATALOG_ARENA_MAX ((size_t)256 << 20)

/* ---- schemas (schemas.c) ---- */

/* The OID of something that a user has created. It follows from the name, so all sessions agree on it. */
uint32_t catalog_object_oid(const char *name);
uint32_t catalog_schema_oid(const char *name);
/* *name NULL: there is no such schema, or none after the last. */
int catalog_schema_at(struct sql_catalog *catalog, int index, const char **name, struct sql_error *error);
int catalog_schema_by_oid(struct sql_catalog *catalog, int64_t oid, const char **name,
                          struct sql_error *error);

/* ---- tables (catalog.c) ---- */

/* A relation as a name: its columns may not be known yet. */
struct catalog_table {
    uint32_t oid;
    const char *schema, *name;
    const struct catalog_definition *definition; /* NULL: it is the cluster's */
    bool lacks_read, lacks_write;
    const struct sql_object *view; /* NULL: it is not a user's view */

    /* Under the catalog's lock; NULL until they are needed. */
    const struct sql_relation *relation;
    const char *printed; /* as a regclass */
};

struct sql_catalog {
    const struct sql_context *context;
    struct sql_snapshot *snapshot;
    struct sql_sessions *sessions; /* may be NULL */
    struct sql_function_list functions;
    struct sql_environment environment;
    /* The search path, whose schemas need not exist. pg_catalog comes first unless the path names it. */
    VEC(const char *) path;
    bool names_pg_catalog, allows_views;
    struct catalog_table *system; /* for each definition */

    struct mutex lock;
    /* Under the lock. What has been made does not change again. */
    struct arena arena;
    bool has_listed;
    struct catalog_table *listed;   /* the cluster's, by OID */
    struct catalog_table **by_name; /* the same by schema and name */
    int listed_n;
    const struct catalog_procedure *procedures;
    int procedures_n;
    const char *printed_user; /* as a regrole */
};

/* None of these three reads records. *out NULL: there is no such table, or none after the last. */
int catalog_table_at(struct sql_catalog *catalog, int index, struct catalog_table **out,
                     struct sql_error *error);
int catalog_table_by_oid(struct sql_catalog *catalog, int64_t oid, struct catalog_table **out,
                         struct sql_error *error);
/* schema NULL: by the search path. */
int catalog_table_by_name(struct sql_catalog *catalog, const char *schema, const char *name,
                          struct catalog_table **out, struct sql_error *error);
/* Does its name alone find it? */
int catalog_table_is_visible(struct sql_catalog *catalog, const struct catalog_table *table, bool *is_visible,
                             struct sql_error *error);
/* Its columns, for which a topic is sampled. *out NULL: it is gone, or the user may not read it. */
int catalog_table_open(struct sql_catalog *catalog, struct catalog_table *table,
                       const struct sql_relation **out, struct sql_error *error);

static inline bool catalog_table_takes_rows(const struct catalog_table *table) {
    return !table->view && !strcmp(table->schema, "public");
}

static inline bool catalog_may_insert(const struct catalog_table *table) {
    return catalog_table_takes_rows(table) && !table->lacks_write;
}

/* ---- users' views (views.c); the relations live as long as the catalog ---- */

/* For the compiler. */
int catalog_view_use(struct sql_catalog *catalog, const struct sql_object *stored,
                     const struct sql_relation **out, struct sql_error *error);
/* With the types that its columns have now, for which its topics are sampled. */
int catalog_view_open(struct sql_catalog *catalog, struct catalog_table *table,
                      const struct sql_relation **out, struct sql_error *error);

/* ---- the catalog's own relations (definitions.c, source.c) ---- */

/* A scan of one, to which its fill function adds rows. One thread. */
struct catalog_scan;

typedef int catalog_fill(struct catalog_scan *scan, struct sql_catalog *catalog, struct sql_error *error);
typedef int catalog_table_fill(struct catalog_scan *scan, struct sql_catalog *catalog,
                               struct catalog_table *table, struct sql_error *error);

struct catalog_definition {
    const char *schema, *name;
    uint32_t oid;
    char kind;                      /* relkind */
    catalog_fill *fill;             /* gives all rows; or NULL */
    catalog_table_fill *fill_table; /* gives those about one table; or NULL */
    const char *columns;
};

extern const struct catalog_definition catalog_definitions[];
extern const int catalog_definitions_n;

static inline char catalog_table_kind(const struct catalog_table *table) {
    if (table->view) return 'v';
    return table->definition ? table->definition->kind : 'r';
}

/* Makes it in the catalog's arena, under the lock. NULL: that is full. */
const struct sql_relation *catalog_relation_create(struct sql_catalog *catalog,
                                                   const struct catalog_definition *definition);

/* values: for the columns that the definition marks with "*". Their texts are borrowed. A lack of memory
 * fails the scan later. */
void catalog_scan_add(struct catalog_scan *scan, const struct sql_value *values, int n);
#define CATALOG_ADD_ROW(scan, ...)                                                                           \
    catalog_scan_add(scan, (const struct sql_value[]){__VA_ARGS__},                                          \
                     (int)(sizeof((const struct sql_value[]){__VA_ARGS__}) / sizeof(struct sql_value)))
/* Memory that lasts until the rows have been read. */
struct arena *catalog_scan_arena(struct catalog_scan *scan);
bool catalog_scan_wants(const struct catalog_scan *scan, const char *column);
/* False: the query's bounds exclude each row that has this value, of an OID or a name. */
bool catalog_scan_admits(const struct catalog_scan *scan, const char *column, struct sql_value value);

/* pg_catalog.c */
catalog_fill catalog_fill_one, catalog_fill_namespaces, catalog_fill_types, catalog_fill_collations,
    catalog_fill_settings;
catalog_table_fill catalog_fill_class, catalog_fill_attributes, catalog_fill_pg_tables, catalog_fill_pg_views,
    catalog_fill_statistics, catalog_fill_user_statistics;
/* activity.c */
catalog_fill catalog_fill_activity;
/* time_zones.c */
catalog_fill catalog_fill_time_zones;
/* information_schema.c */
catalog_fill catalog_fill_schemata;
catalog_table_fill catalog_fill_tables, catalog_fill_views, catalog_fill_columns, catalog_fill_privileges,
    catalog_fill_column_privileges;

static inline struct sql_value integer_value(int64_t integer) {
    return (struct sql_value){.integer = integer};
}
static inline struct sql_value bool_value(bool boolean) { return (struct sql_value){.boolean = boolean}; }
/* Borrows the text; NULL gives null. */
static inline struct sql_value text_value(const char *text) {
    return text ? (struct sql_value){.text = kstr_of(text)} : SQL_NULL;
}

/* ---- pg_proc (procedures.c) ---- */

struct catalog_procedure {
    uint32_t oid;
    const char *name;
    const struct sql_function *function; /* NULL: it reads or writes a type, and cannot be called */
};

enum catalog_routine { CATALOG_INPUT, CATALOG_OUTPUT, CATALOG_RECEIVE, CATALOG_SEND, CATALOG_ROUTINES };
enum { CATALOG_ARRAY_SUBSCRIPT = 6179 };

/* The OID of one of the type's; 0: it has none. */
uint32_t catalog_type_routine(const struct sql_type_info *type, enum catalog_routine routine);
/* All of them, in the order of their OIDs. NULL: no memory. */
const struct catalog_procedure *catalog_procedures(struct sql_catalog *catalog, int *n);
/* NULL: there is none. */
const struct catalog_procedure *catalog_procedure_by_oid(struct sql_catalog *catalog, int64_t oid);
catalog_fill catalog_fill_procedures;

/* ---- names and functions ---- */

extern const struct sql_object_names catalog_object_names;
extern const struct sql_function_list catalog_session_functions, catalog_object_functions,
    catalog_name_functions, catalog_privilege_functions, catalog_procedure_functions,
    catalog_information_functions, catalog_keyword_functions, catalog_activity_functions;

/* The setting's value; the name may have any case. NULL: there is none. */
const char *catalog_setting(const struct sql_context *context, struct kstr name);

#endif
