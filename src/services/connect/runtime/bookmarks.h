/* The calls for bookmarks that interfaces/sink.h describes. They belong to the task's thread, and all but
 * the first block. Errors are those of data/error.h. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_BOOKMARKS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_BOOKMARKS_H

#include "services/connect/runtime/sink_reader.h"

void connect_bookmark_move(struct sink_bookmark *bookmark, const struct connect_input *input);
int connect_bookmarks_start(struct connect_sink_reader *reader, const struct sink_topic *topic, bool at_end,
                            struct connect_error *error);
int connect_bookmarks_check(struct connect_sink_reader *reader, const struct sink_topic *topic,
                            bool has_new_id, struct sink_finding *findings, struct connect_error *error);
int connect_bookmarks_read_log(struct connect_sink_reader *reader, const struct sink_log_range *range,
                               void (*each)(void *context, const struct record *record), void *context,
                               struct connect_error *error);

#endif
