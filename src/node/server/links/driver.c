/* The driver of a link: one task on one broker, which keeps everything but the records in line with the
 * source. It works in rounds, and keeps nothing that another broker could not find out again. Two drivers may
 * overlap for a moment. That is harmless, because controller and coordinators check each change against the
 * link's state. */
#include <stdio.h>

#include "api/mirror_commits.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/secret.h"
#include "kafka/link/verbs.h"
#include "node/server/links/acls.h"
#include "node/server/links/carrier.h"
#include "node/server/links/groups.h"
#include "node/server/links/holds.h"
#include "node/server/links/source.h"
#include "node/server/links/visibility.h"
#include "node/server/network/security/access.h"
#include "node/server/node.h"

enum {
    SHORTEST_PAUSE_MS = 500, /* between rounds; longer rounds are followed by longer pauses */
    LONGEST_PAUSE_MS = 1200,
    POLL_MS = 100, /* for a change of the link, during a pause */
    ROUND_MS = 60000,
    GROUPS_MS = 700, /* how long a round waits for the source's coordinators */
    CONFIGS_MS = 2000,
    ACLS_MS = 2000, /* between two comparisons of the ACLs, unless a topic or group is new */
    ACLS_LONGEST_MS = 10000,
    FEW_TOPICS = 200,    /* whose configurations are compared in every round */
    REPEAT_MS = 30000,   /* commits are offered again, in case they were deleted here */
    COMPLAIN_MS = 3000,  /* a problem is logged when it has lasted this long */
    REVERSAL_MS = 15000, /* how long a reversal waits for all commits of its source */
};

struct driver {
    struct uuid link_id;
    char name[LINK_NAME_MAX + 1];

    /* The task's. */
    struct work work;
    struct carrier *carrier;
    uint64_t settings; /* a digest of those that the source was opened with */
    uint64_t secrets;  /* the same for what they refer to */
    int64_t acls_due_ms, acls_rested_ms;
    uint64_t acls_groups; /* a digest of the source's groups at the last comparison */
    int64_t configs_ms, repeated_ms, troubled_ms;
    bool complained;
    bool holds_commits; /* some that it has read are not here as the source has them */
    struct holds holds;
    struct hidden_watch hidden;
    int64_t unheld_ms; /* monotonic: all commits that the source had then have been released */

    /* What it reports; under the lock. */
    int64_t synced_ms; /* monotonic; 0: never */
    char problem[WORK_PROBLEM_MAX];
    struct left_topics left;
    struct arena left_arena;
    struct acl_report acls;
    struct arena acls_arena;
    VEC(struct mirror_commits_response_held_group) held_groups; /* that may commit in transactions */
    struct arena held_arena;
    int64_t held_commits_ms; /* wall clock; like unheld_ms */
};

/* ---- who drives ---- */

/* Each link ranks the brokers in its own way, so links spread, and one moves only if its broker goes or a
 * broker of a higher rank comes. */
int32_t driver_of(const struct image *image, const struct link_config *link) {
    int32_t chosen = -1;
    uint64_t best = 0;

    for (int32_t i = 0; i < image_brokers_n(image); i++) {
        const struct broker *b = image_broker_at(image, i);
        uint64_t rank = hash_bytes(&link->id, sizeof link->id, (uint64_t)b->id);
        if (b->fenced || b->in_controlled_shutdown || (chosen >= 0 && rank <= best)) continue;
        chosen = b->id;
        best = rank;
    }
    return link->state == LINK_ENDED ? -1 : chosen;
}

static struct driver *find_driver(struct links *links, const struct uuid *link_id) {
    vec_each (d, &links->drivers)
        if (uuid_equal(&(*d)->link_id, link_id)) return *d;
    return NULL;
}

/* Takes the newest metadata. False: the driver has to end, and is no longer listed. With the lock held, a
 * later change that makes this broker the driver again finds none, and starts one. */
static bool stays_in_office(struct driver *d) {
    struct work *w = &d->work;
    struct links *links = w->task->links;

    for (;;) {
        work_clear(w);
        bool drives = work_refresh(w) && driver_of(w->image, &w->link) == w->task->node->id;
        if (drives && !task_is_stopping(w->task)) return true;

        mutex_lock(&links->lock);
        struct image *newest = node_image(links->node);
        bool leaves = newest == w->image || task_is_stopping(w->task);
        for (int i = links->drivers.n - 1; leaves && i >= 0; i--)
            if (links->drivers.at[i] == d) vec_swap_remove(&links->drivers, i);
        mutex_unlock(&links->lock);

        image_unref(newest);
        if (leaves) return false;
    }
}

/* ---- what it reports ---- */

static void log_problem(struct driver *d) {
    const struct work *w = &d->work;
    int64_t now = clock_mono_ms();
    if (!w->error || !d->troubled_ms) d->troubled_ms = w->error ? now : 0;

    bool lasts = w->error && now - d->troubled_ms >= COMPLAIN_MS;
    if (lasts && !d->complained) LOG_WARN("link", "link %s: %s", d->name, w->problem);
    if (!w->error && d->complained) LOG_INFO("link", "link %s follows its source again", d->name);
    d->complained = lasts;
}

/* left NULL: it is as before. */
static void publish(struct driver *d, int64_t synced_ms, struct left_topics *left) {
    struct mutex *lock = &d->work.task->links->lock;
    mutex_lock(lock);
    if (synced_ms > d->synced_ms) d->synced_ms = synced_ms;
    memcpy(d->problem, d->work.problem, sizeof d->problem);

    if (left) {
        d->left.n = 0;
        arena_reset(&d->left_arena);
        vec_each (t, left)
            vec_push(&d->left, (struct left_topic){.name = work_text(&d->left_arena, kstr_of(t->name)),
                                                   .reason = work_text(&d->left_arena, kstr_of(t->reason)),
                                                   .is_name_taken = t->is_name_taken});
    }
    mutex_unlock(lock);
}

static void publish_acls(struct driver *d, const struct acl_report *report) {
    struct mutex *lock = &d->work.task->links->lock;
    mutex_lock(lock);
    arena_reset(&d->acls_arena);
    d->acls = acl_report_copy(report, &d->acls_arena);
    mutex_unlock(lock);
}

static void publish_holds(struct driver *d) {
    struct work *w = &d->work;
    mutex_lock(&w->task->links->lock);
    d->held_commits_ms = d->unheld_ms ? clock_wall_ms() - (clock_mono_ms() - d->unheld_ms) : 0;
    d->held_groups.n = 0;
    arena_reset(&d->held_arena);

    hashmap_each (const struct source_group, g, &w->groups->by_id) {
        if (!g->is_transactional && g->hold == HOLD_NONE) continue;
        const char *id = work_text(&d->held_arena, (struct kstr){g->id, g->id_len});
        vec_push(&d->held_groups, (typeof(*d->held_groups.at)){kstr_of(id), g->hold != HOLD_NONE});
    }
    mutex_unlock(&w->task->links->lock);
}

void driver_report_holds(struct links *links, const struct uuid *link_id, struct arena *a,
                         struct mirror_commits_response *out) {
    mutex_lock(&links->lock);
    struct driver *d = find_driver(links, link_id);
    if (d) {
        out->held_commits_ms = d->held_commits_ms;
        out->held_groups = work_array(a, d->held_groups.n, sizeof *out->held_groups);
        vec_each (group, &d->held_groups)
            out->held_groups[out->held_groups_n++] =
                (typeof(*group)){kstr_of(work_text(a, group->group_id)), group->is_waiting};
    }
    mutex_unlock(&links->lock);
}

void driver_report(struct links *links, bool with_acls, struct arena *a,
                   struct describe_links_response_link *link) {
    mutex_lock(&links->lock);
    struct driver *d = find_driver(links, &link->link_id);
    if (d) {
        link->synced_ago_ms = d->synced_ms ? clock_mono_ms() - d->synced_ms : -1;
        link->error = d->problem[0] ? work_sentence(a, d->problem) : KSTR_NULL;

        topic_report *topics = work_array(a, link->topics_n + d->left.n, sizeof *topics);
        memcpy(topics, link->topics, (size_t)link->topics_n * sizeof *topics);
        link->topics = topics;
        vec_each (left, &d->left) {
            topic_report *t = &topics[link->topics_n++];
            describe_links_response_topic_init(t);
            t->name = kstr_of(work_text(a, kstr_of(left->name)));
            t->state = KSTR(LINK_TOPIC_LEFT_ALONE);
            t->reason = kstr_of(work_text(a, kstr_of(left->reason)));
            t->is_name_taken = left->is_name_taken;
        }
    }
    if (d && with_acls) {
        struct acl_report acls = acl_report_copy(&d->acls, a);
        acl_report_put(&acls, link);
    }
    mutex_unlock(&links->lock);
}

/* ---- a round ---- */

/* *has_secrets false: they cannot be read now, and the source stays open with the earlier ones. */
static bool open_source(struct driver *d, bool *has_secrets) {
    struct work *w = &d->work;
    const char *texts[] = {w->link.source, w->link.topics, w->link.groups, w->link.properties};
    uint64_t settings = w->task->node->seed, secrets = d->secrets;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        settings = hash_bytes(texts[i], strlen(texts[i]) + 1, settings);

    *has_secrets = link_source_digest(w->task->node, w->link.properties, &secrets);
    if (w->source && settings == d->settings && secrets == d->secrets) return true;
    d->settings = settings;
    d->secrets = secrets;
    visibility_free(&d->hidden); /* it may be another user, or other topics */
    d->hidden = (struct hidden_watch){0};
    return work_open_source(w, &w->link);
}

static void remember_brokers(struct work *w) {
    struct link_config changed = w->link;
    changed.brokers = work_source_brokers(w, w->link.brokers);
    if (!changed.brokers) return;

    struct alter_mirrors_request *q = change_begin(w, MIRRORS_CHANGE_LINK, -1);
    change_set_link(w, q, &changed);
    change_send(w, q);
}

static bool has_settled(const struct work *w, const struct linked_topic *t) {
    for (int32_t p = 0; p < t->topic->partitions_n; p++)
        if (!progress_of(w, t, p)->settled) return false;
    return true;
}

/* A mirror follows again when all of its partitions agree with the source, and no commit is beyond a cut.
 * reversed: only those that were the source; otherwise only the others. has_commits: this round has read all
 * commits of the source. */
static void finish_rewinds(struct work *w, bool reversed, bool has_commits) {
    struct alter_mirrors_request *q = change_begin(w, MIRRORS_FOLLOW, w->topics_n);
    const struct linked_topic **settled = work_array(&w->scratch, w->topics_n, sizeof *settled);

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++) {
        if (t->mirror.state != MIRROR_REWINDING || (t->mirror.reason == MIRROR_REVERSED) != reversed)
            continue;

        bool awaits_commits = reversed && !has_commits && clock_wall_ms() - t->mirror.since_ms < REVERSAL_MS;
        if (awaits_commits || !has_settled(w, t)) continue;
        settled[q->topics_n] = t;
        change_add(q, t);
    }
    if (!commits_limit(w, settled, q->topics_n, reversed && has_commits) || !change_apply(w, q)) return;

    if (reversed && !has_commits && q->topics_n)
        LOG_WARN("link",
                 "link %s: not all commits of the source can be read, so %d mirror(s) keep commits that it "
                 "may lack; check them with `ottla cluster compare` before clients move back",
                 w->name, q->topics_n);
}

/* Done as the ids arrive, so that a failover need not hear from every leader. */
static void reserve_producer_ids(struct work *w) {
    struct alter_mirrors_request *q = change_begin(w, MIRRORS_RESERVE_PRODUCER_IDS, -1);
    q->next_producer_id = progress_next_producer_id(w);
    if (q->next_producer_id > 0 && q->next_producer_id > w->image->next_producer_id) change_send(w, q);
}

static uint64_t digest_groups(const struct source_groups *groups) {
    uint64_t digest = 0;
    if (!groups) return 0;

    hashmap_each (const struct source_group, g, &groups->by_id)
        digest += hash_bytes(g->id, (size_t)g->id_len, g->commits.n > 0);
    return digest;
}

/* It asks all brokers for all groups and transactions, and so is not done in every round. */
static bool follow_acls(struct driver *d, bool has_source) {
    struct work *w = &d->work;
    int64_t began = clock_mono_ms();
    if (!w->link.acls) publish_acls(d, &(struct acl_report){0});
    if (!w->link.acls) return true;

    uint64_t groups = digest_groups(w->groups);
    if (began < (groups == d->acls_groups ? d->acls_due_ms : d->acls_rested_ms)) return true;

    struct acl_report report = {0};
    bool complete = has_source ? acls_sync(w, false, &report) : acls_narrow(w);
    if (report.is_known) publish_acls(d, &report);
    if (!complete) return false;

    /* Most of a long comparison is waiting, such as for a broker that has just died. */
    int64_t now = clock_mono_ms(), pause = 4 * (now - began);
    d->acls_groups = groups;
    d->acls_rested_ms = now + (pause < ACLS_LONGEST_MS ? pause : ACLS_LONGEST_MS);
    d->acls_due_ms = d->acls_rested_ms > now + ACLS_MS ? d->acls_rested_ms : now + ACLS_MS;
    return true;
}

/* After progress_gather. read_ms: as groups_read has returned it, or 0. False: not all commits were
 * written. */
static bool write_commits(struct driver *d, bool repeats, int64_t read_ms) {
    struct work *w = &d->work;
    struct commits_outcome outcome;
    bool is_held = holds_release(&d->holds, w), written = commits_write(w, repeats, &outcome);
    d->holds_commits = !written || outcome.held_back || is_held;
    if (!w->groups) return written;

    int64_t unheld_ms = is_held || w->groups->has_skipped || !read_ms ? d->holds.released_ms : read_ms;
    if (written && unheld_ms > d->unheld_ms) d->unheld_ms = unheld_ms;
    publish_holds(d);
    return written;
}

static void run_round(struct driver *d) {
    struct work *w = &d->work;
    int64_t began = clock_mono_ms();
    bool has_secrets;
    if (!open_source(d, &has_secrets) || !work_read_source(w)) {
        if (d->holds_commits) progress_gather(w, false);
        if (d->holds_commits) write_commits(d, false, 0);
        follow_acls(d, false);
        publish(d, 0, NULL);
        return;
    }

    struct left_topics left = {0};
    bool configs = w->topics_n <= FEW_TOPICS || began - d->configs_ms >= CONFIGS_MS;
    bool repeats = began - d->repeated_ms >= REPEAT_MS;
    if (configs) d->configs_ms = began;
    if (repeats) d->repeated_ms = began;

    int32_t topics_n = w->topics_n;
    bool complete = topics_sync(w, configs, &left);
    if (w->topics_n != topics_n) d->acls_due_ms = d->acls_rested_ms = 0;
    vec_each (t, &left)
        if (!t->is_own)
            complete = work_fail(w, KERR_POLICY_VIOLATION, "'%s' has no mirror: %s", t->name, t->reason);

    holds_note_ends(&d->holds, w, &left);
    topics_n = w->topics_n;
    int64_t read_ms = groups_read(w, GROUPS_MS, false);
    holds_sort_groups(&d->holds, w, read_ms);

    /* A group gets its ACLs before its commits. Without the source, it would look like this cluster's own. */
    complete &= follow_acls(d, true);
    progress_gather(w, false);
    complete &= write_commits(d, repeats, read_ms);
    if (w->link.acls && !access_on(w->task->node)) work_fail(w, KERR_SECURITY_DISABLED, ACLS_NEED_AUTHORIZER);

    finish_rewinds(w, false, false);
    finish_rewinds(w, true, read_ms >= began && w->topics_n == topics_n && !w->groups->has_skipped);
    reserve_producer_ids(w);
    remember_brokers(w);
    carrier_follow(d->carrier, w, repeats);
    if (repeats) link_brokers_move_on(w->source);
    if (!has_secrets) work_check_properties(w);
    visibility_follow(&d->hidden, w, &left);

    publish(d, complete ? (d->unheld_ms < began ? d->unheld_ms : began) : 0, &left);
    vec_free(&left);
}

/* A failover that was cut short has left it so. */
static void finish_failover(struct work *w) { change_apply(w, change_begin(w, MIRRORS_END, -1)); }

/* Ends early if the brokers' defaults change, among which the link is. */
static void pause_after_round(struct work *w, int64_t began_ms, bool is_in_haste) {
    int64_t now = clock_mono_ms(), pause = SHORTEST_PAUSE_MS + (is_in_haste ? 0 : 2 * (now - began_ms));
    int64_t until = now + (pause < LONGEST_PAUSE_MS ? pause : LONGEST_PAUSE_MS);
    const struct config_set *defaults = image_configs(w->image, CONFIG_BROKER, "", 0);

    for (bool changed = false; !changed && clock_mono_ms() < until && task_sleep(w->task, POLL_MS);) {
        struct image *image = node_image(w->task->node);
        changed = image_configs(image, CONFIG_BROKER, "", 0) != defaults;
        image_unref(image);
    }
}

static void drive(struct task *task) {
    struct driver *d = task->arg;
    struct work *w = &d->work;
    work_init(w, task, d->name, INT64_MAX);
    w->link.id = d->link_id;
    w->checks_commits = true;
    d->carrier = carrier_create();
    LOG_INFO("link", "this broker drives the link %s", d->name);

    while (stays_in_office(d)) {
        int64_t began = clock_mono_ms();
        w->deadline_ms = began + ROUND_MS;

        if (w->link.state == LINK_RUNNING) {
            run_round(d);
            if (!task_is_stopping(task)) log_problem(d);
        } else {
            if (w->link.state == LINK_ENDING) finish_failover(w);
            if (w->link.state == LINK_PAUSED) follow_acls(d, false);
            publish(d, 0, NULL);
        }

        arena_reset(&w->scratch);
        pause_after_round(w, began, holds_want_haste(&d->holds));
    }

    carrier_release(d->carrier, task->links);
    work_free(w);
    vec_free(&d->left);
    arena_free(&d->left_arena);
    arena_free(&d->acls_arena);
    holds_free(&d->holds);
    visibility_free(&d->hidden);
    vec_free(&d->held_groups);
    arena_free(&d->held_arena);
    free(d);
}

static void start_driver(struct links *links, const struct link_config *link) {
    struct driver *d = xcalloc(1, sizeof *d);
    d->link_id = link->id;
    snprintf(d->name, sizeof d->name, "%s", link->name);
    work_arena_init(&d->left_arena);
    work_arena_init(&d->acls_arena);
    work_arena_init(&d->held_arena);
    work_arena_init(&d->holds.arena);

    if (task_start(links, TASK_DRIVER, drive, d)) {
        vec_push(&links->drivers, d);
        return;
    }
    if (!atomic_load(&links->stopping)) LOG_ERROR("link", "cannot start a thread for the link %s", d->name);
    free(d);
}

void drivers_start(struct links *links, const struct image *image) {
    int32_t n;
    const struct config_entry *entries = image_link_entries(image, &n);

    for (int32_t i = 0; i < n; i++) {
        struct link_config link;
        struct arena secrets;
        secret_arena_init(&secrets);

        if (!image_link_parse(&entries[i], &secrets, &link) && driver_of(image, &link) == links->node->id) {
            mutex_lock(&links->lock);
            if (!find_driver(links, &link.id)) start_driver(links, &link);
            mutex_unlock(&links->lock);
        }
        secret_arena_free(&secrets);
    }
}
