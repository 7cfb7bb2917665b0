#include "client/balance/step.h"

#include <stdlib.h>

#include "api/alter_replica_log_dirs.h"
#include "base/id_list.h"
#include "base/mem.h"
#include "client/admin/brokers.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

static int32_t find_partition(const struct snapshot *s, const struct balance_move *m) {
    return snapshot_find_partition(s, m->to.topic, m->to.partition);
}

static bool has_replicas(const struct move_to *at, const int32_t *ids, int32_t n) {
    return at->replicas_n == n && !memcmp(at->replicas, ids, (size_t)n * sizeof *ids);
}

/* ---- choosing ---- */

static bool is_possible(const struct snapshot *s, const struct balance_move *m) {
    int32_t index = find_partition(s, m);
    return index >= 0 && has_replicas(&s->partitions[index].at, m->from, m->to.replicas_n);
}

bool step_is_possible(const struct step *step, const struct snapshot *s) {
    for (int32_t i = 0; i < step->n; i++)
        if (!is_possible(s, &step->moves[i])) return false;
    return true;
}

/* What a broker may still send and receive in this step. */
struct budget {
    int32_t copies;
    int64_t bytes;
};

static bool can_afford(const struct budget *b, int64_t bytes) {
    return b->copies == STEP_COPIES || (b->copies > 0 && b->bytes >= bytes);
}

static void spend(struct budget *b, int64_t bytes) {
    b->copies--;
    b->bytes -= bytes;
}

/* Books the move's copies if all of them fit. Space that moves free does not count: it comes only later. */
static bool reserve_copies(struct snapshot *s, const struct balance_move *m, struct budget *budgets,
                           double max_disk) {
    int32_t index = find_partition(s, m), leader = snapshot_find_broker(s, s->partitions[index].leader);
    int64_t bytes = s->layout.partitions[index].bytes;
    if (leader < 0) return false;

    for (int32_t i = 0; i < m->to.replicas_n; i++) {
        if (!m->paths[i].len) continue;
        int32_t disk = snapshot_find_disk(s, m->to.replicas[i], m->paths[i]);
        if (disk < 0 || !layout_has_room(&s->layout.disks[disk], bytes, max_disk)) return false;
        if (!can_afford(&budgets[snapshot_find_broker(s, m->to.replicas[i])], bytes)) return false;
        if (balance_move_adds(m, i) && !can_afford(&budgets[leader], bytes)) return false;
    }

    for (int32_t i = 0; i < m->to.replicas_n; i++) {
        if (!m->paths[i].len) continue;
        s->layout.disks[snapshot_find_disk(s, m->to.replicas[i], m->paths[i])].used += bytes;
        spend(&budgets[snapshot_find_broker(s, m->to.replicas[i])], bytes);
        if (balance_move_adds(m, i)) spend(&budgets[leader], bytes);
    }
    return true;
}

void step_choose(struct step *step, struct balance_plan *plan, struct snapshot *s, int64_t rate,
                 double max_disk) {
    struct budget *budgets = xcalloc((size_t)s->layout.brokers_n + 1, sizeof *budgets);
    for (int32_t i = 0; i < s->layout.brokers_n; i++)
        budgets[i] = (struct budget){STEP_COPIES, rate * STEP_SECONDS};

    step->n = 0;
    for (int32_t i = 0; i < plan->moves_n && step->n < STEP_MOVES; i++) {
        struct balance_move *m = &plan->moves[i];
        if (m->is_taken || !is_possible(s, m) || !reserve_copies(s, m, budgets, max_disk)) continue;
        m->is_taken = true;
        step->moves[step->n++] = *m;
    }
    free(budgets);
}

/* ---- beginning ---- */

/* Moves the broker's replica to the directory. A broker that has none yet remembers the request (KIP-113). */
static int assign_directory(struct admin *a, int32_t broker, struct move_to at, struct kstr path) {
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {at.topic, &at.partition, 1};
    struct alter_replica_log_dirs_request_alter_replica_log_dir directory = {path, &topic, 1};
    struct alter_replica_log_dirs_request q = {&directory, 1};
    struct alter_replica_log_dirs_response r = {0};
    if (admin_done(a, admin_send_node(a, broker, 0, API_ALTER_REPLICA_LOG_DIRS, &q, &r))) return ADMIN_FAILED;
    if (r.results_n != 1 || r.results[0].partitions_n != 1)
        return admin_fail(a, "broker %d did not confirm a move between its directories", broker);

    int16_t code = r.results[0].partitions[0].error_code;
    if (!code || code == KERR_REPLICA_NOT_AVAILABLE) return 0;
    return admin_reject(a, admin_cstr(a, path), code, KSTR_NULL);
}

int step_begin(struct admin *a, const struct step *step, const struct snapshot *s) {
    struct move_to reassigned[STEP_MOVES];
    int n = 0;

    for (const struct balance_move *m = step->moves; m < step->moves + step->n; m++) {
        if (!has_replicas(&m->to, m->from, m->to.replicas_n)) reassigned[n++] = m->to;

        /* Left to itself, a broker picks the directory with the fewest logs, however full it is. */
        for (int32_t i = 0; i < m->to.replicas_n; i++) {
            int32_t id = m->to.replicas[i];
            if (!m->paths[i].len || s->layout.brokers[snapshot_find_broker(s, id)].disks_n < 2) continue;
            if (assign_directory(a, id, m->to, m->paths[i])) return ADMIN_FAILED;
        }
    }
    return n ? moves_begin(a, reassigned, n, false, 0) : 0;
}

/* ---- following ---- */

/* Is the partition being reassigned to the brokers of this move? */
static bool is_reassigning(const struct snapshot_partition *p, const struct balance_move *m) {
    const move_going *g = p->going;
    if (!g || g->replicas_n - g->removing_replicas_n != m->to.replicas_n) return false;

    for (int32_t i = 0; i < m->to.replicas_n; i++) {
        int32_t id = m->to.replicas[i];
        if (!id_list_has(g->replicas, g->replicas_n, id)) return false;
        if (id_list_has(g->removing_replicas, g->removing_replicas_n, id)) return false;
    }
    return true;
}

/* Is the partition's replica at this place being copied to the directory that the move names? */
static bool is_changing_disk(const struct snapshot *s, const struct snapshot_partition *p, int32_t place,
                             const struct balance_move *m) {
    int32_t wanted = id_list_find(m->to.replicas, m->to.replicas_n, p->at.replicas[place]);
    int32_t disk = p->logs[place].future_disk;
    return wanted >= 0 && disk >= 0 && kstr_equal(s->paths[disk], m->paths[wanted]);
}

static void check_copy(const struct snapshot *s, struct layout_replica target, int64_t bytes_left,
                       double max_disk, struct step_progress *progress) {
    progress->bytes_left += bytes_left;

    /* Producers write meanwhile, so a copy that just fitted may pass the limit by a little. */
    double cancel_above = (max_disk + 1) / 2;
    if (target.broker < 0)
        progress->danger = "a broker that receives replicas is down";
    else if (target.disk >= 0 && !layout_has_room(&s->layout.disks[target.disk], bytes_left, cancel_above))
        progress->danger = "a disk that receives replicas is cordoned or nearly full";
}

struct step_progress step_check(const struct step *step, const struct snapshot *s, double max_disk) {
    struct step_progress progress = {0};

    for (const struct balance_move *m = step->moves; m < step->moves + step->n; m++) {
        int32_t index = find_partition(s, m);
        if (index < 0) continue; /* its topic was deleted */
        const struct snapshot_partition *p = &s->partitions[index];
        const struct layout_partition *placed = &s->layout.partitions[index];
        bool reassigning = is_reassigning(p, m), changing_disk = false;

        for (int32_t i = 0; i < p->at.replicas_n; i++) {
            const struct snapshot_log *log = &p->logs[i];
            if (reassigning &&
                id_list_has(p->going->adding_replicas, p->going->adding_replicas_n, p->at.replicas[i]))
                check_copy(s, placed->replicas[i], placed->bytes - log->bytes, max_disk, &progress);
            if (!is_changing_disk(s, p, i, m)) continue;

            struct layout_replica future = {placed->replicas[i].broker, log->future_disk};
            check_copy(s, future, log->bytes - log->future_bytes, max_disk, &progress);
            changing_disk = true;
        }
        progress.running += reassigning || changing_disk;
    }
    return progress;
}

/* ---- ending ---- */

int step_cancel(struct admin *a, const struct step *step, const struct snapshot *s) {
    struct move_to cancelled[STEP_MOVES];
    int n = 0, status = 0;

    for (const struct balance_move *m = step->moves; m < step->moves + step->n; m++) {
        int32_t index = find_partition(s, m);
        if (index < 0) continue;
        const struct snapshot_partition *p = &s->partitions[index];
        if (is_reassigning(p, m)) cancelled[n++] = (struct move_to){m->to.topic, m->to.partition, NULL, -1};

        /* Naming the directory that a log is in ends its move. */
        for (int32_t i = 0; i < p->at.replicas_n; i++) {
            int32_t disk = s->layout.partitions[index].replicas[i].disk;
            if (disk < 0 || !is_changing_disk(s, p, i, m)) continue;
            if (assign_directory(a, p->at.replicas[i], m->to, s->paths[disk])) status = ADMIN_FAILED;
        }
    }
    return n && moves_begin(a, cancelled, n, false, 0) ? ADMIN_FAILED : status;
}

static bool has_arrived(const struct snapshot *s, int32_t index, const struct balance_move *m) {
    if (index < 0 || !has_replicas(&s->partitions[index].at, m->to.replicas, m->to.replicas_n)) return false;

    for (int32_t i = 0; i < m->to.replicas_n; i++) {
        int32_t disk = s->layout.partitions[index].replicas[i].disk;
        if (m->paths[i].len && (disk < 0 || !kstr_equal(s->paths[disk], m->paths[i]))) return false;
    }
    return true;
}

int step_finish(struct admin *a, const struct step *step, const struct snapshot *s, int32_t *moved,
                int64_t *bytes) {
    struct move_to elections[STEP_MOVES];
    int32_t n = 0;

    for (const struct balance_move *m = step->moves; m < step->moves + step->n; m++) {
        int32_t index = find_partition(s, m);
        if (!has_arrived(s, index, m)) continue;
        *moved += 1;
        *bytes += m->copies * m->bytes;

        int32_t place = layout_find_leader(&s->layout.partitions[index]);
        int32_t preferred = s->layout.partitions[index].replicas[place].broker;
        bool may_lead = preferred >= 0 && s->layout.brokers[preferred].is_open;
        if (may_lead && s->partitions[index].leader != m->to.replicas[place]) elections[n++] = m->to;
    }

    int64_t elected;
    return n ? brokers_elect(a, elections, n, &elected) : 0;
}
