/* AlterReplicaLogDirs: moves replicas to other directories (node/server/partitions/mover.h); each has a
 * result of its own. ReplicaManager.alterReplicaLogDirs. If a partition is named twice, the last directory
 * counts, as in the reference's map. */
#include "base/sort.h"
#include "node/server/handlers/handlers.h"

#include "api/alter_replica_log_dirs.h"
#include "node/server/control/control.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/audited.h"
#include "node/server/partitions/mover.h"
#include "node/server/partitions/partitions.h"

struct requested_move {
    struct kstr topic, path;
    int32_t partition, order;
};

#define ANSWER struct alter_replica_log_dirs_response_alter_replica_log_dir_partition_result

struct state {
    bool allowed;
    const struct alter_replica_log_dirs_request *in;
    struct alter_replica_log_dirs_response out;
    ANSWER *answers; /* one array for the partitions of all topics */
    struct requested_move *requested;
    size_t n;
};

static void collect(struct state *s) {
    const struct alter_replica_log_dirs_request *in = s->in;
    for (int32_t d = 0; d < in->dirs_n; d++)
        for (int32_t t = 0; t < in->dirs[d].topics_n; t++)
            for (int32_t p = 0; p < in->dirs[d].topics[t].partitions_n; p++) {
                s->requested[s->n] =
                    (struct requested_move){in->dirs[d].topics[t].name, in->dirs[d].path,
                                            in->dirs[d].topics[t].partitions[p], (int32_t)s->n};
                s->n++;
            }
    sort_by_three(s->requested, s->n, topic, partition, order);
}

static void command(struct control *c, struct request *r) {
    struct state *s = r->state;
    struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result *t = NULL;
    ANSWER *answer = s->answers;
    for (size_t i = 0; i < s->n; i++) {
        const struct requested_move *w = &s->requested[i], *next = w + 1;
        if (i + 1 < s->n && kstr_equal(w->topic, next->topic) && w->partition == next->partition) continue;
        if (!t || !kstr_equal(t->topic_name, w->topic)) {
            t = &s->out.results[s->out.results_n++];
            t->topic_name = w->topic;
            t->partitions = answer;
        }
        int16_t error = s->allowed ? mover_move(c->node->partitions->mover, w->topic, w->partition, w->path)
                                   : KERR_CLUSTER_AUTHORIZATION_FAILED;
        *answer++ = (ANSWER){w->partition, error};
        t->partitions_n++;
    }
}

static void finish(struct request *r) { request_finish(r, &((struct state *)r->state)->out); }

void handle_alter_replica_log_dirs(struct request *r, const struct alter_replica_log_dirs_request *in) {
    request_audit(r, in);

    struct state *s = request_alloc(r, sizeof *s);
    size_t n = 0;
    alter_replica_log_dirs_response_init(&s->out);
    s->in = in;
    s->allowed = access_cluster(r, ACL_ALTER);
    for (int32_t d = 0; d < in->dirs_n; d++)
        for (int32_t t = 0; t < in->dirs[d].topics_n; t++) n += (size_t)in->dirs[d].topics[t].partitions_n;
    s->requested = request_array(r, n, sizeof *s->requested);
    s->answers = request_array(r, n, sizeof *s->answers);
    s->out.results = request_array(r, n, sizeof *s->out.results);
    if (!s->requested || !s->answers || !s->out.results) {
        request_fail(r, "AlterReplicaLogDirs: too many partitions");
        return;
    }
    collect(s);
    r->state = s;
    control_run(r, command, finish);
}
