/* The order of the steps keeps running backups whole (runs.h). Points are deleted before objects, so a prune
 * that is killed leaves only objects that nobody names.
 *
 * An object's name alone does not make it this store's, since people copy and link folders. It is deleted
 * only if no point that stays names it, and one of these records accounts for it:
 *
 *   a point          that has the partition whose folder the object is in
 *   a run's marker   if that run has written the object, and has died
 *   a prune's list   of the objects that it will delete from folders that no remaining point has
 *
 * A bucket may refuse to delete a young object. A point that it keeps stays whole, and any other object is
 * left for a later prune. */
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/time/calendar.h"
#include "base/time/date.h"
#include "client/backup/store/coverage.h"
#include "client/backup/store/dates.h"
#include "client/backup/store/runs.h"
#include "client/cluster_clock.h"

#define LISTS "runs/prune-"
#define CHECK_LISTING "check that it lists each name once, in alphabetical order"

/* A run that has written nothing for so long is taken for dead. */
enum { SILENCE_MS = 60 * 60 * 1000, UPLOAD_AGE_MS = 24 * 60 * 60 * 1000 };
enum { STORE_CLOCK_STEP_MS = 1000 }; /* a bucket tells whole seconds */

/* The folder that holds the objects of one partition. */
struct stored_folder {
    bool is_in_a_point, is_in_a_kept_point;
};

struct stored_object {
    char *name;
    struct stored_folder *folder;
    struct uuid id;
    int64_t run_id, size, modified_ms;
    bool is_needed;
    bool is_of_dead_run, is_listed;
    bool is_locked; /* the store has refused to delete it */
    bool has_twin;  /* another name has the same id, so one of the two is a copy */
};

struct deletion_list {
    char *name;
    VEC(const struct stored_object *) objects;
};

struct prune {
    struct backup *backup;
    const struct prune_options *options;
    VEC(struct stored_object) objects;
    struct hashmap by_name, folders; /* their keys are the objects' names, or begin them */
    VEC(struct deletion_list) lists;
    int64_t modified_ms;         /* the latest time at which anything in the store was written */
    struct catalog catalog, old; /* all points; those to delete */
    int marked_points;           /* kept points whose objects have been marked as needed */
    struct coverage coverage;
    int64_t all_keys_ms;    /* the last point that lacks no key of a compacted topic */
    bool has_locked_marker; /* a run looks dead, but cannot be revoked */
};

static bool is_accounted_for(const struct stored_object *object) {
    return object->folder->is_in_a_point || object->is_listed ||
           (object->is_of_dead_run && !object->has_twin);
}

static bool is_to_be_deleted(const struct stored_object *object) {
    return !object->is_needed && is_accounted_for(object);
}

/* ---- what the store has ---- */

static int add_entry(void *arg, const struct object_entry *entry) {
    struct prune *prune = arg;
    struct stored_object object = {.size = entry->size, .modified_ms = entry->modified_ms};
    bool is_list = !strncmp(entry->name, LISTS, strlen(LISTS)) &&
                   !entry->name[strlen(LISTS) + strspn(entry->name + strlen(LISTS), "0123456789")];
    if (is_list) vec_push(&prune->lists, (struct deletion_list){xstrdup(entry->name)});
    if (entry->modified_ms > prune->modified_ms) prune->modified_ms = entry->modified_ms;
    if (!run_parse_object(entry->name, &object.id, &object.run_id)) return 0;

    object.name = xstrdup(entry->name);
    size_t len = (size_t)(strrchr(object.name, '/') + 1 - object.name);
    object.folder = hashmap_get(&prune->folders, object.name, len);
    if (!object.folder) {
        object.folder = xcalloc(1, sizeof *object.folder);
        hashmap_put(&prune->folders, object.name, len, object.folder);
    }
    vec_push(&prune->objects, object);
    return 0;
}

static int list_store(struct prune *prune) {
    struct backup_worker *worker = &prune->backup->main;
    int err = object_store_list(prune->backup->store, "", OBJECT_LIST_ALL, add_entry, prune, &worker->error);

    /* Only one entry of a name would be marked as needed, and the other would delete the object. */
    const char *repeated = NULL;
    struct hashmap by_id;
    hashmap_init(&by_id, clock_entropy());
    vec_each (object, &prune->objects) {
        if (hashmap_put(&prune->by_name, object->name, strlen(object->name), object)) repeated = object->name;
        struct stored_object *twin = hashmap_put(&by_id, &object->id, sizeof object->id, object);
        if (twin) twin->has_twin = object->has_twin = true;
    }
    hashmap_free(&by_id);

    if (err || !repeated) return backup_store_done(worker, err);
    return backup_fail(prune->backup, "the store lists %s twice, so nothing is pruned: " CHECK_LISTING,
                       repeated);
}

/* A point's place in the catalog decides whether it is kept, and the store has chosen that place. */
static int check_order_of_points(struct prune *prune) {
    const struct catalog *catalog = &prune->catalog;
    for (int i = 1; i < catalog->n; i++) {
        if (catalog->at[i - 1] < catalog->at[i]) continue;

        char name[CATALOG_NAME_MAX];
        return backup_fail(prune->backup,
                           "the store lists %s out of order, so nothing is pruned: " CHECK_LISTING,
                           catalog_point_name(catalog->at[i], name));
    }
    return 0;
}

/* A list has one name on each line. */
static int read_list(struct prune *prune, struct deletion_list *list) {
    struct strbuf text;
    strbuf_init(&text, POINT_TEXT_MAX);
    int err = object_store_get_all(prune->backup->store, list->name, &text, &prune->backup->main.error);

    for (const char *line = strbuf_str(&text), *end; !err && (end = strchr(line, '\n')); line = end + 1) {
        struct stored_object *object = hashmap_get(&prune->by_name, line, (size_t)(end - line));
        if (!object) continue;

        object->is_listed = true;
        vec_push(&list->objects, object);
    }
    strbuf_free(&text);
    return err == OE_NOTFOUND ? 0 : backup_store_done(&prune->backup->main, err);
}

/* The time to compare with those of the store's objects. A folder has no clock that can be asked, but it has
 * reached the time of its latest file. */
static int64_t store_time_ms(const struct prune *prune) {
    int64_t now_ms = clock_wall_ms();
    if (object_store_now(prune->backup->store, &now_ms)) return now_ms;
    return now_ms < prune->modified_ms ? now_ms : prune->modified_ms;
}

/* Revokes dead runs. For the others, marks their objects, and lowers *keep_from_ms to their base. */
static int respect_runs(struct prune *prune, int64_t *keep_from_ms) {
    struct backup *backup = prune->backup;
    struct run_markers markers = {0};
    int status = runs_list(backup, &markers);

    for (int i = 0; i < markers.n && !status; i++) {
        const struct run *run = &markers.at[i].run;
        int64_t active_ms = markers.at[i].active_ms;
        vec_each (object, &prune->objects) {
            if (object->run_id == run->id && object->modified_ms > active_ms) active_ms = object->modified_ms;
        }

        bool has_died = run_has_died(backup, run);
        bool looks_dead = has_died || store_time_ms(prune) - active_ms > SILENCE_MS, is_revoked = looks_dead;
        if (looks_dead && !prune->options->dry_run) status = run_revoke(backup, run, &is_revoked);
        if (has_died || is_revoked) {
            vec_each (object, &prune->objects) object->is_of_dead_run |= object->run_id == run->id;
            continue;
        }

        vec_each (object, &prune->objects) object->is_needed |= object->run_id == run->id;
        if (run->base_ms < *keep_from_ms) *keep_from_ms = run->base_ms;
        prune->has_locked_marker |= looks_dead;
        if (!looks_dead)
            backup_warn(backup, "a backup is running, or has left its marker within the last hour: the "
                                "objects that it needs are kept");
    }
    vec_free(&markers);
    return status;
}

/* ---- which points are old ---- */

/* *likely_ms: the present. *sure_ms: a time that has come even if this machine's clock is far ahead, since
 * the cluster, a bucket or the last points confirm it. */
static int find_present(struct prune *prune, int64_t *likely_ms, int64_t *sure_ms) {
    int64_t reached_ms, own_ms = clock_wall_ms();
    if (dates_find_reached(prune->backup, &prune->catalog, &reached_ms)) return BACKUP_FAILED;

    *likely_ms = own_ms > reached_ms ? own_ms : reached_ms;
    int64_t confirmed_ms = cluster_clock_is_known() ? own_ms : reached_ms + CLUSTER_CLOCK_TOLERATED_MS;
    if (object_store_now(prune->backup->store, &confirmed_ms)) {
        confirmed_ms += STORE_CLOCK_STEP_MS;
        if (confirmed_ms < *likely_ms) *likely_ms = confirmed_ms;
        *sure_ms = *likely_ms;
    } else {
        *sure_ms = own_ms < confirmed_ms ? own_ms : confirmed_ms;
    }
    return 0;
}

/* *count: how many of the first points were taken before that time. */
static int count_older_points(struct prune *prune, int64_t time_ms, int *count) {
    struct points_around around;
    int status = dates_find_around(prune->backup, &prune->catalog, time_ms - 1, &around);
    *count = around.before + 1;
    return status;
}

/* A mistyped year would delete the whole history. A day allows for time zones. */
static int check_date_has_come(struct prune *prune, bool *is_in_future) {
    int64_t likely_ms, sure_ms;
    if (prune->options->keep_from_ms == INT64_MAX) return 0;
    if (find_present(prune, &likely_ms, &sure_ms)) return BACKUP_FAILED;

    *is_in_future = prune->options->keep_from_ms > likely_ms + CALENDAR_DAY_MS;
    return *is_in_future ? BACKUP_FAILED : 0;
}

/* *count: how many of the first points the rules let go. */
static int count_expired_points(struct prune *prune, int *count) {
    const struct prune_options *options = prune->options;
    int most = prune->catalog.n > options->keep ? prune->catalog.n - (int)options->keep : 0;
    bool is_age = options->keep_for_ms >= 0;
    *count = most;
    if (!is_age && options->keep_from_ms == INT64_MAX) return 0;

    int64_t likely_ms = 0, sure_ms = 0;
    if (is_age && find_present(prune, &likely_ms, &sure_ms)) return BACKUP_FAILED;
    if (count_older_points(prune, is_age ? sure_ms - options->keep_for_ms : options->keep_from_ms, count))
        return BACKUP_FAILED;
    if (*count > most) *count = most;
    if (*count == most || likely_ms == sure_ms) return 0;

    int likely_count;
    char time[DATE_TEXT];
    if (count_older_points(prune, likely_ms - options->keep_for_ms, &likely_count)) return BACKUP_FAILED;
    if (likely_count > *count)
        backup_warn(
            prune->backup,
            "--older-than counts back from %s, the latest time that both this machine's clock and the "
            "restore points have reached. To delete more, give a date, or add --report to use the "
            "cluster's clock",
            date_utc(sure_ms, time));
    return 0;
}

/* ---- what the points say ---- */

/* Old points may be all that is left of a record, so they stay unless the last point is complete. The object
 * may have been written after the store was listed. */
static int check_is_stored(struct backup *backup, const char *name, const struct point_object *named) {
    int64_t size = -1;
    if (!object_store_size(backup->store, name, &size, &backup->main.error) && size == named->size) return 0;
    return backup_fail(backup,
                       "%s of the last restore point is missing or damaged, so nothing is pruned: run `ottla "
                       "backup create` first",
                       name);
}

static int mark_objects(struct prune *prune, const struct point_topic *topic, int32_t partition,
                        bool is_last) {
    point_each (named, &topic->partitions.at[partition].objects) {
        char name[REMOTE_NAME_MAX];
        point_object_name(topic, partition, named, name);
        struct stored_object *object = hashmap_get(&prune->by_name, name, strlen(name));
        if (object) object->is_needed = true;

        bool looks_whole = object && object->size == named->size;
        if (is_last && !looks_whole && check_is_stored(prune->backup, name, named)) return BACKUP_FAILED;
    }
    return 0;
}

static int mark_point(struct prune *prune, const struct point *point, bool is_kept) {
    bool is_last = point->time_ms == prune->catalog.at[prune->catalog.n - 1];
    point_each (topic, &point->topics)
        for (int32_t i = 0; i < topic->partitions.n; i++) {
            char name[REMOTE_KEY_MAX];
            remote_folder(topic->name, &topic->id, i, name);
            struct stored_folder *folder = hashmap_get(&prune->folders, name, strlen(name));
            if (folder) {
                folder->is_in_a_point = true;
                folder->is_in_a_kept_point |= is_kept;
            }
            if (is_kept && mark_objects(prune, topic, i, is_last)) return BACKUP_FAILED;
        }

    prune->marked_points += is_kept;
    return 0;
}

/* A damaged point restores nothing, so it may go when its time has come. One that only a later version can
 * read is sound, and may be the only backup of something. */
static int handle_unread_point(struct backup *backup, const struct point *point, int err, bool is_kept) {
    const char *why = strbuf_str(&backup->main.error);
    if (is_kept || point->is_too_new || (err != OE_CORRUPT && err != OE_NOTFOUND))
        return backup_fail(backup, "%s; nothing is pruned, because the objects that it needs are unknown",
                           why);

    if (err == OE_CORRUPT) backup_warn(backup, "%s; it is pruned with the other old points", why);
    return 0;
}

static bool has_all_keys(const struct point *point) {
    point_each (topic, &point->topics)
        point_each (partition, &topic->partitions) {
            if (partition->exact_from > partition->end) return false;
        }
    return true;
}

/* coverage: the point is added to it; or NULL. */
static int read_point(struct prune *prune, int64_t time_ms, bool is_kept, struct coverage *coverage) {
    struct point point;
    point_init(&point);
    int err = catalog_read_point(&prune->backup->main, time_ms, &point);
    int status =
        err ? handle_unread_point(prune->backup, &point, err, is_kept) : mark_point(prune, &point, is_kept);

    if (!err && coverage) coverage_add(coverage, &point);
    if (!err && time_ms > prune->all_keys_ms && has_all_keys(&point)) prune->all_keys_ms = time_ms;
    point_free(&point);
    return status;
}

/* Is the point the last backup of something that no later run has found deleted? Then it warns. */
static bool warn_if_last_backup(struct prune *prune, const struct covered_topics *absent, int64_t time_ms) {
    struct covered_topics topics = {0};
    point_each (topic, absent) {
        if ((*topic)->point_ms == time_ms) vec_push(&topics, *topic);
    }

    char names[COVERAGE_NAMES_MAX] = "", time[DATE_TEXT];
    if (topics.n) coverage_name_topics(&topics, names);
    for (int i = 0; i < COVERED_PARTS && !*names; i++) {
        const struct covered_part *part = &prune->coverage.parts[i];
        if (part->point_ms == time_ms) snprintf(names, sizeof names, "the %s", part->name);
    }
    if (!*names && time_ms == prune->all_keys_ms)
        snprintf(names, sizeof names, "keys that later points may lack");
    vec_free(&topics);
    if (!*names) return false;

    backup_warn(prune->backup,
                "the restore point %s is kept, because it is the last backup of %s. It goes after the next "
                "successful backup of the whole cluster, or with --accept-smaller",
                date_utc(time_ms, time), names);
    return true;
}

static int choose_old_points(struct prune *prune, int64_t keep_from_ms, struct backup_pruned *pruned) {
    const struct catalog *catalog = &prune->catalog;
    int expired, status = count_expired_points(prune, &expired);
    if (status) return status;

    while (expired > 0 && catalog->at[expired - 1] >= keep_from_ms) {
        pruned->locked_points += prune->has_locked_marker;
        expired--;
    }
    for (int i = 0; i < catalog->n && !status; i++)
        status = read_point(prune, catalog->at[i], i >= expired, &prune->coverage);

    struct covered_topics absent = coverage_absent_topics(&prune->coverage, ABSENCE_ANY, NULL);
    for (int i = 0; i < expired && !status; i++) {
        if (!prune->options->accepts_smaller && warn_if_last_backup(prune, &absent, catalog->at[i])) {
            status = read_point(prune, catalog->at[i], true, NULL);
            pruned->last_backups++;
        } else {
            vec_push(&prune->old, catalog->at[i]);
        }
    }
    vec_free(&absent);
    return status;
}

static void count_points(const struct prune *prune, struct backup_pruned *pruned) {
    /* Both lists ascend, and the last point always stays. */
    const struct catalog *catalog = &prune->catalog;
    int oldest = 0;
    while (oldest < prune->old.n && prune->old.at[oldest] == catalog->at[oldest]) oldest++;
    ASSERT(oldest < catalog->n);

    pruned->oldest_ms = catalog->at[oldest];
    pruned->points = prune->old.n;
    pruned->kept_points = catalog->n - prune->old.n;
}

static void count_objects(const struct prune *prune, struct backup_pruned *pruned) {
    const char *stranger = NULL;
    int64_t strangers = 0;
    point_each (object, &prune->objects) {
        if (object->is_locked) {
            pruned->locked_objects++;
        } else if (is_to_be_deleted(object)) {
            pruned->objects++;
            pruned->bytes += object->size;
        } else if (!object->is_needed) {
            if (!strangers++) stranger = object->name;
        }
    }

    if (strangers)
        backup_warn(
            prune->backup,
            "objects that no restore point or run of this backup accounts for are left alone: %lld in "
            "all, such as %s",
            (long long)strangers, stranger);
}

/* ---- deleting ---- */

static void free_list(struct deletion_list *list) {
    free(list->name);
    vec_free(&list->objects);
}

/* Lets a later prune finish this one's work. It continues even if the list cannot be written, since a full
 * disk must be freed. */
static void write_list(struct prune *prune) {
    struct backup *backup = prune->backup;
    struct strbuf text;
    strbuf_init(&text, POINT_TEXT_MAX);
    struct deletion_list list = {0};
    vec_each (object, &prune->objects) {
        if (!is_to_be_deleted(object) || object->folder->is_in_a_kept_point || object->is_listed) continue;
        strbuf_addf(&text, "%s\n", object->name);
        vec_push(&list.objects, object);
    }

    if (text.len) {
        list.name = xasprintf(LISTS "%" PRIu64, clock_entropy());
        struct object object = {list.name, "text/plain", text.s, text.len};
        if (object_store_put(backup->store, &object, &backup->main.error)) {
            backup_warn(backup, "if this prune is interrupted, some objects will stay: %s",
                        strbuf_str(&backup->main.error));
            free_list(&list);
        } else {
            vec_push(&prune->lists, list);
        }
    }
    strbuf_free(&text);
}

static int delete_name(struct backup_worker *worker, const char *name, bool *is_locked) {
    int err = object_store_delete_unless_locked(worker->backup->store, name, &worker->error);
    *is_locked = err == OE_EXISTS;
    return backup_store_done(worker, *is_locked ? 0 : err);
}

/* A damaged point restores nothing, so it needs no objects. */
static int keep_locked_point(struct prune *prune, int64_t time_ms) {
    struct point point;
    point_init(&point);
    int err = catalog_read_point(&prune->backup->main, time_ms, &point);
    int status =
        err ? handle_unread_point(prune->backup, &point, err, false) : mark_point(prune, &point, true);
    point_free(&point);
    return status;
}

/* Leaves those in prune->old that are gone. */
static int delete_points(struct prune *prune, struct backup_pruned *pruned) {
    int status = 0, deleted = 0;
    for (int i = 0; i < prune->old.n && !status; i++) {
        int64_t time_ms = prune->old.at[i];
        ASSERT(time_ms < prune->catalog.at[prune->catalog.n - 1]); /* a newer point stays */

        char name[CATALOG_NAME_MAX];
        bool is_locked;
        status = delete_name(&prune->backup->main, catalog_point_name(time_ms, name), &is_locked);
        if (is_locked)
            status = keep_locked_point(prune, time_ms);
        else
            prune->old.at[deleted++] = time_ms;
        pruned->locked_points += is_locked;
    }
    prune->old.n = deleted;
    return status;
}

/* A list stays while it has an object that only a lock keeps. */
static int delete_lists(struct prune *prune) {
    vec_each (list, &prune->lists) {
        bool is_needed = false, is_locked;
        vec_each (object, &list->objects) is_needed |= (*object)->is_locked;
        if (!is_needed && delete_name(&prune->backup->main, list->name, &is_locked)) return BACKUP_FAILED;
    }
    return 0;
}

static void delete_object(struct backup_worker *worker, void *arg, int index) {
    struct stored_object *object = &((struct prune *)arg)->objects.at[index];
    if (!is_to_be_deleted(object)) return;

    delete_name(worker, object->name, &object->is_locked);
    worker->backup->done++;
    worker->backup->bytes += object->size;
}

static bool is_backup_object(const char *name) {
    struct uuid id;
    int64_t run_id;
    return run_parse_object(name, &id, &run_id);
}

static int delete_chosen(struct prune *prune, struct backup_pruned *pruned) {
    struct backup *backup = prune->backup;
    struct backup_worker *worker = &backup->main;
    int kept = prune->catalog.n - prune->old.n;
    ASSERT(!prune->options->dry_run);
    ASSERT(kept > 0 && (kept >= prune->options->keep || !prune->old.n));
    ASSERT(prune->marked_points == kept); /* so no kept point needs an object that is not marked */

    write_list(prune);

    int status = delete_points(prune, pruned);
    int64_t objects = 0;
    vec_each (object, &prune->objects) objects += is_to_be_deleted(object);
    if (!status)
        status = backup_run_tasks(backup, "deleting", objects, delete_object, prune, prune->objects.n);
    if (!status) status = delete_lists(prune);

    if (!status && object_store_clean(backup->store, store_time_ms(prune) - UPLOAD_AGE_MS, is_backup_object,
                                      &worker->error))
        backup_warn(backup, "unfinished uploads stay: %s", strbuf_str(&worker->error));
    return status;
}

/* ---- the whole ---- */

static void prune_free(struct prune *prune) {
    hashmap_free_with_values(&prune->folders);
    hashmap_free(&prune->by_name);
    vec_each (object, &prune->objects) free(object->name);
    vec_each (list, &prune->lists) free_list(list);
    vec_free(&prune->objects);
    vec_free(&prune->lists);
    vec_free(&prune->catalog);
    vec_free(&prune->old);
    coverage_free(&prune->coverage);
}

int backup_prune(struct backup *backup, const struct prune_options *options, struct backup_pruned *pruned) {
    struct prune prune = {backup, options};
    hashmap_init(&prune.by_name, clock_entropy());
    hashmap_init(&prune.folders, clock_entropy());
    coverage_init(&prune.coverage);
    *pruned = (struct backup_pruned){0};

    int status = list_store(&prune);
    for (int i = 0; i < prune.lists.n && !status; i++) status = read_list(&prune, &prune.lists.at[i]);
    if (!status) status = catalog_list(backup, &prune.catalog);
    if (!status) status = check_date_has_come(&prune, &pruned->is_in_future);

    /* Other runs may begin and end between any two of these lists. */
    int64_t keep_from_ms = prune.catalog.n ? prune.catalog.at[prune.catalog.n - 1] : 0;
    if (!status) status = respect_runs(&prune, &keep_from_ms);
    if (!status) status = catalog_list_some(backup, &prune.catalog);
    if (!status) status = check_order_of_points(&prune);

    if (!status) status = choose_old_points(&prune, keep_from_ms, pruned);
    if (!status && !options->dry_run) status = delete_chosen(&prune, pruned);
    if (!status) count_points(&prune, pruned);
    if (!status) count_objects(&prune, pruned);
    prune_free(&prune);
    return status;
}
