#include "node/server/links/links.h"

#include "base/mem.h"
#include "node/cluster/image/delta.h"
#include "node/server/links/refill.h"
#include "node/server/links/work.h"
#include "node/server/node.h"

struct links *links_create(struct node *n) {
    struct links *links = xcalloc(1, sizeof *links);
    links->node = n;
    mutex_init(&links->lock);
    random_seed(&links->random, n->seed + 8);
    return links;
}

void links_load(struct links *links, const struct image *image) {
    links->loaded = true;
    drivers_start(links, image);
    refills_start(links, image);
}

void links_apply(struct links *links, const struct image_delta *delta) {
    bool concerns_drivers = delta->brokers_changed;
    for (int32_t i = 0; i < delta->configs_n; i++)
        concerns_drivers |= delta->configs[i].type == CONFIG_BROKER;

    if (links->loaded && concerns_drivers) drivers_start(links, delta->after);
    if (links->loaded && delta->configs_n) refills_start(links, delta->after);
}

void links_stop(struct links *links) {
    if (links) tasks_stop(links);
}

void links_destroy(struct links *links) {
    if (!links) return;
    tasks_stop(links);
    vec_free(&links->drivers);
    mutex_destroy(&links->lock);
    free(links);
}
