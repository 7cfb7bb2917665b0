/* The routes of Kafka Connect's REST API (docs/reference/data/connectors.md). Its GET / is the web process's
 * own. */
#ifndef OTTLA_SERVICES_CONNECT_API_ROUTES_H
#define OTTLA_SERVICES_CONNECT_API_ROUTES_H

#include "services/http/route.h"

#define ONE_CONNECTOR "/connectors/{connector}"
#define ONE_PLUGIN "/connector-plugins/{plugin}"

/* clang-format off */
#define CONNECT_ROUTES(ROUTE) \
    ROUTE(GET, "/health", kc_health, 0, "whether connectors can be managed here") \
    ROUTE(GET, "/connectors", kc_list, 0, "the connectors") \
    ROUTE(POST, "/connectors", kc_create, 0, "create one") \
    ROUTE(GET, ONE_CONNECTOR, kc_describe, 0, "its configuration and tasks") \
    ROUTE(DELETE, ONE_CONNECTOR, kc_delete, 0, "delete it; its offsets stay") \
    ROUTE(GET, ONE_CONNECTOR "/config", kc_config, 0, "its configuration") \
    ROUTE(PUT, ONE_CONNECTOR "/config", kc_put_config, 0, "replace it, or create the connector") \
    ROUTE(PATCH, ONE_CONNECTOR "/config", kc_patch_config, 0, "change some keys; null removes one") \
    ROUTE(GET, ONE_CONNECTOR "/status", kc_status, 0, "its state, and that of its tasks") \
    ROUTE(PUT, ONE_CONNECTOR "/pause", kc_pause, 0, "pause its tasks") \
    ROUTE(PUT, ONE_CONNECTOR "/resume", kc_resume, 0, "run it after a pause or a stop") \
    ROUTE(PUT, ONE_CONNECTOR "/stop", kc_stop, 0, "end its tasks") \
    ROUTE(POST, ONE_CONNECTOR "/restart", kc_restart, 0, "restart it, with or without its tasks") \
    ROUTE(GET, ONE_CONNECTOR "/tasks", kc_tasks, 0, "its tasks' configurations") \
    ROUTE(GET, ONE_CONNECTOR "/tasks/{task}/status", kc_task_status, 0, "a task's state") \
    ROUTE(POST, ONE_CONNECTOR "/tasks/{task}/restart", kc_restart_task, 0, "restart a task") \
    ROUTE(GET, ONE_CONNECTOR "/offsets", kc_offsets, 0, "how far it has come") \
    ROUTE(PATCH, ONE_CONNECTOR "/offsets", kc_alter_offsets, 0, "change that, while it is stopped") \
    ROUTE(DELETE, ONE_CONNECTOR "/offsets", kc_reset_offsets, 0, "forget that, while it is stopped") \
    ROUTE(GET, ONE_CONNECTOR "/topics", kc_topics, 0, "the topics that it has used") \
    ROUTE(PUT, ONE_CONNECTOR "/topics/reset", kc_reset_topics, 0, "empty that list") \
    ROUTE(GET, "/connector-plugins", kc_plugins, 0, "the classes that are built in") \
    ROUTE(GET, ONE_PLUGIN "/config", kc_plugin_keys, 0, "the keys of one") \
    ROUTE(PUT, ONE_PLUGIN "/config/validate", kc_validate, 0, "check a connector's configuration")
/* clang-format on */

CONNECT_ROUTES(ROUTE_DECLARE)

#endif
