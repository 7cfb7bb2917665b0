/* See directories.h. Two names lead to one directory when device and inode are the same, through links and
 * bind mounts alike. A directory that does not exist yet is identified by its nearest existing parent and the
 * rest of the path. */
#include "node/cluster/log/directories.h"

#include "base/err.h"
#include "base/io/fs/file.h"
#include "base/io/fs/file_owner.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/strbuf.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/cluster/log/format_advice.h"
#include "node/cluster/log/promises.h"
#include "node/cluster/log/takeover.h"

#include <stdlib.h>
#include <string.h>

#define FIRST_SNAPSHOT "00000000000000000000-0000000000.checkpoint"

static int reject_directories(char **why, char *line) {
    *why = line;
    return OE_INVALID;
}

/* ---- what is there ---- */

/* Without "//", "/./" and a slash at the end; "." if nothing is left. */
static char *plain_path(const char *path) {
    char *plain = xmalloc(strlen(path) + 2), *to = plain;
    if (*path == '/') *to++ = '/';
    for (const char *p = path; *(p += strspn(p, "/"));) {
        size_t n = strcspn(p, "/");
        bool here = n == 1 && *p == '.';
        if (!here && to > plain && to[-1] != '/') *to++ = '/';
        if (!here) memcpy(to, p, n);
        if (!here) to += n;
        p += n;
    }
    if (to == plain) *to++ = '.';
    *to = 0;
    return plain;
}

static void locate(struct fs *fs, struct directory *x) {
    struct fs_stat st = {0};
    char *plain = plain_path(x->path);
    size_t n = strlen(plain);
    for (;;) {
        char *above = n ? xstrndup(plain, n) : xstrdup(*plain == '/' ? "/" : ".");
        bool there = !fs_stat(fs, above, &st) || !n;
        free(above);
        if (there) break;
        while (n && plain[n - 1] != '/') n--;
        while (n && plain[n - 1] == '/') n--;
    }
    x->rest = xstrdup(plain + n + strspn(plain + n, "/"));
    x->device = st.device;
    x->inode = st.inode;
    free(plain);
}

static bool has(struct fs *fs, const struct directory *x, const char *name) {
    struct fs_stat st;
    char *path = xasprintf("%s/%s", x->path, name);
    int err = fs_stat(fs, path, &st);
    free(path);
    return !err;
}

/* How a JVM may have spelled a name beyond ASCII, which depends on its locale. It takes each byte for a
 * character, and writes that as UTF-8, or without a locale as "?". If the name had escapes (\u00fc) instead,
 * each of them is one character. */
enum java_name { AS_UTF_8, BYTES_UNKNOWN, CHARACTERS_UNKNOWN, JAVA_NAMES };

static char *java_name(const char *name, enum java_name how) {
    char *java = xmalloc(2 * strlen(name) + 1), *to = java;
    for (const uint8_t *p = (const uint8_t *)name; *p; p++) {
        bool inside = (*p & 0xc0) == 0x80; /* not the first byte of a UTF-8 character */
        if (*p < 0x80)
            *to++ = (char)*p;
        else if (how == AS_UTF_8) {
            *to++ = (char)(0xc0 | *p >> 6);
            *to++ = (char)(0x80 | (*p & 0x3f));
        } else if (how == BYTES_UNKNOWN || !inside)
            *to++ = '?';
    }
    *to = 0;
    return java;
}

static char *find_name(struct fs *fs, const char *configured) {
    struct fs_stat st;
    bool ascii = true;
    for (const char *p = configured; *p; p++) ascii &= (uint8_t)*p < 0x80;
    if (ascii || !fs_stat(fs, configured, &st)) return xstrdup(configured);
    for (int how = 0; how < JAVA_NAMES; how++) {
        char *name = java_name(configured, (enum java_name)how);
        if (!fs_stat(fs, name, &st)) {
            LOG_INFO("kraft", "%s: using %s, the name that Apache Kafka gave it", configured, name);
            return name;
        }
        free(name);
    }
    return xstrdup(configured);
}

static void see_partition(void *to, const char *name, bool is_dir) {
    char **found = to;
    const char *dash = strrchr(name, '-');
    if (!*found && is_dir && dash && dash[1] && !dash[1 + strspn(dash + 1, "0123456789")] &&
        strcmp(name, METADATA_LOG) != 0)
        *found = xstrdup(name);
}

/* The checkpoint is not enough: Kafka writes the first one after a minute, and may be killed before that. */
static bool has_held_logs(struct fs *fs, const struct directory *x) {
    char *partition = NULL;
    bool has_checkpoint = has(fs, x, "recovery-point-offset-checkpoint");
    if (!has_checkpoint) fs_list(fs, x->path, see_partition, &partition);
    free(partition);
    return has_checkpoint || partition;
}

static void look_at(struct fs *fs, struct directory *x, const char *configured) {
    x->path = find_name(fs, configured);
    if (fs == fs_real()) file_owner_keep(x->path, "meta.properties");
    locate(fs, x);
    x->err = meta_properties_read(fs, x->path, &x->identity);
    x->has_metadata_log = has(fs, x, METADATA_LOG);
    x->is_new = !x->err && !has_held_logs(fs, x);
}

static bool is_same(const struct directory *a, const struct directory *b) {
    /* NFS shows all subvolumes of btrfs with the same device and inode. */
    bool have_other_ids =
        !a->err && !b->err && !uuid_equal(&a->identity.directory_id, &b->identity.directory_id);
    return !have_other_ids && a->device == b->device && a->inode == b->inode && !strcmp(a->rest, b->rest);
}

static int find_twins(const struct directories *d, char **why) {
    for (int32_t i = 0; i < d->n; i++)
        for (int32_t k = 0; k < i; k++)
            if (is_same(&d->all[i], &d->all[k]))
                return reject_directories(
                    why, xasprintf("log.dirs lists one directory twice, as %s and as %s: remove one of them",
                                   d->all[k].path, d->all[i].path));
    return 0;
}

/* Finds the metadata log, which stays where it is. If there are two, the operator must choose: the wrong one
 * does not know the partitions, and they would be put aside. */
static int find_metadata(struct directories *d, char **why) {
    const char *configured = d->all[d->metadata].path;
    int32_t found = -1;
    for (int32_t i = 0; i < d->n; i++) {
        if (!d->all[i].has_metadata_log) continue;
        if (found >= 0)
            return reject_directories(
                why, xasprintf("%s and %s both have a metadata log (" METADATA_LOG
                               "): move away the one that was created by a start with different settings",
                               d->all[found].path, d->all[i].path));
        found = i;
    }
    if (found < 0 || found == d->metadata) return 0;
    const char *path = d->all[found].path;
    if (d->config->metadata_log_dir)
        return reject_directories(why, xasprintf("the metadata log of this node is in %s, not in %s: set "
                                                 "metadata.log.dir=%s",
                                                 path, configured, path));
    LOG_INFO("kraft", "the metadata log stays in %s; Apache Kafka finds it only with metadata.log.dir=%s",
             path, path);
    d->metadata = found;
    return 0;
}

/* ---- a damaged meta.properties ---- */

static int count_differences(const char *a, const char *b) {
    size_t a_n = strlen(a), b_n = strlen(b);
    int n = abs((int)a_n - (int)b_n);
    for (size_t i = 0; i < a_n && i < b_n; i++) n += a[i] != b[i];
    return n;
}

/* An operator who replaces an id changes more than one character of it. */
static bool looks_damaged(const struct meta_properties *found, const struct meta_properties *was) {
    if (found->node_id != was->node_id || uuid_is_zero(&found->directory_id)) return true;

    char a[UUID_TEXT], b[UUID_TEXT];
    int in_directory =
        count_differences(uuid_format(&found->directory_id, a), uuid_format(&was->directory_id, b));
    return in_directory + count_differences(found->cluster_id, was->cluster_id) == 1;
}

/* For a directory without its metadata log. It may have been emptied, which leaves hidden files, and old
 * versions of Apache Kafka format without a directory id. A damaged line end makes the cluster id longer. */
static bool may_be_formatted_again(const struct meta_properties *found, const struct meta_properties *was) {
    if (found->node_id != was->node_id) return true;
    return uuid_is_zero(&found->directory_id) && !str_begins_with(found->cluster_id, was->cluster_id);
}

static void take_identity(struct directory *x, const struct meta_properties *was) {
    if (!x->err && !looks_damaged(&x->identity, was)) return;

    x->identity = *was;
    x->err = 0;
    x->is_recalled = true;
}

/* With another cluster id the quorum would refuse this node, and with another directory id it would be no
 * voter. A node that formats its directories by itself has no quorum to return to. */
static void recall_identity(const struct directories *d, struct directory *x) {
    bool is_gone = x->err == OE_NOTFOUND && !d->config->standalone;
    if (x->err && x->err != OE_MALFORMED && !is_gone) return;

    struct meta_properties was;
    if (promises_read_identity(d->fs, x->path, &was) || was.node_id != d->config->id) return;

    if (x->has_metadata_log || (!x->err && !may_be_formatted_again(&x->identity, &was)))
        take_identity(x, &was);
}

/* Another directory of the node. Its manifest may be large, so it is read only if something is wrong. */
static void recall_sibling(const struct directories *d, struct directory *x) {
    const struct directory *metadata = &d->all[d->metadata];
    bool is_gone = x->err == OE_NOTFOUND && !d->config->standalone;
    if (metadata->err || (x->err && x->err != OE_MALFORMED && !is_gone)) return;

    bool fits = !x->err && meta_properties_owner(&x->identity) == meta_properties_owner(&metadata->identity);
    if (fits && !uuid_is_zero(&x->identity.directory_id)) return;

    struct meta_properties was;
    if (meta_properties_recall(d->fs, x->path, &metadata->identity, &was)) return;
    take_identity(x, &was);
}

int directories_repair(const struct directories *d, char **why) {
    for (const struct directory *x = d->all; x < d->all + d->n; x++) {
        if (!x->is_recalled) continue;

        LOG_WARN("kraft", "%s/meta.properties is damaged or missing, and is written again", x->path);
        int err = meta_properties_write(d->fs, x->path, &x->identity);
        if (err) *why = xasprintf("%s/meta.properties cannot be written: %s", x->path, oerr_text(err));
        if (err) return err;
    }
    return 0;
}

/* ---- all of them ---- */

static void forget(struct directory *x) {
    free(x->path);
    free(x->rest);
}

int directories_look(struct directories *d, struct fs *fs, const struct config_node *config, char **why) {
    *d = (struct directories){.fs = fs, .config = config, .n = config->log_dirs.n};
    d->all = xcalloc((size_t)d->n + 1, sizeof *d->all);
    for (int32_t i = 0; i < d->n; i++) look_at(fs, &d->all[i], config->log_dirs.items[i]);
    int err = find_twins(d, why);
    if (err) return err;
    if (config->metadata_log_dir) {
        struct directory *own = &d->all[d->n];
        look_at(fs, own, config->metadata_log_dir);
        while (!is_same(&d->all[d->metadata], own)) d->metadata++;
        if (d->metadata == d->n)
            d->n++;
        else
            forget(own);
    }

    err = find_metadata(d, why);
    if (err) return err;

    recall_identity(d, &d->all[d->metadata]);
    for (int32_t i = 0; i < d->n; i++)
        if (i != d->metadata) recall_sibling(d, &d->all[i]);
    return 0;
}

void directories_free(struct directories *d) {
    for (int32_t i = 0; i < d->n; i++) forget(&d->all[i]);
    free(d->all);
    *d = (struct directories){0};
}

/* ---- a new node, a new cluster ---- */

/* *path: one of the existing partitions, or NULL. After an error: a directory that cannot be read. */
static int find_partition(const struct directories *d, char **path) {
    *path = NULL;
    for (int32_t i = 0; i < d->n; i++) {
        char *name = NULL;
        int err = fs_list(d->fs, d->all[i].path, see_partition, &name);
        if (name) *path = xasprintf("%s/%s", d->all[i].path, name);
        free(name);
        if (*path) return 0;
        if (!err || err == OE_NOTFOUND) continue;
        *path = xstrdup(d->all[i].path);
        return err;
    }
    return 0;
}

bool directories_are_new(const struct directories *d) {
    if (d->all[d->metadata].err != OE_NOTFOUND) return false;
    char *path;
    find_partition(d, &path);
    free(path);
    return !path;
}

bool directories_have_partitions(const struct directories *d) {
    char *path;
    bool found = !find_partition(d, &path) && path;
    free(path);
    return found;
}

struct log_files {
    struct fs *fs;
    const char *dir;
    bool begun, voters;
};

static void see_log_file(void *to, const char *name, bool is_dir) {
    struct log_files *f = to;
    struct fs_stat st;
    size_t n = strlen(name);
    if (!strcmp(name, FIRST_SNAPSHOT)) {
        f->voters = true;
    } else if (n > 4 && !strcmp(name + n - 4, ".log")) {
        char *path = xasprintf("%s/%s", f->dir, name);
        f->begun |= !fs_stat(f->fs, path, &st) && st.size > 0;
        free(path);
    } else
        f->begun |= strstr(name, ".checkpoint") != NULL;
}

/* Has this node been one of several voters? Then an empty log is a loss, which the others repair. */
static bool has_had_fellow_voters(const struct directories *d) {
    const struct directory *metadata = &d->all[d->metadata];
    struct promises_file file;
    struct promises promises;
    int err = promises_open(&file, d->fs, metadata->path, &metadata->identity, &promises);
    promises_close(&file);
    return !err && !promises.alone && (promises.end.offset > 0 || promises.doubt);
}

/* Does this start begin a cluster? Then its voters are in the configuration, or in the snapshot that
 * formatting has written, and the log is empty. A node that joins a cluster gets them from the others. */
static bool begins_cluster(const struct directories *d) {
    const struct config_node *c = d->config;
    char *log = xasprintf("%s/" METADATA_LOG, d->all[d->metadata].path);
    struct log_files f = {.fs = d->fs, .dir = log};
    if (d->all[d->metadata].has_metadata_log) fs_list(d->fs, log, see_log_file, &f);
    free(log);
    return c->controller && !f.begun && (f.voters || c->voters_n == 1) && !has_had_fellow_voters(d);
}

/* ---- may they be used? ---- */

/* Refuses, and names the command that formats the directories. id: the cluster's, or "" if no directory has
 * one. */
static int refuse_unformatted(const struct directories *d, const struct config *settings, const char *path,
                              const char *id, char **why) {
    const struct config_node *c = d->config;
    struct strbuf b;
    strbuf_init(&b, 64 << 10);
    strbuf_addf(&b, "%s is not formatted. ", path);
    if (*id)
        strbuf_addf(&b,
                    "If its disk is not mounted, mount it. If it is new: `ottla storage format %s-t %s%s "
                    "--ignore-formatted`",
                    c->origin, id, c->voters_n ? "" : " --no-initial-controllers");
    else
        format_advise(d->fs, c, settings, &b);

    int err = reject_directories(why, xstrdup(strbuf_str(&b)));
    strbuf_free(&b);
    return err;
}

static int check_identity(const struct directories *d, const struct directory *x, const char *id,
                          char **why) {
    const struct meta_properties *m = &x->identity;
    if (m->node_id != d->config->id)
        return reject_directories(
            why, xasprintf("%s belongs to node %d, but node.id=%d: correct node.id or log.dirs", x->path,
                           m->node_id, d->config->id));
    if (!uuid_is_zero(&m->directory_id) && directory_is_reserved(&m->directory_id))
        return reject_directories(
            why, xasprintf("%s/meta.properties: its directory.id is reserved; format it with "
                           "another",
                           x->path));
    if (strcmp(id, m->cluster_id) != 0)
        return reject_directories(why, xasprintf("%s belongs to cluster %s, the other directories to %s",
                                                 x->path, m->cluster_id, id));
    for (const struct directory *o = d->all; o < x; o++)
        if (!o->err && !uuid_is_zero(&m->directory_id) &&
            uuid_equal(&m->directory_id, &o->identity.directory_id))
            return reject_directories(
                why, xasprintf("%s and %s have the same directory.id: one is a copy of the other, "
                               "remove it from log.dirs",
                               o->path, x->path));
    return 0;
}

/* Refuses to begin a metadata log beside existing partitions, because it would not know them. */
static int check_beginning(const struct directories *d, char **why) {
    const char *metadata = d->all[d->metadata].path;
    char *path;
    int err = find_partition(d, &path);
    if (err)
        err = reject_directories(
            why, xasprintf("%s has no metadata log yet, and %s, which may have it, cannot be read: "
                           "give this user access to it, or repair it",
                           metadata, path));
    else if (path)
        err = reject_directories(
            why, xasprintf("%s has no metadata log yet, but there is %s, which a new cluster would "
                           "not know about: mount the disk with " METADATA_LOG
                           " and name it in metadata.log.dir; for a new cluster move the partitions "
                           "away",
                           metadata, path));
    free(path);
    return err;
}

int directories_check(const struct directories *d, const struct config *settings, char **why) {
    const struct directory *metadata = &d->all[d->metadata];
    const char *id = "";
    int err = 0;
    for (int32_t i = d->n; i--;)
        if (!d->all[i].err) id = d->all[i].identity.cluster_id;
    if (metadata->err && metadata->err != OE_NOTFOUND)
        return reject_directories(
            why, xasprintf("%s/meta.properties cannot be read: %s. This is the node's metadata directory: "
                           "check log.dirs and metadata.log.dir, or restore the file from a copy",
                           metadata->path, oerr_text(metadata->err)));

    char *obstacle = takeover_find_obstacle(d, settings);
    if (obstacle) return reject_directories(why, obstacle);

    for (int32_t i = 0; !err && i < d->n; i++) {
        const struct directory *x = &d->all[i];
        if (x->err == OE_NOTFOUND)
            err = refuse_unformatted(d, settings, x->path, id, why);
        else if (!x->err)
            err = check_identity(d, x, id, why);
    }
    return err || !begins_cluster(d) ? err : check_beginning(d, why);
}
