#include "client/backup/store/catalog.h"

#include <stdio.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/time/date.h"
#include "base/time/parse.h"
#include "kafka/record/batch.h"

#define POINTS "points/"

enum { TIME_LEN = sizeof "2026-01-31T12:00:00.123Z" - 1, HOUR_END = 13, MINUTE_END = 16 };

char *catalog_point_name(int64_t time_ms, char name[CATALOG_NAME_MAX]) {
    /* Some file systems take no colons. */
    char time[DATE_TEXT];
    date_utc(time_ms, time);
    time[HOUR_END] = time[MINUTE_END] = '-';
    snprintf(name, CATALOG_NAME_MAX, POINTS "%s.json", time);
    return name;
}

static int add_point(void *arg, const struct object_entry *entry) {
    struct catalog *catalog = arg;
    char time[DATE_TEXT] = "", name[CATALOG_NAME_MAX];
    snprintf(time, sizeof time, "%.*s", TIME_LEN, entry->name + strlen(POINTS));
    time[HOUR_END] = time[MINUTE_END] = ':';

    int64_t time_ms;
    if (!time_parse_date(time, NULL, &time_ms) && !strcmp(entry->name, catalog_point_name(time_ms, name)))
        vec_push(catalog, time_ms);
    return 0;
}

int catalog_try_list(struct backup *backup, struct catalog *catalog) {
    catalog->n = 0;
    return object_store_list(backup->store, POINTS, OBJECT_LIST_ALL, add_point, catalog, &backup->main.error);
}

int catalog_list(struct backup *backup, struct catalog *catalog) {
    return backup_store_done(&backup->main, catalog_try_list(backup, catalog));
}

int catalog_list_some(struct backup *backup, struct catalog *catalog) {
    int status = catalog_list(backup, catalog);
    if (status || catalog->n) return status;
    return backup_fail(backup, "there is no backup at %s: no restore point was found", backup->url);
}

bool catalog_point_is_gone(struct backup *backup, int64_t time_ms) {
    char name[CATALOG_NAME_MAX];
    int64_t size;
    return object_store_size(backup->store, catalog_point_name(time_ms, name), &size, &backup->main.error) ==
           OE_NOTFOUND;
}

static int report_damage(struct backup_worker *worker, const char *name, const char *problem) {
    strbuf_reset(&worker->error);
    if (problem)
        strbuf_addf(&worker->error, "%s is damaged: %s", name, problem);
    else
        strbuf_addf(&worker->error, "%s is missing", name);
    return OE_CORRUPT;
}

int catalog_read_point(struct backup_worker *worker, int64_t time_ms, struct point *point) {
    char name[CATALOG_NAME_MAX];
    struct strbuf text;
    strbuf_init(&text, POINT_TEXT_MAX);

    int err =
        object_store_get_all(worker->backup->store, catalog_point_name(time_ms, name), &text, &worker->error);
    const char *problem = err ? NULL : point_parse(strbuf_str(&text), text.len, point);
    if (!err && !problem && point->time_ms != time_ms) problem = "its name is not its time";
    if (err == OE_LIMIT) problem = "it is too large";
    if (problem) err = report_damage(worker, name, problem);

    strbuf_free(&text);
    return err;
}

/* ---- objects ---- */

static int add_size(void *arg, const struct object_entry *entry) {
    struct inventory *inventory = arg;
    size_t len = strlen(entry->name);
    char *name = arena_strndup(&inventory->arena, entry->name, len);
    int64_t *size = arena_alloc(&inventory->arena, sizeof *size);
    ASSERT(name && size);

    *size = entry->size;
    hashmap_put(&inventory->sizes, name, len, size);
    return 0;
}

int inventory_list(struct backup *backup, const char *prefix, struct inventory *inventory) {
    hashmap_init(&inventory->sizes, clock_entropy());
    arena_init(&inventory->arena, SIZE_MAX / 2);
    int err =
        object_store_list(backup->store, prefix, OBJECT_LIST_ALL, add_size, inventory, &backup->main.error);
    return backup_store_done(&backup->main, err);
}

void inventory_free(struct inventory *inventory) {
    hashmap_free(&inventory->sizes);
    arena_free(&inventory->arena);
}

int inventory_check(struct backup_worker *worker, const struct inventory *inventory, const char *name,
                    const struct point_object *object) {
    const int64_t *size = hashmap_get(&inventory->sizes, name, strlen(name));
    if (!size) return report_damage(worker, name, NULL);
    return *size == object->size ? 0 : report_damage(worker, name, "its size is wrong");
}

/* Whoever can write the store can forge a SHA-256 too, so this does not rely on it. NULL, or the problem. */
static const char *check_batches(const struct point_object *object, const uint8_t *bytes, bool with_crcs) {
    static const char other_batches[] = "it does not hold the batches that its point names";
    int64_t end = object->base;

    for (int64_t at = 0; at < object->size; at += batch_size(bytes + at)) {
        const uint8_t *batch = bytes + at;
        int64_t left = object->size - at;
        if (left < BATCH_HEADER || batch_magic(batch) != 2) return other_batches;
        if (batch_size(batch) < BATCH_HEADER || batch_size(batch) > left) return other_batches;

        int64_t base = batch_base_offset(batch);
        if (base < end || base >= object->end || batch_last_offset_delta(batch) < 0) return other_batches;
        if (with_crcs && batch_check(batch, (size_t)batch_size(batch))) return "a batch's CRC is wrong";
        end = batch_last_offset(batch) + 1;
    }
    return end == object->end ? NULL : other_batches;
}

int catalog_read_object(struct backup_worker *worker, const char *name, const struct point_object *object,
                        bool prove) {
    size_t size = (size_t)object->size;
    uint8_t *bytes = backup_buffer(worker, size);
    int err = object_store_get(worker->backup->store, name, 0, bytes, size, &worker->error);
    if (err == OE_NOTFOUND) return report_damage(worker, name, NULL);
    if (err == OE_SHORT) return report_damage(worker, name, "its size is wrong");
    if (err) return err;

    if (prove) {
        uint8_t sha256[POINT_SHA256];
        hasher_sha256(&worker->backup->hasher, bytes, size, sha256);
        if (memcmp(sha256, object->sha256, sizeof sha256) != 0)
            return report_damage(worker, name, "its SHA-256 is wrong");
    }

    const char *problem = check_batches(object, bytes, prove);
    return problem ? report_damage(worker, name, problem) : 0;
}
