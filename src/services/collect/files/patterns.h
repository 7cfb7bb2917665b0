/* Finds the files that a pattern matches. Unlike glob(3), it knows ** and reports which folders to watch. As
 * in a shell, * does not match a leading dot, and ** does not enter links. Blocks. */
#ifndef OTTLA_SERVICES_COLLECT_FILES_PATTERNS_H
#define OTTLA_SERVICES_COLLECT_FILES_PATTERNS_H

#include "base/io/fs/foreign_file.h"

struct pattern_visitor {
    /* A folder in which a new name may give a new match; it is reported before it is listed. The result is
     * passed to `file`. NULL: the folder is left out. */
    void *(*folder)(struct pattern_visitor *visitor, const char *path);
    /* A match of any kind: `path` as the pattern spells it, which ends with `name`. */
    void (*file)(struct pattern_visitor *visitor, void *folder, const char *path, const char *name,
                 enum foreign_kind kind);
    /* A folder cannot be looked into; reason: an errno. */
    void (*failed)(struct pattern_visitor *visitor, const char *path, int reason);
    /* A file that a wildcard would match as `path`, but for the ending of a compressed or temporary file. */
    void (*compressed)(struct pattern_visitor *visitor, void *folder, const char *path, const char *name);
};

/* is_literal: no character is special. Returns how many names it has looked at. */
int64_t pattern_walk(const char *pattern, bool is_literal, struct pattern_visitor *visitor);

#endif
