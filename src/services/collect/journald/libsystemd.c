#include "services/collect/journald/libsystemd.h"

#include <dlfcn.h>

#include "base/err.h"

#define LIBRARY "libsystemd.so.0"

int libsystemd_load(struct libsystemd *sd, struct strbuf *error) {
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (!library) {
        strbuf_addf(error,
                    "the journal needs libsystemd. Install the package libsystemd0 (Debian, Ubuntu, SUSE) or "
                    "systemd-libs (Fedora, RHEL): %s",
                    dlerror());
        return OE_UNSUPPORTED;
    }

    const char *missing = NULL;
#define LOOK_UP(name) (sd->name = (__typeof__(sd->name))dlsym(library, "sd_journal_" #name))
#define REQUIRE(result, name, parameters)                                                                    \
    if (!LOOK_UP(name)) missing = "sd_journal_" #name;
    LIBSYSTEMD_FUNCTIONS(REQUIRE)
    LOOK_UP(enumerate_available_data);
#undef REQUIRE
#undef LOOK_UP

    if (!missing) return 0;
    strbuf_addf(error, LIBRARY " is too old: it has no %s()", missing);
    return OE_UNSUPPORTED;
}
