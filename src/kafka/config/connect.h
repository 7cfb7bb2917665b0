/* The keys of connectors. The server only hands them to `ottla web`, which checks them
 * (services/connect/runtime/settings.h). */
#ifndef OTTLA_KAFKA_CONFIG_CONNECT_H
#define OTTLA_KAFKA_CONFIG_CONNECT_H

#include <string.h>

#define CONFIG_CONNECT "ottla.connect."

/* What follows the prefix; NULL: it is another key. */
static inline const char *config_connect_name(const char *key) {
    return strncmp(key, CONFIG_CONNECT, sizeof CONFIG_CONNECT - 1) ? NULL : key + sizeof CONFIG_CONNECT - 1;
}

#endif
