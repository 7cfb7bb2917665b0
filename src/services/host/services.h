/* The state of the services, by which their requests find it and they find each other. A front, such as
 * services/http, passes a pointer to this on and never looks into it. It is filled before the first request,
 * and does not change. */
#ifndef OTTLA_SERVICES_HOST_SERVICES_H
#define OTTLA_SERVICES_HOST_SERVICES_H

struct services {
    struct web_registry *registry;
    struct watch *alerts;
    struct instances *instances; /* the consumers of REST v2 */
    struct connect_service *connect;
    struct sql_server *sql; /* NULL: one of its settings is wrong */
};

#endif
