/* A member of a share group (KIP-932) that uses ottla's own client. It gets records of one topic, reports the
 * outcome of each, and leaves. Blocks; one owner, one thread. Records that are acquired but not decided when
 * it leaves are delivered to others.
 *
 * Sessions, their epochs and the member's epoch follow KafkaShareConsumer, except that acknowledgements are
 * always separate requests (ShareAcknowledge), never part of a fetch. */
#ifndef OTTLA_CLI_RECORDS_SHARE_CONSUMER_H
#define OTTLA_CLI_RECORDS_SHARE_CONSUMER_H

#include "base/arena.h"
#include "base/uuid.h"
#include "base/vec.h"
#include "client/client.h"
#include "kafka/record/record.h"

enum share_decision {
    SHARE_GAP = 0, /* there is no record at this offset */
    SHARE_ACCEPT = 1,
    SHARE_RELEASE = 2,
    SHARE_REJECT = 3,
    SHARE_UNDECIDED = -1,
    SHARE_SETTLED = -2, /* the broker has the acknowledgement */
};

/* Belongs to the consumer, until the next poll. */
struct share_record {
    struct record record;
    const char *time_type; /* "CreateTime" or "LogAppendTime" */
    int32_t partition;
    int16_t deliveries;
    int8_t *decision; /* enum share_decision, to be set by the reader of the record */
    int16_t *error;   /* Kafka's error for the acknowledgement; set by share_commit */
};

struct share_held;
struct share_node;

struct share_consumer {
    struct client *client;
    const char *group, *topic; /* borrowed */
    struct uuid topic_id;
    char member[UUID_TEXT];
    int32_t epoch; /* the member epoch; 0: it has not joined */
    int64_t beat_ms;
    struct arena arena, calls; /* arena: for the records; calls: for single requests */
    VEC(struct share_record) records;
    VEC(struct share_held) held;       /* acquired ranges */
    int32_t *partitions, partitions_n; /* assigned */
    struct share_node *nodes;          /* their leaders, with the sessions */
    int nodes_n;
    int max_records, max_bytes;
    char why[400];
};

/* Initializes c without sending anything. Borrows client, group and topic. */
void share_open(struct share_consumer *c, struct client *client, const char *group, const char *topic);
/* Joins if necessary, and waits up to this long for records: c->records. All decisions about earlier records
 * must be committed before. Returns how many there are, or an error with c->why: OE_CORRUPT for a damaged
 * batch. */
int share_poll(struct share_consumer *c, int64_t timeout_ms);
/* Tells the brokers what was decided since the last call. 0, or an error with c->why; Kafka's errors are in
 * the records. */
int share_commit(struct share_consumer *c);
/* Leaves the group and frees everything. Commit decisions before this. */
void share_close(struct share_consumer *c);

#endif
