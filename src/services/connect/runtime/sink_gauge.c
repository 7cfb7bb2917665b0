#include "services/connect/runtime/sink_gauge.h"

#include "client/admin/groups/groups.h"
#include "services/connect/runtime/sink_reader.h"

enum { MEASURE_MS = 2000 };

static int watch_as_member(struct connect_run *run, struct connect_error *error) {
    struct connect_sink_reader reader;
    int err = connect_sink_reader_open(&reader, run, error);

    while (!err && connect_run_sleep(run, MEASURE_MS)) {
        arena_reset(&run->admin.arena);
        connect_sink_reader_look_up(&reader);
        connect_sink_reader_measure_lag(&reader);
    }
    connect_sink_reader_close(&reader);
    return err ? err : OE_CLOSED;
}

/* -1: it is not known, or other tasks have the partitions, and count their lag themselves. */
static int64_t measure_empty_group(struct admin *admin, const char *connector) {
    const char *name = arena_printf(&admin->arena, CONNECT_SINK_GROUP, connector);
    struct group_view group;
    bool is_missing;
    if (!name || group_ask(admin, name, &group, &is_missing) || is_missing || group.members_n) return -1;
    if (group_ask_committed(admin, &group) || group_ask_ends(admin, &group) || !group.partitions_n) return -1;

    int64_t sum = 0;
    for (int32_t i = 0; i < group.partitions_n; i++) {
        int64_t lag = group_partition_lag(&group.partitions[i]);
        if (lag < 0) return -1;
        sum += lag;
    }
    return sum;
}

int connect_sink_gauge_run(struct connect_run *run, struct connect_error *error) {
    if (run->target == CONNECT_TARGET_PAUSED) return watch_as_member(run, error);

    while (connect_run_sleep(run, MEASURE_MS)) {
        arena_reset(&run->admin.arena);
        run->lag = measure_empty_group(&run->admin, run->offered.task.connector);
    }
    return OE_CLOSED;
}
