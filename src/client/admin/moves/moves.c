#include "client/admin/moves/moves.h"

#include "client/admin/send.h"
#include "client/admin/why.h"

/* Returns what client_do does. timeout_ms 0: the default. */
static int ask(struct admin *a, struct list_partition_reassignments_response *r, int timeout_ms) {
    struct list_partition_reassignments_request q;
    list_partition_reassignments_request_init(&q);
    q.topics_n = -1;
    return admin_send_within(a, timeout_ms, API_LIST_PARTITION_REASSIGNMENTS, &q, r);
}

bool moves_try(struct admin *a, struct list_partition_reassignments_response *r, int timeout_ms) {
    return !ask(a, r, timeout_ms) && !r->error_code;
}

int moves_ask(struct admin *a, struct list_partition_reassignments_response *r) {
    int status = admin_done(a, ask(a, r, 0));
    return status || !r->error_code ? status : admin_reject(a, "reassign", r->error_code, r->error_message);
}

int moves_none(struct admin *a) {
    struct list_partition_reassignments_response r = {0};
    int status = moves_ask(a, &r);
    return status || !r.topics_n
               ? status
               : admin_object(a, "replicas are already moving; wait for them: ottla reassign watch");
}
