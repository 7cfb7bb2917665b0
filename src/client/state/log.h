/* A state topic as a list of text records, for owners to whom the order matters, or who read it only once.
 * table.h has the newest record of each key instead.
 *
 * The functions block, belong to the thread that owns the admin, use its arena, and do not call its `fail`.
 * They return 0 or Kafka's error code. */
#ifndef OTTLA_CLIENT_STATE_LOG_H
#define OTTLA_CLIENT_STATE_LOG_H

#include "client/state/reader.h"

struct state_record {
    const char *key, *value; /* value NULL: a tombstone */
    int64_t timestamp;       /* set only in a record that was read */
};

/* What one read has brought, in the admin's arena. */
struct state_news {
    struct state_record *records;
    int n;
    bool has_topic;
    bool starts_over; /* the records begin at the topic's start, so what was read before is void */
};

/* The owner sets the first three, and zeroes the rest. */
struct state_log {
    const struct state_topic *topic;
    /* Is the broker known not to answer? Asking it would only use up the timeout. May be NULL. */
    bool (*is_silent)(void *ctx, int32_t broker);
    void *ctx;

    /* private */
    struct state_reader reader;
    struct arena *arena; /* holds the results of the read that is under way */
    struct state_news news;
    int capacity;
};

void state_log_free(struct state_log *log);

/* Reads on to the end, and retries for max_wait_ms, which may be 0. After an error, or
 * without the topic, the news are all zeros. */
int16_t state_log_read(struct state_log *log, struct admin *admin, int max_wait_ms, struct state_news *news);
/* The same for a log that is read only once: it frees the log. */
int16_t state_log_read_once(struct state_log log, struct admin *admin, int max_wait_ms,
                            struct state_news *news);

/* Both store all of the records or none, whatever others have written. After an error they may be stored
 * nevertheless. This one makes one attempt, after a read that has succeeded. */
int16_t state_log_append(const struct state_log *log, struct admin *admin, const struct state_record *records,
                         int n);
/* This one needs no read, nor the right to read. It begins with state_topic_prepare, whose warning it leaves
 * in the message, and retries for max_wait_ms. */
int16_t state_log_write(const struct state_topic *topic, struct admin *admin,
                        const struct state_record *records, int n, int max_wait_ms,
                        struct state_message *message);

/* A short reason for a code of these functions, without the topic's name. In the admin's arena. */
const char *state_log_why(struct admin *admin, int16_t code);

#endif
