/* The prefix of our own keys for alerts. The node only passes them on to its console, which checks them. */
#ifndef OTTLA_KAFKA_CONFIG_ALERTS_H
#define OTTLA_KAFKA_CONFIG_ALERTS_H

#define CONFIG_ALERTS "ottla.alerts."
/* The prefix of the settings for the login with which `ottla web` reads and writes schemas. */
#define CONFIG_SCHEMAS_CLIENT "ottla.schemas.client."

#endif
