#include "services/http/route.h"

#include <string.h>

static const char *const method_names[WEB_METHODS] = {"GET", "POST", "PUT", "PATCH", "DELETE"};

enum web_method web_method_parse(const char *text) {
    if (!strcmp(text, "HEAD")) return WEB_GET;

    enum web_method method = WEB_GET;
    while (method < WEB_METHODS && strcmp(text, method_names[method]) != 0) method++;
    return method;
}

const char *web_method_name(enum web_method method) { return method_names[method]; }

/* Does the request's path, from its part `first` on, match the pattern? Sets q->args on the way. */
static bool path_matches(const char *pattern, int first, struct web_request *q) {
    const struct target *target = &q->target;
    if (!pattern[1]) return !target->parts_n;

    /* The first letter rules out most routes. */
    if (first < target->parts_n && pattern[1] != '{' && pattern[1] != *target->parts[first].s) return false;

    int part = first, args_n = 0;
    for (const char *p = pattern; *p; part++) {
        if (part == target->parts_n) return false;

        const char *wanted = p + 1; /* after the slash */
        size_t len = strcspn(wanted, "/");
        struct kstr given = target->parts[part];
        if (*wanted == '{')
            q->args[args_n++] = given;
        else if ((size_t)given.len != len || memcmp(given.s, wanted, len) != 0)
            return false;
        p = wanted + len;
    }
    return part == target->parts_n;
}

/* Returns the part of the path at which a route of the registry would begin, and sets q->context. */
static int skip_registry_prefix(struct web_request *q) {
    const struct target *target = &q->target;

    /* The registry's clients may have a slash too many in their address. */
    int first = 0;
    while (first < target->parts_n && !target->parts[first].len) first++;

    if (target->parts_n > first + 2 && kstr_is(target->parts[first], "contexts")) {
        q->context = target->parts[first + 1].s;
        first += 2;
    }
    return first;
}

const struct route *route_find(const struct web_site *site, struct web_request *q, unsigned *methods) {
    int registry_first = skip_registry_prefix(q);

    *methods = 0;
    for (const struct route *route = site->routes; route < site->routes + site->routes_n; route++) {
        int first = route->flags & ROUTE_REGISTRY ? registry_first : 0;
        if (!path_matches(route->path, first, q)) continue;
        if (route->method == q->method) return route;
        *methods |= 1u << route->method;
    }
    return NULL;
}

bool route_makes_changes(const struct route *route) {
    if (route->flags & ROUTE_READS) return false;
    return route->method != WEB_GET || route->flags & ROUTE_CONSUMES;
}
