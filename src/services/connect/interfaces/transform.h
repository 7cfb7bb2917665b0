/* Transformations, which change or drop one record at a time, and the predicates that say where they
 * apply. Neither blocks. */
#ifndef OTTLA_SERVICES_CONNECT_INTERFACES_TRANSFORM_H
#define OTTLA_SERVICES_CONNECT_INTERFACES_TRANSFORM_H

#include "services/connect/interfaces/task.h"

struct connect_transform {
    struct connect_plugin plugin;
    bool is_for_key; /* its class ends with $Key */

    int (*start)(const struct connect_transform *transform, struct connect_task *task,
                 const struct connect_config *config, void **instance, struct connect_error *error);
    /* Changes *record. What is new is in the arena, or lives as long as the instance. *is_dropped is false
     * when it is called. */
    int (*apply)(void *instance, struct connect_record *record, struct arena *arena, bool *is_dropped,
                 struct connect_error *error);
    void (*stop)(void *instance);
};

struct connect_predicate {
    struct connect_plugin plugin;

    int (*start)(const struct connect_config *config, void **instance, struct connect_error *error);
    bool (*test)(void *instance, const struct connect_record *record);
    void (*stop)(void *instance);
};

#endif
