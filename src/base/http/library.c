#include "base/http/library.h"

#include <dlfcn.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "base/io/clock.h"
#include "base/log.h"

enum { NO_DESCRIPTORS_MS = 100 };

const char *microhttpd_load(struct microhttpd *l) {
    void *library = dlopen("libmicrohttpd.so.12", RTLD_NOW | RTLD_LOCAL);
    if (!library) return dlerror();
#define FIND(name)                                                                                           \
    l->name = (__typeof__(l->name))dlsym(library, "MHD_" #name);                                             \
    if (!l->name) return "libmicrohttpd has no MHD_" #name;
    MICROHTTPD_FUNCTIONS(FIND)
#undef FIND
    return NULL;
}

void microhttpd_on_trouble(const char *subsystem, bool is_threaded, const char *format, va_list args) {
    char text[300];
    vsnprintf(text, sizeof text, format, args);
    text[strcspn(text, "\n")] = 0;
    LOG_LIMITED(LOG_DEBUG, subsystem, "%s", text);

    /* With one thread for all connections, it waits by itself for one of them to end, if there is any. */
    if (strstr(format, is_threaded ? "resource limit at" : "resource limit at FIRST"))
        clock_sleep_ms(NO_DESCRIPTORS_MS);
}
