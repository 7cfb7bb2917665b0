#include "services/http/route.h"

#include <string.h>

const struct route routes[] = {
#define ROUTE(method, path, function, flags, summary) {WEB_##method, path, function, flags, summary},
#include "services/http/routes.h"
#undef ROUTE
};
const int routes_n = sizeof routes / sizeof *routes;

static const char *const methods_text[WEB_METHODS] = {"GET", "POST", "PUT", "PATCH", "DELETE"};

int web_method_parse(const char *text) {
    if (!strcmp(text, "HEAD")) return WEB_GET;
    for (int i = 0; i < WEB_METHODS; i++)
        if (!strcmp(text, methods_text[i])) return i;
    return -1;
}

const char *web_method_name(enum web_method m) { return methods_text[m]; }

static bool fits(const char *path, int part, struct web_request *q) {
    const struct target *t = &q->target;
    int args = 0;
    if (!path[1]) return !t->parts_n;
    if (part < t->parts_n && path[1] != '{' && path[1] != *t->parts[part].s) return false; /* most of them */
    for (const char *p = path; *p; part++) {
        size_t n = strcspn(++p, "/");
        if (part == t->parts_n) return false;
        if (*p == '{')
            q->args[args++] = t->parts[part];
        else if ((size_t)t->parts[part].len != n || memcmp(t->parts[part].s, p, n) != 0)
            return false;
        p += n;
    }
    return part == t->parts_n;
}

const struct route *route_find(struct web_request *q, unsigned *methods) {
    const struct target *t = &q->target;
    int first = 0; /* of a route of the registry, whose clients may have a slash too many in their address */
    while (first < t->parts_n && !t->parts[first].len) first++;
    if (t->parts_n > first + 2 && kstr_is(t->parts[first], "contexts")) {
        q->context = t->parts[first + 1].s;
        first += 2;
    }
    *methods = 0;
    for (int i = 0; i < routes_n; i++) {
        if (!fits(routes[i].path, routes[i].flags & ROUTE_REGISTRY ? first : 0, q)) continue;
        if (routes[i].method == q->method) return &routes[i];
        *methods |= 1u << routes[i].method;
    }
    return NULL;
}
