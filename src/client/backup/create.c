/* A run: leave a marker, read the last point, survey the cluster, save the records, and write the new point.
 * Nothing counts before that last step. */
#include "base/err.h"
#include "base/time/date.h"
#include "client/backup/latest.h"
#include "client/backup/save.h"

enum { CLOCK_SKEW_MS = 60 * 1000, NAME_ATTEMPTS = 100 };

static int open_catalog(struct backup *backup, struct catalog *catalog) {
    int status = backup_store_done(&backup->main, object_store_prepare(backup->store, &backup->main.error));
    return status ? status : catalog_list(backup, catalog);
}

/* If the last point is damaged, the base stays empty: prune protects no earlier one. The cluster's id is
 * then taken from the newest point that can be read. */
static int read_base(struct backup *backup, const struct catalog *catalog, struct point *base) {
    for (int i = catalog->n - 1; i >= 0; i--) {
        struct point point;
        point_init(&point);
        int err = catalog_read_point(&backup->main, catalog->at[i], &point);
        bool is_last = i == catalog->n - 1;

        if (!err && is_last) {
            point_free(base);
            *base = point;
            return 0;
        }
        if (!err) base->cluster_id = point_keep(base, kstr_of(point.cluster_id));
        point_free(&point);
        if (err != OE_CORRUPT && err != OE_NOTFOUND) return backup_store_done(&backup->main, err);
        if (is_last)
            backup_warn(backup, "%s; everything is backed up again", strbuf_str(&backup->main.error));
    }
    return 0;
}

static int check_against_base(struct backup *backup, const struct backup_selection *selection,
                              const struct point *base, int64_t last_ms, struct point *point) {
    if (*base->cluster_id && strcmp(base->cluster_id, point->cluster_id) != 0)
        return backup_fail(backup,
                           "%s holds the backups of the cluster %s, but this is the cluster %s: use a "
                           "separate URL for each cluster",
                           backup->url, base->cluster_id, point->cluster_id);

    char time[DATE_TEXT];
    if (last_ms - point->time_ms > CLOCK_SKEW_MS)
        backup_warn(backup, "the last restore point is from %s, which is in the future; check the clocks",
                    date_utc(last_ms, time));
    if (point->time_ms <= last_ms) point->time_ms = last_ms + 1;

    point_each (topic, &base->topics) {
        if (backup_selects(selection, topic->name) && !point_find_topic(point, topic->name))
            backup_warn(backup, "topic '%s' no longer exists; its records are only in earlier restore points",
                        topic->name);
    }
    return 0;
}

/* Returns 0 or an error of the store. A point that cannot be read back is not written. */
static int put_point(struct backup *backup, const struct point *point, const char *name) {
    struct strbuf text, *error = &backup->main.error;
    struct point parsed;
    strbuf_init(&text, POINT_TEXT_MAX);
    point_init(&parsed);
    point_print(point, &text);
    const char *problem = strbuf_ok(&text) ? point_parse(text.s, text.len, &parsed) : "it is too large";
    point_free(&parsed);

    int err = OE_INVALID;
    if (problem) {
        strbuf_reset(error);
        strbuf_addf(error, "the restore point cannot be written: %s", problem);
    } else {
        struct object object = {name, "application/json", text.s, text.len};
        err = object_store_check_free(backup->store, name, error);
        if (!err) err = object_store_put(backup->store, &object, error);
    }
    strbuf_free(&text);
    return err;
}

static int publish(struct backup *backup, const struct run *run, struct point *point) {
    if (run_check(backup, run)) return BACKUP_FAILED;

    /* Another run may have the same millisecond. */
    char name[CATALOG_NAME_MAX];
    int err = put_point(backup, point, catalog_point_name(point->time_ms, name));
    for (int i = 0; i < NAME_ATTEMPTS && err == OE_EXISTS; i++)
        err = put_point(backup, point, catalog_point_name(++point->time_ms, name));
    if (err) return backup_store_done(&backup->main, err);

    int status = run_check(backup, run);
    if (status && object_store_delete(backup->store, name, &backup->main.error))
        backup_warn(backup, "%s may lack objects, and cannot be deleted: %s", name,
                    strbuf_str(&backup->main.error));
    return status;
}

/* The point stays, because it may be all that is left of a cluster. The next backup adds what it lacks. */
static int check_leaders_confirmed(struct backup *backup, struct leader_list *leaders) {
    vec_each (leader, leaders) {
        if (!leader->is_unconfirmed) continue;
        return backup_fail(
            backup,
            "the restore point was created, but may lack the newest records: " LEADER_UNCONFIRMED
            ". Run the backup again when `ottla cluster health` shows all brokers",
            LEADER_UNCONFIRMED_ARGS(leader));
    }
    return 0;
}

int backup_create(struct backup *backup, const struct backup_selection *selection,
                  struct backup_created *created) {
    struct catalog catalog = {0};
    struct leader_list leaders = {0};
    struct point base, point;
    struct run run;
    point_init(&base);
    point_init(&point);

    /* A wrong address should not leave an empty backup behind. */
    int status = admin_done(&backup->main.admin, client_reach(backup->main.admin.client, false));
    if (!status) status = open_catalog(backup, &catalog);
    if (!status) status = run_begin(backup, catalog.n ? catalog.at[catalog.n - 1] : 0, &run);
    if (status) goto out;

    /* Only what is the last point now that the marker is there is safe from prune. */
    status = catalog_list(backup, &catalog);
    int64_t last_ms = catalog.n ? catalog.at[catalog.n - 1] : 0;
    if (!status) status = read_base(backup, &catalog, &base);
    if (!status) status = survey_cluster(backup, selection, &point, &leaders);
    if (!status) status = check_against_base(backup, selection, &base, last_ms, &point);
    if (!status) status = save_records(backup, &run, &base, &point, &leaders, created);
    if (!status) status = publish(backup, &run, &point);
    run_end(backup, &run);
    if (!status) status = check_leaders_confirmed(backup, &leaders);
    if (status) goto out;

    created->time_ms = point.time_ms;
    created->totals = point_totals(&point);

    struct state_message warning;
    const char *problem = latest_backup_note(&backup->main.admin, backup->url, point.time_ms, &warning);
    if (problem)
        backup_warn(backup,
                    "the restore point is complete, but its time could not be recorded in the topic %s: %s",
                    LATEST_BACKUP_TOPIC, problem);
    else if (*warning.text)
        backup_warn(backup, "%s", warning.text);

out:
    point_free(&point);
    point_free(&base);
    vec_free(&leaders);
    vec_free(&catalog);
    return status;
}
