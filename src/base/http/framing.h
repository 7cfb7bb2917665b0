/* Where a request's body ends, by its header (RFC 9112, section 6). libmicrohttpd takes the first header that
 * it finds. If a proxy in front of it took another, a part of the body would pass for the next request, which
 * may be another user's. On the connection's thread. */
#ifndef OTTLA_BASE_HTTP_FRAMING_H
#define OTTLA_BASE_HTTP_FRAMING_H

#include <stdbool.h>
#include <stdint.h>

#include "base/http/library.h"

struct http_framing {
    const char *wrong; /* a constant text: the request must be refused, and its connection closed; or NULL */
    bool is_chunked;
    uint64_t length; /* in bytes, if it is not chunked */
    bool is_last;    /* it can be served, but its connection must be closed afterwards */
};

/* version: as the HTTP server gives it, "HTTP/1.1". */
struct http_framing http_framing_of(const struct microhttpd *l, struct MHD_Connection *c,
                                    const char *version);

static inline bool http_has_body(const struct http_framing *f) { return f->is_chunked || f->length; }

#endif
