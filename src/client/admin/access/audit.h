/* The audit log of a cluster: every node is asked for its own, and the answers are merged. */
#ifndef OTTLA_CLIENT_ADMIN_ACCESS_AUDIT_H
#define OTTLA_CLIENT_ADMIN_ACCESS_AUDIT_H

#include "api/describe_audit.h"
#include "base/json/json.h"
#include "client/admin/admin.h"
#include "kafka/wire/audit.h"

struct audit_node {
    int32_t id;
    const char *missing; /* why its entries are missing, such as "it does not answer"; NULL: they are here */
    struct describe_audit_response answer;
};

struct audit_row {
    int32_t node;
    const struct describe_audit_response_entry *entry;
};

/* All of it is in the admin's arena. */
struct audit_view {
    struct audit_row *rows; /* the newest first */
    struct audit_node *nodes;
    int32_t rows_n, nodes_n;
    bool has_more;         /* older entries were left out because of the limit */
    int64_t kept_since_ms; /* entries before this time may have been deleted; -1: none were */
    bool is_denied;        /* the user may not describe the cluster; there are no rows */
};

/* The request's controllerId is ignored. 0, also if nodes are missing, or ADMIN_FAILED. */
int audit_ask(struct admin *a, const struct describe_audit_request *wanted, struct audit_view *view);
/* One object, as docs/reference/security/audit.md describes it. */
void audit_write(struct json *j, const struct audit_view *view);

#endif
