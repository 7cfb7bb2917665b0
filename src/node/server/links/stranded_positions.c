/* The positions that groups got at the old source after its link had ended. Those that this cluster has too
 * are replaced by the new link. Nothing would replace the others, and their groups would skip records after a
 * fail-back. So `reverse` deletes them.
 *
 * The new link's driver cannot do that: it would also delete the only position of a group that the old link
 * was not allowed to read. And when a running link is reversed, the share groups' positions arrive here only
 * after that driver has begun. */
#include "api/list_groups.h"
#include "api/offset_delete.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/admin/groups/coordinators.h"
#include "client/admin/groups/shares.h"
#include "client/admin/send.h"
#include "client/service_copy/positions.h"
#include "kafka/link/verbs.h"
#include "node/server/links/carrier.h"
#include "node/server/links/verb.h"

/* A cluster, and an entry for each of its share groups and topics. */
struct side {
    struct link_cluster cluster;
    struct service_list shares;
};

static struct side *side_open(struct work *w, bool is_source) {
    struct side *side = xcalloc(1, sizeof *side);
    link_cluster_open(&side->cluster, w, is_source);
    services_init(&side->shares);
    return side;
}

static void side_close(struct side *side) {
    services_free(&side->shares);
    link_cluster_close(&side->cluster);
    free(side);
}

/* False after a warning. */
static bool side_read(struct side *side, struct verb *v) {
    struct service_cluster *cluster = &side->cluster.services;
    if (service_cluster_survey(cluster) || shares_read(cluster, &side->shares)) {
        verb_warn(v, "The other side's share groups may have positions that this cluster lacks: %s.",
                  cluster->problem.text);
        return false;
    }
    services_sort(&side->shares);
    return true;
}

static bool lists_topic(const struct alter_mirrors_request *topics, const char *name) {
    for (int32_t i = 0; i < topics->topics_n; i++)
        if (kstr_is(topics->topics[i].name, name)) return true;
    return false;
}

/* ---- share groups ---- */

/* Has this cluster a position in each partition in which `share` has one? Both lists are by partition. */
static bool has_all_partitions(const struct side *here, const struct service_copy *share) {
    const struct service_copy *own = services_find(&here->shares, SERVICE_SHARE, share->name);
    int matched = 0;
    for (int i = 0; own && i < own->commits.n && matched < share->commits.n; i++)
        matched += own->commits.at[i].partition == share->commits.at[matched].partition;
    return matched == share->commits.n;
}

/* Kafka's protocol deletes them only for a whole topic. Returns why they stay, or NULL. */
static const char *delete_positions(struct side *there, const char *group, struct kstr topic) {
    struct delete_share_group_offsets_response r;
    if (share_forget_offsets(&there->cluster.services.admin, group, &topic, 1, &r)) return "no answer";

    if (r.error_code) return kerr_name(r.error_code);
    if (r.responses_n != 1) return "an incomplete answer";
    return r.responses->error_code ? kerr_name(r.responses->error_code) : NULL;
}

static void drop_share(struct verb *v, struct side *there, const char *group, const char *topic,
                       bool was_interrupted) {
    /* The earlier try may have ended a running link, whose positions have yet to arrive here. */
    const char *why = "this reversal was interrupted";
    if (!was_interrupted) why = delete_positions(there, group, kstr_of(topic));

    if (why)
        verb_warn(v,
                  "On the other side, the share group '%s' keeps a position in '%s' that this cluster lacks "
                  "(%s). Check it there with `ottla share describe` before clients move back.",
                  group, topic, why);
    else
        verb_warn(v,
                  "On the other side, a share group had a position that this cluster lacks. So those of '%s' "
                  "in '%s' are deleted there. To choose where it starts, run `ottla share reset` here.",
                  group, topic);
}

/* ---- other groups ---- */

/* Returns why it stays, or NULL. */
static const char *delete_commit(struct admin *there, struct kstr group,
                                 const struct group_partition *commit) {
    struct offset_delete_request_offset_delete_request_partition partition = {.partition_index =
                                                                                  commit->partition};
    struct offset_delete_request_offset_delete_request_topic topic = {
        .name = commit->topic, .partitions = &partition, .partitions_n = 1};
    struct offset_delete_request request = {.group_id = group, .topics = &topic, .topics_n = 1};
    struct offset_delete_response r;
    if (admin_send_coordinator(there, group.s, API_OFFSET_DELETE, &request, &r)) return "no answer";

    if (r.error_code) return kerr_name(r.error_code);
    if (r.topics_n != 1 || r.topics->partitions_n != 1) return "an incomplete answer";
    return r.topics->partitions->error_code ? kerr_name(r.topics->partitions->error_code) : NULL;
}

/* theirs, own: the group's commits there and here. */
static void drop_commits_of(struct verb *v, struct admin *there, const struct alter_mirrors_request *topics,
                            const struct group_view *theirs, const struct group_view *own) {
    const char *why = NULL;
    int deleted = 0;

    for (int32_t i = 0; i < theirs->partitions_n; i++) {
        const struct group_partition *commit = &theirs->partitions[i];
        const struct group_partition *kept = group_find_partition(own, commit->topic, commit->partition);
        const char *topic = admin_cstr(there, commit->topic);
        if (commit->committed < 0 || (kept && kept->committed >= 0) || !work_topic(&v->work, commit->topic))
            continue;

        /* If an earlier try has reversed the topic, the group may have read the mirror since. */
        const char *refusal = lists_topic(topics, topic) ? delete_commit(there, theirs->name, commit)
                                                         : "its topic was not reversed by this run";
        if (refusal) {
            why = refusal;
            continue;
        }
        deleted++;
        LOG_WARN("link", "link %s: the other side's group %s has lost its commit of offset %lld in %s-%d",
                 v->work.name, theirs->name.s, (long long)commit->committed, topic, commit->partition);
    }

    if (deleted)
        verb_warn(v,
                  "On the other side, the group '%.200s' had %d commit(s) that this cluster lacks. They are "
                  "deleted, and "
                  "this broker's log has them. To choose where it starts, run `ottla group reset` here.",
                  theirs->name.s, deleted);
    if (why)
        verb_warn(
            v,
            "On the other side, the group '%.200s' keeps a commit that this cluster lacks (%s). Check it "
            "there with `ottla group describe` before clients move back.",
            theirs->name.s, why);
}

/* Returns the cluster that cannot be read, or NULL. */
static struct service_cluster *drop_commits(struct verb *v, struct service_cluster *there,
                                            struct service_cluster *here,
                                            const struct alter_mirrors_request *topics) {
    struct list_groups_response_listed_group *listed;
    int32_t n;
    if (coordinators_list_groups(&there->admin, &listed, &n)) return there;

    for (int32_t i = 0; i < n; i++) {
        struct kstr name = kstr_of(admin_cstr(&there->admin, listed[i].group_id));
        if (kstr_is(listed[i].protocol_type, "share") || !pattern_chooses(v->work.group_pattern, name))
            continue;

        /* In this order, a commit that the new link copies meanwhile does not look stranded. */
        struct group_view theirs = {.name = name}, own = {.name = name};
        if (group_ask_committed(&there->admin, &theirs)) {
            if (!there->is_group_refused) return there;
            verb_warn(
                v,
                "On the other side, the link's login may not read the group '%.200s', so it keeps any "
                "commits that it has. Check it there with `ottla group describe` before clients move back.",
                name.s);
        }
        if (!theirs.partitions_n) continue;
        if (group_ask_committed(&here->admin, &own)) return here;

        group_sort(&own);
        drop_commits_of(v, &there->admin, topics, &theirs, &own);
    }
    return NULL;
}

void stranded_positions_drop(struct verb *v, const struct alter_mirrors_request *topics,
                             bool was_interrupted) {
    /* Only a reversal may delete positions at the source, and only those in the topics that it hands over. */
    ASSERT(v->in->verb == LINK_VERB_REVERSE && !v->in->validate_only && topics->operation == MIRRORS_ADOPT);

    struct work *w = &v->work;
    struct side *there = side_open(w, true), *here = side_open(w, false);
    bool is_read = side_read(there, v) && there->shares.n && side_read(here, v);

    for (int i = 0; is_read && i < there->shares.n; i++) {
        const struct service_copy *share = &there->shares.at[i];
        if (share->kind != SERVICE_SHARE || has_all_partitions(here, share)) continue;

        const char *group = service_group(&there->shares, share), *topic = share->topics.at[0];
        if (lists_topic(topics, topic) && pattern_chooses(w->group_pattern, kstr_of(group)))
            drop_share(v, there, group, topic, was_interrupted);
    }

    struct service_cluster *unread =
        drop_commits(v, &there->cluster.services, &here->cluster.services, topics);
    if (unread)
        verb_warn(v, "The other side's groups may have commits that this cluster lacks: %s.",
                  unread->problem.text);

    side_close(there);
    side_close(here);
}
