/* Points are read one at a time, oldest first. Most of their objects are shared, so each is read once, and
 * its verdict is remembered under all that a point claims about it. */
#include <openssl/sha.h>
#include <stdio.h>

#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/time/date.h"
#include "client/backup/store/catalog.h"
#include "client/backup/verbs.h"

struct verdict {
    uint8_t claim[POINT_SHA256];
    bool is_damaged;
};

struct check {
    const struct point_topic *topic;
    int32_t partition;
    const struct point_object *object;
    struct verdict *verdict;
};

struct checks {
    VEC_OF(struct check);
    const struct inventory *inventory;
};

static void hash_claim(const struct check *check, uint8_t claim[POINT_SHA256]) {
    struct {
        struct point_object object;
        char name[REMOTE_NAME_MAX];
    } parts = {*check->object};
    point_object_name(check->topic, check->partition, check->object, parts.name);
    SHA256((const uint8_t *)&parts, sizeof parts.object + strlen(parts.name), claim);
}

static void check_object(struct backup_worker *worker, void *arg, int index) {
    const struct checks *checks = arg;
    const struct check *check = &checks->at[index];
    char name[REMOTE_NAME_MAX];
    point_object_name(check->topic, check->partition, check->object, name);
    int err = inventory_check(worker, checks->inventory, name, check->object);
    if (!err) err = catalog_read_object(worker, name, check->object, true);

    check->verdict->is_damaged = err == OE_CORRUPT;
    if (err == OE_CORRUPT)
        backup_warn(worker->backup, "%s", strbuf_str(&worker->error));
    else
        backup_store_done(worker, err);
    worker->backup->done += check->object->size;
    worker->backup->bytes += check->object->size;
}

static int verify_point(struct backup *backup, const struct point *point, const struct inventory *inventory,
                        struct hashmap *verdicts, struct backup_verified *verified) {
    struct checks checks = {.inventory = inventory};
    int64_t bytes = 0, damaged = 0;
    point_each (topic, &point->topics)
        point_each (partition, &topic->partitions) {
            point_each (object, &partition->objects) {
                struct check check = {topic, (int32_t)(partition - topic->partitions.at), object};
                struct verdict wanted = {0};
                hash_claim(&check, wanted.claim);

                const struct verdict *known = hashmap_get(verdicts, wanted.claim, sizeof wanted.claim);
                if (known) {
                    damaged += known->is_damaged;
                    continue;
                }
                *BACKUP_ALLOC(&backup->main, check.verdict, 1) = wanted;
                hashmap_put(verdicts, check.verdict->claim, sizeof wanted.claim, check.verdict);
                vec_push(&checks, check);
                bytes += object->size;
            }
        }

    int status = backup_run_tasks(backup, "verifying", bytes, check_object, &checks, checks.n);
    int64_t newly_damaged = 0;
    point_each (check, &checks) newly_damaged += check->verdict->is_damaged;
    verified->objects += checks.n;
    verified->bytes += bytes;

    char time[DATE_TEXT];
    date_utc(point->time_ms, time);
    if (damaged + newly_damaged == 0) {
        verified->points++;
    } else if (catalog_point_is_gone(backup, point->time_ms)) {
        backup_warn(backup, "the restore point %s was pruned during this check, and is skipped", time);
    } else {
        backup_warn(backup, "the restore point %s cannot be restored completely", time);
        verified->points++;
        verified->damaged_points++;
        verified->damaged_objects += newly_damaged;
    }
    vec_free(&checks);
    return status;
}

/* intact: how many points come after the last damaged one. A new run never repairs an old point. */
static int report_damage(struct backup *backup, const struct backup_verified *verified, int64_t intact) {
    char advice[160] =
        "delete the damaged objects, and the next `ottla backup create` saves their records again";
    if (intact)
        snprintf(advice, sizeof advice,
                 "the latest one is intact, and `ottla backup prune --keep %lld` deletes all points up to "
                 "the last damaged one",
                 (long long)intact);

    return backup_fail(backup, "the backup at %s is damaged, in %lld of %lld restore points: %s", backup->url,
                       (long long)verified->damaged_points, (long long)verified->points, advice);
}

int backup_verify(struct backup *backup, struct backup_verified *verified) {
    struct catalog catalog = {0};
    struct hashmap verdicts;
    hashmap_init(&verdicts, clock_entropy());
    *verified = (struct backup_verified){0};

    /* Objects are listed after the points, since they were written before them. */
    struct inventory inventory = {0};
    int status = catalog_list_some(backup, &catalog);
    if (!status) status = inventory_list(backup, "", &inventory);

    int64_t up_to_damage = 0; /* points, including the last damaged one */
    for (int i = 0; i < catalog.n && !status; i++) {
        int64_t damaged_before = verified->damaged_points;
        struct point point;
        point_init(&point);
        int err = catalog_read_point(&backup->main, catalog.at[i], &point);
        if (err == OE_CORRUPT) {
            backup_warn(backup, "%s", strbuf_str(&backup->main.error));
            verified->points++;
            verified->damaged_points++;
        } else if (err != OE_NOTFOUND) {
            status = backup_store_done(&backup->main, err);
            if (!status) status = verify_point(backup, &point, &inventory, &verdicts, verified);
        }
        if (verified->damaged_points > damaged_before) up_to_damage = verified->points;
        point_free(&point);
    }

    if (!status && !verified->points)
        status = backup_fail(backup, "all restore points at %s were deleted during this check", backup->url);
    if (!status && verified->damaged_points)
        status = report_damage(backup, verified, verified->points - up_to_damage);
    inventory_free(&inventory);
    hashmap_free(&verdicts);
    vec_free(&catalog);
    return status;
}
