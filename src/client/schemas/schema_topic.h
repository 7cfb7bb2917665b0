/* The two halves of a schema store (client/schemas/schema_store.h). Each has a client of its own, so reads
 * never wait for a write. They block; one thread at a time uses each.
 *
 * Functions return 0 or Kafka's error code, which they have put into words in `why`. */
#ifndef OTTLA_CLIENT_SCHEMAS_SCHEMA_TOPIC_H
#define OTTLA_CLIENT_SCHEMAS_SCHEMA_TOPIC_H

#include "client/state/reader.h"
#include "data/subjects/answer.h"

struct schema_client {
    struct admin admin;
    struct state_message why;
};

/* How the topic was when it had been read to its end. */
struct schema_place {
    bool exists;
    struct state_place at;  /* if it exists */
    bool ends_in_noop;      /* a store has announced a change */
    bool is_damaged;        /* a batch could not be read */
    int64_t damaged_offset; /* where the first such batch is */
    int64_t deleted_below;  /* as in struct state_reader */
    int32_t lost_id;        /* the highest id that the reader had seen when records were deleted; 0: none */
};

/* Returns the code. Where the registry can say more about it than client/state has, it replaces `why`. */
int16_t schema_explain(struct schema_client *c, int16_t code);

/* ---- schema_reader.c ---- */

struct schema_reader {
    struct schema_client client;
    bool trusts_leader;        /* is_unconfirmed is never set */
    struct registry *registry; /* built from the records before place.at.end; NULL at first */
    struct schema_place place;
    bool is_unconfirmed; /* the leader may have been replaced, so records may be missing; see client.why */
    int32_t highest_id;  /* that it has ever read */
    uint64_t changes;    /* grows whenever `registry` changes */
    struct state_reader topic; /* the owner frees it */
};

/* One attempt to read everything that is committed. After an error, the next attempt continues from there. */
int16_t schema_reader_catch_up(struct schema_reader *r);

/* ---- schema_writer.c ---- */

/* KERR_NON_EMPTY_GROUP: another kind of registry is running. */
int16_t schema_writer_check_alone(struct schema_client *c);
/* For when the topic's last batch is not a store's. Logs a registry that runs in a group of another name. It
 * may have a topic of its own, so changes are not refused. */
void schema_writer_warn_of_others(struct schema_client *c);
/* The lowest id that no deleted record can have given, for a topic that exists. *may_be_too_low: the
 * cluster would not know of an earlier topic that was deleted. */
int16_t schema_writer_find_min_id(struct schema_client *c, const struct schema_place *place, int64_t *min_id,
                                  bool *may_be_too_low);
/* Appends a NOOP at *offset, after which a place has a chain. */
int16_t schema_writer_announce(struct schema_client *c, struct state_place at, int64_t deadline_ms,
                               int64_t *offset);
/* As state_append_if_unchanged. The place has a chain. */
int16_t schema_writer_append(struct schema_client *c, const struct state_place *at,
                             const struct registry_record *records, int64_t deadline_ms, int64_t *offset);

#endif
