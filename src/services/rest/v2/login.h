/* Lets a consumer (client/consumer) act as a user of the web process. Any thread. */
#ifndef OTTLA_SERVICES_REST_V2_LOGIN_H
#define OTTLA_SERVICES_REST_V2_LOGIN_H

#include "services/host/users.h"
#include "client/consumer/uplink.h"

/* Does not hold the user. */
struct login v2_login(struct web_users *users, struct web_user *user);

#endif
