/* Warns about mirrors of the topics in which ottla's services keep their state. A link has such a mirror if
 * it does not recognize the connectors' topics, if --topics lists them, or if an earlier release has made it.
 * They need more than others:
 *
 * 1. At the source, a rule for "*" does not show them. A link would leave them out in silence.
 * 2. Those of connectors hold passwords, and only a claim keeps this cluster's wildcards away from them.
 * 3. This cluster's services ignore them while they are mirrors, and have their content
 *    afterwards. So whoever may write them at the source decides what can be resumed here. */
#include "api/describe_acls.h"
#include "api/describe_causes.h"
#include "api/describe_configs.h"
#include "base/io/clock.h"
#include "client/service_copy/renamed.h"
#include "client/state/topics.h"
#include "kafka/config/config.h"
#include "kafka/config/state_keys.h"
#include "kafka/security/own_names.h"
#include "node/server/links/source.h"
#include "node/server/links/verb.h"
#include "node/server/node.h"

enum { ASK_MS = 5000, CLAIMS_MAX = 30 };

struct names {
    VEC_OF(const char *);
};

static bool has_name(struct names *names, const char *name) {
    vec_each (listed, names)
        if (!strcmp(*listed, name)) return true;
    return false;
}

static void add_name(struct names *names, const char *name) {
    if (!has_name(names, name)) vec_push(names, name);
}

static bool is_mirror(const struct work *w, const char *name) {
    const struct linked_topic *t = work_topic(w, kstr_of(name));
    return t && mirror_state_is_mirror(t->mirror.state);
}

/* If the source has it, and shows it. */
static bool is_to_mirror(const struct work *w, const char *name) {
    return topics_chooses_name(w, kstr_of(name)) && !image_topic_by_name(w->image, name, strlen(name));
}

static bool is_claim_on_topic(const struct acl_rule *rule) {
    return rule->type == ACL_TOPIC && rule->pattern == ACL_LITERAL && acl_is_claim(rule);
}

/* ---- 1 and 2 ---- */

/* NULL: the source does not report it. Without an answer the verb continues, because these are only
 * warnings. */
static void *ask(struct work *w, int16_t key, const void *request) {
    struct broker_call call = {.key = key, .is_probe = true, .request = request, .arena = &w->scratch};
    int64_t until_ms = clock_mono_ms() + work_timeout(w, ASK_MS);
    return link_brokers_ask_any(w->source, &call, until_ms) ? NULL : call.response;
}

const struct describe_causes_response *services_ask_rights(struct work *w, const char *topic) {
    struct describe_causes_request q;
    describe_causes_request_init(&q);
    q.rights_on.resource_type = ACL_TOPIC;
    q.rights_on.name = kstr_of(topic);
    return ask(w, API_DESCRIBE_CAUSES, &q);
}

/* configs: only those with the connectors' configurations, which the claim's principal names. */
static void add_claimed_at_source(struct work *w, struct names *names, struct names *configs) {
    const struct describe_acls_request q = {.resource_type_filter = ACL_TOPIC,
                                            .resource_name_filter = KSTR_NULL,
                                            .pattern_type_filter = ACL_LITERAL,
                                            .principal_filter = KSTR_NULL,
                                            .host_filter = KSTR_NULL,
                                            .operation = ACL_DESCRIBE,
                                            .permission_type = ACL_ALLOW};
    const struct describe_acls_response *r = ask(w, API_DESCRIBE_ACLS, &q);

    for (int32_t i = 0; r && i < r->resources_n && names->n < CLAIMS_MAX; i++)
        for (int32_t k = 0; k < r->resources[i].acls_n; k++) {
            struct acl_rule rule = {.principal = work_text(&w->scratch, r->resources[i].acls[k].principal),
                                    .permission = ACL_ALLOW};
            if (!acl_is_claim(&rule)) continue;

            add_name(names, work_text(&w->scratch, r->resources[i].resource_name));
            if (configs->n < CLAIMS_MAX) add_name(configs, rule.principal + strlen(CLAIM_PRINCIPAL));
        }
}

static bool is_claimed_here(const struct work *w, const char *name) {
    pmap_each (const struct acl, acl, &w->image->acls) {
        struct acl_rule rule = image_acl_rule(acl);
        if (is_claim_on_topic(&rule) && !strcmp(rule.resource, name)) return true;
    }
    return false;
}

static void warn_of_rights_on(struct verb *v, const char *name, bool has_passwords) {
    struct work *w = &v->work;
    bool is_copied = is_mirror(w, name) || is_to_mirror(w, name);
    if (!is_copied && !work_topic(w, kstr_of(name))) return;

    const struct describe_causes_response *r = services_ask_rights(w, name);
    if (!r || r->ownership != OWNERSHIP_OWN) return;
    if (!strcmp(name, SQL_CATALOG_TOPIC) && !r->has_sql_catalog) return;

    if (!(r->authorized_operations & 1 << ACL_READ))
        verb_warn(
            v,
            "If the source has the topic '%s', it is left out: ottla's services rely on it, so it takes "
            "a rule that names it. There, run: " LINK_GRANT,
            name, work_text(&w->scratch, r->principal_name), name);
    else if (is_copied && has_passwords && !w->link.acls && !own_name_find(ACL_TOPIC, kstr_of(name), NULL) &&
             !is_claimed_here(w, name))
        verb_warn(v,
                  "'%s' may hold the passwords of connectors, and here a rule for * shows them. Use --acls, "
                  "or run here: ottla acl add " CLAIM_PRINCIPAL "%s describe topic %s",
                  name, name, name);
}

void services_warn_of_rights(struct verb *v) {
    struct work *w = &v->work;
    const struct describe_causes_response *source = services_ask_rights(w, ALERTS_TOPIC);
    if (!source || source->ownership != OWNERSHIP_OWN) return;

    /* Only who may describe the cluster sees the claims. Otherwise Kafka Connect's usual names must do. */
    struct names names = {0}, configs = {0};
    const char *const usual[] = {state_topics[STATE_CONNECT_CONFIGS].name,
                                 state_topics[STATE_CONNECT_OFFSETS].name,
                                 SQL_QUERIES_TOPIC,
                                 SQL_CATALOG_TOPIC,
                                 ALERTS_TOPIC,
                                 "connect-configs",
                                 "connect-offsets",
                                 "connect-status"};
    for (size_t i = 0; i < sizeof usual / sizeof *usual; i++) add_name(&names, usual[i]);
    add_name(&configs, "connect-configs");
    if (!source->partial) add_claimed_at_source(w, &names, &configs);

    vec_each (name, &names) warn_of_rights_on(v, *name, has_name(&configs, *name));
    vec_free(&names);
    vec_free(&configs);
}

bool services_fail_if_hidden(struct work *w, const struct linked_topic *t) {
    const struct describe_causes_response *r = services_ask_rights(w, t->topic->name);
    if (!r || r->authorized_operations & 1 << ACL_DESCRIBE) return true;

    const char *user = r->principal_name.len > 0 ? work_text(&w->scratch, r->principal_name) : "USER";
    return work_fail(w, KERR_TOPIC_AUTHORIZATION_FAILED,
                     "The link's user may no longer see '%s' at the source. There, run: " LINK_GRANT,
                     t->topic->name, user, t->topic->name);
}

/* ---- 3 ---- */

static void warn_of_state_in(struct verb *v, bool ends, const char *name, const char *what) {
    const struct work *w = &v->work;
    if (ends && is_mirror(w, name) && verb_concerns(v, work_topic(w, kstr_of(name))))
        verb_warn(v, "With the end of the mirror '%s', the source's %s.", name, what);
    if (!ends && (is_mirror(w, name) || is_to_mirror(w, name)))
        verb_warn(v,
                  "The link mirrors '%s' if the source has it. That has no effect until a promotion or "
                  "failover. Then the source's %s.",
                  name, what);
}

/* Rule 4 of client/service_copy/renamed.h: a marked topic gets a mirror if --topics lists it. */
static void warn_of_listed_state(struct verb *v) {
    struct work *w = &v->work;
    if (!w->metadata) return;

    struct kstr key = KSTR(STATE_MARK_KEY);
    struct describe_configs_request request = {
        .resources = work_array(&w->scratch, w->metadata->topics_n, sizeof *request.resources)};
    for (const source_topic *t = w->metadata->topics; t < w->metadata->topics + w->metadata->topics_n; t++)
        if (t->name.len > 0 && renamed_is_listed(w->topic_pattern_text, t->name))
            request.resources[request.resources_n++] =
                (typeof(*request.resources)){CONFIG_TOPIC, t->name, &key, 1};

    const struct describe_configs_response *r =
        request.resources_n ? ask(w, API_DESCRIBE_CONFIGS, &request) : NULL;
    for (int32_t i = 0; r && i < r->results_n; i++)
        for (int32_t k = 0; k < r->results[i].configs_n; k++)
            if (state_config_is_mark(r->results[i].configs[k].name, r->results[i].configs[k].value))
                verb_warn(v, "'%s' " RENAMED_COPIED ".", work_text(&w->scratch, r->results[i].resource_name));
}

/* A mirror has its source's mark, even if it is older than that. */
static void warn_of_marked_mirrors(struct verb *v) {
    const struct work *w = &v->work;
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        const struct config_set *configs =
            image_configs(w->image, CONFIG_TOPIC, t->topic->name, (size_t)t->topic->name_len);
        const char *mark = configs ? config_set_get(configs, STATE_MARK_KEY) : NULL;
        bool is_ending = mirror_state_is_mirror(t->mirror.state) && verb_concerns(v, t);
        if (is_ending && mark && state_config_is_mark(KSTR(STATE_MARK_KEY), kstr_of(mark)))
            verb_warn(v, "'%s' " RENAMED_COPIED ".", t->topic->name);
    }
}

void services_warn_of_state(struct verb *v, bool ends) {
    const struct work *w = &v->work;

    /* A separate web process is known only by its claims. */
    struct names configs = {0};
    const char *configured = config_raw(w->task->node->config, "ottla.connect.config.storage.topic");
    add_name(&configs, configured ? configured : state_topics[STATE_CONNECT_CONFIGS].name);
    pmap_each (const struct acl, acl, &w->image->acls) {
        struct acl_rule rule = image_acl_rule(acl);
        if (is_claim_on_topic(&rule) && !strcmp(rule.principal + strlen(CLAIM_PRINCIPAL), rule.resource))
            add_name(&configs, rule.resource);
    }

    vec_each (name, &configs)
        warn_of_state_in(v, ends, *name,
                         "connectors wait here to be resumed, with the rights of this cluster's workers");
    warn_of_state_in(v, ends, ALERTS_TOPIC, "silences and settings of alerts apply here");
    vec_free(&configs);

    if (ends)
        warn_of_marked_mirrors(v);
    else
        warn_of_listed_state(v);
    vec_each (topic, &v->work.connect_topics)
        if (!topic->is_carried) verb_warn(v, "'%s' is left out: " RENAMED_LEFT_OUT ".", topic->name);

    if (topics_leave_out_schemas(w))
        verb_warn(v,
                  "--topics does not match '%s', so the source's schemas are not copied. Records that use "
                  "them cannot be decoded here.",
                  state_topics[STATE_SCHEMAS].name);
}
