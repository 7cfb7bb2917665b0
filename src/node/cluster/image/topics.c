/* Topics and partitions: TopicRecord, PartitionRecord, PartitionChangeRecord, RemoveTopicRecord,
 * ClearElrRecord (org.apache.kafka.image.TopicsDelta, metadata.PartitionRegistration). */
#include "base/assert.h"
#include "base/bytes.h"
#include "base/cache_line.h"
#include "base/err.h"
#include "kafka/features/version.h"
#include "node/cluster/image/family.h"
#include "node/cluster/image/page.h"
#include "node/cluster/image/snapshot.h"

#include <string.h>

enum { NO_LEADER_CHANGE = -2, NO_STATE_CHANGE = -1, MAX_PARTITION_ID = 1000000 };
enum { WRITE_AHEAD = 8 }; /* partitions that a snapshot prefetches */

static struct topic **recent_topic(struct replay *r, const struct uuid *id) {
    return &r->recent_topics[id->b[sizeof id->b - 1] % RECENT_TOPICS];
}

void topics_forget_recent(struct replay *r) { memset(r->recent_topics, 0, sizeof r->recent_topics); }

/* NULL: there is none. */
static inline struct topic *find_topic(struct replay *r, const struct uuid *id) {
    struct topic **recent = recent_topic(r, id);
    if (!*recent || !uuid_equal(&(*recent)->id, id))
        *recent = pmap_get(&r->image->topics_by_id, id->b, sizeof id->b);
    return *recent;
}

/* Puts a copy that this generation may change in the topic's place. */
static struct topic *replace_by_copy(struct replay *r, const struct topic *original) {
    struct image *i = r->image;
    struct topic *t = topic_copy(original, i->generation);
    delta_touch_topic(r->state, &t->id);
    if (t->clash) pmap_put(&i->topics_by_clash, topic_ref(t));
    pmap_put(&i->topics_by_name, topic_ref(t));
    pmap_put(&i->topics_by_id, t);
    *recent_topic(r, &t->id) = t;
    return t;
}

/* The topic of the id, ours to change; NULL: there is none. */
static inline struct topic *topic_to_change(struct replay *r, const struct uuid *id) {
    struct topic *t = find_topic(r, id);
    return !t || t->edit == r->image->generation ? t : replace_by_copy(r, t);
}

int topics_replay_topic(struct replay *r, const struct topic_record *rec) {
    struct image *i = r->image;
    if (image_topic_by_name(i, rec->name.s, (size_t)rec->name.len) || image_topic_by_id(i, &rec->topic_id))
        return OE_CORRUPT;
    struct topic *t = topic_new(i->pool, rec->name.s, (size_t)rec->name.len, &rec->topic_id, i->generation);
    if (t->clash) pmap_put(&i->topics_by_clash, topic_ref(t));
    pmap_put(&i->topics_by_name, topic_ref(t));
    pmap_put(&i->topics_by_id, t);
    delta_touch_topic(r->state, &rec->topic_id);
    return 0;
}

/* One directory a replica: those of the record, or "not known" for each when it has none. NULL: a wrong
 * number. */
static const struct uuid *directories_of(struct replay *r, const struct uuid *dirs, int32_t dirs_n,
                                         int32_t replicas) {
    if (dirs_n > 0) return dirs_n == replicas ? dirs : NULL;
    return arena_calloc(&r->arena, (size_t)replicas + 1, sizeof *dirs);
}

static int put_partition(struct replay *r, struct topic *t, int32_t index,
                         const struct partition_spec *spec) {
    struct partition *p = partition_new(r->image->pool, spec);
    if (!p) return OE_CORRUPT;

    topic_set_partition(t, index, p);
    return 0;
}

int topics_replay_partition(struct replay *r, const struct partition_record *p) {
    struct topic *t = topic_to_change(r, &p->topic_id);
    if (!t || p->partition_id < 0 || p->partition_id > MAX_PARTITION_ID) return OE_CORRUPT;
    struct partition_spec spec = {.leader = p->leader,
                                  .leader_epoch = p->leader_epoch,
                                  .partition_epoch = p->partition_epoch,
                                  .leader_recovery_state = p->leader_recovery_state,
                                  .replicas = p->replicas,
                                  .replicas_n = p->replicas_n,
                                  .isr = p->isr,
                                  .isr_n = p->isr_n,
                                  .adding = p->adding_replicas,
                                  .adding_n = p->adding_replicas_n,
                                  .removing = p->removing_replicas,
                                  .removing_n = p->removing_replicas_n};
    if (p->eligible_leader_replicas_n > 0) {
        spec.elr = p->eligible_leader_replicas;
        spec.elr_n = p->eligible_leader_replicas_n;
    }
    if (p->last_known_elr_n > 0) {
        spec.last_known_elr = p->last_known_elr;
        spec.last_known_elr_n = p->last_known_elr_n;
    }
    spec.directories = directories_of(r, p->directories, p->directories_n, p->replicas_n);
    if (!spec.directories) return OE_CORRUPT;
    return put_partition(r, t, p->partition_id, &spec);
}

int topics_replay_change(struct replay *r, const struct partition_change_record *c) {
    struct topic *t = topic_to_change(r, &c->topic_id);
    const struct partition *p = t ? topic_partition(t, c->partition_id) : NULL;
    if (!p) return OE_CORRUPT;
    struct partition_spec spec = partition_spec(p);
    if (c->replicas_n >= 0) {
        spec.replicas = c->replicas;
        spec.replicas_n = c->replicas_n;
    }
    if (c->directories_n >= 0 || spec.replicas_n != p->replicas_n)
        spec.directories = directories_of(r, c->directories, c->directories_n, spec.replicas_n);
    if (!spec.directories) return OE_CORRUPT;
#define REPLACE(to, from)                                                                                    \
    if (c->from##_n >= 0) {                                                                                  \
        spec.to = c->from;                                                                                   \
        spec.to##_n = c->from##_n;                                                                           \
    }
    REPLACE(isr, isr)
    REPLACE(adding, adding_replicas)
    REPLACE(removing, removing_replicas)
    REPLACE(elr, eligible_leader_replicas)
    REPLACE(last_known_elr, last_known_elr)
#undef REPLACE
    if (c->leader != NO_LEADER_CHANGE) {
        spec.leader = c->leader;
        spec.leader_epoch++;
    }
    if (c->leader_recovery_state != NO_STATE_CHANGE) spec.leader_recovery_state = c->leader_recovery_state;
    spec.partition_epoch++;
    return put_partition(r, t, c->partition_id, &spec);
}

/* Two lines hold a partition with three replicas (pool.c). Unless this is inlined, GCC takes it
 * for a function without effect, and drops its calls. */
static inline __attribute__((always_inline)) void prefetch_partition(const struct partition *p) {
    for (size_t line = 0; p && line < 2; line++) __builtin_prefetch((const char *)p + line * CACHE_LINE);
}

/* The page with the partition that a record will change, or NULL. */
static inline const struct partition_page *peek_page(struct replay *r, const uint8_t *record, size_t len,
                                                     int32_t *slot) {
    /* Every version of PartitionChangeRecord begins like this. Other bytes only cause a useless prefetch. */
    enum { TYPE_AT = 1, INDEX_AT = 3, TOPIC_AT = 7 };
    struct uuid id;
    if (len < TOPIC_AT + sizeof id || record[TYPE_AT] != METADATA_PARTITION_CHANGE) return NULL;

    memcpy(&id, record + TOPIC_AT, sizeof id);
    const struct topic *t = find_topic(r, &id);
    int32_t index = get_i32(record + INDEX_AT);
    if (!t || index < 0 || index >= t->partitions_n) return NULL;

    *slot = index % PAGE_PARTITIONS;
    return t->pages[index / PAGE_PARTITIONS];
}

void topics_prefetch_slot(struct replay *r, const uint8_t *record, size_t len) {
    int32_t slot;
    const struct partition_page *page = peek_page(r, record, len, &slot);
    if (!page) return;

    __builtin_prefetch(page);
    __builtin_prefetch(&page->local);
    __builtin_prefetch(&page->slots[slot]);
}

void topics_prefetch_partition(struct replay *r, const uint8_t *record, size_t len) {
    int32_t slot;
    const struct partition_page *page = peek_page(r, record, len, &slot);
    if (page) prefetch_partition(page_get(page, slot));
}

int topics_replay_remove(struct replay *r, const struct remove_topic_record *rec) {
    struct image *i = r->image;
    struct topic *t = pmap_get(&i->topics_by_id, rec->topic_id.b, sizeof rec->topic_id.b);
    if (!t) return OE_CORRUPT;
    delta_touch_topic(r->state, &rec->topic_id);
    topic_ref(t);
    configs_remove(r, CONFIG_TOPIC, t->name, (size_t)t->name_len);
    const struct topic *clash =
        t->clash ? pmap_get(&i->topics_by_clash, t->clash, (size_t)t->name_len) : NULL;
    if (clash && uuid_equal(&clash->id, &t->id)) pmap_del(&i->topics_by_clash, t->clash, (size_t)t->name_len);
    pmap_del(&i->topics_by_name, t->name, (size_t)t->name_len);
    pmap_del(&i->topics_by_id, t->id.b, sizeof t->id.b);
    topic_unref(t);
    *recent_topic(r, &rec->topic_id) = NULL;
    ASSERT(i->topics_by_id.count == i->topics_by_name.count);
    return 0;
}

static void clear_elr(struct replay *r, const struct topic *t) {
    for (int32_t k = 0; k < t->partitions_n; k++) {
        const struct partition *p = topic_partition(t, k);
        if (!p || (p->elr_n == 0 && p->last_known_elr_n == 0)) continue;
        struct topic *own = topic_to_change(r, &t->id);
        struct partition_spec spec = partition_spec(p);
        spec.elr_n = spec.last_known_elr_n = 0;
        spec.partition_epoch++;
        topic_set_partition(own, k, partition_new(r->image->pool, &spec));
        t = own;
    }
}

int topics_replay_clear_elr(struct replay *r, const struct clear_elr_record *c) {
    if (c->topic_name.len > 0) {
        const struct topic *t = image_topic_by_name(r->image, c->topic_name.s, (size_t)c->topic_name.len);
        if (!t) return OE_CORRUPT;
        clear_elr(r, t);
        return 0;
    }
    struct pmap all = pmap_share(&r->image->topics_by_id); /* the image changes while we walk */
    pmap_each (const struct topic, t, &all) clear_elr(r, t);
    pmap_free(&all);
    return 0;
}

/* The record of one partition. */
static void partition_write(const struct image *i, const struct topic *t, int32_t index,
                            const struct partition_spec *p, struct record_list *to) {
    struct partition_record rec;
    partition_record_init(&rec);
    rec.partition_id = index;
    rec.topic_id = t->id;
    rec.replicas = (int32_t *)p->replicas;
    rec.replicas_n = p->replicas_n;
    rec.isr = (int32_t *)p->isr;
    rec.isr_n = p->isr_n;
    rec.removing_replicas = (int32_t *)p->removing;
    rec.removing_replicas_n = p->removing_n;
    rec.adding_replicas = (int32_t *)p->adding;
    rec.adding_replicas_n = p->adding_n;
    rec.leader = p->leader;
    rec.leader_recovery_state = p->leader_recovery_state;
    rec.leader_epoch = p->leader_epoch;
    rec.partition_epoch = p->partition_epoch;
    if (i->metadata_version >= MV_3_7_IV2) {
        rec.directories = (struct uuid *)p->directories;
        rec.directories_n = p->replicas_n;
    }
    if (image_feature(i, ELR_VERSION) > 0) {
        if (p->elr_n > 0) {
            rec.eligible_leader_replicas = (int32_t *)p->elr;
            rec.eligible_leader_replicas_n = p->elr_n;
        }
        if (p->last_known_elr_n > 0) {
            rec.last_known_elr = (int32_t *)p->last_known_elr;
            rec.last_known_elr_n = p->last_known_elr_n;
        }
    }
    record_add_partition(to, mv_partition_version(i->metadata_version), &rec);
}

void image_write_leader_epoch(const struct image *i, const struct topic *t, int32_t index, int32_t epoch,
                              struct record_list *to) {
    struct partition_spec changed = partition_spec(topic_partition(t, index));
    changed.leader_epoch = epoch;
    changed.partition_epoch++;
    partition_write(i, t, index, &changed, to);
}

void topics_write(const struct image *i, struct record_list *to) {
    pmap_each (const struct topic, t, &i->topics_by_id) {
        struct topic_record rec = {.name = {t->name, t->name_len}, .topic_id = t->id};
        record_add_topic(to, 0, &rec);
        for (int32_t k = 0; k < t->partitions_n; k++) {
            const struct partition *p = topic_partition(t, k);
            if (!p) continue;

            prefetch_partition(topic_partition(t, k + WRITE_AHEAD));
            struct partition_spec spec = partition_spec(p);
            partition_write(i, t, k, &spec, to);
        }
    }
}
