#include "services/collect/files/patterns.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/vec.h"
#include "services/collect/files/names.h"

enum { DEPTH_MAX = 128 }; /* folders within each other */

struct walk {
    struct pattern_visitor *visitor;
    bool is_literal;
    int64_t names;
};

/* One component of the pattern, in one folder. */
struct step {
    struct walk *walk;
    const char *prefix; /* the folder: empty, or ending with a slash */
    const char *component;
    bool is_last, is_recursive;
    void *folder;
    /* The folders to enter next. They are entered after the listing, which holds a descriptor. */
    VEC(char *) children;
};

static void walk_from(struct walk *walk, const char *prefix, const char *pattern, int depth);

static const char *path_of_prefix(const char *prefix) { return *prefix ? prefix : "."; }

static void visit_file(struct step *step, const char *name, enum foreign_kind kind) {
    char *path = xasprintf("%s%s", step->prefix, name);
    step->walk->visitor->file(step->walk->visitor, step->folder, path, name, kind);
    free(path);
}

static void visit_if_matched_before(struct step *step, const char *name) {
    size_t len = name_plain_length(name);
    if (!name[len]) return;

    char *path = xasprintf("%s%.*s", step->prefix, (int)len, name);
    if (fnmatch(step->component, path + strlen(step->prefix), FNM_PERIOD) == 0)
        step->walk->visitor->compressed(step->walk->visitor, step->folder, path, name);
    free(path);
}

static void visit_name(void *context, const char *name, uint64_t inode, enum foreign_kind kind) {
    struct step *step = context;
    step->walk->names++;

    /* A shell may have expanded the pattern already, to a name with brackets in it. */
    if (strcmp(step->component, name) != 0 && fnmatch(step->component, name, FNM_PERIOD) != 0) {
        if (step->is_last && kind == FOREIGN_REGULAR) visit_if_matched_before(step, name);
        return;
    }

    if (step->is_last)
        visit_file(step, name, kind);
    else if (kind == FOREIGN_FOLDER || (kind == FOREIGN_LINK && !step->is_recursive))
        vec_push(&step->children, xasprintf("%s%s/", step->prefix, name));
}

static void take_wildcard_step(struct step *step) {
    struct pattern_visitor *visitor = step->walk->visitor;
    const char *path = path_of_prefix(step->prefix);

    step->folder = visitor->folder(visitor, path);
    if (step->folder && foreign_list(path, visit_name, step) == OE_IO) visitor->failed(visitor, path, errno);
}

static void take_literal_step(struct step *step) {
    struct pattern_visitor *visitor = step->walk->visitor;
    const char *folder = path_of_prefix(step->prefix);
    char *path = xasprintf("%s%s%s", step->prefix, step->component, step->is_last ? "" : "/");
    struct foreign_stat st = {0};
    step->walk->names++;

    /* The folders on the way need no watch while they exist. */
    int err = step->is_last ? OE_NOTFOUND : foreign_stat(path, &st);
    if (err == OE_NOTFOUND) {
        step->folder = visitor->folder(visitor, folder);
        if (step->folder) err = foreign_stat(path, &st);
    }

    if (err == OE_IO)
        visitor->failed(visitor, folder, errno);
    else if (!err && step->is_last)
        visit_file(step, step->component, st.kind);
    else if (!err)
        vec_push(&step->children, xstrdup(path));
    free(path);
}

static void walk_from(struct walk *walk, const char *prefix, const char *pattern, int depth) {
    if (depth > DEPTH_MAX) {
        walk->visitor->failed(walk->visitor, prefix, ELOOP);
        return;
    }

    size_t len = strcspn(pattern, "/");
    const char *rest = pattern + len + strspn(pattern + len, "/");
    char *component = xstrndup(pattern, len);
    struct step step = {.walk = walk, .prefix = prefix, .component = component, .is_last = !*rest};

    if (!walk->is_literal && !strcmp(component, "**")) {
        walk_from(walk, prefix, *rest ? rest : "*", depth + 1);
        step.is_recursive = true;
        step.is_last = false;
        rest = pattern;
    }

    if (!walk->is_literal && strpbrk(component, "*?[\\"))
        take_wildcard_step(&step);
    else
        take_literal_step(&step);

    vec_each (child, &step.children) {
        walk_from(walk, *child, rest, depth + 1);
        free(*child);
    }
    vec_free(&step.children);
    free(component);
}

int64_t pattern_walk(const char *pattern, bool is_literal, struct pattern_visitor *visitor) {
    struct walk walk = {visitor, is_literal};
    walk_from(&walk, *pattern == '/' ? "/" : "", pattern + strspn(pattern, "/"), 0);
    return walk.names;
}
