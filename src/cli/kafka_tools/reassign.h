/* For kafka-reassign-partitions: the plan in its JSON file, moves between log directories, and throttles.
 * kafka-leader-election and kafka-delete-records read such files, too. All memory is from the run's arena. */
#ifndef OTTLA_CLI_KAFKA_TOOLS_REASSIGN_H
#define OTTLA_CLI_KAFKA_TOOLS_REASSIGN_H

#include "api/list_partition_reassignments.h"
#include "base/json/value.h"
#include "cli/kafka_tools/topics.h"

/* A partition and the brokers to which it should move, with a log directory for each (NULL: any). */
struct plan_part {
    struct kstr topic;
    int32_t partition;
    int32_t *replicas, replicas_n;
    const char **dirs;
};

struct plan {
    struct plan_part *parts; /* in the file's order */
    int32_t n;
};

/* A replica that should be in a certain log directory, and where it is now. */
enum move_state { MOVE_NO_DIR, MOVE_ACTIVE, MOVE_CANCELLED, MOVE_DONE };
struct move {
    struct kstr topic;
    int32_t partition, broker;
    const char *target, *current, *future; /* NULL: none */
    enum move_state state;
    bool started;
};

/* Reads the JSON file that an option names, which must have version 1. NULL: r->why, which is `unreadable`
 * and the path if the file cannot be read. */
#define PLAN_UNREADABLE "Unable to read file "
const struct jvalue *plan_file(struct tool_run *r, const char *option, const char *unreadable);
/* 0: it is no integer. */
int64_t plan_integer(const struct jvalue *v);
/* Gets the topic and partition of a JSON object. */
bool plan_place(struct tool_run *r, const struct jvalue *item, struct plan_part *p);
/* Read --reassignment-json-file and --topics-to-move-json-file. false: r->why. */
bool plan_read(struct tool_run *r, struct plan *p);
bool plan_read_topics(struct tool_run *r, struct kstr **topics, int32_t *n);
/* Checks a plan before --execute. false: r->why. */
bool plan_check(struct tool_run *r, const struct plan *p);
/* Sorts by topic and partition, and keeps the last one of equal ones. */
void plan_sort(struct plan *p);
/* The plan in the file's format, as one line. A directory that is NULL becomes "any". */
const char *plan_json(struct tool_run *r, const struct plan *p);
/* "topic-0,topic-1" */
const char *plan_names(struct tool_run *r, const struct plan *p);

/* The replicas for which the plan names a directory, or all (any), sorted by broker, topic and partition. */
bool moves_of(struct tool_run *r, const struct plan *p, bool any, struct move **moves, int32_t *n);
/* Finds out from the brokers where the replicas are. */
bool moves_find(struct tool_run *r, struct move *moves, int32_t n);
void moves_print(const struct move *moves, int32_t n);
/* Starts the moves. Waits for replicas that do not exist yet, at most timeout_ms. */
bool moves_execute(struct tool_run *r, struct move *moves, int32_t n, int64_t timeout_ms);

/* Sets the limits of --throttle, for moves in progress and for those of the plan. current: the present
 * replicas. */
bool throttles_set(struct tool_run *r, const struct list_partition_reassignments_response *going,
                   const struct plan *plan, const struct plan *current, int64_t bytes);
/* Sets the limit of --replica-alter-log-dirs-throttle on the brokers that have moves. */
bool throttles_set_moves(struct tool_run *r, const struct move *moves, int32_t n, int64_t bytes);
/* Removes the limits from all brokers and the plan's topics. */
bool throttles_clear(struct tool_run *r, const struct plan *p);

#endif
