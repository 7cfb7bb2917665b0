/* A start looks at all directories before it changes one (node/cluster/log/directories.h): then a first start
 * formats them, they are locked and read, and those that an older Kafka formatted get their directory.id. */
#include "node/server/control/node_dirs.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/ephemeral_dir.h"
#include "base/io/fs/file.h"
#include "base/io/fs/file_modes.h"
#include "base/io/fs/file_owner.h"
#include "base/io/fs/file_system.h"
#include "base/io/process/machine.h"
#include "base/io/process/process.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/random.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "node/cluster/log/directories.h"
#include "node/cluster/log/format.h"
#include "node/cluster/log/node.h"
#include "node/server/control/broker_life.h"
#include "node/server/control/control.h"
#include "node/server/control/topic_settings.h"
#include "node/server/node.h"
#include "node/storage/directory/logdir.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/open_files.h"

/* A broker without any directory is useless, and would run forever if its metadata is on a disk of its own.
 * So it ends, and its supervisor starts it again. */
static void end_without_directories(const struct node *n) {
    bool any = false;
    for (int i = 0; i < n->dirs->logdirs_n; i++) any |= !logdir_is_offline(n->dirs->logdirs[i]);
    if (any) return;
    LOG_AT(LOG_FATAL, "storage", "all log directories have failed: this node cannot continue");
    process_exit(1);
}

static void dir_offline(void *owner, struct logdir *d, int err) {
    struct node *n = owner;
    LOG_ERROR("storage",
              "requests for the partitions in %s fail with KAFKA_STORAGE_ERROR until it is repaired and the "
              "node is restarted",
              logdir_path(d));
    if (!n->control || !n->control->life) return;
    end_without_directories(n);
    broker_life_directories(n->control->life);
}

static void log_damaged(void *owner, struct logdir *d) {
    struct node *n = owner;
    n->hooks->log_damaged(n);
}

/* ---- the first start ---- */

/* A start that was cut short may have given the cluster's id to some of them. */
static void choose_cluster_id(const struct directories *d, struct random *random, char id[]) {
    struct uuid cluster = uuid_random(random);
    uuid_format(&cluster, id);
    for (int32_t i = 0; i < d->n; i++)
        if (!d->all[i].err) memcpy(id, d->all[i].identity.cluster_id, sizeof d->all[i].identity.cluster_id);
}

/* No file was given: the directories are created and formatted as `ottla storage format --standalone`
 * does. */
static int format_first(struct node *n, struct directories *d, char **why) {
    struct random random;
    char id[sizeof d->all->identity.cluster_id];
    const char **paths = xcalloc((size_t)d->n, sizeof *paths);
    random_seed(&random, n->seed);
    choose_cluster_id(d, &random, id);
    for (int32_t i = 0; i < d->n; i++) paths[i] = d->all[i].path;
    int err = format_stage(&(struct format_options){.fs = d->fs,
                                                    .unstable_features = config_bool(
                                                        n->config, CFG_UNSTABLE_FEATURE_VERSIONS_ENABLE),
                                                    .cluster_id = id,
                                                    .node_id = n->id,
                                                    .dirs = paths,
                                                    .dirs_n = d->n,
                                                    .metadata_dir = paths[d->metadata],
                                                    .ignore_formatted = true,
                                                    .dynamic_quorum = true,
                                                    .standalone = true,
                                                    .host = "127.0.0.1",
                                                    .port = 9093,
                                                    .controller_listener = "CONTROLLER",
                                                    .now_ms = clock_wall_ms(),
                                                    .random = &random},
                           &n->format, why);
    for (int32_t i = 0; !err && i < d->n; i++) {
        const struct meta_properties *staged = format_identity(n->format, paths[i]);
        if (!staged) continue;
        d->all[i].identity = *staged;
        d->all[i].err = 0;
    }
    free(paths);
    return err;
}

/* ---- every start ---- */

static int open_one(struct node *n, const struct directory *x, bool metadata, char **why) {
    const struct logdir_options o = {.fs = fs_real(),
                                     .path = x->path,
                                     .config = n->dirs->default_settings,
                                     .identity = &x->identity,
                                     .now_ms = clock_wall_ms(),
                                     .journal_bytes =
                                         files_are_ephemeral ? 0 : config_journal_bytes(n->config),
                                     .files = n->dirs->open_files,
                                     .writes_failed = &n->dirs->writes_failed,
                                     .on_offline = dir_offline,
                                     .on_damage = log_damaged,
                                     .owner = n};
    struct logdir **d = &n->dirs->logdirs[n->dirs->logdirs_n];
    int err = x->err ? x->err : logdir_open(&o, d);
    if (err == OE_AGAIN) {
        *why = xasprintf("%s is in use by another process; stop the node that uses it, or change log.dirs",
                         x->path);
        return err;
    }
    if (err && (metadata || err == OE_INVALID)) {
        *why = xasprintf("%s cannot be opened: %s", x->path, oerr_text(err));
        return err;
    }
    if (x->err == OE_MALFORMED)
        LOG_ERROR(
            "storage",
            "%s/meta.properties is damaged, so the directory is not used. Put a copy of the file back and "
            "restart the node, or replace the disk",
            x->path);
    if (err) *d = logdir_open_offline(&o, err);
    n->dirs->has_new_dir |= x->is_new;
    n->dirs->directory_ids[n->dirs->logdirs_n++] = x->identity.directory_id;
    return 0;
}

static int open_all(struct node *n, const struct directories *d, char **why) {
    int32_t log_dirs = d->config->log_dirs.n;
    bool any = false;
    n->dirs->open_files = open_files_create(fs_real(), 0);
    n->dirs->logdirs = xcalloc((size_t)log_dirs, sizeof(struct logdir *));
    n->dirs->directory_ids = xcalloc((size_t)log_dirs, sizeof *n->dirs->directory_ids);
    n->dirs->default_settings = topic_settings(n->config, NULL, "");
    /* A log that is recovered before its topic is known may be tiered, and must keep its start. */
    n->dirs->default_settings->remote_storage = n->tiering != NULL;
    for (int32_t i = 0; i < log_dirs; i++) {
        int err = open_one(n, &d->all[i], i == d->metadata, why);
        if (err) return err;
        any |= !logdir_is_offline(n->dirs->logdirs[i]);
    }
    if (any) return 0;
    *why = xstrdup("none of the log directories can be read; check log.dirs, and their permissions");
    return OE_IO;
}

/* Those that an older Kafka formatted have none. */
static int give_ids(struct node *n, struct directories *d, char **why) {
    struct random random;
    random_seed(&random, n->seed + 7);
    for (int32_t i = 0; i < d->n; i++) {
        struct directory *x = &d->all[i];
        struct logdir *opened = i < n->dirs->logdirs_n ? n->dirs->logdirs[i] : NULL;
        if (x->err || !uuid_is_zero(&x->identity.directory_id) || (opened && logdir_is_offline(opened)))
            continue;
        x->identity.directory_id = uuid_random(&random);
        int err = meta_properties_write(d->fs, x->path, &x->identity);
        if (err && i == d->metadata) {
            *why =
                xasprintf("%s/meta.properties cannot be given a directory.id: %s", x->path, oerr_text(err));
            return err;
        }
        if (err)
            logdir_fail(opened, err);
        else if (opened)
            n->dirs->directory_ids[i] = x->identity.directory_id;
    }
    return 0;
}

/* One stop marks all that are there with the same epoch of the broker. */
static void find_older(const struct node *n) {
    int64_t last = -1;
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        const struct logdir *d = n->dirs->logdirs[i];
        if (logdir_was_clean(d) && logdir_clean_epoch(d) > last) last = logdir_clean_epoch(d);
    }
    for (int i = 0; i < n->dirs->logdirs_n; i++) {
        const struct logdir *d = n->dirs->logdirs[i];
        if (logdir_was_clean(d) && logdir_clean_epoch(d) >= 0 && logdir_clean_epoch(d) < last)
            LOG_WARN("storage",
                     "%s was not in use when this node last ran. If it is a copy, it lacks the records "
                     "written since",
                     logdir_path(d));
    }
}

/* They are left as they are, because a backup or a monitor may read them as another user. */
static void warn_of_open_directories(const struct directories *d) {
    for (const struct directory *x = d->all; x < d->all + d->n; x++) {
        enum folder_exposure exposure = x->err ? FOLDER_CLOSED : fs_folder_exposure(d->fs, x->path);
        if (exposure == FOLDER_CLOSED) continue;

        LOG_WARN(
            "storage",
            "%s is open to all users of this machine, who may be able to read its records and passwords. "
            "To close it: chmod %so-rwx %s",
            x->path, exposure == FOLDER_HAS_OPEN ? "-R " : "", x->path);
    }
}

/* The node is not refused: with fsGroup, Kubernetes opens a volume to whichever user a pod has. */
static void warn_of_other_owners(const struct directories *d) {
    for (int32_t i = 0; i < d->n; i++) {
        unsigned owner;
        if (file_owner_is_other(d->all[i].path, "meta.properties", &owner))
            LOG_WARN("storage",
                     "the data in %s belongs to user %u. Start the node as that user, or give the directory "
                     "to this one with chown -R",
                     d->all[i].path, owner);
    }
}

static void warn_of_old_kernel(void) {
    struct kernel_release linux_is = machine_kernel();
    bool is_old = linux_is.major < 5 || (linux_is.major == 5 && linux_is.minor < 8);
    if (!linux_is.major || !is_old) return;

    LOG_WARN("storage",
             "Linux %d.%d is not supported: it may not report that a write to the disk has failed, and "
             "records could be lost unnoticed. Use Linux 5.8 or newer",
             linux_is.major, linux_is.minor);
}

static void warn_of_unsupported_file_systems(const struct directories *d) {
    for (const struct directory *x = d->all; x < d->all + d->n; x++) {
        if (x->err) continue;
        struct file_system system = file_system_at(x->path);
        if (system.traits & FS_IS_SUPPORTED) continue;

        const char *risk = system.traits & FS_IS_MEMORY
                               ? "its records end when the machine stops"
                               : "ottla is not tested there, and may not survive a crash or a full disk";
        LOG_WARN("storage", "%s is on %s, which is not supported: %s. Use ext4, XFS or btrfs", x->path,
                 system.name, risk);
    }
}

int node_dirs_open(struct node *n, struct directories *found, struct strbuf *error) {
    const struct config_node *c = config_node(n->config);
    char *why = NULL;
    int err = directories_look(found, fs_real(), c, &why);
    if (!err) warn_of_other_owners(found);
    if (!err && c->standalone && directories_are_new(found)) err = format_first(n, found, &why);
    if (!err) err = directories_check(found, n->config, &why);
    if (!err && !files_are_ephemeral) {
        warn_of_old_kernel();
        warn_of_unsupported_file_systems(found);
    }
    if (!err)
        snprintf(n->cluster_id, sizeof n->cluster_id, "%s", found->all[found->metadata].identity.cluster_id);
    if (!err) err = open_all(n, found, &why);
    if (!err) find_older(n);
    if (!err) warn_of_open_directories(found);
    if (!err) err = directories_repair(found, &why);
    if (!err) err = give_ids(n, found, &why);
    if (err) strbuf_addf(error, "%s", why ? why : oerr_text(err));
    free(why);
    return err;
}

bool node_dirs_hang_with_metadata(const struct node *n) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (logdir_hangs(n->dirs->logdirs[i])) return logdir_hangs(kraft_logdir(n->control->kraft));
    return false;
}

/* ---- by name ---- */

/* By its own name, the configured one, or the one with links resolved. */
static bool is_path(const struct node *n, int i, struct kstr path) {
    char real[PATH_MAX];
    const char *own = logdir_path(n->dirs->logdirs[i]);
    if (kstr_is(path, own) || kstr_is(path, config_node(n->config)->log_dirs.items[i])) return true;
    return realpath(own, real) && kstr_is(path, real);
}

struct logdir *node_dirs_find(const struct node *n, struct kstr path) {
    for (int i = 0; i < n->dirs->logdirs_n; i++)
        if (is_path(n, i, path)) return n->dirs->logdirs[i];
    return NULL;
}

bool log_dir_is_cordoned(struct node *n, const struct logdir *d) {
    struct config *c = node_config(n);
    bool found = false;
    int place = 0;
    while (n->dirs->logdirs[place] != d) place++;
    if (!config_is_null(c, CFG_CORDONED_LOG_DIRS)) {
        struct config_list list = config_list(c, CFG_CORDONED_LOG_DIRS);
        for (int32_t i = 0; i < list.n; i++)
            found |= strcmp(list.items[i], "*") == 0 || is_path(n, place, kstr_of(list.items[i]));
    }
    config_unref(c);
    return found;
}
