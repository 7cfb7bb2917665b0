/* Which function answers which request: the table is services/http/routes.h. Pure. */
#ifndef OTTLA_SERVICES_HTTP_ROUTE_H
#define OTTLA_SERVICES_HTTP_ROUTE_H

#include "services/http/request.h"

enum route_flags {
    ROUTE_OPEN = 1,  /* needs no login, and gets no client of the cluster */
    ROUTE_LARGE = 2, /* its body may be as large as a batch of records */
    /* A chunked body is answered while it arrives (services/http/duplex.h). The function is first called
     * without a body, to check the request; then `more` is called whenever something has come. */
    ROUTE_STREAM = 4,
    ROUTE_CONSUMES = 8,  /* a GET that changes something */
    ROUTE_REGISTRY = 16, /* is also there under /contexts/NAME/ */
    /* Changes who gets in, so the login is checked first: its user may have just been deleted. */
    ROUTE_ACCESS = 32,
};

struct route {
    enum web_method method;
    const char *path; /* "/v3/clusters/{cluster}/topics": {…} stands for any text */
    void (*answer)(struct web_request *q);
    unsigned flags;
    const char *summary; /* for people */
};

/* The functions themselves. */
#define ROUTE(method, path, function, flags, summary) void function(struct web_request *q);
#include "services/http/routes.h"
#undef ROUTE

extern const struct route routes[];
extern const int routes_n;

/* The first route that fits, with q->args set. NULL: none; then methods has a bit (1 << enum web_method) for
 * each method that the path has. */
const struct route *route_find(struct web_request *q, unsigned *methods);
/* "GET", …; -1: another one. HEAD is GET. */
int web_method_parse(const char *text);
const char *web_method_name(enum web_method m);

#endif
