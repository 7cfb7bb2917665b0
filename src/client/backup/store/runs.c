/* A marker is runs/ID-BASE, and holds the name of the process. An object's id is four fixed bytes, six of the
 * run's id, and six of a counter. */
#include "client/backup/store/runs.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/number.h"

#define RUNS "runs/"

static const uint8_t id_prefix[] = {0x6d, 0xa7, 0x24, 0xba}; /* "back" in base64, and six more bits */

enum { PART_BYTES = 6, RUN_AT = sizeof id_prefix, NUMBER_AT = RUN_AT + PART_BYTES, PROCESS_MAX = 256 };

static char *marker_name(const struct run *run, char name[CATALOG_NAME_MAX]) {
    snprintf(name, CATALOG_NAME_MAX, RUNS "%" PRId64 "-%" PRId64, run->id, run->base_ms);
    return name;
}

int run_begin(struct backup *backup, int64_t base_ms, struct run *run) {
    char name[CATALOG_NAME_MAX];
    *run = (struct run){.id = (int64_t)(clock_entropy() >> 16), .base_ms = base_ms};

    struct object marker = {
        .name = marker_name(run, name), .bytes = backup->process, .len = strlen(backup->process)};
    return backup_store_done(&backup->main, object_store_put(backup->store, &marker, &backup->main.error));
}

int run_check(struct backup *backup, const struct run *run) {
    char name[CATALOG_NAME_MAX];
    int64_t size;
    int err = object_store_size(backup->store, marker_name(run, name), &size, &backup->main.error);
    if (err != OE_NOTFOUND) return backup_store_done(&backup->main, err);
    return backup_fail(backup, "no restore point was created: `ottla backup prune` treated this backup as "
                               "abandoned and may have deleted its objects. Run the backup again");
}

void run_end(struct backup *backup, const struct run *run) {
    /* A locked bucket, or a user who may only add objects, leaves the marker for prune. */
    char name[CATALOG_NAME_MAX];
    object_store_delete(backup->store, marker_name(run, name), &backup->main.error);
}

struct uuid run_object_id(const struct run *run, int64_t number) {
    struct uuid id;
    memcpy(id.b, id_prefix, sizeof id_prefix);
    for (int i = 0; i < PART_BYTES; i++) {
        int shift = 8 * (PART_BYTES - 1 - i);
        id.b[RUN_AT + i] = (uint8_t)(run->id >> shift);
        id.b[NUMBER_AT + i] = (uint8_t)(number >> shift);
    }
    return id;
}

/* Returns what follows TOPIC-TOPICID/PARTITION/, or NULL. */
static const char *skip_folders(const char *name) {
    const char *slash = strchr(name, '/');
    if (!slash || slash - name <= UUID_TEXT || slash[-UUID_TEXT] != '-') return NULL;

    char text[UUID_TEXT] = "";
    struct uuid topic_id;
    memcpy(text, slash - (UUID_TEXT - 1), UUID_TEXT - 1);
    size_t digits = strspn(slash + 1, "0123456789");
    return !uuid_parse(text, &topic_id) && digits && slash[1 + digits] == '/' ? slash + digits + 2 : NULL;
}

bool run_parse_object(const char *name, struct uuid *id, int64_t *run_id) {
    /* With more slashes, it belongs to another backup beneath this one. */
    const char *file = skip_folders(name);
    int64_t base;
    if (!file || strchr(file, '/') || !remote_name_parse(file, REMOTE_LOG, &base, id)) return false;

    *run_id = (int64_t)(get_u64(id->b + RUN_AT) >> 16);
    return !memcmp(id->b, id_prefix, sizeof id_prefix);
}

static int add_marker(void *arg, const struct object_entry *entry) {
    struct run_markers *markers = arg;
    struct run_marker marker = {.active_ms = entry->modified_ms};
    const char *id = entry->name + strlen(RUNS), *dash = strchr(id, '-');

    if (dash && !number_parse((struct kstr){id, (int32_t)(dash - id)}, 0, INT64_MAX, &marker.run.id) &&
        !number_parse(kstr_of(dash + 1), 0, INT64_MAX, &marker.run.base_ms))
        vec_push(markers, marker);
    return 0;
}

int runs_list(struct backup *backup, struct run_markers *markers) {
    int err =
        object_store_list(backup->store, RUNS, OBJECT_LIST_ALL, add_marker, markers, &backup->main.error);
    return backup_store_done(&backup->main, err);
}

bool run_has_died(struct backup *backup, const struct run *run) {
    char name[CATALOG_NAME_MAX];
    struct strbuf process;
    strbuf_init(&process, PROCESS_MAX);

    bool has_died =
        !object_store_get_all(backup->store, marker_name(run, name), &process, &backup->main.error) &&
        backup->process_has_ended(strbuf_str(&process));
    strbuf_free(&process);
    return has_died;
}

int run_revoke(struct backup *backup, const struct run *run, bool *is_revoked) {
    char name[CATALOG_NAME_MAX];
    int err = object_store_delete_unless_locked(backup->store, marker_name(run, name), &backup->main.error);
    *is_revoked = !err;
    return backup_store_done(&backup->main, err == OE_EXISTS ? 0 : err);
}
