/* The warning that a sink's format has no place for the last digits of a time. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_FINE_TIMES_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OUTPUT_FINE_TIMES_H

#include "services/connect/data/record.h"
#include "services/connect/interfaces/task.h"

/* The finest unit in which a format writes Kafka's Time and Timestamp, in ns. */
enum output_time_unit { OUTPUT_MICROSECONDS = 1000, OUTPUT_MILLISECONDS = 1000000 };

/* Warns if the record has extra_nanos that the unit cannot hold, unless *has_warned, which it then sets.
 * Called on the task's thread. */
void output_warn_of_fine_time(struct connect_task *task, const struct connect_record *record,
                              enum output_time_unit unit, bool *has_warned);

#endif
