/* One layer of a configuration: pairs sorted by name, and how one layer overrides another. */
#include <string.h>

#include "base/search.h"
#include "base/sort.h"
#include "kafka/config/internal.h"
#include "kafka/config/text.h"

struct numbered {
    struct config_pair pair;
    int32_t at;
};

struct config_layer config_layer_make(struct arena *a, const struct config_pair *pairs, int32_t n) {
    struct numbered *sorted = text_alloc(a, (size_t)n * sizeof *sorted);
    struct config_pair *out = text_alloc(a, (size_t)n * sizeof *out);
    int32_t kept = 0;
    for (int32_t i = 0; i < n; i++) sorted[i] = (struct numbered){pairs[i], i};
    sort_by_two(sorted, n, pair.name, at);
    for (int32_t i = 0; i < n; i++) {
        if (i + 1 < n && !strcmp(sorted[i].pair.name, sorted[i + 1].pair.name)) continue;
        out[kept++] =
            (struct config_pair){text_copy(a, sorted[i].pair.name), text_copy(a, sorted[i].pair.value)};
    }
    return (struct config_layer){out, kept};
}

const char *config_layer_get(struct config_layer layer, const char *name) {
    int32_t found = binary_search(i, layer.n, strcmp(layer.pairs[i].name, name));
    return found < 0 ? NULL : layer.pairs[found].value;
}

/* Is `name` the same as, or a synonym of, some name in the layer? */
static bool hidden_by(struct config_layer over, const char *name) {
    if (config_layer_get(over, name)) return true;
    for (int32_t i = 0; i < over.n; i++) {
        int id = config_find(over.pairs[i].name);
        const struct config_def *def = id < 0 ? NULL : config_def((enum cfg_id)id);
        for (int32_t j = 0; def && j < def->same_n; j++)
            if (!strcmp(config_def(def->same[j].id)->name, name)) return true;
    }
    return false;
}

struct config_layer config_layer_override(struct arena *a, struct config_layer under,
                                          struct config_layer over) {
    struct config_pair *pairs = text_alloc(a, (size_t)(under.n + over.n) * sizeof *pairs);
    int32_t n = 0;
    for (int32_t i = 0; i < under.n; i++)
        if (!hidden_by(over, under.pairs[i].name)) pairs[n++] = under.pairs[i];
    for (int32_t i = 0; i < over.n; i++) pairs[n++] = over.pairs[i];
    return config_layer_make(a, pairs, n);
}

struct config_layer config_layer_set(struct arena *a, struct config_layer layer, const char *name,
                                     const char *value) {
    struct config_pair *pairs = text_alloc(a, (size_t)(layer.n + 1) * sizeof *pairs);
    if (layer.n) memcpy(pairs, layer.pairs, (size_t)layer.n * sizeof *pairs);
    pairs[layer.n] = (struct config_pair){name, value};
    return config_layer_make(a, pairs, layer.n + 1);
}
