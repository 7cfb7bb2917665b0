/* Which nodes take part in elections that ask the replicas. Apache Kafka and older versions of ottla
 * do not. Any thread. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_REPORTS_H
#define OTTLA_NODE_CLUSTER_IMAGE_REPORTS_H

#include <string.h>

#include "kafka/wire/log_summary.h"
#include "node/cluster/image/image.h"

static inline bool features_have_reports(const struct feature_range *supported, int32_t n) {
    for (int32_t i = n; i--;) /* ottla's own come last */
        if (!strcmp(supported[i].name, REPORTS_FEATURE)) return true;
    return false;
}

static inline bool controller_node_takes_reports(const struct controller_node *node) {
    return features_have_reports(node->features, node->features_n);
}

/* Do the brokers of all its replicas report their logs? One that is not registered makes no difference. */
static inline bool image_replicas_report(const struct image *image, const struct partition *p) {
    for (int32_t i = 0; i < p->replicas_n; i++) {
        const struct broker *b = image_broker(image, p->replicas[i]);
        if (b && !features_have_reports(b->features, b->features_n)) return false;
    }
    return true;
}

#endif
