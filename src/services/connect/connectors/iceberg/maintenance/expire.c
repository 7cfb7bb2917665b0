/* One step removes the oldest snapshots that the table need not keep. Once that commit is confirmed, it
 * deletes the files that only they reached. A snapshot stays if
 *
 *   1. it is younger than history.expire.max-snapshot-age-ms;
 *   2. a tag or a branch names it, or a branch's own retention covers it; or
 *   3. it was replaced within that age and the last 15 minutes, so that queries may still be reading it.
 *
 * Each commit rewrites the list of all snapshots. So unless the table sets that age, rule 1 covers only a
 * bounded number of them, however short the commit interval is. */
#include "base/io/clock.h"
#include "base/sort.h"
#include "services/connect/connectors/iceberg/maintenance/garbage.h"
#include "services/connect/connectors/iceberg/maintenance/maintenance.h"
#include "services/connect/connectors/iceberg/table/workspace.h"

#define AGE_PROPERTY "history.expire.max-snapshot-age-ms"

enum {
    AGE_MS = 24 * 3600 * 1000,
    SNAPSHOTS_KEPT = 2000,
    READERS_MS = 15 * 60 * 1000,
    STEP_SNAPSHOTS = 100,
    COMMIT_ATTEMPTS = 5,
};

struct retention {
    const struct iceberg_metadata *metadata;
    int64_t now_ms;
    bool *stays; /* for each of the metadata's snapshots */
};

/* Returns the snapshot, or NULL if the table does not have it. */
static const struct iceberg_snapshot *keep_snapshot(struct retention *retention, int64_t id) {
    const struct iceberg_snapshot *snapshot = iceberg_metadata_snapshot(retention->metadata, id);
    if (snapshot) retention->stays[snapshot - retention->metadata->snapshots] = true;
    return snapshot;
}

/* ref: NULL for a table that names only its current snapshot. */
static void keep_ref(struct retention *retention, const struct jvalue *ref) {
    const struct iceberg_metadata *metadata = retention->metadata;
    int64_t id = iceberg_metadata_current_id(metadata), age_ms = 0;
    int64_t count = iceberg_metadata_number(metadata, "history.expire.min-snapshots-to-keep", 1);
    jvalue_integer(jvalue_get(ref, "snapshot-id"), INT64_MIN, INT64_MAX, &id);
    jvalue_integer(jvalue_get(ref, "min-snapshots-to-keep"), 1, INT64_MAX, &count);
    jvalue_integer(jvalue_get(ref, "max-snapshot-age-ms"), 0, INT64_MAX, &age_ms);

    const struct iceberg_snapshot *snapshot = keep_snapshot(retention, id);
    if (kstr_is(jvalue_kstr(jvalue_get(ref, "type")), "tag")) return;

    for (int kept = 1; snapshot && kept < metadata->snapshots_n; kept++) {
        snapshot = iceberg_metadata_snapshot(metadata, snapshot->parent_id);
        if (!snapshot || (kept >= count && retention->now_ms - snapshot->time_ms >= age_ms)) return;
        keep_snapshot(retention, snapshot->id);
    }
}

static void apply_rules(struct retention *retention) {
    const struct iceberg_metadata *metadata = retention->metadata;
    bool has_own_age = iceberg_metadata_property(metadata, AGE_PROPERTY);
    int64_t max_age_ms = has_own_age ? iceberg_metadata_number(metadata, AGE_PROPERTY, INT64_MAX) : AGE_MS;

    for (int i = 0; i < metadata->snapshots_n; i++) {
        const struct iceberg_snapshot *snapshot = &metadata->snapshots[i];
        int64_t age_ms = retention->now_ms - snapshot->time_ms;
        if (age_ms >= max_age_ms) continue;

        if (has_own_age || metadata->last_sequence - snapshot->sequence < SNAPSHOTS_KEPT)
            retention->stays[i] = true;
        if (age_ms < READERS_MS) keep_snapshot(retention, snapshot->parent_id);
    }

    const struct jmember *ref;
    keep_ref(retention, NULL);
    for (size_t i = 0; (ref = jvalue_member_at(jvalue_get(metadata->json, "refs"), i)); i++)
        keep_ref(retention, &ref->value);
}

/* Lists them from the oldest on, and returns their number. They outlive the version, and so have no JSON. */
static int find_expired(const struct iceberg_metadata *metadata, struct arena *arena,
                        struct iceberg_snapshot **out) {
    size_t all = (size_t)metadata->snapshots_n, n = 0;
    struct retention retention = {metadata, clock_wall_ms(), arena_calloc(arena, all + 1, sizeof(bool))};
    struct iceberg_snapshot *expired = arena_calloc(arena, all + 1, sizeof *expired);
    apply_rules(&retention);

    for (size_t i = 0; i < all; i++) {
        if (retention.stays[i]) continue;
        expired[n] = metadata->snapshots[i];
        expired[n].manifest_list = arena_printf(arena, "%s", expired[n].manifest_list);
        expired[n++].json = NULL;
    }
    sort_by(expired, n, sequence);
    *out = expired;
    return (int)n;
}

static int delete_files(const struct iceberg_table *table, const struct iceberg_snapshot *expired, int n,
                        struct connect_error *error) {
    const struct iceberg_metadata *metadata = table->metadata;
    struct iceberg_garbage garbage;
    iceberg_garbage_init(&garbage, table);

    int err = 0;
    for (int i = 0; !err && i < n; i++) {
        if (iceberg_metadata_snapshot(metadata, expired[i].id))
            err = connect_fail(error, OE_INVALID,
                               "The catalog accepts the removal of snapshots, but keeps them.");
        else
            err = iceberg_garbage_add_snapshot(&garbage, &expired[i], error);
        if (err == OE_NOTFOUND) err = 0; /* another writer has expired it too */
    }

    /* No snapshot has the files that a later one adds. So of a day's snapshots, usually only the oldest is
     * read. */
    for (int i = 0; !err && i < metadata->snapshots_n; i++) {
        const struct iceberg_snapshot *kept = &metadata->snapshots[i];
        if (kept->sequence <= expired[n - 1].sequence || !iceberg_snapshot_extends_parent(metadata, kept))
            err = iceberg_garbage_spare(&garbage, kept, error);
    }
    if (!err) err = iceberg_garbage_delete(&garbage, error);

    iceberg_garbage_free(&garbage);
    return err;
}

int iceberg_expire_snapshots(struct iceberg_table *table, bool *has_more, struct connect_error *error) {
    for (int attempt = 0; attempt < COMMIT_ATTEMPTS; attempt++) {
        struct iceberg_snapshot *expired;
        int n = find_expired(table->metadata, &table->workspace->arena, &expired);
        *has_more = n > STEP_SNAPSHOTS;
        if (!n) return 0;

        int64_t ids[STEP_SNAPSHOTS];
        struct iceberg_update update = iceberg_table_begin_update(table);
        update.expired = ids;
        update.expired_n = *has_more ? STEP_SNAPSHOTS : n;
        for (int i = 0; i < update.expired_n; i++) ids[i] = expired[i].id;

        int err = iceberg_table_commit(table, &update, error);
        if (!err) return delete_files(table, expired, update.expired_n, error);
        if (err == OE_EXISTS) err = iceberg_table_reload(table, error);
        if (err) return err;
    }
    return OE_EXISTS;
}
