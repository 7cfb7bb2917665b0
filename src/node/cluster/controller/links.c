/* AlterMirrors (kafka/link/operations.h): the checks of a request as a whole, and the life of a link.
 *
 *     created → RUNNING ⇄ PAUSED → ENDING → ENDED → deleted
 *
 * 1. A link gets new mirrors only while it runs. A failover takes it out of that state in its first batch,
 *    and makes it ENDED in the batch that ends its last mirror. So ENDED means that it has none.
 * 2. Apache Kafka ignores a topic's key, and would let producers write to a mirror. So no link or mirror
 *    begins while such a node is registered, and no such node registers while there is one. */
#include "node/cluster/controller/links.h"

#include "base/err.h"
#include "base/id_list.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "kafka/link/operations.h"

/* What an operation needs before it looks at anything else. */
enum {
    NEEDS_LINK = 1,    /* the link exists, with this id */
    OR_RESTORE = 2,    /* or its name is "" */
    NEEDS_RUNNING = 4, /* and it runs */
    NEEDS_LIVE = 8,    /* and it runs or is paused */
    NEEDS_OTTLA = 16,  /* every node knows links */
};

static const uint8_t needs[] = {
    [MIRRORS_CREATE_LINK] = NEEDS_OTTLA,
    [MIRRORS_CHANGE_LINK] = NEEDS_LINK,
    [MIRRORS_DELETE_LINK] = 0,
    [MIRRORS_CREATE] = NEEDS_LINK | OR_RESTORE | NEEDS_RUNNING | NEEDS_OTTLA,
    [MIRRORS_ADD_PARTITIONS] = NEEDS_LINK | OR_RESTORE,
    [MIRRORS_SET_CONFIGS] = NEEDS_LINK | OR_RESTORE,
    [MIRRORS_RAISE_EPOCHS] = NEEDS_LINK | OR_RESTORE,
    [MIRRORS_STOP] = NEEDS_LINK,
    [MIRRORS_REWIND] = NEEDS_LINK | NEEDS_LIVE,
    [MIRRORS_FOLLOW] = NEEDS_LINK | NEEDS_LIVE,
    [MIRRORS_END] = NEEDS_LINK | OR_RESTORE,
    [MIRRORS_DELETE] = NEEDS_LINK | OR_RESTORE | NEEDS_LIVE,
    [MIRRORS_MAKE_READ_ONLY] = NEEDS_OTTLA,
    [MIRRORS_MAKE_WRITABLE] = 0,
    [MIRRORS_ADOPT] = NEEDS_LINK | NEEDS_LIVE | NEEDS_OTTLA,
    [MIRRORS_SET_ACLS] = NEEDS_LINK | NEEDS_LIVE,
    [MIRRORS_RESERVE_PRODUCER_IDS] = OR_RESTORE,
    [MIRRORS_COUNT_LOSSES] = NEEDS_LINK,
};

/* No counter gets this far: such an id is a fixed one, and following it would use up all ids. */
#define PRODUCER_ID_MAX (INT64_MAX / 2)

/* ---- nodes of Apache Kafka ---- */

static bool node_knows_links(const struct feature_range *features, int32_t n) {
    for (int32_t k = 0; k < n; k++)
        if (!strcmp(features[k].name, LINKS_FEATURE)) return true;
    return false;
}

static bool is_live(enum link_state state) { return state == LINK_RUNNING || state == LINK_PAUSED; }

bool links_in_use(const struct image *i) {
    int32_t n;
    const struct config_entry *entries = image_link_entries(i, &n);
    bool used = false;

    for (int32_t k = 0; k < n && !used; k++) {
        struct arena secrets;
        struct link_config link;
        secret_arena_init(&secrets);
        used = image_link_parse(&entries[k], &secrets, &link) || link.state != LINK_ENDED;
        secret_arena_free(&secrets);
    }

    pmap_each (const struct config_set, set, &i->configs) {
        if (used) break;
        if (set->type == CONFIG_TOPIC)
            used = mirror_state_refuses_writes(mirror_config_parse(config_set_get(set, MIRROR_KEY)).state);
    }
    return used;
}

static struct api_error check_nodes(const struct link_step *s) {
    const struct image *i = s->c->image;

    for (int32_t k = 0; k < image_brokers_n(i); k++) {
        const struct broker *b = image_broker_at(i, k);
        if (node_knows_links(b->features, b->features_n)) continue;
        return api_error_printf(s->x->arena, KERR_POLICY_VIOLATION,
                                "Broker %d runs Apache Kafka or an older ottla, which would let producers "
                                "write to a mirror. Replace it first, or unregister it if it is gone.",
                                b->id);
    }

    /* A controller's registration stays forever, so only those of the voters count. */
    for (int32_t k = 0; k < image_controllers_n(i); k++) {
        const struct controller_node *node = image_controller_at(i, k);
        if (!id_list_has(s->x->voters, s->x->voters_n, node->id)) continue;
        if (node_knows_links(node->features, node->features_n)) continue;
        return api_error_printf(s->x->arena, KERR_POLICY_VIOLATION,
                                "Controller %d runs Apache Kafka or an older ottla, which would forget that "
                                "a topic is a mirror. Replace it first.",
                                node->id);
    }
    return API_OK;
}

/* ---- a link's value ---- */

/* Into a buffer that never moves, so that wipe_strbuf() reaches every copy of the secrets. */
static void print_link(const struct link_config *link, struct strbuf *text) {
    strbuf_init(text, 2 * LINK_VALUE_MAX);
    strbuf_reserve(text, 2 * LINK_VALUE_MAX - 1);
    link_config_print(link, text);
}

static void add_link_record(struct link_step *s, struct kstr value) {
    struct kstr name = s->request->link;
    const char *key = arena_printf(s->x->arena, LINK_KEY_PREFIX "%.*s", name.len, name.s);
    if (!key) s->records->failed = true;
    if (key)
        record_add_config(s->records, 0,
                          &(struct config_record){CONFIG_BROKER, KSTR(""), kstr_of(key), value});
}

static struct api_error write_link(struct link_step *s, const struct link_config *link) {
    /* A link that can be created must also be able to end, when its numbers and its state are longer. */
    enum { GROWTH = 64 };
    size_t limit = is_live(link->state) ? LINK_VALUE_MAX - GROWTH : LINK_VALUE_MAX;

    struct strbuf text;
    print_link(link, &text);
    bool fits = strbuf_ok(&text) && text.len <= limit;
    if (fits) add_link_record(s, (struct kstr){text.s, (int32_t)text.len});
    wipe_strbuf(&text);

    if (fits) return API_OK;
    return (struct api_error){KERR_INVALID_CONFIG,
                              "The settings of a link can take at most 32 kB. If they include a trust store, "
                              "keep only the source's certificate authority in it."};
}

static bool same_settings(const struct link_config *a, const struct link_config *b) {
    return a->state == b->state && a->acls == b->acls && a->throttle == b->throttle &&
           uuid_equal(&a->commit_fence, &b->commit_fence) && !strcmp(a->source, b->source) &&
           !strcmp(a->source_cluster_id, b->source_cluster_id) && !strcmp(a->brokers, b->brokers) &&
           !strcmp(a->topics, b->topics) && !strcmp(a->groups, b->groups) &&
           !strcmp(a->properties, b->properties) && !strcmp(a->torn, b->torn);
}

/* The link that the request brings. */
static struct api_error read_value(const struct link_step *s, struct arena *secrets,
                                   struct link_config *link) {
    const struct alter_mirrors_request *q = s->request;
    if (q->value.len > 2 * LINK_VALUE_MAX || link_config_parse(q->link, q->value, secrets, link))
        return (struct api_error){KERR_INVALID_REQUEST,
                                  "The settings of the link are malformed or too long."};
    if (!uuid_equal(&link->id, &q->link_id))
        return (struct api_error){KERR_INVALID_REQUEST, "The settings are those of another link."};
    if (kstr_is(kstr_of(link->source_cluster_id), s->c->config.cluster_id))
        return (struct api_error){KERR_INVALID_REQUEST, "The source of a link must be another cluster."};
    return API_OK;
}

static struct api_error wrong_state(const struct link_step *s, const struct link_config *link) {
    const char *is = link->state == LINK_PAUSED ? "is paused" : "has ended";
    return api_error_printf(s->x->arena, KERR_POLICY_VIOLATION, "The link '%s' %s.", link->name, is);
}

/* ---- operations on a link; `old` is the link of this name, or NULL ---- */

static struct api_error create_link(struct link_step *s, const struct link_config *old,
                                    struct arena *secrets) {
    struct link_config link;
    struct api_error e = read_value(s, secrets, &link);
    if (api_failed(e)) return e;
    if (!is_live(link.state))
        return (struct api_error){KERR_INVALID_REQUEST, "A new link runs or is paused."};

    if (old && uuid_equal(&old->id, &link.id)) return API_OK;
    if (old && !(s->request->replace && old->state == LINK_ENDED))
        return api_error_printf(s->x->arena, KERR_DUPLICATE_RESOURCE, "There is already a link named '%s'.",
                                old->name);

    int32_t links_n;
    image_link_entries(s->c->image, &links_n);
    if (!old && links_n >= LINKS_MAX)
        return api_error_printf(s->x->arena, KERR_POLICY_VIOLATION,
                                "A cluster can have at most %d links. Delete one that has ended.", LINKS_MAX);

    /* The link comes last: a driver that planned without these ACLs would delete them. */
    acls_adopt_for_link(s);
    if (s->response->more) return API_OK;

    link.revision = 0;
    link.created_ms = link.since_ms = s->x->now_ms;
    return write_link(s, &link);
}

static int32_t next_revision(const struct link_config *link) {
    return link->revision == INT32_MAX ? 0 : link->revision + 1;
}

static struct api_error change_link(struct link_step *s, const struct link_config *old,
                                    struct arena *secrets) {
    struct link_config link;
    struct api_error e = read_value(s, secrets, &link);
    if (api_failed(e) || same_settings(old, &link)) return e;

    if (link.revision != old->revision)
        return api_error_printf(s->x->arena, KERR_INVALID_UPDATE_VERSION,
                                "The link '%s' has been changed meanwhile. Try again.", old->name);

    /* An ended link may still get another address or login, which `reverse` needs. */
    if (!is_live(old->state) && link.state != old->state) return wrong_state(s, old);
    if (is_live(old->state) && !is_live(link.state))
        return (struct api_error){KERR_INVALID_REQUEST, "A link ends only with its mirrors."};

    link.revision = next_revision(old);
    link.created_ms = old->created_ms;
    link.since_ms = link.state == old->state ? old->since_ms : s->x->now_ms;
    return write_link(s, &link);
}

static struct api_error delete_link(struct link_step *s, const struct link_config *old) {
    if (!old || !uuid_equal(&old->id, &s->request->link_id)) return API_OK;

    struct linked_topic *topics;
    int32_t n = image_linked_topics(s->c->image, &old->id, s->x->arena, &topics), mirrors = 0;
    if (n < 0) return api_error_of(KERR_UNKNOWN_SERVER_ERROR);
    for (int32_t k = 0; k < n; k++) mirrors += mirror_state_is_mirror(topics[k].mirror.state);
    if (mirrors)
        return api_error_printf(s->x->arena, KERR_POLICY_VIOLATION,
                                "The link '%s' still has %d mirror(s). Promote it or fail over first.",
                                old->name, mirrors);

    /* The link goes last, so that a deletion that is interrupted can be repeated. */
    struct api_error e = mirrors_release_all(s, MIRROR_ENDED);
    if (!api_failed(e) && !s->response->more) add_link_record(s, KSTR_NULL);
    return e;
}

/* link NULL: a restore. */
static struct api_error end_link(struct link_step *s, const struct link_config *link) {
    struct api_error e = mirrors_end_all(s);
    enum link_state state = s->response->more ? LINK_ENDING : LINK_ENDED;
    if (api_failed(e) || !link || link->state == state) return e;

    struct link_config ended = *link;
    ended.state = state;
    ended.revision = next_revision(link);
    ended.since_ms = s->x->now_ms;
    return write_link(s, &ended);
}

/* Brokers give up the blocks that they have when a mirror ends. R-407 */
static void reserve_producer_ids(struct link_step *s) {
    int64_t wanted = s->request->next_producer_id;
    if (wanted <= 0 || wanted <= s->c->image->next_producer_id || wanted > PRODUCER_ID_MAX) return;

    int64_t blocks = (wanted + PRODUCER_ID_BLOCK - 1) / PRODUCER_ID_BLOCK;
    struct producer_ids_record record = {
        .broker_id = -1, .broker_epoch = -1, .next_producer_id = blocks * PRODUCER_ID_BLOCK};
    record_add_producer_ids(s->records, 0, &record);
}

/* ---- the request ---- */

static struct api_error check_request(const struct link_step *s, const struct link_config *link) {
    const struct alter_mirrors_request *q = s->request;
    unsigned needed = needs[q->operation];
    bool restore = q->link.len == 0 && (needed & OR_RESTORE);

    const char *problem = restore ? NULL : link_name_problem(q->link);
    if (problem) return (struct api_error){KERR_INVALID_REQUEST, problem};

    bool needs_id = q->operation != MIRRORS_MAKE_WRITABLE && q->operation != MIRRORS_RESERVE_PRODUCER_IDS;
    if (needs_id && uuid_is_zero(&q->link_id))
        return (struct api_error){KERR_INVALID_REQUEST, "The id of the link or restore is missing."};

    if ((needed & NEEDS_LINK) && !restore) {
        if (!link || !uuid_equal(&link->id, &q->link_id))
            return api_error_printf(s->x->arena, KERR_RESOURCE_NOT_FOUND,
                                    "The link '%.*s' does not exist, or has been replaced.", q->link.len,
                                    q->link.s);
        if ((needed & NEEDS_RUNNING) && link->state != LINK_RUNNING) return wrong_state(s, link);

        bool is_last_word = q->operation == MIRRORS_SET_ACLS && q->replace;
        if ((needed & NEEDS_LIVE) && !is_live(link->state) && !is_last_word) return wrong_state(s, link);
    }
    return needed & NEEDS_OTTLA ? check_nodes(s) : API_OK;
}

static struct api_error decide(struct link_step *s, struct arena *secrets) {
    const struct alter_mirrors_request *q = s->request;
    const struct kstr cluster = KSTR(ACL_CLUSTER_NAME);

    if (!context_may_quietly(s->x, ACL_CLUSTER_ACTION, ACL_CLUSTER, cluster) &&
        !context_may(s->x, ACL_ALTER, ACL_CLUSTER, cluster))
        return (struct api_error){KERR_CLUSTER_AUTHORIZATION_FAILED, "This needs ALTER on the cluster."};
    if (q->operation < 0 || (size_t)q->operation >= sizeof needs)
        return api_error_printf(s->x->arena, KERR_INVALID_REQUEST, "Unknown operation %d.", q->operation);

    struct link_config found;
    int err = image_link(s->c->image, q->link, secrets, &found);
    if (err && err != OE_NOTFOUND)
        return (struct api_error){KERR_UNSUPPORTED_VERSION,
                                  "This controller cannot read the link. A later version has written it."};

    const struct link_config *link = err ? NULL : &found;
    struct api_error e = check_request(s, link);
    if (api_failed(e)) return e;

    /* The counter moves first: no mirror may end before it, even if the records take several batches. */
    reserve_producer_ids(s);

    bool all_topics = q->topics_n < 0;
    switch ((enum mirrors_operation)q->operation) {
    case MIRRORS_CREATE_LINK: return create_link(s, link, secrets);
    case MIRRORS_CHANGE_LINK: return change_link(s, link, secrets);
    case MIRRORS_DELETE_LINK: return delete_link(s, link);
    case MIRRORS_SET_ACLS: return acls_set_for_link(s);
    case MIRRORS_RESERVE_PRODUCER_IDS: return API_OK;
    case MIRRORS_END: return all_topics ? end_link(s, link) : mirrors_change_listed(s);
    case MIRRORS_MAKE_WRITABLE:
        return all_topics ? mirrors_release_all(s, MIRROR_READ_ONLY) : mirrors_change_listed(s);
    default: return mirrors_change_listed(s);
    }
}

void controller_alter_mirrors(struct controller *c, const struct controller_context *x,
                              const struct alter_mirrors_request *request,
                              struct alter_mirrors_response *response, struct record_list *records) {
    struct link_step step = {c, x, request, response, records};
    alter_mirrors_response_init(response);

    struct arena secrets;
    secret_arena_init(&secrets);
    struct api_error e = decide(&step, &secrets);
    secret_arena_free(&secrets);

    if (records->failed) e = api_error_of(KERR_UNKNOWN_SERVER_ERROR);
    if (api_failed(e)) {
        alter_mirrors_response_init(response);
        response->error_code = e.code;
        response->error_message = kstr_of(e.message);
    }

    if (api_failed(e) || request->validate_only) {
        response->more = false;
        records->failed = false;
        record_list_truncate(records, 0);
    }
}
