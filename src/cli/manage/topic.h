/* Private to the topic verb. */
#ifndef OTTLA_CLI_MANAGE_TOPIC_H
#define OTTLA_CLI_MANAGE_TOPIC_H

#include "cli/admin.h"

int topic_describe(struct cli *c, struct admin *a);

struct metadata_response_metadata_response_topic;
/* Is it one of Kafka's internal topics, or of ottla's own? */
bool topic_is_internal(const struct metadata_response_metadata_response_topic *t);

#endif
