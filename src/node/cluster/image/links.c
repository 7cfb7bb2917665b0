#include "node/cluster/image/links.h"

#include "base/arena.h"
#include "base/err.h"

#include <stdlib.h>

enum { PREFIX_LEN = sizeof LINK_KEY_PREFIX - 1 };

static bool is_link(const struct config_entry *entry) {
    return !strncmp(entry->name, LINK_KEY_PREFIX, PREFIX_LEN);
}

static struct kstr name_of(const struct config_entry *entry) {
    return (struct kstr){entry->name + PREFIX_LEN, entry->name_len - PREFIX_LEN};
}

const struct config_entry *image_link_entries(const struct image *i, int32_t *n) {
    const struct config_set *defaults = image_configs(i, CONFIG_BROKER, "", 0);
    *n = 0;
    if (!defaults) return NULL;

    /* The entries are in order of names, so the links are next to each other. */
    int32_t first = 0;
    while (first < defaults->n && !is_link(&defaults->entries[first])) first++;
    while (first + *n < defaults->n && is_link(&defaults->entries[first + *n])) ++*n;
    return *n ? &defaults->entries[first] : NULL;
}

int image_link_parse(const struct config_entry *entry, struct arena *a, struct link_config *link) {
    return link_config_parse(name_of(entry), (struct kstr){entry->value, entry->value_len}, a, link);
}

static const struct config_entry *find_link(const struct image *i, struct kstr name) {
    int32_t n;
    const struct config_entry *entries = image_link_entries(i, &n);

    for (int32_t k = 0; k < n; k++)
        if (kstr_equal(name_of(&entries[k]), name)) return &entries[k];
    return NULL;
}

int image_link(const struct image *i, struct kstr name, struct arena *a, struct link_config *link) {
    const struct config_entry *entry = find_link(i, name);
    return entry ? image_link_parse(entry, a, link) : OE_NOTFOUND;
}

struct uuid image_link_commit_fence(const struct image *i, struct kstr name) {
    const struct config_entry *entry = find_link(i, name);
    return entry ? link_config_commit_fence((struct kstr){entry->value, entry->value_len}) : (struct uuid){0};
}

struct mirror_config image_mirror(const struct image *i, const struct topic *t) {
    return mirror_config_parse(image_config(i, CONFIG_TOPIC, t->name, MIRROR_KEY));
}

static int by_name(const void *a, const void *b) {
    const struct linked_topic *x = a, *y = b;
    return strcmp(x->topic->name, y->topic->name);
}

int32_t image_linked_topics(const struct image *i, const struct uuid *link_id, struct arena *a,
                            struct linked_topic **topics) {
    size_t most = 0;
    pmap_each (const struct config_set, set, &i->configs) {
        if (set->type == CONFIG_TOPIC && config_set_get(set, MIRROR_KEY)) most++;
    }
    *topics = arena_calloc(a, most + 1, sizeof **topics);
    if (!*topics) return OE_NOMEM;

    int32_t n = 0;
    pmap_each (const struct config_set, set, &i->configs) {
        const char *value = set->type == CONFIG_TOPIC ? config_set_get(set, MIRROR_KEY) : NULL;
        if (!value) continue;

        struct linked_topic found = {image_topic_by_name(i, set->resource, strlen(set->resource)),
                                     mirror_config_parse(value)};
        if (found.topic && (!link_id || uuid_equal(link_id, &found.mirror.link_id))) (*topics)[n++] = found;
    }

    qsort(*topics, (size_t)n, sizeof **topics, by_name);
    return n;
}
