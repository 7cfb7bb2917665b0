/* What the agent follows and how far behind it is: as a file in its folder, for `ottla collect --status`, and
 * as metrics. The agent's thread. */
#ifndef OTTLA_SERVICES_COLLECT_STATUS_H
#define OTTLA_SERVICES_COLLECT_STATUS_H

#include "base/arena.h"
#include "base/vec.h"
#include "services/collect/input.h"

struct status_row {
    const char *input;
    struct collect_progress progress; /* its texts are in the status's arena */
};

struct agent_status {
    const char *topic, *id; /* borrowed */
    const char *problem;    /* borrowed: why nothing is committed; NULL: there is none */
    int64_t sent, waiting;  /* records: committed since the start; read and not committed */

    /* by status_gather */
    VEC(struct status_row) rows; /* by input and name */
    int64_t behind_bytes;
    int problems; /* how many rows have a problem */
    struct arena arena;
};

void status_init(struct agent_status *s, const char *topic, const char *id);
void status_free(struct agent_status *s);
void status_gather(struct agent_status *s, struct collect_input *const *inputs, int n);

/* These append. */
void status_to_json(struct agent_status *s, struct strbuf *out);
void status_to_metrics(struct agent_status *s, struct strbuf *out);

#endif
