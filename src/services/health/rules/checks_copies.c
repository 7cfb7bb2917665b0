/* The rules about copies of the cluster's records: links, tiered storage and backups. See checks.h. */
#include <string.h>

#include "data/subjects/registry.h"
#include "kafka/config/state_keys.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/tier_finding.h"
#include "services/health/rules/checks.h"
#include "services/health/rules/judge.h"

enum { SECOND_MS = 1000, HOUR_MS = 3600 * SECOND_MS };

static const struct seen_topic *find_topic(const struct survey *survey, const char *name) {
    for (int i = 0; i < survey->topics_n; i++)
        if (!strcmp(survey->topics[i].name, name)) return &survey->topics[i];
    return NULL;
}

/* ---- links ---- */

static struct subject of_link(const struct seen_link *link) {
    return (struct subject){.labels[LABEL_LINK] = link->name};
}

/* Whoever sees this alert may describe the cluster, and so the link with all its topics. */
static const char *cause_of_lag(struct look *l, const struct seen_link *link) {
    if (link->failure) return link->failure;
    if (!link->slowest) return "new topics and commits are not being copied";

    /* A link that sits out its throttle does not ask the source how far it is. */
    if (link->throttle > 0 && (link->lacks < 0 || link->lag_ms >= 0))
        return look_text(l, "%s is furthest behind, and the link is throttled to %s a second", link->slowest,
                         look_bytes(l, (double)link->throttle));
    if (link->lacks < 0)
        return look_text(l, "%s is not being copied: its leader here or at the source does not answer",
                         link->slowest);
    if (link->lag_ms < 0)
        return look_text(l, "the first copy of %s is not finished: it lacks %s", link->slowest,
                         look_count(l, link->lacks, "record"));
    return look_text(l, "%s is furthest behind; a failover would lose what it lacks", link->slowest);
}

/* An unknown lag counts as too large: nobody should rely on a link that cannot see its source. */
void check_link_behind(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_links;

    for (const struct seen_link *link = copies->links; link < copies->links + copies->links_n; link++) {
        bool keeps_up = link->lag_ms >= 0 && link->lag_ms <= l->values->threshold * SECOND_MS;
        if (!link->runs || (keeps_up && !link->failure)) continue;

        struct subject s = of_link(link);
        const char *summary =
            link->lag_ms < 0 || keeps_up
                ? look_text(l, "link %s cannot determine how far it is behind its source", link->name)
                : look_text(l, "link %s is %s behind its source", link->name, look_duration(l, link->lag_ms));
        look_found(l, &s, summary, cause_of_lag(l, link), NULL);
    }
}

void check_link_paused(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_links;

    for (const struct seen_link *link = copies->links; link < copies->links + copies->links_n; link++) {
        struct subject s = of_link(link);
        if (link->is_paused)
            look_found(l, &s, look_text(l, "link %s is paused", link->name),
                       "nothing is copied, so a failover would lose everything written to the source since",
                       NULL);
    }
}

void check_mirror_stopped(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_links;

    for (const struct seen_link *link = copies->links; link < copies->links + copies->links_n; link++)
        for (const struct seen_mirror *m = link->stopped; m < link->stopped + link->stopped_n; m++) {
            struct subject s = of_link(link);
            s.labels[LABEL_TOPIC] = m->topic;
            look_found(l, &s, look_text(l, "the mirror %s of link %s has stopped", m->topic, link->name),
                       look_text(l, "%s; the mirror is kept as it is, and gets no new records", m->reason),
                       NULL);
        }
}

static void report_missing_mirror(struct look *l, const struct seen_link *link, const char *name) {
    const struct seen_topic *own = find_topic(l->survey, name);
    bool is_empty = own && own->written == 0;
    const char *command = NULL;

    /* An empty registry has given no ids, so new ones need not begin in another range. */
    const char *keeps_ids =
        strcmp(name, SCHEMAS_TOPIC) ? "" : " && ottla config unset broker default " MIN_SCHEMA_ID_KEY;
    if (is_empty)
        command = look_text(l, "ottla topic delete %s%s%s  # on this cluster; the link then mirrors it",
                            look_word(l, name),
                            topic_is_guarded(name, (int32_t)strlen(name)) ? " --force" : "", keeps_ids);

    struct subject s = of_link(link);
    s.labels[LABEL_TOPIC] = name;
    look_found(l, &s, look_text(l, "link %s does not copy %s", link->name, name),
               look_text(l,
                         "this cluster has %s topic of that name, so a failover would lose all of the "
                         "source's records in it",
                         is_empty ? "an empty" : "its own"),
               command);
}

void check_mirror_missing(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_links;

    for (const struct seen_link *link = copies->links; link < copies->links + copies->links_n; link++)
        for (int i = 0; i < link->taken_names_n; i++) report_missing_mirror(l, link, link->taken_names[i]);
}

/* Nothing ends these states if their command was interrupted. */
void check_read_only(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_links;

    for (int i = 0; i < copies->read_only_n; i++) {
        const struct seen_read_only *t = &copies->read_only[i];
        look_found(l, &(struct subject){.labels[LABEL_TOPIC] = t->topic},
                   look_text(l, "%s keeps %s read-only",
                             t->is_restored ? "a restore" : "the reversal of a link", t->topic),
                   "producers are refused until it has finished",
                   t->is_restored
                       ? "# if it was interrupted, run the same `ottla backup restore` again"
                       : "# if it was interrupted, run `ottla link reverse` on the other cluster again");
    }
}

/* ---- tiered storage ---- */

/* The store's own error is left to `ottla topic describe`: it names the store, which needs more rights. */
void check_tier_behind(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_tiers;

    /* Only a leader can tell that the trouble is over. */
    for (int i = 0; i < l->survey->topics_n; i++)
        if (l->survey->topics[i].offline) look_blind(l, LABEL_TOPIC, l->survey->topics[i].name);

    for (const struct seen_tier *t = copies->tiers; t < copies->tiers + copies->tiers_n; t++) {
        bool is_late = t->lag_ms > l->values->threshold * SECOND_MS;
        if (!is_late && !t->failing && !t->unknown) continue;

        const char *summary = look_text(l, "tiered storage fails for %s", t->topic);
        if (is_late)
            summary = look_text(l, "%s of %s are not in the store, the oldest after %s",
                                look_bytes(l, (double)t->lag_bytes), t->topic, look_duration(l, t->lag_ms));

        const char *why = "the store or the copy quota is too slow, or an open transaction holds it up";
        if (t->unknown) why = "a leader cannot read __remote_log_metadata, so it copies nothing";
        if (t->failing) why = look_text(l, "it fails in %s", look_count(l, t->failing, "partition"));
        look_found(l, &(struct subject){.labels[LABEL_TOPIC] = t->topic}, summary,
                   look_text(l, "%s; what is not copied stays on the brokers' disks", why), NULL);
    }
}

/* Each command undoes what was forgotten. Whoever wants the records gone then deletes them as ever. */
static void report_forgotten(struct look *l, const struct seen_tier_finding *f) {
    const char *topic = look_word(l, f->topic), *summary, *fix;
    const char *cause =
        "no record of the metadata allows their deletion, so they stay; a controller may have "
        "come back from a snapshot";
    const char *retention = look_text(l, "-c retention.ms=%lld -c retention.bytes=%lld",
                                      (long long)f->retention_ms, (long long)f->retention_bytes);

    switch (f->kind) {
    case FINDING_FORGOTTEN_TOPIC:
        if (find_topic(l->survey, f->topic)) topic = look_word(l, look_text(l, "%s-recovered", f->topic));
        summary =
            look_text(l, "tiered storage has records of a topic %s that the cluster has forgotten", f->topic);
        fix = look_text(l,
                        "ottla topic create %s -p %d -c remote.storage.enable=true %s -c " RECOVERY_KEY
                        "=%s  # brings them back; to delete them, then delete that topic",
                        topic, f->partitions, retention, look_word(l, f->folder));
        break;
    case FINDING_FORGOTTEN_PARTITION:
        summary = look_text(l, "tiered storage has records of partitions that %s no longer has", f->topic);
        fix = look_text(
            l, "ottla topic alter %s --partitions %d  # brings them back; deleting the topic deletes them",
            topic, f->partitions);
        break;
    case FINDING_FORGOTTEN_TIERING:
        summary = look_text(l, "tiered storage has records of %s, which is no longer tiered", f->topic);
        fix =
            look_text(l,
                      "ottla topic alter %s -c remote.storage.enable=true %s  # brings them back; to delete "
                      "them, then turn tiering off",
                      topic, retention);
        break;
    case FINDING_FORGOTTEN_RETENTION:
        summary = look_text(l, "%s has a shorter retention than its records in tiered storage were kept with",
                            f->topic);
        fix = look_text(
            l, "ottla topic alter %s %s  # keeps them; to delete them, then set the shorter one again", topic,
            retention);
        break;
    default:
        summary = look_text(l, "tiered storage has other records than %s:%d at the same offsets", f->topic,
                            f->partition);
        cause = "the log went back in time, and took writes before it could see the store; the older records "
                "stay there, but are not served";
        fix = look_text(l,
                        "# the log of broker %d names the objects: read them with `ottla log dump`, and then "
                        "move them out of the store",
                        f->node);
    }
    look_found(l, &(struct subject){.labels[LABEL_TOPIC] = f->topic}, summary, cause, fix);
}

/* A topic has one alert at a time: the next finding shows when the first is resolved. */
static bool is_first_of_topic(const struct seen_copies *copies, const struct seen_tier_finding *f) {
    for (const struct seen_tier_finding *earlier = copies->tier_findings; earlier < f; earlier++)
        if (earlier->kind <= FINDING_OTHER_HISTORY && !strcmp(earlier->topic, f->topic)) return false;
    return true;
}

void check_tier_forgotten(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_tiers;

    for (int i = 0; i < copies->tier_findings_n; i++) {
        const struct seen_tier_finding *f = &copies->tier_findings[i];
        if (f->kind <= FINDING_OTHER_HISTORY && is_first_of_topic(copies, f)) report_forgotten(l, f);
    }
}

static bool awaits_store(const struct seen_copies *copies, const char *topic) {
    for (int i = 0; i < copies->tier_findings_n; i++) {
        const struct seen_tier_finding *f = &copies->tier_findings[i];
        if (f->kind == FINDING_AWAITS_STORE && !strcmp(f->topic, topic)) return true;
    }
    return false;
}

static void report_waiting_retention(struct look *l, const struct seen_tier_finding *f) {
    look_found(l, &(struct subject){.labels[LABEL_TOPIC] = f->topic},
               look_text(l, "%s:%d keeps expired records until its leader can read tiered storage", f->topic,
                         f->partition),
               look_text(l,
                         "broker %d has not reached the store since its start, so it cannot tell whether a "
                         "snapshot has brought back a shorter retention; its disks may fill up",
                         f->node),
               look_text(l,
                         "ottla topic describe %s  # shows the store's error; a new value of the topic's "
                         "retention.ms or retention.bytes applies without the store",
                         look_word(l, f->topic)));
}

static void report_unproven_history(struct look *l, const struct seen_tier_finding *f) {
    look_found(
        l, &(struct subject){.labels[LABEL_TOPIC] = f->topic},
        look_text(l, "%s:%d serves no client until you choose between its log and tiered storage", f->topic,
                  f->partition),
        look_text(l,
                  "the store has later records, and nothing shows whether they continue the log of broker %d",
                  f->node),
        look_text(l, "ottla topic describe %s  # shows the command for each choice", f->topic));
}

void check_tier_awaited(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_tiers;

    for (int i = 0; i < copies->tier_findings_n; i++) {
        const struct seen_tier_finding *f = &copies->tier_findings[i];
        if (f->kind == FINDING_RETENTION_WAITS && !awaits_store(copies, f->topic))
            report_waiting_retention(l, f);
        if (f->kind == FINDING_UNPROVEN) report_unproven_history(l, f);
        if (f->kind != FINDING_AWAITS_STORE) continue;

        look_found(
            l, &(struct subject){.labels[LABEL_TOPIC] = f->topic},
            look_text(l, "%s:%d serves no client until its leader can read tiered storage", f->topic,
                      f->partition),
            look_text(l,
                      "broker %d may lack records that the store has, and must not use their offsets again",
                      f->node),
            NULL);
    }
}

static void report_other_owner(struct look *l, const struct seen_tier_finding *f) {
    look_found_on_node(
        l, f->node, look_text(l, "tiered storage belongs to a broker %d that ran elsewhere", f->node),
        "this broker has moved, or is a clone whose original is down; it copies nothing to "
        "the store and deletes nothing there, so its disks fill up",
        look_text(l,
                  "# if it has moved, remove the objects in %s from the store; give a clone a copy of the "
                  "store, and remove them there",
                  look_word(l, f->folder)));
}

void check_tier_shared(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_tiers;

    for (int i = 0; i < copies->tier_findings_n; i++) {
        const struct seen_tier_finding *f = &copies->tier_findings[i];
        if (f->kind == FINDING_OTHER_OWNER) report_other_owner(l, f);
        if (f->kind != FINDING_CLONE) continue;

        look_found_on_node(l, f->node,
                           look_text(l, "a copy of broker %d uses the same tiered storage", f->node),
                           "one of the two clusters was started from the other's disks; this broker copies "
                           "nothing to the store and deletes nothing there, so its disks fill up",
                           NULL);
    }
}

/* ---- backups ---- */

void check_backup_old(struct look *l) {
    const struct seen_copies *copies = &l->survey->copies;
    l->is_blind = !copies->has_backups;

    for (const struct seen_backup *b = copies->backups; b < copies->backups + copies->backups_n; b++) {
        int64_t age_ms = l->now.wall_ms - b->time_ms;
        if (age_ms <= l->values->threshold * HOUR_MS) continue;

        look_found(l, &(struct subject){.labels[LABEL_BACKUP] = b->url},
                   look_text(l, "the last backup to %.200s is %s old", b->url, look_duration(l, age_ms)),
                   "no later run has finished, so a restore would lack all that was written since", NULL);
    }
}

/* ---- state that only a copy can bring back ---- */

static void report_lost_state(struct look *l, const struct seen_lost_state *lost) {
    const char *topic = look_word(l, lost->topic);
    const char *holds = internal_topic_holds(lost->topic, (int32_t)strlen(lost->topic));
    const char *way_back =
        "create again what is missing; a backup that is restored into a spare cluster shows it";
    if (!strcmp(lost->topic, SCHEMAS_TOPIC) && !find_topic(l->survey, lost->topic))
        way_back = "to bring them back, run `ottla backup restore --from URL --topics " SCHEMAS_TOPIC "`";
    else if (!strcmp(lost->topic, SCHEMAS_TOPIC))
        way_back =
            "import the missing ones with their ids, from a backup that is restored into a spare cluster";

    const char *summary = look_text(l, "the oldest records of %s have been deleted", lost->topic);
    const char *command =
        look_text(l, "ottla config set topic %s cleanup.policy=compact --force  # keeps the rest", topic);
    if (lost->is_deleted) {
        summary = look_text(l, "the topic %s has been deleted", lost->topic);
        command =
            look_text(l, "ottla config unset broker default " LOST_TOPIC_KEY "%s  # accepts the loss", topic);
    }
    look_found(l, &(struct subject){.labels[LABEL_TOPIC] = lost->topic}, summary,
               look_text(l, "it held %s; %s", holds ? holds : "the state of connectors", way_back), command);
}

void check_state_lost(struct look *l) {
    const struct survey *survey = l->survey;
    l->is_blind = !survey->lost_states_n;
    for (int i = 0; i < survey->brokers_n; i++)
        if (survey->brokers[i].up && !survey->brokers[i].hides_events) l->is_blind = false;

    for (int i = 0; i < survey->lost_states_n; i++) report_lost_state(l, &survey->lost_states[i]);
}
