/* What the API's status of a connector comes to. Kafka Connect calls a connector RUNNING while its tasks have
 * failed or wait; people want one word that is true. Pure. */
#ifndef OTTLA_CLI_CONNECTOR_STATUS_H
#define OTTLA_CLI_CONNECTOR_STATUS_H

#include "cli/connector/connect_api.h"
#include "services/connect/connectors/iceberg/status.h"

#define CONNECTOR_WITH_PROGRESS "/status?expand=progress"
#define CONNECTORS_WITH_PROGRESS "/connectors?expand=status&expand=progress"

/* It borrows from the status. */
struct connector_summary {
    const char *state; /* one of the API's, or WAITING: it runs, but has a cause for moving nothing */
    const char *cause; /* why it has failed or is waiting; "": none */
    int tasks, tasks_running;
    /* Sums over the tasks. -1: not known. */
    int64_t records, skipped, records_per_s, lag, behind_bytes, slot_bytes;
    int64_t waiting, next_at_ms, late_ms, dead_letters; /* only for a scheduler, which has one task */
};

/* task: an item of a status's `tasks`. */
struct connector_summary connector_summarize_task(const struct jvalue *task);
/* The state and cause are those of the part that is worst off. */
struct connector_summary connector_summarize(const struct jvalue *status);

static inline bool connector_is(const struct connector_summary *summary, const char *state) {
    return !strcmp(summary->state, state);
}

/* One item of a status's `tables`, from which it borrows. */
struct iceberg_status connector_read_table(const struct jvalue *table);

#endif
