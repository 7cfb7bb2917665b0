/* The two halves of a schema store (client/schemas/schema_store.h). Each has a client of its own, so reads
 * never wait for a write. They block; one thread at a time uses each.
 *
 * Functions return 0 or Kafka's error code, which they have put into words in `why`. */
#ifndef OTTLA_CLIENT_SCHEMAS_SCHEMA_TOPIC_H
#define OTTLA_CLIENT_SCHEMAS_SCHEMA_TOPIC_H

#include "client/admin/admin.h"
#include "client/fetch/fetch.h"
#include "data/subjects/answer.h"

/* The producer id that all stores share: "ottla" in its highest bytes. A controller counts its ids from 0. */
#define SCHEMA_PRODUCER_ID INT64_C(0x6f74746c61000000)

enum { SCHEMA_WHY = 600 };

struct schema_client {
    struct admin admin;
    char why[SCHEMA_WHY];
    int64_t stays_ms; /* until when it keeps to the node that it asks about the cluster */
};

/* Where the topic was when it had been read to its end. */
struct schema_place {
    bool exists;
    struct uuid topic_id;
    int32_t leader, leader_epoch;
    int64_t end;            /* the offset of the next record */
    int32_t sequence;       /* that follows the last batch; -1 if no store has written that one */
    int16_t epoch;          /* of SCHEMA_PRODUCER_ID in that batch */
    bool ends_in_noop;      /* a store has announced a change */
    bool is_damaged;        /* a batch could not be read */
    int64_t damaged_offset; /* of the first such batch */
};

/* Sends a request to that node, or with -1 to any. */
int16_t schema_call(struct schema_client *c, int32_t node, int16_t key, const void *request, void *response);
/* The code for an error of client_do. */
int16_t schema_call_failed(struct schema_client *c, int err);
/* Returns the code, which is not 0. */
int16_t schema_fail(struct schema_client *c, int16_t code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with the usual words for a broker's code, if it is not 0. */
int16_t schema_refused(struct schema_client *c, int16_t code);
/* What a node, or with -1 any, knows of a topic; an unknown one is no error. timeout_ms may be 0. */
int16_t schema_describe(struct schema_client *c, int32_t node, const char *topic, int timeout_ms,
                        struct metadata_response *r);
/* Call it after a retriable error, whose cause may be a node with old news of the cluster. */
void schema_doubt(struct schema_client *c);
/* Fills in the topic and its leader. */
int16_t schema_fetch(struct schema_client *c, const struct schema_place *p, struct admin_fetch *f);

/* ---- schema_reader.c ---- */

struct schema_reader {
    struct schema_client client;
    bool trusts_leader;        /* is_unconfirmed is never set */
    struct registry *registry; /* of the records before place.end; NULL at first */
    struct schema_place place;
    bool is_unconfirmed; /* the leader may have been replaced, so records may be missing; see client.why */
    /* private */
    int32_t witness;     /* -1: none */
    int64_t surveyed_ms; /* when all replicas were asked who leads */
    bool is_located, is_whole, has_gap, lacks_memory;
    int64_t last_batch; /* its base offset */
    uint32_t last_crc;
    uint64_t changes; /* grows whenever `registry` changes */
};

/* One attempt to read everything that is committed. After an error, the next attempt goes on from there. */
int16_t schema_reader_catch_up(struct schema_reader *r);

/* ---- schema_writer.c ---- */

int16_t schema_writer_create_topic(struct schema_client *c);
/* KERR_INVALID_CONFIG: the topic would lose schemas. */
int16_t schema_writer_check_topic(struct schema_client *c);
/* KERR_NON_EMPTY_GROUP: another kind of registry is running. */
int16_t schema_writer_check_alone(struct schema_client *c);
/* Appends a NOOP at *offset, after which a place has a sequence. */
int16_t schema_writer_announce(struct schema_client *c, const struct schema_place *p, int64_t *offset);
/* Appends the records if no store has written since p, which has a sequence; *offset is then that of the
 * first. KERR_OUT_OF_ORDER_SEQUENCE_NUMBER: one has, and they are not written. After a retriable error they
 * may be written or not, and another call with the same sequence finds out. */
int16_t schema_writer_append(struct schema_client *c, const struct schema_place *p,
                             const struct registry_record *records, int64_t *offset);

#endif
