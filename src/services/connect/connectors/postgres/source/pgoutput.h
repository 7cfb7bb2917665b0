/* What PostgreSQL sends to the source: the frames of the replication protocol, version 1 of pgoutput's
 * messages inside them, and rows in COPY's text format. Pure.
 *
 * What is read borrows from the bytes, and its arrays are in the arena. Errors are OE_MALFORMED, or OE_LIMIT
 * if the arena is full. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_PGOUTPUT_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SOURCE_PGOUTPUT_H

#include "base/arena.h"
#include "base/kstr.h"

struct pgoutput_frame {
    bool is_keepalive;
    /* In a keep-alive, each transaction that committed before this LSN has been sent. Otherwise it is the
     * message's own LSN. */
    int64_t lsn;
    bool wants_reply;
    struct kstr message;
};

int pgoutput_read_frame(struct kstr bytes, struct pgoutput_frame *frame);

/* The client's only frame. The server may remove the WAL before confirmed_lsn. */
enum { PGOUTPUT_STATUS_BYTES = 34 };
void pgoutput_write_status(char out[PGOUTPUT_STATUS_BYTES], int64_t received_lsn, int64_t confirmed_lsn,
                           int64_t now_ms, bool wants_reply);

enum pgoutput_kind {
    PGOUTPUT_BEGIN = 'B',
    PGOUTPUT_COMMIT = 'C',
    PGOUTPUT_ORIGIN = 'O',
    PGOUTPUT_RELATION = 'R',
    PGOUTPUT_TYPE = 'Y',
    PGOUTPUT_INSERT = 'I',
    PGOUTPUT_UPDATE = 'U',
    PGOUTPUT_DELETE = 'D',
    PGOUTPUT_TRUNCATE = 'T',
};

/* The length of a value without a text. An update does not log a large value that it leaves unchanged. */
enum { PGOUTPUT_NULL = -1, PGOUTPUT_UNCHANGED = -2 };

struct pgoutput_row {
    struct kstr *values; /* NULL: the message has no such row */
    int n;
};

struct pgoutput_column {
    const char *name;
    uint32_t type;
    int32_t modifier;
    bool is_identity; /* old rows have it */
};

struct pgoutput_relation {
    uint32_t id;
    const char *schema, *name;
    char identity; /* pg_class.relreplident: default, nothing, full or index */
    const struct pgoutput_column *columns;
    int columns_n;
};

struct pgoutput_message {
    enum pgoutput_kind kind;

    /* Begin and commit. The LSNs are those of the commit's record, and begin has only its start. */
    int64_t commit_lsn, end_lsn;
    int64_t time_us; /* time of the commit, since 1970 */
    uint32_t xid;    /* only of begin */

    const char *origin;
    int64_t origin_lsn;

    struct pgoutput_relation relation; /* an insert, update or delete has only its id */
    struct pgoutput_row old_row, new_row;

    const uint32_t *truncated; /* relations */
    int truncated_n;
};

int pgoutput_read_message(struct kstr bytes, struct arena *arena, struct pgoutput_message *message);

/* A line of COPY TO with its end, which must have n values. They are copies. */
int pgoutput_read_copy_row(struct kstr line, int n, struct arena *arena, struct pgoutput_row *row);

#endif
