/* The keys of the REST API. The server only hands them to `ottla web`, which checks them
 * (services/host/settings.h). */
#ifndef OTTLA_KAFKA_CONFIG_REST_H
#define OTTLA_KAFKA_CONFIG_REST_H

#include <string.h>

#define CONFIG_REST "ottla.rest."
#define CONFIG_REST_READ_ONLY CONFIG_REST "read.only"

/* What follows the prefix; NULL: it is another key. */
static inline const char *config_rest_name(const char *key) {
    return strncmp(key, CONFIG_REST, sizeof CONFIG_REST - 1) ? NULL : key + sizeof CONFIG_REST - 1;
}

#endif
