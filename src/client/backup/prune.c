/* The order of the steps keeps running backups whole (runs.h). Points are deleted before objects, so a prune
 * that is killed leaves only objects that nobody names. */
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/backup/runs.h"
#include "client/backup/verbs.h"

/* A run that has written nothing for so long is taken for dead. */
enum { SILENCE_MS = 60 * 60 * 1000, UPLOAD_AGE_MS = 24 * 60 * 60 * 1000 };

struct stored_object {
    char *name;
    struct uuid id;
    int64_t run_id, size, modified_ms;
    bool is_needed;
};

struct stored_objects {
    VEC_OF(struct stored_object);
};

static int add_object(void *arg, const struct object_entry *entry) {
    struct stored_objects *objects = arg;
    struct stored_object object = {.size = entry->size, .modified_ms = entry->modified_ms};
    if (!run_parse_object(entry->name, &object.id, &object.run_id)) return 0;

    object.name = xstrdup(entry->name);
    vec_push(objects, object);
    return 0;
}

/* Revokes dead runs. For the others, marks their objects, and lowers *keep_from_ms to their base. */
static int respect_runs(struct backup *backup, struct stored_objects *objects, bool dry_run,
                        int64_t *keep_from_ms) {
    struct run_markers markers = {0};
    int status = runs_list(backup, &markers);

    for (int i = 0; i < markers.n && !status; i++) {
        const struct run *run = &markers.at[i].run;
        int64_t active_ms = markers.at[i].active_ms;
        point_each (object, objects) {
            if (object->run_id == run->id && object->modified_ms > active_ms) active_ms = object->modified_ms;
        }

        if (clock_wall_ms() - active_ms > SILENCE_MS || run_has_died(backup, run)) {
            if (!dry_run) status = run_revoke(backup, run);
            continue;
        }

        point_each (object, objects) object->is_needed |= object->run_id == run->id;
        if (run->base_ms < *keep_from_ms) *keep_from_ms = run->base_ms;
        backup_warn(
            backup,
            "a backup is running, or was killed within the last hour: the objects that it needs are kept");
    }
    vec_free(&markers);
    return status;
}

/* Old points may be all that is left of a record, so they stay unless the last point is complete. */
static int mark_named_objects(struct backup *backup, const struct catalog *catalog, int first_kept,
                              struct stored_objects *objects) {
    struct hashmap by_id;
    hashmap_init(&by_id, clock_entropy());
    point_each (object, objects) hashmap_put(&by_id, &object->id, sizeof object->id, object);

    int status = 0;
    for (int i = first_kept; i < catalog->n && !status; i++) {
        struct point point;
        point_init(&point);
        if (catalog_read_point(&backup->main, catalog->at[i], &point))
            status =
                backup_fail(backup, "%s; nothing is pruned, because the objects that it needs are unknown",
                            strbuf_str(&backup->main.error));

        point_each (topic, &point.topics)
            point_each (partition, &topic->partitions) {
                for (int k = 0; k < partition->objects.n && !status; k++) {
                    const struct point_object *named = &partition->objects.at[k];
                    struct stored_object *object = hashmap_get(&by_id, &named->id, sizeof named->id);
                    if (object) object->is_needed = true;
                    if (i < catalog->n - 1 || (object && object->size == named->size)) continue;

                    /* It may have been written after the objects were listed. */
                    char name[REMOTE_NAME_MAX];
                    int64_t size = -1;
                    point_object_name(topic, (int32_t)(partition - topic->partitions.at), named, name);
                    if (object_store_size(backup->store, name, &size, &backup->main.error) ||
                        size != named->size)
                        status = backup_fail(backup,
                                             "%s of the last restore point is missing or damaged, so nothing "
                                             "is pruned: run `ottla backup create` first",
                                             name);
                }
            }
        point_free(&point);
    }
    hashmap_free(&by_id);
    return status;
}

static void delete_object(struct backup_worker *worker, void *arg, int index) {
    struct backup *backup = worker->backup;
    const struct stored_object *object = &((struct stored_objects *)arg)->at[index];
    if (object->is_needed) return;

    backup_store_done(worker, object_store_delete(backup->store, object->name, &worker->error));
    backup->done++;
    backup->bytes += object->size;
}

int backup_prune(struct backup *backup, const struct prune_options *options, struct backup_pruned *pruned) {
    struct backup_worker *worker = &backup->main;
    struct stored_objects objects = {0};
    struct catalog catalog = {0};
    int64_t keep_from_ms = options->keep_from_ms;

    int err = object_store_list(backup->store, "", OBJECT_LIST_ALL, add_object, &objects, &worker->error);
    int status = backup_store_done(worker, err);
    if (!status) status = catalog_list(backup, &catalog);

    /* Other runs may begin and end between any two of these lists. */
    int64_t last_ms = catalog.n ? catalog.at[catalog.n - 1] : 0;
    if (last_ms < keep_from_ms) keep_from_ms = last_ms;
    if (!status) status = respect_runs(backup, &objects, options->dry_run, &keep_from_ms);
    if (!status) status = catalog_list_some(backup, &catalog);

    int old = 0;
    while (old < catalog.n - options->keep && catalog.at[old] < keep_from_ms) old++;
    if (!status) status = mark_named_objects(backup, &catalog, old, &objects);

    *pruned = (struct backup_pruned){.points = old, .kept_points = catalog.n - old};
    point_each (object, &objects) {
        pruned->objects += !object->is_needed;
        pruned->bytes += object->is_needed ? 0 : object->size;
    }
    if (status || options->dry_run) goto out;

    for (int i = 0; i < old && !status; i++) {
        char name[CATALOG_NAME_MAX];
        err = object_store_delete(backup->store, catalog_point_name(catalog.at[i], name), &worker->error);
        status = backup_store_done(worker, err);
    }
    if (!status)
        status = backup_run_tasks(backup, "deleting", pruned->objects, delete_object, &objects, objects.n);
    if (!status && object_store_clean(backup->store, clock_wall_ms() - UPLOAD_AGE_MS, &worker->error))
        backup_warn(backup, "unfinished uploads stay: %s", strbuf_str(&worker->error));

out:
    point_each (object, &objects) free(object->name);
    vec_free(&objects);
    vec_free(&catalog);
    return status;
}
