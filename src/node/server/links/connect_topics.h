/* Keeps a link from mirroring the source's renamed topics of connectors, which hold passwords
 * (client/services/renamed.h). It knows them by the settings of the source's nodes, and by their marks. A
 * mirror that exists stays, and a topic that --topics lists by name is mirrored. The work's thread. */
#ifndef OTTLA_NODE_SERVER_LINKS_CONNECT_TOPICS_H
#define OTTLA_NODE_SERVER_LINKS_CONNECT_TOPICS_H

#include "api/describe_configs.h"
#include "node/server/links/work.h"

/* For work_read_source: fills w->connect_topics. Blocks. A source that does not answer is no error, because
 * topics_sync looks for the mark again before it creates a mirror. */
void connect_topics_find(struct work *w);
/* Adds the topic to that list if its mark keeps it from being mirrored, and returns whether it does. */
bool connect_topics_add_if_marked(struct work *w,
                                  const struct describe_configs_response_describe_configs_result *topic);
bool connect_topics_has(const struct work *w, struct kstr name);

#endif
