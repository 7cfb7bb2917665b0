/* Serves AlterLink: the checks that all verbs share, the simplest verbs, and the answer. The broker that gets
 * a verb carries it out itself, whichever broker drives the link, so no verb depends on the driver being
 * alive. */
#include "base/match.h"
#include "kafka/link/verbs.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/prefix.h"
#include "base/secret.h"
#include "kafka/config/properties.h"
#include "kafka/security/own_names.h"
#include "kafka/security/references.h"
#include "node/server/links/links.h"
#include "node/server/links/source.h"
#include "node/server/links/verb.h"
#include "node/server/network/request.h"
#include "node/server/node.h"

enum { SHORTEST_MS = 1000, BROKERS_MS = 5000, POLL_MS = 10, SOURCE_TRIES = 3 };

/* What the task gets from the network loop. */
struct order {
    const struct alter_link_request *in;
    const char *listener;
};

/* ---- for all verbs ---- */

bool verb_concerns(const struct verb *v, const struct linked_topic *t) {
    return !v->named.count || hashmap_get(&v->named, t->topic->name, (size_t)t->topic->name_len);
}

struct alter_link_response_effect *verb_add_effect(struct verb *v, struct kstr topic) {
    struct alter_link_response_effect effect;
    alter_link_response_effect_init(&effect);
    effect.name = kstr_of(work_text(&v->arena, topic));
    vec_push(&v->effects, effect);
    return &v->effects.at[v->effects.n - 1];
}

void verb_warn(struct verb *v, const char *format, ...) {
    char text[WORK_PROBLEM_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    vec_push(&v->warnings, work_sentence(&v->arena, text));
}

bool verb_ask_for_force(struct verb *v, const char *why) {
    v->needs_force = true;
    return work_fail(&v->work, KERR_POLICY_VIOLATION, "%s Nothing was changed: confirm it with --yes.", why);
}

void verb_await_brokers(struct verb *v) {
    struct work *w = &v->work;
    int64_t until = clock_mono_ms() + work_timeout(w, BROKERS_MS);

    do {
        if (!work_refresh(w)) w->link.id = (struct uuid){0}; /* they are to have none */
        work_clear(w);
        progress_gather(w, false);
    } while (!w->brokers_agree && clock_mono_ms() < until && task_sleep(w->task, POLL_MS));

    vec_each (broker, &w->silent)
        verb_warn(v, "Broker %d does not answer. It will apply the change when it is back.", *broker);
    if (!w->brokers_agree) verb_warn(v, "Some brokers have not received the change yet.");
}

bool verb_read_source(struct verb *v) {
    struct work *w = &v->work;
    if (!w->source && !work_open_source(w, &w->link)) return false;

    /* A refused connection is soon final, because a human waits. Silence gets more time with each try. */
    for (int tries = 1; !work_read_source(w); tries++) {
        bool hopeless = w->error != KERR_REQUEST_TIMED_OUT || tries == SOURCE_TRIES;
        if (hopeless || !work_retry(w)) return false;
    }
    return true;
}

bool verb_reach_source(struct verb *v) {
    return verb_read_source(v) && (!v->is_draining || agreement_await(v));
}

bool verb_gives_references(struct verb *v) {
    struct work *w = &v->work;
    if (!w->secrets.limit) secret_arena_init(&w->secrets);

    for (int32_t i = 0; i < v->in->properties_n; i++)
        if (reference_find(work_text(&w->secrets, v->in->properties[i].value)).len > 0) return true;
    return false;
}

const char *verb_properties(struct verb *v) {
    struct work *w = &v->work;
    struct strbuf text; /* it never moves, so one wipe reaches every copy of the secrets */
    strbuf_init(&text, 2 * LINK_VALUE_MAX);
    strbuf_reserve(&text, 2 * LINK_VALUE_MAX - 1);
    if (!w->secrets.limit) secret_arena_init(&w->secrets);

    for (int32_t i = 0; i < v->in->properties_n && strbuf_ok(&text); i++)
        if (!kstr_is(v->in->properties[i].name, LINK_HAS_REFERENCES))
            properties_write(&text, work_text(&w->secrets, v->in->properties[i].name),
                             work_text(&w->secrets, v->in->properties[i].value));
    if (verb_gives_references(v)) properties_write(&text, LINK_HAS_REFERENCES, "true");

    bool fits = strbuf_ok(&text) && text.len < LINK_VALUE_MAX;
    const char *properties = fits ? work_text(&w->secrets, (struct kstr){text.s, (int32_t)text.len}) : NULL;
    wipe_strbuf(&text);

    if (!fits)
        work_fail(
            w, KERR_INVALID_CONFIG,
            "The properties of a link can take at most 32 kB. If they include a trust store, keep only the "
            "source's certificate authority in it.");
    return properties;
}

void verb_preview_acls(struct verb *v, bool ends) {
    struct work *w = &v->work;
    struct acl_report report;
    if (!w->link.acls) return;

    if (!acls_preview(w, ends, &report)) verb_warn(v, "%s", w->problem);
    v->acls = acl_report_copy(&report, &v->arena);
    work_clear(w);
}

struct uuid verb_new_id(struct verb *v) {
    struct links *links = v->work.task->links;
    mutex_lock(&links->lock);
    struct uuid id = uuid_random(&links->random);
    mutex_unlock(&links->lock);
    return id;
}

bool verb_set_state(struct verb *v, enum link_state state) {
    struct work *w = &v->work;
    for (;;) {
        if (w->link.state >= LINK_ENDING)
            return work_fail(w, KERR_POLICY_VIOLATION,
                             "The link '%s' has ended. It can be reversed or deleted.", w->name);
        if (w->link.state == state) return true;

        struct link_config changed = w->link;
        changed.state = state;
        struct alter_mirrors_request *q = change_begin(w, MIRRORS_CHANGE_LINK, -1);
        change_set_link(w, q, &changed);
        q->validate_only = v->in->validate_only;

        if (change_apply(w, q)) return work_refresh(w);
        if (w->error != KERR_INVALID_UPDATE_VERSION || !work_retry(w) || !work_refresh(w)) return false;
    }
}

/* ---- pause, delete ---- */

static bool verb_pause(struct verb *v) { return verb_set_state(v, LINK_PAUSED); }

/* At the source of a `reverse` that was interrupted: lists the topics that are still held for it. */
static bool has_read_only_topics(struct verb *v) {
    struct describe_links_response own;
    report_own(v->work.task->node, &(struct describe_links_request){.name = v->in->name, .own_only = true},
               &v->arena, &own);

    for (int32_t i = 0; i < own.read_only_topics_n; i++)
        verb_add_effect(v, own.read_only_topics[i])->note =
            KSTR("was read-only for a reverse, and is writable again");
    return own.read_only_topics_n > 0;
}

static bool may_release(struct verb *v) {
    verb_warn(v, "If the reverse has ended the link on the other cluster, both clusters will accept writes "
                 "after this. Check with `ottla link describe` there.");
    return v->in->force ||
           verb_ask_for_force(v, "A reverse has made topics read-only, and may still be running.");
}

static bool release_read_only(struct verb *v) {
    ASSERT(v->in->force && !v->in->validate_only); /* the user accepts that both sides may take writes */
    return change_apply(&v->work, change_begin(&v->work, MIRRORS_MAKE_WRITABLE, -1));
}

static bool verb_delete(struct verb *v) {
    struct work *w = &v->work;
    bool has_mirrors = false;
    for (int32_t i = 0; i < w->topics_n; i++)
        has_mirrors |= mirror_state_is_mirror(w->topics[i].mirror.state);

    bool releases = has_read_only_topics(v);
    if (has_mirrors && !v->in->force) {
        ending_preview(v);
        return verb_ask_for_force(
            v, "The link has mirrors, which would stop following the source and become writable.");
    }
    if (releases && !may_release(v)) return false;

    /* It ends first also if it has no mirror, or its driver could create one in between. */
    if (w->link.state != LINK_ENDED && !verb_failover(v)) return false;
    if (v->in->validate_only) return true;
    return change_apply(w, change_begin(w, MIRRORS_DELETE_LINK, -1)) && (!releases || release_read_only(v));
}

/* The reverse may not have got as far as to create the link. */
static bool delete_without_link(struct verb *v) {
    if (!has_read_only_topics(v)) return false;
    work_clear(&v->work);
    return may_release(v) && (v->in->validate_only || release_read_only(v));
}

/* ---- the request ---- */

static const struct {
    const char *name;
    bool (*run)(struct verb *v);
    bool takes_topics;
} verbs[LINK_VERBS] = {
    [LINK_VERB_CREATE] = {"create", verb_create, false},
    [LINK_VERB_ALTER] = {"alter", verb_alter, false},
    [LINK_VERB_PAUSE] = {"pause", verb_pause, false},
    [LINK_VERB_RESUME] = {"resume", verb_resume, true},
    [LINK_VERB_PROMOTE] = {"promote", verb_promote, true},
    [LINK_VERB_FAILOVER] = {"failover", verb_failover, true},
    [LINK_VERB_REVERSE] = {"reverse", verb_reverse, false},
    [LINK_VERB_DELETE] = {"delete", verb_delete, false},
};

static bool check_request(struct verb *v) {
    const struct alter_link_request *in = v->in;
    struct work *w = &v->work;
    const char *problem = link_name_problem(in->name);
    if (problem) return work_fail(w, KERR_INVALID_REQUEST, "%s", problem);
    if (in->verb < 0 || in->verb >= LINK_VERBS)
        return work_fail(w, KERR_INVALID_REQUEST, "This broker does not know the verb %d.", in->verb);
    if (in->topics_n > 0 && !verbs[in->verb].takes_topics)
        return work_fail(w, KERR_INVALID_REQUEST,
                         "'%s' applies to the whole link, and cannot be limited to topics.",
                         verbs[in->verb].name);

    bool nul = kstr_has_nul(in->source) || kstr_has_nul(in->source_cluster_id) ||
               kstr_has_nul(in->topic_pattern) || kstr_has_nul(in->group_pattern);
    for (int32_t i = 0; i < in->properties_n; i++)
        nul |= kstr_has_nul(in->properties[i].name) || kstr_has_nul(in->properties[i].value);
    if (nul) return work_fail(w, KERR_INVALID_REQUEST, "A setting contains a NUL character.");
    return in->throttle >= -1 || work_fail(w, KERR_INVALID_REQUEST, "The throttle cannot be negative.");
}

static bool check_topics(struct verb *v) {
    for (int32_t i = 0; i < v->in->topics_n; i++) {
        struct kstr name = v->in->topics[i];
        if (name.len <= 0 || !work_topic(&v->work, name))
            return work_fail(&v->work, KERR_UNKNOWN_TOPIC_OR_PARTITION,
                             "'%.300s' is not a mirror of the link '%s'.", work_text(&v->arena, name),
                             v->work.name);
        hashmap_put(&v->named, name.s, (size_t)name.len, v);
    }
    return true;
}

/* Without properties of its own, a reversal gives the link's to the other cluster. */
static void warn_of_stored_secret(struct verb *v) {
    bool is_reversal = v->in->verb == LINK_VERB_REVERSE;
    bool takes_properties = is_reversal || v->in->verb == LINK_VERB_CREATE || v->in->verb == LINK_VERB_ALTER;
    const char *properties = is_reversal ? v->work.link.properties : NULL;
    if (takes_properties && v->in->properties_n >= 0) properties = verb_properties(v);

    const char *key = properties ? link_source_stored_secret(properties) : NULL;
    if (key)
        verb_warn(
            v,
            "The secret in %s is stored unencrypted in %s cluster's metadata log, and stays there after "
            "`alter` and `delete`. Use a reference instead: see `ottla link create --help`.",
            key, is_reversal ? "the other" : "this");
}

static bool carry_out(struct verb *v) {
    const struct alter_link_request *in = v->in;
    if (!check_request(v)) return false;

    bool exists = in->verb == LINK_VERB_CREATE || work_refresh(&v->work);
    if (!exists) return in->verb == LINK_VERB_DELETE && delete_without_link(v);
    if (!check_topics(v)) return false;

    struct mirrored_state mirrored = services_find_mirrored_state(v);
    if (!verbs[in->verb].run(v)) return false;
    warn_of_stored_secret(v);
    if (!in->validate_only) {
        LOG_INFO("link", "link %s: %s is done", v->work.name, verbs[in->verb].name);
        verb_await_brokers(v);
    }
    services_finish_verb(v, mirrored);
    return true;
}

static void add_acl_report(struct verb *v, struct alter_link_response *out) {
    const struct acl_report *acls = &v->acls;
    for (int32_t i = 0; i < acls->warnings_n; i++) vec_push(&v->warnings, acls->warnings[i]);

    out->skipped_acls_count = acls->is_known ? acls->skipped_count : -1;
    out->skipped_acls = work_array(&v->arena, acls->skipped_n, sizeof *out->skipped_acls);
    for (int32_t i = 0; i < acls->skipped_n; i++) {
        const skipped_acl *acl = &acls->skipped[i];
        if (kstr_begins_with(acl->principal, CLAIM_PRINCIPAL))
            out->skipped_acls_count--;
        else
            out->skipped_acls[out->skipped_acls_n++] = (struct alter_link_response_skipped_acl){
                .rule = acl->rule, .is_narrowed = acl->is_narrowed, .reason = acl->reason};
    }

    /* An older command shows only the warnings. */
    if (out->skipped_acls_n)
        verb_warn(v, "%d ACL(s) of the source are not copied, or only in part, such as `%.*s`.",
                  out->skipped_acls_count, out->skipped_acls->rule.len, out->skipped_acls->rule.s);
}

static void run_verb(struct task *task) {
    struct request *r = task->arg;
    const struct order *order = r->state;
    struct verb v = {.in = order->in, .listener = order->listener};
    int timeout_ms = v.in->timeout_ms > SHORTEST_MS ? v.in->timeout_ms : SHORTEST_MS;
    work_arena_init(&v.arena);
    hashmap_init(&v.named, task->node->seed);
    work_init(&v.work, task, work_text(&v.arena, v.in->name), clock_mono_ms() + timeout_ms);

    bool done = carry_out(&v);
    if (!done) work_fail(&v.work, KERR_REQUEST_TIMED_OUT, "The broker is stopping.");

    struct alter_link_response out = {.error_code = done ? KERR_NONE : v.work.error,
                                      .error_message =
                                          done ? KSTR_NULL : work_sentence(&v.arena, v.work.problem),
                                      .needs_force = v.needs_force,
                                      .topics = v.effects.at,
                                      .topics_n = v.effects.n,
                                      .skipped_acls_count = -1,
                                      .torn = v.torn.at,
                                      .torn_n = v.torn.n};
    if (done) add_acl_report(&v, &out);
    out.warnings = v.warnings.at;
    out.warnings_n = v.warnings.n;
    answer_with_copy(r, &out);

    work_free(&v.work);
    hashmap_free(&v.named);
    vec_free(&v.effects);
    vec_free(&v.warnings);
    vec_free(&v.torn);
    arena_free(&v.arena);
}

void links_alter(struct request *r, const struct alter_link_request *in) {
    const char *listener = request_listener(r);
    struct order *order = request_alloc(r, sizeof *order);
    order->in = in;
    order->listener = memcpy(request_alloc(r, strlen(listener) + 1), listener, strlen(listener));
    task_start_for(r, order, TASK_VERB, run_verb);
}
