/* The positions that share groups got at the old source after its link had ended. Those that this cluster has
 * too are replaced when the mirrors there end. Nothing would replace the others, and their groups would skip
 * records after a fail-back. So `reverse` deletes them.
 *
 * The new link's driver cannot do that: when a running link is reversed, the positions arrive here only after
 * that driver has begun, and it would take them all for stranded. */
#include "base/mem.h"
#include "client/admin/groups/shares.h"
#include "client/services/positions.h"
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

void stranded_shares_drop(struct verb *v, const struct alter_mirrors_request *topics, bool was_interrupted) {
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

    side_close(there);
    side_close(here);
}
