/* The ids of a few nodes, such as those that an alert blames. A value, which begins as {0}. Pure. */
#ifndef OTTLA_SERVICES_HEALTH_SURVEY_NODE_SET_H
#define OTTLA_SERVICES_HEALTH_SURVEY_NODE_SET_H

#include "base/id_list.h"

enum { NODE_SET_MAX = 16 };

struct node_set {
    int32_t ids[NODE_SET_MAX]; /* ascending */
    int32_t n;
    bool is_partial; /* there are more than these */
};

static inline bool node_set_has(const struct node_set *set, int32_t id) {
    return id_list_has(set->ids, set->n, id);
}

static inline void node_set_add(struct node_set *set, int32_t id) {
    if (node_set_has(set, id)) return;
    if (set->n == NODE_SET_MAX) {
        set->is_partial = true;
        return;
    }

    int32_t at = set->n++;
    for (; at > 0 && set->ids[at - 1] > id; at--) set->ids[at] = set->ids[at - 1];
    set->ids[at] = id;
}

static inline void node_set_add_all(struct node_set *set, const int32_t *ids, int32_t n) {
    for (int32_t i = 0; i < n; i++) node_set_add(set, ids[i]);
}

#endif
