/* Turns the answers of DescribeCauses into the facts that cause.h judges. The commands and /metrics take the
 * same three steps for each partition, so they cannot disagree: take what the group's coordinator reports,
 * ask the partition's leader, and take its answer. Pure. */
#ifndef OTTLA_KAFKA_DIAGNOSIS_PROGRESS_H
#define OTTLA_KAFKA_DIAGNOSIS_PROGRESS_H

#include "api/describe_causes.h"
#include "kafka/diagnosis/cause.h"

/* Matches a member with its fetches; never 0. host: as Java prints it, with or without the slash. */
uint32_t progress_client_key(struct kstr client, struct kstr host);

/* The facts borrow `reported`. */
struct group_facts progress_group_facts(const struct describe_causes_response_progress *reported,
                                        bool is_share);

/* Are consumers without membership, as with assign(), at work in some of its partitions? */
bool progress_is_read_from_outside(const struct describe_causes_response_topic *topic,
                                   int64_t stall_threshold_ms);

/* Adds to `p`, which borrows `reported`. */
void progress_take_commit(const struct group_facts *g, struct partition_facts *p,
                          const struct describe_causes_response_topic *topic,
                          const struct describe_causes_response_partition *reported);

/* The question borrows the names. It lets the leader read its disk only if the verdict can depend on that. */
struct describe_causes_request_position progress_question(const struct group_facts *g,
                                                          const struct partition_facts *p, struct kstr group,
                                                          struct kstr topic, int32_t partition);

/* leader_ms: the leader's wall clock. later_ms: how long after the coordinator's answer it was asked. An
 * answer with an error changes nothing. */
void progress_take_answer(const struct group_facts *g, struct partition_facts *p,
                          const struct describe_causes_response_record *answer, int64_t leader_ms,
                          int64_t later_ms);

/* The age in ms of a record with that timestamp; -1: the record has none. */
int64_t progress_timestamp_age(int64_t timestamp, int64_t now_ms);

#endif
