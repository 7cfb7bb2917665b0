/* Asks a partition's leader whether its log still has what a reader has read
 * (kafka/record/reader_position.h).
 *
 * The question travels in the reader's own fetches, so no record is ever taken from a log that was not
 * checked. Each names the position's last epoch and its tag. The first one also asks for the whole history,
 * and so does the one after a refusal. Apache Kafka knows no history, and is asked where the epochs end
 * (KIP-320).
 *
 * admin_fetch and the consumer do this for their callers. The thread that owns the admin. */
#ifndef OTTLA_CLIENT_FETCH_DIVERGENCE_H
#define OTTLA_CLIENT_FETCH_DIVERGENCE_H

#include "api/fetch.h"
#include "client/fetch/leaders.h"
#include "kafka/record/reader_position.h"

/* Makes this a fetch at the position. Its version must be 12 or higher. */
void divergence_aim(struct fetch_request_fetch_partition *request, const struct reader_position *position);

/* Judges the answer to such a fetch, before its records are read. It blocks, and uses the admin's arena, only
 * if the answer does not prove that the log is the same. Any other verdict comes from a confirmed leader.
 *
 *   0, POSITION_SAME             read the records. If the position is not checked yet, fetch again
 *   0, another verdict           the position is unchanged, and the records are not for this reader
 *   KERR_OFFSET_OUT_OF_RANGE     the position lies below the log start
 *   another code                 the answer's own, or that of a further question */
int16_t divergence_check(struct admin *admin, const struct leader *leader, struct reader_position *position,
                         const struct fetch_response_partition_data *answer, struct position_check *check);

/* Compares a position with the leader's log, and reads nothing. It blocks. 0 with the verdict in *check, also
 * for a position below the log start, or Kafka's error code. */
int16_t divergence_ask(struct admin *admin, const struct leader *leader, struct reader_position *position,
                       struct position_check *check);

/* After a fork: the reader continues at its offset. */
void divergence_go_back(struct reader_position *position, const struct position_check *check);

enum { DIVERGENCE_TEXT_MAX = 640 };
/* A sentence without a full stop about any verdict but POSITION_SAME, for a log or an error. It names the
 * partition and the offsets. read_to: the position's offset. Returns the text. */
const char *divergence_describe(char text[DIVERGENCE_TEXT_MAX], struct kstr topic, int32_t partition,
                                int64_t read_to, const struct position_check *check);

#endif
