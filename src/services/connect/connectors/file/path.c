#include "services/connect/connectors/file/path.h"

#include "base/io/fs/file.h"

int file_path_check(const char *path, const struct connect_guards *guards, struct connect_error *error) {
    struct fs_stat status;

    if (!path || !*path)
        return connect_fail(error, OE_INVALID,
                            "Name a file: connectors do not use the standard input or output");

    int err = connect_guard_path(guards, path, error);
    if (err) return err;

    if (path[strlen(path) - 1] == '/' || (!fs_stat(fs_real(), path, &status) && status.is_dir))
        return connect_fail(error, OE_INVALID, "%.500s is a folder. Name a file", path);
    return 0;
}

void file_path_validate(const struct connect_config *config, const struct connect_guards *guards,
                        struct connect_problems *problems) {
    struct connect_error error;

    if (file_path_check(connect_config_text(config, "file"), guards, &error))
        connect_problem_add(problems, "file", "%s", error.message);
}

/* On another host the same path is another file. */
bool file_path_is_pinned(const struct connect_config *config) { return true; }
