#include "client/cluster_clock.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/clock_correction.h"
#include "base/io/thread.h"
#include "base/sort.h"

#define YEAR_10000_MS INT64_C(253402300800000)

enum { NODES_MAX = 15 }; /* more would hardly move the median */

static struct {
    bool has_started;
    struct mutex lock; /* guards the arrays, and the correction */
    atomic_int count;
    int32_t nodes[NODES_MAX];
    int64_t offsets_ms[NODES_MAX]; /* how far each is ahead of this machine */
} clocks;

void cluster_clock_start(void) {
    if (clocks.has_started) return;

    mutex_init(&clocks.lock);
    clocks.has_started = true;
}

bool cluster_clock_is_known(void) { return clocks.count > 0; }

/* The smallest difference that explains the reading, so a clock that may be right stays exactly as it is. */
static int64_t measure_offset_ms(int64_t time_ms, int64_t asked_ms) {
    int64_t least_ms = time_ms - clock_machine_ms();
    int64_t most_ms = least_ms + (clock_mono_ms() - asked_ms) + 1; /* both clocks are rounded down */
    if (least_ms > 0) return least_ms;
    return most_ms < 0 ? most_ms : 0;
}

static int64_t median_offset_ms(void) {
    int64_t offsets_ms[NODES_MAX + 1] = {0};
    int count = clocks.count;
    for (int i = 0; i < count; i++) offsets_ms[i] = clocks.offsets_ms[i];

    if (count % 2 == 0) count++; /* this machine's offset is 0 */
    sort_values(offsets_ms, count);
    return offsets_ms[count / 2];
}

void cluster_clock_note(int32_t node, int64_t time_ms, int64_t asked_ms) {
    ASSERT(clocks.has_started);
    if (time_ms <= 0 || time_ms >= YEAR_10000_MS) return;

    mutex_lock(&clocks.lock);
    int index = 0;
    while (index < clocks.count && clocks.nodes[index] != node) index++;

    /* A later reading counts only if a clock has been set, so that the time does not jitter. */
    int64_t offset_ms = measure_offset_ms(time_ms, asked_ms);
    bool is_new = index == clocks.count;
    if (is_new ? index < NODES_MAX
               : llabs(offset_ms - clocks.offsets_ms[index]) > CLUSTER_CLOCK_TOLERATED_MS) {
        clocks.nodes[index] = node;
        clocks.offsets_ms[index] = offset_ms;
        clocks.count += is_new;
        clock_set_correction(median_offset_ms());
    }
    mutex_unlock(&clocks.lock);
}
