/* A run: leave a marker, read the last point, survey the cluster and save the records (in rounds, see
 * save.h), and write the new point. Nothing counts before that last step. */
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/time/date.h"
#include "client/admin/clock.h"
#include "client/admin/read_only.h"
#include "client/backup/create/offline.h"
#include "client/backup/create/save.h"
#include "client/backup/latest.h"
#include "client/backup/services.h"
#include "client/backup/shrinkage.h"
#include "client/cluster_clock.h"

enum {
    NAME_ATTEMPTS = 100,
    ROUNDS_MAX = 6,
    STORE_CLOCK_LATE_MS = 2000, /* a store tells whole seconds, and its answer takes a while */
};

struct creation {
    struct backup *backup;
    struct create_options *options;
    struct point_selection selection;
    struct arena offline_names;

    /* what there was before */
    int64_t last_ms;    /* the time of the last point; 0: there is none */
    bool is_remembered; /* the cluster knows of a backup at this URL */
    struct point base;
    struct coverage coverage;

    /* results of the latest survey */
    struct point point;
    struct leader_list leaders;
    struct saved_services services;
};

/* ---- the store ---- */

/* The catalog may have been listed already. */
static int open_catalog(struct backup *backup, struct catalog *catalog) {
    int status = backup_store_done(&backup->main, object_store_prepare(backup->store, &backup->main.error));
    return status || catalog->n ? status : catalog_list(backup, catalog);
}

/* If the last point is damaged, the base stays empty: prune protects no earlier one. The cluster's id and the
 * coverage are then taken from the newest point that can be read. */
static int read_base(struct creation *creation, const struct catalog *catalog) {
    struct backup *backup = creation->backup;
    struct point *base = &creation->base;

    for (int i = catalog->n - 1; i >= 0; i--) {
        struct point point;
        point_init(&point);
        int err = catalog_read_point(&backup->main, catalog->at[i], &point);
        bool is_last = i == catalog->n - 1;

        if (err) {
            point_free(&point);
            if (err != OE_CORRUPT && err != OE_NOTFOUND) return backup_store_done(&backup->main, err);
            if (is_last)
                backup_warn(backup, "%s; everything is backed up again", strbuf_str(&backup->main.error));
            continue;
        }

        int status =
            shrinkage_read_coverage(backup, catalog, &point, &creation->selection, &creation->coverage);
        if (is_last) {
            point_free(base);
            *base = point;
        } else {
            base->cluster_id = point_keep(base, kstr_of(point.cluster_id));
            point_free(&point);
        }
        return status;
    }
    return 0;
}

/* A point without a selected topic says that the topic was deleted, and `prune` believes that. So there must
 * be no point while the topic's only records are those in this store. */
static int report_missing_topics(struct backup *backup, const struct backup_selection *selection,
                                 const struct point *base, const struct point *point) {
    struct read_only_topics read_only = {0};
    bool has_asked = false;

    point_each (topic, &base->topics) {
        if (!backup_selects(selection, topic->name) || point_find_topic(point, topic->name)) continue;
        if (point_names_have(&point->marked, topic->name)) continue;
        if (!has_asked) read_only = read_only_ask(&backup->main.admin);
        has_asked = true;

        const struct read_only_topic *found = read_only_find(&read_only, kstr_of(topic->name));
        if (found && found->state == MIRROR_RESTORING)
            return backup_fail(
                backup,
                "topic '%s' is in this backup, and its restore has not finished. Finish the restore "
                "first, or leave the topic out with --topics",
                topic->name);
        backup_warn(backup, "topic '%s' no longer exists; its records are only in earlier restore points",
                    topic->name);
    }
    return 0;
}

/* ---- surveying and saving ---- */

static int check_against_base(struct creation *creation) {
    struct backup *backup = creation->backup;
    const struct point *base = &creation->base;
    struct point *point = &creation->point;
    int64_t last_ms = creation->last_ms;

    if (*base->cluster_id && strcmp(base->cluster_id, point->cluster_id) != 0)
        return backup_fail(backup,
                           "%s holds the backups of the cluster %s, but this is the cluster %s: use a "
                           "separate URL for each cluster",
                           backup->url, base->cluster_id, point->cluster_id);

    char time[DATE_TEXT];
    if (last_ms - point->taken_ms > CLUSTER_CLOCK_TOLERATED_MS && !point->is_witnessed)
        backup_warn(backup, "the last restore point is from %s, which is in the future; check the clocks",
                    date_utc(last_ms, time));
    else if (base->taken_ms - point->taken_ms > CLUSTER_CLOCK_TOLERATED_MS)
        backup_warn(
            backup,
            "the last restore point is from %s, which is in the future. New points are named after it, "
            "and `ottla backup list` shows their true times",
            date_utc(last_ms, time));
    if (point->time_ms <= last_ms) point->time_ms = last_ms + 1;

    point->selection = creation->selection;
    if (shrinkage_check_survey(backup, creation->options, &creation->coverage, creation->is_remembered,
                               point))
        return BACKUP_FAILED;

    return report_missing_topics(backup, &creation->options->selection, base, point);
}

struct listed_topic {
    char *name;
    uint64_t hash; /* changes with its name, its id and its partition count */
};
struct listed_topics {
    VEC_OF(struct listed_topic);
};

static int list_topics(struct backup *backup, struct listed_topics *topics) {
    struct admin *admin = &backup->main.admin;
    struct metadata_response response;
    if (admin_metadata(admin, NULL, 0, &response)) return BACKUP_FAILED;

    for (typeof(response.topics) topic = response.topics; topic < response.topics + response.topics_n;
         topic++) {
        char *name = xstrdup(admin_cstr(admin, topic->name));
        uint64_t seed = hash_bytes(&topic->topic_id, sizeof topic->topic_id, (uint64_t)topic->partitions_n);
        vec_push(topics, (struct listed_topic){name, hash_bytes(name, strlen(name), seed)});
    }
    arena_reset(&admin->arena);
    return 0;
}

static void free_topics(struct listed_topics *topics) {
    vec_each (topic, topics) free(topic->name);
    vec_free(topics);
}

static uint64_t digest_topics(struct backup *backup, const struct backup_selection *selection,
                              struct listed_topics *topics) {
    uint64_t digest = 0;
    vec_each (topic, topics) {
        if (backup_selects(selection, topic->name))
            digest += topic->hash;
        else if (!strcmp(topic->name, BACKUP_SCHEMAS_TOPIC) && !(selection->without & BACKUP_SCHEMAS) &&
                 !point_names_have(&selection->offline, topic->name))
            backup_warn(
                backup,
                "--topics leaves out %s, without which records that have a schema cannot be decoded: add "
                "it to --topics, or confirm this with `--without schemas`",
                topic->name);
    }
    return digest;
}

/* *digest changes with the running brokers and the coordinators. A survey may fail because of such a change,
 * or lack groups if the user's rights do not let coordinators_list_groups notice it. */
static int digest_coordinators(struct backup *backup, uint64_t *digest) {
    struct metadata_response response;
    if (admin_metadata(&backup->main.admin, NULL, 0, &response)) return BACKUP_FAILED;

    *digest = 0;
    for (int32_t i = 0; i < response.brokers_n; i++)
        *digest += hash_bytes(&response.brokers[i].node_id, sizeof(int32_t), 0);

    for (int32_t i = 0; i < response.topics_n; i++) {
        if (!kstr_is(response.topics[i].name, "__consumer_offsets")) continue;
        for (int32_t k = 0; k < response.topics[i].partitions_n; k++) {
            typeof(response.topics->partitions) partition = &response.topics[i].partitions[k];
            int32_t facts[] = {partition->partition_index, partition->leader_id, partition->leader_epoch};
            *digest += hash_bytes(facts, sizeof facts, 0);
        }
    }
    arena_reset(&backup->main.admin.arena);
    return 0;
}

static int leave_out_offline_topics(struct creation *creation) {
    struct backup_selection *selection = &creation->options->selection;
    int status = offline_leave_out(creation->backup, selection, &creation->offline_names);
    creation->selection.offline = selection->offline;
    creation->selection.without = selection->without;
    return status;
}

/* The services name some of the topics, so they go first. If they have failed for lack of a coordinator, the
 * outage has now left the groups out, and the rest of them can be read. */
static int read_services_and_outage(struct creation *creation) {
    const struct backup_selection *selection = &creation->options->selection;
    bool had_groups = !(selection->without & BACKUP_GROUPS);
    if (saved_services_read(creation->backup, &creation->services)) return BACKUP_FAILED;
    if (leave_out_offline_topics(creation)) return BACKUP_FAILED;

    bool has_lost_groups = had_groups && selection->without & BACKUP_GROUPS;
    if (!creation->services.has_failed || !has_lost_groups) return 0;
    return saved_services_read(creation->backup, &creation->services);
}

/* A survey takes many requests. *is_outdated: topics, partitions or coordinators have changed between them,
 * so the point may not be a state that the cluster had, and a failure may be due to that. */
static int survey_once(struct creation *creation, bool is_last, bool *is_outdated) {
    struct backup *backup = creation->backup;
    const struct backup_selection *selection = &creation->options->selection;
    point_free(&creation->point);
    point_init(&creation->point);
    creation->leaders.n = 0;

    uint64_t coordinators_before, coordinators_after;
    if (digest_coordinators(backup, &coordinators_before)) return BACKUP_FAILED;

    /* The services have positions in topics, which they know only by name. So the topics are listed first,
     * although the services have yet to decide which ones count. */
    struct listed_topics topics = {0};
    int status = list_topics(backup, &topics);
    if (!status) status = read_services_and_outage(creation);
    uint64_t before = status ? 0 : digest_topics(backup, selection, &topics);
    free_topics(&topics);
    if (status) return BACKUP_FAILED;

    status = survey_cluster(backup, selection, &creation->base, &creation->point, &creation->leaders);
    if (list_topics(backup, &topics)) return BACKUP_FAILED;
    uint64_t after = digest_topics(backup, selection, &topics);
    free_topics(&topics);
    if (digest_coordinators(backup, &coordinators_after)) return BACKUP_FAILED;

    bool have_moved = coordinators_after != coordinators_before;
    if (have_moved && is_last && !status && !(selection->without & BACKUP_GROUPS))
        backup_warn(backup, "this restore point may lack groups, because their coordinators were moving: run "
                            "the backup again");
    *is_outdated = after != before || have_moved;
    return status;
}

static int save_cluster(struct creation *creation, struct save *save, struct backup_created *created) {
    struct backup *backup = creation->backup;
    bool is_done = false;

    for (int round = 1; !is_done; round++) {
        bool is_last = round == ROUNDS_MAX, is_outdated = false;
        int status = survey_once(creation, is_last, &is_outdated);
        if (is_outdated && !is_last) {
            backup_forget_failure(backup);
            continue;
        }

        if (!status) status = check_against_base(creation);
        if (!status) status = save_round(save, &creation->point, &creation->leaders, is_last, &is_done);
        if (status) return status;
    }

    /* The last round may have lost topics. */
    save_finish(save, &creation->point, created);
    return check_against_base(creation);
}

/* ---- the point ---- */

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

static int check_has_all_keys(struct backup *backup, const struct point *point) {
    point_each (topic, &point->topics)
        point_each (partition, &topic->partitions) {
            if (partition->exact_from <= partition->end) continue;
            return backup_fail(
                backup,
                "the restore point was created, but may lack keys of topic '%s', which is "
                "compacted faster than it can be read. Raise its min.compaction.lag.ms, and run "
                "the backup again",
                topic->name);
        }
    return 0;
}

static void note_in_cluster(struct backup *backup, const struct backup_created *created, int64_t taken_ms) {
    /* The points are listed again, because a prune may have run meanwhile. */
    struct backup_figures figures = {created->totals.topics, created->totals.bytes, -1, -1};
    struct catalog catalog = {0};
    if (!catalog_try_list(backup, &catalog) && catalog.n) {
        figures.points = catalog.n;
        figures.oldest_ms = catalog.at[0];
    }
    vec_free(&catalog);

    struct state_message warning;
    const char *problem = latest_backup_note(&backup->main.admin, backup->url, taken_ms, &figures, &warning);
    if (problem)
        backup_warn(backup,
                    "the restore point is complete, but its time could not be recorded in the topic %s: %s",
                    LATEST_BACKUP_TOPIC, problem);
    else if (*warning.text)
        backup_warn(backup, "%s", warning.text);
}

/* ---- the run ---- */

static void warn_of_store(struct backup *backup) {
    const char *warning = object_store_put_warning(backup->store);
    if (warning) backup_warn(backup, "%s", warning);

    warning = object_store_lifecycle_warning(backup->store);
    if (warning) backup_warn(backup, "%s", warning);
}

/* For a cluster that does not tell its time. A bucket's clock is more likely to be right than this
 * machine's. */
static void fall_back_on_store_clock(struct backup *backup) {
    int64_t now_ms;
    if (!cluster_clock_is_known() && object_store_now(backup->store, &now_ms))
        cluster_clock_note(CLUSTER_CLOCK_OF_STORE, now_ms, clock_mono_ms() - STORE_CLOCK_LATE_MS);
}

static int run_with_marker(struct creation *creation, struct catalog *catalog,
                           struct backup_created *created) {
    struct backup *backup = creation->backup;
    struct run run;
    if (run_begin(backup, catalog->n ? catalog->at[catalog->n - 1] : 0, &run)) return BACKUP_FAILED;

    /* Only what is the last point now that the marker is there is safe from prune. */
    int status = catalog_list(backup, catalog);
    creation->last_ms = catalog->n ? catalog->at[catalog->n - 1] : 0;
    if (!status) status = read_base(creation, catalog);

    struct save *save = save_create(backup, &run, &creation->base);
    if (!status) status = save_cluster(creation, save, created);
    if (!status) saved_services_put(&creation->services, &creation->point);
    if (!status) status = publish(backup, &run, &creation->point);
    if (!save_has_orphans(save, !status)) run_end(backup, &run);
    save_destroy(save);
    return status;
}

int backup_create(struct backup *backup, const struct create_options *given, struct backup_created *created) {
    struct create_options own = *given, *options = &own;
    struct creation creation = {
        backup, options, {true, options->selection.topics_text, options->selection.without}};
    struct catalog catalog = {0};
    arena_init(&creation.offline_names, SIZE_MAX / 2);
    point_init(&creation.base);
    point_init(&creation.point);
    coverage_init(&creation.coverage);
    saved_services_init(&creation.services, backup, &options->selection);
    memcpy(creation.selection.connect_topics, options->selection.connect_topics,
           sizeof creation.selection.connect_topics);
    backup->is_saving = true;

    /* A wrong address should not leave an empty backup behind, and nor should a disk that is not mounted. */
    int status = admin_done(&backup->main.admin, client_reach(backup->main.admin.client, false));
    if (!status) status = admin_learn_time(&backup->main.admin);
    if (!status) status = shrinkage_check_store(backup, options, &catalog, &creation.is_remembered);
    if (!status) status = open_catalog(backup, &catalog);
    if (!status) fall_back_on_store_clock(backup);
    if (!status) status = run_with_marker(&creation, &catalog, created);
    created->is_first = !creation.last_ms;
    if (!status) warn_of_store(backup);
    if (!status) status = check_leaders_confirmed(backup, &creation.leaders);
    if (!status) status = check_has_all_keys(backup, &creation.point);
    if (!status) status = saved_services_check(backup, &creation.services);
    if (!status) status = offline_check_created(backup, &creation.point);
    if (status) goto out;

    created->time_ms = creation.point.time_ms;
    created->totals = point_totals(&creation.point);
    shrinkage_warn_of_selection(backup, &creation.coverage, &creation.point);
    note_in_cluster(backup, created, creation.point.taken_ms);

out:
    point_free(&creation.point);
    point_free(&creation.base);
    coverage_free(&creation.coverage);
    saved_services_free(&creation.services);
    arena_free(&creation.offline_names);
    vec_free(&creation.leaders);
    vec_free(&catalog);
    return status;
}
