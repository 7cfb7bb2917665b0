/* All plug-ins. A new one is a row PLUGIN(its struct, the name of its constant), which also declares it. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_LISTS_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_LISTS_H

#include "services/connect/plugin/converter.h"
#include "services/connect/plugin/sink.h"
#include "services/connect/plugin/source.h"
#include "services/connect/plugin/transform.h"

/* clang-format off */
#define CONNECT_PLUGINS(PLUGIN) \
    /* files */ \
    PLUGIN(connect_source, file_stream_source) \
    PLUGIN(connect_sink, file_stream_sink) \
    /* PostgreSQL in */ \
    /* PostgreSQL out */ \
    PLUGIN(connect_sink, postgres_sink) \
    /* HTTP and objects */ \
    /* converters */ \
    /* transformations */ \
    /* predicates */ \
    /* the end */
/* clang-format on */

#define CONNECT_PLUGIN_DECLARE(type, name) extern const struct type name;
CONNECT_PLUGINS(CONNECT_PLUGIN_DECLARE)

#endif
