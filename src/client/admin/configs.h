/* Configurations of topics, brokers and so on. */
#ifndef OTTLA_CLIENT_ADMIN_CONFIGS_H
#define OTTLA_CLIENT_ADMIN_CONFIGS_H

#include "api/describe_configs.h"
#include "api/incremental_alter_configs.h"
#include "api/list_config_resources.h"
#include "client/admin/admin.h"

/* org.apache.kafka.common.config.ConfigResource.Type */
enum config_type {
    CONFIG_TOPIC = 2,
    CONFIG_BROKER = 4,
    CONFIG_LOGGER = 8,
    CONFIG_CLIENT_METRICS = 16,
    CONFIG_GROUP = 32,
};

/* Is the value set on the resource itself, rather than a default? (The source in DescribeConfigs) */
bool config_is_own(int8_t source);
/* Its name in Kafka's ConfigEntry.ConfigSource. */
const char *config_source_name(int8_t source);
/* Configurations of brokers and loggers must be requested from the node itself. Returns its id, or -1 for
 * other types. */
int32_t config_broker(enum config_type type, struct kstr name);
/* Reads the configurations of n resources of one type. config_try returns 0 or an error of client_do;
 * config_ask returns 0 or ADMIN_FAILED. */
int config_try(struct admin *a, enum config_type type, const struct kstr *names, int n, bool docs,
               struct describe_configs_response *r);
int config_ask(struct admin *a, enum config_type type, const struct kstr *names, int n, bool docs,
               struct describe_configs_response *r);
/* false also if the topic's configuration cannot be read. It reports no failure. */
bool config_is_compacted(struct admin *a, const char *topic);
/* Lists the resources of a type (0: of all) that have a configuration. 0 or an error of client_do. */
int config_try_list(struct admin *a, int8_t type, struct list_config_resources_response *r);

enum { CONFIG_SET, CONFIG_DELETE, CONFIG_APPEND, CONFIG_SUBTRACT }; /* config_operation */
typedef struct incremental_alter_configs_request_alterable_config config_change;
typedef struct incremental_alter_configs_request_alter_configs_resource config_resource;

/* Changes n resources through the controller. 0, or ADMIN_FAILED after a line about `what`. */
int config_send_changes(struct admin *a, const char *what, const config_resource *v, int32_t n);

#endif
