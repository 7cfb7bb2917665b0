/* One lock guards the table and the private members of its instances; it is never held while a broker is
 * asked. An instance is freed by the last of its holders: the table, each request, each of its members. */
#include "services/rest/v2/instance.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/wire/kerr.h"
#include "services/host/host.h"
#include "services/rest/v2/peers.h"

enum {
    KEY_MAX = WEB_OWNER + 2 * INSTANCE_NAME_MAX + 3,
    LIST_MAX = 32 << 20,
    TICK_MS = 1000,
    LINGER_MS = 60000, /* without instances, before the web process stops announcing itself */
    CLOSING_MS = 2000, /* for all instances, when the web process closes */
    COMMIT_MS = 5000,  /* auto.commit.interval.ms */
};

struct instances {
    struct instances_options o;
    struct mutex lock;
    struct hashmap by_key;
    bool is_ticking;
    int64_t needed_ms; /* when it last had an instance */
    struct waiter waiter;
    struct job job;
};

/* ---- the table ---- */

/* Returns its length; 0: no instance has such names. */
static size_t key_of(const struct instances *all, const struct web_user *user, const char *group,
                     const char *name, char key[KEY_MAX]) {
    size_t group_n = strlen(group) + 1, name_n = strlen(name) + 1;
    if (group_n > INSTANCE_NAME_MAX + 1 || name_n > INSTANCE_NAME_MAX + 1) return 0;
    char *end = key + strlen(web_user_owner(all->o.users, user, key)) + 1;
    memcpy(end, group, group_n);
    memcpy(end + group_n, name, name_n);
    return (size_t)(end - key) + group_n + name_n;
}

static void release(void *owner) {
    struct instance *in = owner;
    mutex_lock(&in->all->lock);
    bool is_last = !--in->holders;
    mutex_unlock(&in->all->lock);
    if (!is_last) return;
    consumer_close(&in->consumer);
    login_release(in->login);
    tenant_release(in->all->o.tenants, in->tenant);
    free(in);
}

/* With the lock, and while the caller holds it as well. */
static void remove_instance(struct instance *in) {
    if (in->is_gone) return;
    hashmap_del(&in->all->by_key, in->key, in->key_n);
    in->is_gone = true;
    in->holders--;
}

/* With the lock. Where users log in, none of them can take all places. Each instance has connections to
 * the cluster. */
static bool is_full(const struct instances *all, const char *owner) {
    const struct hashmap_entry *e;
    int64_t most = all->o.settings->instances_max, own = 0;
    for (size_t i = 0; (e = hashmap_next(&all->by_key, &i));) own += !strcmp(e->key, owner);
    if (tenant_crowds_descriptors(own + 1)) return true;
    return (int64_t)all->by_key.count >= most || (*owner && own >= (most + 1) / 2);
}

int instance_add(struct instances *all, struct web_user *user, const char *group, const char *name,
                 const struct instance_options *o, struct instance **out) {
    char key[KEY_MAX];
    size_t n = key_of(all, user, group, name, key);
    if (!n) return OE_LIMIT;
    mutex_lock(&all->lock);
    int err = hashmap_get(&all->by_key, key, n) ? OE_EXISTS : is_full(all, key) ? OE_LIMIT : 0;
    if (!err) {
        struct instance *in = *out = xcalloc(1, sizeof *in + n);
        *in = (struct instance){.all = all,
                                .o = *o,
                                .login = login_hold(v2_login(all->o.users, user)),
                                .holders = 2,
                                .visitors = 1,
                                .is_new = true,
                                .key_n = n};
        memcpy(in->key, key, n);
        in->group = in->key + strlen(in->key) + 1;
        in->name = in->group + strlen(in->group) + 1;
        in->tenant = tenant_hold(all->o.tenants, in->key, "");
        consumer_init(&in->consumer, in->group, LIST_MAX, &in->tenant->list_bytes);
        hashmap_put(&all->by_key, in->key, n, in);
        all->needed_ms = clock_mono_ms();
        if (!all->is_ticking) all->is_ticking = waiting_add(all->o.waiting, &all->waiter, &(struct wait){0});
    }
    mutex_unlock(&all->lock);
    return err;
}

bool instance_confirm(struct instance *in) {
    mutex_lock(&in->all->lock);
    bool is_there = !in->is_gone;
    in->is_new = false;
    mutex_unlock(&in->all->lock);
    return is_there;
}

struct instance *instance_find(struct instances *all, const struct web_user *user, const char *group,
                               const char *name) {
    char key[KEY_MAX];
    size_t n = key_of(all, user, group, name, key);
    mutex_lock(&all->lock);
    struct instance *in = n ? hashmap_get(&all->by_key, key, n) : NULL;
    if (in && in->is_new) in = NULL;
    if (in) {
        in->holders++;
        in->visitors++;
    }
    mutex_unlock(&all->lock);
    return in;
}

bool instance_contest(struct instances *all, const struct web_user *user, const char *group, const char *name,
                      bool yields) {
    char key[KEY_MAX];
    size_t n = key_of(all, user, group, name, key);
    mutex_lock(&all->lock);
    struct instance *in = n ? hashmap_get(&all->by_key, key, n) : NULL;
    bool keeps = in && !(in->is_new && yields);
    if (in && !keeps) remove_instance(in);
    mutex_unlock(&all->lock);
    return keeps;
}

void instance_leave(struct instance *in) {
    if (!in) return;
    mutex_lock(&in->all->lock);
    if (in->is_new) remove_instance(in);
    in->visitors--;
    in->used_ms = clock_mono_ms();
    mutex_unlock(&in->all->lock);
    release(in);
}

/* ---- taking turns ---- */

static int take(struct instance *in) {
    mutex_lock(&in->all->lock);
    int err = in->is_gone ? OE_NOTFOUND : in->is_taken ? OE_AGAIN : 0;
    in->is_wanted = err == OE_AGAIN;
    in->is_taken |= !err;
    mutex_unlock(&in->all->lock);
    return err;
}

int instance_take(struct instance *in, struct web_user *user, struct admin *a) {
    int err = take(in);
    if (err) return err;
    if (!web_user_same_password(user, in->login.user)) {
        login_release(in->login);
        in->login = login_hold(v2_login(in->all->o.users, user));
        if (in->consumer.member) member_set_login(in->consumer.member, in->login);
    }
    consumer_follow_member(&in->consumer, &a->arena);
    return 0;
}

/* Returns what it was before. */
static bool change(struct instance *in, bool *flag, bool to) {
    mutex_lock(&in->all->lock);
    bool before = *flag;
    *flag = to;
    mutex_unlock(&in->all->lock);
    return before;
}

void instance_put(struct instance *in) { change(in, &in->is_taken, false); }
bool instance_is_wanted(struct instance *in) { return change(in, &in->is_wanted, false); }
bool instance_begin_reading(struct instance *in) { return !change(in, &in->is_read, true); }
void instance_end_reading(struct instance *in) { change(in, &in->is_read, false); }

/* ---- its group ---- */

void instance_auto_commit(struct instance *in, struct admin *a) {
    struct committer who = consumer_committer(&in->consumer);
    int16_t code = in->o.auto_commit ? positions_commit(&in->consumer.positions, a, &who) : 0;
    if (code) LOG_LIMITED(LOG_INFO, "web", "cannot commit for the group %s: %s", in->group, kerr_name(code));
    in->commit_at_ms = clock_mono_ms() + COMMIT_MS;
}

/* Waits for an answer that is under way, so that the next owner of a partition begins after it. */
static bool on_revoke(void *owner, struct member *m, struct admin *a) {
    struct instance *in = owner;
    int err = take(in);
    if (err) return err != OE_AGAIN;
    if (in->consumer.member == m) {
        consumer_follow_member(&in->consumer, &a->arena);
        instance_auto_commit(in, a);
    }
    instance_put(in);
    return true;
}

void instance_unsubscribe(struct instance *in, struct admin *a) {
    if (a) instance_auto_commit(in, a);
    consumer_leave(&in->consumer, a);
    in->digest = 0;
    in->reads = READS_NOTHING;
}

bool instance_subscribe(struct instance *in, struct admin *a, const struct kstr *topics, int32_t n,
                        struct regex *pattern) {
    struct instances *all = in->all;
    instance_unsubscribe(in, a);
    mutex_lock(&all->lock);
    in->holders++;
    mutex_unlock(&all->lock);
    in->consumer.member =
        member_begin(&(struct member_options){.workers = all->o.workers,
                                              .waiting = all->o.waiting,
                                              .lane = tenant_lane(in->tenant, SERVICE_REST, TENANT_MEMBERS),
                                              .login = in->login,
                                              .log_area = "web",
                                              .group = in->group,
                                              .client_id = in->name,
                                              .protocol_type = "consumer",
                                              .topics = topics,
                                              .topics_n = n,
                                              .pattern = pattern,
                                              .session_ms = (int32_t)all->o.settings->session_ms,
                                              .refresh_ms = (int32_t)in->o.refresh_ms,
                                              .meter = &in->tenant->list_bytes,
                                              .revoke = on_revoke,
                                              .ended = release,
                                              .owner = in});
    if (!in->consumer.member) {
        release(in);
        return false;
    }

    in->reads = pattern ? READS_PATTERN : READS_TOPICS;
    return true;
}

void instance_delete(struct instance *in, struct admin *a) {
    instance_unsubscribe(in, a);
    mutex_lock(&in->all->lock);
    remove_instance(in);
    mutex_unlock(&in->all->lock);
}

/* ---- expiry ---- */

/* Takes one that was last used before that time out of the table, and holds it. */
static struct instance *remove_unused(struct instances *all, int64_t before_ms) {
    const struct hashmap_entry *e;
    struct instance *found = NULL;
    mutex_lock(&all->lock);
    for (size_t i = 0; !found && (e = hashmap_next(&all->by_key, &i));) {
        struct instance *in = e->value;
        if (!in->visitors && !in->is_taken && in->used_ms < before_ms) found = in;
    }
    if (found) {
        found->holders++;
        remove_instance(found);
    }
    mutex_unlock(&all->lock);
    return found;
}

static void end_unused(struct instances *all, int64_t before_ms, int64_t until_ms) {
    for (struct instance *in; (in = remove_unused(all, before_ms)); release(in)) {
        struct admin a;
        int64_t left = until_ms - clock_mono_ms();
        login_borrow(in->login, &a);
        if (left < a.timeout_ms) a.timeout_ms = (int)left;
        consumer_follow_member(&in->consumer, &a.arena);
        instance_unsubscribe(in, left > 0 ? &a : NULL);
        login_return(in->login, &a);
    }
}

static void tick(struct job *j) {
    struct instances *all = container_of(j, struct instances, job);
    int64_t now = clock_mono_ms();
    end_unused(all, now - all->o.settings->instance_ms, now + all->o.settings->session_ms);
    mutex_lock(&all->lock);
    if (all->by_key.count) all->needed_ms = now;
    bool is_needed = now - all->needed_ms < LINGER_MS;
    if (!is_needed) web_peers_withdraw(all->o.peers);
    all->is_ticking = is_needed && waiting_add(all->o.waiting, &all->waiter, &(struct wait){TICK_MS});
    mutex_unlock(&all->lock);
}

static void on_due(struct waiter *w, bool at_end) {
    struct instances *all = container_of(w, struct instances, waiter);
    if (!at_end) workers_submit(all->o.workers, &all->job);
}

/* ---- all ---- */

struct instances *instances_create(const struct instances_options *o) {
    struct instances *all = xcalloc(1, sizeof *all);
    all->o = *o;
    all->waiter.due = on_due;
    all->job = (struct job){.work = tick, .lane = all};
    mutex_init(&all->lock);
    hashmap_init(&all->by_key, clock_entropy());
    return all;
}

void instances_free(struct instances *all) {
    if (!all) return;
    end_unused(all, INT64_MAX, clock_mono_ms() + CLOSING_MS);
    hashmap_free(&all->by_key);
    mutex_destroy(&all->lock);
    free(all);
}

struct web_peers *instances_peers(const struct instances *all) {
    return all->o.peers;
}

bool instances_have_room(struct instances *all, const struct tenant *tenant) {
    int64_t most = all->o.settings->memory_bytes / HOST_LISTS_PART;
    return tenants_list_bytes(all->o.tenants) < most && (!tenant->is_user || tenant->list_bytes < most / 2);
}
