#include "node/replica/first_fetches.h"

#include "base/mem.h"
#include "node/replica/replica.h"
#include "node/storage/log.h"

enum { CONSUMERS_MAX = 8 };

struct first_fetches {
    int64_t lowest; /* also of those for which there was no room */
    int n;
    struct first_fetch at[];
};

/* Has this process seen every offset pass the high watermark? */
static bool was_empty(const struct offset_times *times) {
    return times->n ? !times->at[0].first_offset : !times->end;
}

void first_fetches_note(struct replica *replica, uint32_t key, int64_t offset, int64_t now_ms) {
    if (offset <= log_start_offset(replica->log)) offset = 0; /* retention is to blame for the rest */

    struct first_fetches *all = replica->first_fetches;
    int n = all ? all->n : 0;
    int64_t lowest = all && all->lowest < offset ? all->lowest : offset;
    if (all) all->lowest = lowest;

    for (int i = 0; i < n; i++) {
        if (all->at[i].key != key) continue;
        if (offset < all->at[i].offset) all->at[i].offset = offset;
        return;
    }

    bool has_seen_all =
        replica_leads(replica) && !replica->leader_epoch && was_empty(&replica->watermark_times);
    if (!has_seen_all || n == CONSUMERS_MAX) return;

    all = replica->first_fetches = xrealloc(all, sizeof *all + (size_t)(n + 1) * sizeof *all->at);
    all->at[n] = (struct first_fetch){key, offset, now_ms};
    all->n = n + 1;
    all->lowest = lowest;
}

const struct first_fetch *first_fetches_find(const struct replica *replica, uint32_t key, bool *is_lowest) {
    const struct first_fetches *all = replica->first_fetches;
    for (int i = 0; all && i < all->n; i++) {
        if (all->at[i].key != key) continue;
        *is_lowest = all->at[i].offset == all->lowest;
        return &all->at[i];
    }
    return NULL;
}
