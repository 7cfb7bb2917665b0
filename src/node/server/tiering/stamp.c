/* A partition's *stamp* is a small object with the settings under which its segments are kept. It is what
 * knows better when the controller, and perhaps every disk, has come back from a snapshot.
 *
 *     tiering/CLUSTERID/topics/TOPIC-TOPICID/PARTITION/NUMBER.json      the highest number counts
 *
 * The leader writes one before the first segment, and another when a setting changes. It has the times of the
 * decisions that were known then (node/cluster/image/remote_decisions.h), so a later decision shows as a
 * later time:
 *
 *     the metadata has                  a later decision   otherwise it has forgotten something, and
 *     a shorter retention               applies            the stamp's applies
 *     tiering off                       deletes (sweep.c)  the segments stay
 *     tiering turned on a second time   to turn it off:    the log start goes back to the first segment
 *                                       changes nothing
 *
 * A retention that server.properties sets is no part of the metadata, and needs no decision. Nor does one
 * that was set while tiering was off on purpose: the stamp's was for segments that were given up then.
 *
 * Each replica moves its own log start back, and one that has not done so yet may be elected. It would delete
 * the segments below its start. So the stamp has the true start until all replicas have reported it, and each
 * new leader moves to it first. So DeleteRecords is answered only when the stamp has its offset. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/objects/store.h"
#include "base/json/value.h"
#include "base/log.h"
#include "kafka/config/config.h"
#include "node/replica/leader.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/replica/store_check.h"
#include "node/server/control/topic_settings.h"
#include "node/server/node.h"
#include "node/server/tiering/internal.h"

enum { STAMP_MAX = 64 << 10, TREE_MAX = 1 << 20, NUMBER_DIGITS = 20 };

static const char *const decision_names[REMOTE_DECISIONS] = {"retention.ms", "retention.bytes", "on", "off"};
static const char *const source_names[] = {"file", "cluster", "topic"};

/* ---- in the store ---- */

/* number 0: the folder of all. */
static char *name_stamp(const struct tiering *t, const struct remote_partition *of, int64_t number,
                        char name[OWN_NAME_MAX]) {
    char folder[REMOTE_KEY_MAX];
    remote_folder(of->topic, &of->topic_id, of->partition, folder);
    if (!number) return tiering_own_name(t, name, "topics/%s", folder);
    return tiering_own_name(t, name, "topics/%s%020" PRId64 ".json", folder, number);
}

/* 0: it is no stamp's. */
static int64_t number_of(const char *name) {
    const char *file = strrchr(name, '/') + 1;
    if (strspn(file, "0123456789") != NUMBER_DIGITS || strcmp(file + NUMBER_DIGITS, ".json") != 0) return 0;

    int64_t number = strtoll(file, NULL, 10);
    return number < INT64_MAX ? number : 0;
}

struct numbers {
    VEC_OF(int64_t);
};

static int note_number(void *arg, const struct object_entry *entry) {
    int64_t number = number_of(entry->name);
    if (number) vec_push((struct numbers *)arg, number);
    return 0;
}

static int list_numbers(struct tiering *t, const struct remote_partition *of, struct numbers *numbers,
                        struct strbuf *problem) {
    char folder[OWN_NAME_MAX];
    return object_store_list(t->store, name_stamp(t, of, 0, folder), OBJECT_LIST_ALL, note_number, numbers,
                             problem);
}

static void print_stamp(const struct stamp *stamp, struct json *j) {
    json_open(j, '{');
    json_int(j, "partitions", stamp->partitions);
    if (stamp->has_start) json_int(j, "log_start", stamp->start);
    for (int i = 0; i < RETENTION_LIMITS; i++) {
        json_open_member(j, decision_names[i], '{');
        json_int(j, "value", stamp->limits[i].value);
        json_text(j, "set_in", source_names[stamp->limits[i].source]);
        json_close(j, '}');
    }

    json_open_member(j, "decided_ms", '{');
    for (int i = 0; i < REMOTE_DECISIONS; i++) json_int(j, decision_names[i], stamp->decided.at_ms[i]);
    json_close(j, '}');
    json_close(j, '}');
}

static bool parse_limit(const struct jvalue *object, struct retention_limit *limit) {
    struct kstr source = jvalue_kstr(jvalue_get(object, "set_in"));
    for (limit->source = SET_IN_FILE; limit->source < SET_FOR_TOPIC; limit->source++)
        if (kstr_is(source, source_names[limit->source])) break;
    return jvalue_integer(jvalue_get(object, "value"), -1, INT64_MAX, &limit->value);
}

static bool parse_stamp(const struct strbuf *text, struct stamp *stamp) {
    struct arena arena;
    int64_t partitions = 0;
    arena_init(&arena, TREE_MAX);

    const struct jvalue *root =
        jvalue_load(strbuf_str(text), text->len, (struct jvalue_rules){0}, &arena, NULL);
    bool is_valid = jvalue_integer(jvalue_get(root, "partitions"), 1, INT32_MAX, &partitions);
    stamp->partitions = (int32_t)partitions;
    for (int i = 0; i < RETENTION_LIMITS; i++)
        is_valid &= parse_limit(jvalue_get(root, decision_names[i]), &stamp->limits[i]);
    for (int i = 0; i < REMOTE_DECISIONS; i++)
        is_valid &= jvalue_integer(jvalue_get(jvalue_get(root, "decided_ms"), decision_names[i]), 0,
                                   INT64_MAX, &stamp->decided.at_ms[i]);

    const struct jvalue *start = jvalue_get(root, "log_start");
    stamp->has_start = start != NULL;
    if (start) is_valid &= jvalue_integer(start, 0, INT64_MAX, &stamp->start);

    arena_free(&arena);
    return is_valid;
}

int stamp_read(struct tiering *t, const struct remote_partition *of, struct stamp *stamp,
               struct strbuf *problem) {
    char name[OWN_NAME_MAX];
    struct numbers numbers = {0};
    struct strbuf text;
    strbuf_init(&text, STAMP_MAX);

    int err = list_numbers(t, of, &numbers, problem);
    *stamp = (struct stamp){.number = numbers.n ? numbers.at[numbers.n - 1] : 0};
    if (!err && stamp->number)
        err = object_store_get_all(t->store, name_stamp(t, of, stamp->number, name), &text, problem);
    if (!err || err == OE_NOTFOUND) strbuf_reset(problem); /* the leader has just replaced it */

    if (!err && stamp->number && !parse_stamp(&text, stamp)) {
        strbuf_addf(problem,
                    "nothing is deleted, because %s is damaged: check the topic's retention, and remove it",
                    name);
        err = OE_CORRUPT;
    }
    strbuf_free(&text);
    vec_free(&numbers);
    return err;
}

int stamps_delete(struct tiering *t, const struct remote_partition *of, int64_t below,
                  struct strbuf *problem) {
    char name[OWN_NAME_MAX];
    struct numbers numbers = {0};

    int err = list_numbers(t, of, &numbers, problem);
    for (int i = 0; !err && i < numbers.n && numbers.at[i] < below; i++)
        err = object_store_delete_unless_locked(t->store, name_stamp(t, of, numbers.at[i], name), problem);
    if (!err || err == OE_EXISTS) strbuf_reset(problem);
    vec_free(&numbers);
    return err;
}

static int write_stamp(struct tiering *t, const struct remote_partition *of, const struct stamp *stamp,
                       struct strbuf *problem) {
    char name[OWN_NAME_MAX];
    struct json j;
    json_init(&j);
    print_stamp(stamp, &j);

    struct object object = {.name = name_stamp(t, of, stamp->number, name),
                            .content_type = "application/json",
                            .bytes = j.out.s,
                            .len = j.out.len};
    int err = object_store_put(t->store, &object, problem);
    if (!err || err == OE_EXISTS) strbuf_reset(problem); /* a former leader's, which the next attempt reads */
    strbuf_free(&j.out);
    if (err || stamp->number == 1) return err;

    /* Only the highest number counts, so a locked stamp can wait for the next one. */
    err = stamps_delete(t, of, stamp->number, problem);
    return err == OE_EXISTS ? 0 : err;
}

struct stamp_search {
    size_t prefix_len;
    struct remote_partitions *partitions;
};

static int note_partition(void *arg, const struct object_entry *entry) {
    struct stamp_search *search = arg;
    struct remote_partitions *all = search->partitions;
    const char *folder = entry->name + search->prefix_len, *slash = strchr(folder, '/');
    struct remote_partition found = {0};
    if (!slash || !number_of(entry->name) || sscanf(slash, "/%9" SCNd32 "/", &found.partition) != 1) return 0;
    if (!stored_topic_parse((struct kstr){folder, (int32_t)(slash - folder)}, found.topic, &found.topic_id))
        return 0;

    const struct remote_partition *last = all->n ? &all->at[all->n - 1] : NULL;
    bool is_repeated =
        last && last->partition == found.partition && uuid_equal(&last->topic_id, &found.topic_id);
    if (found.partition >= 0 && !is_repeated) vec_push(all, found);
    return 0;
}

int stamps_list(struct tiering *t, struct remote_partitions *partitions, struct strbuf *problem) {
    char folder[OWN_NAME_MAX];
    struct stamp_search search = {strlen(tiering_own_name(t, folder, "topics/")), partitions};
    return object_store_list(t->store, folder, OBJECT_LIST_ALL, note_partition, &search, problem);
}

/* ---- by the metadata ---- */

struct settings {
    struct stamp stamp;                    /* without a number */
    struct remote_decisions about_default; /* decisions about the cluster's default */
    /* They were read during a change, so a shorter retention may still lack its decision. */
    bool may_be_torn;
};

static enum limit_source find_source(const struct image *image, const char *topic, const char *key) {
    char of_brokers[32];
    snprintf(of_brokers, sizeof of_brokers, "log.%s", key);
    if (image_config(image, CONFIG_TOPIC, topic, key)) return SET_FOR_TOPIC;
    return image_config(image, CONFIG_BROKER, "", of_brokers) ? SET_FOR_CLUSTER : SET_IN_FILE;
}

/* A mirror's are those that will apply when it has ended. false: the topic is gone, or not tiered. */
static bool read_settings(struct tiering *t, const struct tier *tier, struct settings *now) {
    uint64_t changes_published = t->changes_published;
    struct image *image = node_image(t->node);
    struct config *config = node_config(t->node);
    const struct topic *topic = image_topic_by_id(image, &tier->stored.topic_id);
    struct log_config *keys = topic ? topic_settings(config, image, topic->name) : NULL;
    bool is_tiered = keys && keys->remote_storage;

    if (is_tiered) {
        const int64_t values[RETENTION_LIMITS] = {keys->retention_ms, keys->retention_bytes};
        now->stamp = (struct stamp){.partitions = topic->partitions_n,
                                    .decided = tiering_decisions(t, image, &topic->id)};
        now->about_default = tiering_decisions(t, image, &(struct uuid){0});
        for (int i = 0; i < RETENTION_LIMITS; i++)
            now->stamp.limits[i] = (struct retention_limit){
                keys->cleanup_delete && values[i] >= 0 ? values[i] : -1,
                find_source(image, topic->name, keys->cleanup_delete ? decision_names[i] : "cleanup.policy")};
        now->may_be_torn = t->is_publishing || t->changes_published != changes_published;
    }

    free(keys);
    config_unref(config);
    image_unref(image);
    return is_tiered;
}

static bool is_shorter(int64_t limit, int64_t than) { return limit >= 0 && (than < 0 || limit < than); }

/* When this limit was last set on purpose. A default does not count for a topic that had a value of its
 * own. */
static int64_t decided_ms(const struct settings *now, const struct stamp *stamp, int limit) {
    int64_t own_ms = now->stamp.decided.at_ms[limit], default_ms = now->about_default.at_ms[limit];
    bool has_own =
        now->stamp.limits[limit].source == SET_FOR_TOPIC || stamp->limits[limit].source == SET_FOR_TOPIC;
    return has_own || own_ms > default_ms ? own_ms : default_ms;
}

/* Does the stamp's limit stay in force, although the metadata has this value? */
static bool keeps_limit(const struct stamp *stamp, const struct settings *now, int limit, int64_t value) {
    if (!stamp->number || !is_shorter(value, stamp->limits[limit].value)) return false;
    if (stamp->limits[limit].source == SET_IN_FILE && now->stamp.limits[limit].source == SET_IN_FILE)
        return false;
    if (now->stamp.decided.at_ms[DECIDED_OFF] > stamp->decided.at_ms[DECIDED_OFF]) return false;
    return decided_ms(now, stamp, limit) <= stamp->decided.at_ms[limit];
}

static void take_decision(struct stamp *stamp, int decision, int64_t at_ms) {
    if (at_ms > stamp->decided.at_ms[decision]) stamp->decided.at_ms[decision] = at_ms;
}

/* Takes the number of partitions and the retention. true: it keeps a limit that the metadata has
 * forgotten. */
static bool follow_settings(struct stamp *stamp, const struct settings *now) {
    bool keeps_any = false;
    if (now->stamp.partitions > stamp->partitions) stamp->partitions = now->stamp.partitions;

    for (int i = 0; i < RETENTION_LIMITS; i++) {
        bool keeps = keeps_limit(stamp, now, i, now->stamp.limits[i].value);
        keeps_any |= keeps;
        if (keeps) continue;
        take_decision(stamp, i, decided_ms(now, stamp, i));
        stamp->limits[i] = now->stamp.limits[i];
    }
    return keeps_any;
}

/* Then the topic was not tiered for a while, although nobody turned that off. */
static bool was_turned_on_twice(const struct stamp *stamp, const struct settings *now) {
    const int64_t *known = stamp->decided.at_ms, *decided = now->stamp.decided.at_ms;
    return decided[DECIDED_ON] > known[DECIDED_ON] && decided[DECIDED_OFF] <= known[DECIDED_OFF];
}

static bool has_same_settings(const struct stamp *a, const struct stamp *b) {
    for (int i = 0; i < RETENTION_LIMITS; i++)
        if (a->limits[i].value != b->limits[i].value || a->limits[i].source != b->limits[i].source)
            return false;
    if (a->has_start != b->has_start || a->start != b->start) return false;
    return a->partitions == b->partitions && !memcmp(&a->decided, &b->decided, sizeof a->decided);
}

/* ---- for the other jobs ---- */

/* false: the store has not been asked yet. */
static bool copy_stamp(struct tiering *t, const struct tier *tier, struct stamp *stamp) {
    mutex_lock(&t->lock);
    bool has_stamp = tier->has_stamp;
    *stamp = tier->stamp;
    mutex_unlock(&t->lock);
    return has_stamp;
}

/* A decision taken while this broker ran is later than any that a snapshot has undone. The value is
 * the log's, which may be from before that decision. */
static bool is_newly_decided(const struct tier *tier, const struct settings *now, int limit, int64_t value) {
    return now->stamp.decided.at_ms[limit] > tier->decided_when_added.at_ms[limit] &&
           !is_shorter(value, now->stamp.limits[limit].value);
}

bool tier_limit_retention(struct tiering *t, struct tier *tier, struct tier_view *view) {
    int64_t *values[RETENTION_LIMITS] = {&view->config.retention_ms, &view->config.retention_bytes};
    struct stamp stamp;
    struct settings now;
    bool is_tiered = read_settings(t, tier, &now);
    bool is_known = is_tiered && copy_stamp(t, tier, &stamp);

    /* Without records in the store, nothing there is at stake. */
    int64_t last;
    bool has_copies = view->log.start < view->log.local_start ||
                      !remote_segments_last_copied(t->segments, &view->log, &last);
    for (int i = 0; i < RETENTION_LIMITS; i++) {
        bool needs_stamp = has_copies && !(is_tiered && is_newly_decided(tier, &now, i, *values[i]));
        if (!is_known && needs_stamp) *values[i] = -1;
        if (is_known && keeps_limit(&stamp, &now, i, *values[i])) *values[i] = stamp.limits[i].value;
    }
    return is_known;
}

bool tier_start_is_sure(struct tiering *t, struct tier *tier, const struct tier_view *view) {
    struct stamp stamp;
    struct settings now;
    bool is_sure = tier->start_is_sure_in == view->leader_epoch && copy_stamp(t, tier, &stamp) &&
                   read_settings(t, tier, &now) && !was_turned_on_twice(&stamp, &now);

    /* The view may be from before the start was restored. */
    log_lock(tier->replica->log);
    is_sure &= log_start_offset(tier->replica->log) >= view->log.start;
    log_unlock(tier->replica->log);
    return is_sure;
}

/* ---- the reconcile job ---- */

/* A log whose topic is not tiered starts with its first local segment. The records below `lowest` were
 * deleted on purpose. */
static int restore_start(struct tiering *t, struct tier *tier, const struct tier_view *view, int64_t lowest,
                         bool *store_is_empty, struct strbuf *problem) {
    const struct remote_partition *p = &tier->stored;
    struct stored_segment_ids stored = {0};
    int64_t start = view->log.start;

    int err = tiering_list_segments(t, p, &stored, problem);
    *store_is_empty = !err && !stored.n;
    vec_each (segment, &stored) {
        enum remote_state state = REMOTE_COPY_FINISHED;
        remote_segments_state(t->segments, &p->topic_id, p->partition, &segment->id, &state);
        if (state != REMOTE_DELETE_STARTED && segment->start_offset < start) start = segment->start_offset;
    }
    vec_free(&stored);
    if (err) return err;

    /* The lock is held from the decision to the move, so that no deletion or election comes between them. */
    struct log *log = tier->replica->log;
    log_lock(log);
    err = tier_is_as_seen(tier, view) ? 0 : OE_NOT_LEADER;
    int64_t awaited = replica_awaited_start(tier->replica);
    if (start < awaited) start = awaited;
    if (start < lowest) start = lowest;

    bool moves = !err && start < view->log.start;
    if (moves) {
        err = log_lower_start(log, start, clock_wall_ms());

        /* After an error, too, the start may have moved. */
        leading_start_moved_back(tier->replica);
        replica_wake(tier->replica);
    }
    log_unlock(log);
    if (err || !moves) return err;

    LOG_WARN(
        "tiering",
        "%s: the log starts at offset %lld again, with the records that it had in the store when "
        "the metadata forgot that it is tiered. If you have deleted records since then, delete them again",
        log_name(log), (long long)start);
    return 0;
}

static void drop_start(struct stamp *stamp) {
    stamp->has_start = false;
    stamp->start = 0;
}

/* Keeps the stamp's start at the leader's, until no replica needs it. */
static int track_start(struct tier *tier, const struct tier_view *view, struct stamp *stamp) {
    struct replica *p = tier->replica;
    log_lock(p->log);
    int err = tier_is_as_seen(tier, view) ? 0 : OE_NOT_LEADER;

    /* As a follower, this replica may have gone back before it heard of a deletion. That concerns only remote
     * records: local ones below the stamp's start would be new ones at reused offsets. */
    int64_t local_start = log_local_start_offset(p->log);
    int64_t deleted_to = stamp->start < local_start ? stamp->start : local_start;
    bool is_new_leader = tier->start_is_sure_in != view->leader_epoch;
    if (!err && is_new_leader && deleted_to > log_start_offset(p->log)) {
        err = log_delete_records(p->log, deleted_to);
        replica_wake(p);
    }

    /* A follower that has this start by chance may be about to go back, so all must report theirs again. */
    if (!err && replica_awaited_start(p) > stamp->start) leading_start_moved_back(p);

    if (!err && leading_start_is_replicated(p))
        drop_start(stamp);
    else if (!err)
        stamp->start = log_start_offset(p->log);
    log_unlock(p->log);
    return err;
}

/* A fetch only ever raises a follower's start. */
static int follow_restored_start(struct tiering *t, struct tier *tier, const struct tier_view *view) {
    struct replica *p = tier->replica;
    log_lock(p->log);
    int64_t start = tier_is_as_seen(tier, view) ? p->store.leader_start : -1;
    log_unlock(p->log);

    bool store_has_them = start >= 0 && start < view->log.start &&
                          remote_segments_reach(t->segments, &view->log, start) >= view->log.start &&
                          !remote_segments_held(t->segments, &view->log.topic_id, view->log.partition);
    if (!store_has_them) return 0;

    /* A fetch may have brought a deletion meanwhile, and the next one may have confirmed it. */
    log_lock(p->log);
    bool is_current = tier_is_as_seen(tier, view) && p->store.leader_start == start;
    int err = is_current ? log_lower_start(p->log, start, clock_wall_ms()) : 0;
    log_unlock(p->log);
    return err;
}

static void publish_stamp(struct tiering *t, struct tier *tier, const struct stamp *stamp) {
    mutex_lock(&t->lock);
    tier->stamp = *stamp;
    tier->has_stamp = true;
    mutex_unlock(&t->lock);
}

static void report_kept_retention(struct tier *tier, const struct stamp *stamp, bool keeps) {
    if (!atomic_exchange(&tier->keeps_retention, keeps) && keeps)
        LOG_ERROR("tiering",
                  "%s: keeps retention.ms=%lld and retention.bytes=%lld, which the store has noted: no "
                  "record of the metadata has shortened them. See `ottla cluster health`",
                  log_name(tier->replica->log), (long long)stamp->limits[DECIDED_RETENTION_MS].value,
                  (long long)stamp->limits[DECIDED_RETENTION_BYTES].value);
}

static int update_as_leader(struct tiering *t, struct tier *tier, const struct tier_view *view,
                            const struct settings *now, struct strbuf *problem) {
    struct stamp stamp = tier->last_stamp;
    if (now->stamp.decided.at_ms[DECIDED_OFF] > stamp.decided.at_ms[DECIDED_OFF]) drop_start(&stamp);

    bool is_on_twice = was_turned_on_twice(&stamp, now), store_is_empty = false;
    int err = 0;
    if (is_on_twice || (stamp.has_start && tier->start_is_sure_in != view->leader_epoch)) {
        err = restore_start(t, tier, view, stamp.start, &store_is_empty, problem);
        stamp.has_start = true;
    }
    if (store_is_empty) drop_start(&stamp);
    if (!err && stamp.has_start) err = track_start(tier, view, &stamp);

    /* Tiering may have been off for so long that the controller has dropped its note of that. */
    if (is_on_twice && store_is_empty) memcpy(stamp.limits, now->stamp.limits, sizeof stamp.limits);
    bool keeps = follow_settings(&stamp, now);
    if (!err) {
        take_decision(&stamp, DECIDED_ON, now->stamp.decided.at_ms[DECIDED_ON]);
        take_decision(&stamp, DECIDED_OFF, now->stamp.decided.at_ms[DECIDED_OFF]);
    }
    publish_stamp(t, tier, &stamp);
    if (err) return err;

    tier->start_is_sure_in = view->leader_epoch;
    if (!now->may_be_torn) report_kept_retention(tier, &stamp, keeps);
    if (t->standing != STANDING_ALONE || (stamp.number && has_same_settings(&stamp, &tier->last_stamp)))
        return 0;

    stamp.number++;
    err = write_stamp(t, &tier->stored, &stamp, problem);
    if (!err) tier->last_stamp = stamp;
    if (err) tier->stamp_read_in = -1;
    return err;
}

/* Tells the replica which deletions the stamp in the store has made final. */
static int confirm_deletions(struct tiering *t, struct tier *tier, const struct settings *now,
                             struct strbuf *problem) {
    struct replica *p = tier->replica;
    const struct stamp *stored = &tier->last_stamp;
    if (was_turned_on_twice(stored, now)) return 0;

    /* The controller forgets old decisions. */
    int64_t on_ms = now->stamp.decided.at_ms[DECIDED_ON] ?: stored->decided.at_ms[DECIDED_ON];
    int64_t start = stored->has_start ? stored->start : INT64_MAX;

    /* A leader that was replaced without knowing it can still write a stamp, after its successor has read the
     * former one. */
    log_lock(p->log);
    bool allows_more = replica_leads(p) && replica_may_restore_below(p, on_ms, start);
    log_unlock(p->log);
    int err = allows_more ? tiering_await_controller(t, problem) : 0;
    if (err) return err;

    log_lock(p->log);
    replica_note_stamp(p, on_ms, start);
    log_unlock(p->log);
    return 0;
}

int tier_update_stamp(struct tiering *t, struct tier *tier, const struct tier_view *view,
                      struct strbuf *problem) {
    struct settings now;
    struct stamp stamp;

    /* A follower reads it once, so that it can apply retention if it takes over while the store is
     * unreachable. */
    bool has_stamp = copy_stamp(t, tier, &stamp);
    if (!has_stamp || (view->leads && tier->stamp_read_in != view->leader_epoch)) {
        int err = stamp_read(t, &tier->stored, &stamp, problem);
        if (err) return err;
        tier->last_stamp = stamp;
        tier->stamp_read_in = view->leader_epoch;
    }

    if (!read_settings(t, tier, &now)) return 0;
    int err = view->leads ? update_as_leader(t, tier, view, &now, problem) : 0;
    if (!err) err = confirm_deletions(t, tier, &now, problem);
    if (view->leads) return err;

    follow_settings(&stamp, &now);
    publish_stamp(t, tier, &stamp);
    bool may_start_late = stamp.has_start || now.stamp.decided.at_ms[DECIDED_ON];
    return may_start_late ? follow_restored_start(t, tier, view) : 0;
}
