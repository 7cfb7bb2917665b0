/* A producer: pipelined, idempotent (KIP-98) and, with a transactional id, transactional. It always waits for
 * all replicas in sync. It has no thread and no buffer: the caller collects records, and each write returns
 * when all of them have a result.
 *
 * Functions return 0 or Kafka's error code; a cluster that does not answer is KERR_NETWORK_EXCEPTION, and
 * client_why says more. They block; one owner, on the thread of the producer's client. */
#ifndef OTTLA_CLIENT_PRODUCER_PRODUCER_H
#define OTTLA_CLIENT_PRODUCER_PRODUCER_H

#include "api/metadata.h"
#include "client/client.h"
#include "kafka/record/batch.h"

struct producer;

enum { PRODUCER_BATCH_BYTES = 900 << 10 }; /* below max.message.bytes, 1 MiB by default */

struct producer_options {
    const char *transactional_id; /* copied; NULL: no transactions */
    int transaction_timeout_ms;
    /* Write without a producer id if the cluster gives none: the login lacks IdempotentWrite (before Kafka
     * 2.8), the topic has an old message format, or the controllers are down. A retry may then store records
     * twice. Not with a transactional id. */
    bool allows_duplicates;
    /* With a transactional id: a power cut cannot tear a transaction, or lose one whose commit has succeeded
     * . So the caller may then release its input. It has no effect on Apache Kafka. */
    bool is_durable;
};

struct producer_record {
    struct kbytes key, value; /* p NULL: null, and then len is -1 */
    struct record_header *headers;
    int32_t headers_n;
    int32_t partition; /* -1: as Java's producer chooses it; the choice is stored here */
    int64_t timestamp; /* ms since 1970 */
    /* the result */
    int64_t offset;      /* -1: not known */
    int16_t error;       /* 0: the record is stored. After a retriable error it may be stored nevertheless */
    struct kstr message; /* about the error; may be null */
    bool is_in_doubt; /* an attempt has failed in a way that may have stored it, whatever the last one says */
};

struct producer_write {
    struct kstr topic;
    struct producer_record *records;
    int records_n;
    struct arena *arena;    /* for bookkeeping, responses and the records' messages */
    int request_timeout_ms; /* for one request */
    int retry_ms;           /* no retry begins later than this after the start of the write */
    /* Retry only after a broken connection or a change of leader, and report other retriable errors, such as
     * too few replicas, at once. */
    bool fails_fast;
    /* A batch that the leader rejects is not cut again, so all its records fail. Records of one partition are
     * one batch if they take at most PRODUCER_BATCH_BYTES, as producer_record_bytes counts. */
    bool keeps_batches_whole;
    /* What the cluster has just said about this one topic. NULL: the producer uses what it knows, or asks. */
    const struct metadata_response *metadata;
    size_t batch_bytes; /* where batches are cut, before compression; 0: at PRODUCER_BATCH_BYTES */
    enum compression compression;
    /* A record that is too large or invalid, and is certainly not stored, only gets its own error. It is no
     * error of the write, and the transaction can be committed without it. */
    bool tolerates_refusals;
    /* Outside a transaction: a power cut cannot lose a record that counts as stored, so the caller may then
     * release its input. It has no effect on Apache Kafka. */
    bool is_durable;
};

/* Does not connect. The client is borrowed for the producer's life. */
struct producer *producer_create(struct client *client, const struct producer_options *options);
/* The cluster aborts an open transaction after its timeout. NULL is allowed. */
void producer_destroy(struct producer *p);
/* A producer that the client owns, so that a pool of clients keeps its producer ids. It allows duplicates. */
struct producer *producer_of_client(struct client *client);

/* Stores each record at most once, and in the given order within its partition. A record that the topic
 * rejects costs the others nothing, unless an earlier attempt with them has gone unanswered. Sets the result
 * of every record, and returns the first error among them. A transactional producer writes only inside a
 * transaction. */
int16_t producer_write(struct producer *p, const struct producer_write *write);
/* Had it a producer id in its last write? Only one that allows duplicates may lack one. */
bool producer_is_idempotent(const struct producer *p);
/* The most that a record takes in a batch. */
size_t producer_record_bytes(const struct producer_record *record);
/* Does this error mean that the record itself is wrong, so that it will never be accepted? */
bool producer_error_is_invalid_record(int16_t error);

/* ---- transactions ---- */

struct producer_offset {
    struct kstr topic;
    int32_t partition;
    int64_t offset; /* the next offset to read */
    struct kstr metadata;
};

struct producer_offsets {
    const char *group, *member;       /* member "": none */
    int32_t generation;               /* -1: none */
    const struct producer_offset *at; /* those of a topic follow each other */
    int n;
};

/* The first one fences earlier producers with the same transactional id, and aborts what they left open. */
int16_t producer_begin(struct producer *p);
/* The group's offsets take effect if the transaction commits. The group refuses those of a member that has
 * missed a rebalance (KIP-447; Kafka 2.5). At most once in a transaction, because a request that has timed
 * out may still arrive, and would overwrite later offsets. */
int16_t producer_commit_offsets(struct producer *p, const struct producer_offsets *offsets);
/* If a record or an offset of the transaction has failed, this returns its error, and the caller must abort.
 * After a retriable error of the commit itself the outcome is not known: commit again. After
 * KERR_PRODUCER_FENCED, KERR_INVALID_PRODUCER_EPOCH or KERR_INVALID_TXN_STATE the producer is of no more
 * use. */
int16_t producer_commit(struct producer *p);
int16_t producer_abort(struct producer *p);

struct producer_transaction {
    int16_t (*write)(void *ctx, struct producer *p); /* writes its records */
    bool (*is_cancelled)(void *ctx); /* asked last before the commit; the error is OPERATION_NOT_ATTEMPTED */
    void *ctx;
    bool is_in_doubt; /* the result: it may have been committed, in spite of the error */
};

/* One whole transaction; `offsets` may be NULL. After an error the producer is destroyed, and *p is NULL. The
 * transaction is then aborted, at the latest when its time is up, unless it is in doubt. */
int16_t producer_transact(struct producer **p, struct producer_transaction *transaction,
                          const struct producer_offsets *offsets);

#endif
