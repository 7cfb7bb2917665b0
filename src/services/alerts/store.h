/* The topic in which a cluster keeps the state of its alerts: one compacted partition, whose order settles
 * every race between web processes. book.h has its records. Blocks for at most a few of the asker's timeouts.
 * One owner, one thread. */
#ifndef OTTLA_SERVICES_ALERTS_STORE_H
#define OTTLA_SERVICES_ALERTS_STORE_H

#include "client/admin/admin.h"

#define ALERTS_TOPIC "__ottla_alerts"

struct store_record {
    const char *key, *value; /* value NULL: a tombstone */
    int64_t timestamp;       /* of a record that was read */
};

/* Begins as {admin}. */
struct store {
    struct admin *admin;
    /* Is the node known not to answer? Asking it would only use up the timeout. May be NULL. */
    bool (*is_silent)(struct store *s, int32_t node);
    const char *topic; /* for other state that is kept in the same way; NULL: ALERTS_TOPIC */
    bool is_located;   /* `leader` is worth a try */
    int32_t leader;
    struct uuid id;
    int64_t next; /* the offset to read */
};

/* Each of these returns 0 or Kafka's error code. KERR_UNKNOWN_TOPIC_OR_PARTITION: there is no such topic. */

/* Reads on to the end. The records are in the asker's arena. *is_new: they begin at the start of a topic that
 * has not been read before, so what is known from another one is void. */
int16_t store_read(struct store *s, struct store_record **v, int *n, bool *is_new);
/* Appends them, all or none, to all replicas in sync. After an error they may be there nevertheless. */
int16_t store_write(struct store *s, const struct store_record *v, int n);
/* With up to three replicas. It is no error if the topic exists. */
int16_t store_create(struct store *s);
/* Like store_write, but creates the topic if it is missing, and tries again until the asker's timeout. */
int16_t store_write_patiently(struct store *s, const struct store_record *v, int n);
/* What the code means, for a human. In the asker's arena. */
const char *store_why(const struct store *s, int16_t code);

/* For a command: reads the whole topic, and tries again for that long. A missing topic has no records.
 * Returns NULL, or what store_why does. */
const char *store_read_all(struct store *s, int patience_ms, struct store_record **v, int *n);
/* For an operator's change: creates the topic if it is missing, and tries again until the asker's timeout.
 * The cluster's ACLs decide whether the operator may. 0 or ADMIN_FAILED. */
int store_change(struct admin *a, const struct store_record *v, int n);

#endif
