/* AlterMirrors, topic by topic (kafka/link/operations.h).
 *
 *                CREATE                STOP             REWIND
 *     no topic ─────────► FOLLOWING ─────────► STOPPED ────────► REWINDING ◄───────────────┐
 *                           ▲  │ END              │ END           │  │ END                 │ ADOPT
 *                           └──┼──────── FOLLOW ──┴───────────────┘  │                     │
 *                              └──────────────► ENDED ◄──────────────┘       ordinary ⇄ READ_ONLY
 *
 * A restore's topics go from RESTORING straight to ordinary ones.
 *
 * Several tries of `reverse` may run at once, and their requests may come late or twice. A try that was told
 * that a topic is READ_ONLY may end the mirror in the other cluster at any time, and this controller does not
 * learn of it. So the topic's key says who may end the freeze:
 *
 *     the topic is      MAKE_READ_ONLY by try A      the undo of try A    ADOPT
 *     writable          a new freeze, A's alone      changes nothing      refused
 *     A's alone         changes nothing              writable             a mirror
 *     B's alone         the same freeze, shared      refused              a mirror
 *     shared            the same freeze, shared      refused              a mirror
 *
 * The operator can end any freeze. A request that names a freeze is refused once that one is over, even if
 * another has begun: the topic may have taken records in between.
 *
 * A topic's records are in one batch, so every node sees its key and its epochs change together. The
 * exception is a topic with more partitions than a batch can hold. For it the order of the records keeps
 * every step safe: a topic that stops taking writes gets its key first, and one that starts gets it last. If
 * the controller dies in between, a mirror is still a mirror, and ending it again takes one more era. */
#include "kafka/config/remote.h"
#include "kafka/config/topic_name.h"
#include "node/cluster/controller/links.h"

#include "base/strbuf.h"
#include "kafka/config/state_keys.h"
#include "kafka/link/losses.h"
#include "kafka/link/operations.h"
#include "node/cluster/controller/tiered_topics.h"
#include "node/cluster/image/snapshot.h"

#include <stdio.h>

/* The most bytes of records in one atomic write. With their framing they stay below the log's 8 MiB. */
enum { ATOMIC_BYTES = 4 << 20 };

typedef struct alter_mirrors_request_topic topic_request;

/* One topic that is being decided. */
struct topic_step {
    struct link_step *s;
    const topic_request *asked;
    const struct topic *topic; /* NULL: there is none of that name */
    struct mirror_config mirror;
    struct uuid id; /* for the answer */
};

#define API_LATER                                                                                            \
    ((struct api_error){KERR_THROTTLING_QUOTA_EXCEEDED, "The batch is full. Send the request again."})

static struct api_error out_of_memory(void) { return api_error_of(KERR_UNKNOWN_SERVER_ERROR); }

static struct api_error refuse(const struct topic_step *t, int16_t code, const char *why) {
    struct kstr name = t->asked->name;
    return api_error_printf(t->s->x->arena, code, "The topic '%.*s' %s.", name.len, name.s, why);
}

/* ---- records ---- */

/* Has a batch of `have` records room for `wanted` more? Its first topic always has room. */
static bool has_room(const struct link_step *s, int32_t have, int32_t wanted) {
    bool first = have <= 1; /* after the counter of producer ids, at most */
    return first || s->request->validate_only || have + wanted <= s->c->config.max_partitions_per_batch;
}

static void split_if_too_large(struct record_list *records) {
    size_t bytes = 0;
    for (int32_t k = 0; k < records->n; k++) bytes += records->v[k].len;
    if (bytes > ATOMIC_BYTES) records->atomic = false;
}

/* NULL: the topic has none. */
static const char *losses_of(const struct link_step *s, struct kstr topic) {
    const struct config_set *set = image_configs(s->c->image, CONFIG_TOPIC, topic.s, (size_t)topic.len);
    return set ? config_set_get(set, LOSSES_KEY) : NULL;
}

/* losses NULL: removes their key, if the topic has it. */
static void write_losses(struct link_step *s, struct kstr topic, const struct losses *losses) {
    if (!losses && !losses_of(s, topic)) return;

    struct strbuf text;
    strbuf_init(&text, LINK_VALUE_MAX + 1);
    if (losses) losses_print(losses, &text);
    struct kstr value = losses ? kstr_of(strbuf_str(&text)) : KSTR_NULL;
    record_add_config(s->records, 0, &(struct config_record){CONFIG_TOPIC, topic, KSTR(LOSSES_KEY), value});
    s->records->failed |= !strbuf_ok(&text);
    strbuf_free(&text);
}

/* mirror NULL: removes the key. */
static void write_key(struct link_step *s, struct kstr topic, const struct mirror_config *mirror) {
    if (!mirror) write_losses(s, topic, NULL);

    char text[MIRROR_VALUE_MAX];
    struct kstr value = mirror ? kstr_of(mirror_config_print(mirror, text)) : KSTR_NULL;
    record_add_config(s->records, 0, &(struct config_record){CONFIG_TOPIC, topic, KSTR(MIRROR_KEY), value});
}

/* Writes t->mirror with a new state. */
static void write_state(struct topic_step *t, enum mirror_state state) {
    struct mirror_config *mirror = &t->mirror;
    bool has_key = mirror->state != MIRROR_NONE;

    mirror->revision = has_key && mirror->revision < INT32_MAX ? mirror->revision + 1 : 0;
    if (mirror->state == MIRROR_REWINDING) mirror->rewound_ms = t->s->x->now_ms;
    mirror->state = state;
    mirror->since_ms = t->s->x->now_ms;
    write_key(t->s, t->asked->name, mirror);
}

static void set_reason(struct mirror_config *mirror, enum mirror_reason reason, int32_t partition,
                       int64_t offset) {
    mirror->reason = reason;
    mirror->partition = partition < 0 ? -1 : partition;
    mirror->offset = offset < 0 ? -1 : offset;
}

/* The topic now belongs to the request's link. */
static void take_over(struct topic_step *t) {
    const struct alter_mirrors_request *q = t->s->request;
    snprintf(t->mirror.link, sizeof t->mirror.link, "%.*s", q->link.len, q->link.len ? q->link.s : "");
    t->mirror.link_id = q->link_id;
    t->mirror.source_topic_id = t->asked->source_topic_id;
    set_reason(&t->mirror, MIRROR_REASON_NONE, -1, -1);
    write_losses(t->s, t->asked->name, NULL);
}

/* ---- epochs ---- */

/* The source's epochs of the request, by partition, in the arena; -1 where it gives none. */
static struct api_error source_epochs(const struct topic_step *t, int32_t partitions, int32_t **epochs) {
    *epochs = arena_calloc(t->s->x->arena, (size_t)partitions + 1, sizeof **epochs);
    if (!*epochs) return out_of_memory();
    for (int32_t p = 0; p < partitions; p++) (*epochs)[p] = -1;

    for (int32_t k = 0; k < t->asked->epochs_n; k++) {
        const struct alter_mirrors_request_epoch *given = &t->asked->epochs[k];
        if (era_of(given->leader_epoch) == ERA_LAST)
            return refuse(t, KERR_INVALID_REQUEST, "has a leader epoch at its source that is too high");

        /* The source may have partitions that the mirror has yet to get. */
        int32_t p = given->partition_index;
        if (p >= 0 && p < partitions && given->leader_epoch > (*epochs)[p])
            (*epochs)[p] = given->leader_epoch;
    }
    return API_OK;
}

enum epoch_change {
    COVER_SOURCE, /* only as far as the source's epoch needs it */
    NEW_EPOCH,    /* the same, but at least by one: leaders and followers start over */
    NEW_ERA,
};

/* -1: there is no such epoch. */
static int32_t changed_epoch(enum epoch_change change, int32_t own, int32_t source) {
    if (change == NEW_ERA) return era_next(own > source ? own : source);
    if (source > own) return era_raised_epoch(source);
    if (change == COVER_SOURCE) return own;
    return own == INT32_MAX ? -1 : own + 1;
}

static struct api_error write_epochs(struct topic_step *t, enum epoch_change change) {
    int32_t *source;
    struct api_error e = source_epochs(t, t->topic->partitions_n, &source);
    if (api_failed(e)) return e;

    for (int32_t p = 0; p < t->topic->partitions_n; p++) {
        const struct partition *partition = topic_partition(t->topic, p);
        if (!partition) continue;

        int32_t epoch = changed_epoch(change, partition->leader_epoch, source[p]);
        if (epoch < 0) return refuse(t, KERR_POLICY_VIOLATION, "has used up its leader epochs");
        if (epoch != partition->leader_epoch)
            image_write_leader_epoch(t->s->c->image, t->topic, p, epoch, t->s->records);
    }
    return API_OK;
}

/* ---- checks ---- */

static struct api_error check_exists(const struct topic_step *t) {
    if (!t->topic) return refuse(t, KERR_UNKNOWN_TOPIC_OR_PARTITION, "does not exist");
    if (!uuid_is_zero(&t->asked->topic_id) && !uuid_equal(&t->asked->topic_id, &t->topic->id))
        return refuse(t, KERR_INVALID_UPDATE_VERSION, "has been deleted and created again");
    return API_OK;
}

static bool is_ours(const struct topic_step *t) {
    const struct alter_mirrors_request *q = t->s->request;
    return t->mirror.state != MIRROR_NONE && uuid_equal(&t->mirror.link_id, &q->link_id) &&
           kstr_is(q->link, t->mirror.link);
}

/* Is it a mirror of the request's link, as the sender has seen it? */
static struct api_error check_mirror(const struct topic_step *t) {
    struct api_error e = check_exists(t);
    if (api_failed(e)) return e;

    if (!is_ours(t) || !mirror_state_is_mirror(t->mirror.state)) {
        bool restore = t->s->request->link.len == 0;
        return refuse(t, KERR_POLICY_VIOLATION,
                      restore ? "is not part of this restore" : "is not a mirror of this link");
    }
    if (t->asked->revision != -1 && t->asked->revision != t->mirror.revision)
        return refuse(t, KERR_INVALID_UPDATE_VERSION, "has changed its state meanwhile");
    return API_OK;
}

/* Has an earlier try of this request already brought it into this state? */
static bool is_already(const struct topic_step *t, enum mirror_state state) {
    return !api_failed(check_exists(t)) && is_ours(t) && t->mirror.state == state;
}

/* Coordinators write to Kafka's internal topics without asking whether they may. */
static struct api_error check_not_internal(const struct topic_step *t) {
    struct kstr name = t->asked->name;
    bool internal = topic_name_is_internal(name.s, (size_t)name.len) || kstr_is(name, "__cluster_metadata") ||
                    kstr_is(name, "__remote_log_metadata");
    return internal ? refuse(t, KERR_INVALID_TOPIC_EXCEPTION, "is internal, and cannot be a mirror") : API_OK;
}

/* May this topic of the cluster's own be given to the request's link? */
static struct api_error check_can_become_mirror(const struct topic_step *t) {
    struct api_error e = check_exists(t);
    if (!api_failed(e)) e = check_not_internal(t);
    if (api_failed(e)) return e;

    bool held_for_link = t->mirror.state == MIRROR_READ_ONLY && kstr_is(t->s->request->link, t->mirror.link);
    if (mirror_state_refuses_writes(t->mirror.state) && !held_for_link)
        return refuse(t, KERR_POLICY_VIOLATION, "belongs to another link or to a restore");
    if (config_is_true(image_config(t->s->c->image, CONFIG_TOPIC, t->topic->name, TIERING_KEY)))
        return tiered_topics_check_mirrors(t->s->c->image, t->s->x->arena);
    return API_OK;
}

/* Has it been read-only without a break since the sender learned of its freeze? */
static struct api_error check_still_frozen(const struct topic_step *t) {
    const struct uuid *named = &t->asked->freeze_id;
    bool is_same = uuid_is_zero(named) || uuid_equal(named, &t->mirror.freeze_id);
    if (t->mirror.state == MIRROR_READ_ONLY && is_same) return API_OK;
    return refuse(t, KERR_POLICY_VIOLATION, "has been released meanwhile, and may have taken records");
}

/* The column "undo" of the table at the top. */
static struct api_error check_may_release(const struct link_step *s, const struct mirror_config *mirror) {
    bool is_undo = s->request->operation == MIRRORS_MAKE_WRITABLE && s->request->replace;
    bool is_sole_owner = !mirror->is_shared && uuid_equal(&mirror->link_id, &s->request->link_id);
    if (!is_undo || is_sole_owner) return API_OK;
    return (struct api_error){KERR_POLICY_VIOLATION, "Another reversal relies on the read-only topics."};
}

/* ---- operations ---- */

static struct api_error write_configs(struct topic_step *t, bool creating) {
    struct arena *a = t->s->x->arena;
    const topic_request *asked = t->asked;
    const char *name = arena_strndup(a, asked->name.s, (size_t)asked->name.len);
    struct config_change_op *ops = arena_calloc(a, (size_t)asked->configs_n + 1, sizeof *ops);
    if (!name || !ops) return out_of_memory();

    for (int32_t k = 0; k < asked->configs_n; k++) {
        const struct alter_mirrors_request_config *config = &asked->configs[k];
        ops[k] = (struct config_change_op){config->value.len < 0 ? CONFIG_DELETE : CONFIG_SET, config->name,
                                           config->value};
    }

    struct config_entry *after;
    int32_t after_n;
    struct api_error e = configs_change(t->s->c, t->s->x, CONFIG_TOPIC, name, ops, asked->configs_n, creating,
                                        t->s->records, &after, &after_n);
    if (api_failed(e)) return e;

    const struct config_set set = {.entries = after, .n = after_n};
    bool is_tiered = config_is_true(config_set_get(&set, TIERING_KEY));
    return creating && is_tiered ? tiered_topics_check_mirrors(t->s->c->image, a) : API_OK;
}

/* Adds partitions from `first` on. What does not fit one batch is left for the next request. */
static struct api_error write_partitions(struct topic_step *t, int32_t first, int32_t replication) {
    int32_t wanted = t->asked->partition_count - first, most = t->s->c->config.max_partitions_per_batch;
    int32_t n = wanted < most ? wanted : most;

    int32_t *epochs;
    struct api_error e = source_epochs(t, first + n, &epochs);
    if (api_failed(e)) return e;
    for (int32_t p = first; p < first + n; p++) epochs[p] = epochs[p] > 0 ? era_raised_epoch(epochs[p]) : 0;

    e = partitions_place(t->s->c, &t->id, first, n, replication, epochs + first, t->s->x->arena,
                         t->s->records);
    bool unfinished = !api_failed(e) && n < wanted && !t->s->request->validate_only;
    return unfinished ? API_LATER : e;
}

static struct api_error check_partition_count(const struct topic_step *t) {
    enum { PARTITIONS_MAX = 1000000 }; /* the most that a topic in the image can have */
    bool possible = t->asked->partition_count >= 1 && t->asked->partition_count <= PARTITIONS_MAX;
    return possible ? API_OK : refuse(t, KERR_INVALID_PARTITIONS, "cannot have this number of partitions");
}

static struct api_error add_partitions(struct topic_step *t) {
    struct api_error e = check_mirror(t);
    if (!api_failed(e)) e = check_partition_count(t);
    if (api_failed(e) || t->asked->partition_count <= t->topic->partitions_n) return e;

    /* During a reassignment a partition has its old and its new replicas. */
    const struct partition *first = topic_partition(t->topic, 0);
    int32_t replication = first ? first->replicas_n - first->removing_n : t->s->c->config.default_replication;
    return write_partitions(t, t->topic->partitions_n, replication);
}

static struct api_error create(struct topic_step *t) {
    struct link_step *s = t->s;
    const topic_request *asked = t->asked;
    enum mirror_state state = s->request->link.len ? MIRROR_FOLLOWING : MIRROR_RESTORING;

    if (is_already(t, state) && uuid_equal(&t->mirror.source_topic_id, &asked->source_topic_id))
        return add_partitions(t);

    struct api_error e = topic_name_check_new(s->c, asked->name, s->x->arena);
    if (!api_failed(e)) e = check_not_internal(t);
    if (!api_failed(e)) e = check_partition_count(t);
    if (api_failed(e)) return e;
    if (asked->replication_factor == 0 || asked->replication_factor < -1)
        return refuse(t, KERR_INVALID_REPLICATION_FACTOR, "needs at least one replica");

    t->id = uuid_random(&s->c->random);
    record_add_topic(s->records, 0, &(struct topic_record){.name = asked->name, .topic_id = t->id});
    take_over(t);
    write_state(t, state);

    e = write_configs(t, true);
    if (api_failed(e)) return e;
    bool by_default = asked->replication_factor == -1;
    return write_partitions(t, 0, by_default ? s->c->config.default_replication : asked->replication_factor);
}

static struct api_error set_configs(struct topic_step *t) {
    struct api_error e = check_mirror(t);
    return api_failed(e) ? e : write_configs(t, false);
}

/* The leader of any tiered topic may ask, in the name of the topic itself. */
static bool is_asked_by_tiering(const struct topic_step *t) {
    const struct alter_mirrors_request *q = t->s->request;
    return t->topic && q->link.len == 0 && uuid_equal(&q->link_id, &t->topic->id) &&
           config_is_true(image_config(t->s->c->image, CONFIG_TOPIC, t->topic->name, TIERING_KEY));
}

static struct api_error raise_epochs(struct topic_step *t) {
    struct api_error e = is_asked_by_tiering(t) ? API_OK : check_mirror(t);
    return api_failed(e) ? e : write_epochs(t, COVER_SOURCE);
}

static struct api_error stop(struct topic_step *t) {
    if (is_already(t, MIRROR_STOPPED)) return API_OK;
    struct api_error e = check_mirror(t);
    if (api_failed(e)) return e;

    int8_t reason = t->asked->reason;
    if (reason <= MIRROR_REASON_NONE || reason >= MIRROR_UNKNOWN_REASON)
        return refuse(t, KERR_INVALID_REQUEST, "cannot be stopped without a known reason");

    set_reason(&t->mirror, (enum mirror_reason)reason, t->asked->partition, t->asked->offset);
    write_state(t, MIRROR_STOPPED);
    return API_OK;
}

static struct api_error rewind_mirror(struct topic_step *t) {
    if (is_already(t, MIRROR_REWINDING)) return API_OK;
    struct api_error e = check_mirror(t);
    if (api_failed(e)) return e;
    if (t->mirror.state != MIRROR_STOPPED) return refuse(t, KERR_POLICY_VIOLATION, "has not been stopped");

    if (!uuid_is_zero(&t->asked->source_topic_id)) t->mirror.source_topic_id = t->asked->source_topic_id;
    write_state(t, MIRROR_REWINDING);

    /* It may come to the same offsets again, and lose them again. */
    struct losses losses;
    losses_parse(losses_of(t->s, t->asked->name), &losses);
    for (int i = 0; i < losses.n; i++) losses.at[i].counted_to = 0;
    if (losses.n) write_losses(t->s, t->asked->name, &losses);
    return write_epochs(t, NEW_EPOCH);
}

static struct api_error count_losses(struct topic_step *t) {
    struct api_error e = check_mirror(t);
    if (api_failed(e)) return e;
    if (t->asked->losses_n > LOSSES_MAX)
        return refuse(t, KERR_INVALID_REQUEST, "has too many losses at once");

    struct losses losses;
    bool changed = false;
    losses_parse(losses_of(t->s, t->asked->name), &losses);
    for (int32_t k = 0; k < t->asked->losses_n; k++) {
        const struct alter_mirrors_request_loss *loss = &t->asked->losses[k];
        if (loss->partition_index < 0 || loss->partition_index >= t->topic->partitions_n)
            return refuse(t, KERR_UNKNOWN_TOPIC_OR_PARTITION, "has no such partition");
        changed |= losses_add(&losses, loss->partition_index, loss->from_offset, loss->to_offset);
    }

    if (changed) write_losses(t->s, t->asked->name, &losses);
    return API_OK;
}

static struct api_error follow(struct topic_step *t) {
    if (is_already(t, MIRROR_FOLLOWING)) return API_OK;
    struct api_error e = check_mirror(t);
    if (api_failed(e)) return e;

    set_reason(&t->mirror, MIRROR_REASON_NONE, -1, -1);
    write_state(t, MIRROR_FOLLOWING);

    /* Only at the start of an epoch does a follower check whether it has missed a rewind. */
    return t->mirror.rewound_ms ? write_epochs(t, NEW_EPOCH) : API_OK;
}

/* A restore or a link has brought a deleted state topic back. */
static void forget_lost_state(struct topic_step *t) {
    const char *key = arena_printf(t->s->x->arena, LOST_TOPIC_KEY "%s", t->topic->name);
    if (!key || !image_config(t->s->c->image, CONFIG_BROKER, "", key)) return;
    record_add_config(t->s->records, 0,
                      &(struct config_record){CONFIG_BROKER, KSTR(""), kstr_of(key), KSTR_NULL});
}

static struct api_error end(struct topic_step *t) {
    /* A restored topic keeps no trace, so a repeat finds an ordinary one. */
    bool restore = t->s->request->link.len == 0;
    if (restore && t->mirror.state == MIRROR_NONE) return check_exists(t);
    if (is_already(t, MIRROR_ENDED)) return API_OK;

    struct api_error e = check_mirror(t);
    if (!api_failed(e)) e = write_epochs(t, NEW_ERA);
    if (api_failed(e)) return e;

    forget_lost_state(t);
    set_reason(&t->mirror, MIRROR_REASON_NONE, -1, -1);
    if (restore)
        write_key(t->s, t->asked->name, NULL);
    else
        write_state(t, MIRROR_ENDED);
    return API_OK;
}

static struct api_error delete_mirror(struct topic_step *t) {
    if (!t->topic) return API_OK;
    struct api_error e = check_mirror(t);
    if (api_failed(e)) return e;
    if (!t->s->c->config.delete_topic_enable)
        return refuse(t, KERR_TOPIC_DELETION_DISABLED, "cannot be deleted: delete.topic.enable is false");

    tiered_topics_note_deletion(t->s->c, t->s->x, t->topic, t->s->records);
    record_add_remove_topic(t->s->records, 0, &(struct remove_topic_record){.topic_id = t->topic->id});
    return API_OK;
}

static struct api_error make_read_only(struct topic_step *t) {
    if (is_already(t, MIRROR_READ_ONLY)) return check_still_frozen(t);
    struct api_error e = check_can_become_mirror(t);
    if (!api_failed(e) && !uuid_is_zero(&t->asked->freeze_id)) e = check_still_frozen(t);
    if (api_failed(e)) return e;

    bool joins = t->mirror.state == MIRROR_READ_ONLY;
    if (!joins || uuid_is_zero(&t->mirror.freeze_id)) t->mirror.freeze_id = uuid_random(&t->s->c->random);
    t->mirror.is_shared = joins;

    take_over(t);
    write_state(t, MIRROR_READ_ONLY);
    return write_epochs(t, NEW_EPOCH);
}

static struct api_error make_writable(struct topic_step *t) {
    struct api_error e = check_exists(t);
    if (api_failed(e) || !mirror_state_refuses_writes(t->mirror.state)) return e;
    if (t->mirror.state != MIRROR_READ_ONLY || !kstr_is(t->s->request->link, t->mirror.link))
        return refuse(t, KERR_POLICY_VIOLATION, "is a mirror, or is held by another link");

    e = check_may_release(t->s, &t->mirror);
    if (!api_failed(e)) write_key(t->s, t->asked->name, NULL);
    return e;
}

static struct api_error adopt(struct topic_step *t) {
    if (is_ours(t) && mirror_state_is_mirror(t->mirror.state)) return check_exists(t);
    struct api_error e = check_can_become_mirror(t);
    if (api_failed(e)) return e;

    /* It may have taken records since the user was shown how many would be cut. */
    if (t->mirror.state != MIRROR_READ_ONLY)
        return refuse(t, KERR_POLICY_VIOLATION, "has been released, so both clusters accept writes");
    e = check_still_frozen(t);
    if (api_failed(e)) return e;

    take_over(t);
    set_reason(&t->mirror, MIRROR_REVERSED, -1, -1);
    write_state(t, MIRROR_REWINDING);
    return write_epochs(t, NEW_EPOCH);
}

static struct api_error (*const operations[])(struct topic_step *t) = {
    [MIRRORS_CREATE] = create,
    [MIRRORS_ADD_PARTITIONS] = add_partitions,
    [MIRRORS_SET_CONFIGS] = set_configs,
    [MIRRORS_RAISE_EPOCHS] = raise_epochs,
    [MIRRORS_STOP] = stop,
    [MIRRORS_REWIND] = rewind_mirror,
    [MIRRORS_FOLLOW] = follow,
    [MIRRORS_END] = end,
    [MIRRORS_DELETE] = delete_mirror,
    [MIRRORS_MAKE_READ_ONLY] = make_read_only,
    [MIRRORS_MAKE_WRITABLE] = make_writable,
    [MIRRORS_ADOPT] = adopt,
    [MIRRORS_COUNT_LOSSES] = count_losses,
};

/* ---- the topics of a request ---- */

/* What the response reports about a topic; zero if it has none. */
struct topic_ids {
    struct uuid topic, freeze;
};

/* Changes one topic wholly or not at all. */
static struct api_error change_topic(struct link_step *s, const topic_request *asked, struct topic_ids *ids) {
    const struct image *image = s->c->image;
    struct topic_step t = {.s = s, .asked = asked, .mirror = mirror_config_parse(NULL)};
    t.topic = image_topic_by_name(image, asked->name.s, (size_t)asked->name.len);
    if (t.topic) {
        t.mirror = image_mirror(image, t.topic);
        ids->topic = t.id = t.topic->id;
    }
    if (s->response->more) return API_LATER;

    int32_t before = s->records->n;
    struct api_error e = operations[s->request->operation](&t);
    int32_t added = s->records->n - before;

    /* A topic that gets its partitions in several steps keeps those of this one. */
    bool partly = e.code == KERR_THROTTLING_QUOTA_EXCEEDED;
    if (api_failed(e) && !partly) {
        record_list_truncate(s->records, before);
        return e;
    }

    if (added > 0 && !has_room(s, before, added)) {
        record_list_truncate(s->records, before);
        e = API_LATER;
    } else {
        ids->topic = t.id;
        if (t.mirror.state == MIRROR_READ_ONLY) ids->freeze = t.mirror.freeze_id;
    }
    if (api_failed(e)) s->response->more = true;
    return e;
}

static void answer(struct link_step *s, struct kstr name, const struct topic_ids *ids, struct api_error e) {
    s->response->topics[s->response->topics_n++] =
        (struct alter_mirrors_response_topic){.name = name,
                                              .topic_id = ids->topic,
                                              .freeze_id = ids->freeze,
                                              .error_code = e.code,
                                              .error_message = kstr_of(e.message)};
}

struct api_error mirrors_change_listed(struct link_step *s) {
    const struct alter_mirrors_request *q = s->request;
    if (q->topics_n < 0) return (struct api_error){KERR_INVALID_REQUEST, "This operation needs topics."};

    s->response->topics = arena_calloc(s->x->arena, (size_t)q->topics_n + 1, sizeof *s->response->topics);
    if (!s->response->topics) return out_of_memory();

    /* Each topic is decided on the same image, so a second mention would not see the first. */
    struct hashmap mentions;
    hashmap_init(&mentions, s->c->config.seed);
    for (int32_t k = 0; k < q->topics_n; k++)
        count_mention(&mentions, q->topics[k].name.s, (size_t)q->topics[k].name.len);

    for (int32_t k = 0; k < q->topics_n; k++) {
        const topic_request *asked = &q->topics[k];
        struct topic_ids ids = {0};
        struct api_error e = {KERR_INVALID_REQUEST, "Duplicate topic name."};

        if ((uintptr_t)hashmap_get(&mentions, asked->name.s, (size_t)asked->name.len) == 1)
            e = change_topic(s, asked, &ids);
        answer(s, asked->name, &ids, e);
    }

    hashmap_free(&mentions);
    split_if_too_large(s->records);
    return API_OK;
}

struct api_error mirrors_end_all(struct link_step *s) {
    struct linked_topic *topics;
    int32_t n = image_linked_topics(s->c->image, &s->request->link_id, s->x->arena, &topics);
    if (n >= 0) s->response->topics = arena_calloc(s->x->arena, (size_t)n + 1, sizeof *s->response->topics);
    if (!s->response->topics) return out_of_memory();

    for (int32_t k = 0; k < n; k++) {
        const struct topic *topic = topics[k].topic;
        if (!mirror_state_is_mirror(topics[k].mirror.state)) continue;

        /* The response outlives the image. */
        topic_request asked;
        alter_mirrors_request_topic_init(&asked);
        asked.name = kstr_of(arena_strndup(s->x->arena, topic->name, (size_t)topic->name_len));
        if (!asked.name.s) return out_of_memory();

        struct topic_ids ids = {0};
        struct api_error e = change_topic(s, &asked, &ids);
        if (s->response->more) break;
        if (api_failed(e)) return e;
        answer(s, asked.name, &ids, API_OK);
    }

    split_if_too_large(s->records);
    return API_OK;
}

struct api_error mirrors_release_all(struct link_step *s, enum mirror_state state) {
    struct linked_topic *topics;
    int32_t n = image_linked_topics(s->c->image, NULL, s->x->arena, &topics);
    if (n >= 0) s->response->topics = arena_calloc(s->x->arena, (size_t)n + 1, sizeof *s->response->topics);
    if (!s->response->topics) return out_of_memory();

    for (int32_t k = 0; k < n; k++) {
        const struct topic *topic = topics[k].topic;
        if (topics[k].mirror.state != state || !kstr_is(s->request->link, topics[k].mirror.link)) continue;
        struct api_error e = check_may_release(s, &topics[k].mirror);
        if (api_failed(e)) return e;

        s->response->more = !has_room(s, s->records->n, losses_of(s, kstr_of(topic->name)) ? 2 : 1);
        if (s->response->more) break;

        struct kstr name = kstr_of(arena_strndup(s->x->arena, topic->name, (size_t)topic->name_len));
        if (!name.s) return out_of_memory();
        write_key(s, name, NULL);
        answer(s, name, &(struct topic_ids){.topic = topic->id}, API_OK);
    }
    return API_OK;
}
