/* One version of a table's metadata, in format 2 of Iceberg's specification, and the changes that the sink
 * makes to it. Pure. A version never changes. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_METADATA_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_FORMAT_METADATA_H

#include "base/json/value.h"
#include "services/connect/config/key.h"
#include "services/connect/connectors/objects/range.h"

enum {
    ICEBERG_METADATA_MAX = 256 << 20, /* bytes of JSON */
    ICEBERG_VERSIONS_KEPT = 100,      /* metadata files, by the built-in catalog */
    ICEBERG_NO_SNAPSHOT = -1,
};

struct iceberg_snapshot {
    int64_t id, parent_id, sequence;
    int64_t time_ms; /* since 1970 */
    const char *manifest_list;
    const struct jvalue *json;
};

/* The partitioning of new files. */
struct iceberg_spec {
    int32_t id;
    const struct jvalue *fields;
    bool is_supported; /* it has no field, or only the day or hour of one column */
    enum object_period period;
    int32_t source_id, field_id; /* ids of that column and of the partition field */
};

struct iceberg_metadata {
    const struct jvalue *json;
    const char *url; /* location of the metadata file; "" if the catalog does not say */
    const char *uuid;
    const char *location; /* without a slash at its end */
    int64_t last_sequence, updated_ms;
    size_t bytes; /* the JSON's size */

    const struct jvalue *schema;
    int32_t schema_id, last_schema_id, last_column_id;
    struct iceberg_spec spec;
    struct iceberg_spec
        pool_spec; /* one without fields, beside a `spec` that has some; is_supported: it exists */
    int32_t last_spec_id;

    struct iceberg_snapshot *snapshots; /* by id */
    int snapshots_n;
    const struct iceberg_snapshot *current; /* or NULL */

    struct arena arena;
};

/* Copies the text. url: of the metadata file that it is; NULL: it is a REST catalog's response, with the
 * members "metadata" and "metadata-location". 0 or OE_INVALID. */
int iceberg_metadata_parse(const struct strbuf *text, const char *url, struct iceberg_metadata **out,
                           struct connect_error *error);
/* NULL is allowed. */
void iceberg_metadata_free(struct iceberg_metadata *metadata);

/* These return NULL, or `otherwise`, if the table has no such thing. Numbers are not negative. */
const struct iceberg_snapshot *iceberg_metadata_snapshot(const struct iceberg_metadata *metadata, int64_t id);
const char *iceberg_metadata_property(const struct iceberg_metadata *metadata, const char *name);
int64_t iceberg_metadata_number(const struct iceberg_metadata *metadata, const char *name, int64_t otherwise);
bool iceberg_metadata_disables(const struct iceberg_metadata *metadata, const char *name); /* is "false" */
/* A count from the snapshot's summary. 0 if the snapshot is NULL; -1 if its writer has left the count out. */
int64_t iceberg_snapshot_count(const struct iceberg_snapshot *snapshot, const char *name);

/* Is that snapshot an ancestor of the current one, as far as the unexpired ones show? */
bool iceberg_metadata_descends_from(const struct iceberg_metadata *metadata, int64_t id);

/* The spec with this id, if the sink writes files with it. Otherwise NULL. */
static inline const struct iceberg_spec *iceberg_metadata_spec(const struct iceberg_metadata *metadata,
                                                               int64_t id) {
    if (id == metadata->spec.id) return &metadata->spec;
    return metadata->pool_spec.is_supported && id == metadata->pool_spec.id ? &metadata->pool_spec : NULL;
}

static inline int64_t iceberg_metadata_current_id(const struct iceberg_metadata *metadata) {
    return metadata->current ? metadata->current->id : ICEBERG_NO_SNAPSHOT;
}

/* ---- changes (metadata_write.c) ---- */

struct iceberg_new_table {
    const char *location;
    const char *schema, *spec; /* JSON, each with the id 0 */
    int32_t last_column_id, last_partition_id;
    const struct connect_setting *properties;
    int properties_n;
};

/* One commit. Each part may be absent. */
struct iceberg_update {
    int64_t time_ms; /* since 1970; not before the base version's */

    const char *schema; /* JSON, with the id last_schema_id + 1. It becomes the current one. */
    int32_t last_column_id;

    const char *snapshot; /* JSON, with the sequence number last_sequence + 1. It becomes the head of main. */
    int64_t snapshot_id;

    struct connect_setting property; /* to set */
    const char *spec;                /* JSON, with the id last_spec_id + 1. It is only added. */

    const int64_t *expired; /* the ids of snapshots to remove */
    int expired_n;
};

/* These write a metadata file. The caller checks strbuf_ok. */
void iceberg_metadata_write_first(const struct iceberg_new_table *table, const char *uuid, int64_t time_ms,
                                  struct json *json);
void iceberg_metadata_write_next(const struct iceberg_metadata *base, const struct iceberg_update *update,
                                 struct json *json);

#endif
