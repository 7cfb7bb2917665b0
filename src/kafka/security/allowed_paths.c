/* A log directory is known by the files that it has, not by log.dirs. So the data of every node on this host
 * is safe, also from a web process that no node has started. */
#include "kafka/security/allowed.h"

#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/io/fs/real_path.h"
#include "kafka/config/text.h"

int allowed_paths_parse(struct allowed_paths *paths, const char *key, const char *text, struct arena *arena,
                        struct strbuf *error) {
    paths->list = text_list(arena, text ? text : "");

    for (int32_t i = 0; i < paths->list.n; i++) {
        if (paths->list.items[i][0] == '/') continue;
        strbuf_addf(error, "%s: '%s' is not an absolute path", key, paths->list.items[i]);
        return OE_INVALID;
    }
    return 0;
}

static bool is_beneath(const char *path, const char *folder) {
    size_t len = strlen(folder);
    return !strncmp(path, folder, len) && (len == 1 || path[len] == '/' || !path[len]);
}

static bool is_listed(const struct allowed_paths *paths, const char *real) {
    char folder[REAL_PATH_MAX];

    for (int32_t i = 0; i < paths->list.n; i++)
        if (!real_path_of(paths->list.items[i], folder) && is_beneath(real, folder)) return true;
    return false;
}

/* A partition's folder counts too, because it may be a link to another disk. */
static bool is_in_log_directory(const char *real) {
    static const char *const marks[] = {"meta.properties", "partition.metadata"};
    char mark[REAL_PATH_MAX + 32];

    for (int len = (int)strlen(real); len > 0; len--) {
        if (real[len] && real[len] != '/') continue;
        for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
            snprintf(mark, sizeof mark, "%.*s/%s", len, real, marks[i]);
            if (real_path_exists(mark)) return true;
        }
    }
    return false;
}

enum path_verdict allowed_paths_judge(const struct allowed_paths *paths, const char *real) {
    if (!is_listed(paths, real)) return PATH_NOT_LISTED;
    if (is_beneath(real, "/proc") || is_beneath(real, "/sys")) return PATH_OF_KERNEL;
    return is_in_log_directory(real) ? PATH_OF_LOGS : PATH_ALLOWED;
}
