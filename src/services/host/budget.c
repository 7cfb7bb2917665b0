/* A request may keep its tree while it waits, for a quota or a leader. So the requests of one user have at
 * most half of the budget together, unless there is only one. An eighth is a reserve for users who have
 * little, and for small requests, so that logins and commits continue while large ones are refused. */
#include "services/host/budget.h"

#include <stdatomic.h>

#include "base/err.h"
#include "base/io/process/process.h"
#include "data/subjects/records.h"
#include "kafka/config/rest.h"

enum {
    SMALL_PART = 256, /* where nobody logs in, a request of at most 1/256 of the budget may use the reserve */
    TINY = 64 << 10,  /* a request that may do so in any case */
    LARGE = 128 << 20,
    /* Bytes that are more than enough for the tree and the parser's stack. A name counts as a string. */
    FOR_VALUE = 64,
    FOR_CONTAINER = 192,
    FOR_STRING = 64,
    FOR_BYTE = 3, /* a string with escapes is copied twice */
};

size_t budget_estimate(struct kstr text) {
    struct records_count n = records_count(text.s, (size_t)text.len);
    return n.values * FOR_VALUE + n.containers * FOR_CONTAINER + n.strings * FOR_STRING +
           (size_t)text.len * FOR_BYTE;
}

/* How full the budget may get by this. own: what the request has then; of_user: all requests of its user. */
static size_t limit_for(const struct web_budget *b, bool is_user, size_t own, size_t of_user) {
    size_t reserve = b->limit / 8;
    if (own <= TINY) return b->limit;
    if (!is_user) return own <= b->limit / SMALL_PART ? b->limit : b->limit - reserve;
    if (of_user > own && of_user > b->limit / 2) return 0;
    return of_user <= reserve / 2 ? b->limit : b->limit - reserve;
}

int budget_take(struct web_budget *b, struct tenant *tenant, size_t bytes, size_t had) {
    if (had + bytes > b->limit - b->limit / 8) return OE_LIMIT;

    size_t of_user = (size_t)atomic_fetch_add(&tenant->json_bytes, (int64_t)bytes) + bytes;
    size_t most = limit_for(b, tenant->is_user, had + bytes, of_user), taken = atomic_load(&b->taken);
    while (taken + bytes <= most)
        if (atomic_compare_exchange_weak(&b->taken, &taken, taken + bytes)) return 0;

    tenant->json_bytes -= (int64_t)bytes;
    return OE_NOMEM;
}

void budget_give(struct web_budget *b, struct tenant *tenant, size_t bytes) {
    if (!bytes) return;
    if (bytes >= LARGE) process_give_memory_back(); /* malloc would keep it for this thread alone */
    atomic_fetch_sub(&b->taken, bytes);
    tenant->json_bytes -= (int64_t)bytes;
}

const char *budget_why(int err) {
    return err == OE_LIMIT ? "the JSON has too many values; send fewer at a time, or raise " CONFIG_REST
                             "memory.bytes"
                           : "the server is busy with other large requests; try again";
}
