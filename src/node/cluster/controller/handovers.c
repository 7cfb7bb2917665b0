#include "node/cluster/controller/handovers.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/log.h"

enum {
    AT_ONCE = 0, /* as a monotonic time */
    AGAIN_MS = 10,
    /* A broker that returns joins its ISRs one by one, and is busy with that. Its leaderships follow in a few
     * large steps, so that clients have to ask for metadata less often. */
    GATHER_MS = 4000,
    /* Leaders see a handover coming in the metadata, and then hold acks=1. In this time their
     * followers fetch what was acknowledged before. */
    NOTICE_MS = 1000,
};

/* ---- noting partitions ---- */

/* Which partitions of a list are noted. */
enum wanted {
    OUTRANKED,     /* a replica in sync has a better rank than the leader */
    NOT_PREFERRED, /* also those that an equal one would lead by the order of the replicas */
};

static void note_partition(struct handovers *h, const struct topic *t, int32_t index, int64_t due_ms) {
    vec_push(&h->noted, (struct partition_ref){t->id, index});
    if (due_ms < h->noted_ms) h->noted_ms = due_ms;
}

static bool is_outranked(const struct ranking *ranking, const struct partition *p) {
    return ranking_outranks_leader(ranking, p->leader, p->isr, p->isr_n);
}

static void note_topic(struct controller *c, const struct topic *t, enum wanted wanted) {
    struct ranking ranking = ranking_of_topic(c->image, t);
    if (wanted == OUTRANKED && ranking.racks.len <= 0) return; /* demotions are noted by broker */

    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct partition *p = topic_partition(t, i);
        if (!p || p->leader == NO_LEADER) continue;

        bool is_wanted = wanted == OUTRANKED
                             ? is_outranked(&ranking, p)
                             : p->leader != ranking_best(&ranking, p->replicas, p->replicas_n);
        if (is_wanted) note_partition(&c->handovers, t, i, AT_ONCE);
    }
}

/* The partitions that the broker should give up or take back, now that its demotion has begun or ended. */
static void note_broker(struct controller *c, int32_t broker) {
    int32_t n;
    const struct partition_ref *refs = isr_index_get(&c->isrs, broker, &n);
    const struct topic *t = NULL;
    struct ranking ranking = {0};

    for (const struct partition_ref *ref = refs; ref < refs + n; ref++) {
        if (!t || !uuid_equal(&t->id, &ref->topic)) {
            t = image_topic_by_id(c->image, &ref->topic);
            ASSERT(t); /* the index matches the image */
            ranking = ranking_of_topic(c->image, t);
        }

        const struct partition *p = topic_partition(t, ref->index);
        bool returns = p->leader != broker && ranking_best(&ranking, p->replicas, p->replicas_n) == broker;
        if (returns || is_outranked(&ranking, p)) note_partition(&c->handovers, t, ref->index, AT_ONCE);
    }
}

/* For each broker that `keys` demote, and `others` do not in the same way. Either may be NULL. */
static void note_demotions(struct controller *c, const struct config_set *keys,
                           const struct config_set *others) {
    for (int32_t i = 0; keys && i < keys->n; i++) {
        int32_t broker = ranking_demoted_by(keys->entries[i].name);
        if (broker >= 0 && !config_set_get(others, keys->entries[i].name)) note_broker(c, broker);
    }
}

static void note_settings(void *ctx, void *old_set, void *new_set) {
    struct controller *c = ctx;
    const struct config_set *before = old_set, *after = new_set, *either = after ? after : before;

    if (either->type == CONFIG_TOPIC && !ranking_has_same_racks(before, after)) {
        const struct topic *t = image_topic_by_name(c->image, either->resource, strlen(either->resource));
        if (t) note_topic(c, t, NOT_PREFERRED);
    }
    if (either->type != CONFIG_BROKER || *either->resource) return;

    note_demotions(c, after, before);
    note_demotions(c, before, after);
    if (ranking_has_same_racks(before, after)) return;
    pmap_each (const struct topic, t, &c->image->topics_by_id)
        if (!image_config(c->image, CONFIG_TOPIC, t->name, LEADER_RACKS_KEY)) note_topic(c, t, NOT_PREFERRED);
}

void handovers_follow_settings(struct controller *c, const struct image *before) {
    pmap_diff(&before->configs, &c->image->configs, note_settings, c);
}

void handovers_begin(struct controller *c) {
    note_demotions(c, image_configs(c->image, CONFIG_BROKER, "", 0), NULL);
    pmap_each (const struct topic, t, &c->image->topics_by_id) note_topic(c, t, OUTRANKED);
}

void handovers_follow_isr(struct controller *c, const struct partition_change *x, int64_t mono_ms) {
    if (!ranking_outranks_leader(&x->ranking, x->p->leader, x->isr.v, x->isr.n)) return;

    /* A broker in maintenance may be stopped at any moment. */
    bool is_urgent = image_has_in_maintenance(c->image, x->p->leader);
    note_partition(&c->handovers, x->topic, x->index, is_urgent ? AT_ONCE : mono_ms + GATHER_MS);
}

void handovers_end(struct controller *c) {
    vec_free(&c->handovers.noted);
    c->handovers.noted_ms = INT64_MAX;
    sweep_end(&c->handovers.sweep);
}

/* ---- the sweep ---- */

/* Each partition is in it once, because the elections of one tick do not see each other's records. */
static void begin_sweep(struct handovers *h) {
    ASSERT(h->sweep.refs.n == 0 && h->noted.n > 0);
    qsort(h->noted.at, (size_t)h->noted.n, sizeof *h->noted.at, partition_ref_order);

    for (int i = 0; i < h->noted.n; i++)
        if (i == 0 || partition_ref_order(&h->noted.at[i], &h->noted.at[i - 1]) != 0)
            vec_push(&h->sweep.refs, h->noted.at[i]);
    vec_free(&h->noted);
    h->noted_ms = INT64_MAX;
}

int64_t handovers_due_ms(const struct controller *c) {
    const struct handovers *h = &c->handovers;
    return h->sweep.refs.n > 0 ? h->sweep_ms : h->noted_ms;
}

int32_t handovers_tick(struct controller *c, int64_t mono_ms, struct record_list *records) {
    struct handovers *h = &c->handovers;
    if (mono_ms < handovers_due_ms(c)) return 0;

    if (h->sweep.refs.n == 0) {
        begin_sweep(h);
        h->sweep_ms = mono_ms + NOTICE_MS;
        return 0;
    }

    h->sweep_ms = mono_ms + AGAIN_MS;
    int32_t elected = elections_add_handovers(c, records);
    if (elected > 0)
        LOG_INFO("control",
                 "%d partitions get other leaders, for maintenance, a slow broker or preferred racks",
                 elected);
    return elected;
}

/* ---- checking a setting ---- */

/* The first broker of the rack; -1: it has none. */
static int32_t find_rack(const struct image *image, struct kstr rack) {
    for (int32_t i = 0; i < image_brokers_n(image); i++)
        if (kstr_equal(kstr_of(image_broker_at(image, i)->rack), rack)) return i;
    return -1;
}

/* NULL: there are none, or the arena is full. */
static const char *list_racks(const struct image *image, struct arena *arena) {
    enum { RACKS_LISTED = 10 };
    const char *list = NULL;

    for (int32_t i = 0, listed = 0; i < image_brokers_n(image) && listed < RACKS_LISTED; i++) {
        const char *rack = image_broker_at(image, i)->rack;
        if (!rack || !*rack || find_rack(image, kstr_of(rack)) != i) continue;

        list = list ? arena_printf(arena, "%s, %s", list, rack) : rack;
        listed++;
    }
    return list;
}

static bool is_older_ottla(const struct feature_range *features, int32_t n) {
    for (int32_t i = 0; i < n; i++)
        if (!strncmp(features[i].name, "ottla.", strlen("ottla.")))
            return !features_have_ranking(features, n);
    return false;
}

/* Such a node drops a topic key that it does not know, so the nodes would disagree on the metadata. -1:
 * none. */
static int32_t find_older_node(const struct controller *c) {
    for (int32_t i = 0; i < image_brokers_n(c->image); i++) {
        const struct broker *b = image_broker_at(c->image, i);
        if (is_older_ottla(b->features, b->features_n)) return b->id;
    }
    for (int i = 0; i < c->voters.n; i++) {
        const struct controller_node *voter = image_controller(c->image, c->voters.at[i]);
        if (voter && is_older_ottla(voter->features, voter->features_n)) return voter->id;
    }
    return -1;
}

struct api_error handovers_check_racks(const struct controller *c, enum config_resource type,
                                       struct kstr racks, struct arena *arena) {
    const struct image *image = c->image;
    int32_t older = type == CONFIG_TOPIC && racks.len >= 0 ? find_older_node(c) : -1;
    if (older >= 0)
        return api_error_printf(
            arena, KERR_INVALID_CONFIG,
            LEADER_RACKS_KEY ": node %d runs an older ottla, which does not know this key. Upgrade it first.",
            older);

    for (struct kstr name; leader_racks_next(&racks, &name);) {
        if (find_rack(image, name) >= 0) continue;

        const char *known = list_racks(image, arena);
        if (!known)
            return (struct api_error){KERR_INVALID_CONFIG, LEADER_RACKS_KEY ": no broker has a broker.rack."};
        return api_error_printf(arena, KERR_INVALID_CONFIG,
                                LEADER_RACKS_KEY ": no broker is in the rack '%.*s'. The brokers are in %s.",
                                name.len, name.s, known);
    }
    return API_OK;
}
