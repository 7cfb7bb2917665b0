#include "node/cluster/image/ranking.h"

#include <string.h>

#include "base/search.h"

static const struct config_set *keys_of_all_brokers(const struct image *image) {
    return image_configs(image, CONFIG_BROKER, "", 0);
}

static bool has_key_with_prefix(const struct config_set *keys, const char *prefix) {
    if (!keys) return false;

    int32_t first = lower_bound(i, keys->n, strcmp(keys->entries[i].name, prefix) < 0);
    return first < keys->n && !strncmp(keys->entries[first].name, prefix, strlen(prefix));
}

static bool has_maintenance_of(const struct config_set *keys, int32_t broker) {
    char key[MAINTENANCE_KEY_MAX];
    return keys && config_set_get(keys, maintenance_key(broker, key));
}

bool image_has_in_maintenance(const struct image *image, int32_t broker) {
    return has_maintenance_of(keys_of_all_brokers(image), broker);
}

struct slow_mark image_slow_mark(const struct image *image, int32_t broker) {
    char key[SLOW_KEY_MAX];
    return slow_mark_parse(config_set_get(keys_of_all_brokers(image), slow_key(broker, key)));
}

bool image_has_slow_marks(const struct image *image) {
    return has_key_with_prefix(keys_of_all_brokers(image), SLOW_KEY);
}

bool features_have_ranking(const struct feature_range *features, int32_t n) {
    for (int32_t i = 0; i < n; i++)
        if (!strcmp(features[i].name, RANKING_FEATURE)) return true;
    return false;
}

bool image_brokers_report_delays(const struct image *image) {
    for (int32_t i = 0; i < image_brokers_n(image); i++) {
        const struct broker *b = image_broker_at(image, i);
        if (!b->fenced && !features_have_ranking(b->features, b->features_n)) return false;
    }
    return true;
}

struct ranking ranking_of(const struct image *image, const struct config_set *topic_configs) {
    const struct config_set *keys = keys_of_all_brokers(image);
    const char *racks = config_set_get(topic_configs, LEADER_RACKS_KEY);
    if (!racks) racks = config_set_get(keys, LEADER_RACKS_KEY);

    bool has_demotions = has_key_with_prefix(keys, MAINTENANCE_KEY) || has_key_with_prefix(keys, SLOW_KEY);
    return (struct ranking){image, has_demotions ? keys : NULL, kstr_of(racks)};
}

struct ranking ranking_of_topic(const struct image *image, const struct topic *t) {
    return ranking_of(image, image_configs(image, CONFIG_TOPIC, t->name, (size_t)t->name_len));
}

int32_t ranking_rank(const struct ranking *r, int32_t broker) {
    char key[SLOW_KEY_MAX];
    unsigned demotions = 0;
    if (has_maintenance_of(r->demotions, broker)) demotions |= DEMOTED_FOR_MAINTENANCE;
    if (r->demotions && config_set_get(r->demotions, slow_key(broker, key))) demotions |= DEMOTED_AS_SLOW;

    const struct broker *b = r->racks.len > 0 ? image_broker(r->image, broker) : NULL;
    return leader_rank(demotions, kstr_of(b ? b->rack : NULL), r->racks);
}

int32_t ranking_best(const struct ranking *r, const int32_t *brokers, int32_t n) {
    int32_t best = NO_LEADER, best_rank = INT32_MAX;
    for (int32_t i = 0; i < n && best_rank > 0; i++) {
        int32_t rank = ranking_rank(r, brokers[i]);
        if (rank >= best_rank) continue;
        best = brokers[i];
        best_rank = rank;
    }
    return best;
}

bool ranking_outranks_leader(const struct ranking *r, int32_t leader, const int32_t *isr, int32_t isr_n) {
    int32_t rank = leader == NO_LEADER ? 0 : ranking_rank(r, leader);
    return rank > 0 && isr_n > 0 && ranking_rank(r, ranking_best(r, isr, isr_n)) < rank;
}

/* ---- changes ---- */

int32_t ranking_demoted_by(const char *key) {
    int32_t broker = maintenance_broker_of(key);
    return broker >= 0 ? broker : slow_broker_of(kstr_of(key));
}

bool ranking_has_same_racks(const struct config_set *a, const struct config_set *b) {
    const char *one = config_set_get(a, LEADER_RACKS_KEY), *other = config_set_get(b, LEADER_RACKS_KEY);
    return one && other ? !strcmp(one, other) : one == other;
}
