/* Partitions that were put aside ("<name>.<id>-stray") because the metadata did not place them here. It may
 * have been wrong, or does so again: then what was put aside is taken back. */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/vec.h"
#include "node/storage/directory/logdir_internal.h"
#include "node/storage/directory/move.h"

void logdir_add_stray(struct logdir *d, const char *name) {
    struct log *l = log_new(d, name, d->config);
    if (!l) return;
    l->on_disk = true;
    l->unverified = true;
    l->must_be_read = true;
    l->trust = TRUST_FLUSHED;
    vec_push(&d->strays, l);
}

void logdir_free_strays(struct logdir *d) {
    for (int i = 0; i < d->strays.n; i++) log_free(d->strays.at[i]);
    vec_free(&d->strays);
}

static void add_size(void *to, const char *name, bool is_dir) {
    struct log *l = to;
    char path[LOG_PATH + 256];
    struct fs_stat st;
    log_path(l, path);
    size_t n = strlen(path);
    snprintf(path + n, sizeof path - n, "/%s", name);
    if (!fs_stat(l->dir->fs, path, &st)) l->size += st.size;
}

static void measure(struct log *l) {
    char path[LOG_PATH];
    log_path(l, path);
    l->size = 0;
    fs_list(l->dir->fs, path, add_size, l);
}

static bool is_of(struct log *l, const char *name, const struct uuid *topic) {
    size_t n = strlen(name);
    if (strncmp(l->name, name, n) != 0 || l->name[n] != '.') return false;
    struct uuid id = log_find_topic_id(l);
    return uuid_equal(&id, topic);
}

struct log *logdir_take_back(struct logdir *d, const char *name, const struct uuid *topic, int64_t lost_end) {
    int found = -1;
    for (int i = 0; i < d->strays.n && !logdir_is_offline(d); i++) {
        if (!is_of(d->strays.at[i], name, topic)) continue;
        if (found >= 0) {
            measure(d->strays.at[found]);
            measure(d->strays.at[i]);
        }
        if (found < 0 || d->strays.at[i]->size > d->strays.at[found]->size) found = i;
    }
    if (found < 0) return NULL;
    struct log *l = d->strays.at[found];
    vec_swap_remove(&d->strays, found);
    LOG_WARN("storage",
             "%s/%s had been moved aside, and is restored: the metadata assigns it to this directory",
             d->path, l->name);
    l->size = 0;
    return log_move_promote(l, lost_end) ? NULL : l;
}
