/* Compares the two clusters by the hashes of committed batches that each one's watch has noted. */
#include "sim/linked.h"

#include <string.h>

#include "api/keys.h"
#include "base/bytes.h"
#include "base/io/clock.h"
#include "base/io/sim/sim_net.h"
#include "base/log.h"
#include "node/cluster/image/links.h"
#include "sim/cluster.h"

enum { POLL_MS = 100, CATCH_UP_MS = 120000, SETTLE_MS = 1000, HOLD_MS = 8000 };

/* The first offset in the range at which both have a batch, and these are the same or differ; -1: none. */
static int64_t find(const struct linked *l, int t, int32_t index, int64_t from, int64_t to, bool same) {
    const struct watch_hashes *source = &l->active->watch.partitions[t][index].batches,
                              *mirror = &l->standby->watch.partitions[t][index].batches;
    for (int64_t at = from; at < to && at < source->n && at < mirror->n; at++)
        if (source->at[at] && mirror->at[at] && (source->at[at] == mirror->at[at]) == same) return at;
    return -1;
}

void linked_compare(const struct linked *l, const struct linked_offsets *below) {
    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int32_t p = 0; p < l->home->partitions; p++) {
            int64_t at = find(l, t, p, 0, below ? below->at[t][p] : INT64_MAX, false);
            if (at >= 0)
                client_history_broken(&l->home->history,
                                      "L1: %s and %s have different batches at offset %lld of %s-%d",
                                      l->active->name, l->standby->name, (long long)at, watch_topics[t], p);
        }
}

bool linked_compare_tails(const struct linked *l, const struct linked_offsets *from) {
    bool follows = true;
    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int32_t p = 0; p < l->home->partitions; p++) {
            int64_t first_new = find(l, t, p, from->at[t][p], INT64_MAX, true);
            int64_t first_old = find(l, t, p, from->at[t][p], INT64_MAX, false);
            if (first_new >= 0 && first_old >= 0)
                client_history_broken(
                    &l->home->history,
                    "L4: the mirror of %s-%d has a lost batch at offset %lld and a new one at %lld",
                    watch_topics[t], p, (long long)first_old, (long long)first_new);
            follows &= first_new >= 0;
        }
    return follows;
}

void linked_await_mirrors(const struct linked *l) {
    int64_t until = clock_mono_ms() + CATCH_UP_MS;
    clock_sleep_ms(SETTLE_MS); /* until the source's watch has seen its end */

    for (int t = 0; t < WATCH_CLIENT_TOPICS; t++)
        for (int32_t p = 0; p < l->home->partitions; p++) {
            const int64_t *source = &l->active->watch.partitions[t][p].end,
                          *mirror = &l->standby->watch.partitions[t][p].end;
            for (; *mirror != *source; clock_sleep_ms(POLL_MS))
                if (clock_mono_ms() > until)
                    client_history_broken(&l->home->history,
                                          "L1: %s-%d ends at offset %lld, and its mirror at %lld",
                                          watch_topics[t], p, (long long)*source, (long long)*mirror);
        }
    linked_compare(l, NULL);
}

static void block_parted(const struct linked *l, bool blocked) {
    sim_net_block(l->parted[0], l->parted[1], blocked);
    sim_net_block(l->parted[1], l->parted[0], blocked);
}

void linked_rejoin(struct linked *l) {
    if (l->parted[0]) block_parted(l, false);
    l->parted[0] = l->parted[1] = NULL;
}

/* A request begins with its size and its key. */
static bool carries_markers(const uint8_t *bytes, size_t n) {
    return n > 6 && get_i32(bytes) == (int64_t)n - 4 && get_i16(bytes + 4) == API_WRITE_TXN_MARKERS;
}

/* Parted brokers are soon fenced or out of sync, and a promotion waits for that, too. With only the markers
 * held, nothing but the coordinator's word keeps it from ending. */
void linked_before_commit(struct linked *l) {
    if (!l->wants_held_markers || l->healed) return;

    sim_net_hold(l->home->sim, carries_markers);
    l->markers_held_until = clock_mono_ms() + HOLD_MS;
    LOG_INFO("sim", "markers are held up");
}

/* Either the marker does not reach the leader, or a follower does not get it. */
void linked_note_commit(struct linked *l, const struct linked_transaction *t, int coordinator, int leader) {
    struct cluster *c = l->active;
    if (t->count > l->last_transaction.count) l->last_transaction = *t;
    if (l->markers_held_until) l->wants_held_markers = false;
    if (!l->wants_late_marker || l->healed || leader < 0) return;

    linked_rejoin(l);
    l->parted[0] = c->members[leader].host;
    l->parted[1] = c->members[coordinator != leader ? coordinator : (leader + 1) % c->brokers_n].host;
    block_parted(l, true);
    l->wants_late_marker = false;
}

int linked_count_mirrors(struct cluster *c, enum mirror_state state) {
    const struct image *image = cluster_image(c);
    int count = 0;
    for (int t = 0; image && t < WATCH_CLIENT_TOPICS; t++) {
        const struct topic *topic = image_topic_by_name(image, watch_topics[t], strlen(watch_topics[t]));
        count += topic && image_mirror(image, topic).state == state;
    }
    return count;
}

int32_t linked_next_kept(const struct linked *l, int32_t number) {
    /* Later ranges end later. */
    for (int i = 0; i < l->lost.n; i++)
        if (l->lost.at[i].from <= number && number < l->lost.at[i].to) number = l->lost.at[i].to;
    return number;
}
