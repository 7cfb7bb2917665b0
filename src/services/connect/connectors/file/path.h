/* The key `file`, which FileStreamSource and FileStreamSink have in common. Without it Kafka's connectors use
 * the worker's standard input or output. Ours require it: those streams belong to the node. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_FILE_PATH_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_FILE_PATH_H

#include "services/connect/interfaces/plugin.h"

/* For the members of these names in plugin.h, source.h and sink.h. */
void file_path_validate(const struct connect_config *config, const struct connect_guards *guards,
                        struct connect_problems *problems);
bool file_path_is_pinned(const struct connect_config *config);

/* Is it the name of a file beneath the allowed paths? 0 or OE_INVALID. */
int file_path_check(const char *path, const struct connect_guards *guards, struct connect_error *error);

#endif
