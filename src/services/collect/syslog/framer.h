/* Finds the messages in the bytes of a TCP connection (RFC 6587). Pure. */
#ifndef OTTLA_SERVICES_COLLECT_SYSLOG_FRAMER_H
#define OTTLA_SERVICES_COLLECT_SYSLOG_FRAMER_H

#include "base/kstr.h"

enum { SYSLOG_FRAME_MAX = 65536 };

struct syslog_frame {
    struct kstr text; /* not empty, and at most SYSLOG_FRAME_MAX bytes */
    int64_t part;     /* which part of a longer message it is, from 1; 0: it is a complete message */
};

/* One for each connection; zeroed at first. */
struct syslog_framer {
    int32_t counted_left; /* bytes of the current message, if it has a count */
    int64_t parts;        /* parts of the current message, so far */
    bool was_counted;     /* the last message */
};

/* Takes the next frame, which borrows from the bytes. false: those that are left, at most SYSLOG_FRAME_MAX,
 * must be given again with what follows them. If the connection has ended, none are left. */
bool syslog_framer_next(struct syslog_framer *framer, struct kstr *bytes, bool has_ended,
                        struct syslog_frame *frame);

/* A message without the line feeds, returns and NULs at its end. */
struct kstr syslog_frame_trim(struct kstr text);

#endif
