/* The settings of a command's client, named as in Java clients: first those of --config-file (or
 * $OTTLA_CONFIG), then -X. librdkafka's names (ssl.ca.location) are accepted too. */
#ifndef OTTLA_CLI_CLIENT_CONFIG_H
#define OTTLA_CLI_CLIENT_CONFIG_H

#include <stdbool.h>

#include "base/vec.h"
#include "client/text/suggest.h"

struct cli;
struct client_security;
struct strbuf;

struct client_setting {
    char *name, *value;
    bool from_file; /* which may be another program's, too */
};

struct client_config {
    VEC_OF(struct client_setting);
};

/* The command's settings, read once and then kept until cli_free. 0, or an exit status after one line. */
int client_config_of(struct cli *c, struct client_config **out);
void client_config_free(struct client_config *f); /* wipes it; NULL is allowed */
/* The value is trimmed (property_trim); NULL takes the setting out. */
void client_config_set(struct client_config *f, const char *name, const char *value, bool from_file);
/* Both take librdkafka's names too, and return 0, or an exit status after one line. option: the one that
 * names the file. */
int client_config_add(struct client_config *f, const char *name, const char *value);
int client_config_read_file(struct client_config *f, const char *option, const char *path);
/* Whether ottla's client knows the key, or else the nearest one. The result borrows the name. */
struct suggestion client_config_look_up(const char *name);
/* A value or NULL; takes a struct client_config, as client_security_read wants it. */
const char *client_config_get(const void *f, const char *name);

/* The value of an Authorization header for "user:password". The caller frees it. Any thread. */
char *basic_authorization(const char *login);

#endif
