/* Requests about one partition, which follow its leader. Any worker. */
#ifndef OTTLA_CLIENT_BACKUP_LEADER_H
#define OTTLA_CLIENT_BACKUP_LEADER_H

#include "api/fetch.h"
#include "client/backup/backup.h"

struct leader {
    const char *topic;
    struct uuid topic_id; /* zero: the cluster has none */
    int32_t partition;
    int32_t node, epoch; /* as last heard; node -1: not known */
};

/* The attempts at one request. {0} before the first. */
struct attempts {
    int count;
    int64_t deadline_ms;
    bool is_hidden;    /* this user may not describe the topic */
    int without_topic; /* answers in a row that lacked the topic, or had another of its name */
};

/* Call it after an attempt has failed with this code of Kafka's. 0: try again; it has paused, and has looked
 * for the leader. Otherwise the code is final or the time is over, and the backup has failed. `what`
 * continues "cannot …", and `why` may be NULL. */
int leader_retry(struct backup_worker *worker, struct leader *leader, struct attempts *attempts, int16_t code,
                 const char *what, const char *why);

/* One attempt each. They return 0 or Kafka's error code. */

int16_t leader_call(struct backup_worker *worker, const struct leader *leader, struct client_call call);
/* Reads uncommitted. Set the offset, the size and the epochs in *asked. The answer is in the arena. */
int16_t leader_fetch(struct backup_worker *worker, const struct leader *leader,
                     struct fetch_request_fetch_partition *asked, struct arena *arena,
                     const struct fetch_response_partition_data **answer);

/* The partition's first offset (OFFSET_EARLIEST) or its high watermark (OFFSET_LATEST). Returns a status. */
int leader_ask_offset(struct backup_worker *worker, struct leader *leader, int64_t which, int64_t *offset);

#endif
