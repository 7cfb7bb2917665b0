/* How far a group is behind, in records and in time, and why (kafka/diagnosis/cause.h). All memory is from
 * the admin's arena. */
#ifndef OTTLA_CLIENT_DIAGNOSIS_LAG_H
#define OTTLA_CLIENT_DIAGNOSIS_LAG_H

#include "client/admin/groups/groups.h"
#include "kafka/diagnosis/cause.h"
#include "kafka/diagnosis/event.h"

struct describe_causes_response;
struct describe_causes_response_progress;
struct group_batch;
struct held_back;
struct node_event;

struct group_lag {
    struct group_view view; /* with its offsets and the ends of its partitions */
    struct group_facts facts;
    struct partition_facts *partitions; /* in the order of the view's */
    struct lag_verdict verdict;         /* the result; its `worst` is an index into these */
    /* NULL: the coordinator does not report when offsets moved, as in Apache Kafka. */
    const struct describe_causes_response_progress *progress;
    const struct held_back *held_back; /* lag_ask_transaction's; may be NULL */
    const struct node_event *obstacle; /* a refusal or quota that stops its consumers; may be NULL */
    bool waits_for_coordinator;        /* health has found that its requests are held up there */
    bool has_instance_conflict;        /* health has found two consumers with one group.instance.id */
    bool is_paused;                    /* health has found that its sink or query is paused */
    int64_t reported_ms;               /* monotonic: when `progress` came */
};

/* Asks the coordinator and the leaders: a few requests to each. It needs the right to describe the group and
 * its topics. From Apache Kafka it learns the age of a record only by fetching it, which it does for the 32
 * partitions that are furthest behind, if it may read them. *missing: there is no such group, which is no
 * error here. 0 or ADMIN_FAILED. */
int lag_ask(struct admin *a, const char *group, struct group_lag *lag, bool *missing);
/* The same for each group of a batch that has GROUP_MEMBERS and GROUP_OFFSETS. lags[i] is for its group i,
 * and is valid if that is still answered afterwards. The memory is the batch's. */
void lag_ask_batch(struct group_batch *batch, struct group_lag *lags);
/* If the group waits for an open transaction, asks which one that is, so that the words can name it. */
void lag_ask_transaction(struct admin *a, struct group_lag *lag);
/* For a coordinator that does not report when offsets moved: judges again, knowing the same group as it was
 * `ms` earlier. An offset that has stayed since then counts as stuck. */
void lag_compare(struct group_lag *lag, const struct group_lag *earlier, int64_t ms);

/* For many groups at once. First each one's view and facts are built from its progress, which they borrow.
 * Then the caller sets the partitions' leaders, and lag_ask_leaders judges them all, with few requests. The
 * ages by timestamps stay unknown. Both return 0 or ADMIN_FAILED. */
int lag_of_progress(struct admin *a, const struct list_groups_response_listed_group *group,
                    const struct describe_causes_response_progress *progress, struct group_lag *lag);
/* Sends a DescribeCauses. 0 or an error of client_do. */
typedef int lag_sender(void *context, struct admin *a, int32_t node, const void *request, void *response);
int lag_ask_leaders(struct admin *a, struct group_lag *lags, int32_t n, lag_sender *send, void *context);

/* Would the verdict blame the consumers? Only then call lag_find_obstacle, which searches a broker's events
 * of these chapters for a refusal or a quota that holds them up. */
enum { LAG_OBSTACLE_CHAPTERS = 1 << EVENTS_REFUSAL | 1 << EVENTS_THROTTLE };
bool lag_may_have_obstacle(const struct group_lag *lag);
void lag_find_obstacle(struct admin *a, struct group_lag *lag, const struct describe_causes_response *events);

/* The records that wait; -1: not known, or not of all partitions. */
int64_t lag_records(const struct group_lag *lag);
/* What the group has lost of one topic. */
struct loss_account lag_topic_losses(const struct group_lag *lag, struct kstr topic);
/* The offset of the record that it reads next in the verdict's worst partition, which must exist. */
long long lag_next_offset(const struct group_lag *l);

/* For CAUSE_STUCK: the sentence without the offset and the time. */
const char *lag_stall_details(struct admin *a, const struct group_lag *lag);
/* The verdict as a sentence, and what to do about it ("": nothing). They hold names that clients chose. */
const char *lag_sentence(struct admin *a, const struct group_lag *lag);
const char *lag_fix(struct admin *a, const struct group_lag *lag);
/* The sentence for a group that churns or is rebalancing, whatever its verdict. */
const char *lag_rebalance_sentence(struct admin *a, const struct group_lag *lag);

/* The name of the continuous query that reads in this group, which it borrows from; null if there is none. */
struct kstr lag_query_of_group(const char *group);

/* Is it slow or stuck behind an open transaction? Then lag_sentence says so. */
bool lag_waits_for_transaction(const struct group_lag *lag);

#endif
