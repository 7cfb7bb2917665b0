#include "services/sql/libraries/libraries.h"

#include <dlfcn.h>
#include <limits.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/io/process/process.h"

static const char *const file_names[] = {
    [SQL_LIBRARY_ENGINE] = "libduckdb.so",
    [SQL_LIBRARY_PARSER] = "libpg_query.so",
};

/* The name of the release's second file, which has the libraries. Only the release defines it
 * (tools/releasing/linked.c): who has that program may have no sources. */
extern const char sql_release_archive[] __attribute__((weak, visibility("hidden")));

/* False: the program does not know where it is. */
static bool find_folder(char folder[PATH_MAX]) {
    static const char beside[] = "/sql", installed[] = "/lib/ottla";

    const char *chosen = getenv("OTTLA_SQL_LIBRARIES");
    if (chosen && *chosen) {
        snprintf(folder, PATH_MAX, "%s", chosen);
        return true;
    }

    if (!process_program_folder(folder, PATH_MAX - sizeof installed)) return false;
    char *last = strrchr(folder, '/');
    if (last && !strcmp(last, "/bin"))
        memcpy(last, installed, sizeof installed);
    else
        memcpy(folder + strlen(folder), beside, sizeof beside);
    return true;
}

int sql_libraries_fail(struct sql_error *error, const char *format, ...) {
    char what[sizeof error->message];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(what, sizeof what, format, arguments);
    va_end(arguments);

    char folder[PATH_MAX];
    if (!find_folder(folder))
        return sql_fail(error, "58P01", "%s: mount /proc, or name the folder in OTTLA_SQL_LIBRARIES", what);
    if (sql_release_archive)
        return sql_fail(error, "58P01",
                        "%s: with the release's second file, run `mkdir -p '%s' && tar -xzf %s -C '%s'`",
                        what, folder, sql_release_archive, folder);
    return sql_fail(error, "58P01", "%s: in ottla's sources, run `make sql INTO='%s'`", what, folder);
}

/* DuckDB's makers compile it for x86-64-v3. On an older processor it would die of an illegal instruction. */
static bool processor_runs_engine(void) {
#if defined(__x86_64__)
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi2") && __builtin_cpu_supports("fma");
#else
    return true;
#endif
}

bool sql_library_path(enum sql_library library, char *path) {
    char folder[PATH_MAX];
    return find_folder(folder) && snprintf(path, PATH_MAX, "%s/%s", folder, file_names[library]) < PATH_MAX;
}

static int find_library(enum sql_library library, char path[PATH_MAX], struct sql_error *error) {
    if (library == SQL_LIBRARY_ENGINE && !processor_runs_engine())
        return sql_fail(error, "0A000",
                        "SQL needs a processor with AVX2 (x86-64-v3), and this one lacks it. In a virtual "
                        "machine, choose a newer processor type, such as that of the host");

    char wanted[PATH_MAX];
    if (sql_library_path(library, wanted) && realpath(wanted, path)) return 0;
    return sql_libraries_fail(error, "SQL needs %s, which is not installed", file_names[library]);
}

int sql_library_load(enum sql_library library, void **handle, struct sql_error *error) {
    char path[PATH_MAX];
    if (find_library(library, path, error)) return OE_INVALID;

    *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (*handle) return 0;

    const char *why = dlerror();
    if (strstr(why, "libstdc++") || strstr(why, "libgcc_s"))
        return sql_fail(error, "58P01", "SQL needs the system's package libstdc++6 or libstdc++ (%s)", why);
    return sql_libraries_fail(error, "SQL cannot load a library (%s)", why);
}

int sql_libraries_check(struct sql_error *error) {
    char path[PATH_MAX];
    if (find_library(SQL_LIBRARY_ENGINE, path, error)) return OE_INVALID;
    return find_library(SQL_LIBRARY_PARSER, path, error);
}
