/* Settings of brokers and groups that are accepted, as in Apache Kafka, but that a user should be warned have
 * no effect. Pure. */
#ifndef OTTLA_KAFKA_CONFIG_UNSUPPORTED_H
#define OTTLA_KAFKA_CONFIG_UNSUPPORTED_H

#include <stdbool.h>

bool config_is_unsupported(const char *key);

#endif
