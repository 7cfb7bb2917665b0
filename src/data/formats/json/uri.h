/* URI references (RFC 3986), as names of schemas. Nothing is ever fetched. Pure. */
#ifndef OTTLA_DATA_FORMATS_JSON_URI_H
#define OTTLA_DATA_FORMATS_JSON_URI_H

#include "base/strbuf.h"

/* Appends what `reference` names when it is read at `base`. Neither has a fragment; the base may be relative
 * or empty. */
void uri_resolve(const char *base, const char *reference, struct strbuf *out);
bool uri_has_scheme(const char *uri);
/* Replaces each %XX by its byte, in place, and returns the new length. */
size_t uri_unescape(char *s, size_t n);

#endif
