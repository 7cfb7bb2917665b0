/* Logs may begin alike, so equal content alone does not make a file the rotated one. The less its name says,
 * the more else must speak for it:
 *
 *   its name                                  it must
 *   is the log's, perhaps with a stamp        not be older than the generation
 *   has the log's first word, or only a date  also be compressed; or be the generation's own file
 *   is any other, with a year in its path     be the generation's own file */
#include "services/collect/files/search.h"

#include "base/err.h"
#include "base/io/fs/real_path.h"
#include "base/mem.h"
#include "services/collect/files/layout.h"
#include "services/collect/files/template.h"

enum { NS_PER_SECOND = 1000000000, FOLDERS_MAX = 2048, FILES_MAX = 100000, DEPTH_MAX = 5, YEAR_DIGITS = 4 };

/* Takes the path. */
static void add_place(struct search *search, char *path, int depth) {
    bool is_wanted = search->places.n < FOLDERS_MAX && depth <= DEPTH_MAX;
    vec_each (place, &search->places) is_wanted = is_wanted && strcmp(place->path, path) != 0;

    if (is_wanted)
        vec_push(&search->places, (struct search_place){path, depth});
    else
        free(path);
}

static bool has_year(const char *text) {
    while (*text && strspn(text, "0123456789") < YEAR_DIGITS) text++;
    return *text != '\0';
}

/* The part of a path in which it differs from the log's. */
static const char *own_part(const struct family *family, const char *path) {
    size_t at = 0;
    while (path[at] && path[at] == family->name[at]) at++;
    return path + at;
}

static bool has_related_name(const struct family *family, const char *name) {
    static const char *const word_ends = "0123456789.-_";
    size_t len = strcspn(name, word_ends);
    if (len == 0) return has_year(name);
    return len == strcspn(family->base, word_ends) && !memcmp(name, family->base, len);
}

/* app0.log may be rotated to app1.log. But app1.log is then no log whose files move to app2.log. */
static bool is_first_of_series(const struct family *family, const char *path) {
    const char *rest = family->name + (own_part(family, path) - path);
    return rest[0] == '0' && !strchr(rest, '/') && strspn(rest - 1, "0123456789") == 0 &&
           strspn(rest, "0123456789") == 1;
}

static bool has_fitting_template(const struct family *family, const char *path) {
    char *template = template_of_rotation(family->name, path);
    bool is_fitting = template && (!template_matches(template, family->folder->path, family->base) ||
                                   is_first_of_series(family, path));
    free(template);
    return is_fitting;
}

/* A folder with a log of the same name has that log's files, unless it is a folder for a date. */
static bool is_beside_namesake(const struct family *family, const char *folder) {
    if (!strcmp(folder, family->folder->path) || has_year(own_part(family, folder))) return false;

    struct foreign_stat stat;
    char *namesake = path_join(folder, family->base);
    bool exists = foreign_stat(namesake, &stat) != OE_NOTFOUND;
    free(namesake);
    return exists;
}

/* The first test, which needs no system call. */
static bool is_candidate(const struct generation *g, const struct listed_file *file) {
    if (file->inode == g->stat.identity.inode) return true;
    if (has_related_name(g->family, file->name) && name_parse(file->name).compression != NAME_UNCOMPRESSED)
        return true;
    return file->name[0] == g->family->base[0] && name_has_base(file->name, g->family->base);
}

static bool may_have_generation(const struct generation *g, const struct listed_file *file,
                                const char *folder) {
    struct foreign_stat stat;
    if (foreign_stat(file->path, &stat)) return false;

    bool is_related = has_related_name(g->family, file->name) || name_has_base(file->name, g->family->base);
    if (file_identity_equal(&stat.identity, &g->stat.identity))
        return is_related || has_year(own_part(g->family, file->path));

    bool is_older = stat.mtime_ns / NS_PER_SECOND < g->stat.mtime_ns / NS_PER_SECOND;
    return is_related && !is_older && !is_beside_namesake(g->family, folder);
}

static void on_entry(void *context, const char *name, uint64_t inode, enum foreign_kind kind) {
    struct search *search = context;
    struct search_place place = search->places.at[search->listed];

    if (kind == FOREIGN_FOLDER && (place.depth == 0 || template_name_varies(name)))
        add_place(search, path_join(place.path, name), place.depth + 1);
    if (kind == FOREIGN_REGULAR && search->files.n < FILES_MAX)
        listed_files_add(&search->files, place.path, name, inode, NULL);
}

/* Lists a folder and those below it, unless that is done. Takes the path. */
static void explore(struct search *search, char *path, int depth) {
    add_place(search, path, depth);
    for (; search->listed < search->places.n && search->files.n < FILES_MAX; search->listed++)
        foreign_list(search->places.at[search->listed].path, on_entry, search);
}

void search_rotated_files(struct search *search, const struct generation *g, struct listed_files *guesses) {
    struct family *family = g->family;
    char held[REAL_PATH_MAX];

    explore(search, xstrdup(family->folder->path), 0);
    if (g->fd >= 0 && !real_path_of_fd(g->fd, held)) explore(search, path_parent(held), 1);

    /* A judge might refuse a file beside the folder, which would end the follower. */
    if (!family->folder->follower->options.judge) explore(search, path_parent(family->folder->path), 0);

    vec_each (file, &search->files) {
        if (!is_candidate(g, file) || !has_fitting_template(family, file->path)) continue;

        char *folder = path_parent(file->path);
        if (!layout_has_file(family, folder, file->name) && may_have_generation(g, file, folder))
            listed_files_add(guesses, folder, file->name, file->inode, family);
        free(folder);
    }
}

void search_free(struct search *search) {
    vec_each (place, &search->places) free(place->path);
    vec_free(&search->places);
    listed_files_free(&search->files);
}
