/* The agent's side of the cluster: a batch and the tag of its state go into one transaction. The tag is the
 * offset and its metadata that the agent's own group commits for the first partition of the offsets topic.
 * That needs the right to read that topic, so it may be another than the records'. One owner; blocks.
 *
 * A transaction and each request have a timeout, so the delivery measures its pace: the bytes that one write
 * gets through in two fifths of a request's time. Writes, and the batches that are read next, have that size.
 * A batch that is read already cannot shrink, because its state is that of its end, and neither can a record.
 * If those fail, they get more time.
 *
 * Errors come with one line in *why:
 *
 *   OE_AGAIN       waiting may fix it
 *   OE_INVALID     the cluster refuses the login, or it lacks a right
 *   OE_MALFORMED   the topic refuses a record, and always will */
#ifndef OTTLA_SERVICES_COLLECT_DELIVERY_H
#define OTTLA_SERVICES_COLLECT_DELIVERY_H

#include "client/admin/admin.h"
#include "services/collect/batch.h"
#include "services/collect/store.h"

struct delivery {
    struct admin admin;
    const char *topic, *id;    /* borrowed; id: the transactional id, and the group */
    const char *offsets_topic; /* borrowed; it may be `topic` */
    struct producer *producer; /* NULL: delivery_connect comes next */
    int32_t record_max;        /* bytes, as max.message.bytes counts them */
    bool was_too_large;        /* the last failure was a record within that */
    bool ignores_times;        /* the topic has refused a timestamp of this batch */
    bool has_warned_of_compaction, has_checked_spelling, has_checked_rights;

    int64_t pace;                           /* bytes, as a batch's `wire_bytes` */
    int transaction_ms, transaction_max_ms; /* the producer's timeout; the most that the cluster may allow */
    int stop_fd;
};

/* The client is borrowed. offsets_topic: NULL for `topic`. A transaction that has got more time is given up
 * when stop_fd is readable. */
void delivery_init(struct delivery *d, struct client *client, int timeout_ms, const char *topic,
                   const char *offsets_topic, const char *id, int stop_fd);
void delivery_free(struct delivery *d);

/* Fences earlier producers with the id, which ends their transaction, and then asks for the tag. batch: the
 * one that waits; it may be empty. */
int delivery_connect(struct delivery *d, const struct agent_batch *batch, struct state_tag *committed,
                     struct strbuf *why);
/* After an error, only delivery_connect can tell whether the batch is committed. */
int delivery_commit(struct delivery *d, struct agent_batch *batch, const struct state_tag *tag,
                    struct strbuf *why);
/* For the batch's `value_max`. */
int32_t delivery_value_max(const struct delivery *d, const char *host);

#endif
