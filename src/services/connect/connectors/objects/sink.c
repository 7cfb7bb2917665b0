/* The sinks for objects. Each partition has one open range (range.h) in memory. It is closed in four steps:
 *
 *   1. Check that the names of its objects are free.
 *   2. Commit its first offset, with the intent as the metadata: where it ends, and how it is named.
 *   3. Upload its objects.
 *   4. Commit the offset after its last record, without metadata.
 *
 * Whoever gets a partition with an intent reads exactly that range again, and does 3 and 4. So each record is
 * in exactly one object, although size and clock decide where a range ends:
 *
 *   - A task that has lost the partition fails at step 2. If it has passed that step, it writes what its
 *     successor writes too.
 *   - The objects that a successor finds are the range's own, because of step 1, and it keeps them. Retention
 *     or compaction may have removed some of their records since. If the log has been cut within the range,
 *     the intent's epoch shows it, and the successor begins at step 1.
 *   - A name that is taken at step 1 belongs to other records: the offsets have been reset, the log has been
 *     cut, or the topic has been created again. The task fails, and no object is replaced. */
#include <inttypes.h>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "services/connect/connectors/objects/target.h"
#include "services/connect/connectors/objects/writer.h"

enum { CLOCK_CHECK_MS = 250, SENTENCE_MAX = 8192 };

struct partition {
    char *topic;
    int32_t number;
    int64_t committed; /* -1: nothing */
    int64_t due_ms;    /* monotonic: when the range is closed; without one, when the offset is committed */
    struct range range;
    bool has_intent; /* from a predecessor: it alone says where the range ends */
    struct range_intent intent;
};

struct object_sink {
    struct sink_task *task;
    struct object_sink_settings settings;
    struct object_writer *writer;
    struct object_target target;

    VEC(struct partition) partitions; /* sorted */
    size_t buffered;                  /* bytes of their ranges */
    int64_t check_clock_at_ms;
};

/* ---- closing a range ---- */

static int commit(struct object_sink *sink, struct partition *partition, int64_t offset, const char *metadata,
                  struct connect_error *error) {
    struct sink_position position = {partition->topic, partition->number, offset, kstr_of(metadata)};
    int err = sink->task->commit(sink->task, &position, error);
    if (!err) partition->committed = offset;
    return err;
}

/* The commit takes back an intent, under which a successor would take the other object for its own. It also
 * fails if the partition has gone to another task, which may then have written that object. */
static int fail_name_taken(struct object_sink *sink, struct partition *partition, const char *why,
                           struct connect_error *error) {
    int err = commit(sink, partition, partition->range.held.first, "", error);
    if (err) return err;
    return connect_fail(
        error, OE_INVALID,
        "An object is never replaced. After a reset of the offsets, or for a topic that was "
        "truncated or created again, set another topics.dir or move the earlier objects away: %s",
        why);
}

static int upload_object(struct object_sink *sink, struct object *object, struct strbuf *why) {
    int err = object_store_put(sink->target.store, object, why);
    if (err != OE_INVALID || !object->tags || sink->settings.requires_tags) return err;

    /* Tags need a right of their own. */
    object->tags = NULL;
    err = object_store_put(sink->target.store, object, why);
    if (!err)
        LOG_LIMITED(
            LOG_WARN, "connect",
            "%s stores objects without tags, because the server refuses them: grant s3:PutObjectTagging",
            sink->task->task.connector);
    return err;
}

enum store_step { CHECK_NAME, UPLOAD };

static int ask_store(struct object_sink *sink, struct partition *partition, const struct range_object *object,
                     enum store_step step, struct connect_error *error) {
    struct object_description described =
        sink->writer->describe(sink->writer, &partition->range, object, partition->topic, partition->number);
    struct kstr prefix = sink->settings.prefix;
    char *name = xasprintf("%.*s%s%s", prefix.len, prefix.s, prefix.len ? "/" : "", described.name);
    struct object upload = {name, described.content_type, strbuf_str(&object->content), object->content.len,
                            .tags = described.tags};
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);

    bool checks = step == CHECK_NAME || partition->has_intent;
    int err = checks ? object_store_check_free(sink->target.store, name, &why) : 0;
    if (!err) strbuf_reset(&why);
    if (!err && step == UPLOAD) err = upload_object(sink, &upload, &why);

    if (err == OE_EXISTS)
        err = partition->has_intent ? 0 : fail_name_taken(sink, partition, strbuf_str(&why), error);
    else if (err)
        connect_fail(error, err, "%s", strbuf_str(&why));
    if (!err) sink->task->task.resume(&sink->task->task);

    strbuf_free(&why);
    free(described.name);
    free(described.tags);
    free(name);
    return err;
}

/* Steps 1 and 2. */
static int commit_intent(struct object_sink *sink, struct partition *partition, struct connect_error *error) {
    struct range *range = &partition->range;
    vec_each (object, &range->objects) {
        int err = ask_store(sink, partition, object, CHECK_NAME, error);
        if (err) return err;
    }

    char *intent = range_intent_print(range);
    int err = commit(sink, partition, range->held.first, intent, error);
    free(intent);
    return err;
}

/* Has the range other records than those for which the predecessor has committed the intent? */
static bool is_of_other_history(const struct range_intent *held, const struct range_intent *intent) {
    if (!held->records || held->leader_epoch < 0 || intent->leader_epoch < 0) return false;
    if (held->leader_epoch == intent->leader_epoch) return tags_contradict(held->tag, intent->tag);
    return held->leader_epoch > intent->leader_epoch || held->last == intent->last;
}

static int close_range(struct object_sink *sink, struct partition *partition, struct connect_error *error) {
    struct range *range = &partition->range;
    int err = 0;
    if (partition->has_intent && is_of_other_history(&range->held, &partition->intent))
        partition->has_intent = false;

    /* Before the intent, which would hold a user to a range that is too large to be encoded. */
    for (int i = 0; !err && i < range->objects.n; i++)
        err = sink->writer->encode(sink->writer, range, &range->objects.at[i], error);

    if (!err && !partition->has_intent) err = commit_intent(sink, partition, error);
    for (int i = 0; !err && i < range->objects.n; i++)
        err = ask_store(sink, partition, &range->objects.at[i], UPLOAD, error);

    int64_t last = partition->has_intent ? partition->intent.last : range->held.last;
    if (!err) err = commit(sink, partition, last + 1, "", error);
    if (err) return err;

    sink->buffered -= range->bytes;
    range_clear(range);
    partition->has_intent = false;
    partition->due_ms = clock_mono_ms() + sink->settings.age_ms;
    return 0;
}

/* Closes the largest ranges until the rest fits. */
static int limit_buffer(struct object_sink *sink, struct connect_error *error) {
    size_t most = (size_t)sink->task->task.buffer_bytes;
    if (!most || most > sink->settings.buffer_bytes) most = sink->settings.buffer_bytes;

    while (sink->buffered > most) {
        struct partition *largest = NULL;
        size_t closable = 0;
        vec_each (partition, &sink->partitions) {
            if (partition->has_intent) continue;
            closable += partition->range.bytes;
            if (!largest || partition->range.bytes > largest->range.bytes) largest = partition;
        }

        /* A predecessor's range cannot end early, and the others should not shrink to nothing for it. */
        if (!largest || closable <= most) return 0;
        int err = close_range(sink, largest, error);
        if (err) return err;
    }
    return 0;
}

/* ---- records ---- */

static struct partition *find_partition(struct object_sink *sink, const struct connect_origin *origin) {
    ASSERT(sink->partitions.n);
    struct partition *found = sorted_find_two(sink->partitions.at, sink->partitions.n, topic, origin->topic,
                                              number, origin->partition);
    ASSERT(found);
    return found;
}

/* Closes the open range if the record does not fit. */
static int make_room(struct object_sink *sink, struct partition *partition,
                     const struct staged_record *staged, struct connect_error *error) {
    if (staged->has_other_name)
        return connect_fail(error, OE_INVALID,
                            "The upload of %s-%d from offset %" PRId64
                            " was interrupted, and its objects would now get other names, which could store "
                            "records twice. Go back to the earlier configuration until they are written.",
                            partition->topic, partition->number, partition->intent.first);
    if (partition->has_intent && staged->has_other_schema)
        return connect_fail(error, OE_INVALID,
                            "The upload of %s-%d from offset %" PRId64
                            " was interrupted, and its records now have different schemas. Go back to the "
                            "earlier converters and transformations until that object is written.",
                            partition->topic, partition->number, partition->intent.first);
    if (partition->has_intent || !partition->range.held.records) return 0;

    bool is_full = partition->range.bytes + staged->bytes > sink->settings.bytes_max;
    if (!is_full && !staged->ends_range && !staged->has_other_schema) return 0;
    return close_range(sink, partition, error);
}

static int append_record(struct object_sink *sink, struct partition *partition,
                         const struct staged_record *staged, struct connect_error *error) {
    struct range_intent *held = &partition->range.held;
    int64_t offset = staged->record->origin.offset;
    if (!held->records) {
        held->first = partition->has_intent ? partition->intent.first : offset;
        held->layout = partition->has_intent ? partition->intent.layout : sink->settings.layout;
        partition->due_ms = clock_mono_ms() + sink->writer->lifetime_ms(sink->writer);
    }

    if (!sink->writer->append(sink->writer, staged))
        return connect_fail(error, OE_AGAIN, "There is no memory for an object.");
    held->last = offset;
    held->leader_epoch = staged->record->origin.leader_epoch;
    held->tag = staged->record->origin.tag;
    held->records++;
    sink->buffered += staged->bytes;
    return 0;
}

static int add_record(struct object_sink *sink, struct partition *partition,
                      const struct connect_record *record, struct connect_error *error) {
    struct staged_record staged = {record, &partition->range,
                                   partition->has_intent ? &partition->intent : NULL};
    bool is_wanted;
    int err = output_admit(&sink->settings.format, record, &is_wanted, error);
    if (!err && is_wanted) err = sink->writer->stage(sink->writer, &staged, error);
    if (err) return sink->task->refuse(sink->task, record, error);
    if (!is_wanted) return 0;

    err = make_room(sink, partition, &staged, error);
    return err ? err : append_record(sink, partition, &staged, error);
}

static int put_record(struct object_sink *sink, const struct connect_record *record,
                      struct connect_error *error) {
    struct partition *partition = find_partition(sink, &record->origin);
    int64_t offset = record->origin.offset;

    /* The range has records that the log no longer has. A new instance reads what it has now. */
    if (partition->range.held.records && offset <= partition->range.held.last)
        return connect_fail(error, OE_AGAIN, "%s-%d has been truncated, or created again.", partition->topic,
                            partition->number);

    int err =
        partition->has_intent && offset > partition->intent.last ? close_range(sink, partition, error) : 0;
    if (!err) err = add_record(sink, partition, record, error);
    if (err) return err;

    bool is_complete = partition->has_intent ? offset == partition->intent.last
                                             : partition->range.held.records >= sink->settings.records_max;
    return is_complete ? close_range(sink, partition, error) : limit_buffer(sink, error);
}

/* ---- the clock ---- */

static int close_due_ranges(struct object_sink *sink, struct connect_error *error) {
    int64_t now_ms = clock_mono_ms();
    bool is_last_put = connect_schemas_is_crowded(sink->task->task.schemas);
    if (now_ms < sink->check_clock_at_ms && !is_last_put) return 0;

    /* The worker's memory may have become tight since the last record. */
    int limit_err = limit_buffer(sink, error);
    if (limit_err) return limit_err;
    sink->writer->shrink(sink->writer);
    sink->check_clock_at_ms = now_ms + CLOCK_CHECK_MS;

    vec_each (partition, &sink->partitions) {
        if (partition->has_intent || !partition->range.held.records) continue;
        if (now_ms < partition->due_ms && !is_last_put) continue;
        int err = close_range(sink, partition, error);
        if (err) return err;
    }
    return 0;
}

/* Moves past what never reaches `put`: markers of transactions, and records that are dropped or gone. */
static int pass_gaps(struct object_sink *sink, struct connect_error *error) {
    int64_t now_ms = clock_mono_ms();

    vec_each (partition, &sink->partitions) {
        if (!partition->has_intent && (partition->range.held.records || now_ms < partition->due_ms)) continue;
        int64_t next = sink->task->next_offset(sink->task, partition->topic, partition->number);

        int err = 0;
        if (partition->has_intent) {
            if (next > partition->intent.last) err = close_range(sink, partition, error);
        } else if (next > partition->committed && next > 0) {
            partition->due_ms = now_ms + sink->settings.age_ms;
            err = commit(sink, partition, next, "", error);
        }
        if (err) return err;
    }
    return 0;
}

/* ---- the plug-in ---- */

int object_sink_put(void *instance, const struct connect_record *records, int n,
                    struct connect_error *error) {
    struct object_sink *sink = instance;
    int err = n ? 0 : pass_gaps(sink, error);
    for (int i = 0; !err && i < n; i++) err = put_record(sink, &records[i], error);
    return err ? err : close_due_ranges(sink, error);
}

static void forget_partitions(struct object_sink *sink) {
    vec_each (partition, &sink->partitions) {
        range_clear(&partition->range);
        vec_free(&partition->intent.starts);
        free(partition->topic);
    }
    vec_free(&sink->partitions);
    sink->buffered = 0;
}

int object_sink_assign(void *instance, const struct sink_position *positions, int n,
                       struct connect_error *error) {
    struct object_sink *sink = instance;
    forget_partitions(sink);

    for (int i = 0; i < n; i++) {
        const struct sink_position *position = &positions[i];
        struct partition partition = {xstrdup(position->topic), position->partition, position->offset};

        /* A tool may have moved the offset, and left its metadata. */
        partition.has_intent = range_intent_parse(position->metadata, &partition.intent) &&
                               partition.intent.first == position->offset;
        vec_push(&sink->partitions, partition);
    }
    sort_by_two(sink->partitions.at, n, topic, number);
    return 0;
}

void object_sink_stop(void *instance) {
    struct object_sink *sink = instance;
    forget_partitions(sink);
    object_target_close(&sink->target);
    sink->writer->destroy(sink->writer);
    free(sink);
}

int object_sink_start(struct sink_task *task, const struct connect_config *config,
                      const struct object_sink_settings *settings, struct object_writer *writer,
                      void **instance, struct connect_error *error) {
    struct object_sink *sink = xmalloc(sizeof *sink);
    *sink = (struct object_sink){task, *settings, writer};

    int err = object_target_open(&sink->target, &task->task, config, settings, error);
    if (err) {
        object_sink_stop(sink);
        return err;
    }
    *instance = sink;
    return 0;
}
