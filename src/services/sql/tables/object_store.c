#include "services/sql/tables/object_store.h"

#include "base/io/clock.h"
#include "base/mem.h"
#include "client/service_copy/cluster.h"
#include "client/state/topic.h"
#include "kafka/wire/kerr.h"
#include "services/sql/tables/access.h"

enum {
    LEASE_MS = 100,
    LOGGED_DENIAL_LEASE_MS = 5000, /* Apache Kafka logs each question that it denies */
    CHANGES_MAX = 2 * SQL_OBJECTS_MAX,
};

struct change {
    char *key;
    char *before, *after; /* values; NULL: there is no such object */
    bool is_orphaned;     /* rule 3; both values are the same */
};

struct sql_object_store {
    struct sql_cluster *cluster;

    struct mutex lock; /* protects the fields below, so the table may be read without its own lock */
    struct state_table table;
    bool may_read;
    bool has_topic;        /* as far as the cluster reports */
    int64_t lease_ends_ms; /* monotonic */
    VEC(struct change) changes;
    struct sql_objects *current; /* the table with the changes; NULL: it has to be built */
    uint64_t current_version;    /* the table's, when that was built */
};

struct sql_object_store *sql_object_store_create(struct sql_cluster *cluster) {
    struct sql_object_store *store = xcalloc(1, sizeof *store);
    store->cluster = cluster;
    mutex_init(&store->lock);
    state_table_init(&store->table, &state_topics[STATE_CATALOG]);

    /* Statements read topics from an unconfirmed leader too. A change is still safe, because of its guard. */
    state_table_trust_leader(&store->table);
    return store;
}

void sql_object_store_destroy(struct sql_object_store *store) {
    sql_object_store_roll_back(store, 0);
    sql_objects_release(store->current);
    vec_free(&store->changes);
    state_table_free(&store->table);
    mutex_destroy(&store->lock);
    free(store);
}

/* ---- reading, with the lock ---- */

static void forget_current(struct sql_object_store *store) {
    sql_objects_release(store->current);
    store->current = NULL;
}

/* NULL: the transaction has not changed this key. */
static const struct change *last_change(const struct sql_object_store *store, const char *key) {
    for (int i = store->changes.n; i--;)
        if (!strcmp(store->changes.at[i].key, key)) return &store->changes.at[i];
    return NULL;
}

static bool is_orphaned(const struct sql_object_store *store, const struct sql_object *view) {
    const struct change *change = last_change(store, view->key);
    return change && change->is_orphaned;
}

static struct sql_objects *build_objects(struct sql_object_store *store, bool with_changes) {
    struct sql_objects *objects = sql_objects_create();
    hashmap_each (const struct state_entry, entry, &store->table.entries) {
        if (!with_changes || !last_change(store, entry->key.s))
            sql_objects_add(objects, entry->key, entry->value);
    }
    vec_each (change, &store->changes) {
        if (with_changes && change->after && change == last_change(store, change->key))
            sql_objects_add(objects, kstr_of(change->key), kstr_of(change->after));
    }
    sql_objects_sort(objects);
    return objects;
}

static int read_table(struct sql_object_store *store, struct sql_error *error) {
    struct state_message message;
    store->table.is_cancelled = store->cluster->is_cancelled;
    struct pooled_client *pooled = pooled_client_take(&store->cluster->pool);
    int16_t code =
        state_table_lock(&store->table, &pooled->admin, store->cluster->options.timeout_ms, &message);
    pooled_client_return(pooled);
    if (!code) {
        store->has_topic = store->table.exists;
        state_table_unlock(&store->table);
    }

    store->may_read = code != KERR_TOPIC_AUTHORIZATION_FAILED;
    if (!code || !store->may_read) return 0;
    return sql_check_cancelled(store->cluster->is_cancelled, error)
               ?: sql_fail(error, code == KERR_CORRUPT_MESSAGE ? "XX001" : sql_state_of_code(code),
                           "could not read views and declared columns: %s", message.text);
}

static int renew_lease(struct sql_object_store *store, struct sql_error *error) {
    int64_t began_ms = clock_mono_ms(), lease_ms = LEASE_MS;
    if (began_ms < store->lease_ends_ms) return 0;

    if (!store->may_read) {
        struct sql_access access;
        if (sql_access_ask(store->cluster, SQL_CATALOG_TOPIC, &access, error)) return OE_INVALID;
        store->may_read = sql_access_allows(&access, ACL_READ);
        store->has_topic = access.has_catalog;
        if (!store->may_read && !*access.principal) lease_ms = LOGGED_DENIAL_LEASE_MS;
    }
    if (store->may_read && read_table(store, error)) return OE_INVALID;

    store->lease_ends_ms = began_ms + lease_ms;
    return 0;
}

static struct sql_objects *hold_current(struct sql_object_store *store) {
    bool is_denied = !store->may_read, is_incomplete = is_denied && store->has_topic;
    if (!store->current || store->current_version != store->table.version ||
        store->current->is_denied != is_denied || store->current->is_incomplete != is_incomplete) {
        forget_current(store);
        store->current = is_denied ? sql_objects_create() : build_objects(store, true);
        store->current->is_denied = is_denied;
        store->current->is_incomplete = is_incomplete;
        store->current_version = store->table.version;
    }

    store->current->holders++;
    return store->current;
}

int sql_object_store_read(struct sql_object_store *store, struct sql_objects **out, struct sql_error *error) {
    mutex_lock(&store->lock);
    int err = renew_lease(store, error);
    if (!err) *out = hold_current(store);
    mutex_unlock(&store->lock);
    return err;
}

/* ---- the transaction ---- */

int sql_object_store_put(struct sql_object_store *store, const struct sql_object *old,
                         const struct sql_object *object, struct sql_error *error) {
    if (store->changes.n >= CHANGES_MAX)
        return sql_fail(error, "54000", "a transaction can change at most %d definitions", CHANGES_MAX);

    char key[SQL_OBJECT_KEY_SIZE];
    struct json value = {0};
    sql_object_key(object ?: old, key);
    strbuf_init(&value.out, SQL_OBJECT_BYTES);
    if (object) sql_object_write(object, &value);
    if (!strbuf_ok(&value.out)) {
        strbuf_free(&value.out);
        return sql_fail(error, "54000", "the definition is longer than %d kB", SQL_OBJECT_BYTES >> 10);
    }

    mutex_lock(&store->lock);
    vec_push(&store->changes, (struct change){xstrdup(key), old ? xstrdup(old->value) : NULL,
                                              object ? xstrdup(strbuf_str(&value.out)) : NULL});
    forget_current(store);
    mutex_unlock(&store->lock);
    strbuf_free(&value.out);
    return 0;
}

void sql_object_store_orphan(struct sql_object_store *store, const struct sql_object *view) {
    mutex_lock(&store->lock);
    if (!is_orphaned(store, view))
        vec_push(&store->changes,
                 (struct change){xstrdup(view->key), xstrdup(view->value), xstrdup(view->value), true});
    mutex_unlock(&store->lock);
}

int sql_object_store_mark(const struct sql_object_store *store) { return store->changes.n; }

void sql_object_store_roll_back(struct sql_object_store *store, int mark) {
    mutex_lock(&store->lock);
    while (store->changes.n > mark) {
        struct change *change = &store->changes.at[--store->changes.n];
        free(change->key);
        free(change->before);
        free(change->after);
        forget_current(store);
    }
    mutex_unlock(&store->lock);
}

/* ---- committing, with the lock ---- */

struct commit {
    struct sql_object_store *store;
    struct sql_objects *before, *after; /* during a decision */
    bool may_be_stored;                 /* a batch has been handed over */
    int err;                            /* result of the last decision */
    struct sql_error *error;
};

static bool has_value(const struct sql_object *object, const char *value) {
    return object && value ? !strcmp(object->value, value) : !object && !value;
}

static bool is_first_of_key(const struct sql_object_store *store, const struct change *change) {
    for (const struct change *earlier = store->changes.at; earlier < change; earlier++)
        if (!strcmp(earlier->key, change->key)) return false;
    return true;
}

static int fail_conflict(const char *key, struct sql_error *error) {
    sql_fail(error, "40001", "could not serialize access due to concurrent update");
    sql_add_detail(error, "Another session has changed the definition %s.", key);
    return sql_add_hint(error, "Run the transaction again.");
}

/* Rule 3. */
static int check_unneeded(const struct commit *commit, const struct sql_object *removed) {
    sql_objects_each(view, commit->after) {
        if (!sql_object_depends_on(view, removed) || is_orphaned(commit->store, view)) continue;

        sql_fail(commit->error, "2BP01", "cannot drop or rename %s %s because view %s.%s depends on it",
                 sql_object_kind_name(removed->kind), removed->name, view->schema, view->name);
        return sql_add_hint(commit->error, "Views refer to each other by name. Replace or drop that view in "
                                           "the same transaction, or give the name to another view.");
    }
    return 0;
}

/* change: the transaction's first one of its key. */
static int add_record(const struct commit *commit, const struct change *change, struct state_batch *batch) {
    const struct sql_object *stored = sql_objects_get(commit->before, change->key),
                            *wanted = sql_objects_get(commit->after, change->key);

    /* The changes may cancel out, or an attempt whose answer was lost may have stored them. */
    if (has_value(stored, wanted ? wanted->value : NULL)) return 0;
    if (!has_value(stored, change->before)) return fail_conflict(change->key, commit->error);

    if (!wanted && check_unneeded(commit, stored)) return OE_INVALID;
    if (wanted && strcmp(wanted->schema, "public") != 0 && !sql_objects_schema(commit->after, wanted->schema))
        return sql_fail(commit->error, "3F000", "schema \"%s\" does not exist", wanted->schema);

    service_batch_add_text(batch, change->key, wanted ? wanted->value : NULL);
    return 0;
}

static bool decide_commit(void *context, const struct state_table *table, struct state_batch *batch) {
    struct commit *commit = context;
    commit->before = build_objects(commit->store, false);
    commit->after = build_objects(commit->store, true);

    commit->err = 0;
    if (commit->after->n > SQL_OBJECTS_MAX && commit->after->n > commit->before->n)
        commit->err =
            sql_fail(commit->error, "54000",
                     "a cluster can have at most %d views, schemas and declared tables", SQL_OBJECTS_MAX);
    vec_each (change, &commit->store->changes) {
        if (!commit->err && is_first_of_key(commit->store, change))
            commit->err = add_record(commit, change, batch);
    }

    sql_objects_release(commit->before);
    sql_objects_release(commit->after);
    commit->may_be_stored |= !commit->err;
    return !commit->err;
}

static int store_changes(struct sql_object_store *store, struct sql_error *notice, struct sql_error *error) {
    struct commit commit = {store, .error = error};
    struct state_message message;
    struct pooled_client *pooled = pooled_client_take(&store->cluster->pool);
    int16_t code = state_topic_prepare(&store->table.topic, &pooled->admin, &message);
    if (!code && *message.text) sql_fail(notice, "00000", "%s", message.text);
    if (!code)
        code = state_table_change(&store->table, &pooled->admin, decide_commit, &commit,
                                  store->cluster->options.timeout_ms, &message);
    pooled_client_return(pooled);
    if (!code) return commit.err;

    if (code == KERR_OUT_OF_ORDER_SEQUENCE_NUMBER) return sql_fail(error, "40001", "%s", message.text);
    if (commit.may_be_stored && state_is_retriable(code))
        return sql_fail(error, "08007", "the definitions may or may not have been stored: %s", message.text);
    if (code != KERR_INVALID_CONFIG) return sql_fail(error, sql_state_of_code(code), "%s", message.text);

    sql_fail(error, "55000", "%s", message.text);
    return sql_add_hint(error, "The topic must have cleanup.policy=compact.");
}

int sql_object_store_commit(struct sql_object_store *store, struct sql_error *notice,
                            struct sql_error *error) {
    mutex_lock(&store->lock);
    int err = store_changes(store, notice, error);
    store->lease_ends_ms = 0;
    mutex_unlock(&store->lock);

    sql_object_store_roll_back(store, 0);
    if (!err) clock_sleep_ms(LEASE_MS + 1); /* rule 1 */
    return err;
}
