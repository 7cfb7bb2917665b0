/* The keys that connectors have besides those of their plug-ins. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_COMMON_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_COMMON_H

#include "services/connect/config/key.h"

extern const struct connect_key connect_source_keys[];
extern const struct connect_key connect_sink_keys[];

/* After a prefix. */
extern const struct connect_key connect_stage_keys[];       /* transforms.ALIAS. */
extern const struct connect_key connect_predicate_keys[];   /* predicates.ALIAS. */
extern const struct connect_key connect_topic_group_keys[]; /* topic.creation.GROUP. */
extern const struct connect_key connect_conversion_keys[];  /* key.converter., and the other two */

/* Where a form shows one of a source's or a sink's common keys: "Error Handling". */
const char *connect_common_group(const char *name);

#endif
