/* Private to config/: the inside of a snapshot. */
#ifndef OTTLA_KAFKA_CONFIG_INTERNAL_H
#define OTTLA_KAFKA_CONFIG_INTERNAL_H

#include <string.h>

#include "base/arena.h"
#include "kafka/config/config.h"

struct config {
    atomic_uint refs;
    bool published;                       /* has been in a cell */
    bool no_file;                         /* started without server.properties */
    bool has_jvm_agents;                  /* one of which may be the JMX exporter */
    const struct config_outside *outside; /* or NULL */
    struct arena arena;
    struct config_layer fixed, cluster,
        broker;                  /* as given, broker.id and node.id filled in from each other */
    struct config_layer current; /* what is in force */
    struct config_layer tidy;    /* the same, as its readers get it */
    struct config_value values[CFG_COUNT];
    struct config_node node;
    struct listeners listeners;
};

/* node.c: fills c->node from the values. listeners.c comes next, then check.c: the rules across keys. Each
 * returns 0, or OE_INVALID with one sentence. */
int config_node_parse(struct config *c, struct strbuf *error);
int config_check(const struct config *c, struct strbuf *error);
/* config.c: the key in listener.name.LISTENER.KEY or listener.name.LISTENER.MECHANISM.KEY; -1: the name has
 * neither form, or the key is unknown. */
int config_find_prefixed(const char *name);
/* own.c: own_check for each key that the node was started with. 0, or OE_INVALID with a sentence, and the
 * key in *bad. A key that the node can do without is only logged, here or as an unknown key. */
int config_check_own(const struct config *c, struct strbuf *error, const char **bad);
/* dynamic.c: a copy of the pairs, in order of names, without what may not be there; each omission is a line
 * in the log. */
struct config_layer config_dynamic_filter(struct arena *a, const struct config_outside *outside,
                                          bool per_broker, const struct config_pair *pairs, int32_t n);
/* config.c: as config_with_dynamic; clamp: dynamic intervals outside their bounds are clamped, as a running
 * broker does with stored values; new values must be within them. */
struct config *config_next(const struct config *c, const struct config_pair *cluster, int32_t cluster_n,
                           const struct config_pair *broker, int32_t broker_n, bool clamp,
                           struct strbuf *error);
/* layer.c: copies and orders pairs; of equal names the last stays. */
struct config_layer config_layer_make(struct arena *a, const struct config_pair *pairs, int32_t n);
/* The two layers as one; the names of `over` and their synonyms are taken out of `under`. */
struct config_layer config_layer_override(struct arena *a, struct config_layer under,
                                          struct config_layer over);
/* The layer with one more or changed pair. */
struct config_layer config_layer_set(struct arena *a, struct config_layer layer, const char *name,
                                     const char *value);

/* The value of the last pair with this name, or NULL. */
static inline const char *config_pairs_get(const struct config_pair *pairs, int32_t n, const char *name) {
    for (int32_t i = n - 1; i >= 0; i--)
        if (!strcmp(pairs[i].name, name)) return pairs[i].value;
    return NULL;
}

#endif
