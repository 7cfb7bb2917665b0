/* The order of publishing: first the dynamic configuration, which new replicas use; then the replicas; then
 * the image, so that every partition that a client can see can be written; last, replicas that have moved to
 * other nodes are removed. */
#include "node/server/lifecycle/publish.h"

#include "base/id_list.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "kafka/config/unsupported.h"
#include "kafka/features/version.h"
#include "node/cluster/image/delta.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replicas.h"
#include "node/server/control/broker_life.h"
#include "node/server/control/control.h"
#include "node/server/control/dynamic_config.h"
#include "node/server/control/isr_story.h"
#include "node/server/control/producer_ids.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/lifecycle/listeners.h"
#include "node/server/links/copy/copier.h"
#include "node/server/links/links.h"
#include "node/server/network/accept/acceptors.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/deleted_users.h"
#include "node/server/network/throttle.h"
#include "node/server/node.h"
#include "node/server/observe/events/recent_changes.h"
#include "node/server/observe/telemetry/client_metrics.h"
#include "node/server/partitions/assignments.h"
#include "node/server/partitions/dead_letters.h"
#include "node/server/partitions/delay_reporter.h"
#include "node/server/partitions/fetch/fetch_watch.h"
#include "node/server/partitions/flush_notes.h"
#include "node/server/partitions/handover_notice.h"
#include "node/server/partitions/housekeeping.h"
#include "node/server/partitions/node_replicas.h"
#include "node/server/partitions/partitions.h"
#include "node/server/partitions/reporter.h"
#include "node/server/share_fetch/shares.h"
#include "node/server/tiering/tiering.h"
#include "node/server/validation/validator.h"

static void reconfigure_replicas(struct node *n, const struct image_delta *delta, bool new_defaults,
                                 bool raises) {
    if (new_defaults) {
        replicas_reconfigure(n->partitions->replicas, delta->after, NULL, raises);
        return;
    }

    for (int32_t i = 0; i < delta->configs_n; i++) {
        const struct config_change *c = &delta->configs[i];
        if (c->type == CONFIG_TOPIC)
            replicas_reconfigure(n->partitions->replicas, delta->after, c->resource, raises);
    }
}

static void publish_to_replicas(struct node *n, const struct image_delta *delta, bool new_defaults) {
    reconfigure_replicas(n, delta, new_defaults, true);
    replicas_apply(n->partitions->replicas, delta);
    reconfigure_replicas(n, delta, new_defaults, false);
    handover_notice_apply(n, delta);
}

/* The new leader was neither in sync nor eligible (PartitionRegistration.electionWasClean). It is then alone
 * in the ISR, unlike a new replica that joins it and takes over at the end of a reassignment. */
static bool is_unclean_election(const struct partition *was, const struct partition *is) {
    if (!was || is->leader == NO_LEADER) return false;
    return is->isr_n == 1 && !id_list_has(was->isr, was->isr_n, is->leader) &&
           !id_list_has(partition_elr(was), was->elr_n, is->leader);
}

static void count_if_unclean(void *control, const struct changed_partition *changed) {
    if (changed->after && is_unclean_election(changed->before, changed->after))
        counter_add(&((struct control *)control)->unclean_elections, 1);
}

static void count_unclean_elections(struct node *n, const struct image_delta *delta) {
    for (const struct topic_change *c = delta->topics; c < delta->topics + delta->topics_n; c++)
        if (c->before && c->after) topic_diff(c->before, c->after, count_if_unclean, n->control);
}

static bool changes_client_metrics(const struct image_delta *delta) {
    for (int32_t i = 0; i < delta->configs_n; i++)
        if (delta->configs[i].type == CONFIG_CLIENT_METRICS) return true;
    return false;
}

/* What a broker replays while it starts is not recent. */
static void remember_changes(struct node *n, const struct image_delta *delta) {
    const struct broker *self = image_broker(delta->before, n->id);
    if (self && self->epoch == n->broker_epoch)
        recent_changes_apply(n->recent_changes, delta, n->id, clock_mono_ms());
}

static void warn_of_unsupported_settings(const struct image_delta *delta) {
    for (int32_t i = 0; i < delta->configs_n; i++) {
        const struct config_set *set = delta->configs[i].after;
        if (!set || delta->configs[i].type == CONFIG_TOPIC) continue;

        for (int32_t k = 0; k < set->n; k++)
            if (config_is_unsupported(set->entries[k].name))
                LOG_LIMITED(LOG_WARN, "config", "%s is not supported, and has no effect",
                            set->entries[k].name);
    }
}

void node_publish(struct node *n, const struct image_delta *delta) {
    struct partitions *partitions = n->partitions;

    if (n->control->active) count_unclean_elections(n, delta);
    remember_changes(n, delta);
    warn_of_unsupported_settings(delta);
    if (n->tiering) tiering_metadata_will_change(n->tiering);
    bool new_defaults = dynamic_config_apply(n, delta);
    isr_story_apply(n, partitions->replicas, delta);
    if (n->producer_ids) producer_ids_apply(n->producer_ids, delta);
    /* Before the replicas, because one delta may bring a restore's Denies and open its topics. */
    if (n->access && delta->acls_changed) {
        access_follow(n->access, delta->after);
        if (partitions->fetch_watches) fetch_watches_invalidate(partitions->fetch_watches);
    }
    if (partitions->delay_reporter) delay_reporter_apply(partitions->delay_reporter, delta);
    if (partitions->replicas) publish_to_replicas(n, delta, new_defaults);
    if (partitions->assignments) assignments_apply(partitions->assignments, delta);
    if (delta->quotas_changed) {
        throttle_load(n, delta->after);
        if (n->network->acceptors) acceptors_limit_addresses(n->network->acceptors, delta->after);
    }
    if (n->access) access_check_brokers(n->access, delta->after);

    node_set_image(n, delta->after); /* from here on, requests see the change */

    deleted_users_apply(n->network, delta);
    if (partitions->replicas) replicas_leave(partitions->replicas, delta);
    if (partitions->reporter) reporter_apply(partitions->reporter, delta);
    if (partitions->flush_notes) flush_notes_apply(partitions->flush_notes, delta);
    if (n->coordinators) coordinators_apply(n->coordinators, delta);
    if (n->shares) shares_apply(n->shares, delta);
    validator_apply(n->validator, delta);
    dead_letters_apply(n->dead_letters, delta);
    links_apply(n->links, delta);
    copier_apply(n->copier, delta);
    if (n->tiering) tiering_metadata_changed(n->tiering, delta);
    if (!n->tiering && partitions->replicas) tiering_warn_of_topics(n, delta);
    if (partitions->housekeeping && delta->configs_n)
        housekeeping_wake(partitions->housekeeping); /* flush.ms may be less */
    if (changes_client_metrics(delta)) client_metrics_configure(n->client_metrics, delta->after);

    /* The controller has ignored cordoned directories until now, and need not wait for the next heartbeat. */
    if (n->control->life && delta->before->metadata_version < MV_4_3_IV0 &&
        delta->after->metadata_version >= MV_4_3_IV0)
        broker_life_directories(n->control->life);
}

void node_reconfigure(struct node *n) {
    struct config *config = node_config(n);
    node_resize_loops(n, config);
    if (n->network->acceptors) acceptors_reconfigure(n->network->acceptors);
    if (n->coordinators) coordinators_reconfigure(n->coordinators);
    if (n->partitions->replicas) node_replicas_reconfigure(n, config);
    if (n->partitions->remote) remote_reader_configure(n->partitions->remote, config);
    if (n->control->life) broker_life_directories(n->control->life);
    config_unref(config);
}
