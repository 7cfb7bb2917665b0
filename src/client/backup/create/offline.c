#include "client/backup/create/offline.h"

#include "base/io/clock.h"
#include "base/sort.h"
#include "base/time/date.h"
#include "client/backup/naming.h"
#include "client/fetch/leaders.h"

#define COMMITS_TOPIC "__consumer_offsets"

enum { PAUSE_MS = 250 };

typedef struct metadata_response_metadata_response_topic listed_topic;

static bool is_needed(const struct backup_selection *selection, const char *topic) {
    return strcmp(topic, COMMITS_TOPIC) ? backup_selects(selection, topic)
                                        : !(selection->without & BACKUP_GROUPS);
}

/* ---- create ---- */

/* The topics are in the admin's arena. */
struct outage {
    VEC_OF(const listed_topic *);
    bool spares_a_topic;
};

bool offline_lacks_a_leader(const listed_topic *topic) {
    for (int i = 0; i < topic->partitions_n; i++)
        if (topic->partitions[i].leader_id < 0) return true;
    return false;
}

static int find_outage(struct admin *admin, const struct backup_selection *selection, struct outage *outage) {
    struct metadata_response response;
    outage->n = 0;
    outage->spares_a_topic = false;
    arena_reset(&admin->arena);
    if (admin_metadata(admin, NULL, 0, &response)) return BACKUP_FAILED;

    sort_by(response.topics, response.topics_n, name);
    for (int i = 0; i < response.topics_n; i++) {
        const listed_topic *topic = &response.topics[i];
        const char *name = admin_cstr(admin, topic->name);
        if (!offline_lacks_a_leader(topic))
            outage->spares_a_topic |= backup_selects(selection, name);
        else if (is_needed(selection, name))
            vec_push(outage, topic);
    }
    return 0;
}

static void name_partitions(struct backup *backup, const struct outage *outage) {
    struct naming naming = {backup, "these partitions have no leader, so their topics are not saved"};
    point_each (topic, outage)
        for (int i = 0; i < (*topic)->partitions_n; i++) {
            if ((*topic)->partitions[i].leader_id >= 0) continue;
            naming_add(&naming, "'%.*s' partition %d", (*topic)->name.len, (*topic)->name.s,
                       (*topic)->partitions[i].partition_index);
        }
    naming_flush(&naming);
}

static void narrow_selection(struct backup_selection *selection, const struct outage *outage,
                             struct arena *arena) {
    struct point_names all = {
        arena_calloc(arena, (size_t)selection->offline.n + (size_t)outage->n, sizeof *all.at)};
    ASSERT(all.at);
    point_each (name, &selection->offline) all.at[all.n++] = *name;

    point_each (topic, outage) {
        const char *name = arena_strndup(arena, (*topic)->name.s, (size_t)(*topic)->name.len);
        ASSERT(name);
        all.at[all.n++] = name;
        if (!strcmp(name, COMMITS_TOPIC)) selection->without |= BACKUP_GROUPS;
    }
    sort_values(all.at, all.n);
    selection->offline = all;
}

int offline_leave_out(struct backup *backup, struct backup_selection *selection, struct arena *arena) {
    struct admin *admin = &backup->main.admin;
    struct outage outage = {0};
    int64_t deadline_ms = clock_mono_ms() + admin->timeout_ms;

    /* If no topic is spared, the survey does the waiting, and fails. */
    int status = find_outage(admin, selection, &outage);
    while (!status && outage.n && outage.spares_a_topic && clock_mono_ms() < deadline_ms) {
        clock_sleep_ms(PAUSE_MS);
        leaders_avoid_cut_off_broker(admin);
        status = find_outage(admin, selection, &outage);
    }

    if (!status && outage.n && outage.spares_a_topic) {
        name_partitions(backup, &outage);
        narrow_selection(selection, &outage, arena);
    }
    vec_free(&outage);
    arena_reset(&admin->arena);
    return status;
}

int offline_check_created(struct backup *backup, const struct point *point) {
    const struct point_names *offline = &point->selection.offline;
    if (!offline->n) return 0;

    return backup_fail(
        backup,
        "the restore point was created, but lacks the topics with offline partitions%s. Start the "
        "brokers that `ottla cluster health` reports, and run the backup again",
        point_names_have(offline, COMMITS_TOPIC) ? ", and so the offsets of all groups" : "");
}

/* ---- restore ---- */

int offline_check_restore(struct backup *backup, const struct restore_options *options,
                          const struct point *point, const struct point *next) {
    struct naming naming = {backup, "these topics were offline during the backup, so their records are "
                                    "missing, even those of transactions that are restored in other topics"};
    point_each (name, &point->selection.offline) {
        if (is_needed(&options->selection, *name)) naming_add(&naming, "'%s'", *name);
    }

    /* Such a topic was created between the two points. until.c deals with those that the first one has. */
    point_each (name, &next->selection.offline) {
        bool is_new = !point_find_topic(point, *name) && !point_names_have(&point->selection.offline, *name);
        if (is_new && backup_selects(&options->selection, *name)) naming_add(&naming, "'%s'", *name);
    }
    naming_flush(&naming);
    if (!naming.count || options->point_ms >= 0 || options->inexact) return 0;

    char time[DATE_TEXT];
    return backup_fail(backup,
                       "nothing was restored, because the backup lacks topics that were offline. Choose a "
                       "complete point from `ottla backup list`, or `--point %s` for this one as it is, or "
                       "leave them out with --topics (" COMMITS_TOPIC " with `--without groups`)",
                       date_utc(point->time_ms, time));
}
