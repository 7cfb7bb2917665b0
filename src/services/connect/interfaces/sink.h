/* A connector that takes records out. Its tasks are members of the group connect-NAME, and read committed
 * records. The runtime commits a record's offset after `put` has returned, unless the sink does that. */
#ifndef OTTLA_SERVICES_CONNECT_INTERFACES_SINK_H
#define OTTLA_SERVICES_CONNECT_INTERFACES_SINK_H

#include "base/uuid.h"
#include "kafka/record/reader_position.h"
#include "services/connect/interfaces/task.h"

struct sink_position {
    const char *topic;
    int32_t partition;
    int64_t offset;       /* offset of the next record; -1: none is committed */
    struct kstr metadata; /* committed with it */

    struct uuid topic_id; /* only in the `assign` of a sink that owns topics */
};

/* What has become of a request with some records of the current put, which are in their order. */
struct sink_report {
    const struct connect_record *const *records;
    int records_n;
    int status;                 /* 0: no response has come */
    const char *response;       /* its body, or "" */
    const char *failure;        /* the cause; NULL: the records are delivered */
    bool is_skipped, is_logged; /* after a failure: the task continues without them; the log names them */
};

struct sink_task {
    struct connect_task task;
    /* The target does not take this record of the current put, and never will. 0: errors.tolerance lets the
     * task continue without it, and its dead letter is stored. Otherwise return the result from put. *error
     * has the cause when it is called. */
    int (*refuse)(struct sink_task *task, const struct connect_record *record, struct connect_error *error);
    /* Stores the outcome in the reporter's topics (config/reporter.h), and counts skipped records. If it
     * fails, return the result from put. */
    int (*report)(struct sink_task *task, const struct sink_report *report, struct connect_error *error);
    /* Before it refuses a record of the current put: does a later one of its partition, with the same key or
     * with none, make it needless? `replaces` judges each, and may keep nothing of it. This can take long
     * (runtime/look_ahead.h). 0: yes. OE_NOTFOUND: no, and *error is as it was. Otherwise return the result
     * from put. */
    int (*look_ahead)(struct sink_task *task, const struct connect_record *record,
                      bool (*replaces)(void *context, const struct connect_record *later), void *context,
                      struct connect_error *error);
    /* Asks the cluster. After an error, return the result from put. */
    int (*count_partitions)(struct sink_task *task, const char *topic, int *n, struct connect_error *error);
    /* Only for a sink that commits by itself. It fails if the partition has gone to another task: return the
     * result from put. */
    int (*commit)(struct sink_task *task, const struct sink_position *position, struct connect_error *error);
    /* Only for such a sink, in a put with n = 0: the offset that is read next. All before it has been put, or
     * has been left out for good. -1: not known yet. */
    int64_t (*next_offset)(struct sink_task *task, const char *topic, int32_t partition);

    /* The rest is only for a sink that owns topics, in `assign`, `follow_cut` or a put with n = 0. This
     * continues at a position. The log is checked against it before a record is put. */
    void (*seek)(struct sink_task *task, const char *topic, int32_t partition,
                 const struct reader_position *position);
    /* As next_offset, with what has been read before it. It lives until the next call. NULL: not known
     * yet. */
    const struct reader_position *(*next_position)(struct sink_task *task, const char *topic,
                                                   int32_t partition);
    /* As `commit`, in one request. The positions are of one topic, in the order of its partitions. */
    int (*commit_topic)(struct sink_task *task, const struct sink_position *positions, int n,
                        struct connect_error *error);
    /* Gets the start or the end of each of the topic's n partitions. Any call may use it. */
    int (*ask_edges)(struct sink_task *task, const char *topic, bool at_end, int64_t *offsets, int n,
                     struct connect_error *error);
    /* Checks the log against a position at once. */
    int (*check_position)(struct sink_task *task, const char *topic, int32_t partition,
                          const struct reader_position *position, struct position_check *check,
                          struct connect_error *error);
    bool starts_at_end; /* auto.offset.reset is latest */
};

struct connect_sink {
    struct connect_plugin plugin;
    const char *task_class;                                 /* as in source.h */
    bool (*is_pinned)(const struct connect_config *config); /* as in source.h */
    /* Does its target keep the current rows, and go wrong without deletes and truncates? May be NULL. */
    bool (*needs_deletes)(const struct connect_config *config);
    /* Does a tombstone delete something in its target? Then the task fails if it may have missed one. May be
     * NULL. */
    bool (*applies_tombstones)(const struct connect_config *config);
    /* Does it make a column of each field? Then a free field (data/schema.h) arrives as JSON text, and not
     * its whole record without a schema. May be NULL. */
    bool (*has_columns)(const struct connect_config *config);
    bool takes_json;     /* it understands CONNECT_JSON, which spares the parsing */
    bool takes_raw_keys; /* keys and headers are bytes, as they are stored: their converters are not used */
    bool keeps_nulls;    /* a null does not become its default, unless replace.null.with.default is set */
    /* JSON loses nothing to its schema: a number that FLOAT64 would round arrives as CONNECT_NUMBER, and a
     * value with further members arrives without the schema, or as CONNECT_JSON beside it. */
    bool keeps_json_exact;
    /* Unless schemas.enable is set, JsonConverter takes JSON both with and without a schema. */
    bool detects_json_schemas;
    bool commits_itself;
    /* With commits_itself: a task has all partitions of its topics, in their order. It keeps its positions in
     * the target, and seeks to them in `assign`. Such a sink also
     *   - gets a put with n = 0 after each poll;
     *   - gets the records that are left out, with a NULL topic and only their origin;
     *   - decides in `follow_cut` where to continue in a log that was cut;
     *   - may keep or write what it holds in `assign`, and write it for two seconds in `stop`. */
    bool owns_topics;

    /* After OE_AGAIN from any of these, the runtime stops the instance, shows the cause, waits, and starts
     * another at the committed offsets. One that would repeat work then calls task.wait instead. */
    int (*start)(struct sink_task *task, const struct connect_config *config, void **instance,
                 struct connect_error *error);
    /* Only for a sink that commits by itself: it has these partitions now, and they are read again from these
     * positions. It forgets what it holds of earlier ones. */
    int (*assign)(void *instance, const struct sink_position *positions, int n, struct connect_error *error);
    /* The records of a partition are in their order, and live until it returns. They are then safe in the
     * target, unless the sink commits by itself. Such a sink also gets a call each second with n = 0. It
     * commits what it holds once task.schemas is crowded, since a new instance is about to replace it. */
    int (*put)(void *instance, const struct connect_record *records, int n, struct connect_error *error);
    /* Only for a sink that owns topics: the log no longer has all that was read up to the partition's next
     * offset. It seeks, at the latest in the next put with n = 0. */
    int (*follow_cut)(void *instance, const char *topic, int32_t partition,
                      const struct position_check *check, struct connect_error *error);
    void (*stop)(void *instance);
};

#endif
