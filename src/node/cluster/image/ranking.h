/* Ranks the replicas of one topic as leaders, by the settings in an image (kafka/config/leadership.h). A
 * ranking borrows from its image. Pure; any thread. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_RANKING_H
#define OTTLA_NODE_CLUSTER_IMAGE_RANKING_H

#include "kafka/config/leadership.h"
#include "kafka/config/slow_mark.h"
#include "node/cluster/image/image.h"

struct ranking {
    const struct image *image;
    const struct config_set *demotions; /* the keys of all brokers; NULL: nobody is slow or in maintenance */
    struct kstr racks;
};

/* topic_configs: the topic's own settings, which need not be in the image yet; may be NULL. */
struct ranking ranking_of(const struct image *image, const struct config_set *topic_configs);
struct ranking ranking_of_topic(const struct image *image, const struct topic *t);

/* As leader_rank. */
int32_t ranking_rank(const struct ranking *r, int32_t broker);
/* The first of those with the lowest rank, whether it can lead or not; NO_LEADER if n is 0. */
int32_t ranking_best(const struct ranking *r, const int32_t *brokers, int32_t n);
/* Is a replica in sync whose rank is better than the leader's? */
bool ranking_outranks_leader(const struct ranking *r, int32_t leader, const int32_t *isr, int32_t isr_n);

/* The broker that a key of all brokers puts in maintenance or marks as slow; -1: it is another key. */
int32_t ranking_demoted_by(const char *key);
/* Either may be NULL. */
bool ranking_has_same_racks(const struct config_set *a, const struct config_set *b);

bool image_has_in_maintenance(const struct image *image, int32_t broker);
struct slow_mark image_slow_mark(const struct image *image, int32_t broker);
bool image_has_slow_marks(const struct image *image);

/* Has a node registered with RANKING_FEATURE? */
bool features_have_ranking(const struct feature_range *features, int32_t n);
/* Have all unfenced brokers? Otherwise nobody counts as slow, because the evidence would be one-sided. */
bool image_brokers_report_delays(const struct image *image);

#endif
