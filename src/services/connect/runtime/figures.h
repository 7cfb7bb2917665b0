/* Kafka Connect's metrics, for the connectors and tasks that this web process speaks for. One thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_FIGURES_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_FIGURES_H

#include "services/connect/runtime/slot.h"

struct connect_row {
    const struct connect_definition *definition;
    const struct connect_plugin *plugin; /* NULL: it is foreign */
    int number, task;                    /* the connector's, from 1; CONNECT_NO_TASK: the connector itself */
    enum connect_state state;
    const struct connect_slot *slot; /* NULL: none */
};

struct connect_rows {
    VEC_OF(struct connect_row); /* those of one connector follow each other */
};

void connect_figures_publish(struct connect_figures *to, struct connect_rows *rows, bool is_rebalancing);

#endif
