/* What every part may ask of its node. lifecycle/ starts and stops it. */
#include "node/server/node.h"

#include <string.h>

#include "kafka/features/version.h"

struct image *node_image(struct node *n) {
    mutex_lock(&n->image_lock);
    struct image *i = image_ref(n->image);
    mutex_unlock(&n->image_lock);
    return i;
}

void node_set_image(struct node *n, struct image *image) {
    image_ref(image);
    mutex_lock(&n->image_lock);
    struct image *before = n->image;
    n->image = image;
    mutex_unlock(&n->image_lock);
    image_unref(before);
}

int16_t node_latest_mv(const struct node *n) {
    return config_bool(n->config, CFG_UNSTABLE_FEATURE_VERSIONS_ENABLE) ? MV_TESTING : MV_LATEST;
}

const struct node_endpoint *node_endpoint(const struct node *n, const char *listener) {
    for (int i = 0; i < n->endpoints_n; i++)
        if (!strcmp(n->endpoints[i].listener, listener)) return &n->endpoints[i];
    return NULL;
}
