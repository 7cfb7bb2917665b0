/* Where the agent gets records: files, syslog, the journal. The agent's one thread makes all calls.
 *
 *   read, on each input -> save -> the records and the saved states are committed together -> committed
 *
 * After a commit that has failed or whose result is not known, the agent finds out which states count. If it
 * is the new ones, it calls `committed`; otherwise it sends the same records again. So an input only goes
 * forward, and gets a saved state back only when it is opened. */
#ifndef OTTLA_SERVICES_COLLECT_INPUT_H
#define OTTLA_SERVICES_COLLECT_INPUT_H

#include "base/kstr.h"
#include "base/strbuf.h"

/* Borrowed for one call. The agent adds the header `host`, and cuts a value that is too large into parts. */
struct collect_record {
    struct kstr value;
    struct kstr log;    /* records with the same one stay in order, in one partition */
    struct kstr path;   /* for the header; null: none */
    int64_t timestamp;  /* ms since 1970; -1: now */
    const char *stream; /* for a header: "stdout" or "stderr", a static text; NULL: none */
    int32_t part;       /* 0: the value is complete; otherwise it is this part of a longer one, from 1 */
    bool is_last_part;
};

struct collect_batch {
    void (*add)(struct collect_batch *batch, const struct collect_record *record);
    bool is_full; /* the input stops soon, and continues at the next read */
    /* Bytes of a value with its log and path; an input that cannot hold a longer value gives it in parts.
     * 0: 1,000,000. */
    int32_t value_max;
};

/* One thing that an input follows, for the terminal and the metrics. */
struct collect_progress {
    const char *name;     /* a path, or an address */
    int64_t records;      /* since the start */
    int64_t behind_bytes; /* -1: not known */
    int64_t lost;         /* records or bytes that it knows it has missed */
    const char *problem;  /* or NULL */
};

struct collect_input {
    const char *name; /* the name under which its state is stored */
    int wake_fd;      /* readable when there may be news; -1: none */
    int64_t due_ms;   /* monotonic: it is read again by then, also without that */
    bool is_busy;     /* after a read that left room: records are held back for a moment, so --once waits */

    /* Never blocks. 0, or an error that ends the agent, with one line in *error. */
    int (*read)(struct collect_input *input, struct collect_batch *batch, struct strbuf *error);
    /* Appends its state after all that it has read. Returns whether that has changed since the last call.
     * This and `committed` are NULL in an input without a state. */
    bool (*save)(struct collect_input *input, struct strbuf *state);
    void (*committed)(struct collect_input *input);
    /* Looks at what there is to read, and reads nothing: while the cluster is unreachable. May be NULL. */
    void (*refresh)(struct collect_input *input);
    /* The agent is about to end. It keeps reading and committing until this returns true, because the input
     * holds records that it cannot get again. May be NULL. */
    bool (*finish)(struct collect_input *input);
    void (*report)(struct collect_input *input, void (*each)(void *context, const struct collect_progress *),
                   void *context);
    void (*close)(struct collect_input *input);
};

#endif
