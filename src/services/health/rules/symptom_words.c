#include "services/health/rules/symptom_words.h"

#include "client/diagnosis/events.h"
#include "client/text/words.h"

enum { CLIENTS_NAMED = 3 };

static bool is_private(const struct look *l) { return l->survey->symptoms.is_private; }

static bool is_about_node(const struct look *l) { return strstr(alert_rules[l->rule].brief, "{node}"); }

/* Backticks mark a command to run, so what a client has sent must not have any. */
static const char *without_backticks(struct look *l, const char *text) {
    char *copy = arena_strndup(&l->texts, text, strlen(text));
    for (char *p = copy; p && *p; p++)
        if (*p == '`') *p = '\'';
    return copy ?: "";
}

/* ---- the change ---- */

/* As `ottla config` names it: "topic orders", "broker default". */
static const char *name_configured(struct look *l, const struct seen_change *c) {
    if (c->kind == CHANGE_BROKER_SETTING)
        return look_text(l, "broker %s", *c->resource ? look_word(l, c->resource) : "default");
    return look_text(l, "%s %s", c->kind == CHANGE_TOPIC_SETTING ? "topic" : "group",
                     look_word(l, c->resource));
}

static const char *describe_values(struct look *l, const struct seen_change *c) {
    if (!c->has_values || !is_private(l)) return "changed";
    if (!c->after) return look_text(l, "removed (it was %s)", c->before ?: "");
    if (!c->before) return look_text(l, "set to %s", c->after);
    return look_text(l, "changed from %s to %s", c->before, c->after);
}

static const char *describe_change(struct look *l, const struct seen_change *c) {
    const char *acl = is_private(l) ? look_text(l, "the ACL \"%s\"", c->key) : "an ACL";

    switch (c->kind) {
    case CHANGE_QUOTA: return look_text(l, "the quota was %s", describe_values(l, c));
    case CHANGE_TOPIC_DELETED: return "the topic was deleted";
    case CHANGE_ACL_CREATED: return look_text(l, "%s was created", acl);
    case CHANGE_ACL_DELETED: return look_text(l, "%s was deleted", acl);
    case CHANGE_PASSWORD: return "the user's password was changed";
    case CHANGE_USER_DELETED: return "the user was deleted";
    default:
        return look_text(l, "%s of %s was %s", c->key, *c->resource ? name_configured(l, c) : "all brokers",
                         describe_values(l, c));
    }
}

const char *symptom_change_behind(struct look *l, const char *topic, const char *error_part) {
    const struct seen_symptoms *all = &l->survey->symptoms;
    for (int i = 0; i < all->explained_n; i++) {
        const struct seen_symptom *s = &all->explained[i];
        if (s->topic && !strcmp(s->topic, topic) && strstr(s->cause, error_part))
            return without_backticks(l, look_text(l, "; %s ago, %s", look_duration(l, s->change->ago_ms),
                                                  describe_change(l, s->change)));
    }
    return "";
}

/* ---- the evidence ---- */

static const char *name_clients(struct look *l, const struct seen_symptom *s) {
    /* Describe on a topic or group shows its alerts, but other users' clients need it on the cluster. */
    if (!is_private(l) && !is_about_node(l)) return "a client";

    const char *names = s->clients_n ? "" : "a client";
    for (int i = 0; i < s->clients_n && i < CLIENTS_NAMED; i++)
        names = look_text(l, "%s%s%s", names, i ? ", " : "",
                          format_client(&l->texts, kstr_of(s->clients[i].id), kstr_of(s->clients[i].host)));
    if (s->clients_n > CLIENTS_NAMED) names = look_text(l, "%s and others", names);

    if (is_private(l) && *s->user) names = look_text(l, "%s (user %s)", names, s->user);
    if (is_private(l) && s->transactional_id)
        names = look_text(l, "%s with transactional id %s", names, s->transactional_id);
    return names;
}

static const char *describe_wait(struct look *l, const struct seen_symptom *s) {
    const char *wait =
        look_text(l, "waited about %s for answers to %s from %s", look_duration(l, s->delay_ms / s->count),
                  s->request, look_nodes(l, "broker", &s->nodes));
    if (s->awaited_broker < 0) return wait;
    if (node_set_has(&s->nodes, s->awaited_broker)) /* a leader names itself if no follower stands out */
        return look_text(l, "%s, which waits for all its followers alike", wait);
    return look_text(l, "%s, which waits for its follower, broker %d", wait, s->awaited_broker);
}

/* Continues the names of the clients. */
static const char *describe_experience(struct look *l, const struct seen_symptom *s) {
    if (s->kind == SYMPTOM_SLOW) return describe_wait(l, s);
    if (s->kind == SYMPTOM_THROTTLED)
        return look_text(l, "exceeded the quota %s, and was throttled for about %s per request", s->cause,
                         look_duration(l, s->delay_ms / s->count));

    if (s->activity == ACTIVITY_CONNECT || s->activity == ACTIVITY_FIRST_CONNECT ||
        s->activity == ACTIVITY_STAY_CONNECTED)
        return s->clients_n ? look_text(l, "%s (%s)", s->detail, look_count(l, s->count, "time")) : s->detail;

    const char *text = look_text(l, "got %s for %s %s from %s", s->cause, s->request,
                                 look_count(l, s->count, "time"), look_nodes(l, "broker", &s->nodes));
    int len = (int)strlen(s->detail);
    if (!len || !is_private(l)) return text;
    return look_text(l, "%s (%.*s)", text, len - (s->detail[len - 1] == '.'), s->detail);
}

static const char *describe_timeouts(struct look *l, const struct seen_symptom *s) {
    const char *owner = is_private(l) && s->transactional_id
                            ? look_text(l, " of transactional id %s", s->transactional_id)
                            : "";
    return look_text(l,
                     "%s%s timed out (transaction.timeout.ms=%lld), so the coordinator aborted the records",
                     look_count(l, s->count, "transaction"), owner, (long long)(s->delay_ms / s->count));
}

static const char *describe_symptom(struct look *l, const struct seen_symptom *s) {
    if (s->outcome == OUTCOME_TIMED_OUT) return describe_timeouts(l, s);
    if (s->outcome == OUTCOME_EXPIRED)
        return look_text(
            l, "retention deleted new records, because their timestamps were older than retention.ms%s%s",
            *s->detail ? "; " : "", s->detail);

    const char *text = look_text(l, "%s %s", name_clients(l, s), describe_experience(l, s));
    if (s->outcome == OUTCOME_CLIENT_LEFT) return look_text(l, "%s, and then disconnected", text);
    if (s->outcome == OUTCOME_WRITES_STOPPED)
        return look_text(l, "%s; records had arrived there steadily until then, and none has for about %s",
                         text, look_duration(l, s->quiet_ms));
    return text;
}

const char *symptom_evidence(struct look *l, const struct seen_symptom *s) {
    const char *text =
        look_text(l, "in the last %s, %s", look_duration(l, s->length_ms), describe_symptom(l, s));
    if (s->change)
        text = look_text(l, "%s; %s ago, %s%s", text, look_duration(l, s->change->ago_ms),
                         describe_change(l, s->change), s->change->explains ? "" : ", which may be related");
    return without_backticks(l, text);
}

/* ---- the advice ---- */

static const char *quota_option(struct look *l, const char *option, const char *name) {
    if (!name) return "";
    return *name ? look_text(l, " --%s %s", option, look_word(l, name))
                 : look_text(l, " --default-%s", option);
}

/* NULL: no command can do it. */
static const char *undo_command(struct look *l, const struct seen_change *c) {
    if (!c->has_values || !is_private(l)) return NULL;

    const char *value = look_word(l, c->key);
    if (c->before) {
        int dashes = (int)strspn(c->before, "-"); /* look_word would take -1 for an option */
        value = look_text(l, "%s=%.*s%s", value, dashes, c->before, look_word(l, c->before + dashes));
    }

    if (c->kind != CHANGE_QUOTA)
        return look_text(l, "ottla config %s %s %s", c->before ? "set" : "unset", name_configured(l, c),
                         value);

    return look_text(l, "ottla quota %s%s%s%s %s", c->before ? "set" : "delete",
                     quota_option(l, "user", c->user), quota_option(l, "client-id", c->client),
                     quota_option(l, "ip", c->host), value);
}

static const char *advise_on_denial(struct look *l, const struct seen_symptom *s) {
    const char *asked = NULL;
    if (s->topic && strstr(s->cause, "TOPIC")) {
        const char *operation = s->activity == ACTIVITY_WRITE ? "write" : "describe";
        if (strstr(s->request, "Fetch")) operation = "read";
        asked = look_text(l, "%s topic %s", operation, look_word(l, s->topic));
    } else if (s->group && strstr(s->cause, "GROUP")) {
        asked = look_text(l, "read group %s", look_word(l, s->group));
    } else if (s->transactional_id && strstr(s->cause, "TRANSACTIONAL")) {
        asked = look_text(l, "write transactional-id %s", look_word(l, s->transactional_id));
    }

    if (!asked && is_private(l) && s->activity == ACTIVITY_TRANSACTION && strstr(s->cause, "TRANSACTIONAL"))
        return "ottla why client  # shows which operation the ACLs deny; to see the transactional id, you "
               "need Describe on it";
    if (!asked || !is_private(l) || !s->clients_n)
        return "ottla why client  # shows which operation the ACLs deny";
    return look_text(l, "ottla acl why %s %s --host %s  # shows the deciding rule, and how to allow it",
                     look_word(l, *s->user ? s->user : "ANONYMOUS"), asked, look_word(l, s->clients[0].host));
}

static const char *advise_on_wait(struct look *l, const struct seen_symptom *s) {
    if (node_set_has(&s->nodes, s->awaited_broker))
        return look_text(l, "ottla why node %d  # and check the network between that broker and the others",
                         s->awaited_broker);
    if (s->awaited_broker >= 0)
        return look_text(l, "ottla why node %d  # and check that broker's disk, network and CPU",
                         s->awaited_broker);
    return look_text(
        l, "ottla why node %d  # and check the disks, network and CPU of that broker and its followers",
        s->nodes.ids[0]);
}

const char *symptom_advice(struct look *l, const struct seen_symptom *s) {
    const struct seen_change *change = s->change && s->change->explains ? s->change : NULL;
    const char *undo = change ? undo_command(l, change) : NULL;
    if (undo && s->kind == SYMPTOM_THROTTLED)
        return look_text(
            l, "%s  # undoes the change; a client sits out its present delay, unless you restart it", undo);
    if (undo && s->outcome == OUTCOME_WRITES_STOPPED)
        return look_text(l, "%s  # undoes the change; then restart the producer", undo);
    if (undo)
        return look_text(l, "%s  # undoes the change; if it was intended, adapt the clients instead", undo);

    if (change && change->kind == CHANGE_PASSWORD)
        return "# give the client the new password, or set the old one again with `ottla user add`";
    if (change && change->kind == CHANGE_USER_DELETED)
        return "# stop the client, or add its user again with `ottla user add`";
    if (s->kind == SYMPTOM_THROTTLED)
        return "ottla quota describe  # raise the quota, or slow the client down";
    if (s->kind == SYMPTOM_SLOW || !strcmp(s->cause, "REQUEST_TIMED_OUT")) return advise_on_wait(l, s);
    if (strstr(s->cause, "AUTHORIZATION_FAILED")) return advise_on_denial(l, s);

    /* Other requests get this error for a partition that is missing, too. */
    if (s->topic && !strcmp(s->cause, "UNKNOWN_TOPIC_OR_PARTITION") && !strcmp(s->request, "Metadata"))
        return look_text(l, "ottla topic create %s  # or correct the name in the clients, or stop them",
                         look_word(l, s->topic));

    const char *advice = event_advice_for_text(kstr_of(s->cause), s->detail);
    return *advice ? look_text(l, "# %s", advice) : NULL;
}
