/* Large requests leave a reserve, so that logins and commits go on while they are refused. */
#include "services/host/budget.h"

#include <stdatomic.h>

#include "base/err.h"
#include "base/io/process.h"
#include "data/subjects/records.h"

enum {
    ALL_MAX = 1 << 30,
    RESERVE = 128 << 20,
    REQUEST_MAX = ALL_MAX - RESERVE,
    SMALL = 4 << 20, /* a request that may use the reserve */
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

int budget_take(struct web_budget *b, size_t bytes, size_t had) {
    size_t most = had + bytes <= SMALL ? ALL_MAX : REQUEST_MAX, taken = atomic_load(&b->taken);
    if (had + bytes > REQUEST_MAX) return OE_LIMIT;
    while (taken + bytes <= most)
        if (atomic_compare_exchange_weak(&b->taken, &taken, taken + bytes)) return 0;
    return OE_NOMEM;
}

void budget_give(struct web_budget *b, size_t bytes) {
    if (bytes >= LARGE) process_give_memory_back(); /* malloc would keep it for this thread alone */
    atomic_fetch_sub(&b->taken, bytes);
}

const char *budget_why(int err) {
    return err == OE_LIMIT ? "the JSON has too many values; send fewer at a time"
                           : "the server is busy with other large requests; try again";
}
