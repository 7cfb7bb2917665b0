/* Reads the source's topics that may hold the configurations of connectors
 * (client/service_copy/config_scan.h), and keeps the results for a minute. The work's thread. */
#ifndef OTTLA_NODE_SERVER_LINKS_CONFIG_SCANS_H
#define OTTLA_NODE_SERVER_LINKS_CONFIG_SCANS_H

#include "client/service_copy/config_scan.h"
#include "node/server/links/work.h"

/* Scans those of the topics that have no result yet. Each has one partition. Blocks. */
void config_scans_run(struct work *w, const source_topic *const *topics, int32_t n);
/* NULL: the topic could not be read. */
const struct config_scan *config_scans_result(const struct work *w, const source_topic *topic);
/* Forgets old results, but not how far a log was read. Not between a run and the use of its results. */
void config_scans_expire(struct work *w);

#endif
