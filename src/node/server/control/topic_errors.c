/* See topic_errors.h. handlers/streams_group_heartbeat.c makes an entry before it has a topic created,
 * auto_create.c adds the reason if that fails, and later heartbeats of the group's members return it. */
#include "node/server/control/topic_errors.h"

#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/mem.h"

enum { TOPICS_MAX = 1000 }; /* then the reason that would expire first is forgotten */

struct topic_error {
    char *topic, *why; /* why NULL: it is being created */
    int64_t until_ms;
};

struct topic_errors {
    struct mutex lock;
    struct hashmap topics; /* name → struct topic_error */
};

struct topic_errors *topic_errors_create(uint64_t seed) {
    struct topic_errors *t = xcalloc(1, sizeof *t);
    mutex_init(&t->lock);
    hashmap_init(&t->topics, seed);
    return t;
}

static void forget(struct topic_errors *t, struct topic_error *e) {
    hashmap_del(&t->topics, e->topic, strlen(e->topic));
    free(e->topic);
    free(e->why);
    free(e);
}

void topic_errors_free(struct topic_errors *t) {
    struct hashmap_entry *e;
    if (!t) return;
    for (size_t i = 0; (e = hashmap_next(&t->topics, &i)); i = 0) forget(t, e->value);
    hashmap_free(&t->topics);
    mutex_destroy(&t->lock);
    free(t);
}

static struct topic_error *find(const struct topic_errors *t, struct kstr topic) {
    return hashmap_get(&t->topics, topic.s, (size_t)topic.len);
}

static void forget_expired(struct topic_errors *t, int64_t now_ms) {
    struct topic_error *known;
    for (size_t i = 0; (known = hashmap_next_value(&t->topics, &i));) {
        if (!known->why || known->until_ms > now_ms) continue;
        forget(t, known);
        i--;
    }
}

/* False: all topics in the table are being created. */
static bool make_room(struct topic_errors *t) {
    if (t->topics.count < TOPICS_MAX) return true;

    struct topic_error *oldest = NULL;
    hashmap_each (struct topic_error, known, &t->topics)
        if (known->why && (!oldest || known->until_ms < oldest->until_ms)) oldest = known;
    if (oldest) forget(t, oldest);
    return oldest != NULL;
}

bool topic_errors_begin(struct topic_errors *t, struct kstr topic, int64_t now_ms) {
    mutex_lock(&t->lock);
    forget_expired(t, now_ms);
    bool free_to_try = !find(t, topic) && make_room(t);
    if (free_to_try) {
        struct topic_error *e = xcalloc(1, sizeof *e);
        e->topic = xstrndup(topic.s, (size_t)topic.len);
        hashmap_put(&t->topics, e->topic, (size_t)topic.len, e);
    }
    mutex_unlock(&t->lock);
    return free_to_try;
}

void topic_errors_end(struct topic_errors *t, struct kstr topic, const char *why, int64_t until_ms) {
    mutex_lock(&t->lock);
    struct topic_error *e = find(t, topic);
    ASSERT(e && !e->why);
    if (why) {
        e->why = xstrdup(why);
        e->until_ms = until_ms;
    } else {
        forget(t, e);
    }
    mutex_unlock(&t->lock);
}

const char *topic_errors_get(struct topic_errors *t, struct kstr topic, int64_t now_ms, struct arena *arena) {
    mutex_lock(&t->lock);
    const struct topic_error *e = find(t, topic);
    const char *why =
        e && e->why && e->until_ms > now_ms ? arena_strndup(arena, e->why, strlen(e->why)) : NULL;
    mutex_unlock(&t->lock);
    return why;
}
