/* ottla backup list and verify: the verbs that only read a store. */
#include <stdio.h>

#include "base/err.h"
#include "base/time/date.h"
#include "cli/backup/commands.h"
#include "cli/backup/session.h"
#include "cli/output.h"
#include "client/backup/store/catalog.h"
#include "client/backup/store/coverage.h"
#include "client/cluster_clock.h"
#include "client/text/units.h"

/* Adds the point to the coverage, and shows what it lacks of the earlier ones. */
static void list_absences(struct listing *listing, struct coverage *coverage, const struct point *point) {
    /* The point before a topic's deletion is the one that people look for. */
    char deleted[COVERAGE_NAMES_MAX] = "";
    struct coverage_loss loss = coverage_compare(coverage, point);
    if (loss.topics.n) coverage_name_topics(&loss.topics, deleted);
    vec_free(&loss.topics);

    coverage_add(coverage, point);
    struct covered_topics absent = coverage_absent_topics(coverage, ABSENCE_ANY, NULL);
    bool is_much_smaller = point->is_accepted_smaller;
    vec_each (topic, &absent) is_much_smaller |= (*topic)->absence == ABSENCE_LOST;

    char topics[COUNT_TEXT], time[DATE_TEXT];
    json_int(&listing->json, "lacking_topics", absent.n);
    json_bool(&listing->json, "much_smaller", is_much_smaller);
    json_int(&listing->json, "offline_topics", point->selection.offline.n);
    if (point->selection.offline.n)
        table_add(&listing->table, "lacks %s",
                  format_count(topics, point->selection.offline.n, "offline topic"));
    else if (absent.n)
        table_add(&listing->table, "lacks %s of earlier points", format_count(topics, absent.n, "topic"));
    else if (point->time_ms - point->taken_ms > CLUSTER_CLOCK_TOLERATED_MS)
        table_add(&listing->table, "taken at %s", date_utc(point->taken_ms, time));
    else if (*deleted && !is_much_smaller)
        table_add(&listing->table, "after the deletion of %s", deleted);
    else
        table_add(&listing->table, "%s", is_much_smaller ? "much smaller than the one before" : "-");
    vec_free(&absent);
}

static void list_point(struct listing *listing, struct coverage *coverage, const struct point *point) {
    struct point_totals totals = point_totals(point);
    char time[DATE_TEXT], size[24];
    listing_begin_row(listing);
    listing_text(listing, "point", date_utc(point->time_ms, time));
    json_int(&listing->json, "time_ms", point->time_ms);
    json_int(&listing->json, "taken_ms", point->taken_ms);
    listing_text(listing, "cluster_id", point->cluster_id);
    listing_int(listing, "topics", totals.topics);
    listing_int(listing, "partitions", totals.partitions);
    listing_int(listing, "groups", totals.groups);
    listing_int(listing, "offsets", totals.offsets);
    json_int(&listing->json, "bytes", totals.bytes);
    table_add(&listing->table, "%s", format_bytes(size, (double)totals.bytes));
    list_absences(listing, coverage, point);
}

int backup_list_command(struct cli *c) {
    static const char *const headings[] = {"POINT",   "CLUSTER",  "-TOPICS", "-PARTITIONS",
                                           "-GROUPS", "-OFFSETS", "-SIZE",   "NOTE"};
    struct backup_session session;
    struct backup *backup = &session.backup;
    struct catalog catalog = {0};
    int status = backup_session_begin(c, "from", &session);
    if (!status) status = catalog_list(backup, &catalog);
    if (status) goto out;
    if (!catalog.n) backup_warn(backup, "there is no restore point at %s: check the URL", backup->url);

    struct listing listing;
    struct coverage coverage;
    coverage_init(&coverage);
    listing_init(&listing, headings, sizeof headings / sizeof *headings);
    vec_each (time_ms, &catalog) {
        struct point point;
        point_init(&point);
        int err = catalog_read_point(&backup->main, *time_ms, &point);
        if (!err) list_point(&listing, &coverage, &point);
        point_free(&point);

        /* A damaged point does not hide the others. */
        if (err != OE_NOTFOUND && backup_store_done(&backup->main, err) && err != OE_CORRUPT) break;
    }
    listing_print(&listing, c->json);
    coverage_free(&coverage);

out:
    vec_free(&catalog);
    return backup_session_end(&session, status);
}

int backup_verify_command(struct cli *c) {
    struct backup_session session;
    struct backup_verified verified = {0};
    int status = backup_session_begin(c, "from", &session);
    if (!status) status = backup_verify(&session.backup, &verified);
    status = backup_session_end(&session, status);

    if (c->json && verified.points) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_bool(&j, "ok", !status);
        json_int(&j, "points", verified.points);
        json_int(&j, "objects", verified.objects);
        json_int(&j, "bytes", verified.bytes);
        json_int(&j, "damaged_points", verified.damaged_points);
        json_int(&j, "damaged_objects", verified.damaged_objects);
        json_close(&j, '}');
        json_print(&j);
    } else if (!status) {
        char points[COUNT_TEXT], objects[COUNT_TEXT], size[24];
        printf("The backup is intact: %s, %s, %s.\n", format_count(points, verified.points, "point"),
               format_count(objects, verified.objects, "object"), format_bytes(size, (double)verified.bytes));
    }
    return status;
}

const struct cli_option backup_read_options[] = {BACKUP_FROM_OPTION, BACKUP_STORE_OPTIONS, {0}};

const struct cli_example backup_list_examples[] = {
    {"ottla backup list s3://backups/kafka", "list the restore points; each run creates one"},
    {0},
};

const struct cli_example backup_verify_examples[] = {
    {"ottla backup verify s3://backups/kafka", "fails if any restore point is damaged"},
    {0},
};
