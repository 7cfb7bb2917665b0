/* The records of one transaction. They are kept until it is known to be committed, since an input cannot give
 * them again. One owner. */
#ifndef OTTLA_SERVICES_COLLECT_BATCH_H
#define OTTLA_SERVICES_COLLECT_BATCH_H

#include "base/vec.h"
#include "services/collect/input.h"

/* Bytes in the batch's buffer, which moves as it grows. */
struct batch_span {
    uint32_t at;
    int32_t len; /* -1: null */
};

/* What records that follow each other have in common. */
struct batch_label {
    struct batch_span key, path;
    int32_t log_len;    /* the end of the key */
    int32_t wire_bytes; /* bytes that each record takes on the wire, besides its value */
    const char *stream;
};

struct batch_entry {
    struct batch_span value;
    int64_t timestamp; /* ms since 1970 */
    int32_t label;     /* its index */
    int32_t part;
    bool is_last_part;
};

struct agent_batch {
    struct collect_batch sink;
    const char *host; /* borrowed; the key is HOST:LOG */
    int64_t now_ms;   /* for records without a time */
    /* About the bytes that its records take on the network, where each has its key and headers; and with how
     * many of those it is full. */
    int64_t wire_bytes, wire_enough;
    struct strbuf bytes;
    VEC(struct batch_label) labels;
    VEC(struct batch_entry) entries;
};

void agent_batch_init(struct agent_batch *b, const char *host);
void agent_batch_clear(struct agent_batch *b);
void agent_batch_free(struct agent_batch *b);

static inline const char *agent_batch_bytes(const struct agent_batch *b, struct batch_span span) {
    return b->bytes.s + span.at;
}

static inline int64_t agent_batch_wire_bytes(const struct agent_batch *b, const struct batch_entry *entry) {
    return (int64_t)b->labels.at[entry->label].wire_bytes + entry->value.len;
}

#endif
