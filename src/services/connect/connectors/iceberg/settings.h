/* The configuration of IcebergSink. Its keys are those of Apache Iceberg's connector, where that has such a
 * key, and ObjectSink's for the store. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_SETTINGS_H

#include "services/connect/connectors/objects/settings.h"

#define ICEBERG_SINK_CLASS "ottla.connect.IcebergSink"
#define ICEBERG_PROPERTIES_PREFIX "iceberg.tables.auto-create-props."
/* The sink gives these to the tables that it creates in an outside catalog. */
#define ICEBERG_MAINTENANCE_PROPERTY "ottla.maintenance"
#define ICEBERG_OLD_METADATA_PROPERTY "write.metadata.delete-after-commit.enabled"

/* It borrows from the configuration. */
struct iceberg_settings {
    const struct connect_config *config;
    struct object_sink_settings objects; /* only the store and the limits of memory */
    const char *namespace;
    const char *catalog_uri;   /* NULL: the built-in catalog */
    enum object_period period; /* for new tables */
    bool upserts;
    bool has_time_columns; /* a new column for a time of day is a time, and not a string */
    bool lowers_names;     /* new columns are named in lower case */
    const struct postgres_placeholder *placeholder; /* set by the sink, which owns it */
    int64_t commit_ms;
    bool has_commit_interval; /* it is not just the default */
    int64_t maintenance_ms;   /* 0: none */
    bool maintains_only_own;  /* tables: those with ICEBERG_MAINTENANCE_PROPERTY */
    enum iceberg_new_topic { NEW_TOPIC_FAIL, NEW_TOPIC_RESTART, NEW_TOPIC_CONTINUE } on_new_topic;
};

extern const struct connect_key iceberg_sink_keys[];

void iceberg_settings_read(struct iceberg_settings *settings, const struct connect_config *config);
/* As in struct connect_plugin. */
void iceberg_settings_validate(const struct connect_config *config, const struct connect_guards *guards,
                               struct connect_problems *problems);
void iceberg_settings_review(const struct connect_config *config, struct connect_problems *problems);

/* The name of a topic's table, which the caller frees. */
char *iceberg_table_name(const char *topic);
/* DuckDB's name for a value of write.parquet.compression-codec; NULL: it has none. */
const char *iceberg_codec_name(const char *value);

#endif
