/* A probe is a request by which ottla's console, alerts or commands look at the cluster, and whose refusal
 * they expect: a topic may not exist yet, or the user may lack a right. It carries an empty tagged field in
 * its header, so that a broker can keep it out of the refusals of clients
 * (node/server/observe/clients/complaints.h). The client id has no say in that, because anybody can set it in
 * a file. The tag is sent only to ottla's nodes. */
#ifndef OTTLA_KAFKA_WIRE_PROBE_H
#define OTTLA_KAFKA_WIRE_PROBE_H

#include <string.h>

#include "kafka/wire/api.h"

enum { PROBE_TAG = 10000 }; /* far above the tags that Apache Kafka counts up from 0 */

/* A request that reads records or changes something is never a probe, whatever its header says. */
static inline bool api_may_probe(const struct api *api) {
    if (api->key == API_METADATA || api->key == API_OFFSET_FETCH || api->key == API_SCRUB_LOGS) return true;
    return strstr(api->name, "Describe") || !strncmp(api->name, "List", strlen("List"));
}

#endif
