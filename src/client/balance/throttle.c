#include "client/balance/throttle.h"

#include <stdio.h>

#include "base/id_list.h"
#include "base/sort.h"
#include "base/strbuf.h"
#include "base/vec.h"
#include "client/admin/configs.h"
#include "kafka/wire/kerr.h"

#define MARK "00"

typedef struct describe_configs_response_describe_configs_result settings;

/* The sides of a copy. Only the first two have lists of replicas. */
enum { LEADER, FOLLOWER, DISK, SIDES };
enum { LIST_MAX = 1 << 20 };

static const char *const rate_keys[SIDES] = {"leader.replication.throttled.rate",
                                             "follower.replication.throttled.rate",
                                             "replica.alter.log.dirs.io.max.bytes.per.second"};
static const char *const list_keys[DISK] = {"leader.replication.throttled.replicas",
                                            "follower.replication.throttled.replicas"};

/* ---- reading ---- */

/* Reads the lists of n topics, or the rates of the broker "", which stands for all. */
static int read_settings(struct admin *a, enum config_type type, const struct kstr *names, int32_t n,
                         struct describe_configs_response *r) {
    struct kstr keys[SIDES];
    int32_t keys_n = type == CONFIG_TOPIC ? DISK : SIDES;
    for (int32_t i = 0; i < keys_n; i++)
        keys[i] = kstr_of(type == CONFIG_TOPIC ? list_keys[i] : rate_keys[i]);

    struct describe_configs_request q = {.resources_n = n};
    q.resources = arena_calloc(&a->arena, (size_t)n + 1, sizeof *q.resources);
    if (!q.resources) return admin_fail(a, "too many topics");
    for (int32_t i = 0; i < n; i++)
        q.resources[i] =
            (struct describe_configs_request_describe_configs_resource){(int8_t)type, names[i], keys, keys_n};
    if (admin_ask(a, API_DESCRIBE_CONFIGS, &q, r)) return ADMIN_FAILED;
    if (r->results_n != n) return admin_fail(a, "the broker did not describe all throttles");

    for (int32_t i = 0; i < n; i++) {
        int16_t code = r->results[i].error_code;
        if (code && code != KERR_UNKNOWN_TOPIC_OR_PARTITION)
            return admin_reject(a, "throttle", code, r->results[i].error_message);
    }
    return 0;
}

/* "" if it is not set, "?" if the broker hides it. */
static const char *value_of(struct admin *a, const settings *of, const char *key) {
    for (int32_t i = 0; i < of->configs_n; i++)
        if (kstr_is(of->configs[i].name, key) && config_is_own(of->configs[i].config_source))
            return of->configs[i].value.len < 0 ? "?" : admin_cstr(a, of->configs[i].value);
    return "";
}

static bool is_marked(const char *value) { return !strncmp(value, MARK, strlen(MARK)); }

/* Steps through a list with commas; false at its end. */
static bool next_entry(const char **list, struct kstr *entry) {
    *list += strspn(*list, ", ");
    *entry = (struct kstr){*list, (int32_t)strcspn(*list, ", ")};
    *list += entry->len;
    return entry->len > 0;
}

/* ---- writing ---- */

/* The changes of one request. */
struct changes {
    VEC_OF(config_resource);
    bool is_out_of_memory;
};

/* Copies the value, which is NULL for CONFIG_DELETE. The changes of one resource must follow each other. */
static void add_change(struct admin *a, struct changes *c, const settings *of, const char *key,
                       int8_t operation, const char *value) {
    if (c->n == 0 || !kstr_equal(c->at[c->n - 1].resource_name, of->resource_name)) {
        config_change *room = arena_calloc(&a->arena, SIDES, sizeof *room);
        vec_push(c, (config_resource){of->resource_type, of->resource_name, room, 0});
    }

    config_resource *resource = &c->at[c->n - 1];
    const char *copy = value ? arena_strndup(&a->arena, value, strlen(value)) : NULL;
    if (!resource->configs || (value && !copy))
        c->is_out_of_memory = true;
    else
        resource->configs[resource->configs_n++] = (config_change){kstr_of(key), operation, kstr_of(copy)};
}

/* Frees them, too. */
static int send_changes(struct admin *a, struct changes *c) {
    int status = c->is_out_of_memory ? admin_fail(a, "too many topics")
                                     : config_send_changes(a, "throttle", c->at, c->n);
    vec_free(c);
    return status;
}

/* ---- setting ---- */

static bool adds_replicas(const struct balance_move *m) {
    for (int32_t i = 0; i < m->to.replicas_n; i++)
        if (balance_move_adds(m, i)) return true;
    return false;
}

/* How many times the broker's throttle on this side counts each byte that is produced to the partition. */
static int32_t count_streams(const struct balance_move *m, const struct snapshot *s, int32_t broker,
                             int side) {
    if (side == LEADER) {
        int32_t leader = s->partitions[snapshot_find_partition(s, m->to.topic, m->to.partition)].leader;
        return leader == broker && adds_replicas(m) ? m->to.replicas_n - 1 + m->copies : 0;
    }

    int32_t place = id_list_find(m->to.replicas, m->to.replicas_n, broker);
    return place >= 0 && m->paths[place].len && balance_move_adds(m, place) == (side == FOLLOWER);
}

/* The most bytes a second that new records take of any broker's throttle. With a rate below that, the copies
 * would never catch up. */
static int64_t live_traffic(const struct step *step, const struct snapshot *s, int side) {
    int64_t most = 0;
    for (int32_t b = 0; b < s->layout.brokers_n; b++) {
        int64_t sum = 0;
        for (const struct balance_move *m = step->moves; m < step->moves + step->n; m++)
            sum += m->traffic * count_streams(m, s, s->brokers[b].id, side);
        if (sum > most) most = sum;
    }
    return most;
}

/* Lists the topic's new replicas as followers, or all old ones as leaders, since any of them may come to
 * lead. */
static void append_entries(struct admin *a, struct changes *c, const struct step *step, const settings *topic,
                           int side) {
    if (strchr(value_of(a, topic, list_keys[side]), '*')) return; /* all are throttled already */

    struct strbuf list;
    strbuf_init(&list, LIST_MAX);
    for (const struct balance_move *m = step->moves; m < step->moves + step->n; m++) {
        if (!kstr_equal(m->to.topic, topic->resource_name) || !adds_replicas(m)) continue;
        for (int32_t i = 0; i < m->to.replicas_n; i++) {
            if (side == FOLLOWER && !balance_move_adds(m, i)) continue;
            int32_t broker = side == LEADER ? m->from[i] : m->to.replicas[i];
            strbuf_addf(&list, "%s" MARK "%d:%d", list.len ? "," : "", m->to.partition, broker);
        }
    }

    if (list.len) add_change(a, c, topic, list_keys[side], CONFIG_APPEND, strbuf_str(&list));
    strbuf_free(&list);
}

int balance_throttle_set(struct admin *a, const struct step *step, const struct snapshot *s, int64_t rate,
                         bool *is_overruled) {
    struct kstr names[STEP_MOVES];
    int32_t n = 0;
    for (const struct balance_move *m = step->moves; m < step->moves + step->n; m++)
        if (m->copies > 0 && (n == 0 || !kstr_equal(names[n - 1], m->to.topic))) names[n++] = m->to.topic;
    if (n == 0) return 0;

    struct describe_configs_response rates = {0}, lists = {0};
    if (read_settings(a, CONFIG_BROKER, &KSTR(""), 1, &rates) ||
        read_settings(a, CONFIG_TOPIC, names, n, &lists))
        return ADMIN_FAILED;

    struct changes changes = {0};
    for (int side = 0; side < SIDES; side++) {
        const char *old = value_of(a, rates.results, rate_keys[side]);
        if (*old && !is_marked(old)) {
            *is_overruled = true;
            continue;
        }

        char value[32];
        snprintf(value, sizeof value, MARK "%lld", (long long)rate + live_traffic(step, s, side));
        add_change(a, &changes, rates.results, rate_keys[side], CONFIG_SET, value);
    }
    for (int32_t t = 0; t < n; t++)
        for (int side = 0; side < DISK; side++) append_entries(a, &changes, step, &lists.results[t], side);
    return send_changes(a, &changes);
}

/* ---- clearing ---- */

static void remove_entries(struct admin *a, struct changes *c, const settings *topic, const char *key) {
    struct strbuf own;
    struct kstr entry;
    bool has_others = false;
    strbuf_init(&own, LIST_MAX);
    for (const char *list = value_of(a, topic, key); next_entry(&list, &entry);) {
        if (is_marked(entry.s))
            strbuf_addf(&own, "%s%.*s", own.len ? "," : "", entry.len, entry.s);
        else
            has_others = true;
    }

    if (own.len && has_others)
        add_change(a, c, topic, key, CONFIG_SUBTRACT, strbuf_str(&own));
    else if (own.len)
        add_change(a, c, topic, key, CONFIG_DELETE, NULL);
    strbuf_free(&own);
}

int balance_throttle_clear(struct admin *a, const struct snapshot *s) {
    struct describe_configs_response rates = {0}, lists = {0};
    if (read_settings(a, CONFIG_BROKER, &KSTR(""), 1, &rates) ||
        read_settings(a, CONFIG_TOPIC, s->topics, s->layout.topics_n, &lists))
        return ADMIN_FAILED;

    struct changes changes = {0};
    for (int side = 0; side < SIDES; side++)
        if (is_marked(value_of(a, rates.results, rate_keys[side])))
            add_change(a, &changes, rates.results, rate_keys[side], CONFIG_DELETE, NULL);
    for (int32_t t = 0; t < lists.results_n; t++)
        for (int side = 0; side < DISK; side++)
            remove_entries(a, &changes, &lists.results[t], list_keys[side]);
    return send_changes(a, &changes);
}

/* ---- after a kill ---- */

/* Has a balancer listed all the new replicas of this reassignment? */
static bool is_listed(const char *followers, const move_going *g) {
    for (int32_t i = 0; i < g->adding_replicas_n; i++) {
        char wanted[32];
        snprintf(wanted, sizeof wanted, MARK "%d:%d", g->partition_index, g->adding_replicas[i]);

        struct kstr entry;
        bool is_found = false;
        for (const char *list = followers; !is_found && next_entry(&list, &entry);)
            is_found = kstr_is(entry, wanted);
        if (!is_found) return false;
    }
    return g->adding_replicas_n > 0;
}

/* Adds what is under way for the partition: its reassignment, and with owns_disks its changes of
 * directory. */
static int adopt_move(struct admin *a, const struct snapshot *s, const struct snapshot_partition *p,
                      bool owns_disks, struct step *step) {
    struct balance_move m = {.to = {p->at.topic, p->at.partition}};
    m.to.replicas = arena_calloc(&a->arena, (size_t)p->at.replicas_n + 1, sizeof *m.to.replicas);
    m.paths = arena_calloc(&a->arena, (size_t)p->at.replicas_n + 1, sizeof *m.paths);
    if (!m.to.replicas || !m.paths) return admin_fail(a, "too many partitions");

    for (int32_t i = 0; i < p->at.replicas_n; i++) {
        int32_t id = p->at.replicas[i];
        if (p->going && id_list_has(p->going->removing_replicas, p->going->removing_replicas_n, id)) continue;
        if (owns_disks && p->logs[i].future_disk >= 0) {
            m.paths[m.to.replicas_n] = s->paths[p->logs[i].future_disk];
            m.copies++;
        }
        m.to.replicas[m.to.replicas_n++] = id;
    }

    if (p->going || m.copies > 0) step->moves[step->n++] = m;
    return 0;
}

int balance_throttle_find_step(struct admin *a, const struct snapshot *s, struct step *step) {
    struct describe_configs_response rates = {0}, lists = {0};
    step->n = 0;
    if (read_settings(a, CONFIG_BROKER, &KSTR(""), 1, &rates) ||
        read_settings(a, CONFIG_TOPIC, s->topics, s->layout.topics_n, &lists))
        return ADMIN_FAILED;
    sort_by(lists.results, lists.results_n, resource_name); /* like the snapshot's topics */

    /* Moves between directories have no list, so the rate must show whose they are. */
    bool owns_disks = is_marked(value_of(a, rates.results, rate_keys[DISK]));
    for (int32_t i = 0; i < s->layout.partitions_n && step->n < STEP_MOVES; i++) {
        const struct snapshot_partition *p = &s->partitions[i];
        const settings *topic = &lists.results[s->layout.partitions[i].topic];
        if (p->going && !is_listed(value_of(a, topic, list_keys[FOLLOWER]), p->going)) continue;
        if (adopt_move(a, s, p, owns_disks, step)) return ADMIN_FAILED;
    }
    return 0;
}
