/* The receiver of a backend's session: it turns results into messages, and reads the data of COPY. One
 * thread. */
#ifndef OTTLA_SERVICES_SQL_WIRE_RESULTS_H
#define OTTLA_SERVICES_SQL_WIRE_RESULTS_H

#include "services/sql/wire/channel.h"
#include "services/sql/wire/control.h"

enum { SQL_FLUSH_BYTES = 64 << 10 }; /* so much output leaves without waiting for more */

struct sql_results {
    struct sql_receiver receiver;
    struct sql_channel *channel;
    struct sql_control *control; /* the owner sets it before the first statement */
    const char *text;            /* what the locations of errors are about now; NULL: nothing */
    bool has_lost_client;        /* during COPY; the connection cannot go on */
};

void sql_results_init(struct sql_results *results, struct sql_channel *channel);

#endif
