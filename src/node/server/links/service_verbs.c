/* What the verbs do with connectors, queries, alerts and share groups (src/client/service_copy/README.md).
 * None of it can fail a verb: the records matter more. What goes wrong is a warning, and `ottla cluster
 * resume` tries again.
 *
 * In this cluster it acts with the node's login. That lends no right, because a verb takes Alter on the
 * cluster, and because nothing starts before somebody resumes it with a login of their own. */
#include <ctype.h>

#include "base/mem.h"
#include "client/service_copy/arrive.h"
#include "client/service_copy/hold.h"
#include "client/service_copy/missing.h"
#include "kafka/config/own.h"
#include "kafka/link/verbs.h"
#include "node/server/links/carrier.h"
#include "node/server/links/verb.h"
#include "node/server/node.h"

/* A full stop after a command would be copied with it. */
static void add_warning(void *verb, const char *sentence) {
    if (!*sentence) return; /* the source has chosen it */
    verb_warn(verb, "%c%s%s", toupper((unsigned char)*sentence), sentence + 1,
              strstr(sentence, ": ottla ") ? "" : ".");
}

static struct link_cluster *open_cluster(struct verb *v, bool is_source) {
    struct link_cluster *cluster = xmalloc(sizeof *cluster);
    link_cluster_open(cluster, &v->work, is_source);
    cluster->services.warn = add_warning;
    cluster->services.context = v;
    return cluster;
}

static void close_cluster(struct link_cluster *cluster) {
    link_cluster_close(cluster);
    free(cluster);
}

/* ---- with the source ---- */

static void preview_copy(struct verb *v) {
    struct link_cluster *source = open_cluster(v, true);
    struct service_list services;
    services_init(&services);

    if (carrier_read(source, &services))
        verb_warn(v, "It is not known what the link leaves out of the source's services: %s.",
                  source->services.problem.text);
    else
        services_warn_of_uncopied(&source->services, &services);
    services_free(&services);
    close_cluster(source);
}

void services_catch_up(struct verb *v) {
    struct link_cluster *source = open_cluster(v, true), *own = open_cluster(v, false), *failed = NULL;
    struct service_list services;
    services_init(&services);

    /* The arrival names what is missing, if there is one. */
    if (carrier_read(source, &services))
        failed = source;
    else if (carrier_needs_store(&v->work, &services))
        failed = carrier_store_soon(own, &services) ? own : NULL;
    else if (!v->named.count)
        services_warn_of_missing(&source->services, &services, NULL);

    if (failed)
        verb_warn(
            v, "Connectors, queries, alerts and share groups arrive as they were last copied, if at all: %s.",
            failed->services.problem.text);
    services_free(&services);
    close_cluster(source);
    close_cluster(own);
    work_clear(&v->work);
}

void services_stop_at_source(struct verb *v, struct service_list *held) {
    struct link_cluster *source = open_cluster(v, true);
    int status = service_cluster_survey(&source->services);
    if (!status) {
        struct service_selection selection = carrier_selection(source);
        status = services_hand_over(&source->services, v->work.name, &selection, held);
    }

    int counts[SERVICE_KINDS] = {0};
    char words[ARRIVAL_TEXT];
    service_each(service, held) counts[service->kind] += service->state == SERVICE_RUNNING;
    if (*arrival_words(counts, words)) verb_warn(v, "These were stopped in the other cluster: %s.", words);

    if (status)
        verb_warn(
            v,
            "Connectors and queries may keep running in the other cluster: pause them there. The link could "
            "not: %s.",
            source->services.problem.text);
    close_cluster(source);
}

void services_restart_at_source(struct verb *v, const struct service_list *held) {
    if (!held->n) return;

    struct link_cluster *source = open_cluster(v, true);
    if (service_cluster_survey(&source->services) || services_take_back(&source->services, held))
        verb_warn(v,
                  "Connectors and queries are left paused in the other cluster. There, run: " RESUME_COMMAND);
    close_cluster(source);
}

/* ---- in this cluster ---- */

static bool ends_mirror(const struct verb *v, const char *name) {
    const struct linked_topic *t = work_topic(&v->work, kstr_of(name));
    return t && mirror_state_is_mirror(t->mirror.state) && verb_concerns(v, t);
}

struct mirrored_state services_find_mirrored_state(const struct verb *v) {
    const char *configs =
        config_raw(v->work.task->node->config, own_def(OWN_CONNECT_CONFIG_STORAGE_TOPIC)->name);
    return (struct mirrored_state){ends_mirror(v, configs ?: state_topics[STATE_CONNECT_CONFIGS].name),
                                   ends_mirror(v, SQL_QUERIES_TOPIC)};
}

static int hold_mirrored(struct service_cluster *own, struct mirrored_state mirrored) {
    if (!mirrored.has_connectors && !mirrored.has_queries) return 0;
    if (service_cluster_survey(own)) return ADMIN_FAILED;

    if (mirrored.has_connectors &&
        service_cluster_change(own, STATE_CONNECT_CONFIGS, hold_copied_connectors, NULL))
        return ADMIN_FAILED;
    return mirrored.has_queries ? service_cluster_change(own, STATE_QUERIES, hold_copied_queries, NULL) : 0;
}

static bool has_store(const struct work *w) {
    return image_topic_by_name(w->image, SERVICES_TOPIC, strlen(SERVICES_TOPIC));
}

/* A link that has seen no service keeps nothing about its source, which a failover cannot ask. One that
 * logs in there knows that the source has users, and that it may have hidden its services. */
static void warn_without_names(struct verb *v, struct mirrored_state mirrored) {
    bool has_services = has_store(&v->work) || mirrored.has_connectors || mirrored.has_queries;
    if (has_services || v->named.count || !*v->work.link.properties) return;

    verb_warn(v,
              "A link does not copy logins, quotas or the receivers of alerts: set them here, if the source "
              "had any. It has seen no connector, query or alert rule there.");
}

static void receive_services(struct verb *v, struct mirrored_state mirrored) {
    struct work *w = &v->work;
    bool is_dry_run = v->in->validate_only, has_mirrored = mirrored.has_connectors || mirrored.has_queries;
    if (!has_mirrored && !has_store(w)) return;

    struct link_cluster *own = open_cluster(v, false);
    struct arrival arrival = {&own->services, is_dry_run};
    int status = is_dry_run ? 0 : hold_mirrored(&own->services, mirrored);
    if (!status) status = services_arrive_from_store(&arrival, w->name, !v->named.count);

    char words[ARRIVAL_TEXT];
    if (status)
        verb_warn(v, "Not all of the source's services have arrived: %s. To try again, run: " RESUME_COMMAND,
                  own->services.problem.text);
    if (*arrival_words(arrival.arrived, words) || has_mirrored)
        verb_warn(v, "%s paused: %s. To start what ran at the source, run: " RESUME_COMMAND,
                  is_dry_run ? "These would arrive" : "These have arrived",
                  *words ? words : "the source's services");
    close_cluster(own);
}

void services_finish_verb(struct verb *v, struct mirrored_state mirrored) {
    enum link_verb verb = (enum link_verb)v->in->verb;
    bool needs_source = verb == LINK_VERB_PROMOTE || verb == LINK_VERB_REVERSE;
    bool ends_mirrors = needs_source || verb == LINK_VERB_FAILOVER || verb == LINK_VERB_DELETE;

    if (verb == LINK_VERB_CREATE || (needs_source && v->in->validate_only)) preview_copy(v);
    if (verb == LINK_VERB_FAILOVER) warn_without_names(v, mirrored);
    if (ends_mirrors && !(needs_source && v->in->validate_only)) receive_services(v, mirrored);
}
