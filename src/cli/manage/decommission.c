/* ottla cluster decommission: moves a broker's replicas to the others, so that it can be switched off. First
 * cordons its log directories (KIP-1066), so that it gets no new replicas. */
#include <stdio.h>

#include "cli/manage/cluster.h"
#include "cli/manage/moves.h"
#include "cli/manage/quorum.h"
#include "cli/output.h"
#include "client/admin/brokers.h"

enum { ABSENT_MS = 3000 /* a voter fetches several times a second */ };

/* Prints the remaining steps, which the user must do. */
static int show_end(const struct cli *c, struct admin *a, int32_t id, int32_t moved) {
    struct quorum_view q;
    struct json j;
    bool voter = quorum_try(a, &q) && quorum_voter(&q, id);
    if (c->json) {
        json_init(&j);
        json_open(&j, '{');
        json_int(&j, "broker", id);
        json_int(&j, "moved", moved);
        json_bool(&j, "voter", voter);
        json_close(&j, '}');
        json_print(&j);
        return 0;
    }
    printf("broker %d has no partitions left (%d moved)\n", id, moved);

    /* The voters of controller.quorum.voters have no directories. They can be set free only while all run. */
    if (voter && uuid_is_zero(&quorum_voter(&q, id)->replica_directory_id)) {
        for (int32_t i = 0; i < q.metadata->current_voters_n; i++)
            voter &= q.metadata->current_voters[i].last_fetch_timestamp >= quorum_now(&q) - ABSENT_MS;
        puts(voter ? "the quorum is static; while this node still runs: ottla feature upgrade kraft.version=1"
                   : "the node stays a voter: the quorum is static, and can be made dynamic only while all "
                     "voters run");
    }

    /* Stop the broker first, because it might join the quorum again by itself. But with two voters, both are
     * needed to remove one. */
    if (!voter)
        printf("stop it, then: ottla cluster unregister %d\n", id);
    else if (q.metadata->current_voters_n > 2)
        printf("stop it, then: ottla cluster remove-voter %d; ottla cluster unregister %d\n", id, id);
    else
        printf("ottla cluster remove-voter %d; stop it at once, or it may rejoin, then: ottla cluster "
               "unregister %d\n",
               id, id);
    return 0;
}

/* Waits for moves that are already in progress, probably from an interrupted decommission: no plan can be
 * made before they end. 0 or an exit status; *waited: how many partitions there were. */
static int wait_for_others(struct admin *a, int64_t rate, int32_t *waited) {
    struct list_partition_reassignments_response going = {0};
    int status = moves_ask(a, &going);
    if (status || !going.topics_n) return status;
    fputs("replicas are already moving; waiting for them first\n", stderr);
    if (rate > 0) status = moves_limit(a, rate);
    if (!status) status = moves_watch(a, NULL, -1, waited);

    /* The limit is ours, and the moves that follow must not take it for the operator's. */
    return status || rate == 0 ? status : moves_limit(a, 0);
}

int cluster_decommission(struct cli *c) {
    struct admin a;
    struct move_to *moves = NULL;
    int64_t id, rate = cli_size(c, "throttle", 1, INT64_MAX, 0);
    int32_t moves_n = 0, waited = 0, moved = 0, all = 0;
    bool dry = cli_has(c, "dry-run");
    if (c->failed) return c->failed;
    if (cli_parse_number(c->args[0], 0, INT32_MAX, &id))
        return cli_wrong_usage("'%s' is not a broker id", c->args[0]);
    const struct plan_goal goal = {.gone = (int32_t)id};
    int status = admin_begin(c, &a);
    if (!status) status = dry ? moves_none(&a) : wait_for_others(&a, rate, &waited);
    if (!status) status = moves_plan(&a, &goal, &moves, &moves_n);
    if (!status && dry) moves_show(c, moves, moves_n);

    /* A balancer leaves the broker's partitions alone from now on, but may have begun a step meanwhile. */
    if (!status && !dry && broker_cordon(&a, goal.gone)) {
        status = wait_for_others(&a, rate, &moved);
        waited += moved;
        if (!status) status = moves_plan(&a, &goal, &moves, &moves_n);
    }

    while (!status && !dry && moves_n > 0) {
        status = moves_run(&a, moves, moves_n, false, rate, &moved);
        all += all ? moved : moves_n;
        if (!status) status = moves_plan(&a, &goal, &moves, &moves_n); /* new replicas since then */
    }

    /* What an interrupted decommission has set cannot be distinguished from the operator's own throttles. */
    if (!status && !dry && waited > 0) status = moves_limit(&a, 0);
    if (!status && !dry) status = show_end(c, &a, goal.gone, waited + all);
    admin_end(&a);
    return status;
}
