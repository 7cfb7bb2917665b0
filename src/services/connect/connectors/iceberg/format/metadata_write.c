/* Does for the built-in catalog what an outside one does with a commit: applies it to the metadata. */
#include "services/connect/connectors/iceberg/format/metadata.h"
#include "services/connect/connectors/iceberg/format/schema.h"

void iceberg_metadata_write_first(const struct iceberg_new_table *table, const char *uuid, int64_t time_ms,
                                  struct json *json) {
    json_open(json, '{');
    json_int(json, "format-version", 2);
    json_text(json, "table-uuid", uuid);
    json_text(json, "location", table->location);
    json_int(json, "last-sequence-number", 0);
    json_int(json, "last-updated-ms", time_ms);

    json_int(json, "last-column-id", table->last_column_id);
    json_int(json, "current-schema-id", 0);
    strbuf_addf(json_begin_value(json, "schemas"), "[%s]", table->schema);
    json_int(json, "last-partition-id", table->last_partition_id);
    json_int(json, "default-spec-id", 0);
    strbuf_addf(json_begin_value(json, "partition-specs"), "[%s]", table->spec);
    json_int(json, "default-sort-order-id", 0);
    json_raw(json, "sort-orders", "[{\"order-id\":0,\"fields\":[]}]");

    json_open_member(json, "properties", '{');
    for (int i = 0; i < table->properties_n; i++)
        json_text(json, table->properties[i].name, table->properties[i].value);
    json_close(json, '}');

    json_int(json, "current-snapshot-id", ICEBERG_NO_SNAPSHOT);
    json_raw(json, "refs", "{}");
    json_raw(json, "snapshots", "[]");
    json_raw(json, "snapshot-log", "[]");
    json_raw(json, "metadata-log", "[]");
    json_close(json, '}');
}

static void copy_items(const struct jvalue *array, uint32_t first, struct json *json) {
    for (uint32_t i = first; i < jvalue_count(array); i++) json_value(json, NULL, &array->items[i]);
}

static void write_schemas(const struct iceberg_metadata *base, const struct iceberg_update *update,
                          struct json *json) {
    json_int(json, "last-column-id", update->schema ? update->last_column_id : base->last_column_id);
    json_int(json, "current-schema-id", update->schema ? base->last_schema_id + 1 : base->schema_id);

    json_open_member(json, "schemas", '[');
    copy_items(jvalue_get(base->json, "schemas"), 0, json);
    if (update->schema) json_raw(json, NULL, update->schema);
    json_close(json, ']');
}

static void write_specs(const struct iceberg_metadata *base, const struct iceberg_update *update,
                        struct json *json) {
    json_open_member(json, "partition-specs", '[');
    copy_items(jvalue_get(base->json, "partition-specs"), 0, json);
    if (update->spec) json_raw(json, NULL, update->spec);
    json_close(json, ']');
}

static void write_refs(const struct iceberg_metadata *base, int64_t head_id, struct json *json) {
    const struct jvalue *refs = jvalue_get(base->json, "refs");
    json_int(json, "current-snapshot-id", head_id);
    json_open_member(json, "refs", '{');
    iceberg_write_other_members(refs, (const char *[]){"main", NULL}, json);

    if (head_id != ICEBERG_NO_SNAPSHOT) {
        json_open_member(json, "main", '{');
        json_int(json, "snapshot-id", head_id);
        json_text(json, "type", "branch");
        iceberg_write_other_members(jvalue_get(refs, "main"), (const char *[]){"snapshot-id", "type", NULL},
                                    json);
        json_close(json, '}');
    }
    json_close(json, '}');
}

/* item: a snapshot, or an entry of their log. */
static bool is_expired(const struct iceberg_update *update, const struct jvalue *item) {
    int64_t id;
    if (!update->expired_n || !jvalue_integer(jvalue_get(item, "snapshot-id"), INT64_MIN, INT64_MAX, &id))
        return false;

    for (int i = 0; i < update->expired_n; i++)
        if (update->expired[i] == id) return true;
    return false;
}

static void write_snapshots(const struct iceberg_metadata *base, const struct iceberg_update *update,
                            struct json *json) {
    const struct jvalue *snapshots = jvalue_get(base->json, "snapshots");
    json_open_member(json, "snapshots", '[');
    for (uint32_t i = 0; i < jvalue_count(snapshots); i++)
        if (!is_expired(update, &snapshots->items[i])) json_value(json, NULL, &snapshots->items[i]);
    if (update->snapshot) json_raw(json, NULL, update->snapshot);
    json_close(json, ']');

    /* With a gap in the log, a query for a past time would get the wrong snapshot. */
    const struct jvalue *log = jvalue_get(base->json, "snapshot-log");
    uint32_t first = jvalue_count(log);
    while (first && !is_expired(update, &log->items[first - 1])) first--;

    json_open_member(json, "snapshot-log", '[');
    copy_items(log, first, json);
    if (update->snapshot) {
        json_open(json, '{');
        json_int(json, "timestamp-ms", update->time_ms);
        json_int(json, "snapshot-id", update->snapshot_id);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void write_metadata_log(const struct iceberg_metadata *base, struct json *json) {
    const struct jvalue *log = jvalue_get(base->json, "metadata-log");
    uint32_t n = jvalue_count(log), kept = ICEBERG_VERSIONS_KEPT - 2; /* besides the base and the new one */

    json_open_member(json, "metadata-log", '[');
    copy_items(log, n > kept ? n - kept : 0, json);
    json_open(json, '{');
    json_int(json, "timestamp-ms", base->updated_ms);
    json_text(json, "metadata-file", base->url);
    json_close(json, '}');
    json_close(json, ']');
}

void iceberg_metadata_write_next(const struct iceberg_metadata *base, const struct iceberg_update *update,
                                 struct json *json) {
    static const char *const rewritten[] = {"last-sequence-number",
                                            "last-updated-ms",
                                            "properties",
                                            "last-column-id",
                                            "current-schema-id",
                                            "schemas",
                                            "partition-specs",
                                            "current-snapshot-id",
                                            "refs",
                                            "snapshots",
                                            "snapshot-log",
                                            "metadata-log",
                                            NULL};
    ASSERT(update->time_ms >= base->updated_ms);
    ASSERT(!base->current || !is_expired(update, base->current->json));

    json_open(json, '{');
    iceberg_write_other_members(base->json, rewritten, json);
    json_int(json, "last-sequence-number", base->last_sequence + (update->snapshot != NULL));
    json_int(json, "last-updated-ms", update->time_ms);

    json_open_member(json, "properties", '{');
    iceberg_write_other_members(jvalue_get(base->json, "properties"),
                                (const char *[]){update->property.name, NULL}, json);
    if (update->property.name) json_text(json, update->property.name, update->property.value);
    json_close(json, '}');

    write_schemas(base, update, json);
    write_specs(base, update, json);
    write_refs(base, update->snapshot ? update->snapshot_id : iceberg_metadata_current_id(base), json);
    write_snapshots(base, update, json);
    write_metadata_log(base, json);
    json_close(json, '}');
}
