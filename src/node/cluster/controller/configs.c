/* IncrementalAlterConfigs and AlterConfigs (ConfigurationControlManager; the duplicates that ControllerApis
 * looks for). A resource changes as a whole or not at all. Which keys and values are allowed, the hooks say.
 */
#include "api/incremental_alter_configs.h"
#include "base/hashmap.h"
#include "base/id_list.h"
#include "base/match.h"
#include "base/search.h"
#include "kafka/config/remote.h"
#include "kafka/config/topic_name.h"
#include "kafka/features/version.h"
#include "kafka/link/state.h"
#include "kafka/wire/tier_finding.h"
#include "node/cluster/controller/handovers.h"
#include "node/cluster/controller/letter_rights.h"
#include "node/cluster/controller/state.h"
#include "node/cluster/controller/tiered_topics.h"
#include "records/metadata.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

static const char min_isr[] = "min.insync.replicas", cordoned[] = "cordoned.log.dirs",
                  unclean[] = "unclean.leader.election.enable";

/* A change of one resource in the making. */
struct edit {
    struct controller *c;
    const struct controller_context *x;
    enum config_resource type;
    const char *resource;
    const struct config_set *before; /* or NULL */
    struct config_record *records;   /* what will be written */
    int32_t records_n;
    struct config_entry *after; /* in order of names */
    int32_t after_n;
};

static const char *text_of(struct edit *e, struct kstr s) {
    return s.len < 0 ? NULL : arena_strndup(e->x->arena, s.s ? s.s : "", (size_t)s.len);
}

static bool edit_begin(struct edit *e, int32_t most) {
    e->before = image_configs(e->c->image, e->type, e->resource, strlen(e->resource));
    int32_t have = e->before ? e->before->n : 0;
    e->records = arena_calloc(e->x->arena, (size_t)most + (size_t)have, sizeof *e->records);
    e->after = arena_calloc(e->x->arena, (size_t)most + (size_t)have, sizeof *e->after);
    if (!e->records || !e->after) return false;
    if (have) memcpy(e->after, e->before->entries, (size_t)have * sizeof *e->after);
    e->after_n = have;
    return true;
}

/* Sets (or, with NULL, removes) a key in `after`. */
static void set_after(struct edit *e, const char *name, const char *value) {
    int32_t at = lower_bound(i, e->after_n, strcmp(e->after[i].name, name) < 0);
    bool there = at < e->after_n && strcmp(e->after[at].name, name) == 0;
    if (!value && there) {
        e->after_n--;
        memmove(e->after + at, e->after + at + 1, (size_t)(e->after_n - at) * sizeof *e->after);
    }
    if (!value) return;
    if (!there) memmove(e->after + at + 1, e->after + at, (size_t)(e->after_n++ - at) * sizeof *e->after);
    e->after[at] = (struct config_entry){name, value, (int32_t)strlen(name), (int32_t)strlen(value)};
}

/* Apache Kafka's controller reads these two itself, and stumbles over blanks that its brokers leave out: a
 * number with one is an exception, " true" is false. So they are stored without. */
static const char *stored(struct edit *e, const char *name, const char *value) {
    static const char blanks[] = " \t\r\n";
    if (!value || (strcmp(name, min_isr) != 0 && strcmp(name, unclean) != 0)) return value;
    const char *start = value + strspn(value, blanks);
    size_t n = strlen(start);
    while (n && strchr(blanks, start[n - 1])) n--;
    const char *trimmed = arena_strndup(e->x->arena, start, n);
    return trimmed ? trimmed : value;
}

static void put(struct edit *e, const char *name, const char *value) {
    value = stored(e, name, value);
    set_after(e, name, value);
    e->records[e->records_n++] = (struct config_record){.resource_type = (int8_t)e->type,
                                                        .resource_name = kstr_of(e->resource),
                                                        .name = kstr_of(name),
                                                        .value = kstr_of(value)};
}

/* Does setting this value need a record? A broker's does even if it has the value already: it then loads
 * files again (KAFKA-14136). A reserved key always counts, so that it is refused whatever its value. */
static bool is_change(const struct edit *e, const char *name, const char *now, const char *value) {
    bool same = now && value ? strcmp(now, value) == 0 : now == value;
    return !same || e->type == CONFIG_BROKER || config_key_is_reserved(kstr_of(name));
}

/* One item after another of a text as String.split cuts it: empty ones count, but not those at the end, and
 * "" is one empty item. False: there is none left. */
static bool next_item(const char *text, size_t *at, const char **item, size_t *len) {
    size_t end = strlen(text);
    while (end && text[end - 1] == ',') end--;
    if (*at > end || (end == 0 && *text)) return false;
    *item = text + *at;
    *len = strcspn(*item, ",");
    if (*at + *len > end) *len = end - *at;
    *at += *len + 1;
    return true;
}

/* The list after APPEND or SUBTRACT of the items of `change`. */
static const char *list_change(struct edit *e, const char *list, const char *change, bool append) {
    if (strlen(change) > INT16_MAX) return change; /* refused anyway, see key_allowed */
    char *to = arena_calloc(e->x->arena, strlen(list) + strlen(change) + 2, 1), *out = to;
    const char *item;
    size_t len, at = 0;
    int32_t n = 0;
    while (to && next_item(list, &at, &item, &len)) {
        if (len == 0 || (!append && comma_list_has(change, item, len))) continue;
        if (n++) *out++ = ',';
        out = (char *)memcpy(out, item, len) + len;
    }
    for (at = 0; to && append && next_item(change, &at, &item, &len);) {
        if (comma_list_has(to, item, len)) continue;
        if (n++) *out++ = ',';
        out = (char *)memcpy(out, item, len) + len;
    }
    return to;
}

static const char *op_name(enum config_op op) { return op == CONFIG_APPEND ? "APPEND" : "SUBTRACT"; }

/* The new value of one incremental change in *value. */
static struct api_error apply(struct edit *e, const struct config_change_op *op, const char *name,
                              const char *now, const char **value) {
    const struct controller_hooks *h = &e->c->config.hooks;
    const char *given = text_of(e, op->value);
    *value = op->op == CONFIG_SET ? given : NULL;
    if (op->op == CONFIG_SET || op->op == CONFIG_DELETE) return API_OK;
    if (!h->is_list || !h->is_list(h->ctx, e->type, name))
        return api_error_printf(e->x->arena, KERR_INVALID_CONFIG,
                                "Can't %s to key %s because its type is not LIST.", op_name(op->op), name);
    if (!now && h->default_value) now = h->default_value(h->ctx, e->type, name);
    *value = given ? list_change(e, now ? now : "", given, op->op == CONFIG_APPEND) : NULL;
    return *value ? API_OK : api_error_of(KERR_UNKNOWN_SERVER_ERROR);
}

/* The base-10 number of a broker's name; -1: it is not a number. */
static int64_t broker_number(const char *name) {
    char *end;
    errno = 0;
    long long n = strtoll(name, &end, 10);
    return errno || *end || end == name || n < INT_MIN || n > INT_MAX ? INT64_MIN : n;
}

static struct api_error name_allowed(struct edit *e) {
    const int16_t code = KERR_INVALID_REQUEST;
    const char *problem;
    switch (e->type) {
    case CONFIG_TOPIC:
        if (!*e->resource) return (struct api_error){code, "Default topic resources are not allowed."};
        problem = topic_name_problem(kstr_of(e->resource), e->x->arena);
        return problem ? (struct api_error){KERR_INVALID_TOPIC_EXCEPTION, problem} : API_OK;
    case CONFIG_BROKER:
        if (*e->resource && broker_number(e->resource) == INT64_MIN)
            return (struct api_error){code, "Unable to parse broker name as a base 10 number."};
        if (*e->resource && broker_number(e->resource) < 0)
            return (struct api_error){code, "Invalid negative broker ID."};
        return API_OK;
    case CONFIG_GROUP:
        if (!*e->resource) return (struct api_error){code, "Default group resources are not allowed."};
        return API_OK;
    case CONFIG_CLIENT_METRICS: return API_OK;
    default: return (struct api_error){code, "Unknown resource type BROKER_LOGGER"};
    }
}

static struct api_error exists(struct edit *e) {
    const struct image *i = e->c->image;
    if (e->type == CONFIG_TOPIC && !image_topic_by_name(i, e->resource, strlen(e->resource)))
        return api_error_printf(e->x->arena, KERR_UNKNOWN_TOPIC_OR_PARTITION,
                                "The topic '%s' does not exist.", e->resource);
    if (e->type != CONFIG_BROKER || !*e->resource) return API_OK;
    int32_t id = (int32_t)broker_number(e->resource);
    if (id == e->c->config.node_id || image_broker(i, id) || image_controller(i, id)) return API_OK;
    if (id_list_has(e->c->config.voters, e->c->config.voters_n, id)) return API_OK;
    return api_error_printf(e->x->arena, KERR_BROKER_ID_NOT_REGISTERED, "No node with id %d found.", id);
}

/* One path after another of a comma-separated list, without the space around it. */
static bool next_path(const char **list, const char **path, size_t *len) {
    if (!*list) return false;
    *path = *list + strspn(*list, " \t\r\n");
    *len = strcspn(*path, ",");
    *list = (*path)[*len] ? *path + *len + 1 : NULL;
    while (*len && strchr(" \t\r\n", (*path)[*len - 1])) (*len)--;
    return true;
}

/* Is each path of the one list in the other? Nothing at all is. */
static bool paths_within(const char *some, const char *all) {
    const char *path, *other;
    size_t len, other_len;
    if (!some[strspn(some, " \t\r\n")]) return true;
    while (next_path(&some, &path, &len)) {
        bool found = false;
        for (const char *rest = all; !found && next_path(&rest, &other, &other_len);)
            found = len == other_len && memcmp(path, other, len) == 0;
        if (!found) return false;
    }
    return true;
}

/* Only AlterMirrors changes the keys of links. */
static struct api_error key_allowed_with_links(struct edit *e, const struct config_record *r) {
    if (link_key_is_reserved(r->name))
        return api_error_printf(e->x->arena, KERR_INVALID_CONFIG,
                                "%s cannot be set or deleted. Links are managed with `ottla link`.",
                                r->name.s);

    bool tiers = e->type == CONFIG_TOPIC && kstr_is(r->name, TIERING_KEY) && config_is_true(r->value.s);
    if (tiers &&
        mirror_state_refuses_writes(mirror_config_parse(config_set_get(e->before, MIRROR_KEY)).state))
        return tiered_topics_check_mirrors(e->c->image, e->x->arena);
    return API_OK;
}

static struct api_error key_allowed_with_tiering(struct edit *e, const struct config_record *r) {
    if (config_key_has_decisions(r->name))
        return api_error_printf(e->x->arena, KERR_INVALID_CONFIG, "%s cannot be set or deleted.", r->name.s);

    bool is_new =
        e->type == CONFIG_TOPIC && !image_topic_by_name(e->c->image, e->resource, strlen(e->resource));
    if (kstr_is(r->name, RECOVERY_KEY) && !is_new)
        return (struct api_error){KERR_INVALID_CONFIG,
                                  RECOVERY_KEY " can be given only when a topic is created."};
    return API_OK;
}

/* Rules about single keys that no schema knows. */
static struct api_error key_allowed(struct edit *e, const struct config_record *r) {
    bool elr = image_feature(e->c->image, ELR_VERSION) > 0, node = e->type == CONFIG_BROKER;
    const int16_t code = KERR_INVALID_CONFIG;
    if (elr && node && kstr_is(r->name, min_isr)) {
        if (*e->resource)
            return (struct api_error){
                code, "Broker-level min.insync.replicas cannot be altered while ELR is enabled."};
        if (r->value.len < 0)
            return (struct api_error){
                code, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled."};
    }
    if (node && kstr_is(r->name, cordoned)) {
        if (e->c->image->metadata_version < MV_4_3_IV0)
            return (struct api_error){code,
                                      "The cordoned.log.dirs configuration value cannot be set because it "
                                      "requires metadata.version >= 4.3-IV0"};
        const char *now = config_set_get(e->before, cordoned), *to = text_of(e, r->value);
        if (!e->x->forwarded && to && !paths_within(to, now ? now : ""))
            return (struct api_error){code,
                                      "When updating cordoned.log.dirs via controllers,  the new value must "
                                      "be a subset of the current configuration value."};
    }
    if (r->value.len > INT16_MAX)
        return (struct api_error){code,
                                  "The configuration value cannot be added because it exceeds the maximum "
                                  "value size of 32767 bytes."};
    if (slow_broker_of(r->name) >= 0)
        return api_error_printf(e->x->arena, code, "%s cannot be set or deleted. See " AVOID_SLOW_KEY ".",
                                r->name.s);
    if ((node || e->type == CONFIG_TOPIC) && kstr_is(r->name, LEADER_RACKS_KEY))
        return handovers_check_racks(e->c, e->type, r->value, e->x->arena);

    struct api_error err = key_allowed_with_tiering(e, r);
    return api_failed(err) ? err : key_allowed_with_links(e, r);
}

static struct api_error validate(struct edit *e, bool creating) {
    const struct controller_hooks *h = &e->c->config.hooks;
    struct api_error err = API_OK;
    for (int32_t k = 0; k < e->records_n && !api_failed(err); k++) err = key_allowed(e, &e->records[k]);
    if (!api_failed(err)) err = name_allowed(e);
    if (!api_failed(err) && h->validate)
        err.code = h->validate(h->ctx, e->type, e->resource, e->after, e->after_n, e->before, e->x->arena,
                               &err.message);
    if (!api_failed(err) && !creating) err = exists(e);
    if (!api_failed(err) && e->type == CONFIG_GROUP)
        err = letter_rights_check(e->c->image, e->x, e->before,
                                  &(struct config_set){.entries = e->after, .n = e->after_n});
    if (!api_failed(err) && e->type == CONFIG_TOPIC)
        letter_rights_warn(e->x, kstr_of(e->resource), e->before,
                           &(struct config_set){.entries = e->after, .n = e->after_n});
    return err;
}

static void add_records(struct edit *e, struct record_list *to) {
    for (int32_t k = 0; k < e->records_n; k++) {
        record_add_config(to, 0, &e->records[k]);
        if (kstr_is(e->records[k].name, unclean)) { /* */
            e->c->unclean_ms = e->x->mono_ms;
            sweep_end(&e->c->unclean);
        }
    }

    const struct config_set after = {.entries = e->after, .n = e->after_n};
    tiered_topics_note_change(e->c, e->x, e->type, e->resource, &after, to);
}

/* min.insync.replicas of a topic after the change. */
static int32_t min_isr_after(const struct edit *e, const struct topic *t, struct kstr value) {
    const char *text =
        e->type == CONFIG_TOPIC ? NULL : image_config(e->c->image, CONFIG_TOPIC, t->name, min_isr);
    if (!text && value.len >= 0) text = value.s; /* ends with a NUL */
    if (!text) text = image_config(e->c->image, CONFIG_BROKER, "", min_isr);
    return text ? (int32_t)strtol(text, NULL, 10) : e->c->config.default_min_isr;
}

static void keep_eligible(struct edit *e, const struct topic *t, struct kstr value, struct record_list *to) {
    int32_t min = min_isr_after(e, t, value);
    for (int32_t i = 0; i < t->partitions_n; i++)
        if (topic_partition(t, i)) eligible_keep(e->c, t, i, min, to);
}

/* If enough replicas are in sync by a changed min.insync.replicas, the other eligible ones fall behind from
 * now on. */
static void add_clear_elr(struct edit *e, struct record_list *to) {
    if (image_feature(e->c->image, ELR_VERSION) == 0) return;
    for (int32_t k = 0; k < e->records_n; k++) {
        if (!kstr_is(e->records[k].name, min_isr)) continue;
        struct kstr value = e->records[k].value,
                    name = e->type == CONFIG_TOPIC ? kstr_of(e->resource) : KSTR("");
        struct clear_elr_record rec = {.topic_name = name};
        record_add_clear_elr(to, 0, &rec);
        const struct topic *t = image_topic_by_name(e->c->image, name.s, (size_t)name.len);
        size_t n = 0;
        const struct topic **all = name.len ? NULL : image_topics_sorted(e->c->image, e->x->arena, &n);
        if (t) keep_eligible(e, t, value, to);
        for (size_t i = 0; i < n; i++) keep_eligible(e, all[i], value, to);
    }
}

struct api_error configs_change(struct controller *c, const struct controller_context *x,
                                enum config_resource type, const char *resource,
                                const struct config_change_op *ops, int32_t n, bool creating,
                                struct record_list *records, struct config_entry **after, int32_t *after_n) {
    struct edit e = {.c = c, .x = x, .type = type, .resource = resource};
    if (n > MAX_RECORDS_PER_OP) return API_EXCESSIVE;
    if (!edit_begin(&e, n)) return api_error_of(KERR_UNKNOWN_SERVER_ERROR);
    struct api_error err = API_OK;
    struct hashmap last; /* if a key is given twice, its last value counts */
    hashmap_init(&last, c->config.seed);
    for (int32_t k = 0; k < n; k++)
        hashmap_put(&last, ops[k].name.s, (size_t)ops[k].name.len, (void *)(uintptr_t)&ops[k]);
    for (int32_t k = 0; k < n && !api_failed(err); k++) {
        if (hashmap_get(&last, ops[k].name.s, (size_t)ops[k].name.len) != &ops[k]) continue;
        const char *name = text_of(&e, ops[k].name), *value;
        if (!name) {
            err = api_error_of(KERR_UNKNOWN_SERVER_ERROR);
            break;
        }
        const char *now = config_set_get(e.before, name);
        err = apply(&e, &ops[k], name, now, &value);
        if (!api_failed(err) && is_change(&e, name, now, value)) put(&e, name, value);
    }
    hashmap_free(&last);
    if (!api_failed(err)) err = validate(&e, creating);
    if (!api_failed(err)) {
        add_records(&e, records);
        add_clear_elr(&e, records);
    }
    if (after) {
        *after = e.after;
        *after_n = e.after_n;
    }
    return err;
}

/* The whole configuration of a resource, as AlterConfigs gives it: what is not named is removed, except
 * for the reserved keys, which clients cannot see. */
static struct api_error configs_replace(struct controller *c, const struct controller_context *x,
                                        enum config_resource type, const char *resource,
                                        const struct config_change_op *configs, int32_t n,
                                        struct record_list *records) {
    struct edit e = {.c = c, .x = x, .type = type, .resource = resource};
    if (n > MAX_RECORDS_PER_OP) return API_EXCESSIVE;
    if (!edit_begin(&e, n)) return api_error_of(KERR_UNKNOWN_SERVER_ERROR);
    struct hashmap named;
    hashmap_init(&named, random_u64(&c->random));
    for (int32_t k = 0; k < n; k++) {
        const char *name = text_of(&e, configs[k].name), *value = text_of(&e, configs[k].value);
        const char *now = config_set_get(e.before, name);
        hashmap_put(&named, configs[k].name.s, (size_t)configs[k].name.len, e.after);
        if (is_change(&e, name, now, value)) put(&e, name, value);
    }
    for (int32_t k = 0; e.before && k < e.before->n; k++) {
        const struct config_entry *old = &e.before->entries[k];
        if (config_key_is_reserved(kstr_of(old->name))) continue;
        if (!hashmap_get(&named, old->name, (size_t)old->name_len)) put(&e, old->name, NULL);
    }
    hashmap_free(&named);
    struct api_error err = validate(&e, false);
    if (api_failed(err)) return err;
    add_records(&e, records);
    add_clear_elr(&e, records);
    return API_OK;
}

/* 0, or the error without the right. */
static int16_t may_alter(const struct controller_context *x, int8_t type, struct kstr name) {
    if (type == CONFIG_TOPIC)
        return context_may(x, ACL_ALTER_CONFIGS, ACL_TOPIC, name) ? 0 : KERR_TOPIC_AUTHORIZATION_FAILED;
    if (type == CONFIG_GROUP)
        return context_may(x, ACL_ALTER_CONFIGS, ACL_GROUP, name) ? 0 : KERR_GROUP_AUTHORIZATION_FAILED;
    bool may = context_may(x, ACL_ALTER_CONFIGS, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    return may ? 0 : KERR_CLUSTER_AUTHORIZATION_FAILED;
}

/* What stands before the controller. times: how often the resource is in the request. */
static struct api_error resource_gate(const struct controller_context *x, int8_t type, struct kstr name,
                                      uintptr_t times) {
    if (!config_resource_is_known(type))
        return api_error_printf(x->arena, KERR_UNSUPPORTED_VERSION, "Unknown resource type %d.", type);
    if (times > 1) return (struct api_error){KERR_INVALID_REQUEST, "Duplicate resource."};
    if (type == CONFIG_BROKER_LOGGER)
        return (struct api_error){KERR_INVALID_REQUEST, "Unexpected resource type BROKER_LOGGER."};
    int16_t error = may_alter(x, type, name);
    if (!error) return API_OK;
    if (type == CONFIG_BROKER) return (struct api_error){error, NULL}; /* as the reference's brokers answer */
    if (type != CONFIG_TOPIC && type != CONFIG_GROUP) return api_error_of(error);
    return acls_explain_denial(x, ACL_ALTER_CONFIGS, type == CONFIG_TOPIC ? ACL_TOPIC : ACL_GROUP, name,
                               api_error_of(error));
}

/* Counts the resources of a request; *keys (type and name) lives in the arena. */
static bool count_resource(struct hashmap *seen, struct arena *a, int8_t type, struct kstr name, char **key) {
    size_t len = (size_t)name.len + 1;
    char *to = *key = arena_calloc(a, len + 1, 1);
    if (!to) return false;
    *to = (char)type;
    if (name.len) memcpy(to + 1, name.s, (size_t)name.len);
    count_mention(seen, *key, len);
    return true;
}

static struct api_error finish(struct record_list *records, bool validate_only) {
    bool too_large = records->n > MAX_RECORDS_PER_OP, failed = records->failed;
    if (validate_only || failed || too_large) record_list_truncate(records, 0);
    return too_large ? API_EXCESSIVE : failed ? api_error_of(KERR_UNKNOWN_SERVER_ERROR) : API_OK;
}

/* replace: the items of a resource are its whole configuration. */
static void alter_resources(struct controller *c, const struct controller_context *x, bool replace,
                            const struct incremental_alter_configs_request *request,
                            struct incremental_alter_configs_response *response,
                            struct record_list *records) {
    incremental_alter_configs_response_init(response);
    int32_t n = request->resources_n;
    response->responses = arena_calloc(x->arena, (size_t)n, sizeof *response->responses);
    char **keys = arena_calloc(x->arena, (size_t)n, sizeof *keys);
    if (n <= 0 || !response->responses || !keys) return;
    struct hashmap seen;
    hashmap_init(&seen, random_u64(&c->random));
    bool room = true;
    for (int32_t k = 0; k < n && room; k++)
        room = count_resource(&seen, x->arena, request->resources[k].resource_type,
                              request->resources[k].resource_name, &keys[k]);
    for (int32_t k = 0; k < n && room; k++) {
        const struct incremental_alter_configs_request_alter_configs_resource *r = &request->resources[k];
        uintptr_t times = (uintptr_t)hashmap_del(&seen, keys[k], (size_t)r->resource_name.len + 1);
        if (times == 0) continue;
        struct api_error e = resource_gate(x, r->resource_type, r->resource_name, times);
        struct config_change_op *ops = arena_calloc(x->arena, (size_t)r->configs_n, sizeof *ops);
        if (!ops) e = api_error_of(KERR_UNKNOWN_SERVER_ERROR);
        for (int32_t m = 0; ops && m < r->configs_n; m++)
            ops[m] = (struct config_change_op){(enum config_op)r->configs[m].config_operation,
                                               r->configs[m].name, r->configs[m].value};

        enum config_resource type = (enum config_resource)r->resource_type;
        const char *name = keys[k] + 1;
        if (!api_failed(e) && replace)
            e = configs_replace(c, x, type, name, ops, r->configs_n, records);
        else if (!api_failed(e))
            e = configs_change(c, x, type, name, ops, r->configs_n, false, records, NULL, NULL);

        struct incremental_alter_configs_response_alter_configs_resource_response *to =
            &response->responses[response->responses_n++];
        *to = (struct incremental_alter_configs_response_alter_configs_resource_response){
            .error_code = e.code,
            .error_message = kstr_of(e.message),
            .resource_type = r->resource_type,
            .resource_name = r->resource_name};
    }
    hashmap_free(&seen);
    struct api_error all = finish(records, request->validate_only);
    for (int32_t k = 0; api_failed(all) && k < response->responses_n; k++) {
        response->responses[k].error_code = all.code;
        response->responses[k].error_message = kstr_of(all.message);
    }
}

void controller_incremental_alter_configs(struct controller *c, const struct controller_context *x,
                                          const struct incremental_alter_configs_request *request,
                                          struct incremental_alter_configs_response *response,
                                          struct record_list *records) {
    alter_resources(c, x, false, request, response, records);
}

void controller_alter_configs(struct controller *c, const struct controller_context *x,
                              const struct incremental_alter_configs_request *request,
                              struct incremental_alter_configs_response *response,
                              struct record_list *records) {
    alter_resources(c, x, true, request, response, records);
}
