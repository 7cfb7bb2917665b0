/* Which of a connector's settings a copy leaves out. The connectors' API knows that from each plug-in's keys
 * (services/connect/plugins/masks.h). A node and a backup have no plug-ins, so here the name decides, and
 * tests/unit/services/connect/test_copied_secrets.c checks that both agree on every key. Pure. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_SECRETS_H
#define OTTLA_CLIENT_SERVICE_COPY_SECRETS_H

#include <stdbool.h>

/* It stands in the place of a secret, as Kafka shows a password. No connector starts with it. */
#define SECRET_MASK "[hidden]"

/* For a key that no plug-in knows. */
bool setting_sounds_secret(const char *name);
/* "https://user:password@host/", "jdbc:…?password=…". */
bool text_holds_password(const char *text);

/* A reference, such as ${env:PASSWORD}, only says where a secret is. */
bool setting_is_secret(const char *name, const char *value);
/* May it say where the connector sends its secrets? */
bool setting_directs_secrets(const char *name);

#endif
