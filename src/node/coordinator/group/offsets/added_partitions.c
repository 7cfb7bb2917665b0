#include "node/coordinator/group/offsets/added_partitions.h"

#include "base/assert.h"
#include "base/vec.h"
#include "kafka/record/shard_topics.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/classic/embedded.h"
#include "node/coordinator/group/modern.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/streams/streams.h"

enum { NOT_ASKED = -1 };

struct added_note {
    struct uuid topic_id;
    int32_t first_added;
    /* For each partition from `first_added` on, the group's epoch when its owner first asked for it. */
    VEC(int32_t) asked_in;
    int32_t name_len;
    char name[];
};

static const struct topic *find_topic(const struct image *image, struct kstr name) {
    return image ? image_topic_by_name(image, name.s, (size_t)name.len) : NULL;
}

static struct kstr name_of(const struct topic *topic) { return (struct kstr){topic->name, topic->name_len}; }

static bool members_subscribe(const struct group *g, struct kstr topic) {
    if (g->type == GROUP_KIND_NONE || g->type == GROUP_KIND_SHARE || group_is_empty(g)) return false;
    if (g->modern) return modern_reads(g->modern, topic);
    return g->classic->topics_known && classic_subscribed(g->classic, topic);
}

/* ---- the first added partition ---- */

/* 0: it is not known. What was known about a deleted topic of the same name does not count. */
static int32_t first_added(const struct group *g, const struct topic *topic) {
    const struct topic_offsets *of = offsets_topic(&g->offsets, name_of(topic));
    if (of && of->first_added && uuid_equal(&of->first_added_topic_id, &topic->id)) return of->first_added;

    const struct added_note *note = hashmap_get(&g->added_notes, topic->name, (size_t)topic->name_len);
    return note && uuid_equal(&note->topic_id, &topic->id) ? note->first_added : 0;
}

int32_t added_first_known(const struct group *g, const struct topic *topic) {
    return g ? first_added(g, topic) : 0;
}

struct partition_range added_partitions(const struct group_shard *s, const struct group *g,
                                        struct kstr name) {
    const struct topic *topic = find_topic(s->image, name);
    int32_t first = topic ? first_added(g, topic) : 0;
    return first ? (struct partition_range){first, topic->partitions_n} : (struct partition_range){0};
}

static bool commit_completes_topic(const struct group *g, const struct topic *topic,
                                   const struct offset_commit_request_offset_commit_request_topic *commit) {
    const struct topic_offsets *of = g ? offsets_topic(&g->offsets, commit->name) : NULL;
    size_t with_offset = of ? of->partitions.count : 0;

    for (int32_t i = 0; i < commit->partitions_n; i++)
        with_offset += !of || !topic_offsets_get(of, commit->partitions[i].partition_index);
    return with_offset >= (size_t)topic->partitions_n;
}

int32_t added_first_for_commit(const struct group_shard *s, const struct group *g,
                               const struct offset_commit_request_offset_commit_request_topic *commit) {
    const struct topic *topic = find_topic(s->image, commit->name);
    if (!topic || !uuid_equal(&topic->id, &commit->topic_id)) return 0;

    int32_t first = added_first_known(g, topic);
    if (first) return first;

    bool reads_topic = (g && members_subscribe(g, commit->name)) || commit_completes_topic(g, topic, commit);
    return reads_topic ? topic->partitions_n : 0;
}

/* ---- how many partitions an assignment covers ---- */

/* counts: topic name → int32_t, its highest partition plus one. The name is borrowed. */
static void count_partitions(struct hashmap *counts, struct kstr topic, const int32_t *partitions,
                             int32_t n) {
    int32_t *count = hashmap_get(counts, topic.s, (size_t)topic.len);
    if (!count) {
        count = xcalloc(1, sizeof *count);
        hashmap_put(counts, topic.s, (size_t)topic.len, count);
    }

    for (int32_t i = 0; i < n; i++)
        if (partitions[i] >= *count && partitions[i] < INT32_MAX) *count = partitions[i] + 1;
}

/* In a cooperative rebalance, a partition on its way to another member is assigned to nobody. The
 * subscription of its former owner has it. */
static void count_classic(struct group_shard *s, const struct classic *c, struct hashmap *counts) {
    if (!c->topics_known) return;

    for (const struct classic_member *m = c->members; m; m = m->next) {
        struct consumer_protocol_assignment given;
        struct consumer_protocol_subscription wanted;
        arena_reset(&s->decoding);
        if (!embedded_assignment(&s->decoding, m->assignment, &given)) given.assigned_partitions_n = 0;
        if (!embedded_subscription(&s->decoding, classic_metadata(m, c->protocol), &wanted))
            wanted.owned_partitions_n = 0;

        for (int32_t i = 0; i < given.assigned_partitions_n; i++)
            count_partitions(counts, given.assigned_partitions[i].topic,
                             given.assigned_partitions[i].partitions,
                             given.assigned_partitions[i].partitions_n);
        for (int32_t i = 0; i < wanted.owned_partitions_n; i++)
            count_partitions(counts, wanted.owned_partitions[i].topic, wanted.owned_partitions[i].partitions,
                             wanted.owned_partitions[i].partitions_n);
    }
}

static void count_consumer(const struct group_shard *s, const struct modern *m, struct hashmap *counts) {
    hashmap_each (const struct target, target, &m->targets) {
        for (int32_t i = 0; i < assigned_topics(target->partitions); i++) {
            const struct assigned_topic *assigned = &target->partitions->topics[i];
            const struct topic *topic = image_topic_by_id(s->image, &assigned->id);
            if (topic) count_partitions(counts, name_of(topic), assigned->partitions, assigned->n);
        }
    }
}

static void count_streams(const struct streams *g, struct hashmap *counts) {
    if (!g->topology) return;

    hashmap_each (const struct subscription, topic, &g->m.topics) {
        const struct streams_group_topology_value_subtopology *reader =
            topology_reader(g->topology, topic->name);
        if (!reader) continue;

        hashmap_each (const struct streams_target, target, &g->m.targets) {
            const struct task_list *active = &target->tasks.of[TASK_ACTIVE];
            for (int32_t i = 0; i < active->n; i++)
                if (kstr_equal(active->list[i].subtopology, reader->subtopology_id))
                    count_partitions(counts, topic->name, &active->list[i].partition, 1);
        }
    }
}

/* Counts nothing while the target is outdated: it then lacks the partitions of members that have left. */
static void count_assigned(struct group_shard *s, const struct group *g, struct hashmap *counts) {
    hashmap_init(counts, s->seed);
    if (g->classic) count_classic(s, g->classic, counts);
    if (!g->modern || g->modern->assignment_epoch != g->modern->epoch) return;

    if (g->type == GROUP_KIND_CONSUMER) count_consumer(s, g->modern, counts);
    if (g->type == GROUP_KIND_STREAMS) count_streams(streams_of(g->modern), counts);
}

static bool is_assigned(struct group_shard *s, const struct group *g, struct assigned_counts *counts,
                        struct kstr topic, int32_t partition) {
    if (!counts->is_counted) count_assigned(s, g, &counts->by_topic);
    counts->is_counted = true;

    const int32_t *assigned = hashmap_get(&counts->by_topic, topic.s, (size_t)topic.len);
    return assigned && partition < *assigned;
}

bool added_is_ahead_of_image(struct group_shard *s, const struct group *g, struct assigned_counts *counts,
                             struct kstr name, int32_t partition) {
    const struct topic *topic = g->classic ? find_topic(s->image, name) : NULL;
    return topic && partition >= topic->partitions_n && is_assigned(s, g, counts, name, partition);
}

bool added_take_start(struct group_shard *s, const struct group *g, struct assigned_counts *counts,
                      struct kstr topic, int32_t partition) {
    struct added_note *note = hashmap_get(&g->added_notes, topic.s, (size_t)topic.len);
    if (!note || offsets_topic(&g->offsets, topic) || group_is_empty(g)) return true;
    ASSERT(partition >= note->first_added);

    int32_t index = partition - note->first_added;
    while (note->asked_in.n <= index) vec_push(&note->asked_in, NOT_ASKED);

    /* Before the partition is assigned, only a monitor asks for it. */
    int32_t epoch = g->classic ? g->classic->generation : g->modern->epoch;
    int32_t *asked_in = &note->asked_in.at[index];
    if (*asked_in == NOT_ASKED && is_assigned(s, g, counts, topic, partition)) *asked_in = epoch;
    return *asked_in == NOT_ASKED || *asked_in == epoch;
}

/* ---- notes ---- */

static void forget_note(struct group *g, struct kstr topic) {
    struct added_note *note = hashmap_del(&g->added_notes, topic.s, (size_t)topic.len);
    if (note) vec_free(&note->asked_in);
    free(note);
}

static void note_first_added(struct group_shard *s, struct group *g, const struct topic *topic,
                             int32_t first) {
    ASSERT(first > 0 && !first_added(g, topic)); /* the first growth decides */
    forget_note(g, name_of(topic));

    struct added_note *note = xmalloc(sizeof *note + (size_t)topic->name_len);
    *note = (struct added_note){.topic_id = topic->id, .first_added = first, .name_len = topic->name_len};
    memcpy(note->name, topic->name, (size_t)topic->name_len);
    hashmap_put(&g->added_notes, note->name, (size_t)note->name_len, note);

    if (s->is_loaded && offsets_topic(&g->offsets, name_of(topic)))
        group_timer_set(s, &s->notes_timer, TIMER_STORE_NOTES, s->now.mono);
}

/* A stopped group's subscription is not known. If it has had members, any offset counts. */
static bool offsets_show_reader(const struct group *g, const struct topic *topic) {
    const struct topic_offsets *of = offsets_topic(&g->offsets, name_of(topic));
    if (!of) return false;
    return of->partitions.count >= (size_t)topic->partitions_n || (group_is_empty(g) && !group_is_simple(g));
}

void added_note_growth(struct group_shard *s, const struct image *next, const struct shard_topics *changed) {
    for (int32_t i = 0; i < changed->n; i++) {
        struct kstr name = changed->list[i].name;
        const struct topic *before = find_topic(s->image, name);
        const struct topic *after = before ? image_topic_by_id(next, &before->id) : NULL;
        if (!after || !before->partitions_n || after->partitions_n <= before->partitions_n) continue;

        hashmap_each (struct group, g, &s->groups)
            if ((members_subscribe(g, name) || offsets_show_reader(g, before)) && !first_added(g, before))
                note_first_added(s, g, before, before->partitions_n);
    }
}

static void note_from_assignment(struct group_shard *s, struct group *g) {
    struct hashmap counts;
    count_assigned(s, g, &counts);

    const struct hashmap_entry *entry;
    for (size_t i = 0; (entry = hashmap_next(&counts, &i));) {
        struct kstr name = {entry->key, (int32_t)entry->key_len};
        const struct topic *topic = find_topic(s->image, name);
        int32_t assigned = *(const int32_t *)entry->value;

        bool has_grown = topic && assigned > 0 && assigned < topic->partitions_n;
        if (has_grown && members_subscribe(g, name) && !first_added(g, topic))
            note_first_added(s, g, topic, assigned);
    }
    hashmap_free_with_values(&counts);
}

void added_note_after_load(struct group_shard *s, struct group *g) {
    if (s->image && !group_is_empty(g)) note_from_assignment(s, g);
    if (g->added_notes.count) group_timer_set(s, &s->notes_timer, TIMER_STORE_NOTES, s->now.mono);
}

/* Writes the topic's newest offset again, unchanged but for the first added partition. An offset with a
 * pending commit is left alone, since that commit would be overruled. */
static void store_note(struct group_shard *s, const struct group *g, const struct added_note *note) {
    struct kstr name = {note->name, note->name_len};
    const struct topic_offsets *of = offsets_topic(&g->offsets, name);
    const struct topic *topic = find_topic(s->image, name);
    if (!of || !topic || !uuid_equal(&topic->id, &note->topic_id)) return;
    if (of->first_added && uuid_equal(&of->first_added_topic_id, &topic->id)) return;

    const struct committed *newest = NULL;
    hashmap_each (const struct committed, c, &of->partitions) {
        bool is_of_topic = uuid_is_zero(&c->topic_id) || uuid_equal(&c->topic_id, &topic->id);
        if (!is_of_topic || offsets_has_open(&g->offsets, name, c->partition)) continue;
        if (!newest || c->commit_ms > newest->commit_ms) newest = c;
    }
    if (!newest) return;

    struct committed next = *newest;
    next.topic_id = topic->id;
    next.first_added = note->first_added;
    record_offset(s, g->id, name, &next);
}

void added_store_notes(struct group_shard *s) {
    s->result->atomic = false;
    hashmap_each (const struct group, g, &s->groups)
        hashmap_each (const struct added_note, note, &g->added_notes) store_note(s, g, note);
}

void added_forget_uncommitted(struct group *g) {
    const struct added_note *note;
    for (size_t i = 0; (note = hashmap_next_value(&g->added_notes, &i));) {
        struct kstr topic = {note->name, note->name_len};
        if (offsets_topic(&g->offsets, topic)) continue;

        forget_note(g, topic);
        i--;
    }
}

void added_forget_all(struct group *g) {
    uint64_t seed = g->added_notes.seed;
    hashmap_each (struct added_note, note, &g->added_notes) vec_free(&note->asked_in);
    hashmap_free_with_values(&g->added_notes);
    hashmap_init(&g->added_notes, seed);
}

/* ---- offsets that are deleted or expire ---- */

struct removed_of_topic {
    const struct topic *topic;
    int32_t first_added; /* after the removal */
    bool is_removed[];   /* one for each partition of the topic */
};

void removed_offsets_add(struct removed_offsets *removed, struct kstr name, int32_t partition) {
    const struct topic *topic = find_topic(removed->s->image, name);
    int32_t first = topic ? first_added(removed->g, topic) : 0;
    if (!first || partition < 0 || partition >= topic->partitions_n) return;

    struct removed_of_topic *of = hashmap_get(&removed->by_topic, name.s, (size_t)name.len);
    if (!of) {
        of = xcalloc(1, sizeof *of + (size_t)topic->partitions_n);
        of->topic = topic;
        of->first_added = first;
        hashmap_put(&removed->by_topic, name.s, (size_t)name.len, of);
    }

    of->is_removed[partition] = true;
    if (partition >= of->first_added) of->first_added = partition + 1;
}

/* The remaining offset that is best suited to carry the first added partition. Writing one again that has a
 * pending commit would overrule that commit. NULL: there is none. */
static const struct committed *choose_carrier(const struct group *g, const struct removed_of_topic *of) {
    struct kstr name = name_of(of->topic);
    const struct topic_offsets *offsets = offsets_topic(&g->offsets, name);
    const struct committed *newest = NULL;

    for (int32_t partition = 0; offsets && partition < of->topic->partitions_n; partition++) {
        const struct committed *c = topic_offsets_get(offsets, partition);
        if (!c || of->is_removed[partition] || !uuid_equal(&c->topic_id, &of->topic->id)) continue;
        if (c->first_added >= of->first_added) return c;
        if (offsets_has_open(&g->offsets, name, partition)) continue;
        if (!newest || c->commit_ms > newest->commit_ms) newest = c;
    }
    return newest;
}

static void move_first_added(struct group_shard *s, struct group *g, const struct removed_of_topic *of) {
    struct kstr name = name_of(of->topic);
    int32_t former_first = first_added(g, of->topic);
    forget_note(g, name);

    const struct committed *carrier = choose_carrier(g, of);
    if (!carrier || carrier->first_added >= of->first_added) return;

    struct committed next = *carrier;
    next.first_added = of->first_added;
    record_offset(s, g->id, name, &next);

    /* The added partitions that it moves past keep their start, as an offset that expires with the others. */
    next.offset = 0;
    next.leader_epoch = -1;
    next.metadata = KSTR("");
    for (next.partition = former_first; next.partition < of->first_added; next.partition++)
        if (!of->is_removed[next.partition] && !offsets_get(&g->offsets, name, next.partition) &&
            !offsets_has_open(&g->offsets, name, next.partition))
            record_offset(s, g->id, name, &next);
}

void removed_offsets_finish(struct removed_offsets *removed) {
    hashmap_each (const struct removed_of_topic, of, &removed->by_topic)
        move_first_added(removed->s, removed->g, of);
    hashmap_free_with_values(&removed->by_topic);
}
