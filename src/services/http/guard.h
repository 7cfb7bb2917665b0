/* Guards against cross-site requests: a foreign page can make the browser call this process, with the user's
 * cookie or from inside this machine. So the Host header must be one of the web process's names (a foreign
 * name may resolve to this address), and a foreign page may only link to it. Programs send none of the
 * headers that tell of a page, and are not restricted. Pure. */
#ifndef OTTLA_SERVICES_HTTP_GUARD_H
#define OTTLA_SERVICES_HTTP_GUARD_H

#include <stdbool.h>

#include "services/http/request.h"

enum { GUARD_NAMES = 64 };

struct guard {
    const char *names[GUARD_NAMES]; /* of this machine and the listeners, without a port; lower case */
    int n;
};

/* The headers by which a browser tells whose page has made a request. Each but Host may be NULL. */
struct guard_request {
    const char *host, *origin, *referer;
    const char *fetch_site, *fetch_destination; /* Sec-Fetch-Site, Sec-Fetch-Dest */
    const char *user_agent, *language;          /* User-Agent, Accept-Language */
    const char *requested_with;
    const char *public_host; /* from the settings: what Host was before a proxy has replaced it */
};

/* These two return why the request is refused, or NULL. host: the header, or NULL. */
const char *guard_refuses_host(const struct guard *g, const char *host);
/* consumes: it is a GET that changes something. */
const char *guard_refuses_page(const struct guard_request *r, enum web_method method, bool consumes);

/* Headers for every answer that does not set them itself: its page loads nothing from elsewhere, it is in no
 * frame, and no cache keeps it. */
extern const struct web_header guard_headers[];
/* For an answer that goes straight to the socket: appends the lines of these, and of the request's own. */
void guard_write_headers(const struct web_request *q, struct strbuf *out);

#endif
