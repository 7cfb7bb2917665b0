/* A connector's configuration, from a command's arguments: [NAME] [FILE] [KEY=VALUE]...
 *
 * The file is one of those that Kafka Connect's users have: the JSON of a POST, {"name", "config"}; the JSON
 * of a PUT, which is the keys alone; or the properties of connect-standalone. The arguments go over it. */
#ifndef OTTLA_CLI_CONNECTOR_SETTINGS_H
#define OTTLA_CLI_CONNECTOR_SETTINGS_H

#include "cli/connector/connect_api.h"

/* All of it is in the API client's arena. */
struct connector_settings {
    const char *name;             /* the argument, or else the file's; NULL: neither has one */
    const char *file;             /* NULL: none */
    const struct jvalue *config;  /* an object; its `name` is the file's, or a KEY=VALUE */
    const struct jvalue *request; /* the whole file, if it is the body of a POST; or NULL */
};

/* Both return 0, or an exit status after one line. */
int connector_settings_read(struct connect_api *api, bool begins_with_name, struct connector_settings *out);
/* path "-": standard input. */
int connector_read_json(struct connect_api *api, const char *path, const struct jvalue **out);

#endif
