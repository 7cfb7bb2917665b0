#include "node/replica/fetch_positions.h"

#include "base/mem.h"

enum { POSITIONS_MAX = 16, KEPT_MS = 600000 };

struct fetch_positions {
    int n;
    struct fetch_position at[];
};

/* The array grows by one, because most partitions have one or two consumers. */
static struct fetch_position *make_room(struct fetch_positions **all, int64_t now_ms) {
    int n = *all ? (*all)->n : 0;
    struct fetch_position *oldest = NULL;
    for (int i = 0; i < n; i++)
        if (!oldest || (*all)->at[i].fetched_ms < oldest->fetched_ms) oldest = &(*all)->at[i];
    if (oldest && (n == POSITIONS_MAX || now_ms - oldest->fetched_ms > KEPT_MS)) return oldest;

    *all = xrealloc(*all, sizeof **all + (size_t)(n + 1) * sizeof *oldest);
    (*all)->n = n + 1;
    return &(*all)->at[n];
}

void fetch_positions_note(struct fetch_positions **all, struct fetching_client client, int64_t offset,
                          bool got_records, int64_t now_ms) {
    for (int i = 0; *all && i < (*all)->n; i++) {
        struct fetch_position *p = &(*all)->at[i];
        if (p->client.key != client.key || p->client.port != client.port) continue;

        if (offset > p->offset) p->advanced_ms = now_ms;
        if (offset < p->offset) p->rewound_ms = now_ms;
        p->offset = offset;
        p->fetched_ms = now_ms;
        return;
    }

    if (got_records) *make_room(all, now_ms) = (struct fetch_position){client, offset, now_ms};
}

bool fetch_positions_find(const struct fetch_positions *all, uint32_t key, int64_t offset, int64_t since_ms,
                          struct fetch_position *worst) {
    bool found = false;

    for (int i = 0; all && i < all->n; i++) {
        const struct fetch_position *p = &all->at[i];
        if (p->client.key != key || p->offset < offset || p->fetched_ms < since_ms) continue;
        if (!found) *worst = *p;
        found = true;

        if (p->client.style != worst->client.style) worst->client.style = FETCH_STYLE_UNKNOWN;
        if (p->offset < worst->offset) worst->offset = p->offset;
        if (p->fetched_ms < worst->fetched_ms) worst->fetched_ms = p->fetched_ms;
        if (p->advanced_ms < worst->advanced_ms) worst->advanced_ms = p->advanced_ms;
        if (p->rewound_ms > worst->rewound_ms) worst->rewound_ms = p->rewound_ms;
    }
    return found;
}
