/* The source's keys (keys.c), and what their values say (settings.c). Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_SETTINGS_H

#include "base/vec.h"
#include "services/connect/config/key.h"
#include "services/connect/connectors/postgres/connection.h"
#include "services/connect/connectors/postgres/hints.h"
#include "services/connect/connectors/postgres/source/types.h"
#include "services/connect/interfaces/task.h"

struct regex;

/* Why the source cannot start, and the key that validation shows it at. */
struct cdc_problem {
    const char *key;
    struct connect_error error;
};

/* Java's patterns, which match a whole name in any case. */
struct cdc_patterns {
    VEC_OF(struct regex *);
    const char *list; /* as it is written, if these are all the patterns of one key; or NULL */
};

/* At most one of the two has patterns. */
struct cdc_filter {
    struct cdc_patterns include, exclude;
};

enum cdc_snapshot_mode {
    CDC_SNAPSHOT_INITIAL,
    CDC_SNAPSHOT_NO_DATA,
    CDC_SNAPSHOT_ALWAYS,
    CDC_SNAPSHOT_WHEN_NEEDED,
    CDC_SNAPSHOT_INITIAL_ONLY,
};

/* One key of column.mask.* or column.truncate.*. */
struct cdc_mask {
    enum { CDC_MASK_TRUNCATE, CDC_MASK_HASH, CDC_MASK_ASTERISKS } kind; /* a later one hides more */
    const char *key;
    struct cdc_patterns columns;
    int32_t length; /* in characters; a hash has none */

    char algorithm[16];
    const char *salt;
    bool hashes_java_string; /* and not the text's UTF-8, as v2 does */
};

/* A pattern of a mask or of column.exclude.list. Most have a part for the table and one for the column. */
struct cdc_hidden_name {
    struct cdc_patterns whole, table; /* one pattern each; `table` has none if there is no such part */
    struct cdc_patterns head; /* up to a wildcard that may reach from the table into the column, or none */
    char *text;               /* as it is written */
    char *column;             /* the last part, without backslashes */
    bool has_wildcards;
};

/* It borrows from the configuration. */
struct cdc_settings {
    struct postgres_target target;
    int timeout_ms; /* 0: forever */

    const char *prefix, *slot, *publication;
    enum { CDC_PUBLISH_ALL, CDC_PUBLISH_NEVER, CDC_PUBLISH_FILTERED, CDC_PUBLISH_EMPTY } publish;
    bool publishes_roots;
    enum cdc_snapshot_mode snapshot_mode;
    bool snapshots_after_migration, has_migration_key; /* the latter: that is not just the default */
    struct connect_pipeline pipeline;                  /* set by a task; zeroed for a validation */

    struct cdc_filter schemas, tables, columns;
    struct cdc_patterns snapshot_tables;
    struct cdc_patterns key_columns; /* patterns for SCHEMA.TABLE.COLUMN, in the order of the key's fields */

    VEC(struct cdc_mask) masks;
    VEC(struct cdc_hidden_name) hidden_names;
    struct cdc_patterns safe_columns;
    struct cdc_patterns propagated_columns, propagated_types;
    struct cdc_patterns full_identities; /* tables that get REPLICA IDENTITY FULL */

    const char *signal_table;    /* [DATABASE.]SCHEMA.TABLE, or NULL */
    const char *heartbeat_query; /* or NULL */
    int64_t heartbeat_ms;

    char skipped[5]; /* letters of operations */
    bool sends_tombstones, sends_transactions, sends_context, skips_unchanged;
    bool falls_back_to_cp1252; /* for a value that is not UTF-8 */
    bool adjusts_schema_names, adjusts_field_names;
    struct cdc_modes modes;
};

extern const struct connect_key cdc_keys[];
/* The plug-in's `review`. */
void cdc_keys_review(const struct connect_config *config, struct connect_problems *problems);

/* 0 or OE_INVALID. Free the settings in either case. */
int cdc_settings_read(const struct connect_config *config, struct cdc_settings *settings,
                      struct cdc_problem *problem);
void cdc_settings_free(struct cdc_settings *settings);

/* The index of the first pattern that matches the parts, with dots between them; -1: none. The table and the
 * column may be NULL. */
int cdc_patterns_find(const struct cdc_patterns *patterns, const char *schema, const char *table,
                      const char *column);
/* The pattern with this index, as it is written. They must have a `list`. */
struct kstr cdc_patterns_text(const struct cdc_patterns *patterns, int index);
/* Is the pattern meant for this table in particular, and not for every table of its schema? */
bool cdc_hidden_name_is_for(const struct cdc_hidden_name *name, const char *schema, const char *table);
/* Might it match a column of this table, if that had the right name? In doubt, true. */
bool cdc_hidden_name_may_cover(const struct cdc_hidden_name *name, const char *schema, const char *table);
/* The same for all patterns of the masks and of column.exclude.list. */
bool cdc_settings_may_hide_in(const struct cdc_settings *settings, const char *schema, const char *table);
bool cdc_settings_is_signal_table(const struct cdc_settings *settings, const char *schema, const char *table);
/* As in Debezium, the signal table is read whatever the lists say. */
bool cdc_settings_has_table(const struct cdc_settings *settings, const char *schema, const char *table);
/* Is there a column.include.list that lacks it? */
bool cdc_settings_omits_column(const struct cdc_settings *settings, const char *schema, const char *table,
                               const char *column);

static inline bool cdc_settings_snapshots_table(const struct cdc_settings *settings, const char *schema,
                                                const char *table) {
    const struct cdc_patterns *only = &settings->snapshot_tables;
    return !only->n || cdc_patterns_find(only, schema, table, NULL) >= 0;
}

static inline bool cdc_settings_hides_columns(const struct cdc_settings *settings) {
    return settings->masks.n || settings->columns.exclude.n || settings->columns.include.n;
}

static inline bool cdc_settings_skips(const struct cdc_settings *settings, char operation) {
    return strchr(settings->skipped, operation);
}

#endif
