/* See replay.h. */
#include "client/backup/create/replay.h"

#include "base/hashmap.h"
#include "base/search.h"
#include "base/sort.h"
#include "kafka/record/record.h"
#include "records/group.h"

enum { PLAIN_BATCH_MAX = 64 << 20 };

struct replayed_commit {
    int32_t log;
    int64_t record_offset;
    int64_t producer_id; /* -1: it is in no transaction */
    const char *group;
    struct point_commit commit; /* with the offset -1, it is deleted */
};

void replay_init(struct replay *replay) {
    *replay = (struct replay){.codec = codec_create()};
    arena_init(&replay->arena, SIZE_MAX / 2);
}

void replay_free(struct replay *replay) {
    vec_free(&replay->commits);
    codec_destroy(replay->codec);
    arena_free(&replay->arena);
}

/* ---- reading ---- */

static const char *keep_text(struct replay *replay, struct kstr text) {
    const char *copy = text.len > 0 ? arena_strndup(&replay->arena, text.s, (size_t)text.len) : "";
    ASSERT(copy);
    return copy;
}

static bool read_commit(struct replay *replay, const struct record *record, struct replayed_commit *to) {
    struct offset_commit_key key;
    struct offset_commit_value value = {.offset = -1, .metadata = KSTR("")};
    if (record->key_len < 2) return false;

    struct reader reader = reader_of(record->key, (size_t)record->key_len);
    if (read_i16(&reader) != GROUP_OFFSET_COMMIT ||
        offset_commit_key_decode(&key, &reader, 0, &replay->arena))
        return false;
    if (key.group.len > 0 && memchr(key.group.s, 0, (size_t)key.group.len)) return false;

    if (record->value_len >= 0) {
        reader = reader_of(record->value, (size_t)record->value_len);
        int16_t version = read_i16(&reader);
        if (offset_commit_value_decode(&value, &reader, version, &replay->arena)) return false;
    }

    to->record_offset = record->offset;
    to->group = keep_text(replay, key.group);
    to->commit = (struct point_commit){keep_text(replay, key.topic),
                                       key.partition,
                                       value.leader_epoch,
                                       value.offset,
                                       {keep_text(replay, value.metadata), value.metadata.len}};
    return true;
}

void replay_add_batch(struct replay *replay, int32_t log, const uint8_t *batch) {
    if (batch_is_control(batch)) return;

    struct replayed_commit commit = {log, .producer_id =
                                              batch_is_transactional(batch) ? batch_producer_id(batch) : -1};
    struct record_iter iter;
    struct record record;
    int err = record_iter_start(&iter, replay->codec, batch, (size_t)batch_size(batch), PLAIN_BATCH_MAX);
    while (!err && record_iter_next(&iter, &record) == 1)
        if (read_commit(replay, &record, &commit)) vec_push(&replay->commits, commit);
    record_iter_end(&iter);
}

/* ---- applying ---- */

static bool is_in_cut(const struct replayed_commit *commit, const struct txn_parts *parts,
                      const int64_t *ends) {
    if (commit->producer_id < 0) return commit->record_offset < ends[commit->log];

    int first = lower_bound(i, parts->n, parts->at[i].marker.producer_id < commit->producer_id);
    for (const struct txn_part *part = parts->at + first;
         part < parts->at + parts->n && part->marker.producer_id == commit->producer_id; part++) {
        bool holds_it = part->first <= commit->record_offset && commit->record_offset < part->end;
        if (part->log == commit->log && holds_it) return part->is_kept;
    }
    return false;
}

/* `places` maps a group's name to its index plus one. */
static struct point_group *group_named(struct point *point, struct hashmap *places, const char *name) {
    uintptr_t place = (uintptr_t)hashmap_get(places, name, strlen(name));
    if (!place) {
        name = point_keep(point, kstr_of(name));
        vec_push(&point->groups, (struct point_group){name});
        place = (uintptr_t)point->groups.n;
        hashmap_put(places, name, strlen(name), (void *)place);
    }
    return &point->groups.at[place - 1];
}

static void set_commit(struct point_group *group, struct point_commit commit) {
    int after_topic = group->commits.n;
    for (int i = 0; i < group->commits.n; i++) {
        struct point_commit *known = &group->commits.at[i];
        if (known->topic != commit.topic) continue; /* both are the names of the point's topics */

        after_topic = i + 1;
        if (known->partition != commit.partition) continue;
        if (commit.offset >= 0)
            *known = commit;
        else
            vec_remove(&group->commits, i);
        return;
    }
    if (commit.offset >= 0) vec_insert(&group->commits, after_topic, commit);
}

static void drop_empty_groups(struct point *point) {
    int kept = 0;
    point_each (group, &point->groups) {
        if (group->commits.n)
            point->groups.at[kept++] = *group;
        else
            vec_free(&group->commits);
    }
    point->groups.n = kept;
    sort_by(point->groups.at, point->groups.n, name);
}

void replay_apply(const struct replay *replay, const struct txn_parts *parts, const int64_t *ends,
                  struct point *point) {
    if (!replay->commits.n) return;

    struct hashmap places;
    hashmap_init(&places, (uint64_t)point->time_ms);
    for (int i = 0; i < point->groups.n; i++) {
        const char *name = point->groups.at[i].name;
        hashmap_put(&places, name, strlen(name), (void *)(uintptr_t)(i + 1));
    }

    point_each (replayed, &replay->commits) {
        struct point_commit commit = replayed->commit;
        const struct point_topic *topic = point_find_topic(point, commit.topic);
        if (!topic || commit.partition < 0 || commit.partition >= topic->partitions.n) continue;
        if (!is_in_cut(replayed, parts, ends)) continue;

        commit.topic = topic->name;
        commit.metadata.s = point_keep(point, commit.metadata);
        set_commit(group_named(point, &places, replayed->group), commit);
    }

    hashmap_free(&places);
    drop_empty_groups(point);
}
