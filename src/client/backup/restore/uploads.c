#include "client/backup/restore/uploads.h"

#include "base/io/clock.h"
#include "client/admin/tiers.h"

enum {
    SHORTEST_PAUSE_MS = 20,
    LONGEST_PAUSE_MS = 500,
    ASK_EVERY_MS = 1000,
    /* Giving up throws away all that is restored, so a store gets longer to come back than a broker. */
    TIMEOUTS_TOLERATED = 10,
};

/* In the worker's arena; NULL: the leader reports none. */
static const char *ask_for_problem(struct backup_worker *worker, const struct leader *leader) {
    struct kstr topic = leader->topic;
    struct cluster_tiers tiers;
    int32_t count = 0;
    if (tiers_ask(&worker->admin, &topic, 1, &tiers)) return NULL;

    const struct tier_replica *replicas = tiers_of(&tiers, topic, leader->partition, &count);
    bool has_problem = count && replicas->reported.leads && replicas->reported.problem.len > 0;
    return has_problem ? admin_cstr(&worker->admin, replicas->reported.problem) : NULL;
}

static int check_uploads(struct backup_worker *worker, const struct leader *leader, struct upload_wait *wait,
                         int64_t now_ms) {
    const char *problem = ask_for_problem(worker, leader);
    int64_t timeout_ms = worker->admin.timeout_ms;
    if (!problem) wait->problem_since_ms = 0;

    if (problem && !wait->problem_since_ms) {
        wait->problem_since_ms = now_ms;
        backup_warn(worker->backup, "topic '%s', partition %d: waiting, because its uploads fail: %s",
                    leader->topic.s, leader->partition, problem);
    } else if (problem && now_ms - wait->problem_since_ms > TIMEOUTS_TOLERATED * timeout_ms) {
        return backup_fail(
            worker->backup,
            "topic '%s', partition %d: its segments cannot be uploaded: %s. Repair tiered "
            "storage, or restore to the brokers' disks with `--config remote.storage.enable=false`",
            leader->topic.s, leader->partition, problem);
    } else if (!problem && !wait->has_warned && now_ms - wait->began_ms > timeout_ms) {
        wait->has_warned = true;
        backup_warn(
            worker->backup,
            "topic '%s': waiting for slow uploads to tiered storage; `ottla topic describe` shows them",
            leader->topic.s);
    }
    return 0;
}

int uploads_await(struct backup_worker *worker, const struct leader *leader, struct upload_wait *wait) {
    int64_t now_ms = clock_mono_ms();
    if (!wait->began_ms) wait->began_ms = wait->asked_ms = now_ms;

    if (now_ms - wait->asked_ms >= ASK_EVERY_MS) {
        wait->asked_ms = now_ms;
        if (check_uploads(worker, leader, wait, now_ms)) return BACKUP_FAILED;
    }

    /* The answers of a long wait would add up. */
    arena_reset(&worker->admin.arena);
    int64_t pause_ms = SHORTEST_PAUSE_MS + (now_ms - wait->began_ms) / 4;
    clock_sleep_ms(pause_ms < LONGEST_PAUSE_MS ? (int)pause_ms : LONGEST_PAUSE_MS);
    return worker->backup->failed ? BACKUP_FAILED : 0;
}
