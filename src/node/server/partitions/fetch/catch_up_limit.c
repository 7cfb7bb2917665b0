#include "node/server/partitions/fetch/catch_up_limit.h"

enum {
    LEAST_BYTES = 1 << 20,
    BYTES_PER_MS = 100000, /* for each ms that a round trip takes */
    APPLIES_MS = 1000,     /* after the last write */
};

static int64_t clamp(int64_t value, int64_t least, int64_t most) {
    if (value < least) value = least;
    return value < most ? value : most;
}

void catch_up_limit_note_request(struct catch_up_limit *limit, int64_t now_ms) {
    limit->round_trip_ms = limit->answered_ms ? now_ms - limit->answered_ms : 0;
}

void catch_up_limit_note_writes(struct catch_up_limit *limit, int64_t now_ms) {
    limit->applies_until_ms = now_ms + APPLIES_MS;
}

void catch_up_limit_note_response(struct catch_up_limit *limit, int64_t in_sync_bytes, int64_t now_ms) {
    limit->answered_ms = now_ms;
    limit->in_sync_bytes = in_sync_bytes;
}

int64_t catch_up_limit_bytes(const struct catch_up_limit *limit, int64_t max_bytes, int64_t now_ms) {
    if (now_ms >= limit->applies_until_ms) return max_bytes;

    /* The partitions in sync have room to double. */
    int64_t reserved = clamp(2 * limit->in_sync_bytes, max_bytes / 8, max_bytes / 2);
    return clamp(limit->round_trip_ms * BYTES_PER_MS, LEAST_BYTES, max_bytes - reserved);
}
