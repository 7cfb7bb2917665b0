/* Searches what follows a sink's record in its partition, without moving the sink's consumer.
 *
 * It looks at the rest of the poll. If a refusal would fail the task, it also reads on to the partition's
 * end, and waits some seconds for more. Under errors.tolerance=all it does not, since a backlog would be read
 * once for each bad record. The task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_LOOK_AHEAD_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_LOOK_AHEAD_H

#include "services/connect/runtime/sink_reader.h"

/* input: one of reader->inputs. The rest is as for look_ahead in interfaces/sink.h. */
int connect_look_ahead(struct connect_sink_reader *reader, const struct connect_input *input,
                       bool (*replaces)(void *context, const struct connect_record *later), void *context,
                       struct connect_error *error);

#endif
