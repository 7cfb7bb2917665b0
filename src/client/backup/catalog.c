#include "client/backup/catalog.h"

#include <openssl/sha.h>
#include <stdio.h>

#include "base/err.h"
#include "base/io/date.h"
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
    if (!date_parse(time, 0, &time_ms) && !strcmp(entry->name, catalog_point_name(time_ms, name)))
        vec_push(catalog, time_ms);
    return 0;
}

int catalog_list(struct backup *backup, struct catalog *catalog) {
    catalog->n = 0;
    int err =
        object_store_list(backup->store, POINTS, OBJECT_LIST_ALL, add_point, catalog, &backup->main.error);
    return backup_store_done(&backup->main, err);
}

int catalog_list_some(struct backup *backup, struct catalog *catalog) {
    int status = catalog_list(backup, catalog);
    if (status || catalog->n) return status;
    return backup_fail(backup, "there is no backup at %s: it has no point", backup->url);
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
    if (problem || err == OE_NOTFOUND) err = report_damage(worker, name, problem);

    strbuf_free(&text);
    return err;
}

/* The batches' CRCs were checked before the SHA-256 was taken. This keeps a forged point from leading its
 * readers out of the buffer. */
static bool has_batches_of(const struct point_object *object, const uint8_t *bytes) {
    int64_t end = object->base;
    for (int64_t at = 0; at < object->size; at += batch_size(bytes + at)) {
        const uint8_t *batch = bytes + at;
        int64_t left = object->size - at;
        if (left < BATCH_HEADER || batch_magic(batch) != 2) return false;
        if (batch_size(batch) < BATCH_HEADER || batch_size(batch) > left) return false;

        int64_t base = batch_base_offset(batch);
        if (base < end || base >= object->end || batch_last_offset_delta(batch) < 0) return false;
        end = batch_last_offset(batch) + 1;
    }
    return end == object->end;
}

int catalog_read_object(struct backup_worker *worker, const struct point_topic *topic, int32_t partition,
                        const struct point_object *object, bool prove) {
    struct object_store *store = worker->backup->store;
    uint8_t *bytes = backup_buffer(worker, (size_t)object->size);
    char name[REMOTE_NAME_MAX];
    point_object_name(topic, partition, object, name);

    int64_t size = object->size;
    int err = prove ? object_store_size(store, name, &size, &worker->error) : 0;
    if (!err && size == object->size)
        err = object_store_get(store, name, 0, bytes, (size_t)size, &worker->error);
    if (err == OE_NOTFOUND) return report_damage(worker, name, NULL);
    if (err == OE_SHORT || size != object->size) return report_damage(worker, name, "its size is wrong");
    if (err || !prove) return err;

    uint8_t sha256[POINT_SHA256];
    SHA256(bytes, (size_t)size, sha256);
    if (memcmp(sha256, object->sha256, sizeof sha256) != 0)
        return report_damage(worker, name, "its SHA-256 is wrong");
    if (!has_batches_of(object, bytes)) return report_damage(worker, name, "it has other batches");
    return 0;
}
