/* Called by node_publish. Fills the cell that node_config() reads; logs take their new defaults by
 * replicas_reconfigure.
 *
 * A reader keeps the snapshot that it has taken until its work is done, so the configuration does not change
 * within one request. */
#include "node/server/control/dynamic_config.h"

#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/io/process/process.h"
#include "base/log.h"
#include "base/strbuf.h"
#include "kafka/config/own.h"
#include "kafka/config/state_keys.h"
#include "kafka/link/state.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/remote_decisions.h"
#include "node/server/node.h"

enum { SENTENCE_MAX = 64 << 10, ID_TEXT = 16 };

struct config_pair *config_set_pairs(const struct config_set *set, struct arena *a, int32_t *count) {
    int32_t n = set ? set->n : 0;
    struct config_pair *pairs = arena_calloc(a, (size_t)n + 1, sizeof *pairs);

    *count = 0;
    for (int32_t i = 0; pairs && i < n; i++) {
        const struct config_entry *entry = &set->entries[i];
        if (!config_key_is_reserved(kstr_of(entry->name)))
            pairs[(*count)++] = (struct config_pair){entry->name, entry->value};
    }
    return pairs;
}

static struct config_pair *pairs_of(const struct image *image, const char *resource, struct arena *a,
                                    int32_t *count) {
    struct config_pair *pairs =
        config_set_pairs(image_configs(image, CONFIG_BROKER, resource, strlen(resource)), a, count);
    ASSERT(pairs);
    return pairs;
}

/* A password in the metadata has passed through requests, batches and images, all in ordinary memory, on
 * every node. So it cannot be left out of a core dump by itself. `set` may be NULL. */
static void guard_passwords(const struct config_set *set) {
    for (int32_t i = 0; set && set->type == CONFIG_BROKER && i < set->n; i++) {
        const char *name = set->entries[i].name;
        bool secret = config_is_password(name) || link_key_is_reserved(kstr_of(name));
        if (secret && process_dump_no_memory())
            LOG_INFO("config", "the metadata has a password (%s), so core dumps leave out all memory", name);
    }
}

/* Apache Kafka and earlier releases store any key. resource: as `ottla config` names it. */
static void warn_of_stored_keys(const struct config_pair *pairs, int32_t n, enum own_place place,
                                const char *resource) {
    struct strbuf unshown;
    strbuf_init(&unshown, SENTENCE_MAX);
    for (const struct config_pair *pair = pairs; pair < pairs + n; pair++)
        if (!config_key_notes_loss(pair->name) && own_check(pair->name, pair->value, place, &unshown))
            LOG_WARN(
                "config",
                "%s was stored at run time, and has no effect; remove it with `ottla config unset broker "
                "%s %s`",
                pair->name, resource, pair->name);
    strbuf_free(&unshown);
}

static void put_in_force(struct node *n, const struct image *image) {
    char id[ID_TEXT];
    int32_t all_n, own_n;
    struct arena a;
    struct strbuf error;
    arena_init(&a, SIZE_MAX);
    strbuf_init(&error, SENTENCE_MAX);
    snprintf(id, sizeof id, "%d", n->id);
    const struct config_pair *all = pairs_of(image, "", &a, &all_n), *own = pairs_of(image, id, &a, &own_n);
    warn_of_stored_keys(all, all_n, OWN_FOR_ALL_BROKERS, "default");
    warn_of_stored_keys(own, own_n, OWN_FOR_ONE_BROKER, id);

    struct config *next = config_with_dynamic(n->config, all, all_n, own, own_n, &error);
    if (next) {
        config_cell_set(&n->current, next);
        n->hooks->config_changed(n);
    } else
        LOG_ERROR("config", "the dynamic configuration was not applied: %s", strbuf_str(&error));
    strbuf_free(&error);
    arena_free(&a);
}

void dynamic_config_load(struct node *n, const struct image *image) {
    pmap_each (const struct config_set, set, &image->configs) guard_passwords(set);
    put_in_force(n, image);
}

bool dynamic_config_apply(struct node *n, const struct image_delta *delta) {
    char id[ID_TEXT];
    bool changed = false;
    snprintf(id, sizeof id, "%d", n->id);
    for (int32_t i = 0; i < delta->configs_n; i++) {
        const struct config_change *c = &delta->configs[i];
        guard_passwords(c->after);
        changed |= c->type == CONFIG_BROKER && (!*c->resource || !strcmp(c->resource, id));
    }
    if (changed) put_in_force(n, delta->after);
    return changed;
}
