/* The three topics in which Kafka Connect keeps its state, and so does ottla. configs.h, offsets.h and
 * statuses.h have their records. Keys and values are Kafka Connect's. What only ottla needs is a note
 * (client/state/table.h), which Kafka Connect ignores. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_STORE_STORE_H
#define OTTLA_SERVICES_CONNECT_STORE_STORE_H

#include "base/json/value.h"
#include "client/state/table.h"
#include "services/connect/store/cluster.h"

struct connect_store {
    struct state_table configs, offsets, statuses;
};

/* Borrows the topics' names. */
void connect_store_init(struct connect_store *store, const char *configs, const char *offsets,
                        const char *statuses);
void connect_store_free(struct connect_store *store);

/* These three return 0 or OE_AGAIN. */

/* Creates the topics that are missing, checks the others, and logs what is unsafe about them. */
int connect_store_prepare(const struct connect_store *store, struct admin *admin,
                          struct connect_error *error);
/* As state_table_lock. */
int connect_store_lock(struct state_table *table, struct admin *admin, int max_wait_ms,
                       struct connect_error *error);
/* Stores each record in its key's partition, whatever others have written; the table has them after its next
 * read. It needs no lock. After an error, some may be stored. */
int connect_store_write(const struct state_table *table, struct admin *admin, struct state_batch *records,
                        struct connect_error *error);
/* Passes on the message of a state topic, and returns OE_AGAIN. */
int connect_store_fail(struct connect_error *error, const struct state_message *message);

/* Begins a value or a note, spelled as Kafka Connect spells it. */
void connect_json_init(struct json *json);
/* A value or a note as a tree in the arena. NULL: it is no JSON, or the arena is full. */
const struct jvalue *connect_store_parse(struct kstr text, struct arena *arena);

/* A broker's offsets.retention.minutes; 0 if the login may not see it. Returns 0 or OE_AGAIN. */
int connect_store_ask_retention(struct admin *admin, int64_t *minutes);

#endif
