/* Where consumers last fetched from a replica. It shows the progress of one that commits rarely or never.
 * Only in memory, and only for connections that got records. Times are those of offset_times_now. With the
 * log's lock held. */
#ifndef OTTLA_NODE_REPLICA_FETCH_POSITIONS_H
#define OTTLA_NODE_REPLICA_FETCH_POSITIONS_H

#include <stdbool.h>
#include <stdint.h>

/* What a client library does while its application hangs. */
enum fetch_style {
    FETCH_STYLE_UNKNOWN,
    FETCH_STYLE_ON_POLL,    /* it stops fetching */
    FETCH_STYLE_BACKGROUND, /* it fills its queue, but leaves the group after max.poll.interval.ms */
};

struct fetching_client {
    uint32_t key;  /* from progress_client_key; 0: not a consumer */
    uint16_t port; /* tells apart the connections with one key */
    uint8_t style; /* enum fetch_style */
};

struct fetch_position {
    struct fetching_client client;
    int64_t offset, fetched_ms;
    int64_t advanced_ms, rewound_ms; /* when the offset last went forward, and back; 0: never */
};

struct fetch_positions;

/* *all begins as NULL; its owner frees it with free(). */
void fetch_positions_note(struct fetch_positions **all, struct fetching_client client, int64_t offset,
                          bool got_records, int64_t now_ms);

/* Sets each field of *worst to the worst value among the connections with that key, since a fetch does not
 * name its group. Leaves out connections that last fetched before `offset` or since_ms. false: none is
 * left. */
bool fetch_positions_find(const struct fetch_positions *all, uint32_t key, int64_t offset, int64_t since_ms,
                          struct fetch_position *worst);

#endif
