/* The switch for repairs of damaged logs. It is a key of ottla's own that may change at run time, for one
 * broker or for all. Logs get its value with their configuration (topic_config.h). */
#ifndef OTTLA_KAFKA_CONFIG_REPAIR_H
#define OTTLA_KAFKA_CONFIG_REPAIR_H

#include "kafka/config/def.h"

#define CONFIG_REPAIR_ENABLE "ottla.repair.enable"

/* The definition of a broker's key, be it Kafka's or one of ours that may change at run time; NULL: the name
 * is not known. Static memory. */
const struct config_def *config_broker_def(const char *name);

#endif
