/* Reads what the sink needs of the metadata. The tree keeps the rest, so a new version loses nothing. */
#include "services/connect/connectors/iceberg/format/metadata.h"

#include <strings.h>

#include "base/mem.h"
#include "base/number.h"
#include "base/sort.h"

/* These leave room for what a commit adds. */
#define LONG_MOST (INT64_MAX / 2)
enum { ID_MOST = INT32_MAX / 2, TREE_BYTES_MAX = 1 << 30 };

static bool read_long(const struct jvalue *object, const char *name, int64_t *out) {
    return jvalue_integer(jvalue_get(object, name), 0, LONG_MOST, out);
}

static bool read_id(const struct jvalue *object, const char *name, int32_t *out) {
    int64_t id;
    if (!jvalue_integer(jvalue_get(object, name), 0, ID_MOST, &id)) return false;
    *out = (int32_t)id;
    return true;
}

static int64_t read_snapshot_id(const struct jvalue *object, const char *name) {
    int64_t id = ICEBERG_NO_SNAPSHOT;
    jvalue_integer(jvalue_get(object, name), INT64_MIN, INT64_MAX, &id);
    return id;
}

static bool read_schemas(struct iceberg_metadata *metadata) {
    const struct jvalue *schemas = jvalue_get(metadata->json, "schemas");
    if (!read_id(metadata->json, "current-schema-id", &metadata->schema_id)) return false;

    for (uint32_t i = 0; i < jvalue_count(schemas); i++) {
        int32_t id;
        if (!read_id(&schemas->items[i], "schema-id", &id)) return false;
        if (id == metadata->schema_id) metadata->schema = &schemas->items[i];
        if (id > metadata->last_schema_id) metadata->last_schema_id = id;
    }
    return metadata->schema && read_id(metadata->json, "last-column-id", &metadata->last_column_id);
}

static bool read_spec(const struct jvalue *json, struct iceberg_spec *spec) {
    const struct jvalue *specs = jvalue_get(json, "partition-specs");
    if (!read_id(json, "default-spec-id", &spec->id)) return false;

    for (uint32_t i = 0; i < jvalue_count(specs); i++) {
        int32_t id;
        if (read_id(&specs->items[i], "spec-id", &id) && id == spec->id)
            spec->fields = jvalue_get(&specs->items[i], "fields");
    }
    if (!jvalue_is(spec->fields, J_ARRAY)) return false;

    const struct jvalue *field = jvalue_item(spec->fields, 0);
    struct kstr transform = jvalue_kstr(jvalue_get(field, "transform"));
    if (kstr_is(transform, "day")) spec->period = PERIOD_DAY;
    if (kstr_is(transform, "hour")) spec->period = PERIOD_HOUR;
    spec->is_supported = !field || (spec->fields->len == 1 && spec->period != PERIOD_NONE &&
                                    read_id(field, "source-id", &spec->source_id) &&
                                    read_id(field, "field-id", &spec->field_id));
    return true;
}

static void read_other_specs(struct iceberg_metadata *metadata) {
    const struct jvalue *specs = jvalue_get(metadata->json, "partition-specs");
    for (uint32_t i = 0; i < jvalue_count(specs); i++) {
        const struct jvalue *fields = jvalue_get(&specs->items[i], "fields");
        int32_t id;
        if (!read_id(&specs->items[i], "spec-id", &id)) continue;

        if (id > metadata->last_spec_id) metadata->last_spec_id = id;
        if (jvalue_is(fields, J_ARRAY) && !jvalue_count(fields) && metadata->spec.period != PERIOD_NONE)
            metadata->pool_spec = (struct iceberg_spec){id, fields, .is_supported = true};
    }
}

static bool read_snapshots(struct iceberg_metadata *metadata) {
    const struct jvalue *list = jvalue_get(metadata->json, "snapshots");
    uint32_t n = jvalue_count(list);
    metadata->snapshots = arena_calloc(&metadata->arena, n + 1, sizeof *metadata->snapshots);
    if (!metadata->snapshots) return false;

    for (uint32_t i = 0; i < n; i++) {
        const struct jvalue *json = &list->items[i];
        struct iceberg_snapshot snapshot = {.id = read_snapshot_id(json, "snapshot-id"),
                                            .parent_id = read_snapshot_id(json, "parent-snapshot-id"),
                                            .manifest_list = jvalue_text(jvalue_get(json, "manifest-list")),
                                            .json = json};
        read_long(json, "sequence-number", &snapshot.sequence); /* those from format 1 have none */
        if (snapshot.id == ICEBERG_NO_SNAPSHOT || !snapshot.manifest_list ||
            snapshot.sequence > metadata->last_sequence ||
            !read_long(json, "timestamp-ms", &snapshot.time_ms))
            return false;
        metadata->snapshots[metadata->snapshots_n++] = snapshot;
    }
    sort_by(metadata->snapshots, n, id);

    /* A commit on top of the wrong snapshot would drop rows, so the two places must agree. */
    const struct jvalue *branch = jvalue_get(jvalue_get(metadata->json, "refs"), "main");
    int64_t current_id = read_snapshot_id(metadata->json, "current-snapshot-id");
    if (branch && read_snapshot_id(branch, "snapshot-id") != current_id) return false;
    metadata->current = iceberg_metadata_snapshot(metadata, current_id);
    return metadata->current || current_id == ICEBERG_NO_SNAPSHOT;
}

/* Returns NULL, or what is wrong. */
static const char *read_members(struct iceberg_metadata *metadata) {
    const struct jvalue *json = metadata->json;
    int32_t format;
    if (!read_id(json, "format-version", &format)) return "it has no format-version";
    if (format != 2) return "its format-version is not 2, and the sink writes only that";

    struct kstr location = kstr_of(jvalue_text(jvalue_get(json, "location")));
    while (location.len > 0 && location.s[location.len - 1] == '/') location.len--;
    if (location.len > 0)
        metadata->location = arena_strndup(&metadata->arena, location.s, (size_t)location.len);
    metadata->uuid = jvalue_text(jvalue_get(json, "table-uuid"));
    if (!metadata->url || !metadata->uuid || !metadata->location) return "it lacks a UUID or a location";

    read_long(json, "last-sequence-number", &metadata->last_sequence); /* some catalogs leave out a zero */
    if (!read_long(json, "last-updated-ms", &metadata->updated_ms)) return "it lacks last-updated-ms";
    if (!read_schemas(metadata)) return "it lacks its current schema";
    if (!read_spec(json, &metadata->spec)) return "it lacks its default partition spec";
    read_other_specs(metadata);
    return read_snapshots(metadata) ? NULL : "its snapshots are incomplete or contradict each other";
}

int iceberg_metadata_parse(const struct strbuf *text, const char *url, struct iceberg_metadata **out,
                           struct connect_error *error) {
    struct iceberg_metadata *metadata = xcalloc(1, sizeof *metadata);
    arena_init(&metadata->arena, TREE_BYTES_MAX);
    metadata->bytes = text->len;
    const struct jvalue *json =
        jvalue_load(strbuf_str(text), text->len, (struct jvalue_rules){0}, &metadata->arena, NULL);
    if (url) {
        metadata->json = json;
        metadata->url = arena_strndup(&metadata->arena, url, strlen(url));
    } else {
        metadata->json = jvalue_get(json, "metadata");
        metadata->url = jvalue_text(jvalue_get(json, "metadata-location")) ?: "";
    }

    const char *problem = json ? read_members(metadata) : "it is not JSON, or is too large";
    *out = problem ? NULL : metadata;
    if (!problem) return 0;

    iceberg_metadata_free(metadata);
    return connect_fail(error, OE_INVALID, "Cannot use the table's metadata in %s: %s.", url ?: "the catalog",
                        problem);
}

void iceberg_metadata_free(struct iceberg_metadata *metadata) {
    if (!metadata) return;
    arena_free(&metadata->arena);
    free(metadata);
}

const struct iceberg_snapshot *iceberg_metadata_snapshot(const struct iceberg_metadata *metadata,
                                                         int64_t id) {
    return sorted_find(metadata->snapshots, metadata->snapshots_n, id, id);
}

bool iceberg_metadata_descends_from(const struct iceberg_metadata *metadata, int64_t id) {
    const struct iceberg_snapshot *snapshot = metadata->current;
    for (int left = metadata->snapshots_n; snapshot && left; left--) {
        if (snapshot->parent_id == id) return true;
        snapshot = iceberg_metadata_snapshot(metadata, snapshot->parent_id);
    }
    return false;
}

const char *iceberg_metadata_property(const struct iceberg_metadata *metadata, const char *name) {
    return jvalue_text(jvalue_get(jvalue_get(metadata->json, "properties"), name));
}

int64_t iceberg_metadata_number(const struct iceberg_metadata *metadata, const char *name,
                                int64_t otherwise) {
    number_parse(kstr_of(iceberg_metadata_property(metadata, name) ?: ""), 0, INT64_MAX, &otherwise);
    return otherwise;
}

bool iceberg_metadata_disables(const struct iceberg_metadata *metadata, const char *name) {
    return !strcasecmp(iceberg_metadata_property(metadata, name) ?: "", "false");
}

int64_t iceberg_snapshot_count(const struct iceberg_snapshot *snapshot, const char *name) {
    if (!snapshot) return 0;

    int64_t count = -1;
    const char *text = jvalue_text(jvalue_get(jvalue_get(snapshot->json, "summary"), name));
    if (text) number_parse(kstr_of(text), 0, LONG_MOST, &count);
    return count;
}
