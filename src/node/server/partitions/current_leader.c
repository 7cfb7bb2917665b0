/* See current_leader.h. Called by produce, fetch and the share APIs when an answer says that this node does
 * not lead. */
#include "node/server/partitions/current_leader.h"

#include <string.h>

#include "node/cluster/image/image.h"
#include "node/replica/replica.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/server/partitions/lookup.h"

void current_leader(struct request *r, const struct uuid *id, struct kstr topic, int32_t partition,
                    int32_t *leader, int32_t *epoch) {
    struct replica *p = lookup_to_count(r->node, id, topic, partition);
    *leader = *epoch = -1;
    if (p && !replica_recovers(p)) {        /* it knows of a change a moment before everyone does */
        *leader = replica_led_by(p, epoch); /* the burst may hold its lock, or another's */
        return;
    }
    const struct image *image = request_image(r);
    const struct topic *t = id              ? image_topic_by_id(image, id)
                            : topic.len > 0 ? image_topic_by_name(image, topic.s, (size_t)topic.len)
                                            : NULL;
    const struct partition *now = t ? topic_partition(t, partition) : NULL;
    if (!now) return;
    *leader = now->leader;
    *epoch = now->leader_epoch;
}

void leader_nodes_add(struct request *r, struct leader_nodes *l, int32_t id) {
    for (int32_t i = 0; i < l->n; i++)
        if (l->v[i].id == id) return;
    const struct broker *b = id >= 0 ? image_broker(request_image(r), id) : NULL;
    const struct endpoint *e = b && !b->fenced ? broker_endpoint(b, request_listener(r)) : NULL;
    if (!e) return;
    if (l->n == l->cap) {
        int32_t cap = l->cap ? 2 * l->cap : 4;
        struct leader_node *v = request_array(r, (size_t)cap, sizeof *v);
        if (!v) return; /* the client asks for metadata */
        if (l->n) memcpy(v, l->v, (size_t)l->n * sizeof *v);
        l->v = v;
        l->cap = cap;
    }
    l->v[l->n++] = (struct leader_node){
        .id = id, .port = e->port, .host = kstr_of(e->host), .rack = b->rack ? kstr_of(b->rack) : KSTR_NULL};
}
