/* Brings the source's commits to their coordinators here, with one MirrorCommits for each broker. The
 * coordinator has the last word (node/coordinator/group/offsets/copied_commits.c).
 *
 * 1. A commit is never beyond the mirror's high watermark, so no leader that may follow lacks its records.
 *    One that is further at the source moves up with the mirror.
 * 2. The mirror's epoch is raised before a commit with a higher one is written.
 * 3. Commits are copied only while a mirror follows. One that rewinds gets limits instead, which hold for all
 *    groups here, whoever has committed. It does not grow meanwhile, so its ends are where it was cut.
 * 4. The deletion of a topic at the source takes its commits with it. Those of the mirror are kept
 *    until it starts over with a new topic of that name.
 * 5. A commit that was read before a promotion has set its fence is not written: it could undo the
 *    promotion's.
 * 6. A commit that may be part of a transaction waits until the mirrors have that (holds.c). */
#include "api/mirror_commits.h"
#include "base/io/clock.h"
#include "node/coordinator/group/offsets/copied_commits.h"
#include "node/coordinator/runtime/coord.h"
#include "node/server/control/auto_create.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/links/carrier.h"
#include "node/server/links/groups.h"
#include "node/server/node.h"

typedef struct mirror_commits_request_commit copied_commit;

enum {
    TIMEOUT_MS = 10000,
    ENTRY_BYTES = 256 << 10,  /* an entry of a group becomes one batch of __consumer_offsets */
    REQUEST_BYTES = 16 << 20, /* what is left goes with the next round */
    RECORD_BYTES = 400, /* the size of a commit with the longest topic name, without group and metadata */
};

/* What goes to one broker. */
struct delivery {
    int32_t broker;
    struct mirror_commits_request request;
    VEC(struct mirror_commits_request_group) entries;
    VEC(struct source_commit *) origins; /* the origin of each commit in `entries`, in the same order */
    size_t bytes;
    struct broker_call call;
};

struct deliveries {
    VEC_OF(struct delivery);
};

/* ---- coordinators ---- */

static const struct topic *offsets_topic(const struct work *w) {
    struct kstr name = coordinators_topic(w->task->node->coordinators, COORDINATOR_GROUP);
    return image_topic_by_name(w->image, name.s, (size_t)name.len);
}

static int32_t coordinator_of(const struct work *w, struct kstr group) {
    struct coord *coord = coordinators_get(w->task->node->coordinators, COORDINATOR_GROUP);
    const struct partition *p = topic_partition(offsets_topic(w), coord_partition_of(coord, group));
    return p ? p->leader : NO_LEADER;
}

static bool create_offsets_topic(struct work *w) {
    struct node *n = w->task->node;
    struct auto_create *creation = auto_create_begin_own(n);
    auto_create_add(creation, coordinators_topic(n->coordinators, COORDINATOR_GROUP));
    auto_create_submit(creation);
    return work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE,
                     "Commits wait until this cluster has __consumer_offsets.");
}

static struct delivery *delivery_to(struct work *w, struct deliveries *all, int32_t broker) {
    vec_each (d, all)
        if (d->broker == broker) return d;

    vec_push(all, (struct delivery){.broker = broker,
                                    .request = {.link = kstr_of(w->name),
                                                .link_id = w->link.id,
                                                .commit_fence = w->link.commit_fence,
                                                .schema_ids_above = -1}});
    return &all->at[all->n - 1];
}

static void free_deliveries(struct deliveries *all) {
    vec_each (d, all) {
        vec_free(&d->entries);
        vec_free(&d->origins);
    }
    vec_free(all);
}

struct own_delivery {
    struct task *task;
    bool done; /* under the lock */
    const struct mirror_commits_response *response;
};

static void on_delivered_here(void *arg, const struct mirror_commits_response *response) {
    struct own_delivery *own = arg;
    struct mutex *lock = &own->task->links->lock;
    mutex_lock(lock);
    own->response = response;
    own->done = true;
    task_wake(own->task);
    mutex_unlock(lock);
}

/* Coordinators answer every operation, also when the node stops. */
const struct mirror_commits_response *commits_ask_own_coordinator(struct work *w,
                                                                  const struct mirror_commits_request *q,
                                                                  struct arena *a) {
    struct own_delivery own = {.task = w->task};
    coordinator_take_commits(w->task->node, q, a, on_delivered_here, &own);

    for (bool done = false; !done;) {
        mutex_lock(&w->task->links->lock);
        done = own.done;
        mutex_unlock(&w->task->links->lock);
        if (!done) task_wait(w->task, INT64_MAX);
    }
    ASSERT(own.response);
    return own.response;
}

static void deliver_here(struct work *w, struct delivery *d) {
    struct arena arena;
    work_arena_init(&arena);
    const struct mirror_commits_response *response = commits_ask_own_coordinator(w, &d->request, &arena);

    struct mirror_commits_response *copy = work_array(&w->scratch, 1, sizeof *copy);
    *copy = *response;
    copy->group_errors = work_array(&w->scratch, copy->group_errors_n, sizeof *copy->group_errors);
    for (int32_t i = 0; i < copy->group_errors_n; i++) copy->group_errors[i] = response->group_errors[i];
    d->call.response = copy;
    arena_free(&arena);
}

static void deliver(struct work *w, struct deliveries *all) {
    int32_t self = w->task->node->id;
    vec_each (d, all) {
        d->request.groups = d->entries.at;
        d->request.groups_n = d->entries.n;
        d->call =
            (struct broker_call){.key = API_MIRROR_COMMITS, .request = &d->request, .arena = &w->scratch};
        if (d->broker != self) link_brokers_send(w->own, d->broker, &d->call, work_timeout(w, TIMEOUT_MS));
    }

    vec_each (d, all)
        if (d->broker == self) deliver_here(w, d);
    vec_each (d, all) link_brokers_await(w->own, &d->call, 1);
}

static bool fail_delivery(struct work *w, const struct delivery *d, const char *why) {
    return work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE,
                     "Broker %d of this cluster does not accept offset commits: %s.", d->broker, why);
}

static bool was_delivered(struct work *w, const struct delivery *d) {
    const struct mirror_commits_response *r = d->call.response;
    if (!r) return fail_delivery(w, d, d->call.why);
    if (r->error_code) return fail_delivery(w, d, kerr_name(r->error_code));
    return d->request.limits_n || r->group_errors_n == d->entries.n ||
           fail_delivery(w, d, "its answer is incomplete");
}

/* ---- what to write ---- */

/* The state of one pass over the groups. */
struct plan {
    struct work *work;
    bool all, complete;
    struct commits_outcome *outcome;
    struct deliveries deliveries;
    struct alter_mirrors_request *raises;
    struct alter_mirrors_request_topic **raise_of; /* by the index in work->topics */

    /* The topic of the commit before, which is mostly the same. `mirror` NULL: its commits are not copied. */
    struct uuid topic_id;
    const struct linked_topic *mirror;
    const source_topic *source;
};

static void look_up_topic(struct plan *plan, const struct uuid *id) {
    if (uuid_equal(&plan->topic_id, id)) return;

    const struct topic *topic = image_topic_by_id(plan->work->image, id);
    const struct linked_topic *t = topic ? work_topic(plan->work, kstr_of(topic->name)) : NULL;
    plan->topic_id = *id;
    plan->source = t ? work_source_of(plan->work, t) : NULL;

    /* While the source is unreachable, the commits that were read last still move up with their mirrors. */
    bool is_same_topic = plan->source || !plan->work->metadata;
    plan->mirror = t && t->mirror.state == MIRROR_FOLLOWING && is_same_topic ? t : NULL;
}

static int32_t source_era(const source_topic *source) {
    int32_t epoch = 0;
    for (int32_t i = 0; source && i < source->partitions_n; i++)
        if (source->partitions[i].leader_epoch > epoch) epoch = source->partitions[i].leader_epoch;
    return era_of(epoch);
}

static void ask_for_epoch(struct plan *plan, int32_t partition, int32_t epoch) {
    const struct linked_topic *t = plan->mirror;
    struct alter_mirrors_request_topic **raise = &plan->raise_of[t - plan->work->topics];
    if (!*raise) {
        *raise = change_add(plan->raises, t);
        (*raise)->epochs = work_array(&plan->work->scratch, t->topic->partitions_n, sizeof *(*raise)->epochs);
        (*raise)->epochs_n = t->topic->partitions_n;
        for (int32_t p = 0; p < t->topic->partitions_n; p++) (*raise)->epochs[p].partition_index = p;
    }
    if (epoch > (*raise)->epochs[partition].leader_epoch) (*raise)->epochs[partition].leader_epoch = epoch;
}

/* Rule 4. Only a topic id shows that the topic has not been deleted and recreated. */
static bool translate_deletion(const struct plan *plan, const struct source_commit *from, copied_commit *to) {
    enum { SPREAD_MS = 1500 }; /* for the news of a deleted topic to reach all brokers of the source */
    bool topic_remains = plan->source && !uuid_is_zero(&plan->source->topic_id) &&
                         plan->work->metadata_ms - from->moved_ms >= SPREAD_MS;

    *to = (copied_commit){.topic_id = from->topic_id,
                          .partition_index = from->partition,
                          .offset = -1,
                          .leader_epoch = -1,
                          .metadata = KSTR(""),
                          .previous_offset = from->written_offset};
    return topic_remains && from->written_offset >= 0 &&
           from->written_revision == plan->mirror->mirror.revision;
}

/* False: nothing is to be written for this commit now. */
static bool translate(struct plan *plan, struct source_commit *from, copied_commit *to) {
    look_up_topic(plan, &from->topic_id);
    const struct linked_topic *t = plan->mirror;
    const struct partition *own = t ? topic_partition(t->topic, from->partition) : NULL;
    if (!own) return false;
    if (from->offset < 0) return translate_deletion(plan, from, to);

    /* Rule 4. The old topic's commit would make the group skip the first records of the new one. */
    if (!uuid_equal(&from->source_topic_id, &t->mirror.source_topic_id)) {
        plan->complete = false;
        return false;
    }

    const partition_report *report = progress_of(plan->work, t, from->partition);
    if (report->committed_offset < 0) {
        plan->complete &= from->is_written && from->written_offset == from->offset;
        return false;
    }

    bool beyond = from->offset > report->committed_offset;
    plan->outcome->held_back |= beyond;
    *to = (copied_commit){.topic_id = from->topic_id,
                          .partition_index = from->partition,
                          .offset = beyond ? report->committed_offset : from->offset,
                          .leader_epoch = beyond ? report->last_epoch : from->epoch,
                          .metadata = {from->metadata, from->metadata_len},
                          .previous_offset = from->written_offset,
                          .is_held_back = beyond,
                          .age_ms = from->moved_ms ? clock_mono_ms() - from->moved_ms : COMMIT_AGE_UNKNOWN};

    /* A client can commit any epoch. It must not push the mirror into an era that the source has not
     * reached. */
    if (to->leader_epoch > own->leader_epoch) {
        if (era_of(to->leader_epoch) > source_era(plan->source) || era_of(to->leader_epoch) == ERA_LAST)
            to->leader_epoch = -1;
        else
            ask_for_epoch(plan, from->partition, to->leader_epoch);
    }

    /* A rewind may have moved the commit here. */
    if (from->written_offset >= 0 && from->written_revision != t->mirror.revision) {
        from->is_written = false;
        from->written_offset = -1;
        to->age_ms = from->moved_ms = 0;
    }

    if (from->written_offset == to->offset) to->age_ms = COMMIT_AGE_OLD;
    return plan->all || !from->is_written || from->written_offset != to->offset ||
           from->written_epoch != to->leader_epoch;
}

static void plan_group(struct plan *plan, struct source_group *g) {
    struct work *w = plan->work;
    struct kstr id = {g->id, g->id_len};
    struct delivery *d = NULL;
    copied_commit *next = NULL;
    size_t entry_bytes = ENTRY_BYTES;

    vec_each (from, &g->commits) {
        copied_commit commit;
        if (!translate(plan, from, &commit)) continue;
        if (!uuid_equal(&from->fence, &w->link.commit_fence)) {
            plan->outcome->outdated = true;
            continue;
        }

        if (!d) {
            int32_t broker = coordinator_of(w, id);
            bool reachable = broker != NO_LEADER && !progress_is_silent(w, broker);
            d = reachable ? delivery_to(w, &plan->deliveries, broker) : NULL;
            if (!d || d->bytes > REQUEST_BYTES) {
                plan->complete = false;
                return;
            }
            next = work_array(&w->scratch, g->commits.n, sizeof *next);
        }

        if (entry_bytes >= ENTRY_BYTES) {
            vec_push(&d->entries, (struct mirror_commits_request_group){.group_id = id, .commits = next});
            entry_bytes = 0;
        }
        *next++ = commit;
        d->entries.at[d->entries.n - 1].commits_n++;
        vec_push(&d->origins, from);
        entry_bytes += RECORD_BYTES + (size_t)id.len + (size_t)from->metadata_len;
        d->bytes += sizeof commit + (size_t)from->metadata_len;
    }
}

/* ---- what came of it ---- */

static void note_commit(struct plan *plan, struct source_commit *from, const copied_commit *sent,
                        int16_t error) {
    if (error == KERR_NON_EMPTY_GROUP || error == KERR_INVALID_UPDATE_VERSION) return;

    /* It may have been written. Then the commit here would look newer than the source's. */
    if (error && error != KERR_GROUP_ID_NOT_FOUND) {
        from->moved_ms = 0;
        return;
    }

    look_up_topic(plan, &from->topic_id);
    from->is_written = true;
    from->written_offset = sent->offset;
    from->written_epoch = sent->leader_epoch;
    from->written_revision = plan->mirror->mirror.revision;
}

static void note_delivery(struct plan *plan, const struct delivery *d) {
    struct work *w = plan->work;
    const struct mirror_commits_response *r = was_delivered(w, d) ? d->call.response : NULL;
    struct source_commit **origin = d->origins.at;

    for (int i = 0; i < d->entries.n; i++) {
        const struct mirror_commits_request_group *entry = &d->entries.at[i];
        int16_t error = r ? r->group_errors[i] : KERR_REQUEST_TIMED_OUT;
        for (int32_t k = 0; k < entry->commits_n; k++)
            note_commit(plan, *origin++, &entry->commits[k], error);

        if (error == KERR_NON_EMPTY_GROUP) {
            plan->outcome->busy_groups += !i || entry[-1].group_id.s != entry->group_id.s;
            plan->outcome->busy_example = work_text(&w->scratch, entry->group_id);
        } else if (error == KERR_INVALID_UPDATE_VERSION) {
            plan->complete = fail_delivery(w, d, "a promotion has just begun");
        } else if (error && error != KERR_GROUP_ID_NOT_FOUND) {
            plan->complete = fail_delivery(w, d, kerr_name(error));
        }
    }
}

bool commits_write(struct work *w, bool all, struct commits_outcome *outcome) {
    *outcome = (struct commits_outcome){0};
    if (!w->groups || !w->groups->by_id.count) return true;
    if (!offsets_topic(w)) return create_offsets_topic(w);

    struct plan plan = {.work = w,
                        .all = all,
                        .complete = true,
                        .outcome = outcome,
                        .raises = change_begin(w, MIRRORS_RAISE_EPOCHS, w->topics_n),
                        .raise_of = work_array(&w->scratch, w->topics_n, sizeof *plan.raise_of)};
    hashmap_each (struct source_group, g, &w->groups->by_id)
        if (g->hold == HOLD_NONE) plan_group(&plan, g);

    plan.complete &= change_apply(w, plan.raises);
    deliver(w, &plan.deliveries);
    vec_each (d, &plan.deliveries) note_delivery(&plan, d);
    free_deliveries(&plan.deliveries);

    if (outcome->outdated)
        return work_fail(w, KERR_REQUEST_TIMED_OUT,
                         "Some commits have not been read again since a promotion began.");
    return plan.complete || work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE,
                                      "Some commits wait for a leader or coordinator in this cluster.");
}

/* ---- limits ---- */

/* Tells each coordinator what the source has for its groups. */
static void add_source_commits(struct work *w, struct deliveries *all) {
    hashmap_each (struct source_group, g, &w->groups->by_id) {
        struct mirror_commits_request_group entry = {
            .group_id = {g->id, g->id_len},
            .commits = work_array(&w->scratch, g->commits.n, sizeof(copied_commit))};
        vec_each (commit, &g->commits)
            entry.commits[entry.commits_n++] =
                (copied_commit){.topic_id = commit->topic_id,
                                .partition_index = commit->partition,
                                .offset = commit->offset,
                                .metadata = {commit->metadata, commit->metadata_len}};

        int32_t coordinator = coordinator_of(w, entry.group_id);
        vec_each (d, all)
            if (d->broker == coordinator) vec_push(&d->entries, entry);
    }
    vec_each (d, all) d->request.is_reversal = true;
}

bool commits_limit(struct work *w, const struct linked_topic *const *rewinding, int32_t n, bool is_reversal) {
    const struct topic *offsets = offsets_topic(w);
    if (!offsets || !n) return true;

    VEC(copied_commit) limits = {0};
    for (int32_t i = 0; i < n; i++)
        for (int32_t p = 0; p < rewinding[i]->topic->partitions_n; p++) {
            const partition_report *report = progress_of(w, rewinding[i], p);
            bool was_deleted = mirror_reason_is_deletion(rewinding[i]->mirror.reason);
            copied_commit limit = {.topic_id = rewinding[i]->topic->id,
                                   .partition_index = p,
                                   .offset = report->end_offset,
                                   .leader_epoch = -1,
                                   .is_new_topic = was_deleted && report->settled};
            if (limit.offset >= 0) vec_push(&limits, limit);
        }

    struct deliveries all = {0};
    bool complete = carrier_limit_shares(w, rewinding, n);
    for (int32_t p = 0; p < offsets->partitions_n; p++) {
        int32_t leader = topic_leader(offsets, p);
        if (leader == NO_LEADER || progress_is_silent(w, leader)) {
            complete = work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE, "Some groups here have no coordinator.");
            continue;
        }

        struct delivery *d = delivery_to(w, &all, leader);
        d->request.limits = limits.at;
        d->request.limits_n = limits.n;
        d->request.partitions_led++;
    }

    if (is_reversal && limits.n) add_source_commits(w, &all);
    deliver(w, &all);
    vec_each (d, &all) complete &= was_delivered(w, d);
    free_deliveries(&all);
    vec_free(&limits);
    return complete;
}
