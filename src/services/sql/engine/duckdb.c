#include "services/sql/engine/duckdb.h"

#include <dlfcn.h>
#include <stddef.h>

#include "services/sql/libraries/libraries.h"

struct duck_api duck;

static const struct symbol {
    const char *name;
    size_t offset;
} symbols[] = {
#define DUCK_FUNCTION(name, ...) {"duckdb_v2_" #name, offsetof(struct duck_api, name)},
#define DUCK_PLAIN_FUNCTION DUCK_FUNCTION
#include "services/sql/engine/duckdb_list.h"
};

/* It asks by the first API, which all versions have. */
static int check_version(void *library, struct sql_error *error) {
    const char *(*get_version)(void);
    void *address = dlsym(library, "duckdb_library_version");
    memcpy((void *)&get_version, (const void *)&address, sizeof address);

    const char *version = address ? get_version() : "another library";
    if (!strcmp(version, DUCK_VERSION)) return 0;
    return sql_libraries_fail(error, "SQL needs DuckDB %s, but found %.40s", DUCK_VERSION, version);
}

int duck_load(struct sql_error *error) {
    if (duck.instance_destroy) return 0;

    void *library;
    if (sql_library_load(SQL_LIBRARY_ENGINE, &library, error) || check_version(library, error))
        return OE_INVALID;

    struct duck_api api;
    for (size_t i = 0; i < sizeof symbols / sizeof *symbols; i++) {
        void *address = dlsym(library, symbols[i].name);
        if (!address) return sql_fail(error, "58P01", "DuckDB's library lacks %s", symbols[i].name);
        memcpy((char *)&api + symbols[i].offset, (const void *)&address, sizeof address);
    }
    duck = api;
    return 0;
}
