#include "client/backup/shrinkage.h"

#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/time/date.h"
#include "client/backup/create/offline.h"
#include "client/backup/latest.h"
#include "client/backup/naming.h"
#include "client/backup/omissions.h"
#include "kafka/wire/kerr.h"

/* ---- the store ---- */

/* A folder that is missing or empty has no points, though it cannot be listed. */
static int list_points_if_any(struct backup *backup, struct catalog *catalog) {
    strbuf_reset(&backup->main.error);
    int err = catalog_try_list(backup, catalog);
    return err == OE_INVALID && backup_is_in_folder(backup) ? 0 : backup_store_done(&backup->main, err);
}

int shrinkage_check_store(struct backup *backup, const struct create_options *options,
                          struct catalog *catalog, bool *is_remembered) {
    int64_t noted_ms;
    int16_t code = latest_backup_at(&backup->main.admin, backup->url, &noted_ms);
    *is_remembered = noted_ms >= 0;
    if (options->is_new_store || (!code && !*is_remembered)) return 0;
    if (list_points_if_any(backup, catalog)) return BACKUP_FAILED;

    char time[DATE_TEXT], last[DATE_TEXT];
    if (*is_remembered && !catalog->n) {
        const char *why = strbuf_str(&backup->main.error);
        if (!*why) why = "there is no restore point: check the URL, and that its disk is mounted";
        return backup_fail(
            backup,
            "this cluster was backed up to %s at %s, but %s. To begin a new backup there, add --new-store",
            backup->url, date_utc(noted_ms, time), why);
    }

    if (!catalog->n)
        backup_warn(backup,
                    "a new backup begins at %s. Whether there should be one already is unknown, because the "
                    "topic %s cannot be read (%s)",
                    backup->url, LATEST_BACKUP_TOPIC, kerr_name(code));
    else if (catalog->at[catalog->n - 1] <
             noted_ms) /* no failure, since people take turns with several disks */
        backup_warn(backup,
                    "this cluster was backed up to %s at %s, but the last restore point there is from %s: "
                    "check that the right disk is mounted",
                    backup->url, date_utc(noted_ms, time), date_utc(catalog->at[catalog->n - 1], last));
    return 0;
}

/* ---- earlier points ---- */

/* Does a point with the selection `had` account for everything that `wanted` selects? */
static bool includes(const struct point_selection *had, const struct point_selection *wanted) {
    if (!had->is_known || had->offline.n || had->without & ~wanted->without) return false;
    return !had->topics || (wanted->topics && !strcmp(had->topics, wanted->topics));
}

/* *is_read false: it is damaged, or has been pruned. Free the point in any case. */
static int read_if_sound(struct backup *backup, int64_t time_ms, struct point *point, bool *is_read) {
    point_init(point);
    int err = catalog_read_point(&backup->main, time_ms, point);
    *is_read = !err;
    return err == OE_CORRUPT || err == OE_NOTFOUND ? 0 : backup_store_done(&backup->main, err);
}

/* Goes back from the index *first. The points of an older ottla all count, so they are not read for this. */
static int find_first_that_matters(struct backup *backup, const struct catalog *catalog,
                                   struct point_selection had, const struct point_selection *wanted,
                                   int *first) {
    int status = 0;
    bool is_known = had.is_known, is_enough = includes(&had, wanted);
    while (!status && is_known && !is_enough && *first > 0) {
        struct point point;
        bool is_read;
        status = read_if_sound(backup, catalog->at[--*first], &point, &is_read);
        is_known = !is_read || point.selection.is_known;
        is_enough = is_read && includes(&point.selection, wanted);
        point_free(&point);
    }

    if (!is_known) *first = 0;
    return status;
}

int shrinkage_read_coverage(struct backup *backup, const struct catalog *catalog, const struct point *point,
                            const struct point_selection *selection, struct coverage *coverage) {
    int end = 0;
    while (end < catalog->n && catalog->at[end] < point->time_ms) end++;

    int first = end;
    int status = find_first_that_matters(backup, catalog, point->selection, selection, &first);
    for (int i = first; i < end && !status; i++) {
        struct point earlier;
        bool is_read;
        status = read_if_sound(backup, catalog->at[i], &earlier, &is_read);
        if (is_read) coverage_add(coverage, &earlier);
        point_free(&earlier);
    }

    coverage_add(coverage, point);
    return status;
}

/* ---- create ---- */

int shrinkage_check_survey(struct backup *backup, const struct create_options *options,
                           const struct coverage *before, bool is_remembered, struct point *point) {
    struct coverage_loss loss = coverage_compare(before, point);
    char names[COVERAGE_NAMES_MAX];
    int status = 0;

    /* A cluster that has forgotten its backups as well has probably been rebuilt. */
    bool is_much_smaller = loss.is_severe || (loss.is_most && !is_remembered);
    if (is_much_smaller && options->accepts_smaller)
        point->is_accepted_smaller = true;
    else if (is_much_smaller)
        status = backup_fail(
            backup,
            "no restore point was created, because the cluster has lost %s, with %.0f %% of "
            "the data that was last saved. `ottla backup restore` brings that back; if it was "
            "deleted on purpose, run this once with --accept-smaller",
            coverage_name_topics(&loss.topics, names), 100.0 * (double)loss.bytes / (double)loss.of_bytes);
    vec_free(&loss.topics);
    return status;
}

void shrinkage_warn_of_selection(struct backup *backup, struct coverage *coverage,
                                 const struct point *point) {
    coverage_add(coverage, point);
    struct covered_topics topics = coverage_absent_topics(coverage, ABSENCE_LEFT_OUT, NULL);
    char names[COVERAGE_NAMES_MAX];
    if (topics.n)
        backup_warn(
            backup,
            "this restore point leaves out %s, unlike earlier ones. `ottla backup prune` keeps the last "
            "backup of each topic, but a restore needs --point or --topics: use a separate URL for each "
            "choice of topics",
            coverage_name_topics(&topics, names));
    vec_free(&topics);
}

/* ---- restore ---- */

static int refuse_absent_topics(struct backup *backup, const struct restore_options *options,
                                const struct coverage *coverage, const struct point *point,
                                const struct point *next) {
    struct covered_topics topics =
        coverage_absent_topics(coverage, ABSENCE_LEFT_OUT | ABSENCE_LOST, &options->selection);

    /* --until takes such a topic from the next point. */
    for (int i = topics.n - 1; i >= 0; i--) {
        const struct point_topic *later = point_find_topic(next, topics.at[i]->name);
        if (later && uuid_equal(&later->id, &topics.at[i]->id)) vec_remove(&topics, i);
    }

    int status = 0;
    char names[COVERAGE_NAMES_MAX], time[DATE_TEXT], earlier[DATE_TEXT];
    date_utc(point->time_ms, time);
    if (topics.n)
        status =
            backup_fail(backup,
                        "the restore point %s lacks the records of %s, which earlier points have. Choose "
                        "`--point %s` for the last one with such records, or `--point %s` for this one as "
                        "it is, or leave them out with --topics; `ottla backup list` shows all points",
                        time, coverage_name_topics(&topics, names),
                        date_utc(coverage_latest_point(&topics), earlier), time);
    vec_free(&topics);
    return status;
}

static void warn_of_other_absences(struct backup *backup, const struct restore_options *options,
                                   const struct coverage *coverage) {
    struct covered_topics topics = coverage_absent_topics(coverage, ABSENCE_UNEXPLAINED, &options->selection);
    char names[COVERAGE_NAMES_MAX], time[DATE_TEXT];
    if (topics.n)
        backup_warn(backup, "this restore point lacks %s, deleted or left out since the point %s",
                    coverage_name_topics(&topics, names), date_utc(coverage_latest_point(&topics), time));
    vec_free(&topics);
}

/* Whoever restores may not know the options of the job that has made the point. */
static void warn_of_saved_selection(struct backup *backup, const struct backup_selection *wanted,
                                    const struct coverage *coverage, const struct point_selection *saved) {
    if (saved->topics && !wanted->topics)
        backup_warn(backup, "the point was made with --topics '%s', so it has no other topic", saved->topics);

    char time[DATE_TEXT];
    for (const struct covered_part *part = coverage->parts; part < coverage->parts + COVERED_PARTS; part++) {
        if (!(saved->without & ~wanted->without & part->part)) continue;

        if (part->point_ms)
            backup_warn(backup, "the point was made with --without %s; the last one with them is %s",
                        part->name, date_utc(part->point_ms, time));
        else
            backup_warn(backup, "the point was made with --without %s, so none are restored", part->name);
    }
}

/* named: the set of topics that a later point has been offered for; it owns them. */
static void offer_earlier_point(struct backup *backup, const struct backup_selection *selection,
                                const struct point *point, const struct point *earlier,
                                struct hashmap *named) {
    char sentence[BACKUP_LINE_MAX / 3], time[DATE_TEXT];
    snprintf(sentence, sizeof sentence,
             "these topics were deleted before this restore point; `--point %s` has their old records",
             date_utc(earlier->time_ms, time));

    struct naming deleted = {backup, sentence};
    point_each (topic, &earlier->topics) {
        if (!backup_selects(selection, topic->name) || !coverage_has_lost(point, topic)) continue;
        if (hashmap_get(named, topic->name, strlen(topic->name))) continue;

        char *name = xstrdup(topic->name);
        hashmap_put(named, name, strlen(name), name);
        naming_add(&deleted, "'%s'", name);
    }
    naming_flush(&deleted);
}

/* People restore single topics because they were deleted. By then the backup has often run again, and a
 * client may have created an empty topic of that name. The limits keep a long history from delaying them. */
static void warn_of_deleted_topics(struct backup *backup, const struct backup_selection *selection,
                                   const struct catalog *catalog, const struct point *point) {
    enum { POINTS_MAX = 100, OBJECTS_MAX = 1000000 };
    struct hashmap named;
    hashmap_init(&named, clock_entropy());

    int err = 0;
    int64_t points = 0, objects = 0;
    for (int i = catalog->n - 1; i >= 0 && !err && points < POINTS_MAX && objects < OBJECTS_MAX; i--) {
        if (catalog->at[i] >= point->time_ms) continue;

        /* The restore does not need this point, so it continues if the point cannot be read. */
        struct point earlier;
        point_init(&earlier);
        err = catalog_read_point(&backup->main, catalog->at[i], &earlier);
        if (!err) {
            offer_earlier_point(backup, selection, point, &earlier, &named);
            objects += point_totals(&earlier).objects;
        }
        if (err == OE_CORRUPT || err == OE_NOTFOUND) err = 0;
        points++;
        point_free(&earlier);
    }
    hashmap_free_with_values(&named);
}

/* Whoever restores may not be the one who has accepted the loss. */
static int warn_of_accepted_loss(struct backup *backup, const struct point *point) {
    struct catalog catalog = {0};
    int status = catalog_list(backup, &catalog);
    while (catalog.n && catalog.at[catalog.n - 1] >= point->time_ms) catalog.n--;

    char time[DATE_TEXT], before[DATE_TEXT];
    if (!status && catalog.n)
        backup_warn(backup,
                    "the restore point %s has much less than the one before it, which `--point %s` restores",
                    date_utc(point->time_ms, time), date_utc(catalog.at[catalog.n - 1], before));
    vec_free(&catalog);
    return status;
}

static void warn_of_doubts(struct backup *backup, const struct restore_options *options,
                           const struct point *point) {
    char time[DATE_TEXT];
    if (!point->topics.n)
        backup_warn(backup, "the restore point %s has no topics; `ottla backup list` shows all points",
                    date_utc(point->time_ms, time));

    point_each (topic, &point->topics)
        point_each (partition, &topic->partitions) {
            bool lacks_keys = partition->exact_from > partition->end;
            if ((lacks_keys || partition->may_have_deleted_keys) &&
                backup_selects(&options->selection, topic->name))
                backup_warn(backup,
                            "topic '%s', partition %d was compacted faster than it was saved, so it may %s",
                            topic->name, (int)(partition - topic->partitions.at),
                            lacks_keys ? "lack keys" : "have keys that were deleted or aborted");
        }
}

/* Fills the coverage if the point has a narrower selection than the restore. */
static int check_earlier_points(struct backup *backup, const struct restore_options *options,
                                const struct point *point, const struct point *next,
                                struct coverage *coverage) {
    const struct point_selection wanted = {true, options->selection.topics_text, options->selection.without};
    bool is_narrower = !includes(&point->selection, &wanted);
    bool may_want_deleted = wanted.topics && options->until_ms < 0 && point->selection.is_known;
    if (!is_narrower && !may_want_deleted) return 0;

    struct catalog catalog = {0};
    int status = catalog_list(backup, &catalog);
    if (!status && is_narrower) status = shrinkage_read_coverage(backup, &catalog, point, &wanted, coverage);
    if (!status) status = refuse_absent_topics(backup, options, coverage, point, next);
    if (!status) warn_of_other_absences(backup, options, coverage);
    if (!status && may_want_deleted) warn_of_deleted_topics(backup, &options->selection, &catalog, point);
    vec_free(&catalog);
    return status;
}

int shrinkage_check_restore(struct backup *backup, const struct restore_options *options,
                            const struct point *point, const struct point *next) {
    warn_of_doubts(backup, options, point);
    omissions_warn_of_unmatched(backup, &options->selection, point, next, NULL);
    omissions_warn_of_marked(backup, &options->selection, point);
    if (point->is_accepted_smaller && warn_of_accepted_loss(backup, point)) return BACKUP_FAILED;

    struct coverage coverage;
    coverage_init(&coverage);
    int status = options->point_ms < 0 ? check_earlier_points(backup, options, point, next, &coverage) : 0;
    if (!status) status = offline_check_restore(backup, options, point, next);
    if (!status) warn_of_saved_selection(backup, &options->selection, &coverage, &point->selection);
    coverage_free(&coverage);
    return status;
}
