#include "services/connect/connectors/iceberg/maintenance/maintenance.h"

#include "base/io/clock.h"
#include "services/connect/connectors/iceberg/table/workspace.h"

enum {
    FIRST_ROUND_MS = 60000, /* at the latest, or a task that is often restarted would never have one */
    MERGE_STEPS = 8,        /* in one round, so that a busy table's snapshots also expire */
    ORPHAN_ROUNDS = 6,      /* one of so many rounds lists the table's folders */
};

void iceberg_maintenance_init(struct iceberg_maintenance *maintenance, struct iceberg_table *table) {
    *maintenance = (struct iceberg_maintenance){table, INT64_MAX, .tidy_snapshot_id = ICEBERG_NO_SNAPSHOT};
    hashmap_init(&maintenance->unmergeable, clock_entropy());
}

static bool is_left_alone(const struct iceberg_table *table) {
    if (iceberg_metadata_disables(table->metadata, ICEBERG_MAINTENANCE_PROPERTY)) return true;

    struct kstr mark = kstr_of(iceberg_metadata_property(table->metadata, ICEBERG_MAINTENANCE_PROPERTY));
    return table->settings->maintains_only_own && !kstr_is(mark, "true");
}

/* Each warning ends when the user has chosen either way, since another program may do the work. */
static void warn_of_growth(const struct iceberg_table *table) {
    const struct iceberg_metadata *metadata = table->metadata;
    if (!table->settings->catalog_uri || iceberg_metadata_disables(metadata, "gc.enabled")) return;

    if (is_left_alone(table) && !iceberg_metadata_property(metadata, ICEBERG_MAINTENANCE_PROPERTY))
        table->task->warn(table->task,
                          "The sink expires no snapshots of the table %s.%s, so its metadata grows with each "
                          "commit. Set iceberg.maintenance.interval-ms=600000, or 0 if another program "
                          "maintains the table.",
                          table->settings->namespace, table->name);
    if (!iceberg_metadata_property(metadata, ICEBERG_OLD_METADATA_PROPERTY))
        table->task->warn(table->task,
                          "The table %s.%s may keep the metadata file of each commit. Set its "
                          "property " ICEBERG_OLD_METADATA_PROPERTY
                          " to true, or to false if you want those files.",
                          table->settings->namespace, table->name);
}

void iceberg_maintenance_schedule(struct iceberg_maintenance *maintenance) {
    const struct iceberg_table *table = maintenance->table;
    warn_of_growth(table);

    int64_t interval_ms = table->settings->maintenance_ms;
    if (interval_ms && !is_left_alone(table) && maintenance->due_ms == INT64_MAX)
        maintenance->due_ms = clock_mono_ms() + (interval_ms < FIRST_ROUND_MS ? interval_ms : FIRST_ROUND_MS);
}

void iceberg_maintenance_free(struct iceberg_maintenance *maintenance) {
    hashmap_free_with_values(&maintenance->unmergeable);
}

static int run_stage(struct iceberg_maintenance *maintenance, bool *has_more, struct connect_error *error) {
    struct iceberg_table *table = maintenance->table;
    if (maintenance->stage == MAINTENANCE_MERGE) return iceberg_merge_files(maintenance, has_more, error);

    /* Such a table shares its files with another. */
    if (iceberg_metadata_disables(table->metadata, "gc.enabled")) return 0;
    if (maintenance->stage == MAINTENANCE_EXPIRE) return iceberg_expire_snapshots(table, has_more, error);
    return iceberg_delete_orphans(table, error);
}

static void end_stage(struct iceberg_maintenance *maintenance) {
    if (maintenance->stage == MAINTENANCE_MERGE) {
        maintenance->stage = MAINTENANCE_EXPIRE;
    } else if (maintenance->stage == MAINTENANCE_EXPIRE && !maintenance->is_behind &&
               maintenance->rounds++ % ORPHAN_ROUNDS == 0) {
        maintenance->stage = MAINTENANCE_ORPHANS;
    } else {
        maintenance->stage = MAINTENANCE_MERGE;
        maintenance->merge_steps = 0;
        if (!maintenance->is_behind)
            maintenance->due_ms = clock_mono_ms() + maintenance->table->settings->maintenance_ms;
    }
}

int iceberg_maintenance_step(struct iceberg_maintenance *maintenance, struct connect_error *error) {
    static const char *const failures[] = {"merge its small files", "expire its old snapshots",
                                           "delete its unused files"};
    struct iceberg_table *table = maintenance->table;
    int err = iceberg_table_reload(table, error);
    if (err) return err;
    if (is_left_alone(table)) { /* its property may change again */
        maintenance->due_ms = clock_mono_ms() + table->settings->maintenance_ms;
        return 0;
    }

    struct connect_error cause;
    bool has_more = false;
    int failure = run_stage(maintenance, &has_more, &cause);
    iceberg_workspace_end_job(table->workspace, failure);
    iceberg_store_end_job(table->store);
    if (failure == OE_CLOSED) return failure;

    if (failure == OE_NOTFOUND) failure = iceberg_table_explain_missing(table, &cause);
    if (failure == OE_INVALID || failure == OE_AGAIN)
        table->task->warn(table->task, "Table %s.%s: cannot %s, and will try again. %s",
                          table->settings->namespace, table->name, failures[maintenance->stage],
                          cause.message);

    if (failure) has_more = false;
    if (maintenance->stage == MAINTENANCE_MERGE) {
        maintenance->is_behind = has_more;
        if (++maintenance->merge_steps == MERGE_STEPS) has_more = false;
    }
    if (!has_more) end_stage(maintenance);
    return 0;
}
