/* What kafka_exporter takes from the metadata, by its names. Exactly one node reports each series, so that a
 * sum over all nodes is right. That is a partition's leader. For the rest it is the *deputy*: the running
 * broker with the lowest id, or the active controller if none runs. */
#include <stdio.h>

#include "node/cluster/image/image.h"
#include "node/server/control/control.h"
#include "node/server/node.h"
#include "node/server/observe/endpoints/scrape.h"

enum { PARTITIONS_A_PIECE = 64 };

/* ---- brokers ---- */

static bool is_deputy(const struct scrape *s) {
    int32_t lowest = -1;
    for (int32_t i = 0; i < image_brokers_n(s->image); i++) {
        const struct broker *b = image_broker_at(s->image, i);
        if (!b->fenced && (lowest < 0 || b->id < lowest)) lowest = b->id;
    }
    if (lowest >= 0) return lowest == s->node->id && s->open;

    struct kraft_status quorum;
    kraft_look(s->node->control->kraft, &quorum);
    return quorum.active;
}

static void add_broker_count(struct scrape *s) {
    int64_t running = 0;
    for (int32_t i = 0; i < image_brokers_n(s->image); i++) running += !image_broker_at(s->image, i)->fenced;
    metric_one(&s->out, METRIC_EXPORTER_BROKERS, (double)running);
}

/* By its first listener for clients. */
static void add_broker_info(struct scrape *s) {
    const struct broker *b = image_broker(s->image, s->node->id);
    char id[16], address[CLIENT_HOST_MAX + 16];
    if (!b || !b->endpoints_n) return;
    const struct endpoint *e = &b->endpoints[0];
    snprintf(id, sizeof id, "%d", b->id);
    snprintf(address, sizeof address, strchr(e->host, ':') ? "[%s]:%d" : "%s:%d", e->host, e->port);
    const struct metric_label labels[] = {{"id", kstr_of(id)}, {"address", kstr_of(address)}, {0}};
    metric_head(&s->out, METRIC_EXPORTER_BROKER_INFO);
    metric_int(&s->out, METRIC_EXPORTER_BROKER_INFO, labels, 1);
}

bool scrape_exporter_brokers(struct scrape *s) {
    if (is_deputy(s)) add_broker_count(s);
    add_broker_info(s);
    return false;
}

/* ---- partitions ---- */

static void find_reported_partitions(struct scrape *s) {
    bool has_leaderless = is_deputy(s);
    pmap_each (const struct topic, t, &s->image->topics_by_name)
        for (int32_t i = 0; i < t->partitions_n; i++) {
            const struct partition *p = topic_partition(t, i);
            if (p && (p->leader == NO_LEADER ? has_leaderless : p->leader == s->node->id && s->open))
                vec_push(&s->reported, (struct reported_partition){t, i});
        }
}

/* -1: the family has no sample for this partition. */
static int64_t value_of(const struct reported_partition *reported, enum metric_id id) {
    const struct partition *p = topic_partition(reported->topic, reported->index);
    switch (id) {
    case METRIC_EXPORTER_PARTITIONS: return reported->index ? -1 : reported->topic->partitions_n;
    case METRIC_EXPORTER_LEADER: return p->leader == NO_LEADER ? -1 : p->leader;
    case METRIC_EXPORTER_REPLICAS: return p->replicas_n;
    case METRIC_EXPORTER_ISR: return p->isr_n;
    case METRIC_EXPORTER_PREFERRED: return p->replicas_n && p->leader == p->replicas[0];
    default: return p->isr_n < p->replicas_n;
    }
}

bool scrape_exporter_partitions(struct scrape *s) {
    static const enum metric_id families[] = {METRIC_EXPORTER_PARTITIONS, METRIC_EXPORTER_LEADER,
                                              METRIC_EXPORTER_REPLICAS,   METRIC_EXPORTER_ISR,
                                              METRIC_EXPORTER_PREFERRED,  METRIC_EXPORTER_UNDER};
    enum metric_id id = families[s->family];
    if (s->at == 0 && s->family == 0) find_reported_partitions(s);
    if (s->at == 0) metric_head(&s->out, id);

    for (int n = 0; n < PARTITIONS_A_PIECE && s->at < (size_t)s->reported.n; n++) {
        const struct reported_partition *reported = &s->reported.at[s->at++];
        char number[16];
        snprintf(number, sizeof number, "%d", reported->index);
        struct metric_label labels[] = {{"topic", {reported->topic->name, reported->topic->name_len}},
                                        {"partition", kstr_of(number)},
                                        {0}};
        if (id == METRIC_EXPORTER_PARTITIONS) labels[1].name = NULL;

        int64_t value = value_of(reported, id);
        if (value >= 0) metric_int(&s->out, id, labels, value);
    }
    if (s->at < (size_t)s->reported.n) return true;
    s->at = 0;
    return ++s->family < (int)(sizeof families / sizeof *families);
}
