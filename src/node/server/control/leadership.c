#include "node/server/control/leadership.h"

#include "api/describe_causes.h"
#include "base/id_list.h"
#include "base/number.h"
#include "base/sort.h"
#include "node/cluster/image/ranking.h"
#include "node/server/network/request.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"

typedef struct describe_causes_response_leadership leadership;
typedef struct describe_causes_response_handover handover;

static bool sees_topic(struct request *r, struct kstr name) {
    return access_allowed_quietly(r, ACL_DESCRIBE, ACL_TOPIC, name);
}

/* ---- the settings ---- */

static bool add_maintenance(struct request *r, leadership *out) {
    const struct config_set *keys = image_configs(request_image(r), CONFIG_BROKER, "", 0);
    if (!keys) return true;
    out->maintenance = request_array(r, (size_t)keys->n + 1, sizeof *out->maintenance);
    if (!out->maintenance) return false;

    for (const struct config_entry *key = keys->entries; key < keys->entries + keys->n; key++) {
        struct describe_causes_response_maintenance one = {.broker = maintenance_broker_of(key->name)};
        if (one.broker < 0) continue;

        number_parse(kstr_of(key->value), 0, INT64_MAX, &one.since_ms); /* Apache Kafka stores any value */
        out->maintenance[out->maintenance_n++] = one;
    }
    sort_by(out->maintenance, out->maintenance_n, broker);
    return true;
}

static bool add_slow_brokers(struct request *r, leadership *out) {
    const struct image *image = request_image(r);
    if (!image_has_slow_marks(image) || !image_brokers_report_delays(image)) return true;
    out->slow = request_array(r, (size_t)image_brokers_n(image) + 1, sizeof *out->slow);
    if (!out->slow) return false;

    for (int32_t i = 0; i < image_brokers_n(image); i++) {
        int32_t id = image_broker_at(image, i)->id;
        struct slow_mark m = image_slow_mark(image, id);
        if (m.state == SLOW_NOT) continue;

        out->slow[out->slow_n++] = (struct describe_causes_response_slow_broker){
            id,         (int8_t)m.state, (int8_t)m.evidence.cause, m.evidence.delay_ms, m.evidence.usual_ms,
            m.since_ms, m.relapses};
    }
    return true;
}

static bool add_racks(struct request *r, leadership *out) {
    const struct image *image = request_image(r);
    out->topic_racks = request_array(r, image->configs.count + 1, sizeof *out->topic_racks);
    out->broker_racks = request_array(r, (size_t)image_brokers_n(image) + 1, sizeof *out->broker_racks);
    if (!out->topic_racks || !out->broker_racks) return false;

    pmap_each (const struct config_set, set, &image->configs) {
        struct kstr name = kstr_of(set->resource), racks = kstr_of(config_set_get(set, LEADER_RACKS_KEY));
        if (racks.len < 0) continue;

        bool is_default = set->type == CONFIG_BROKER && name.len == 0;
        if (is_default || (set->type == CONFIG_TOPIC && sees_topic(r, name)))
            out->topic_racks[out->topic_racks_n++] =
                (struct describe_causes_response_topic_racks){name, racks};
    }
    sort_by(out->topic_racks, out->topic_racks_n, topic);

    /* Metadata has the racks too, but not those of brokers that are down. */
    for (int32_t i = 0; out->topic_racks_n > 0 && i < image_brokers_n(image); i++) {
        const struct broker *b = image_broker_at(image, i);
        if (b->rack)
            out->broker_racks[out->broker_racks_n++] =
                (struct describe_causes_response_broker_rack){b->id, kstr_of(b->rack)};
    }
    return true;
}

/* ---- one broker's handover ---- */

/* Before metadata.version 3.7 controllers do not register, but one that is also a broker does as that. */
static bool add_ranking_nodes(struct request *r, leadership *out) {
    const struct image *image = request_image(r);
    size_t most = (size_t)image_controllers_n(image) + (size_t)image_brokers_n(image);
    out->ranking_nodes = request_array(r, most + 1, sizeof *out->ranking_nodes);
    if (!out->ranking_nodes) return false;

    for (int32_t i = 0; i < image_controllers_n(image); i++) {
        const struct controller_node *c = image_controller_at(image, i);
        if (features_have_ranking(c->features, c->features_n))
            out->ranking_nodes[out->ranking_nodes_n++] = c->id;
    }
    for (int32_t i = 0; i < image_brokers_n(image); i++) {
        const struct broker *b = image_broker_at(image, i);
        if (!image_controller(image, b->id) && features_have_ranking(b->features, b->features_n))
            out->ranking_nodes[out->ranking_nodes_n++] = b->id;
    }
    return true;
}

/* Other brokers in maintenance count as stopped, because they may be at any moment. */
static bool is_needed(const struct image *image, const struct partition *p, int32_t broker, int64_t min_isr) {
    if (!id_list_has(p->isr, p->isr_n, broker)) return false;

    int32_t others = 0;
    for (int32_t i = 0; i < p->isr_n; i++)
        others += p->isr[i] != broker && !image_has_in_maintenance(image, p->isr[i]);
    return others < (min_isr < p->replicas_n ? min_isr : p->replicas_n);
}

static void count_topic(struct request *r, const struct topic *t, int32_t broker, int64_t min_isr,
                        handover *out) {
    const struct image *image = request_image(r);
    struct ranking ranking = ranking_of_topic(image, t);
    number_parse(kstr_of(image_config(image, CONFIG_TOPIC, t->name, "min.insync.replicas")), 1, INT32_MAX,
                 &min_isr);

    int32_t needed = 0;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct partition *p = topic_partition(t, i);
        if (!p) continue;

        needed += is_needed(image, p, broker, min_isr);
        if (p->leader != broker) continue;
        out->leads++;
        out->outranked += ranking_outranks_leader(&ranking, broker, p->isr, p->isr_n);
    }

    struct kstr name = {t->name, t->name_len};
    out->needed += needed;
    if (needed > 0 && out->needed_topic.len < 0 && sees_topic(r, name)) out->needed_topic = name;
}

static void add_handover(struct request *r, int32_t broker, handover *out) {
    const struct image *image = request_image(r);
    const struct broker *b = image_broker(image, broker);
    *out = (handover){.is_registered = b != NULL, .is_fenced = b && b->fenced, .needed_topic = KSTR_NULL};

    struct config *config = node_config(r->node);
    int64_t default_min_isr = config_int(config, CFG_MIN_INSYNC_REPLICAS);
    config_unref(config);

    pmap_each (const struct topic, t, &image->topics_by_id) count_topic(r, t, broker, default_min_isr, out);
}

bool leadership_describe(struct request *r, const struct describe_causes_request *in, leadership *out) {
    out->is_known = true;
    if (!add_maintenance(r, out) || !add_slow_brokers(r, out) || (in->wants_racks && !add_racks(r, out)))
        return false;
    if (in->handover_of < 0) return true;

    add_handover(r, in->handover_of, &out->handover);
    return add_ranking_nodes(r, out);
}
