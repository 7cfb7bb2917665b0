/* For code that is handed a client, and makes more connections with the same addresses and login. */
#ifndef OTTLA_CLIENT_ORIGIN_H
#define OTTLA_CLIENT_ORIGIN_H

#include "client/client.h"

/* What the client was created with. Lives as long as the client. */
const struct client_options *client_options_of(const struct client *c);

#endif
