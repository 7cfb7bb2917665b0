#include "node/server/links/visibility.h"

#include "api/describe_causes.h"
#include "api/describe_cluster.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/admin/send.h"
#include "client/service_copy/hidden.h"
#include "kafka/wire/acl.h"
#include "node/server/links/carrier.h"
#include "node/server/links/source.h"

#define HIDDEN_REASON "an ACL hides it from the link's user, so it is not known whether the source has it"

enum { CHECK_MS = 30000, REFUSED_MS = 3600 * 1000, NAMES_MAX = 1000, WARNINGS_MAX = 20 };

/* ---- hidden topics ---- */

static bool is_missing(void *context, const char *name) {
    const struct work *w = context;
    struct kstr topic = kstr_of(name);
    return topics_chooses_name(w, topic) && !work_source_topic(w, topic) && !work_topic(w, topic);
}

/* The source would count a refusal against the link, so it is asked for the rights first. */
static int16_t list_suspects(struct work *w, struct admin *source, struct hidden_topics *topics) {
    struct describe_cluster_request request;
    struct describe_cluster_response response;
    describe_cluster_request_init(&request);
    request.include_cluster_authorized_operations = true;

    bool is_known = !admin_send(source, API_DESCRIBE_CLUSTER, &request, &response) && !response.error_code &&
                    response.cluster_authorized_operations >= 0;
    if (is_known && !(response.cluster_authorized_operations & 1 << ACL_DESCRIBE))
        return KERR_CLUSTER_AUTHORIZATION_FAILED;
    return hidden_topics_suspect(source, &(struct hidden_selection){w->topic_pattern_text, is_missing, w},
                                 topics);
}

void visibility_free(struct hidden_watch *watch) {
    vec_each (name, &watch->names) free(*name);
    vec_free(&watch->names);
}

/* The source may log a refusal for each hidden topic, so it is asked only when its ACLs or the suspects
 * change. */
static int16_t check_source(struct hidden_watch *watch, struct work *w) {
    struct link_cluster source;
    struct hidden_topics topics = {0};
    link_cluster_open(&source, w, true);

    int16_t code = list_suspects(w, &source.services.admin, &topics);
    bool has_changed = !code && topics.digest != watch->digest;
    if (has_changed) code = hidden_topics_confirm(&source.services.admin, &topics);

    if (has_changed && !code) {
        visibility_free(watch);
        watch->digest = topics.digest;
        for (int32_t i = 0; i < topics.n && i < NAMES_MAX; i++)
            vec_push(&watch->names,
                     xasprintf("%.249s%s", topics.at[i].name, topics.at[i].is_prefix ? "*" : ""));
    }
    link_cluster_close(&source);
    return code;
}

void visibility_follow(struct hidden_watch *watch, struct work *w, struct left_topics *left) {
    if (clock_mono_ms() >= watch->due_ms) {
        int16_t code = check_source(watch, w);
        bool is_lasting = code == KERR_SECURITY_DISABLED || code == KERR_CLUSTER_AUTHORIZATION_FAILED;
        watch->due_ms = clock_mono_ms() + (is_lasting ? REFUSED_MS : CHECK_MS);
    }

    vec_each (name, &watch->names)
        if (!work_source_topic(w, kstr_of(*name)))
            vec_push(left, (struct left_topic){*name, HIDDEN_REASON, .is_own = true});
}

static void warn_of_hidden_topics(struct verb *v) {
    struct hidden_watch watch = {0};
    int16_t code = check_source(&watch, &v->work);

    /* A name of a list that is missing at the source gets a warning of its own. */
    if (code == KERR_CLUSTER_AUTHORIZATION_FAILED && !hidden_pattern_is_list(v->work.topic_pattern_text))
        verb_warn(v, "The link cannot check whether an ACL hides topics from its user. At the source, allow "
                     "that user to describe the cluster.");

    for (int i = 0; i < watch.names.n && i < WARNINGS_MAX; i++)
        verb_warn(v,
                  "An ACL at the source hides '%s' from the link's user, so it is not copied if it exists. "
                  "Change the ACL, or leave the topic out with --topics.",
                  watch.names.at[i]);
    if (watch.names.n > WARNINGS_MAX)
        verb_warn(v, "The same applies to %d more topics.", watch.names.n - WARNINGS_MAX);
    visibility_free(&watch);
}

/* ---- commits ---- */

/* Apache Kafka has only Metadata for this. In doubt, the user may read it. */
static bool may_read_commits(struct work *w) {
    const struct describe_causes_response *rights = services_ask_rights(w, SOURCE_OFFSETS_TOPIC);
    if (rights && rights->authorized_operations >= 0) return rights->authorized_operations & 1 << ACL_READ;

    struct link_cluster source;
    struct metadata_request_metadata_request_topic topic = {.name = KSTR(SOURCE_OFFSETS_TOPIC)};
    struct metadata_request request = {
        .topics = &topic, .topics_n = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;
    link_cluster_open(&source, w, true);

    bool may_read = true;
    if (!admin_send(&source.services.admin, API_METADATA, &request, &response) && response.topics_n == 1) {
        int32_t operations = response.topics->topic_authorized_operations;
        may_read = response.topics->error_code != KERR_TOPIC_AUTHORIZATION_FAILED &&
                   (response.topics->error_code || operations < 0 || operations & 1 << ACL_READ);
    }
    link_cluster_close(&source);
    return may_read;
}

void visibility_warn(struct verb *v) {
    if (!v->named.count) warn_of_hidden_topics(v);
    if (may_read_commits(&v->work)) return;

    verb_warn(v,
              "The link's user may not read '" SOURCE_OFFSETS_TOPIC "' at the source, so a promotion can "
              "miss commits, and groups that commit in transactions can skip input after a failover. There, "
              "run: " LINK_GRANT,
              "USER", SOURCE_OFFSETS_TOPIC);
}
