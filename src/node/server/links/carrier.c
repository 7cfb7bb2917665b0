/* Each round reads the source's services, and brings the store in line with them:
 *
 * 1. A stored position is never ahead of the mirrors. A newer one waits until they reach its ends. The oldest
 *    one that waits is kept, or else a link that always lags would never store any.
 * 2. It also waits for the next round, and the service must then have the same topics. A connector's new
 *    topic becomes known only after its first records.
 * 3. A service for which no position fits yet is stored without one, so that a failover can name it.
 * 4. What is stored of a service stays as it is once one of its mirrors has stopped or ended, or will stop
 *    because the source has deleted the topic.
 * 5. Nothing is stored that was read before a promotion began, or after the link has ended. */
#include "node/server/links/carrier.h"

#include <stdio.h>

#include "api/describe_causes.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "client/service_copy/positions.h"
#include "client/service_copy/read.h"
#include "client/service_copy/store.h"
#include "kafka/config/config.h"
#include "node/server/node.h"

enum {
    SHORTEST_PAUSE_MS = 700, /* between rounds; longer rounds are followed by longer pauses */
    LONGEST_PAUSE_MS = 2000,
    COMPLAIN_MS = 20000, /* longer than the loss of a broker takes to heal */
    ASK_MS = 1000,
    CATCH_UP_MS = 5000,
    CATCH_UP_PAUSE_MS = 50,
};

struct carrier {
    /* The driver's. */
    char source_configs_topic[SERVICE_TOPIC_NAME_SIZE];

    /* These two do not change while the task runs. */
    struct uuid link_id;
    char link[LINK_NAME_MAX + 1];

    /* Under the lock. Whichever of the driver and the task ends last frees it. */
    bool is_running, is_released;
    int64_t failing_ms; /* monotonic: since when no round has succeeded; 0: the last one has */
    int64_t tried_ms;   /* when the last round ended */
    struct state_message problem;
};

/* ---- what the link copies ---- */

void carrier_find_worker_topics(struct work *w) {
    if (!work_source_topic(w, KSTR(SERVICES_TOPIC))) return;

    /* Workers note the names before they create the topics. So it looks only when the topics have changed,
     * and a link that mirrors all of them never waits for the source's store. */
    uint64_t digest = 0;
    bool matters = w->worker_topics[0];
    hashmap_each (const source_topic, topic, &w->source_topics) {
        digest += hash_bytes(topic->name.s, (size_t)topic->name.len, 0);
        matters = matters || (!work_topic(w, topic->name) && topics_chooses(w, topic));
    }
    if (!matters || digest == w->worker_topics_digest) return;
    w->worker_topics_digest = digest;

    struct link_cluster source;
    link_cluster_open(&source, w, true);
    bool is_known = !service_cluster_survey(&source.services) && !source.services.are_notes_unread;
    if (!is_known)
        LOG_LIMITED(LOG_WARN, "link",
                    "link %s: if a separate `ottla web` has renamed the connectors' topics at the source, "
                    "they may be mirrored with their passwords: %s",
                    w->name, source.services.problem.text);

    for (int i = 0; is_known && i < CONNECT_TOPICS; i++) {
        free(w->worker_topics[i]);
        w->worker_topics[i] =
            source.services.has_noted_names ? xstrdup(source.services.connect_topics[i]) : NULL;
    }
    link_cluster_close(&source);
}

static bool copies_topic(void *context, const char *name) {
    const struct work *w = context;
    bool is_to_mirror = w->link.state < LINK_ENDING && pattern_chooses(w->topic_pattern, kstr_of(name)) &&
                        !image_topic_by_name(w->image, name, strlen(name));
    return is_to_mirror || work_topic(w, kstr_of(name));
}

struct service_selection carrier_selection(struct link_cluster *source) {
    struct service_selection selection = {copies_topic, source->work, .has_all_topics = true};
    service_each(topic, &source->services.topics) if (service_cluster_is_application_topic(&source->services,
                                                                                           topic->name) &&
                                                      strncmp(topic->name, "__", 2) != 0)
        selection.has_all_topics &= pattern_chooses(source->work->topic_pattern, kstr_of(topic->name));
    return selection;
}

int carrier_read(struct link_cluster *source, struct service_list *services) {
    if (services_read(&source->services, SERVICES_ALL, services)) return ADMIN_FAILED;

    int kept = 0;
    service_each(service, services) if (service->kind != SERVICE_SHARE ||
                                        pattern_chooses(source->work->group_pattern,
                                                        kstr_of(service_group(services, service))))
        services->at[kept++] = *service;
    services->n = kept;

    if (!services_find(services, SERVICE_MISSING, MISSING_UNREAD "topics"))
        services_add_missing(services, MISSING_NO_SERVICE, "", "");
    struct service_selection selection = carrier_selection(source);
    services_select(services, &selection);
    return 0;
}

bool carrier_needs_store(const struct work *w, const struct service_list *services) {
    return services_count(services, SERVICE_MISSING) < services->n ||
           image_topic_by_name(w->image, SERVICES_TOPIC, strlen(SERVICES_TOPIC));
}

/* ---- the store ---- */

struct storing {
    struct work *work;
    struct uuid fence; /* the link's, before `fresh` was read */
    struct service_list *fresh;
    const struct service_list *waiting; /* rule 1 */
    struct service_ends ends;
    const struct service_cluster *source; /* surveyed after `fresh` was read; NULL in a verb */
};

static bool has_mirror_in_state(const struct work *w, const struct service_copy *service,
                                enum mirror_state state) {
    service_each(topic, &service->topics) {
        const struct linked_topic *t = work_topic(w, kstr_of(*topic));
        if (t && t->mirror.state == state) return true;
    }
    return false;
}

/* A topic takes its groups' positions with it, and the driver may see that later than this task. */
static bool has_lost_topic(const struct storing *storing, const struct service_copy *service) {
    if (!storing->source) return false;

    service_each(topic, &service->topics) {
        const struct linked_topic *t = work_topic(storing->work, kstr_of(*topic));
        if (!t) continue;

        const struct service_topic *found = service_cluster_topic(storing->source, *topic);
        if (!found) return true;
        const struct uuid *mirrored = &t->mirror.source_topic_id, *present = &found->described->topic_id;
        if (!uuid_is_zero(mirrored) && !uuid_is_zero(present) && !uuid_equal(mirrored, present)) return true;
    }
    return false;
}

/* Rule 4. */
static bool is_frozen(const struct storing *storing, const struct service_copy *service) {
    const struct work *w = storing->work;
    return has_lost_topic(storing, service) || has_mirror_in_state(w, service, MIRROR_STOPPED) ||
           has_mirror_in_state(w, service, MIRROR_REWINDING) || has_mirror_in_state(w, service, MIRROR_ENDED);
}

/* Rule 2. NULL: none waits. */
static const struct service_copy *find_waiting(const struct storing *storing,
                                               const struct service_copy *fresh) {
    const struct service_copy *waiting = services_find(storing->waiting, fresh->kind, fresh->name);
    bool is_same = waiting && !strcmp(waiting->origin, fresh->origin) && waiting->topics.n == fresh->topics.n;
    for (int i = 0; is_same && i < fresh->topics.n; i++)
        is_same = !strcmp(waiting->topics.at[i], fresh->topics.at[i]);
    return is_same ? waiting : NULL;
}

static bool fits(struct storing *storing, const struct service_copy *service) {
    return service_fits(service, service_ends_get, &storing->ends);
}

/* false: what is stored stays. `stored` may be NULL. */
static bool choose_version(struct storing *storing, const struct service_copy *fresh,
                           const struct service_copy *stored, struct service_copy *chosen) {
    const struct service_copy *waiting = find_waiting(storing, fresh);
    bool has_stopped = has_mirror_in_state(storing->work, fresh, MIRROR_STOPPED);
    *chosen = *fresh;

    if (is_frozen(storing, fresh)) {
        if (stored || !has_stopped || has_mirror_in_state(storing->work, fresh, MIRROR_ENDED)) return false;
        service_drop_position(chosen);
        return true;
    }
    if (!fresh->ends.n) return true;

    if (waiting && fits(storing, waiting))
        *chosen = *waiting;
    else if (stored && !stored->has_lost_position && !strcmp(stored->origin, fresh->origin))
        return false;
    else if (!fits(storing, fresh))
        service_drop_position(chosen);
    return true;
}

static bool decide_store(void *context, const struct state_table *table, struct state_batch *batch) {
    struct storing *storing = context;
    struct work *w = storing->work;
    if (!work_refresh(w) || w->link.state != LINK_RUNNING ||
        !uuid_equal(&w->link.commit_fence, &storing->fence))
        return false;

    struct service_list stored;
    services_init(&stored);
    service_store_load(&stored, table, w->name);

    service_each(fresh, storing->fresh) {
        struct service_copy chosen;
        if (choose_version(storing, fresh, services_find(&stored, fresh->kind, fresh->name), &chosen))
            service_store_put(batch, &stored, table, w->name, &chosen);
    }

    /* A source that hides its services has not deleted them. */
    bool is_complete = services_find(storing->fresh, SERVICE_MISSING, MISSING_NO_SERVICE);
    service_each(old, &stored) {
        bool may_be_hidden = !is_complete && old->kind < SERVICE_SHARE;
        if (!services_find(storing->fresh, old->kind, old->name) && !is_frozen(storing, old) &&
            !may_be_hidden)
            service_store_remove(batch, &stored, w->name, old);
    }
    services_free(&stored);
    return true;
}

static int ask_ends_of_mirrors(struct link_cluster *own, struct storing *storing) {
    if (service_cluster_survey(&own->services)) return ADMIN_FAILED;

    const struct service_list *lists[] = {storing->fresh, storing->waiting};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        service_each(service, lists[i]) service_each(end, &service->ends)
            service_cluster_watch(&own->services, end->topic);
    return service_cluster_ask_ends(&own->services, false, &storing->ends);
}

int carrier_store_soon(struct link_cluster *own, struct service_list *services) {
    struct work *w = own->work;
    struct storing storing = {w, w->link.commit_fence, services, services};

    for (int64_t until_ms = clock_mono_ms() + work_timeout(w, CATCH_UP_MS);;) {
        if (ask_ends_of_mirrors(own, &storing)) return ADMIN_FAILED;

        bool all_fit = true;
        service_each(service, services) all_fit &= is_frozen(&storing, service) || fits(&storing, service);
        if (all_fit || clock_mono_ms() >= until_ms || !task_sleep(w->task, CATCH_UP_PAUSE_MS)) break;
    }
    return service_cluster_change(&own->services, STATE_SERVICES, decide_store, &storing);
}

/* ---- mirrors that have been cut ---- */

struct cuts {
    const struct work *work;
    const struct linked_topic *const *rewinding;
    int32_t n;
};

static int64_t end_of_cut(void *context, const char *topic, int32_t partition) {
    const struct cuts *cuts = context;
    for (int32_t i = 0; i < cuts->n; i++) {
        const struct linked_topic *t = cuts->rewinding[i];
        if (!strcmp(t->topic->name, topic) && partition < t->topic->partitions_n)
            return progress_of(cuts->work, t, partition)->end_offset;
    }
    return -1;
}

bool carrier_limit_shares(struct work *w, const struct linked_topic *const *rewinding, int32_t n) {
    const struct topic *states = image_topic_by_name(w->image, SHARE_STATE_TOPIC, strlen(SHARE_STATE_TOPIC));
    if (!states || image_feature(w->image, "share.version") < 1) return true;

    struct link_cluster own;
    link_cluster_open(&own, w, false);
    bool is_done = !service_cluster_survey(&own.services) &&
                   !shares_limit(&own.services, end_of_cut, &(struct cuts){w, rewinding, n});
    if (!is_done)
        work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE,
                  "A share group cannot be moved back to the end of a truncated mirror: %s.",
                  own.services.problem.text);
    link_cluster_close(&own);
    return is_done;
}

/* ---- the task ---- */

struct carrying {
    struct carrier *carrier;
    struct work work;
    struct link_cluster source, own;
    struct service_list waiting;
    bool has_checked_store;
};

static void log_warning(void *link, const char *sentence) {
    LOG_WARN("link", "link %s: %s", (const char *)link, sentence);
}

static void keep_waiting(struct carrying *carrying, struct storing *storing) {
    struct service_list next;
    services_init(&next);

    service_each(fresh, storing->fresh) {
        if (!fresh->ends.n) continue;

        const struct service_copy *waiting = find_waiting(storing, fresh);
        const char *text = service_text(storing->fresh, waiting && !fits(storing, waiting) ? waiting : fresh);
        services_add_parsed(&next, services_parse_json(&next, kstr_of(text)));
    }
    services_free(&carrying->waiting);
    carrying->waiting = next;
}

/* Returns the cluster that has the problem, or NULL. */
static const struct link_cluster *run_round(struct carrying *carrying, struct service_list *fresh) {
    struct work *w = &carrying->work;
    struct storing storing = {w, w->link.commit_fence, fresh, &carrying->waiting,
                              .source = &carrying->source.services};
    if (carrier_read(&carrying->source, fresh)) return &carrying->source;
    if (!carrier_needs_store(w, fresh)) return NULL;
    if (service_cluster_survey(&carrying->source.services)) return &carrying->source;

    if (!carrying->has_checked_store && service_cluster_check_store(&carrying->own.services))
        return &carrying->own;
    carrying->has_checked_store = true;

    if (ask_ends_of_mirrors(&carrying->own, &storing) ||
        service_cluster_change(&carrying->own.services, STATE_SERVICES, decide_store, &storing))
        return &carrying->own;
    keep_waiting(carrying, &storing);
    return NULL;
}

/* failed may be NULL. Returns whether the driver still wants the task. */
static bool report_round(struct carrier *carrier, struct links *links, const struct link_cluster *failed) {
    mutex_lock(&links->lock);
    if (!failed || !carrier->failing_ms) carrier->failing_ms = failed ? clock_mono_ms() : 0;
    carrier->tried_ms = clock_mono_ms();
    if (failed)
        state_say(&carrier->problem, 0, "%s: %s", failed->is_source ? "at the source" : "in this cluster",
                  failed->services.problem.text);
    bool is_wanted = !carrier->is_released;
    mutex_unlock(&links->lock);
    return is_wanted;
}

/* It ends when the link changes, as by a promotion's fence, and when the source fails, which may be due to a
 * secret that has changed. The driver then starts another one. */
static void run_rounds(struct carrying *carrying) {
    struct work *w = &carrying->work;
    int32_t revision = w->link.revision;

    while (work_refresh(w) && w->link.revision == revision && w->link.state == LINK_RUNNING) {
        int64_t began_ms = clock_mono_ms();
        struct service_list fresh;
        services_init(&fresh);
        const struct link_cluster *failed = run_round(carrying, &fresh);
        services_free(&fresh);

        int64_t pause_ms = SHORTEST_PAUSE_MS + 2 * (clock_mono_ms() - began_ms);
        if (failed || pause_ms > LONGEST_PAUSE_MS) pause_ms = LONGEST_PAUSE_MS;
        if (!report_round(carrying->carrier, w->task->links, failed) || !task_sleep(w->task, (int)pause_ms))
            return;
        if (failed && failed->is_source) return;
    }
}

static void carry(struct task *task) {
    struct carrier *carrier = task->arg;
    struct carrying *carrying = xcalloc(1, sizeof *carrying);
    struct work *w = &carrying->work;
    carrying->carrier = carrier;
    services_init(&carrying->waiting);
    work_init(w, task, carrier->link, INT64_MAX);
    w->link.id = carrier->link_id;
    link_cluster_open(&carrying->source, w, true);
    link_cluster_open(&carrying->own, w, false);
    carrying->own.services.warn = log_warning;
    carrying->own.services.context = carrier->link;

    if (work_refresh(w) && work_open_source(w, &w->link)) run_rounds(carrying);

    link_cluster_close(&carrying->source);
    link_cluster_close(&carrying->own);
    work_free(w);
    services_free(&carrying->waiting);
    free(carrying);

    mutex_lock(&task->links->lock);
    carrier->is_running = false;
    if (carrier->is_released) free(carrier);
    mutex_unlock(&task->links->lock);
}

/* ---- for the driver ---- */

struct carrier *carrier_create(void) {
    return xcalloc(1, sizeof(struct carrier));
}

void carrier_release(struct carrier *carrier, struct links *links) {
    mutex_lock(&links->lock);
    carrier->is_released = true;
    if (!carrier->is_running) free(carrier);
    mutex_unlock(&links->lock);
}

static void ask_for_configs_topic(struct carrier *carrier, struct work *w) {
    struct describe_causes_request request;
    describe_causes_request_init(&request);
    request.wants_services = true;
    struct broker_call call = {.key = API_DESCRIBE_CAUSES, .request = &request, .arena = &w->scratch};
    if (link_brokers_ask_any(w->source, &call, clock_mono_ms() + ASK_MS)) return;

    const struct describe_causes_response *response = call.response;
    if (response->connect_topics_n)
        snprintf(carrier->source_configs_topic, sizeof carrier->source_configs_topic, "%s",
                 work_text(&w->scratch, response->connect_topics[0]));
}

/* A store that exists may have services that the source has deleted since. */
static bool is_needed(const struct carrier *carrier, const struct work *w) {
    const char *const names[] = {carrier->source_configs_topic,
                                 state_topics[STATE_CONNECT_CONFIGS].name,
                                 SQL_QUERIES_TOPIC,
                                 SQL_CATALOG_TOPIC,
                                 ALERTS_TOPIC,
                                 SERVICES_TOPIC,
                                 SHARE_STATE_TOPIC};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (work_source_topic(w, kstr_of(names[i]))) return true;
    return image_topic_by_name(w->image, SERVICES_TOPIC, strlen(SERVICES_TOPIC));
}

bool carrier_follow(struct carrier *carrier, struct work *w, bool asks_source) {
    struct links *links = w->task->links;
    if (asks_source) ask_for_configs_topic(carrier, w);
    if (!is_needed(carrier, w)) return true;

    mutex_lock(&links->lock);
    if (!carrier->is_running) {
        carrier->link_id = w->link.id;
        snprintf(carrier->link, sizeof carrier->link, "%s", w->name);
        carrier->is_running = task_start(links, TASK_DRIVER, carry, carrier);

        /* The time in which no task has run says nothing about the source. */
        if (carrier->failing_ms && clock_mono_ms() - carrier->tried_ms > COMPLAIN_MS / 2)
            carrier->failing_ms = 0;
    }

    bool is_failing = carrier->failing_ms && carrier->tried_ms - carrier->failing_ms >= COMPLAIN_MS;
    if (is_failing)
        work_fail(w, KERR_UNKNOWN_SERVER_ERROR,
                  "Connectors, queries, alerts and share groups are not being copied, %s.",
                  carrier->problem.text);
    mutex_unlock(&links->lock);
    return !is_failing;
}
