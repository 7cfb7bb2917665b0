#include "services/sql/libraries/libraries.h"

#include <dlfcn.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/io/process.h"

static const char *const file_names[] = {
    [SQL_LIBRARY_ENGINE] = "libduckdb.so",
    [SQL_LIBRARY_PARSER] = "libpg_query.so",
};

static const char advice[] = "run `make sql` in ottla's sources, or install the package ottla-sql";

static bool is_in(const char *folder, const char *below, const char *name, char path[PATH_MAX]) {
    char wanted[PATH_MAX];
    int len = snprintf(wanted, sizeof wanted, "%s/%s%s", folder, below, name);
    return len < (int)sizeof wanted && realpath(wanted, path);
}

static int find_library(enum sql_library library, char path[PATH_MAX], struct sql_error *error) {
    const char *name = file_names[library], *chosen = getenv("OTTLA_SQL_LIBRARIES");
    if (chosen && *chosen) {
        if (is_in(chosen, "", name, path)) return 0;
        return sql_fail(error, "58P01", "SQL needs %s, which is not in OTTLA_SQL_LIBRARIES (%s): %s", name,
                        chosen, advice);
    }

    char folder[PATH_MAX];
    if (process_program_folder(folder, sizeof folder)) {
        if (is_in(folder, "sql/", name, path) || is_in(folder, "../lib/ottla/", name, path)) return 0;
    }
    return sql_fail(error, "58P01", "SQL needs %s, which is not installed: %s", name, advice);
}

int sql_library_load(enum sql_library library, void **handle, struct sql_error *error) {
    char path[PATH_MAX];
    if (find_library(library, path, error)) return OE_INVALID;

    *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    return *handle ? 0 : sql_fail(error, "58P01", "SQL cannot load %s: %s", dlerror(), advice);
}

int sql_libraries_check(struct sql_error *error) {
    char path[PATH_MAX];
    if (find_library(SQL_LIBRARY_ENGINE, path, error)) return OE_INVALID;
    return find_library(SQL_LIBRARY_PARSER, path, error);
}
