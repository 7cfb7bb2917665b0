/* Compacted topics are saved first, right after the survey, so the cleaner has the least time to get past
 * their ends. If it has, the round ends there, and the other topics are saved only once.
 *
 * One answer becomes one object, and is hashed and written from the buffer that it was received in. A worker
 * hands the partition on as soon as it has the answer, so even a single partition keeps all workers busy. */
#include "client/backup/create/save.h"

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/number.h"
#include "client/backup/create/copy.h"

enum {
    MOVES_MAX = 100,        /* how often one log's end may be moved in the last round */
    DIRECT_MIN = 512 << 10, /* bytes of an object that is worth writing past the page cache */
};

/* It outlives the point of a round. */
struct saved_topic {
    char *name;
    struct uuid id;
    atomic_bool is_deleted;
    VEC(struct copy) copies;
};

struct copies {
    VEC_OF(struct copy *);
};

struct save {
    struct backup *backup;
    const struct run *run;
    const struct point *base;
    struct inventory inventory;
    bool has_inventory;
    struct hashmap topics; /* struct saved_topic, by name */
    int topics_seen, topics_kept;
    _Atomic int64_t bytes;

    bool is_last_round;
    struct copies stage; /* those that are being saved */
    /* under the lock */
    struct copies queue; /* a stack, so a partition that has more to save continues at once */
    int unfinished;
    int64_t objects;
};

/* ---- the workers ---- */

static bool is_unfinished(const struct copy *copy) {
    return copy->next < copy->log.end && !*copy->is_deleted;
}

/* The last resort, since the other logs stay behind. */
static void move_end_if_allowed(struct save *save, struct copy *copy) {
    if (!save->is_last_round || copy_is_exact(copy) || copy->moves++ >= MOVES_MAX) return;

    save->backup->total += copy->needed_end - copy->log.end;
    copy->log.end = copy->needed_end;
}

/* Fetches the partition's next object, and enters it without its checksum. Its size stays 0 if there is
 * nothing to write this time. *index: its place in the partition. */
static int fetch_object(struct backup_worker *worker, struct save *save, struct copy *copy,
                        struct fetched *fetched, struct point_object *object, int *index) {
    if (copy_read_object(worker, copy, fetched, object)) return BACKUP_FAILED;
    if (!object->size) return 0;

    mutex_lock(&save->backup->lock);
    object->id = run_object_id(save->run, save->objects++);
    *index = copy->log.objects.n;
    vec_push(&copy->log.objects, *object);
    mutex_unlock(&save->backup->lock);
    if (is_unfinished(copy)) return 0;

    if (copy->has_gap && copy_note_high_watermark(worker, copy)) return BACKUP_FAILED;
    move_end_if_allowed(save, copy);
    return 0;
}

/* Moving the batches within the worker's buffer costs a fraction of what the page cache would. Returns
 * whether they are aligned now. */
static bool align_for_direct_write(struct backup_worker *worker, struct fetched *fetched, size_t len) {
    uintptr_t buffer = (uintptr_t)worker->buffer, bytes = (uintptr_t)fetched->bytes;
    bool is_in_buffer = bytes >= buffer && bytes < buffer + worker->buffer_size;
    if (len < DIRECT_MIN || !is_in_buffer) return false;

    arena_free(&fetched->arena);
    fetched->bytes = memmove(worker->buffer, fetched->bytes, len);
    return true;
}

static void write_object(struct backup_worker *worker, struct save *save, struct copy *copy, const char *name,
                         struct point_object *object, int index, struct fetched *fetched) {
    struct backup *backup = worker->backup;
    struct object put = {.name = name, .len = (size_t)object->size, .sha256 = object->sha256};
    put.is_direct = backup_is_in_folder(backup) && align_for_direct_write(worker, fetched, put.len);
    put.bytes = (const char *)fetched->bytes;

    hasher_sha256(&backup->hasher, fetched->bytes, put.len, object->sha256);
    if (backup_store_done(worker, object_store_put(backup->store, &put, &worker->error))) return;
    backup->bytes += object->size;
    save->bytes += object->size;

    /* The partition may have started over meanwhile. */
    mutex_lock(&backup->lock);
    struct point_partition *log = &copy->log;
    if (index < log->objects.n && uuid_equal(&log->objects.at[index].id, &object->id))
        log->objects.at[index] = *object;
    mutex_unlock(&backup->lock);
}

/* NULL: all are finished, or the backup has failed. */
static struct copy *take_from_queue(struct save *save) {
    struct backup *backup = save->backup;
    mutex_lock(&backup->lock);
    while (!backup->failed && save->unfinished && !save->queue.n) cond_wait(&backup->changed, &backup->lock);
    struct copy *copy = !backup->failed && save->queue.n ? save->queue.at[--save->queue.n] : NULL;
    mutex_unlock(&backup->lock);
    return copy;
}

static void hand_on(struct save *save, struct copy *copy) {
    mutex_lock(&save->backup->lock);
    if (is_unfinished(copy))
        vec_push(&save->queue, copy);
    else
        save->unfinished--;
    cond_broadcast(&save->backup->changed);
    mutex_unlock(&save->backup->lock);
}

static void copy_partitions(struct backup_worker *worker, void *arg, int number) {
    struct save *save = arg;
    for (struct copy *copy; (copy = take_from_queue(save));) {
        struct fetched fetched;
        struct point_object object = {0};
        char name[REMOTE_NAME_MAX];
        int index = 0;
        int status = fetch_object(worker, save, copy, &fetched, &object, &index);
        point_object_name(copy->topic, copy->leader.partition, &object, name);

        hand_on(save, copy);
        if (!status && object.size) write_object(worker, save, copy, name, &object, index, &fetched);
        arena_free(&fetched.arena);
    }
}

static void inherit_from_base(struct backup_worker *worker, void *arg, int index) {
    copy_inherit(worker, ((struct copies *)arg)->at[index]);
    worker->backup->done++;
}

static void resolve_doubt(struct backup_worker *worker, void *arg, int index) {
    copy_resolve_doubt(worker, ((struct copies *)arg)->at[index]);
    worker->backup->done++;
}

/* ---- a stage: some partitions, up to their ends ---- */

static int compare_with_source(struct save *save, bool (*is_wanted)(const struct copy *), backup_task *task) {
    struct copies wanted = {0};
    vec_each (copy, &save->stage) {
        if (is_wanted(*copy)) vec_push(&wanted, *copy);
    }

    int status = backup_run_tasks(save->backup, "comparing", wanted.n, task, &wanted, wanted.n);
    vec_free(&wanted);
    return status;
}

static bool may_inherit(const struct copy *copy) { return copy->base && !copy->has_begun; }
/* One that is not exact has more to read, which may raise new doubts. */
static bool is_in_doubt(const struct copy *copy) { return copy->doubt.end && copy_is_exact(copy); }

/* Returns the number of offsets to read. */
static int64_t fill_queue(struct save *save) {
    int64_t offsets = 0;
    for (int i = save->stage.n - 1; i >= 0; i--) {
        struct copy *copy = save->stage.at[i];
        if (!is_unfinished(copy)) continue;
        offsets += copy->log.end - copy->next;
        vec_push(&save->queue, copy);
    }
    save->unfinished = save->queue.n;
    return offsets;
}

static int save_stage(struct save *save, const char *step) {
    int status = compare_with_source(save, may_inherit, inherit_from_base);
    vec_each (copy, &save->stage) {
        (*copy)->has_begun = true;
        move_end_if_allowed(save, *copy);
    }

    /* It goes round again for the copies that a doubt has made start over. */
    for (int64_t offsets; !status && (offsets = fill_queue(save));) {
        status = backup_run_tasks(save->backup, step, offsets, copy_partitions, save, BACKUP_WORKERS);
        if (!status) status = compare_with_source(save, is_in_doubt, resolve_doubt);
    }
    return status;
}

/* ---- a round ---- */

static struct saved_topic *find_topic(const struct save *save, const char *name) {
    return hashmap_get(&save->topics, name, strlen(name));
}

static void free_topic(struct saved_topic *topic) {
    vec_each (copy, &topic->copies) {
        vec_free(&copy->log.objects);
        vec_free(&copy->epochs);
    }
    vec_free(&topic->copies);
    free(topic->name);
    free(topic);
}

static bool has_same_id(const struct point_topic *topic, const struct uuid *id, int partitions) {
    return uuid_equal(&topic->id, id) && partitions <= topic->partitions.n;
}

static struct saved_topic *find_or_add_topic(struct save *save, const struct point_topic *topic) {
    struct saved_topic *saved = find_topic(save, topic->name);
    if (saved && !saved->is_deleted && has_same_id(topic, &saved->id, saved->copies.n)) return saved;
    if (saved) free_topic(hashmap_del(&save->topics, topic->name, strlen(topic->name)));

    saved = xcalloc(1, sizeof *saved);
    saved->name = xstrdup(topic->name);
    saved->id = topic->id;
    save->topics_seen++;
    hashmap_put(&save->topics, saved->name, strlen(saved->name), saved);
    return saved;
}

static const struct point_topic *find_base_topic(const struct save *save, const struct point_topic *topic) {
    const struct point_topic *base = point_find_topic(save->base, topic->name);
    if (!base || has_same_id(topic, &base->id, base->partitions.n)) return base;

    backup_warn(
        save->backup,
        "topic '%s' was deleted and created again; its old records are only in earlier restore points",
        topic->name);
    return NULL;
}

/* The topic may have been compacted with any of the settings that were seen. */
static void note_compaction(struct copy *copy, const struct point_topic *topic) {
    const char *policy = point_topic_config(topic, "cleanup.policy");
    int64_t ms = 0;
    number_parse(kstr_of(point_topic_config(topic, "delete.retention.ms")), 0, INT64_MAX, &ms);

    copy->is_compacted |= policy && strstr(policy, "compact");
    if (ms < copy->tombstone_ms) copy->tombstone_ms = ms;
}

/* A lifecycle rule or a careless hand may have deleted objects. Returns how many. */
static int count_vanished_objects(struct save *save, struct copy *copy) {
    int vanished = 0;
    point_each (object, &copy->base->objects) {
        char name[REMOTE_NAME_MAX];
        point_object_name(copy->topic, copy->leader.partition, object, name);
        if (inventory_check(&save->backup->main, &save->inventory, name, object))
            vanished++;
        else if (!vanished)
            copy->present++;
    }
    return vanished;
}

/* Gives the topic's copies the results of the survey. Adds to *vanished. */
static int update_copies(struct save *save, const struct point_topic *topic, const struct leader *leaders,
                         int64_t *vanished) {
    struct saved_topic *saved = find_or_add_topic(save, topic);
    const struct point_topic *base = find_base_topic(save, topic);

    for (int i = 0; i < topic->partitions.n; i++) {
        const struct point_partition *surveyed = &topic->partitions.at[i];
        bool is_new = i == saved->copies.n;
        if (is_new)
            vec_push(&saved->copies, (struct copy){.tombstone_ms = INT64_MAX,
                                                   .is_deleted = &saved->is_deleted,
                                                   .fetched_epoch = -1,
                                                   .is_from_start = true});
        struct copy *copy = &saved->copies.at[i];
        copy->leader = leaders[i];
        copy->topic = topic;
        note_compaction(copy, topic);

        if (is_new && base && i < base->partitions.n) {
            copy->base = &base->partitions.at[i];
            note_compaction(copy, base);
            *vanished += count_vanished_objects(save, copy);
        }

        if (copy->has_begun) {
            if (copy_resume(save->backup, copy, surveyed)) return BACKUP_FAILED;
            continue;
        }
        copy->log = (struct point_partition){surveyed->start, surveyed->end, surveyed->leader_epoch,
                                             .last = {-1, -1}};
        copy->next = surveyed->start;
    }
    return 0;
}

static int take_survey(struct save *save, const struct point *point, const struct leader *leaders) {
    int status = 0;
    if (!save->has_inventory && save->base->topics.n && point->topics.n) {
        status = inventory_list(save->backup, "", &save->inventory);
        save->has_inventory = true;
    }

    int64_t vanished = 0;
    for (int i = 0; i < point->topics.n && !status; i++) {
        status = update_copies(save, &point->topics.at[i], leaders, &vanished);
        leaders += point->topics.at[i].partitions.n;
    }
    if (vanished)
        backup_warn(save->backup,
                    "the last restore point lacks %lld of its objects; their records are saved again",
                    (long long)vanished);
    return status;
}

static void choose_stage(struct save *save, const struct point *point, bool first) {
    save->stage.n = 0;
    point_each (topic, &point->topics)
        vec_each (copy, &find_topic(save, topic->name)->copies) {
            bool goes_first = copy->is_compacted || !strcmp(topic->name, BACKUP_SCHEMAS_TOPIC);
            if (goes_first == first) vec_push(&save->stage, copy);
        }
}

/* A schema is registered before the records that use it. But the leaders were not asked for their ends in
 * that order, and some ends may have moved since. */
static int save_latest_schemas(struct save *save, const struct point *point) {
    if (!point_find_topic(point, BACKUP_SCHEMAS_TOPIC)) return 0;

    save->stage.n = 0;
    vec_each (copy, &find_topic(save, BACKUP_SCHEMAS_TOPIC)->copies) {
        if (copy_note_high_watermark(&save->backup->main, copy)) return BACKUP_FAILED;
        vec_push(&save->stage, copy);
    }
    return save_stage(save, "saving schemas");
}

/* Are all partitions that were read as they were at the survey? */
static bool is_settled(const struct save *save, const struct point *point) {
    point_each (topic, &point->topics)
        vec_each (copy, &find_topic(save, topic->name)->copies) {
            if (*copy->is_deleted || copy->was_overtaken || !copy_is_exact(copy)) return false;
        }
    return true;
}

static void warn_of_deleted_topics(const struct save *save, const struct point *point) {
    point_each (topic, &point->topics) {
        if (find_topic(save, topic->name)->is_deleted)
            backup_warn(
                save->backup,
                "topic '%s' was deleted during the backup, so its records are not in the restore point",
                topic->name);
    }
}

int save_round(struct save *save, const struct point *point, const struct leader_list *leaders, bool is_last,
               bool *is_done) {
    save->is_last_round = is_last;
    if (take_survey(save, point, leaders->at)) return BACKUP_FAILED;

    choose_stage(save, point, true);
    if (save_stage(save, "saving compacted topics") || save_latest_schemas(save, point)) return BACKUP_FAILED;

    if (is_last || is_settled(save, point)) {
        choose_stage(save, point, false);
        if (save_stage(save, "saving")) return BACKUP_FAILED;
    }

    warn_of_deleted_topics(save, point);
    *is_done = is_last || is_settled(save, point);
    return 0;
}

/* ---- the whole ---- */

struct save *save_create(struct backup *backup, const struct run *run, const struct point *base) {
    struct save *save = xcalloc(1, sizeof *save);
    save->backup = backup;
    save->run = run;
    save->base = base;
    hashmap_init(&save->topics, clock_entropy());
    return save;
}

/* The survey has chosen the ends and the markers so that they tear no transaction. A marker that stayed could
 * commit its producer's next one. */
static void note_moved_end(struct backup *backup, const struct copy *copy, struct point *point,
                           struct point_partition *surveyed) {
    vec_free(&surveyed->markers);
    if (copy->has_moved_past_transaction) point->is_atomic = false;
    if (!copy->moves || copy->log.exact_from <= surveyed->end) return;

    backup_warn(backup,
                "topic '%s' is saved up to a later moment than the rest of the cluster%s, because it was "
                "compacted while it was read; a min.compaction.lag.ms of some minutes prevents that",
                copy->topic->name, copy->has_moved_past_transaction ? ", which may tear transactions" : "");
}

static void move_into_point(struct backup *backup, struct copy *copy, int64_t time_ms,
                            struct point_partition *partition) {
    struct point_partition *log = &copy->log;
    ASSERT(copy->has_begun && copy->next >= log->end && !partition->objects.n);

    partition->start = log->start;
    partition->end = log->end;
    partition->leader_epoch = log->leader_epoch;
    partition->since_ms = copy->continues_base ? copy->base->since_ms : time_ms;
    partition->history_ms = copy->has_base_history ? copy->base->history_ms : time_ms;
    partition->whole_bytes = copy->is_from_start ? point_partition_bytes(log) : log->whole_bytes;
    partition->exact_from = log->exact_from;
    partition->may_have_deleted_keys = log->may_have_deleted_keys || copy->doubt.end;
    partition->last = log->last;
    partition->objects = log->objects;
    log->objects = (typeof(log->objects)){0};

    if (partition->may_have_deleted_keys)
        backup_warn(
            backup,
            "topic '%s', partition %d: the restore point may have keys that were deleted or aborted, "
            "because reading the log took longer than its delete.retention.ms=%lld; raise that setting",
            copy->topic->name, copy->leader.partition, (long long)copy->tombstone_ms);
}

void save_finish(struct save *save, struct point *point, struct backup_created *created) {
    for (int i = point->topics.n - 1; i >= 0; i--) {
        struct point_topic *topic = &point->topics.at[i];
        struct saved_topic *saved = find_topic(save, topic->name);

        /* Where topics come and go, a long run would otherwise never succeed. */
        if (saved->is_deleted) {
            point_remove_topic(point, i);
            continue;
        }
        for (int k = 0; k < topic->partitions.n; k++) {
            struct copy *copy = &saved->copies.at[k];
            struct point_partition *partition = &topic->partitions.at[k];
            if (copy->log.end != partition->end) note_moved_end(save->backup, copy, point, partition);
            partition->history = copy_history(copy, &point->texts);
            move_into_point(save->backup, copy, point->time_ms, partition);
        }
    }

    save->topics_kept = point->topics.n;
    created->new_objects = save->objects;
    created->new_bytes = save->bytes;
}

bool save_has_orphans(const struct save *save, bool is_published) {
    return save->objects && (!is_published || save->topics_seen > save->topics_kept);
}

void save_destroy(struct save *save) {
    hashmap_each (struct saved_topic, topic, &save->topics) free_topic(topic);
    hashmap_free(&save->topics);
    if (save->has_inventory) inventory_free(&save->inventory);
    vec_free(&save->stage);
    vec_free(&save->queue);
    free(save);
}
