/* HTTPS as Amazon's tools do it: by the authorities in a CA bundle, or else by the system's. */
#ifndef OTTLA_BASE_IO_OBJECTS_TRUST_H
#define OTTLA_BASE_IO_OBJECTS_TRUST_H

#include "base/io/net/http_client.h"

/* bundle: the path of a PEM file, which it borrows; or NULL. It reads the authorities only at the first
 * connection that needs them. The caller frees the client. */
struct http_client *trusting_client_create(http_proxy_rule *proxy_rule, const char *bundle);

#endif
