#include "services/connect/connectors/postgres/libpq.h"

#include <dlfcn.h>
#include <stddef.h>

#define LIBRARY "libpq.so.5"

int libpq_load(struct libpq *pq, struct connect_error *error) {
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (!library)
        return connect_fail(error, OE_INVALID,
                            "The connectors for PostgreSQL need libpq. Install the package libpq5 (Debian, "
                            "Ubuntu, SUSE) or libpq (Fedora, RHEL) on each node: %s",
                            dlerror());

    const char *missing = NULL;
#define FIND(result, name, parameters)                                                                       \
    pq->name = (__typeof__(pq->name))dlsym(library, "PQ" #name);                                             \
    if (!pq->name) missing = "PQ" #name;
    LIBPQ_FUNCTIONS(FIND)
#undef FIND

    if (missing) return connect_fail(error, OE_INVALID, LIBRARY " is too old: it has no %s()", missing);
    return 0;
}
