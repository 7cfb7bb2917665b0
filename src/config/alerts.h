/* The prefix of our own keys for alerts. The node only passes them on to its console, which checks them. */
#ifndef OTTLA_CONFIG_ALERTS_H
#define OTTLA_CONFIG_ALERTS_H

#define CONFIG_ALERTS "ottla.alerts."

#endif
