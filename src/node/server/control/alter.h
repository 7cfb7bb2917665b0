/* The part of AlterConfigs and IncrementalAlterConfigs that a broker handles before it asks the controller:
 * it refuses malformed requests, checks changes of this broker or of all brokers against the configuration in
 * force, and answers BROKER_LOGGER itself. Resources that are not `answered` then go to the controller.
 * ConfigAdminManager, RuntimeLoggerManager. */
#ifndef OTTLA_NODE_SERVER_CONTROL_ALTER_H
#define OTTLA_NODE_SERVER_CONTROL_ALTER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

struct hashmap;
struct request;

enum alter_op { ALTER_SET, ALTER_DELETE, ALTER_APPEND, ALTER_SUBTRACT }; /* AlterConfigOp.OpType */

struct alter_item {
    struct kstr name, value;
    int8_t op;
};

struct alter_resource {
    struct kstr name;
    const struct alter_item *items;
    int32_t items_n;
    int8_t type;
    bool answered;
    int16_t error;
    struct kstr message; /* null: none */
};

/* replace: the items are the whole configuration (AlterConfigs), all of them ALTER_SET. False: out of memory.
 * A change of CONFIG_BROKER may read files, so it must be checked in a job. */
bool alter_check(struct request *r, bool replace, bool validate_only, struct alter_resource *resources,
                 int32_t n);

/* The resources that the controller was asked about, by type and name, to be freed: it answers them in an
 * order of its own. Until it has answered, they count as failed. */
void alter_index(struct request *r, struct alter_resource *resources, int32_t n, struct hashmap *index);
/* The controller's answer for one resource. */
void alter_take(struct request *r, const struct hashmap *index, int8_t type, struct kstr name, int16_t error,
                struct kstr message);

#endif
