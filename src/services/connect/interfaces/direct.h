/* What the runtime offers to a direct source: one that reads from the cluster itself, and keeps its position
 * there. Such a source writes bytes in transactions of its own, so it has no converters, transformations or
 * offsets. Errors are those of data/error.h. The task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_INTERFACES_DIRECT_H
#define OTTLA_SERVICES_CONNECT_INTERFACES_DIRECT_H

#include "kafka/record/compress.h"
#include "services/connect/interfaces/task.h"

struct direct_task {
    struct connect_task *task;
    struct admin *admin;          /* the source may reset its arena */
    struct producer *producer;    /* has fenced the task's former owners; NULL in a gauge */
    enum compression compression; /* for the records that it writes */
    /* For what the source must remember from one attempt to the next. It is zero when the task starts. */
    struct uuid *memo;

    /* Creates the topic by topic.creation.… if it is missing, and lists it among the connector's topics. */
    int (*use_topic)(struct direct_task *direct, const char *topic, struct connect_error *error);
    /* After each commit, with its deliveries and dead letters. lost: records that are gone unread. */
    void (*count)(struct direct_task *direct, int64_t delivered, int64_t letters, int64_t lost);
    /* Like the task's `wait`, but without the pause. */
    void (*show_cause)(struct direct_task *direct, const struct connect_error *cause);
    /* Also shows that the task is alive, so call it at least once a second. false: the task is to stop. */
    bool (*sleep)(struct direct_task *direct, int ms);
    _Atomic int64_t *lag; /* the source sets it to the offsets that it has yet to read */
};

#endif
