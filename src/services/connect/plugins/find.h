/* Finds the plug-ins of lists.h by their classes. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_FIND_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_FIND_H

#include "services/connect/interfaces/plugin.h"

/* Sets of kinds have a bit (1 << enum connect_kind) for each. */
enum { CONNECT_CONNECTORS = 1 << CONNECT_SOURCE | 1 << CONNECT_SINK, CONNECT_ALL_KINDS = 31 };

extern const struct connect_plugin *const connect_plugins[]; /* ends with NULL */

/* The name may lack the class's package, and then also the word for its kind: "FileStreamSinkConnector",
 * "FileStreamSink", "Json", "Cast$Value". NULL: there is none of these kinds, or the name is NULL. */
const struct connect_plugin *connect_plugin_find(const char *name, unsigned kinds);
/* Two vendors' classes can have the same short name. connect_plugin_find then returns the first. */
bool connect_plugin_is_called(const struct connect_plugin *plugin, const char *name);
/* The one that a mistyped name is most like, or NULL. */
const struct connect_plugin *connect_plugin_guess(const char *name, unsigned kinds);
/* Its class without the package. */
const char *connect_plugin_short_name(const struct connect_plugin *plugin);
/* The source or sink that connector.class names. NULL: only a Kafka Connect cluster can run it. */
const struct connect_plugin *connect_plugin_of(const struct connect_setting *settings, int n);

/* As the API says it: "source", "transformation". */
const char *connect_kind_name(enum connect_kind kind);

#endif
