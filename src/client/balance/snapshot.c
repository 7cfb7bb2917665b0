#include "client/balance/snapshot.h"

#include <stdlib.h>

#include "api/describe_cluster.h"
#include "base/hashmap.h"
#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "client/admin/brokers.h"
#include "client/admin/leadership.h"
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

/* Adds the dead broker to those of the metadata, which lists only active ones. Many brokers that go down
 * together usually come back, and the others could not take their replicas. So the rest of its rack must
 * run. */
static int list_dead_broker(struct admin *a, struct snapshot *s, int32_t id, struct metadata_response *r) {
    struct describe_cluster_request q;
    struct describe_cluster_response all = {0};
    describe_cluster_request_init(&q);
    q.include_fenced_brokers = true;
    if (admin_ask(a, API_DESCRIBE_CLUSTER, &q, &all)) return ADMIN_FAILED;

    struct metadata_response_metadata_response_broker dead = {.node_id = id, .rack = KSTR_NULL};
    for (int32_t i = 0; i < all.brokers_n; i++)
        if (all.brokers[i].broker_id == id) dead.rack = all.brokers[i].rack;

    bool has_racks = false, has_neighbour = false;
    for (int32_t i = 0; i < r->brokers_n; i++) {
        has_racks |= r->brokers[i].rack.len > 0;
        has_neighbour |= dead.rack.len > 0 && kstr_equal(r->brokers[i].rack, dead.rack);
    }
    if (has_racks && !has_neighbour)
        note_obstacle(
            s, arena_printf(&a->arena, "broker %d is dead, but no broker of its rack is known to run", id));

    typeof(r->brokers) brokers = arena_calloc(&a->arena, (size_t)r->brokers_n + 1, sizeof *brokers);
    if (!brokers) return admin_fail(a, "too many brokers");
    memcpy(brokers, r->brokers, (size_t)r->brokers_n * sizeof *brokers);
    brokers[r->brokers_n++] = dead;
    r->brokers = brokers;
    return 0;
}

static int add_brokers(struct admin *a, struct snapshot *s, int32_t dead_id, struct metadata_response *r) {
    for (int32_t i = 0; i < r->brokers_n; i++)
        if (r->brokers[i].node_id == dead_id) dead_id = -1;
    if (dead_id >= 0 && list_dead_broker(a, s, dead_id, r)) return ADMIN_FAILED;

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
        s->layout.brokers[i] = (struct layout_broker){
            .rack = first, .is_dead = s->brokers[i].id == dead_id, .lacks_rack = rack.len <= 0};
    }
    s->layout.brokers_n = r->brokers_n;
    return 0;
}

static void note_down(struct snapshot *s, int32_t id) {
    s->are_several_down |= s->down_id >= 0 && s->down_id != id;
    s->down_id = id;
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

    int32_t dead = 0;
    for (int32_t i = 0; i < n; i++) {
        replicas[i] = (struct layout_replica){snapshot_find_broker(s, at.replicas[i]), -1};
        logs[i].future_disk = -1;
        if (replicas[i].broker >= 0 && !s->layout.brokers[replicas[i].broker].is_dead) continue;

        note_down(s, at.replicas[i]);
        if (replicas[i].broker < 0)
            note_obstacle(s, arena_printf(&a->arena, "broker %d is down", at.replicas[i]));
        else
            dead++;
    }

    /* Nothing can be copied from it, but that must not keep the other partitions from getting their
     * copies. */
    if (dead > 0 && p->leader_id < 0) {
        s->layout.partitions[index].is_pinned = true;
        return 0;
    }
    if (p->leader_id < 0 || n < 1) note_obstacle(s, "a partition has no leader");
    if (p->isr_nodes_n < n - dead) note_obstacle(s, "some replicas are out of sync");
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

/* ---- who should lead ---- */

/* NULL: no memory. */
static const int32_t *rank_brokers(struct admin *a, const struct snapshot *s, const leadership *l,
                                   struct kstr racks) {
    int32_t *ranks = arena_calloc(&a->arena, (size_t)s->layout.brokers_n + 1, sizeof *ranks);
    for (int32_t i = 0; ranks && i < s->layout.brokers_n; i++)
        ranks[i] = leadership_rank(l, racks, s->brokers[i].id);
    return ranks;
}

static int add_ranks(struct admin *a, struct snapshot *s) {
    struct leadership_answer answer;
    if (!leadership_try(a, -1, &answer)) return 0;
    const leadership *l = &answer.told;

    /* It may be stopped at any moment, and its leaderships will come back. */
    if (l->maintenance_n > 0)
        note_obstacle(s, arena_printf(&a->arena, "broker %d is in maintenance", l->maintenance->broker));
    if (l->slow_n > 0)
        note_obstacle(s, arena_printf(&a->arena, "broker %d is slow, or was lately", l->slow->broker));
    for (int32_t i = 0; i < l->topic_racks_n; i++) {
        s->preferences =
            hash_bytes(l->topic_racks[i].topic.s, (size_t)l->topic_racks[i].topic.len, s->preferences);
        s->preferences =
            hash_bytes(l->topic_racks[i].racks.s, (size_t)l->topic_racks[i].racks.len, s->preferences);
    }
    if (s->obstacle) return 0; /* a replica's broker may be unknown */

    /* Neighbours are mostly of one topic, or share the default. */
    struct kstr ranked = KSTR_NULL;
    const int32_t *ranks = NULL;
    for (int32_t i = 0; i < s->layout.partitions_n; i++) {
        struct kstr racks = leadership_racks(l, s->partitions[i].at.topic);
        if (racks.len <= 0) continue;

        if (!kstr_equal(racks, ranked)) ranks = rank_brokers(a, s, l, ranked = racks);
        if (!ranks) return admin_fail(a, "too many topics");
        s->layout.partitions[i].ranks = ranks;
    }
    return 0;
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

/* Stands for all disks of the dead broker. */
static void add_unknown_disk(struct snapshot *s, int32_t broker) {
    struct layout *l = &s->layout;
    struct layout_replica where = {broker, l->disks_n++};
    s->paths[where.disk] = KSTR("");
    l->disks[where.disk] = (struct layout_disk){.capacity = 1};
    l->brokers[broker].disks_n = 1;

    for (struct layout_partition *p = l->partitions; p < l->partitions + l->partitions_n; p++) {
        int32_t place = layout_find_replica(p, broker);
        if (place >= 0) p->replicas[place] = where;
    }
}

static int add_disks(struct admin *a, struct balance_lock *lock, struct snapshot *s) {
    struct layout *l = &s->layout;
    struct describe_log_dirs_response *answers =
        arena_calloc(&a->arena, (size_t)l->brokers_n + 1, sizeof *answers);
    if (!answers) return admin_fail(a, "too many brokers");

    size_t room = 1;
    for (int32_t i = 0; i < l->brokers_n; i++) {
        room += l->brokers[i].is_dead;
        if (l->brokers[i].is_dead) continue;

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
        if (l->brokers[i].is_dead) {
            add_unknown_disk(s, i);
            continue;
        }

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

int snapshot_take(struct admin *a, struct balance_lock *lock, struct snapshot_scope scope,
                  struct snapshot *s) {
    struct list_partition_reassignments_response going = {0};
    struct metadata_response all = {0};
    *s = (struct snapshot){.down_id = -1};
    if (moves_ask(a, &going) || admin_metadata(a, NULL, 0, &all)) return ADMIN_FAILED;

    if (going.topics_n > 0) note_obstacle(s, "another reassignment is running");
    if (add_brokers(a, s, scope.dead_id, &all) || add_topics(a, s, &all) || add_disks(a, lock, s))
        return ADMIN_FAILED;
    add_reassignments(s, &going);
    if (add_ranks(a, s)) return ADMIN_FAILED;

    for (int32_t i = 0; i < s->layout.partitions_n; i++) check_replicas(a, s, i);
    for (int32_t i = 0; i < s->layout.brokers_n; i++)
        if (id_list_has(scope.excluded, scope.excluded_n, s->brokers[i].id))
            s->layout.brokers[i].is_open = false;
    return 0;
}

/* ---- traffic ---- */

/* The offset at that time of each partition that has a leader. NULL after a line: a partition that passed for
 * idle would be misplaced. */
static struct offset_at *ask_offsets(struct admin *a, struct balance_lock *lock, const struct snapshot *s,
                                     int64_t timestamp) {
    int32_t n = 0;
    struct offset_at *v = arena_calloc(&a->arena, (size_t)s->layout.partitions_n + 1, sizeof *v);
    if (!v) {
        admin_fail(a, "too many partitions");
        return NULL;
    }

    for (const struct snapshot_partition *p = s->partitions; p < s->partitions + s->layout.partitions_n; p++)
        if (p->leader >= 0)
            v[n++] = (struct offset_at){p->at.topic, p->at.partition, p->leader, timestamp, -1, 0};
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

    for (int32_t index = 0, led = 0; index < s->layout.partitions_n; index++) {
        if (s->partitions[index].leader < 0) continue;

        struct layout_partition *p = &s->layout.partitions[index];
        int32_t i = led++;
        int64_t stored = end[i].offset - start[i].offset, written = end[i].offset - recent[i].offset;
        if (recent[i].offset < 0 || stored <= 0 || written <= 0) continue;

        double record_bytes = (double)p->bytes / (double)stored;
        p->traffic = (int64_t)(record_bytes * (double)written * 1000 / (double)window_ms);
    }
    return 0;
}
