#include "client/balance/snapshot.h"

#include <stdlib.h>

#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "client/admin/brokers.h"
#include "client/admin/offsets.h"

typedef struct metadata_response_metadata_response_partition partition_metadata;
typedef struct describe_log_dirs_response_describe_log_dirs_result log_directory;
typedef struct describe_log_dirs_response_describe_log_dirs_partition log_description;

enum { OFFSETS_AT_ONCE = 5000 }; /* partitions between two renewals of the lock */

int32_t snapshot_find_broker(const struct snapshot *s, int32_t id) {
    const struct snapshot_broker *found = sorted_find(s->brokers, s->layout.brokers_n, id, id);
    return found ? (int32_t)(found - s->brokers) : -1;
}

int32_t snapshot_find_disk(const struct snapshot *s, int32_t broker_id, struct kstr path) {
    int32_t broker = snapshot_find_broker(s, broker_id);
    if (broker < 0) return -1;

    const struct layout_broker *b = &s->layout.brokers[broker];
    for (int32_t i = b->first_disk; i < b->first_disk + b->disks_n; i++)
        if (kstr_equal(s->paths[i], path)) return i;
    return -1;
}

int32_t snapshot_find_partition(const struct snapshot *s, struct kstr topic, int32_t partition) {
    struct move_to key = {.topic = topic, .partition = partition};
    const struct snapshot_partition *found =
        bsearch(&key, s->partitions, (size_t)s->layout.partitions_n, sizeof *found, move_order);
    return found ? (int32_t)(found - s->partitions) : -1;
}

/* Keeps the first one. text NULL: the arena had no room for it. */
static void note_obstacle(struct snapshot *s, const char *text) {
    if (!s->obstacle) s->obstacle = text ? text : "the cluster is not healthy";
}

/* ---- metadata ---- */

static int add_brokers(struct admin *a, struct snapshot *s, struct metadata_response *r) {
    s->brokers = arena_calloc(&a->arena, (size_t)r->brokers_n + 1, sizeof *s->brokers);
    s->layout.brokers = arena_calloc(&a->arena, (size_t)r->brokers_n + 1, sizeof *s->layout.brokers);
    if (!s->brokers || !s->layout.brokers) return admin_fail(a, "too many brokers");

    sort_by(r->brokers, r->brokers_n, node_id);
    for (int32_t i = 0; i < r->brokers_n; i++) {
        struct kstr rack = r->brokers[i].rack;
        s->brokers[i] = (struct snapshot_broker){.id = r->brokers[i].node_id, .rack = rack};

        /* A rack has the number of its first broker. A broker without one is a rack of its own. */
        int32_t first = rack.len > 0 ? 0 : i;
        while (!kstr_equal(s->brokers[first].rack, rack)) first++;
        s->layout.brokers[i].rack = first;
    }
    s->layout.brokers_n = r->brokers_n;
    return 0;
}

static int add_partition(struct admin *a, struct snapshot *s, int32_t topic, const partition_metadata *p) {
    int32_t n = p->replica_nodes_n, index = s->layout.partitions_n++;
    struct layout_replica *replicas = arena_calloc(&a->arena, (size_t)n + 1, sizeof *replicas);
    struct snapshot_log *logs = arena_calloc(&a->arena, (size_t)n + 1, sizeof *logs);
    if (!replicas || !logs) return admin_fail(a, "too many partitions");

    struct move_to at = {s->topics[topic], p->partition_index, p->replica_nodes, n};
    s->partitions[index] = (struct snapshot_partition){.at = at, .leader = p->leader_id, .logs = logs};
    s->layout.partitions[index] =
        (struct layout_partition){.replicas = replicas, .replicas_n = n, .topic = topic};

    for (int32_t i = 0; i < n; i++) {
        replicas[i] = (struct layout_replica){snapshot_find_broker(s, at.replicas[i]), -1};
        logs[i].future_disk = -1;
        if (replicas[i].broker < 0)
            note_obstacle(s, arena_printf(&a->arena, "broker %d is down", at.replicas[i]));
    }
    if (p->leader_id < 0 || n < 1) note_obstacle(s, "a partition has no leader");
    if (p->isr_nodes_n < n) note_obstacle(s, "some replicas are out of sync");
    return 0;
}

static int add_topics(struct admin *a, struct snapshot *s, struct metadata_response *r) {
    size_t room = 1;
    for (int32_t t = 0; t < r->topics_n; t++) room += (size_t)r->topics[t].partitions_n;
    s->topics = arena_calloc(&a->arena, (size_t)r->topics_n + 1, sizeof *s->topics);
    s->partitions = arena_calloc(&a->arena, room, sizeof *s->partitions);
    s->layout.partitions = arena_calloc(&a->arena, room, sizeof *s->layout.partitions);
    if (!s->topics || !s->partitions || !s->layout.partitions) return admin_fail(a, "too many partitions");

    sort_by(r->topics, r->topics_n, name);
    for (int32_t t = 0; t < r->topics_n; t++) {
        s->topics[s->layout.topics_n++] = r->topics[t].name;
        sort_by(r->topics[t].partitions, r->topics[t].partitions_n, partition_index);
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++)
            if (add_partition(a, s, t, &r->topics[t].partitions[i])) return ADMIN_FAILED;
    }
    return 0;
}

static void add_reassignments(struct snapshot *s, const struct list_partition_reassignments_response *r) {
    for (int32_t t = 0; t < r->topics_n; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++) {
            const move_going *going = &r->topics[t].partitions[i];
            int32_t index = snapshot_find_partition(s, r->topics[t].name, going->partition_index);
            if (index >= 0) s->partitions[index].going = going;
        }
}

/* ---- log directories ---- */

static void add_log(struct snapshot *s, struct layout_replica where, struct kstr topic,
                    const log_description *log) {
    int32_t index = snapshot_find_partition(s, topic, log->partition_index);
    if (index < 0) return;
    struct layout_partition *p = &s->layout.partitions[index];
    int32_t place = layout_find_replica(p, where.broker);
    if (place < 0) return; /* it is about to be deleted */

    struct snapshot_log *own = &s->partitions[index].logs[place];
    if (log->is_future_key) {
        own->future_disk = where.disk;
        own->future_bytes = log->partition_size;
        note_obstacle(s, "replicas are moving between log directories");
        return;
    }

    p->replicas[place] = where;
    own->bytes = log->partition_size;
    if (own->bytes > p->bytes) p->bytes = own->bytes;
}

static int add_disk(struct admin *a, struct snapshot *s, int32_t broker, const log_directory *d) {
    int32_t id = s->brokers[broker].id;
    if (d->error_code) {
        note_obstacle(s, arena_printf(&a->arena, "a log directory of broker %d has failed", id));
        return 0;
    }
    if (d->total_bytes <= 0 || d->usable_bytes < 0)
        return admin_fail(a,
                          "broker %d does not report the size of its disks; balance by counts instead: ottla "
                          "reassign propose",
                          id);

    struct layout_replica where = {broker, s->layout.disks_n++};
    s->paths[where.disk] = d->log_dir;
    s->layout.disks[where.disk] = (struct layout_disk){
        .capacity = d->total_bytes, .used = d->total_bytes - d->usable_bytes, .is_open = !d->is_cordoned};
    s->layout.brokers[broker].disks_n++;
    s->layout.brokers[broker].is_open |= !d->is_cordoned;

    for (int32_t t = 0; t < d->topics_n; t++)
        for (int32_t i = 0; i < d->topics[t].partitions_n; i++)
            add_log(s, where, d->topics[t].name, &d->topics[t].partitions[i]);
    return 0;
}

static int add_disks(struct admin *a, struct balance_lock *lock, struct snapshot *s) {
    struct layout *l = &s->layout;
    struct describe_log_dirs_response *answers =
        arena_calloc(&a->arena, (size_t)l->brokers_n + 1, sizeof *answers);
    if (!answers) return admin_fail(a, "too many brokers");

    size_t room = 1;
    for (int32_t i = 0; i < l->brokers_n; i++) {
        /* A silent broker must not use up the lock's time. */
        if (broker_try_logs(a, s->brokers[i].id, NULL, -1, a->timeout_ms / 3, &answers[i])) {
            answers[i] = (struct describe_log_dirs_response){0};
            note_obstacle(s, arena_printf(&a->arena, "broker %d does not answer", s->brokers[i].id));
        }
        if (answers[i].error_code)
            return admin_reject(a, "log directories", answers[i].error_code, KSTR_NULL);
        if (balance_lock_renew(a, lock)) return ADMIN_FAILED;
        room += (size_t)answers[i].results_n;
    }

    s->paths = arena_calloc(&a->arena, room, sizeof *s->paths);
    l->disks = arena_calloc(&a->arena, room, sizeof *l->disks);
    if (!s->paths || !l->disks) return admin_fail(a, "too many log directories");

    for (int32_t i = 0; i < l->brokers_n; i++) {
        l->brokers[i].first_disk = l->disks_n;
        sort_by(answers[i].results, answers[i].results_n, log_dir);
        for (int32_t d = 0; d < answers[i].results_n; d++)
            if (add_disk(a, s, i, &answers[i].results[d])) return ADMIN_FAILED;
        s->brokers[i].is_cordoned = l->brokers[i].disks_n > 0 && !l->brokers[i].is_open;
    }
    return 0;
}

static void check_replicas(struct admin *a, struct snapshot *s, int32_t index) {
    struct layout_partition *p = &s->layout.partitions[index];
    for (int32_t i = 0; i < p->replicas_n; i++) {
        if (p->replicas[i].broker < 0) continue;
        const struct snapshot_broker *broker = &s->brokers[p->replicas[i].broker];

        p->is_pinned |= broker->is_cordoned; /* a decommission may reassign it at any moment */
        if (p->replicas[i].disk < 0)
            note_obstacle(s, arena_printf(&a->arena, "broker %d has not opened all its logs", broker->id));
    }
}

int snapshot_take(struct admin *a, struct balance_lock *lock, const int32_t *excluded, int32_t n,
                  struct snapshot *s) {
    struct list_partition_reassignments_response going = {0};
    struct metadata_response all = {0};
    *s = (struct snapshot){0};
    if (moves_ask(a, &going) || admin_metadata(a, NULL, 0, &all)) return ADMIN_FAILED;

    if (going.topics_n > 0) note_obstacle(s, "another reassignment is running");
    if (add_brokers(a, s, &all) || add_topics(a, s, &all) || add_disks(a, lock, s)) return ADMIN_FAILED;
    add_reassignments(s, &going);

    for (int32_t i = 0; i < s->layout.partitions_n; i++) check_replicas(a, s, i);
    for (int32_t i = 0; i < s->layout.brokers_n; i++)
        if (id_list_has(excluded, n, s->brokers[i].id)) s->layout.brokers[i].is_open = false;
    return 0;
}

/* ---- traffic ---- */

/* Each partition's offset at that time. NULL after a line: a partition that passed for idle would be
 * misplaced. */
static struct offset_at *ask_offsets(struct admin *a, struct balance_lock *lock, const struct snapshot *s,
                                     int64_t timestamp) {
    int32_t n = s->layout.partitions_n;
    struct offset_at *v = arena_calloc(&a->arena, (size_t)n + 1, sizeof *v);
    if (!v) {
        admin_fail(a, "too many partitions");
        return NULL;
    }

    for (int32_t i = 0; i < n; i++) {
        const struct snapshot_partition *p = &s->partitions[i];
        v[i] = (struct offset_at){p->at.topic, p->at.partition, p->leader, timestamp, -1, 0};
    }
    for (int32_t i = 0; i < n; i += OFFSETS_AT_ONCE) {
        if (offsets_ask(a, v + i, n - i < OFFSETS_AT_ONCE ? n - i : OFFSETS_AT_ONCE, false)) return NULL;
        if (balance_lock_renew(a, lock)) return NULL;
    }

    for (int32_t i = 0; i < n; i++) {
        if (!v[i].error) continue;
        admin_reject(a, admin_cstr(a, v[i].topic), v[i].error, KSTR_NULL);
        return NULL;
    }
    return v;
}

int snapshot_measure_traffic(struct admin *a, struct balance_lock *lock, int64_t window_ms,
                             struct snapshot *s) {
    const struct offset_at *start = ask_offsets(a, lock, s, OFFSET_EARLIEST_LOCAL);
    const struct offset_at *recent = start ? ask_offsets(a, lock, s, clock_wall_ms() - window_ms) : NULL;
    const struct offset_at *end = recent ? ask_offsets(a, lock, s, OFFSET_LATEST) : NULL;
    if (!end) return ADMIN_FAILED;

    for (int32_t i = 0; i < s->layout.partitions_n; i++) {
        struct layout_partition *p = &s->layout.partitions[i];
        int64_t stored = end[i].offset - start[i].offset, written = end[i].offset - recent[i].offset;
        if (recent[i].offset < 0 || stored <= 0 || written <= 0) continue;

        double record_bytes = (double)p->bytes / (double)stored;
        p->traffic = (int64_t)(record_bytes * (double)written * 1000 / (double)window_ms);
    }
    return 0;
}
