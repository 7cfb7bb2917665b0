/* A store's folder that is missing is either new or not mounted. It is new if the cluster had no
 * __remote_log_metadata when this broker started. But that topic is created before the folder, and the broker
 * may restart between the two. So the broker that asks for the topic first puts an empty file into each of
 * its log directories, and removes them once the store has answered. */
#include <limits.h>
#include <stdio.h>

#include "base/io/fs/file.h"
#include "node/server/control/node_dirs.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"
#include "node/storage/directory/logdir.h"

#define NEW_STORE_FILE ".ottla-new-store"

/* false: the directory is offline. */
static bool find_note(const struct logdir *dir, char path[PATH_MAX]) {
    snprintf(path, PATH_MAX, "%s/" NEW_STORE_FILE, logdir_path(dir));
    return !logdir_is_offline(dir);
}

void first_use_detect(struct tiering *t) {
    const struct node_dirs *dirs = t->node->dirs;
    char path[PATH_MAX];
    struct fs_stat status;
    int notes = 0;

    for (int i = 0; i < dirs->logdirs_n; i++)
        notes += find_note(dirs->logdirs[i], path) && !fs_stat(fs_real(), path, &status);

    /* If only some directories have it, those may have come back from a snapshot. */
    t->is_first_use = !tiering_is_in_use(t) || notes == dirs->logdirs_n;
    t->first_use_is_noted = notes > 0;
}

/* Errors are ignored: without the note, a broker that restarts only asks its operator for the folder. */
void first_use_begin(struct tiering *t) {
    const struct node_dirs *dirs = t->node->dirs;
    char path[PATH_MAX];
    if (!t->is_first_use) return;

    mutex_lock(&t->first_use_lock);
    if (!t->first_use_is_noted && !t->store_answered) {
        for (int i = 0; i < dirs->logdirs_n; i++)
            if (find_note(dirs->logdirs[i], path)) fs_write_atomic(fs_real(), path, "", 0);
        t->first_use_is_noted = true;
    }
    mutex_unlock(&t->first_use_lock);
}

void first_use_end(struct tiering *t) {
    const struct node_dirs *dirs = t->node->dirs;
    char path[PATH_MAX];
    ASSERT(t->store_answered);

    mutex_lock(&t->first_use_lock);
    for (int i = 0; t->first_use_is_noted && i < dirs->logdirs_n; i++)
        if (find_note(dirs->logdirs[i], path) && !fs_unlink(fs_real(), path))
            fs_sync_dir(fs_real(), logdir_path(dirs->logdirs[i]));
    t->first_use_is_noted = false;
    mutex_unlock(&t->first_use_lock);
}
