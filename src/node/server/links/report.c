/* What one broker knows of the links by itself: their settings and states, the partitions that it leads, and
 * what its drivers report. That is the answer to DescribeLinks with ownOnly. */
#include "base/io/clock.h"
#include "base/secret.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/links/acls.h"
#include "node/server/links/copy/copier.h"
#include "node/server/links/refill.h"
#include "node/server/links/tails.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"

struct reporter {
    struct node *node;
    const struct describe_links_request *in;
    struct image *image;
    struct arena *arena;
    struct linked_topic *topics; /* the topics of all links */
    int32_t topics_n;
};

static struct kstr copy_text(struct reporter *r, const char *text) {
    return kstr_of(work_text(r->arena, kstr_of(text)));
}

/* Lists the last epoch of the earlier eras, if the log still has records of one, and then the start of the
 * partition's own era. With the log's lock held. */
static void add_epochs(struct reporter *r, const struct log *log, int32_t leader_epoch,
                       partition_report *out) {
    int32_t era_start = era_of(leader_epoch) << ERA_BITS, earlier = -1;
    int64_t end = -1;
    if (era_start) log_epoch_end(log, era_start - 1, &earlier, &end);
    if (end < 0) return;

    /* The old source does not know the epoch of a failover's markers. */
    int64_t markers_start;
    if (earlier == tails_marker_epoch(earlier)) log_epoch_end(log, earlier - 1, &earlier, &markers_start);

    out->epochs = work_array(r->arena, 2, sizeof *out->epochs);
    if (end > out->start_offset)
        out->epochs[out->epochs_n++] = (struct describe_links_response_epoch){earlier, -1};
    out->epochs[out->epochs_n++] = (struct describe_links_response_epoch){era_start, end};
}

static void read_log(struct reporter *r, const struct linked_topic *t, partition_report *out) {
    struct kstr name = linked_name(t);
    struct replica *p =
        replicas_get(r->node->partitions->replicas, name.s, (size_t)name.len, out->partition_index);
    if (!p) return;

    if (!replica_recovers(p)) {
        log_lock(p->log);
        if (!replica_check_leader(p, -1) && !replica_open(p, clock_wall_ms())) {
            out->start_offset = log_start_offset(p->log);
            out->end_offset = log_end_offset(p->log);
            out->committed_offset = log_high_watermark(p->log);
            if (out->committed_offset > out->start_offset)
                out->last_epoch = log_epoch_for_offset(p->log, out->committed_offset - 1);
            if (r->in->with_epochs)
                add_epochs(r, p->log, topic_partition(t->topic, out->partition_index)->leader_epoch, out);
        }
        log_unlock(p->log);
    }
    replica_unref(p);
}

static void report_partition(struct reporter *r, const struct linked_topic *t, int32_t index,
                             partition_report *out) {
    describe_links_response_partition_init(out);
    out->partition_index = index;
    out->leader = r->node->id;

    struct copy_progress p;
    bool is_mirror = mirror_state_is_mirror(t->mirror.state);
    if (is_mirror && copier_progress(r->node->copier, &t->topic->id, index, &p)) {
        out->complete_to = p.complete_to;
        out->source_end_offset = p.source_end;
        out->lag_records = p.lag;
        out->lag_ms = p.lag_ms;
        out->lost_records = p.lost;
        out->max_producer_id = p.max_producer_id;
        out->settled = p.settled;
        if (p.problem[0]) out->problem = copy_text(r, p.problem);
    }
    if (is_mirror || r->in->with_epochs) read_log(r, t, out);
}

static bool awaits_refill(struct reporter *r, const struct linked_topic *t, int32_t index) {
    bool may_be_cut = t->mirror.rewound_ms || t->mirror.state == MIRROR_REWINDING;
    if (!mirror_state_is_mirror(t->mirror.state) || !may_be_cut) return false;

    struct replica *p =
        replicas_get(r->node->partitions->replicas, t->topic->name, (size_t)t->topic->name_len, index);
    bool is_due = p && refill_is_due(p);
    if (p) replica_unref(p);
    return is_due;
}

static void report_topic(struct reporter *r, const struct linked_topic *t, topic_report *out) {
    describe_links_response_topic_init(out);
    out->name = copy_text(r, t->topic->name);
    out->state = kstr_of(mirror_state_name(t->mirror.state));
    if (!r->in->with_partitions) return;

    out->partitions = work_array(r->arena, t->topic->partitions_n, sizeof *out->partitions);
    for (int32_t p = 0; p < t->topic->partitions_n; p++) {
        partition_report *partition = &out->partitions[out->partitions_n];
        bool leads = topic_leader(t->topic, p) == r->node->id, refills = awaits_refill(r, t, p);
        if (leads) {
            report_partition(r, t, p, partition);
        } else {
            describe_links_response_partition_init(partition);
            partition->partition_index = p;
        }
        partition->refills = refills;
        out->partitions_n += leads || refills;
    }
}

static void report_link(struct reporter *r, const struct link_config *link,
                        struct describe_links_response_link *out) {
    describe_links_response_link_init(out);
    out->name = copy_text(r, link->name);
    out->link_id = link->id;
    out->state = kstr_of(link_state_name(link->state));
    out->source = copy_text(r, link->source);
    out->source_cluster_id = copy_text(r, link->source_cluster_id);
    out->topic_pattern = copy_text(r, link->topics);
    out->group_pattern = copy_text(r, link->groups);
    out->acls = link->acls;
    out->throttle = link->throttle;
    out->driver = driver_of(r->image, link);

    out->topics = work_array(r->arena, r->topics_n, sizeof *out->topics);
    for (int32_t i = 0; i < r->topics_n; i++)
        if (uuid_equal(&r->topics[i].mirror.link_id, &link->id))
            report_topic(r, &r->topics[i], &out->topics[out->topics_n++]);
    if (out->driver == r->node->id) driver_report(r->node->links, r->in->with_acls, r->arena, out);
}

static bool is_asked(const struct reporter *r, const char *link) {
    return r->in->name.len < 0 || kstr_is(r->in->name, link);
}

void report_own(struct node *n, const struct describe_links_request *in, struct arena *a,
                struct describe_links_response *out) {
    struct reporter r = {.node = n, .in = in, .image = node_image(n), .arena = a};
    r.topics_n = image_linked_topics(r.image, NULL, a, &r.topics);
    ASSERT(r.topics_n >= 0);
    describe_links_response_init(out);
    out->allows_everyone = acls_allow_everyone(n);
    if (in->with_defaults) topics_report_defaults(n, a, out);

    int32_t entries_n;
    const struct config_entry *entries = image_link_entries(r.image, &entries_n);
    out->links = work_array(a, entries_n, sizeof *out->links);
    for (int32_t i = 0; i < entries_n; i++) {
        struct link_config link;
        struct arena secrets;
        secret_arena_init(&secrets);
        if (!image_link_parse(&entries[i], &secrets, &link) && is_asked(&r, link.name))
            report_link(&r, &link, &out->links[out->links_n++]);
        secret_arena_free(&secrets);
    }

    out->read_only_topics = work_array(a, r.topics_n, sizeof *out->read_only_topics);
    out->freeze_ids = work_array(a, r.topics_n, sizeof *out->freeze_ids);
    out->restoring_topics = work_array(a, r.topics_n, sizeof *out->restoring_topics);
    for (const struct linked_topic *t = r.topics; in->own_only && t < r.topics + r.topics_n; t++) {
        if (!is_asked(&r, t->mirror.link)) continue;
        if (t->mirror.state == MIRROR_READ_ONLY) {
            out->read_only_topics[out->read_only_topics_n++] = copy_text(&r, t->topic->name);
            out->freeze_ids[out->freeze_ids_n++] = t->mirror.freeze_id;
        }
        if (t->mirror.state == MIRROR_RESTORING)
            out->restoring_topics[out->restoring_topics_n++] = copy_text(&r, t->topic->name);
    }
    image_unref(r.image);
}
