#include "kafka/record/shard_topics.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"

enum { SEED = 0x746f7069 };

struct shard_topics *shard_topics_new(const struct kstr *names, const struct uuid *ids, int32_t n) {
    size_t text = 0;
    for (int32_t i = 0; i < n; i++) text += (size_t)names[i].len;
    struct shard_topics *t = xmalloc(sizeof *t + (size_t)n * sizeof t->list[0] + text);
    char *at = (char *)(t->list + n);
    *t = (struct shard_topics){.refs = 1, .n = n};
    hashmap_init(&t->by_name, SEED);
    hashmap_init(&t->by_id, SEED);
    for (int32_t i = 0; i < n; i++) {
        struct shard_topic *x = &t->list[i];
        *x = (struct shard_topic){.name = {.s = at, .len = names[i].len}};
        if (names[i].len) memcpy(at, names[i].s, (size_t)names[i].len);
        at += names[i].len;
        hashmap_put(&t->by_name, x->name.s, (size_t)x->name.len, x);
        if (!ids) continue;
        x->id = ids[i];
        hashmap_put(&t->by_id, x->id.b, sizeof x->id.b, x);
    }
    return t;
}

struct shard_topics *shard_topics_ref(struct shard_topics *t) {
    t->refs++;
    return t;
}

void shard_topics_free(struct shard_topics *t) {
    if (!t || --t->refs) return;
    hashmap_free(&t->by_name);
    hashmap_free(&t->by_id);
    free(t);
}
