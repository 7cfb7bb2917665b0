/* A broker that stops leaves thousands of ISRs at once, so the changes of a topic with the same broker and
 * cause become one event. */
#include "node/server/control/isr_story.h"

#include <stdio.h>

#include "base/id_list.h"
#include "kafka/wire/acl.h"
#include "node/cluster/image/delta.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/node.h"
#include "node/server/observe/events/event_log.h"

enum { KINDS_MAX = 16, TEXT = 240 };

enum change {
    LAGGED,
    JOINED,
    MOVED,
    STOPPED,
    FENCED,
    RESTARTED,
    UNREGISTERED,
    DISK_FAILED,
    UNCLEAN,
    ELECTED,
    FORCED,
    RETURNED
};

static const struct {
    const char *cause, *text;
} changes[] = {
    [JOINED] = {"in-sync", "has caught up"},
    [MOVED] = {"reassigned", "is no longer a replica, after a reassignment"},
    [STOPPED] = {"shut-down", "was shut down"},
    [FENCED] = {"fenced", "was fenced: its process ended, or it lost touch with the controller"},
    [RESTARTED] = {"restarted", "was started again, and may have lost records"},
    [UNREGISTERED] = {"unregistered", "was unregistered"},
    [DISK_FAILED] = {"disk-failed", "has lost a log directory, or has stepped aside for a repair"},
    [UNCLEAN] = {"unclean-election", "was passed over by an unclean election"},
    [ELECTED] = {"in-sync", "was elected, because it has all committed records"},
    [FORCED] = {"in-sync", "won an unclean election, and may lack committed records"},
    [RETURNED] = {"up", "is serving"},
};

/* The changes of one topic. */
struct tally {
    struct node *node;
    const struct image_delta *delta;
    const struct topic *topic;
    bool tells_leaderless;
    struct kind {
        enum change change;
        int32_t broker, partition, partitions;
    } kinds[KINDS_MAX];
    int n;
};

static void flush(struct tally *t) {
    for (const struct kind *k = t->kinds; k < t->kinds + t->n; k++) {
        struct event e = event_new(EVENTS_REPLICA, changes[k->change].cause);
        char text[TEXT], many[32] = "";
        bool joins = k->change == JOINED || k->change == ELECTED || k->change == FORCED;
        if (k->partitions > 1) snprintf(many, sizeof many, " of %d partitions", k->partitions);
        snprintf(text, sizeof text, "broker %d %s the ISR%s: it %s", k->broker, joins ? "joined" : "left",
                 many, changes[k->change].text);
        e.resource_type = ACL_TOPIC;
        e.resource = (struct kstr){t->topic->name, t->topic->name_len};
        e.partition = k->partitions > 1 ? -1 : k->partition;
        e.broker = k->broker;
        e.amount = k->partitions;
        e.text = kstr_of(text);
        event_log_note(t->node->event_log, &e);
    }
    t->n = 0;
}

static void count(struct tally *t, enum change change, int32_t broker, int32_t partition) {
    if (change == LAGGED) return;
    for (struct kind *k = t->kinds; k < t->kinds + t->n; k++)
        if (k->change == change && k->broker == broker) {
            k->partitions++;
            return;
        }
    if (t->n == KINDS_MAX) flush(t);
    t->kinds[t->n++] = (struct kind){change, broker, partition, 1};
}

/* LAGGED: the broker is as it was. */
static enum change fate_of(const struct broker *before, const struct broker *after) {
    if (!after) return UNREGISTERED;
    if (after->in_controlled_shutdown || (before && before->in_controlled_shutdown)) return STOPPED;
    if (before && before->epoch != after->epoch) return RESTARTED;
    return after->fenced ? FENCED : LAGGED;
}

static bool is_unclean(const struct partition *before, const struct partition *after) {
    return after->leader != before->leader && after->leader != NO_LEADER && after->leader_recovery_state &&
           !id_list_has(before->isr, before->isr_n, after->leader);
}

static enum change why_it_joined(const struct partition *before, const struct partition *after, int32_t id) {
    if (id != after->leader) return JOINED;
    if (is_unclean(before, after)) return FORCED;
    return id_list_has(partition_elr(before), before->elr_n, id) ? ELECTED : JOINED;
}

static enum change why_it_left(const struct image_delta *d, const struct partition *before,
                               const struct partition *after, int32_t id) {
    const struct broker *b = image_broker(d->after, id);
    enum change fate = fate_of(image_broker(d->before, id), b);
    if (!id_list_has(after->replicas, after->replicas_n, id)) return MOVED;
    if (is_unclean(before, after)) return UNCLEAN;
    if (fate != LAGGED) return fate;
    for (int32_t i = 0; i < after->replicas_n; i++)
        if (after->replicas[i] == id && !broker_has_dir(b, &partition_directories(after)[i]))
            return DISK_FAILED;
    return LAGGED;
}

/* The broker that reports partitions without a leader. */
static bool is_first_broker(const struct node *n, const struct image *image) {
    for (int32_t i = 0; i < image_brokers_n(image); i++)
        if (!image_broker_at(image, i)->fenced) return image_broker_at(image, i)->id == n->id;
    return false;
}

static void count_partition(void *tally, const struct changed_partition *changed) {
    struct tally *t = tally;
    const struct partition *before = changed->before, *after = changed->after;
    int32_t p = changed->index;
    if (!before || !after) return;
    if (after->leader == NO_LEADER ? !t->tells_leaderless : after->leader != t->node->id) return;

    for (int32_t i = 0; i < before->isr_n; i++)
        if (!id_list_has(after->isr, after->isr_n, before->isr[i]))
            count(t, why_it_left(t->delta, before, after, before->isr[i]), before->isr[i], p);
    for (int32_t i = 0; i < after->isr_n; i++)
        if (!id_list_has(before->isr, before->isr_n, after->isr[i]))
            count(t, why_it_joined(before, after, after->isr[i]), after->isr[i], p);
    for (int32_t i = 0; i < before->elr_n && is_unclean(before, after); i++)
        if (partition_elr(before)[i] != after->leader) count(t, UNCLEAN, partition_elr(before)[i], p);
}

static void tell_topic(struct node *n, const struct image_delta *d, struct topic_change *c, bool is_first) {
    struct tally t = {.node = n, .delta = d, .topic = c->after, .tells_leaderless = is_first};
    if (is_first)
        topic_diff(c->before, c->after, count_partition, &t); /* the delta lists only local partitions */
    else
        vec_each (changed, &c->partitions) count_partition(&t, changed);
    flush(&t);
}

/* Was a replica with all committed records away, so that the election could not compare its log? */
static bool may_lose_records(const struct image *image, const struct partition *before,
                             const struct partition *after) {
    if (!is_unclean(before, after) || id_list_has(partition_elr(before), before->elr_n, after->leader))
        return false;

    for (int32_t i = 0; i < before->replicas_n; i++) {
        int32_t id = before->replicas[i];
        const struct broker *b = image_broker(image, id);
        bool has_all = id_list_has(before->isr, before->isr_n, id) ||
                       id_list_has(partition_elr(before), before->elr_n, id);
        if (has_all && (!b || b->fenced || !broker_has_dir(b, &partition_directories(before)[i])))
            return true;
    }
    return false;
}

/* Lets the replica find out whether the election has lost records (replica/unclean.h). */
static void mark_unclean(struct replicas *replicas, const struct topic *topic, int32_t index) {
    if (!replicas) return;
    struct replica *replica = replicas_get(replicas, topic->name, (size_t)topic->name_len, index);
    if (!replica) return;

    replica->unclean_epoch = topic_partition(topic, index)->leader_epoch;
    replica_unref(replica);
}

/* Health reports these events. */
static void tell_losses(struct node *n, struct replicas *replicas, const struct image_delta *d,
                        struct topic_change *c) {
    struct event e = event_new(EVENTS_REPLICA, "unclean-leader");
    vec_each (changed, &c->partitions) {
        const struct partition *before = changed->before, *after = changed->after;
        int32_t p = changed->index;
        if (!before || after->leader != n->id) continue;
        if (!may_lose_records(d->after, before, after)) continue;

        if (!e.amount++) e.partition = p;
        mark_unclean(replicas, c->after, p);
    }
    if (!e.amount) return;

    char text[TEXT];
    snprintf(text, sizeof text, "broker %d became the leader while a replica with all records was down",
             n->id);
    e.resource_type = ACL_TOPIC;
    e.resource = (struct kstr){c->after->name, c->after->name_len};
    e.text = kstr_of(text);
    event_log_note(n->event_log, &e);
}

static void tell_broker(struct node *n, int32_t id, enum change change) {
    struct event e = event_new(EVENTS_BROKER, changes[change].cause);
    char text[TEXT];
    snprintf(text, sizeof text, "broker %d %s", id, changes[change].text);
    e.broker = id;
    e.text = kstr_of(text);
    event_log_note(n->event_log, &e);
}

static bool serves(const struct broker *b) { return b && !b->fenced && !b->in_controlled_shutdown; }

static void tell_brokers(struct node *n, const struct image_delta *d) {
    for (int32_t i = 0; i < image_brokers_n(d->before); i++) {
        const struct broker *before = image_broker_at(d->before, i),
                            *after = image_broker(d->after, before->id);
        enum change fate = fate_of(before, after);
        if (!after || (serves(before) && fate != LAGGED))
            tell_broker(n, before->id, fate);
        else if (serves(before) && after->dirs_n < before->dirs_n)
            tell_broker(n, before->id, DISK_FAILED);
    }
    for (int32_t i = 0; i < image_brokers_n(d->after); i++) {
        const struct broker *after = image_broker_at(d->after, i);
        if (serves(after) && !serves(image_broker(d->before, after->id))) tell_broker(n, after->id, RETURNED);
    }
}

void isr_story_apply(struct node *n, struct replicas *replicas, const struct image_delta *d) {
    const struct broker *self = image_broker(d->before, n->id);
    if (!self || self->epoch != n->broker_epoch) return;

    /* The change that unfences a broker may also elect it. */
    for (int32_t i = 0; i < d->topics_n; i++)
        if (d->topics[i].before && d->topics[i].after) tell_losses(n, replicas, d, &d->topics[i]);
    if (self->fenced) return;

    bool is_first = is_first_broker(n, d->after);
    if (d->brokers_changed) tell_brokers(n, d);
    for (int32_t i = 0; i < d->topics_n; i++)
        if (d->topics[i].before && d->topics[i].after) tell_topic(n, d, &d->topics[i], is_first);
}
