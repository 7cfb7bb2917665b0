#include "client/service_copy/service.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/prefix.h"

enum { NAME_MAX_BYTES = 32000 /* so that a group's name fits a request */, TEXT_MAX = 1 << 30 };

static const char *const kind_names[SERVICE_KINDS] = {"connector",  "query", "alert",
                                                      "definition", "share", "missing"};
static const char *const state_names[] = {"running", "paused", "stopped"};

const char *service_kind_name(enum service_kind kind) { return kind_names[kind]; }
const char *service_state_name(enum service_state state) { return state_names[state]; }

/* ---- the list ---- */

/* The arena needs no limit of its own, because state tables and points have theirs. */
void services_init(struct service_list *services) {
    *services = (struct service_list){0};
    arena_init(&services->arena, SIZE_MAX / 2);
}

void services_free(struct service_list *services) {
    vec_free(services);
    arena_free(&services->arena);
}

void *services_grow(struct service_list *services, void *items, int n, int *cap, size_t size) {
    if (n < *cap) return items;

    *cap = 2 * n + 4;
    void *more = arena_calloc(&services->arena, (size_t)*cap, size);
    ASSERT(more);
    return n ? memcpy(more, items, (size_t)n * size) : more;
}

const char *services_keep(struct service_list *services, struct kstr text) {
    const char *copy = text.len > 0 ? arena_strndup(&services->arena, text.s, (size_t)text.len) : "";
    ASSERT(copy);
    return copy;
}

const char *services_printf(struct service_list *services, const char *format, ...) {
    va_list args;
    va_start(args, format);
    int len = vsnprintf(NULL, 0, format, args);
    va_end(args);

    char *text = arena_alloc(&services->arena, (size_t)len + 1);
    ASSERT(len >= 0 && text);
    va_start(args, format);
    vsnprintf(text, (size_t)len + 1, format, args);
    va_end(args);
    return text;
}

const struct jvalue *services_parse_json(struct service_list *services, struct kstr text) {
    if (text.len <= 0) return NULL;
    return jvalue_load(text.s, (size_t)text.len, (struct jvalue_rules){.lenient = true}, &services->arena,
                       NULL);
}

struct service_copy *services_add(struct service_list *services, enum service_kind kind, const char *name) {
    vec_push(services, (struct service_copy){.kind = kind, .name = name, .origin = "", .text = ""});
    return &services->at[services->n - 1];
}

void services_add_missing(struct service_list *services, const char *prefix, const char *name,
                          const char *why) {
    const char *text = services_keep(services, kstr_of(why));
    services_add(services, SERVICE_MISSING, services_printf(services, "%s%s", prefix, name))->text = text;
}

static int compare_services(const void *a, const void *b) {
    const struct service_copy *x = a, *y = b;
    return x->kind != y->kind ? (int)x->kind - (int)y->kind : strcmp(x->name, y->name);
}

/* If two services have the same name, either one is kept. */
void services_sort(struct service_list *services) {
    if (!services->n) return;
    qsort(services->at, (size_t)services->n, sizeof *services->at, compare_services);

    int kept = 1;
    for (int i = 1; i < services->n; i++)
        if (compare_services(&services->at[kept - 1], &services->at[i]))
            services->at[kept++] = services->at[i];
    services->n = kept;
}

struct service_copy *services_find(const struct service_list *services, enum service_kind kind,
                                   const char *name) {
    const struct service_copy key = {.kind = kind, .name = name};
    return services->n ? bsearch(&key, services->at, (size_t)services->n, sizeof key, compare_services)
                       : NULL;
}

int services_count(const struct service_list *services, enum service_kind kind) {
    int n = 0;
    service_each(service, services) n += service->kind == kind;
    return n;
}

/* ---- one service ---- */

/* The names are those of services/connect/runtime/sink_reader.h and services/sql/continuous/definitions.h. */
const char *service_group(struct service_list *services, const struct service_copy *service) {
    if (service->kind == SERVICE_SHARE) return strchr(service->name, '/') + 1;
    if (service->kind == SERVICE_QUERY)
        return services_printf(services, "ottla-sql-%s-%s", service->name, service->origin);
    return service->is_sink ? services_printf(services, "connect-%s", service->name) : NULL;
}

const char *service_setting(const struct service_copy *service, const char *name) {
    service_each(setting, &service->settings) if (!strcmp(setting->name, name)) return setting->value;
    return NULL;
}

const char *service_secrets(struct service_list *services, const struct service_copy *service) {
    struct strbuf names;
    strbuf_init(&names, TEXT_MAX);
    service_each(setting, &service->settings) if (!setting->value)
        strbuf_addf(&names, "%s%s", names.len ? ", " : "", setting->name);

    const char *text = names.len ? services_keep(services, kstr_of(strbuf_str(&names))) : NULL;
    strbuf_free(&names);
    return text;
}

bool service_is_scheduler(const struct service_copy *service) {
    struct kstr name = kstr_of(service_setting(service, "connector.class"));
    return kstr_is(name, "Scheduler") || kstr_is(name, "ottla.connect.Scheduler");
}

bool service_writes(const struct service_copy *service, const char *topic) {
    if (service->kind == SERVICE_CONNECTOR) return !service->is_sink;
    return service->kind == SERVICE_QUERY && service->topics.n &&
           !strcmp(topic, service->topics.at[service->topics.n - 1]);
}

bool service_fits(const struct service_copy *service, service_end_of *end_of, void *context) {
    service_each(end, &service->ends) if (end->offset > 0 && end_of(context, end->topic, end->partition) <
                                                                 end->offset) return false;
    return true;
}

void service_drop_position(struct service_copy *service) {
    service->source_offsets.n = service->commits.n = service->ends.n = 0;
    service->has_lost_position = true;
}

/* ---- a copy of some topics ---- */

static const char *first_uncopied_topic(const struct service_copy *service,
                                        const struct service_selection *selection) {
    service_each(topic,
                 &service->topics) if (!selection->copies_topic(selection->context, *topic)) return *topic;
    return NULL;
}

bool service_is_selected(const struct service_copy *service, const struct service_selection *selection) {
    if (service->kind == SERVICE_MISSING) return true;
    return service->topics.n ? !first_uncopied_topic(service, selection) : selection->has_all_topics;
}

void services_select(struct service_list *services, const struct service_selection *selection) {
    int kept = 0;
    service_each(service, services) {
        if (service_is_selected(service, selection)) {
            services->at[kept++] = *service;
        } else if (service->kind == SERVICE_CONNECTOR || service->kind == SERVICE_QUERY ||
                   (service->kind == SERVICE_DEFINITION && str_begins_with(service->name, DEFINITION_VIEW))) {
            const char *topic = first_uncopied_topic(service, selection);
            services->at[kept++] = (struct service_copy){
                .kind = SERVICE_MISSING,
                .name = services_printf(services, "%s/%s", kind_names[service->kind], service->name),
                .origin = "",
                .text = topic
                            ? services_printf(services, "its topic '%s' is not copied under that name", topic)
                            : "it has no topic yet, and only some topics are copied"};
        }
    }
    services->n = kept;
    services_sort(services);
}

/* ---- printing ---- */

static void print_names(struct json *json, const char *key, const struct service_names *names) {
    json_open_member(json, key, '[');
    service_each(name, names) json_text(json, NULL, *name);
    json_close(json, ']');
}

static void print_pairs(struct json *json, const char *key, const struct service_pairs *pairs) {
    if (!pairs->n) return;

    json_open_member(json, key, '{');
    service_each(pair, pairs) json_text(json, pair->name, pair->value);
    json_close(json, '}');
}

static void print_offsets(struct json *json, const char *key, const struct service_offsets *offsets) {
    if (!offsets->n) return;

    json_open_member(json, key, '[');
    service_each(offset, offsets) {
        json_open(json, '[');
        json_text(json, NULL, offset->topic);
        json_int(json, NULL, offset->partition);
        json_int(json, NULL, offset->offset);
        if (*offset->metadata) json_text(json, NULL, offset->metadata);
        json_close(json, ']');
    }
    json_close(json, ']');
}

void service_print(const struct service_copy *service, struct json *json) {
    json_open(json, '{');
    json_text(json, "kind", kind_names[service->kind]);
    json_text(json, "name", service->name);
    if (*service->origin) json_text(json, "origin", service->origin);
    if (service->state != SERVICE_RUNNING) json_text(json, "state", state_names[service->state]);
    if (*service->text) json_text(json, "text", service->text);
    print_pairs(json, "settings", &service->settings);
    if (service->is_sink) json_bool(json, "sink", true);
    if (service->is_signed) json_bool(json, "signed", true);

    print_names(json, "topics", &service->topics);
    if (service->state_topics.n) print_names(json, "state_topics", &service->state_topics);

    print_pairs(json, "source_offsets", &service->source_offsets);
    print_offsets(json, "commits", &service->commits);
    print_offsets(json, "ends", &service->ends);
    if (service->is_exact) json_bool(json, "exact", true);
    if (service->has_lost_position) json_bool(json, "lost_position", true);
    json_close(json, '}');
}

const char *service_text(struct service_list *services, const struct service_copy *service) {
    struct json json = {0};
    strbuf_init(&json.out, TEXT_MAX);
    service_print(service, &json);
    const char *text = services_keep(services, kstr_of(strbuf_str(&json.out)));
    strbuf_free(&json.out);
    return text;
}

/* ---- parsing ---- */

/* -1: it is none of them. */
static int find_name(const struct jvalue *value, const char *const *names, int n) {
    while (n-- && !kstr_is(jvalue_kstr(value), names[n])) continue;
    return n;
}

static bool parse_names(struct service_list *services, const struct jvalue *array,
                        struct service_names *names) {
    const struct jvalue *name;
    for (size_t i = 0; (name = jvalue_item(array, i)); i++) {
        if (!jvalue_text(name)) return false;
        services_append(services, names, jvalue_text(name));
    }
    return true;
}

static bool parse_pairs(struct service_list *services, const struct jvalue *object, bool allows_null,
                        struct service_pairs *pairs) {
    const struct jmember *member;
    for (size_t i = 0; (member = jvalue_member_at(object, i)); i++) {
        struct service_pair pair = {jvalue_text(&member->name), jvalue_text(&member->value)};
        if (!pair.name || !(pair.value || (allows_null && member->value.kind == J_NULL))) return false;
        services_append(services, pairs, pair);
    }
    return true;
}

static bool has_topic(const struct service_copy *service, const char *name) {
    service_each(topic, &service->topics) if (!strcmp(*topic, name)) return true;
    return false;
}

static bool parse_offsets(struct service_list *services, const struct service_copy *service,
                          const struct jvalue *array, struct service_offsets *offsets) {
    const struct jvalue *item;
    for (size_t i = 0; (item = jvalue_item(array, i)); i++) {
        struct service_offset offset = {jvalue_text(jvalue_item(item, 0)),
                                        .metadata = jvalue_text(jvalue_item(item, 3)) ?: ""};
        int64_t partition;
        if (!offset.topic || !has_topic(service, offset.topic) ||
            !jvalue_integer(jvalue_item(item, 1), 0, INT32_MAX, &partition) ||
            !jvalue_integer(jvalue_item(item, 2), 0, INT64_MAX, &offset.offset))
            return false;

        offset.partition = (int32_t)partition;
        services_append(services, offsets, offset);
    }
    return true;
}

/* What the other functions of this folder rely on. */
static bool is_consistent(struct service_list *services, const struct service_copy *service) {
    if (service->kind == SERVICE_SHARE) return service->topics.n == 1 && strchr(service->name, '/');
    if (service->kind == SERVICE_ALERT)
        return str_begins_with(service->name, "rule/") || str_begins_with(service->name, "silence/");
    if (service->kind == SERVICE_DEFINITION)
        return str_begins_with(service->name, DEFINITION_SCHEMA) ||
               str_begins_with(service->name, DEFINITION_VIEW) ||
               (str_begins_with(service->name, DEFINITION_TABLE) && service->topics.n == 1);
    if (service->kind != SERVICE_QUERY) return true;

    const struct jvalue *body = services_parse_json(services, kstr_of(service->text));
    return service->topics.n > 0 && kstr_is(jvalue_kstr(jvalue_get(body, "source")), service->topics.at[0]) &&
           kstr_is(jvalue_kstr(jvalue_get(body, "name")), service->name) &&
           kstr_is(jvalue_kstr(jvalue_get(body, "id")), service->origin) &&
           jvalue_text(jvalue_get(body, "owner"));
}

struct service_copy *services_add_parsed(struct service_list *services, const struct jvalue *value) {
    int kind = find_name(jvalue_get(value, "kind"), kind_names, SERVICE_KINDS);
    int state = jvalue_get(value, "state") ? find_name(jvalue_get(value, "state"), state_names, 3) : 0;
    const char *name = jvalue_text(jvalue_get(value, "name"));
    if (kind < 0 || state < 0 || !name || strlen(name) > NAME_MAX_BYTES) return NULL;

    struct service_copy service = {.kind = (enum service_kind)kind,
                                   .name = name,
                                   .origin = jvalue_text(jvalue_get(value, "origin")) ?: "",
                                   .state = (enum service_state)state,
                                   .text = jvalue_text(jvalue_get(value, "text")) ?: "",
                                   .is_sink = jvalue_is(jvalue_get(value, "sink"), J_TRUE),
                                   .is_signed = jvalue_is(jvalue_get(value, "signed"), J_TRUE),
                                   .is_exact = jvalue_is(jvalue_get(value, "exact"), J_TRUE),
                                   .has_lost_position =
                                       jvalue_is(jvalue_get(value, "lost_position"), J_TRUE)};

    bool is_valid =
        parse_names(services, jvalue_get(value, "topics"), &service.topics) &&
        parse_names(services, jvalue_get(value, "state_topics"), &service.state_topics) &&
        parse_pairs(services, jvalue_get(value, "settings"), true, &service.settings) &&
        parse_pairs(services, jvalue_get(value, "source_offsets"), false, &service.source_offsets) &&
        parse_offsets(services, &service, jvalue_get(value, "commits"), &service.commits) &&
        parse_offsets(services, &service, jvalue_get(value, "ends"), &service.ends) &&
        is_consistent(services, &service);
    if (!is_valid) return NULL;

    vec_push(services, service);
    return &services->at[services->n - 1];
}
