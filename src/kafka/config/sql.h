/* The keys of the SQL service. The server only hands them to `ottla web`, which checks them
 * (services/sql/wire/settings.h). */
#ifndef OTTLA_KAFKA_CONFIG_SQL_H
#define OTTLA_KAFKA_CONFIG_SQL_H

#include <string.h>

#define CONFIG_SQL "ottla.sql."
#define CONFIG_SQL_LISTENERS CONFIG_SQL "listeners"

/* What follows the prefix; NULL: it is another key. */
static inline const char *config_sql_name(const char *key) {
    return strncmp(key, CONFIG_SQL, sizeof CONFIG_SQL - 1) ? NULL : key + sizeof CONFIG_SQL - 1;
}

#endif
