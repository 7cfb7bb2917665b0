/* The rules about nodes and their quorum, which judge a probe. See checks.h. */
#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"

static const struct subject whole_cluster;

/* ---- the cluster ---- */

void check_unreachable(struct look *l) {
    if (!l->probe->reached) look_found(l, &whole_cluster, "no broker answers", l->probe->why, NULL);
}

/* Joining two clusters destroys the records of one, so that is left to the operator. */
static const char *advise_joining(struct look *l) {
    return look_text(
        l,
        "to make them one cluster, save the other nodes' records, stop them, empty their log "
        "directories, and start them again after: ottla storage format -c server.properties -t %s "
        "--no-initial-controllers",
        look_word(l, l->probe->cluster));
}

void check_split(struct look *l) {
    const struct probe_result *probe = l->probe;
    const char *others = "";
    l->is_blind = !probe->reached;

    for (const struct seen_address *a = probe->addresses; a < probe->addresses + probe->addresses_n; a++)
        if (a->is_foreign) others = look_text(l, "%s; %s is in cluster %s", others, a->text, a->cluster);
    if (!*others) return;

    struct node_set own = {0};
    for (int i = 0; i < probe->nodes_n; i++) node_set_add(&own, probe->nodes[i].id);
    look_found(l, &whole_cluster, "the bootstrap addresses lead to different clusters",
               look_text(l, "a client's records may end up in any of them. Cluster %s has only %s%s",
                         probe->cluster, look_nodes(l, "node", &own), others),
               look_text(l, "# list only one cluster's nodes; or, %s", advise_joining(l)));
}

/* What a client sees of a split if it has only one address. */
void check_alone(struct look *l) {
    const struct probe_result *probe = l->probe;
    l->is_blind = probe->quorum != QUORUM_ANSWERS;
    if (l->is_blind || probe->nodes_n != 1 || probe->candidates_n || probe->named_controllers < 2) return;

    look_found(l, &whole_cluster, look_text(l, "node %d is a cluster of its own", probe->nodes->id),
               look_text(l,
                         "its controller.quorum.bootstrap.servers names %d controllers, but no other has "
                         "joined: they are not running, or each was formatted with --standalone",
                         probe->named_controllers),
               look_text(l, "# start the others, or correct that setting; if they are running: %s",
                         advise_joining(l)));
}

/* ---- the quorum ---- */

void check_no_controller(struct look *l) {
    const struct probe_result *probe = l->probe;
    l->is_blind = !probe->reached;
    if (l->is_blind || probe->quorum != QUORUM_SILENT) return;

    struct node_set away = {0};
    int probed = 0;
    for (const struct seen_node *n = probe->nodes; n < probe->nodes + probe->nodes_n; n++) {
        if (!node_set_has(&probe->controllers, n->id)) continue;
        probed++;
        if (node_is_away(n)) node_set_add(&away, n->id);
    }

    /* A controller that is no broker may be well, and only out of a client's reach. */
    bool knows_which = away.n && probed == probe->controllers.n;
    const char *silent =
        away.n ? look_text(l, ". There is no answer from %s", look_nodes(l, "controller", &away)) : "";
    look_found(
        l, &whole_cluster, "no active controller answers",
        look_text(
            l,
            "the controller quorum does not answer, because half or more of it is down or cut off. No leader "
            "is elected, nothing can be changed, and writes with acks=all fail where a replica is down%s%s",
            silent, probe->why ?: ""),
        advise_start(l, knows_which ? &away : &(struct node_set){0}));
}

void check_two_controllers(struct look *l) {
    l->is_blind = !l->probe->reached;

    for (const struct seen_node *n = l->probe->nodes; n < l->probe->nodes + l->probe->nodes_n; n++) {
        if (!n->strays) continue;
        look_found(
            l, &whole_cluster, "two controllers act as the active one",
            look_text(l,
                      "broker %d follows controller %d, but controller %d has replaced it: the network "
                      "is split, or the nodes disagree on the voters",
                      n->id, n->old_controller, l->probe->controller),
            look_text(l, "ottla cluster quorum  # and restart controller %d", n->old_controller));
        return;
    }
}

static int count_voters(const struct probe_result *probe) {
    int voters = 0;
    for (int i = 0; i < probe->nodes_n; i++) voters += probe->nodes[i].is_voter;
    return voters;
}

static const struct seen_candidate *find_candidate(const struct probe_result *probe, int32_t id) {
    for (int i = 0; i < probe->candidates_n; i++)
        if (probe->candidates[i].id == id) return &probe->candidates[i];
    return NULL;
}

static const char *add_voter_command(struct look *l, const struct seen_candidate *c) {
    return look_text(l, "ottla cluster add-voter %d %s", c->id, look_word(l, c->address));
}

/* NULL: nothing is known that would help. */
static const char *advise_lagging_voter(struct look *l, const struct seen_node *n) {
    const struct seen_candidate *again = find_candidate(l->probe, n->id);
    if (again)
        return look_text(l,
                         "ottla cluster remove-voter %d && %s  # its vote belongs to a disk that it has lost",
                         n->id, add_voter_command(l, again));
    if (n->decommissioned && !l->probe->voters_are_fixed)
        return look_text(l, "ottla cluster remove-voter %d  # it was decommissioned", n->id);
    return node_is_away(n) && !n->runs ? advise_start(l, &(struct node_set){{n->id}, 1}) : NULL;
}

/* A replaced controller loses its old vote before it gets a new one. In between no voter lags, but the quorum
 * survives one failure less. Beside an odd number of voters, a controller without a vote is only a spare. */
static void find_missing_vote(struct look *l) {
    const struct probe_result *probe = l->probe;
    int voters = count_voters(probe);
    if (voters % 2) return;

    for (int i = 0; i < probe->candidates_n; i++) {
        const struct seen_candidate *c = &probe->candidates[i];
        const struct seen_node *node = probe_find_node(probe, c->id);
        if (node && node->is_voter) continue;

        look_found(l, &whole_cluster, look_text(l, "controller %d does not vote yet", c->id),
                   look_text(l, "with only %d voters, the quorum survives fewer failures", voters),
                   look_text(l, "%s  # unless it joins by itself; stop it if it is meant to leave",
                             add_voter_command(l, c)));
        return;
    }
}

void check_voters_lagging(struct look *l) {
    const struct probe_result *probe = l->probe;
    struct node_set lagging = {0};
    int absent = 0;
    const char *fix = NULL;
    l->is_blind = probe->quorum != QUORUM_ANSWERS;

    for (const struct seen_node *n = probe->nodes; n < probe->nodes + probe->nodes_n; n++) {
        bool keeps_up = n->caught_up_ms >= probe->caught_up_after_ms;
        if (!n->is_voter || n->id == probe->controller || keeps_up) continue;
        node_set_add(&lagging, n->id);
        absent += n->late || (node_is_away(n) && !n->runs);
        if (!fix) fix = advise_lagging_voter(l, n);
    }
    if (!lagging.n && l->judge->precedes_restart) find_missing_vote(l);
    if (!lagging.n) return;

    int voters = count_voters(probe);
    bool has_spare = voters - lagging.n > voters / 2 + 1;
    const char *state = absent == lagging.n ? "missing" : absent ? "missing or lagging" : "lagging";
    look_blame(l, &lagging);
    look_found(l, &whole_cluster,
               look_text(l, "%d of %d controllers %s %s (%s)", lagging.n, voters,
                         lagging.n == 1 ? "is" : "are", state, look_ids(l, &lagging)),
               has_spare ? "the quorum survives fewer failures" : "if one more fails, nothing can be changed",
               fix);
}

void check_abstaining(struct look *l) {
    const struct node_set *nodes = &l->survey->abstaining;
    for (int i = 0; i < nodes->n; i++)
        look_found_on_node(
            l, nodes->ids[i], look_text(l, "controller %d does not vote", nodes->ids[i]),
            "its metadata log is damaged, incomplete or new, and it has not fetched it again yet",
            look_text(l, "%s; if none is down, see node %d's log", advise_start(l, &(struct node_set){0}),
                      nodes->ids[i]));
}

/* The commands that make up to `wanted` running controllers voters; `otherwise` if there are none. */
static const char *advise_more_voters(struct look *l, int wanted, const char *otherwise) {
    const struct probe_result *probe = l->probe;
    const char *commands = NULL;

    for (const struct seen_candidate *c = probe->candidates; c < probe->candidates + probe->candidates_n;
         c++) {
        const struct seen_node *node = probe_find_node(probe, c->id);
        if ((node && node->is_voter) || wanted-- <= 0) continue;

        const char *command = add_voter_command(l, c);
        commands = commands ? look_text(l, "%s && %s", commands, command) : command;
    }
    return commands ? commands : otherwise;
}

/* A cluster of one or two nodes has no better layout. */
void check_single_voter(struct look *l) {
    const struct probe_result *probe = l->probe;
    l->is_blind = probe->quorum != QUORUM_ANSWERS;

    int nodes = probe->nodes_n;
    for (int i = 0; i < probe->candidates_n; i++) nodes += !probe_find_node(probe, probe->candidates[i].id);
    if (l->is_blind || count_voters(probe) != 1 || nodes < 3) return;

    look_found(
        l, &whole_cluster, look_text(l, "node %d is the only voter among %d nodes", probe->controller, nodes),
        "if it fails, no leader is elected and nothing can be changed",
        advise_more_voters(l, 2, "# run two more nodes with the role controller, and make them voters"));
}

void check_even_voters(struct look *l) {
    int voters = count_voters(l->probe);
    l->is_blind = l->probe->quorum != QUORUM_ANSWERS;
    if (l->is_blind || !voters || voters % 2) return;

    look_found(l, &whole_cluster, look_text(l, "the quorum has %d voters", voters),
               look_text(l, "it tolerates no more failures than with %d", voters - 1),
               advise_more_voters(l, 1, "# add a voter, or remove one"));
}

/* ---- single nodes ---- */

static void found_node_down(struct look *l, const struct seen_node *n) {
    const char *summary = look_text(l, "%s %d is down", n->is_broker ? "broker" : "controller", n->id);
    const char *cause = "it does not fetch from the active controller";
    const char *fix = advise_start(l, &(struct node_set){{n->id}, 1});

    if (n->fenced) {
        cause = "the controller has fenced it: it has stopped, or sends no heartbeats";
    } else if (n->reply == REPLY_MISSING) {
        summary = look_text(l, "broker %d does not answer", n->id);
        cause = n->why;
    }

    /* Only a node that is known to run may have its address blamed. */
    if (n->runs) {
        cause = look_text(l,
                          "the controller still gets its heartbeats, so it is overloaded, or this machine "
                          "cannot reach the address in its advertised.listeners: %s",
                          n->why);
        fix = "ottla doctor";
    }
    look_found_on_node(l, n->id, summary, cause, fix);
}

void check_node_down(struct look *l) {
    /* Only the active controller knows about nodes that are no brokers. */
    l->is_blind = !l->probe->reached || l->probe->quorum == QUORUM_SILENT;

    for (const struct seen_node *n = l->probe->nodes; n < l->probe->nodes + l->probe->nodes_n; n++) {
        bool has_new_disk = !n->is_broker && find_candidate(l->probe, n->id);
        if (n->decommissioned || has_new_disk) continue;

        /* WrongAddress tells of it, but does not hold up a restart. */
        if (n->is_misrouted && !l->judge->precedes_restart) continue;

        if (node_is_away(n))
            found_node_down(l, n);
        else if (n->is_broker && n->reply == REPLY_UNKNOWN)
            look_blind_to_node(l, n->id);
    }
}

void check_decommissioned(struct look *l) {
    l->is_blind = l->probe->quorum != QUORUM_ANSWERS;

    for (const struct seen_node *n = l->probe->nodes; n < l->probe->nodes + l->probe->nodes_n; n++) {
        if (l->is_blind || !n->decommissioned) continue;

        const char *fix = NULL;
        if (n->is_voter && !l->probe->voters_are_fixed)
            fix = look_text(l, "ottla cluster remove-voter %d && ottla cluster unregister %d", n->id, n->id);
        look_found_on_node(l, n->id, look_text(l, "broker %d is down and has no replicas", n->id),
                           "it was decommissioned, but is still registered", fix);
    }
}

/* Finds those that have at least `least` days left, and fewer than the rule's threshold. */
static void find_certificates(struct look *l, int64_t least) {
    l->is_blind = !l->probe->reached;

    for (const struct seen_node *n = l->probe->nodes; n < l->probe->nodes + l->probe->nodes_n; n++) {
        if (n->is_broker && n->reply != REPLY_CAME) look_blind_to_node(l, n->id);
        if (n->reply != REPLY_CAME || !n->certificate_end) continue;
        if (n->certificate_days < least || n->certificate_days >= l->values->threshold) continue;

        const char *cause = "after that, clients will reject the broker";
        if (n->certificate_listener)
            cause = look_text(l, "after that, clients will reject its listener %s", n->certificate_listener);
        look_found_on_node(
            l, n->id, look_text(l, "the certificate of broker %d expires on %s", n->id, n->certificate_end),
            cause, NULL);
    }
}

void check_certificate(struct look *l) { find_certificates(l, INT64_MIN); }

void check_certificate_due(struct look *l) {
    find_certificates(l, l->judge->values[rule_find("CertificateExpiring")].threshold);
}
