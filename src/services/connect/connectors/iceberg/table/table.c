#include "services/connect/connectors/iceberg/table/table.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "services/connect/connectors/iceberg/format/schema.h"
#include "services/connect/connectors/iceberg/table/folders.h"

#define RESTORE_ADVICE "Restore that file, or start a new table with another iceberg.namespace."

enum {
    MANIFEST_MAX = 256 << 20,
    FIRST_PARTITION_ID = 1000,
    QUICK_RETRIES = 4, /* after conflicts, before the task shows that it is waiting */
    QUICK_PAUSE_MS = 50,
};

/* ---- versions ---- */

/* Takes over the version. */
static int accept_version(struct iceberg_table *table, struct iceberg_metadata *version,
                          struct connect_error *error) {
    int err = iceberg_store_admit(table->store, version->location, error);
    if (!err && table->uuid && strcmp(table->uuid, version->uuid) != 0)
        err = connect_fail(error, OE_AGAIN, "It has been dropped and created again.");

    iceberg_metadata_free(err ? version : table->metadata);
    if (!err) table->metadata = version;
    if (!err && !table->uuid) table->uuid = xstrdup(version->uuid);
    return err ?: iceberg_folders_follow(table, error);
}

int iceberg_table_reload(struct iceberg_table *table, struct connect_error *error) {
    struct iceberg_metadata *version = NULL;
    int err;
    while ((err = table->catalog->load(table->catalog, table->name, &version, error)) == OE_AGAIN)
        if (!table->task->wait(table->task, error, 0)) return OE_CLOSED;

    if (err == OE_NOTFOUND && table->uuid)
        return connect_fail(error, OE_INVALID,
                            "It is gone from its catalog. If it was dropped on purpose, restart the task "
                            "to create it again from the topic.");
    return err ?: accept_version(table, version, error);
}

void iceberg_table_unload(struct iceberg_table *table) {
    iceberg_metadata_free(table->metadata);
    table->metadata = NULL;
}

int iceberg_table_explain_missing(struct iceberg_table *table, struct connect_error *error) {
    struct connect_error missing = *error;
    int64_t current_id = iceberg_metadata_current_id(table->metadata);
    int snapshots_n = table->metadata->snapshots_n;
    int err = iceberg_table_reload(table, error);
    if (err) return err;

    if (iceberg_metadata_current_id(table->metadata) != current_id ||
        table->metadata->snapshots_n != snapshots_n)
        return OE_EXISTS;
    return connect_fail(error, OE_INVALID, "%s " RESTORE_ADVICE, missing.message);
}

static char *print_spec(enum object_period period, int32_t source_id) {
    if (period == PERIOD_NONE) return xstrdup("{\"spec-id\":0,\"fields\":[]}");

    const char *transform = period == PERIOD_DAY ? "day" : "hour";
    return xasprintf("{\"spec-id\":0,\"fields\":[{\"name\":\"%s_%s\",\"transform\":\"%s\",\"source-id\":%d,"
                     "\"field-id\":%d}]}",
                     ICEBERG_TIMESTAMP_COLUMN, transform, transform, source_id, FIRST_PARTITION_ID);
}

int iceberg_table_create(struct iceberg_table *table, struct connect_setting property,
                         struct connect_error *error) {
    const struct iceberg_settings *settings = table->settings;
    VEC(struct connect_setting) properties = {0};
    vec_push(&properties, property);
    for (int i = 0; i < settings->config->settings_n; i++) {
        struct connect_setting setting = settings->config->settings[i];
        setting.name = connect_name_after(setting.name, ICEBERG_PROPERTIES_PREFIX);
        if (setting.name && strcmp(setting.name, "format-version") != 0) vec_push(&properties, setting);
    }

    /* Not history.expire.*, which would turn off the expiry that S3 Tables does by itself. */
    if (settings->catalog_uri) {
        if (!connect_config_has(settings->config, ICEBERG_PROPERTIES_PREFIX ICEBERG_MAINTENANCE_PROPERTY))
            vec_push(&properties, (struct connect_setting){ICEBERG_MAINTENANCE_PROPERTY, "true"});
        if (!connect_config_has(settings->config, ICEBERG_PROPERTIES_PREFIX ICEBERG_OLD_METADATA_PROPERTY))
            vec_push(&properties, (struct connect_setting){ICEBERG_OLD_METADATA_PROPERTY, "true"});
    }

    struct iceberg_schema *schema = iceberg_schema_create();
    struct json json;
    json_init(&json);
    iceberg_schema_write(schema, 0, &json);
    char *spec = print_spec(settings->period, iceberg_schema_column_id(schema, ICEBERG_TIMESTAMP_COLUMN));
    char *location = xasprintf("%s/%s/%s", iceberg_store_url(table->store), settings->namespace, table->name);
    struct iceberg_new_table draft = {.location = location,
                                      .schema = strbuf_str(&json.out),
                                      .spec = spec,
                                      .last_column_id = iceberg_schema_last_id(schema),
                                      .last_partition_id =
                                          FIRST_PARTITION_ID - (settings->period == PERIOD_NONE),
                                      .properties = properties.at,
                                      .properties_n = properties.n};

    int err = table->catalog->create(table->catalog, table->name, &draft, error);
    if (err == OE_EXISTS) {
        /* If no other writer was first, the catalog's refusal says what is in the way. */
        struct connect_error refusal = *error;
        err = iceberg_table_reload(table, error);
        if (err == OE_NOTFOUND) *error = refusal;
    } else if (!err) {
        err = iceberg_table_reload(table, error);
    }

    free(location);
    free(spec);
    strbuf_free(&json.out);
    iceberg_schema_free(schema);
    vec_free(&properties);
    return err == OE_NOTFOUND ? OE_AGAIN : err;
}

struct iceberg_update iceberg_table_begin_update(const struct iceberg_table *table) {
    /* Readers refuse a history that runs backwards, as it would after a writer with a fast clock. */
    int64_t now_ms = clock_wall_ms(), last_ms = table->metadata->updated_ms;
    return (struct iceberg_update){.time_ms = now_ms > last_ms ? now_ms : last_ms + 1};
}

static const char *logged_file(const struct jvalue *log, size_t index) {
    return jvalue_text(jvalue_get(jvalue_item(log, index), "metadata-file"));
}

/* Deletes the metadata files that a commit has dropped from the start of their log. Some catalogs do that
 * themselves, and others leave it to their clients. A failure costs only space. */
static void delete_old_metadata(const struct iceberg_table *table, const struct iceberg_metadata *next) {
    struct kstr wanted = kstr_of(iceberg_metadata_property(next, ICEBERG_OLD_METADATA_PROPERTY));
    if (!kstr_is(wanted, "true") || iceberg_metadata_disables(next, "gc.enabled")) return;

    const struct jvalue *log = jvalue_get(table->metadata->json, "metadata-log");
    struct kstr oldest = kstr_of(logged_file(jvalue_get(next->json, "metadata-log"), 0));
    size_t dropped = 0;
    while (logged_file(log, dropped) && !kstr_is(oldest, logged_file(log, dropped))) dropped++;
    if (!logged_file(log, dropped) && !(*table->metadata->url && kstr_is(oldest, table->metadata->url)))
        return;

    struct connect_error ignored;
    for (size_t i = 0; i < dropped; i++) {
        const char *url = logged_file(log, i);
        bool is_old_version = strstr(url, ".metadata.json") && strcmp(url, next->url) != 0;
        if (is_old_version && iceberg_folders_have(table, url))
            iceberg_store_delete(table->store, url, &ignored);
    }
}

/* No requirement of a REST catalog rules out a new tag, and the catalog removes a tag with its snapshot. The
 * log of metadata files shows whether another commit has come between. */
static void warn_of_lost_tags(const struct iceberg_table *table, const struct iceberg_metadata *next) {
    const struct jvalue *log = jvalue_get(next->json, "metadata-log");
    const char *previous = jvalue_count(log) ? logged_file(log, jvalue_count(log) - 1) : NULL;
    if (!previous || !*table->metadata->url || !strcmp(previous, table->metadata->url)) return;

    table->task->warn(
        table->task,
        "Another engine changed the table %s just as its old snapshots expired. If it put a tag "
        "or a branch on one of those, that is lost.",
        table->name);
}

int iceberg_table_commit(struct iceberg_table *table, const struct iceberg_update *update,
                         struct connect_error *error) {
    struct connect_task *task = table->task;
    struct iceberg_metadata *version = NULL;
    int err = table->catalog->commit(table->catalog, table->name, table->metadata, update, &version, error);
    if (!err) {
        table->conflicts = 0;
        if (table->settings->catalog_uri && update->expired_n) warn_of_lost_tags(table, version);
        if (table->settings->catalog_uri) delete_old_metadata(table, version);
        return accept_version(table, version, error);
    }
    if (err != OE_EXISTS && err != OE_AGAIN) return err;

    if (err == OE_EXISTS && table->conflicts++ < QUICK_RETRIES)
        clock_sleep_ms((int)(clock_entropy() % QUICK_PAUSE_MS));
    else if (!task->wait(task, error, 0))
        return OE_CLOSED;
    return OE_EXISTS;
}

/* ---- files ---- */

static bool is_ours(const struct iceberg_snapshot *snapshot) {
    return kstr_is(jvalue_kstr(jvalue_get(jvalue_get(snapshot->json, "summary"), "engine-name")),
                   ICEBERG_ENGINE_NAME);
}

bool iceberg_snapshot_extends_parent(const struct iceberg_metadata *metadata,
                                     const struct iceberg_snapshot *snapshot) {
    return is_ours(snapshot) && iceberg_metadata_snapshot(metadata, snapshot->parent_id);
}

static int fail_damaged(const char *url, const char *why, struct connect_error *error) {
    return connect_fail(error, OE_INVALID, "Cannot read %s: %s. " RESTORE_ADVICE, url, why);
}

static int read_manifest_file(const struct iceberg_table *table, const char *url, struct strbuf *content,
                              struct connect_error *error) {
    return iceberg_folders_admit_file(table, ICEBERG_METADATA_FOLDER, url, error)
               ?: iceberg_store_read(table->store, url, content, error);
}

/* A snapshot that was built on an incomplete list would lose files for good. Only our own totals are known to
 * be exact. */
static bool is_complete(const struct iceberg_snapshot *snapshot, const struct iceberg_manifests *manifests,
                        int first) {
    int64_t files = 0, data_files = iceberg_snapshot_count(snapshot, "total-data-files");
    for (int i = first; i < manifests->n; i++) files += iceberg_count_live(manifests->at[i].files);

    if (!is_ours(snapshot)) return manifests->n > first || data_files <= 0;
    return files == data_files + iceberg_snapshot_count(snapshot, "total-delete-files");
}

int iceberg_table_read_manifests(const struct iceberg_table *table, const struct iceberg_snapshot *snapshot,
                                 struct arena *arena, struct iceberg_manifests *out,
                                 struct connect_error *error) {
    if (!snapshot) return 0;

    const char *url = snapshot->manifest_list;
    struct strbuf content = {.limit = MANIFEST_MAX};
    struct schema_problem why;
    int first = out->n, err = read_manifest_file(table, url, &content, error);
    if (!err && iceberg_manifest_list_read(&content, arena, out, &why))
        err = fail_damaged(url, why.text, error);
    if (!err && !is_complete(snapshot, out, first))
        err = fail_damaged(url, "it does not have the files that its snapshot counts", error);
    strbuf_free(&content);
    return err;
}

int iceberg_table_read_entries(const struct iceberg_table *table, const struct iceberg_manifest *manifest,
                               bool with_metrics, struct arena *arena, struct iceberg_files *out,
                               struct connect_error *error) {
    if (table->task->is_stopping) return OE_CLOSED;

    struct strbuf content = {.limit = MANIFEST_MAX};
    struct schema_problem why;
    int first = out->n, err = read_manifest_file(table, manifest->url, &content, error);
    if (!err &&
        iceberg_manifest_read(manifest, &table->metadata->spec, with_metrics, &content, arena, out, &why))
        err = fail_damaged(manifest->url, why.text, error);
    strbuf_free(&content);

    if (iceberg_metadata_spec(table->metadata, manifest->spec_id) == &table->metadata->pool_spec)
        for (int i = first; i < out->n; i++) out->at[i].partition = ICEBERG_POOLED;
    return err;
}

int iceberg_table_read_files(const struct iceberg_table *table, struct arena *arena,
                             struct iceberg_files *out, struct connect_error *error) {
    struct iceberg_manifests manifests = {0};
    int err = iceberg_table_read_manifests(table, table->metadata->current, arena, &manifests, error);
    for (int i = 0; !err && i < manifests.n; i++)
        err = iceberg_table_read_entries(table, &manifests.at[i], false, arena, out, error);
    vec_free(&manifests);
    return err;
}
