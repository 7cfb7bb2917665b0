/* The routes of Kafka Connect's REST API (docs/reference/data/connectors.md). Its GET / is the web process's
 * own. */
#ifndef OTTLA_SERVICES_CONNECT_API_ROUTES_H
#define OTTLA_SERVICES_CONNECT_API_ROUTES_H

#include "services/http/route.h"

#define ONE_CONNECTOR "/connectors/{connector}"
#define ONE_PLUGIN "/connector-plugins/{plugin}"

/* clang-format off */
#define CONNECT_ROUTES(ROUTE) \
    ROUTE(GET, "/health", kc_health, 0, "whether connectors can be managed here", "") \
    ROUTE(GET, "/connectors", kc_list, 0, "the connectors", "Describe on the cluster") \
    ROUTE(POST, "/connectors", kc_create, 0, \
          "create a connector", "Alter on the cluster; Read, Write or Create on the connector's topics") \
    ROUTE(GET, ONE_CONNECTOR, kc_describe, 0, \
          "a connector's configuration and tasks", "Describe on the cluster") \
    ROUTE(DELETE, ONE_CONNECTOR, kc_delete, 0, \
          "delete a connector; its offsets are kept", "Alter on the cluster") \
    ROUTE(GET, ONE_CONNECTOR "/config", kc_config, 0, \
          "a connector's configuration", "Describe on the cluster") \
    ROUTE(PUT, ONE_CONNECTOR "/config", kc_put_config, 0, \
          "replace a connector's configuration, or create the connector", \
          "Alter on the cluster; Read, Write or Create on the connector's topics") \
    ROUTE(PATCH, ONE_CONNECTOR "/config", kc_patch_config, 0, \
          "change keys of a connector's configuration; null removes a key", \
          "Alter on the cluster; Read, Write or Create on the connector's topics") \
    ROUTE(GET, ONE_CONNECTOR "/status", kc_status, 0, \
          "the state of a connector and its tasks", "Describe on the cluster") \
    ROUTE(PUT, ONE_CONNECTOR "/pause", kc_pause, 0, "pause a connector", "Alter on the cluster") \
    ROUTE(PUT, ONE_CONNECTOR "/resume", kc_resume, 0, \
          "resume a paused or stopped connector", "Alter on the cluster") \
    ROUTE(PUT, ONE_CONNECTOR "/stop", kc_stop, 0, \
          "stop a connector and shut down its tasks", "Alter on the cluster") \
    ROUTE(POST, ONE_CONNECTOR "/restart", kc_restart, 0, \
          "restart a connector, with or without its tasks", "Alter on the cluster") \
    ROUTE(GET, ONE_CONNECTOR "/tasks", kc_tasks, 0, \
          "the configurations of a connector's tasks", "Describe on the cluster") \
    ROUTE(GET, ONE_CONNECTOR "/tasks/{task}/status", kc_task_status, 0, \
          "a task's state", "Describe on the cluster") \
    ROUTE(POST, ONE_CONNECTOR "/tasks/{task}/restart", kc_restart_task, 0, \
          "restart a task", "Alter on the cluster") \
    ROUTE(GET, ONE_CONNECTOR "/offsets", kc_offsets, 0, "a connector's offsets", "Describe on the cluster") \
    ROUTE(PATCH, ONE_CONNECTOR "/offsets", kc_alter_offsets, 0, \
          "change the offsets of a stopped connector", "Alter on the cluster") \
    ROUTE(DELETE, ONE_CONNECTOR "/offsets", kc_reset_offsets, 0, \
          "reset the offsets of a stopped connector", "Alter on the cluster") \
    ROUTE(GET, ONE_CONNECTOR "/topics", kc_topics, 0, \
          "the topics that a connector has used", "Describe on the cluster") \
    ROUTE(PUT, ONE_CONNECTOR "/topics/reset", kc_reset_topics, 0, \
          "clear the list of topics that a connector has used", "Alter on the cluster") \
    ROUTE(GET, "/connector-plugins", kc_plugins, 0, "the built-in plugins", "") \
    ROUTE(GET, ONE_PLUGIN "/config", kc_plugin_keys, 0, "the configuration keys of a plugin", "") \
    ROUTE(PUT, ONE_PLUGIN "/config/validate", kc_validate, 0, \
          "check a connector's configuration", \
          "Alter on the cluster; Read, Write or Create on the connector's topics")
/* clang-format on */

CONNECT_ROUTES(ROUTE_DECLARE)

#endif
