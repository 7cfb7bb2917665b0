/* Grants that are meant for one user's own work, but reach that of others. One thread; blocks. */
#ifndef OTTLA_CLIENT_ADMIN_ACCESS_SHARED_GRANTS_H
#define OTTLA_CLIENT_ADMIN_ACCESS_SHARED_GRANTS_H

#include "client/admin/admin.h"
#include "kafka/wire/acl.h"

/* For a rule that has just been added: a warning, as a static sentence, or NULL. It reports no failure. */
const char *shared_grant_warning(struct admin *a, const struct acl_rule *added);

#endif
