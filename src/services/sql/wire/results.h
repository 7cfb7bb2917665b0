/* The receiver of a backend's session: it turns results into messages, and reads the data of COPY. One
 * thread. */
#ifndef OTTLA_SERVICES_SQL_WIRE_RESULTS_H
#define OTTLA_SERVICES_SQL_WIRE_RESULTS_H

#include "services/sql/wire/channel.h"
#include "services/sql/wire/control.h"
#include "services/sql/wire/login.h"

enum { SQL_FLUSH_BYTES = 64 << 10 }; /* so much output leaves without waiting for more */

struct sql_results {
    struct sql_receiver receiver;
    struct sql_channel *channel;
    struct sql_control *control;  /* the owner sets it before the session opens */
    const char *text;             /* what the locations of errors are about now; NULL: nothing */
    bool has_lost_client;         /* or its login; the connection cannot continue */
    bool owes_outcome;            /* the client has yet to learn the outcome of a commit */
    struct sql_login_check login; /* the owner sets it if a user has logged in */
};

void sql_results_init(struct sql_results *results, struct sql_channel *channel);
/* When the output has the outcome of all commits so far: sends it, if one is owed. */
void sql_results_tell_outcome(struct sql_results *results);
/* For a channel that has stalled. The connection then ends. Returns OE_INVALID. */
int sql_results_fail_stalled(struct sql_results *results, struct sql_error *error);

#endif
