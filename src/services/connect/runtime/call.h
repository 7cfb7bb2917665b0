/* One call of service.h, for the files that implement it. Errors are those of service.h. One thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_CALL_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_CALL_H

#include "services/connect/runtime/roster.h"

enum { CONNECT_MAX_WAIT_MS = 15000 }; /* long enough for a dead leader to be replaced */

struct offset_fetch_response;

struct connect_service {
    struct connect_worker worker;
    struct connect_supervisor *supervisor; /* NULL: this process runs no tasks */
};

struct connect_call {
    struct connect_worker *worker;
    struct admin admin; /* client NULL: the call has not begun */
    struct connect_error *error;
    int max_wait_ms; /* for reading a table or the roster; it begins as CONNECT_MAX_WAIT_MS */
};

/* It must be ended whatever the result. */
int connect_call_begin(struct connect_call *call, struct connect_service *service,
                       struct connect_error *error);
/* The same for a change that a visitor has asked for; see service.h. */
int connect_call_begin_change(struct connect_call *call, struct connect_service *service, const char *visitor,
                              struct connect_error *error);
/* Returns err. */
int connect_call_end(struct connect_call *call, int err);

int connect_call_lock(struct connect_call *call, struct state_table *table);
/* The result is in the arena. */
int connect_call_find(struct connect_call *call, const char *name, struct arena *arena,
                      struct connect_definition *out);
/* The result is in the client's arena. */
int connect_call_ask_roster(struct connect_call *call, struct connect_roster *out);
/* OE_UNSUPPORTED if Kafka Connect is running on these topics. */
int connect_call_check_alone(struct connect_call *call);
/* OE_UNSUPPORTED if the connector is foreign. */
int connect_call_check_own(struct connect_call *call, const struct connect_definition *definition);
/* All committed offsets of a sink's group, in the client's arena. */
int connect_call_fetch_offsets(struct connect_call *call, const char *group, int timeout_ms,
                               struct offset_fetch_response *out);
int connect_call_fail_memory(struct connect_call *call);

#endif
