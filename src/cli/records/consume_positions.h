/* How far `ottla consume` has come in each partition, and whether the log still has what it has printed.
 *
 * librdkafka does not say from which leader epoch a record comes. So ottla's own client asks the leaders for
 * their histories (kafka/record/log_history.h), and a record counts as one of the history that was known when
 * it was fetched:
 *
 *  1. A record is taken only if it lies below the high watermark of that history. Otherwise the leaders are
 *     asked again first.
 *  2. When a log has another last epoch than before, what librdkafka has fetched ahead is dropped.
 *  3. A leader that has not answered is asked again when a record comes. If that fails too, its records count
 *     as those of the last known epoch. They may then come twice, but none is skipped.
 *
 * A group keeps the position in the metadata of its commits, because a restored controller uses an epoch's
 * number again. Nothing is checked if the brokers have no histories, or only librdkafka can log in.
 *
 * One thread. A function that returns int gives 0, or an exit status after one line. */
#ifndef OTTLA_CLI_RECORDS_CONSUME_POSITIONS_H
#define OTTLA_CLI_RECORDS_CONSUME_POSITIONS_H

#include "cli/command.h"
#include "cli/records/librdkafka.h"

struct consume_positions;

/* Borrows both. Call it after kafka_check. */
struct consume_positions *consume_positions_create(struct cli *c, rd_kafka_t *rk, bool reads_committed);
void consume_positions_free(struct consume_positions *positions);

/* Before these partitions are read. Their offsets may be logical, and their metadata a commit's. An offset
 * beyond a fork is moved back. */
int consume_positions_add(struct consume_positions *positions, rd_kafka_topic_partition_list_t *list);
/* Commits them if there is a group, and forgets them. NULL: all. */
void consume_positions_remove(struct consume_positions *positions,
                              const rd_kafka_topic_partition_list_t *list);

/* Must consume_positions_check come before this record or end of a partition is taken? */
bool consume_positions_doubt(struct consume_positions *positions, const rd_kafka_message_t *m);
/* Asks the leaders, and seeks where that is needed. All that was taken must have been written. m may be NULL.
 * *is_outdated: m must be dropped. */
int consume_positions_check(struct consume_positions *positions, const rd_kafka_message_t *m,
                            bool *is_outdated);
void consume_positions_take(struct consume_positions *positions, const rd_kafka_message_t *m);
/* All that was taken has been written, so it may be committed. */
void consume_positions_written(struct consume_positions *positions);

/* Has the end of each partition been taken? */
bool consume_positions_have_ended(const struct consume_positions *positions);
/* Is it time for a check that no record has asked for? */
bool consume_positions_are_stale(const struct consume_positions *positions, int64_t now_ms);
/* With a group. It does not wait for the answer, except the first time. */
void consume_positions_commit(struct consume_positions *positions);

#endif
