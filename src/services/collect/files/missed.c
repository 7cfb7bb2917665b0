/* Some writers never rename a file, but open the next of a series: app-2026-01-31.log, 2026/01/31/app.log.
 * Each such file is a family of its own, and a pattern may match it only while it is written:
 *
 *   - the pattern names a link, which the writer moves on; or
 *   - it ends with .log, and the writer compresses the file.
 *
 * If no walk falls into that time, the file is found by its likeness to the known ones (template.h). */
#include "base/log.h"
#include "base/mem.h"
#include "services/collect/files/layout.h"
#include "services/collect/files/template.h"

enum { NS_PER_MS = 1000000, CLOCK_SKEW_MS = 60000 };

/* ---- compressed files ---- */

static bool continues_series(struct follower *f, const char *path) {
    follower_each_family (family, f) {
        if (family->is_new || family->is_dormant || !family->has_base) continue;

        char *template = template_of_series(family->name, path);
        bool is_alike = template && template_matches(template, family->folder->path, family->base);
        free(template);
        if (is_alike) return true;
    }
    return false;
}

void missed_check_compressed(struct follower *f, const struct folder *folder, const char *name,
                             const char *shown) {
    if (name_parse(name).is_temporary || layout_find_family(folder, name)) return;

    struct foreign_stat stat;
    char *path = path_join(folder->path, name);
    int64_t since_ms = f->upgrade_ms > f->since_ms ? f->upgrade_ms : f->since_ms;
    bool is_new = !foreign_stat(path, &stat) && stat.mtime_ns / NS_PER_MS > since_ms &&
                  stat.ctime_ns / NS_PER_MS > f->walked_ms - CLOCK_SKEW_MS;

    path[name_plain_length(path)] = '\0';
    if (is_new && continues_series(f, path)) follower_add_missed(f, path, shown);
    free(path);
}

/* ---- links ---- */

static int64_t last_written_ns(const struct family *family) {
    return family->generations.at[family->generations.n - 1]->stat.mtime_ns;
}

static void on_file_of_series(void *context, const char *folder, const char *name, uint64_t inode) {
    listed_files_add(context, folder, name, inode, NULL);
}

/* Was the file created after the first start, and written after the link's former target? */
static bool was_passed(const struct follower *f, const struct family *former, const char *path) {
    struct foreign_stat stat;
    if (foreign_stat(path, &stat) || stat.mtime_ns < last_written_ns(former)) return false;
    return (stat.identity.birth_ns ? stat.identity.birth_ns : stat.mtime_ns) / NS_PER_MS >= f->since_ms;
}

static void follow_move(struct follower *f, struct family *former, struct family *present) {
    const char *name = present->matches.n ? present->matches.at[0].name : present->base;
    char *target = path_join(present->folder->path, name);
    char *template = template_of_series(former->name, target);
    struct listed_files files = {0};

    former->is_series |= present->is_series && !former->has_base;
    bool is_alike =
        template && (!former->has_base || template_matches(template, former->folder->path, former->base));
    if (!is_alike && f->walks == 1)
        LOG_WARN("collect",
                 "%s has moved from %s to %s. If it led to other files in between, their lines are lost; a "
                 "pattern that matches these files prevents that",
                 present->path, former->name, target);

    int reason = is_alike ? template_list(template, on_file_of_series, &files) : 0;
    if (reason)
        LOG_WARN("collect", "%s has moved to %s, and any files in between are lost: cannot list them: %s",
                 present->path, target, strerror(reason));
    vec_each (file, &files) {
        if (was_passed(f, former, file->path)) follower_add_missed(f, file->path, present->path);
    }

    listed_files_free(&files);
    free(template);
    free(target);
}

void missed_follow_links(struct follower *f) {
    struct hashmap formers; /* by path: the newest family that the path has led to, and no longer does */
    VEC(struct family *) arrivals = {0};
    hashmap_init(&formers, 0);

    follower_each_family (family, f) {
        if (family->walk == f->walks) {
            if (family->is_new) vec_push(&arrivals, family);
        } else if (!family->is_dormant && family->generations.n > 0) {
            const struct family *other = hashmap_get(&formers, family->path, strlen(family->path));
            if (!other || last_written_ns(other) < last_written_ns(family))
                hashmap_put(&formers, family->path, strlen(family->path), family);
        }
    }

    vec_each (present, &arrivals) {
        struct family *former = hashmap_get(&formers, (*present)->path, strlen((*present)->path));
        if (former) follow_move(f, former, *present);
    }
    hashmap_free(&formers);
    vec_free(&arrivals);
}
