/* Which topic a log is of. partition.metadata says so, as in Kafka, but that file has no checksum, and a log
 * that seems to be of another topic is put aside. So the id is also in the name of the log's checksum file,
 * where the file system guards it. The name decides; partition.metadata is corrected.
 *
 * Kafka syncs partition.metadata before the first records (PartitionMetadataFile.maybeFlush); here it is
 * synced with the log's first flush, because 10,000 new partitions would wait for as many syncs. The checksum
 * file is created before the first segment, and file systems keep the order in which names were created:
 * where the segment is, its topic's id is, too. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "node/storage/log_internal.h"

#define METADATA "partition.metadata"
#define EARLIER_NAME ".ottla-topic-" /* an empty file of earlier versions, until the first flush */

enum { NEAR_BYTES = 2 }; /* in which two random ids never differ so little */

static void path_in(const char *dir, const char *name, const char *more, char path[LOG_PATH + 64]) {
    int n = snprintf(path, LOG_PATH + 64, "%s/%s%s", dir, name, more);
    ASSERT(n > 0 && n < LOG_PATH + 64);
}

static int write_file(struct fs *fs, const char *path, const char *text, size_t n) {
    struct file *f = NULL;
    int err = fs_open(fs, path, FS_WRITE | FS_CREATE | FS_TRUNC, &f);
    if (!err && n) err = file_pwrite(f, text, n, 0);
    file_unref(f);
    return err;
}

static int write_metadata(struct fs *fs, const char *dir, const struct uuid *topic) {
    char path[LOG_PATH + 64], id[UUID_TEXT], line[64];
    path_in(dir, METADATA, "", path);
    int n = snprintf(line, sizeof line, "version: 0\ntopic_id: %s", uuid_format(topic, id));
    return write_file(fs, path, line, (size_t)n);
}

int identity_write_files(struct fs *fs, const char *dir, const struct uuid *topic) {
    char path[LOG_PATH + 64], id[UUID_TEXT];
    struct file *file = NULL;
    path_in(dir, CHECKSUMS_FILE, uuid_format(topic, id), path);
    int err = fs_open(fs, path, FS_WRITE | FS_CREATE, &file);
    file_unref(file);
    return err ? err : write_metadata(fs, dir, topic);
}

void identity_checksums_path(const struct log *l, char path[LOG_PATH]) {
    char id[UUID_TEXT];
    log_path(l, path);
    size_t n = strlen(path);
    snprintf(path + n, LOG_PATH - n, "/" CHECKSUMS_FILE "%s", uuid_format(&l->topic_id, id));
}

int identity_write(struct log *l) {
    char dir[LOG_PATH];
    if (l->metadata || uuid_is_zero(&l->topic_id)) return 0;
    ASSERT(l->on_disk);

    log_path(l, dir);
    bool released = log_release_state(l);
    int err = identity_write_files(log_fs(l), dir, &l->topic_id);
    log_retake_state(l, released);
    l->metadata = !err;
    l->open->dir_unsynced = true;
    return err;
}

int identity_sync(struct fs *fs, const char *dir) {
    char path[LOG_PATH + 64];
    path_in(dir, METADATA, "", path);
    int err = fs_sync_file(fs, path);
    return err == OE_NOTFOUND ? 0 : err;
}

static bool parse(const char *text, struct uuid *id) {
    struct uuid found;
    if (uuid_parse(text, &found) || uuid_is_zero(&found)) return false;
    *id = found;
    return true;
}

/* ---- reading; each leaves the id as it is if it finds none ---- */

static void see_name(void *to, const char *name, bool is_dir) {
    if (!strncmp(name, CHECKSUMS_FILE, sizeof CHECKSUMS_FILE - 1))
        parse(name + sizeof CHECKSUMS_FILE - 1, to);
    if (!strncmp(name, EARLIER_NAME, sizeof EARLIER_NAME - 1)) parse(name + sizeof EARLIER_NAME - 1, to);
}

static void read_names(const struct log *l, struct uuid *id) {
    char dir[LOG_PATH];
    log_path(l, dir);
    fs_list(log_fs(l), dir, see_name, id);
}

static void read_metadata(const struct log *l, struct uuid *id) {
    char dir[LOG_PATH], path[LOG_PATH + 64], text[UUID_TEXT] = "";
    uint8_t *bytes = NULL;
    size_t n;
    log_path(l, dir);
    path_in(dir, METADATA, "", path);
    int err = fs_read_all(log_fs(l), path, 4096, &bytes, &n);
    const char *at = err ? NULL : strstr((char *)bytes, "topic_id:");
    if (at && sscanf(at + 9, " %22s", text) == 1) parse(text, id);
    free(bytes);
}

static bool is_near(const struct uuid *a, const struct uuid *b) {
    int differing = 0, set = 0;
    for (size_t i = 0; i < sizeof a->b; i++) {
        differing += a->b[i] != b->b[i];
        set += b->b[i] != 0;
    }
    return differing <= NEAR_BYTES && set > (int)sizeof a->b / 2; /* not one that somebody has counted up */
}

/* The id of the log's files; zero: they have none. expected: the id that the metadata has, or zero. */
static struct uuid read_topic_id(struct log *l, const struct uuid *expected) {
    struct uuid written = {0}, named = {0};
    log_exclude_readers(l);
    read_metadata(l, &written);
    l->metadata = !uuid_is_zero(&written) && uuid_equal(&written, expected);
    if (l->metadata) return written;

    /* Kafka and earlier versions leave no such name. */
    read_names(l, &named);
    if (uuid_is_zero(&named)) named = is_near(&written, expected) ? *expected : written;
    l->metadata = !uuid_is_zero(&written) && uuid_equal(&written, &named);
    return named;
}

struct uuid log_find_topic_id(struct log *l) {
    log_lock(l);
    if (l->on_disk && uuid_is_zero(&l->topic_id)) l->topic_id = read_topic_id(l, &l->listed_id);
    struct uuid id = l->topic_id;
    log_unlock(l);
    return id;
}

bool log_is_of_topic(struct log *l, const struct uuid *id) {
    log_lock(l);

    /* If the manifest is out of date, that shows when the log is opened. */
    bool must_read = l->on_disk && uuid_is_zero(&l->topic_id) && !uuid_equal(&l->listed_id, id);
    if (must_read) l->topic_id = read_topic_id(l, id);
    bool is_of = uuid_is_zero(&l->topic_id) || uuid_equal(&l->topic_id, id);
    log_unlock(l);
    return is_of;
}

bool log_is_former(struct log *l) {
    bool knows_id = !uuid_is_zero(&l->topic_id);
    struct uuid found = read_topic_id(l, knows_id ? &l->topic_id : &l->listed_id);
    if (!knows_id) l->topic_id = found;
    if (uuid_is_zero(&found) || uuid_equal(&found, &l->topic_id)) return false;

    l->metadata = false;
    return true;
}
