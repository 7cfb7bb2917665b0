/* Kafka's marker of a clean stop, and what it says about who has used the directory last.
 *
 * The marker is a line of JSON (CleanShutdownFileHandler.Content), in which Kafka ignores our two members.
 * One names the generation of the manifest that the stop has written. Before the first change of a run, we
 * rename the marker to .ottla-started, and copy that. Other programs delete the marker, so either file shows
 * who has started after our stop:
 *
 *   the marker          | and                                       | the stop  | the manifest
 *   --------------------+-------------------------------------------+-----------+--------------
 *   names the manifest  |                                           | was clean | counts
 *   names an older one  | (it was put back)                         | was not   | as if absent
 *   names a newer one   | (the manifest was lost, or put back)      | was clean | does not; the broker
 *                       |                                           |           | registers as unclean
 *   names none          | its epoch or the checkpoints are newer    | was clean | does not count
 *   names none          | otherwise (it was put back)               | was not   | as if absent
 *   is absent           | the write marks are ours                  | was not   | counts
 *   is absent           | we stopped, and have not started since;   | was not   | does not count
 *                       | or the marks or checkpoints are not ours  |           |
 *   is absent           | otherwise                                 | was not   | counts */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/json/json.h"
#include "node/storage/directory/checkpoint.h"
#include "node/storage/directory/logdir_internal.h"

#define CLEAN_MARKER ".kafka_cleanshutdown"
#define STARTED_MARKER ".ottla-started"
#define STARTED_COPY ".ottla-started-copy"

enum { MARKER_LIMIT = 4096 };

static const char *marker_path(const struct logdir *d, const char *name, char path[LOG_PATH]) {
    snprintf(path, LOG_PATH, "%s/%s", d->path, name);
    return path;
}

/* A broker that stops while it waits for its registration may be registered all the same: the next run
 * continues as the same incarnation. */
int stop_marker_write(struct logdir *d) {
    char id[UUID_TEXT], path[LOG_PATH];
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_int(&j, "version", 0);
    json_int(&j, "brokerEpoch", d->broker_epoch);
    if (!uuid_is_zero(&d->asked)) json_text(&j, "ottlaAsking", uuid_format(&d->asked, id));
    json_int(&j, "ottlaManifest", d->manifest.generation);
    json_close(&j, '}');

    write_marks_set_unmarked(d, false);
    marker_path(d, CLEAN_MARKER, path);
    int err = strbuf_ok(&j.out) ? fs_write_atomic(d->fs, path, j.out.s, j.out.len) : OE_NOMEM;
    strbuf_free(&j.out);
    return err;
}

/* If the only sign of this start were damaged, the next start would drop all checksums as outdated. */
static int write_started_copy(struct logdir *d) {
    char path[LOG_PATH], text[sizeof "{\"ottlaManifest\":9223372036854775807}"];
    int n = snprintf(text, sizeof text, "{\"ottlaManifest\":%lld}", (long long)d->manifest.generation);
    int err = fs_write_atomic(d->fs, marker_path(d, STARTED_COPY, path), text, (size_t)n);
    return err == OE_NOSPC ? 0 : err;
}

int stop_marker_remove(struct logdir *d) {
    char marker[LOG_PATH], started[LOG_PATH];
    int err = fs_rename(d->fs, marker_path(d, CLEAN_MARKER, marker), marker_path(d, STARTED_MARKER, started));
    if (err == OE_NOSPC) return fs_unlink(d->fs, marker);

    bool manifest_counts = d->manifest.stopped && d->manifest.lineage == d->lineage;
    return err || !manifest_counts ? err : write_started_copy(d);
}

static int64_t read_number(const char *text, const char *key, int64_t otherwise) {
    const char *at = text ? strstr(text, key) : NULL;
    return at ? strtoll(at + strlen(key), NULL, 10) : otherwise;
}

/* A marker that cannot be read says only that it exists. */
static struct stop_marker read_marker(struct logdir *d, const char *name) {
    static const char asking[] = "\"ottlaAsking\":\"";
    char path[LOG_PATH], id[UUID_TEXT] = "";
    uint8_t *bytes = NULL;
    size_t n;
    int err = fs_read_all(d->fs, marker_path(d, name, path), MARKER_LIMIT, &bytes, &n);
    const char *text = err ? NULL : (char *)bytes, *who = text ? strstr(text, asking) : NULL;

    struct stop_marker marker = {.exists = err != OE_NOTFOUND,
                                 .broker_epoch = read_number(text, "\"brokerEpoch\":", -1),
                                 .generation = read_number(text, "\"ottlaManifest\":", 0)};
    if (!who || sscanf(who + sizeof asking - 1, "%22s", id) != 1 || uuid_parse(id, &marker.asking))
        marker.asking = (struct uuid){0};
    free(bytes);
    return marker;
}

/* It takes two signs, because one file may be damaged. */
static bool has_foreign_checkpoints(struct logdir *d, const struct manifest_header *manifest) {
    return checkpoint_mtime(d->fs, d->path, LOG_STARTS) != manifest->log_starts_mtime_ms &&
           checkpoint_crc(d->fs, d->path, RECOVERY_POINTS) != manifest->recovery_points_crc;
}

static bool has_started_since(struct logdir *d, const struct manifest_header *manifest) {
    return read_marker(d, STARTED_MARKER).generation == manifest->generation ||
           read_marker(d, STARTED_COPY).generation == manifest->generation;
}

static bool manifest_counts_after_crash(struct logdir *d, const struct manifest_header *manifest,
                                        const struct write_marks_past *past) {
    if (past->holds) return past->lineage == manifest->lineage;
    if (manifest->stopped && !has_started_since(d, manifest)) return false;
    return !has_foreign_checkpoints(d, manifest);
}

struct stop_marker stop_marker_judge(struct logdir *d, const struct manifest_header *manifest,
                                     const struct write_marks_past *past, bool *manifest_counts) {
    struct stop_marker marker = read_marker(d, CLEAN_MARKER);
    bool is_older = marker.generation > 0
                        ? marker.generation < manifest->generation
                        : manifest->generation && marker.broker_epoch < manifest->broker_epoch &&
                              !has_foreign_checkpoints(d, manifest);
    if (!marker.exists || past->unmarked || is_older) {
        *manifest_counts = manifest->generation && manifest_counts_after_crash(d, manifest, past);
        return (struct stop_marker){.broker_epoch = -1};
    }

    *manifest_counts = marker.generation > 0 && marker.generation == manifest->generation;
    if (marker.generation > manifest->generation) marker.broker_epoch = -1;
    return marker;
}
