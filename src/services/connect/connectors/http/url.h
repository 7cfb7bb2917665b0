/* A sink's URL, whose path and query may have variables. It may hold a secret, so no message quotes it.
 * Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_URL_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_HTTP_URL_H

#include "base/strbuf.h"
#include "services/connect/interfaces/plugin.h"

enum { HTTP_SINK_URL_MAX = 64 << 10 }; /* bytes, with the variables replaced */

/* has_fields: a variable other than ${topic} and ${key} is a field of the value. 0 or OE_INVALID. */
int http_sink_check_url(const char *url, bool has_fields, struct connect_error *error);
/* Appends a checked URL with the record's parts in the place of its variables. 0 or OE_MALFORMED. */
int http_sink_write_url(const char *url, const struct connect_record *record, struct strbuf *out,
                        struct connect_error *error);

#endif
