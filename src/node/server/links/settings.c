/* The verbs `create` and `alter`. No settings are stored before the source has answered with them. */
#include "base/io/clock.h"
#include "base/secret.h"
#include "client/text/alternatives.h"
#include "node/server/links/verb.h"
#include "node/server/links/visibility.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"

enum { TEXT_MAX = 8000 }; /* the longest address list or expression, in bytes */

static bool take_text(struct verb *v, struct kstr given, const char **to) {
    if (given.len > TEXT_MAX)
        return work_fail(&v->work, KERR_INVALID_REQUEST,
                         "An address list or expression is longer than %d bytes.", TEXT_MAX);
    if (given.len >= 0) *to = work_text(&v->arena, given);
    return true;
}

static bool check_addresses(struct work *w, const char *list) {
    int n = 0;
    for (; *(list += strspn(list, ", ")); n++) {
        size_t len = strcspn(list, ", ");
        struct client_address address;
        if (client_address_parse(list, len, &address))
            return work_fail(w, KERR_INVALID_REQUEST,
                             "'%.*s' is not an address: expected HOST:PORT, or several separated by commas.",
                             len < CLIENT_HOST_MAX ? (int)len : CLIENT_HOST_MAX, list);
        list += len;
    }
    return n || work_fail(w, KERR_INVALID_REQUEST, "The link needs the address of its source, as HOST:PORT.");
}

/* Any broker may come to drive the link, and to lead its mirrors. */
static bool check_brokers(struct work *w, const char *failing) {
    int32_t older = work_older_broker(w);
    return older < 0 ||
           work_fail(
               w, KERR_POLICY_VIOLATION,
               "Broker %d runs Apache Kafka or an older ottla, which %s. Upgrade it first, or unregister "
               "it if it is gone.",
               older, failing);
}

static bool check_acls_can_hold(struct work *w) {
    if (!access_on(w->task->node)) return work_fail(w, KERR_SECURITY_DISABLED, ACLS_NEED_AUTHORIZER);
    return check_brokers(w, "would let copied ACLs reach this cluster's own topics");
}

static bool take_settings(struct verb *v, struct link_config *link) {
    const struct alter_link_request *in = v->in;
    if (in->acls > 0 && !check_acls_can_hold(&v->work)) return false;
    if (verb_gives_references(v) && !check_brokers(&v->work, "cannot resolve references to secrets"))
        return false;

    if (in->acls >= 0) link->acls = in->acls;
    if (in->throttle >= 0) link->throttle = in->throttle;
    if (in->properties_n >= 0) link->properties = verb_properties(v);

    if (in->source_cluster_id.len > 0 && !*link->source_cluster_id)
        link->source_cluster_id = work_text(&v->arena, in->source_cluster_id);
    if (in->source_cluster_id.len > 0 && !kstr_is(in->source_cluster_id, link->source_cluster_id))
        return work_fail(
            &v->work, KERR_INCONSISTENT_CLUSTER_ID,
            "The link's source is the cluster %.100s. To mirror a different cluster, create a new link.",
            link->source_cluster_id);

    /* The remembered brokers would answer in the place of a wrong address, or belong to another listener. */
    if (in->source.len >= 0) link->brokers = "";

    return link->properties && take_text(v, in->source, &link->source) &&
           take_text(v, in->topic_pattern, &link->topics) && take_text(v, in->group_pattern, &link->groups) &&
           check_addresses(&v->work, link->source);
}

/* Whichever cluster answers is compared here, to be able to say what is wrong with it. */
static bool try_source(struct verb *v, struct link_config *link) {
    struct work *w = &v->work;
    struct link_config any_cluster = *link;
    any_cluster.source_cluster_id = "";
    if (!work_open_source(w, &any_cluster) || !verb_reach_source(v)) return false;

    const char *id = work_text(&v->arena, w->metadata->cluster_id);
    const char *wanted = link->source_cluster_id;
    if (!strcmp(id, w->task->node->cluster_id))
        return work_fail(w, KERR_INVALID_REQUEST,
                         "The source has this cluster's own id, %s. A link needs another cluster.", id);
    if (*wanted && strcmp(id, wanted) != 0)
        return work_fail(w, KERR_INCONSISTENT_CLUSTER_ID, "%.200s is the cluster %.100s, not %.100s.",
                         link->source, id, wanted);

    const char *brokers = work_source_brokers(w, link->brokers);
    if (brokers) link->brokers = brokers;
    link->source_cluster_id = id;
    return true;
}

/* Says what the link will copy. */
static void list_topics(struct verb *v) {
    struct work *w = &v->work;
    struct image *image = node_image(w->task->node);

    for (const source_topic *t = w->metadata->topics; t < w->metadata->topics + w->metadata->topics_n; t++) {
        if (!topics_chooses(w, t)) continue;
        struct alter_link_response_effect *effect = verb_add_effect(v, t->name);
        if (image_topic_by_name(image, t->name.s, (size_t)t->name.len))
            effect->note = KSTR("left alone: this cluster has a topic of this name already");
    }

    image_unref(image);
    if (!v->effects.n)
        verb_warn(
            v, "No topic at the source matches the link yet. Matching topics are copied when they appear.");
}

static void offer_nearest_topic(struct verb *v, const char *text) {
    const char *offer = alternatives_offer_topic(&v->arena, text, v->work.metadata, 1);
    if (*offer) verb_warn(v, "The source has no topic '%.249s'%s", text, offer);
}

/* The client can tell what matches nothing, but it does not know the source's other topics. */
static void offer_nearest_topics(struct verb *v, const char *pattern) {
    struct alternatives unmatched = alternatives_split(pattern);
    if (*pattern && !unmatched.n && !v->effects.n) offer_nearest_topic(v, pattern);

    for (int i = 0; i < v->effects.n && unmatched.n; i++)
        alternatives_remove_matching(&unmatched, work_text(&v->arena, v->effects.at[i].name));
    vec_each (alternative, &unmatched) offer_nearest_topic(v, alternative->text);
    alternatives_free(&unmatched);
}

bool verb_create(struct verb *v) {
    struct work *w = &v->work;
    struct link_config link = {.name = w->name,
                               .id = verb_new_id(v),
                               .state = LINK_RUNNING,
                               .source = "",
                               .source_cluster_id = "",
                               .brokers = "",
                               .topics = "",
                               .groups = "",
                               .properties = ""};

    /* `reverse` puts the new link in the place of the ended one that it leaves behind. */
    bool exists = work_refresh(w);
    bool replaces = exists && w->link.state == LINK_ENDED && v->in->force && v->in->source_cluster_id.len > 0;
    work_clear(w);
    if (exists && !replaces)
        return work_fail(w, KERR_DUPLICATE_RESOURCE, "There is already a link named '%s'.", w->name);
    if (!take_settings(v, &link) || !try_source(v, &link)) return false;
    list_topics(v);
    offer_nearest_topics(v, link.topics);

    w->link = link;
    w->topics_n = 0;
    verb_preview_acls(v, false);
    visibility_warn(v);
    services_warn_of_rights(v);
    services_warn_of_state(v, false);

    struct alter_mirrors_request *q = change_begin(w, MIRRORS_CREATE_LINK, -1);
    change_set_link(w, q, &link);
    q->replace = replaces;
    q->validate_only = v->in->validate_only;
    return change_apply(w, q);
}

bool verb_check_login_stays(struct verb *v, const char *usual) {
    const struct alter_link_request *in = v->in;
    bool goes_elsewhere = in->source.len >= 0 && !kstr_is(in->source, usual);
    if (!goes_elsewhere || in->properties_n >= 0 || !strstr(v->work.link.properties, "sasl.")) return true;

    return work_fail(&v->work, KERR_POLICY_VIOLATION,
                     "The link's stored login is not sent to another address. Specify the login again with "
                     "the new address.");
}

/* The source need not be reachable for that change. */
static void preview_changed_acls(struct verb *v, const struct link_config *link) {
    enum { PREVIEW_MS = 5000 };
    struct work *w = &v->work;
    const struct alter_link_request *in = v->in;
    bool changes_them = in->acls > 0 || in->topic_pattern.len >= 0 || in->group_pattern.len >= 0;
    if (!link->acls || link->state >= LINK_ENDING || !changes_them) return;

    int64_t deadline_ms = w->deadline_ms;
    w->deadline_ms = clock_mono_ms() + work_timeout(w, PREVIEW_MS);
    w->link = *link;
    if (verb_reach_source(v))
        verb_preview_acls(v, false);
    else
        verb_warn(v, "`ottla link describe` will list the ACLs that are not copied. %s", w->problem);

    work_clear(w);
    w->deadline_ms = deadline_ms;
}

/* Other topics are wanted, or another user logs in. The source need not be reachable for the first. */
static void warn_of_new_view(struct verb *v, bool moves) {
    enum { ASK_MS = 2000 };
    struct work *w = &v->work;
    bool has_new_topics = v->in->topic_pattern.len >= 0;
    if (w->link.state >= LINK_ENDING || (!has_new_topics && !moves)) return;

    int64_t deadline_ms = w->deadline_ms;
    w->deadline_ms = clock_mono_ms() + work_timeout(w, ASK_MS);
    if (w->metadata || work_read_source(w)) visibility_warn(v);
    if (has_new_topics) services_warn_of_state(v, false);

    work_clear(w);
    w->deadline_ms = deadline_ms;
}

bool verb_alter(struct verb *v) {
    struct work *w = &v->work;
    bool moves = v->in->source.len >= 0 || v->in->properties_n >= 0;

    for (;;) {
        struct link_config link = w->link;
        if (!verb_check_login_stays(v, link.source)) return false;
        if (!take_settings(v, &link)) return false;

        /* Other settings can change while the source is unreachable. Opening it checks the expressions. */
        if (!(moves ? try_source(v, &link) : work_open_source(w, &link))) return false;

        struct alter_mirrors_request *q = change_begin(w, MIRRORS_CHANGE_LINK, -1);
        change_set_link(w, q, &link);
        q->validate_only = v->in->validate_only;
        bool same = link.acls == w->link.acls && link.throttle == w->link.throttle &&
                    !strcmp(link.source, w->link.source) && !strcmp(link.topics, w->link.topics) &&
                    !strcmp(link.groups, w->link.groups) && !strcmp(link.properties, w->link.properties);

        if (same || change_apply(w, q)) {
            warn_of_new_view(v, moves);
            preview_changed_acls(v, &link);
            return true;
        }
        if (w->error != KERR_INVALID_UPDATE_VERSION || !work_retry(w) || !work_refresh(w)) return false;
    }
}
