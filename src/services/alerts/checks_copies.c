/* The rules about copies of the cluster's records: links, tiered storage and backups. See checks.h. */
#include "services/alerts/checks.h"
#include "services/alerts/judge.h"

enum { SECOND_MS = 1000, HOUR_MS = 3600 * SECOND_MS };

/* ---- links ---- */

static struct subject of_link(const struct seen_link *link) {
    return (struct subject){.labels[LABEL_LINK] = link->name};
}

/* Whoever sees this alert may describe the cluster, and so the link with all its topics. */
static const char *cause_of_lag(struct look *l, const struct seen_link *link) {
    if (link->failure) return link->failure;
    if (!link->slowest) return "new topics and commits are not being copied";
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
