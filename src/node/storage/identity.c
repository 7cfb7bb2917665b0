/* Which topic a log is of. partition.metadata says so, as in Kafka. Kafka syncs that file before the first
 * records (PartitionMetadataFile.maybeFlush); here it is synced with the log's first flush, because 10,000
 * new partitions would wait for as many syncs.
 *
 * Until then a power cut may take the file's content and leave the records. If the topic has been deleted
 * meanwhile, and another one has its name, they would appear in that one. So the id is also in the name of an
 * empty file, .ottla-topic-<id>, which is made before the first segment. File systems keep the order in which
 * names were made: where the segment is, its topic's id is, too. The first flush removes the name. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "node/storage/log_internal.h"

#define METADATA "partition.metadata"
#define NAMED ".ottla-topic-"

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

int identity_write_files(struct fs *fs, const char *dir, const struct uuid *topic) {
    char path[LOG_PATH + 64], id[UUID_TEXT], line[64];
    path_in(dir, NAMED, uuid_format(topic, id), path);
    int err = write_file(fs, path, "", 0);
    if (err) return err;

    path_in(dir, METADATA, "", path);
    int n = snprintf(line, sizeof line, "version: 0\ntopic_id: %s", id);
    return write_file(fs, path, line, (size_t)n);
}

int identity_write(struct log *l) {
    char dir[LOG_PATH];
    if (l->metadata || uuid_is_zero(&l->topic_id)) return 0;
    ASSERT(l->on_disk);

    log_path(l, dir);
    int err = identity_write_files(log_fs(l), dir, &l->topic_id);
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

void identity_synced(struct fs *fs, const char *dir, const struct uuid *topic) {
    char path[LOG_PATH + 64], id[UUID_TEXT];
    path_in(dir, NAMED, uuid_format(topic, id), path);
    fs_unlink(fs, path); /* one that stays does no harm */
}

static bool parse(const char *text, struct uuid *id) {
    struct uuid found;
    if (uuid_parse(text, &found) || uuid_is_zero(&found)) return false;
    *id = found;
    return true;
}

static void see_name(void *to, const char *name, bool is_dir) {
    if (!is_dir && !strncmp(name, NAMED, sizeof NAMED - 1)) parse(name + sizeof NAMED - 1, to);
}

/* Sets the log's topic id, if the files tell it. */
static void read_topic_id(struct log *l) {
    char dir[LOG_PATH], path[LOG_PATH + 64], text[UUID_TEXT] = "";
    uint8_t *bytes = NULL;
    size_t n;
    log_path(l, dir);
    path_in(dir, METADATA, "", path);
    int err = fs_read_all(log_fs(l), path, 4096, &bytes, &n);
    const char *at = err ? NULL : strstr((char *)bytes, "topic_id:");
    l->metadata = at && sscanf(at + 9, " %22s", text) == 1 && parse(text, &l->topic_id);
    free(bytes);
    if (!l->metadata) fs_list(log_fs(l), dir, see_name, &l->topic_id);
}

struct uuid log_find_topic_id(struct log *l) {
    log_lock(l);
    if (l->on_disk && uuid_is_zero(&l->topic_id)) read_topic_id(l);
    struct uuid id = l->topic_id;
    log_unlock(l);
    return id;
}

bool log_is_former(struct log *l) {
    struct uuid topic = l->topic_id;
    read_topic_id(l);
    if (uuid_is_zero(&topic) || uuid_equal(&topic, &l->topic_id)) return false;
    l->topic_id = topic;
    l->metadata = false;
    return true;
}
