#include "services/routes.h"

/* clang-format off */
const struct route web_routes[] = {
    REGISTRY_ROUTES(ROUTE_ENTRY) /* first, because a schema by id is asked for most often */
    ROOT_ROUTES(ROUTE_ENTRY)
    LOGIN_ROUTES(ROUTE_ENTRY)
    CONSOLE_ROUTES(ROUTE_ENTRY)
    REST_ROUTES(ROUTE_ENTRY)
    CONNECT_ROUTES(ROUTE_ENTRY)
};
/* clang-format on */
const int web_routes_n = sizeof web_routes / sizeof *web_routes;
