/* Reads a setting's text from left to right. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_SCAN_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_SCAN_H

#include "base/kstr.h"

/* Takes the text before the first of the stops off *rest. */
static inline struct kstr take_until(const char **rest, const char *stops) {
    struct kstr part = {*rest, (int32_t)strcspn(*rest, stops)};
    *rest += part.len;
    return part;
}

static inline bool take_prefix(const char **rest, const char *prefix) {
    if (strncmp(*rest, prefix, strlen(prefix)) != 0) return false;
    *rest += strlen(prefix);
    return true;
}

#endif
