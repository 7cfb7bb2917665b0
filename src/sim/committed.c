#include "sim/committed.h"

#include "api/fetch.h"
#include "base/assert.h"
#include "kafka/record/batch.h"

enum { ABORTED_MAX = 128 };

static bool is_aborted(const struct fetch_response_partition_data *r, int64_t producer, int64_t offset,
                       const bool ended[]) {
    for (int32_t i = 0; i < r->aborted_transactions_n; i++)
        if (r->aborted_transactions[i].producer_id == producer &&
            r->aborted_transactions[i].first_offset <= offset && !ended[i])
            return true;
    return false;
}

/* The abort marker of a producer ends the oldest of its aborted transactions. */
static void end_abort(const struct fetch_response_partition_data *r, int64_t producer, int64_t offset,
                      bool ended[]) {
    for (int32_t i = 0; i < r->aborted_transactions_n; i++)
        if (r->aborted_transactions[i].producer_id == producer && !ended[i] &&
            r->aborted_transactions[i].first_offset <= offset) {
            ended[i] = true;
            return;
        }
}

int64_t committed_each(const struct fetch_response_partition_data *r, int64_t offset,
                       void (*each)(void *to, const uint8_t *batch, size_t size), void *to) {
    bool ended[ABORTED_MAX] = {0};
    const uint8_t *p = r->records.p;
    ASSERT(r->aborted_transactions_n <= ABORTED_MAX);
    for (int64_t n = r->records.len, size;
         n >= BATCH_HEADER && (size = batch_peek(p, (size_t)n)) > 0 && size <= n; p += size, n -= size) {
        int64_t last = batch_last_offset(p), producer = batch_producer_id(p);
        if (batch_check(p, (size_t)size)) break; /* the caller asks again, as a consumer does */
        if (last < offset) continue;

        bool aborted = is_aborted(r, producer, last, ended);
        if (batch_is_control(p) && aborted) end_abort(r, producer, last, ended);
        if (!batch_is_control(p) && !aborted) each(to, p, (size_t)size);
        offset = last + 1;
    }
    return offset;
}
