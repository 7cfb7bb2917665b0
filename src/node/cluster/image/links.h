/* The links and mirrors of an image (kafka/link/state.h). Any thread. */
#ifndef OTTLA_NODE_CLUSTER_IMAGE_LINKS_H
#define OTTLA_NODE_CLUSTER_IMAGE_LINKS_H

#include "kafka/link/state.h"
#include "node/cluster/image/image.h"

/* The entries `ottla.link.NAME`, in order of names; *n of them. They live as long as the image. Cheap enough
 * to ask of every image. */
const struct config_entry *image_link_entries(const struct image *i, int32_t *n);
/* One of those entries, parsed; as link_config_parse. */
int image_link_parse(const struct config_entry *entry, struct arena *a, struct link_config *link);
/* The link of this name: 0, OE_NOTFOUND, or an error of link_config_parse. */
int image_link(const struct image *i, struct kstr name, struct arena *a, struct link_config *link);
/* Its commit_fence, without the cost of parsing it; zero if there is no such link. */
struct uuid image_link_commit_fence(const struct image *i, struct kstr name);

/* State MIRROR_NONE: the topic has nothing to do with a link or a restore. */
struct mirror_config image_mirror(const struct image *i, const struct topic *t);

struct linked_topic {
    const struct topic *topic;
    struct mirror_config mirror;
};

/* The topics that have the key, in any state and in order of names; with `link_id`, only those of that link
 * or restore. Looks at every configured resource. Returns their number, or OE_NOMEM if the arena is full. */
int32_t image_linked_topics(const struct image *i, const struct uuid *link_id, struct arena *a,
                            struct linked_topic **topics);

#endif
