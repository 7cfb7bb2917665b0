/* What connectors, converters, transformations and predicates have in common. All are built in: the lists of
 * src/services/connect/plugins/ name them. */
#ifndef OTTLA_SERVICES_CONNECT_INTERFACES_PLUGIN_H
#define OTTLA_SERVICES_CONNECT_INTERFACES_PLUGIN_H

#include "services/connect/config/guards.h"
#include "services/connect/config/key.h"
#include "services/connect/data/error.h"
#include "services/connect/data/record.h"

enum connect_kind { CONNECT_SOURCE, CONNECT_SINK, CONNECT_CONVERTER, CONNECT_TRANSFORM, CONNECT_PREDICATE };

/* The first member of the struct for its kind. */
struct connect_plugin {
    enum connect_kind kind;
    const char *class_name;         /* whole: "org.apache.kafka.connect.transforms.Cast$Value" */
    const char *summary;            /* a few words for a list */
    const struct connect_key *keys; /* end with a NULL name */
    /* What the keys' own checks cannot see; called only if those have passed. A connector may block for some
     * seconds, to try its target. Any thread; may be NULL. */
    void (*validate)(const struct connect_config *config, const struct connect_guards *guards,
                     struct connect_problems *problems);
    /* Adds the warnings and problems that follow from the values alone. Unlike a connector's `validate` it is
     * pure, so it also runs when a task starts and when a status is shown. Any thread; may be NULL. */
    void (*review)(const struct connect_config *config, struct connect_problems *problems);
};

#endif
