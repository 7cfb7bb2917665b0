/* Kafka by REST, with the paths, fields and codes of Confluent's REST API v3. What its answers have in
 * common: each resource has its kind, its URL, and the URLs of related resources. */
#ifndef OTTLA_SERVICES_REST_V3_V3_H
#define OTTLA_SERVICES_REST_V3_V3_H

#include "api/metadata.h"
#include "services/http/request.h"

/* Is the route's {cluster}, its first argument, the cluster behind this process? *id gets its id. false: an
 * error answer is set. */
bool v3_cluster(struct web_request *q, struct kstr *id);
/* The same, and what the cluster says of a topic, in one request. The topic is not checked yet. */
bool v3_cluster_and_topic(struct web_request *q, struct kstr topic, struct metadata_response *r);
/* Does the topic exist, according to that response? false: an error answer is set. */
bool v3_check_topic(struct web_request *q, struct kstr topic, const struct metadata_response *r);

/* The running broker that the route's second argument names, in the arena. NULL: an error answer is set. */
const struct metadata_response_metadata_response_broker *v3_broker(struct web_request *q);

/* Below, `path` is what follows /v3/clusters/ID/, already encoded (v3_path), and `name` what follows the
 * cluster in a resource name: "topic=orders/partition=0". "" is the cluster itself. */

/* Begins an object with kind, metadata and cluster_id; json_close ends it. */
void v3_open(struct web_request *q, const char *kind, struct kstr cluster, const char *path,
             const char *name);
/* Begins a list with kind, metadata and data; v3_close_list ends it. */
void v3_open_list(struct web_request *q, const char *kind, struct kstr cluster, const char *path);
void v3_close_list(struct web_request *q);
/* "key":{"related":address} */
void v3_related(struct web_request *q, const char *key, struct kstr cluster, const char *path);

/* A text in the arena. Like printf with only %s, %d, and two that take a struct kstr *: %S encodes it for an
 * address, %R leaves it as it is. */
const char *v3_path(struct web_request *q, const char *format, ...);

/* Metadata of one topic, or, with name null, of all. false: an error answer is set, also for a topic that
 * does not exist. */
bool v3_metadata(struct web_request *q, struct kstr topic, struct metadata_response *r);

/* Keeps a request from changing one of ottla's own topics, or deleting one of Kafka's internal ones, unless
 * its query says force=true. That prevents accidents; the ACLs do the rest. false: an error answer is set. */
bool v3_may_change(struct web_request *q, struct kstr topic);

/* Refuses an object with a stray member (lenient_stray_member). false: an error answer is set. */
bool v3_check_members(struct web_request *q, const struct jvalue *object, const char *known);
/* Why such an object is refused, in the arena; NULL: it is not. */
const char *v3_why_stray(struct web_request *q, const struct jvalue *object, const char *known);

void v3_sort_partitions(struct metadata_response_metadata_response_topic *t);
/* The first offset of a partition, and the next one. false: an error answer is set. */
bool v3_offsets(struct web_request *q, struct kstr topic,
                const struct metadata_response_metadata_response_partition *p, int64_t *first, int64_t *next);

#endif
