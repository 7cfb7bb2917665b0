/* Keeps a link from mirroring the source's renamed topics of connectors, which hold passwords
 * (client/service_copy/renamed.h). It knows them by the settings of the source's nodes, by their marks, and
 * by their records. A mirror that exists stays, and a topic that --topics lists by name is mirrored. The
 * work's thread. */
#ifndef OTTLA_NODE_SERVER_LINKS_CONNECT_TOPICS_H
#define OTTLA_NODE_SERVER_LINKS_CONNECT_TOPICS_H

#include "api/describe_configs.h"
#include "node/server/links/work.h"

/* For work_read_source: fills w->connect_topics. Blocks. A source that does not answer is no error, because
 * topics_sync calls connect_topics_judge before it creates a mirror. */
void connect_topics_find(struct work *w);

enum connect_verdict { CONNECT_TOPIC_MIRRORED, CONNECT_TOPIC_LEFT_OUT, CONNECT_TOPIC_UNREAD };

/* May the topic with these settings get a mirror? It adds one that is left out to that list. No I/O. */
enum connect_verdict connect_topics_judge(
    struct work *w, const struct describe_configs_response_describe_configs_result *topic);
bool connect_topics_has(const struct work *w, struct kstr name);

#endif
