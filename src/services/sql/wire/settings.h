/* The keys that begin with ottla.sql. Pure. */
#ifndef OTTLA_SERVICES_SQL_WIRE_SETTINGS_H
#define OTTLA_SERVICES_SQL_WIRE_SETTINGS_H

#include "base/strbuf.h"
#include "kafka/config/config.h"

struct sql_settings {
    /* limits for all connections together */
    int64_t connections_max, statements_max;
    int64_t share_percent; /* one user's share of these and of continuous queries (services/host/share.h) */
    int64_t queue_ms;      /* how long a statement waits for its turn */
    int64_t total_bytes;   /* the memory limit */
    int64_t reserve_bytes; /* as spill_reserve_bytes of struct sql_engine_limits */

    /* limits for each connection */
    int64_t memory_bytes, spill_bytes, threads;
    const char *spill_dir;      /* borrowed; NULL: $TMPDIR, or else /var/tmp */
    const char *readable_paths; /* borrowed; separated by commas, or NULL */
    int64_t statement_ms;       /* 0: no limit */
    int64_t login_ms;           /* for all of the start-up */
    int64_t check_ms;           /* after this long, the cluster is asked again whether the login is valid */
    int64_t send_ms;            /* how long a client may leave a result unread, or stall while it sends */
    int64_t kill_ms;            /* how long a statement may take to stop, before its process is killed */

    /* limits for continuous queries */
    int64_t continuous_max;                            /* in this web process */
    int64_t continuous_bytes;                          /* the memory limit for all of them together */
    int64_t session_ms;                                /* until the share of a silent process moves on */
    const char *continuous_user, *continuous_password; /* borrowed; may be NULL */
};

/* Some defaults follow from the machine's bytes of memory (0: unknown) and its cores. 0, or OE_INVALID with
 * one line in *error. */
int sql_settings_read(struct sql_settings *settings, const struct config_layer *all, int64_t memory_bytes,
                      int cores, struct strbuf *error);
/* The bytes that a process which runs statements may allocate. */
int64_t sql_settings_process_limit(const struct sql_settings *settings);

#endif
