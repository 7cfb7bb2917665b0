/* Configurations and modes: what applies, and their changes. */
#include "data/subjects/settings.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "data/subjects/contract.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"

enum kind { TEXT, FLAG, LEVEL_NAME, POLICY_NAME, METADATA, RULES };

static const struct key {
    char name[20];
    enum kind kind;
    bool is_global; /* a subject with a configuration of its own takes it from the global one */
} keys[SETTINGS] = {
    [SETTING_ALIAS] = {"alias", TEXT},
    [SETTING_ALIAS_FOR_DEKS] = {"aliasForDeks", TEXT},
    [SETTING_NORMALIZE] = {"normalize", FLAG, true},
    [SETTING_VALIDATE_FIELDS] = {"validateFields", FLAG, true},
    [SETTING_VALIDATE_NEW_SCHEMAS] = {"validateNewSchemas", FLAG, true},
    [SETTING_VALIDATE_RULES] = {"validateRules", FLAG, true},
    [SETTING_LEVEL] = {"compatibilityLevel", LEVEL_NAME, true},
    [SETTING_POLICY] = {"compatibilityPolicy", POLICY_NAME, true},
    [SETTING_GROUP] = {"compatibilityGroup", TEXT, true},
    [SETTING_DEFAULT_METADATA] = {"defaultMetadata", METADATA},
    [SETTING_OVERRIDE_METADATA] = {"overrideMetadata", METADATA},
    [SETTING_DEFAULT_RULES] = {"defaultRuleSet", RULES},
    [SETTING_OVERRIDE_RULES] = {"overrideRuleSet", RULES},
};
enum { NAME = 20 };

static const char levels[][NAME] = {
    "NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE",
    ""};
static const char policies[][NAME] = {"STRICT", "LENIENT", ""};
static const char modes[][NAME] = {"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT", "FORWARD", ""};

static const char *among(const char (*names)[NAME], const char *name) {
    for (; name && **names; names++)
        if (!strcasecmp(*names, name)) return *names;
    return NULL;
}

const char *settings_mode_named(const char *name) { return among(modes, name); }

/* ---- reading and writing ---- */

/* The result borrows from x or from `memory`. NULL: x does not fit the key. */
static const char *read_value(const struct key *k, const struct jvalue *x, struct arena *memory) {
    const char *text = records_text(x);
    switch (k->kind) {
    case TEXT: return text;
    case FLAG:
        if (jvalue_is_bool(x)) return x->kind == J_TRUE ? "true" : "false";
        return text && (!strcmp(text, "true") || !strcmp(text, "false")) ? text : NULL;
    case LEVEL_NAME: return among(levels, text);
    case POLICY_NAME: return among(policies, text);
    default:
        contract_read(k->kind == METADATA ? CONTRACT_METADATA : CONTRACT_RULES, x, memory, &text);
        return text;
    }
}

void settings_read_config(const struct jvalue *x, struct arena *memory, struct registry_config *out) {
    for (int i = 0; i < SETTINGS; i++) out->of[i] = read_value(&keys[i], jvalue_get(x, keys[i].name), memory);
}

/* Parses a configuration as the registry stores it. `text` may be NULL. false: no memory. */
static bool load_config(const char *text, struct arena *memory, struct registry_config *out) {
    const struct jvalue *x = contract_load(text, memory);
    settings_read_config(x, memory, out);

    for (int i = 0; i < SETTINGS; i++)
        if (!out->of[i] && jvalue_get(x, keys[i].name)) return false;
    return x || !text;
}

/* A request calls the level "compatibility". */
static const char *requested_name(const struct key *k) {
    return k->kind == LEVEL_NAME ? "compatibility" : k->name;
}

/* Into an open object. as_requested: with a request's names, and with its empty texts, which are not
 * stored. */
static void write_members(struct json *j, const struct registry_config *config, bool as_requested) {
    for (int i = 0; i < SETTINGS; i++) {
        const struct key *k = &keys[i];
        const char *value = config->of[i], *name = as_requested ? requested_name(k) : k->name;
        if (!value || (!*value && !as_requested)) continue;

        if (k->kind == FLAG || k->kind == METADATA || k->kind == RULES)
            json_raw(j, name, value);
        else
            json_text(j, name, value);
    }
}

static void print_config(const struct registry_config *config, bool as_requested, struct strbuf *out) {
    struct json j = {*out, .escapes = ESCAPES_JACKSON_BYTES};
    json_open(&j, '{');
    write_members(&j, config, as_requested);
    json_close(&j, '}');
    *out = j.out;
}

void registry_config_print(const struct registry_config *config, struct strbuf *out) {
    print_config(config, false, out);
}

/* The setting of the subject's context, else of GLOBAL_CONTEXT. */
static const char *of_context(const struct registry *r, const char *subject,
                              const char *(*own)(const struct registry *, const char *)) {
    char context[SUBJECT_MAX + 1];
    size_t len = subject_context_len(subject);
    const char *found = NULL;
    if (len < sizeof context) {
        memcpy(context, subject, len);
        context[len] = 0;
        found = own(r, context);
    }
    return found ? found : own(r, GLOBAL_CONTEXT);
}

static bool is_top(const char *subject) { return !*subject || !strcmp(subject, GLOBAL_CONTEXT); }

int registry_config(const struct registry *r, const char *subject, bool inherited, struct arena *memory,
                    struct registry_config *out) {
    const char *own = registry_own_config(r, subject),
               *above = inherited ? of_context(r, subject, registry_own_config) : NULL;
    if (!own && !inherited && !is_top(subject)) return OE_NOTFOUND;

    struct registry_config under;
    if (!load_config(own ?: above, memory, out) || !load_config(own ? above : NULL, memory, &under))
        return OE_NOMEM;

    for (int i = 0; i < SETTINGS; i++)
        if (keys[i].is_global && !out->of[i]) out->of[i] = under.of[i];
    if (!out->of[SETTING_LEVEL]) out->of[SETTING_LEVEL] = "BACKWARD";
    return 0;
}

const char *registry_mode(const struct registry *r, const char *subject, bool inherited) {
    const char *mode = registry_own_mode(r, subject),
               *above = inherited ? of_context(r, subject, registry_own_mode) : NULL;
    const char *top = inherited ? registry_own_mode(r, GLOBAL_CONTEXT) : NULL;
    for (int i = 0; i < 2; i++) {
        const char *wider = i ? top : above;
        if (wider && (!mode || !strcmp(wider, "READONLY_OVERRIDE"))) mode = wider;
    }
    return mode ? settings_mode_named(mode) : inherited || is_top(subject) ? modes[0] : NULL;
}

const char *registry_unalias(const struct registry *r, const char *subject, struct arena *memory) {
    const char *own = subject_is_context(subject) ? NULL : registry_own_config(r, subject);
    if (!own) return subject;

    struct arena scratch;
    arena_init(&scratch, CONTRACT_TREE_MAX);
    const char *alias = records_text_at(contract_load(own, &scratch), "alias");
    const char *name = alias ? subject_qualify(memory, alias, subject) : subject;
    arena_free(&scratch);
    return name;
}

/* ---- checks ---- */

bool settings_allow_change(const struct registry *r, const char *subject, struct registry_answer *a) {
    if (strncmp(registry_mode(r, subject, true), "READONLY", strlen("READONLY")) != 0) return true;
    return registry_refuse(a, REGISTRY_NOT_PERMITTED, "%s%s is in read-only mode",
                           *subject ? "Subject " : "The registry", subject);
}

bool settings_check_subject(const char *subject, bool for_settings, struct registry_answer *a) {
    return subject_is_valid(subject, for_settings) ||
           registry_refuse(a, REGISTRY_BAD_SUBJECT,
                           "The specified subject '%.200s' is not valid: a subject is UTF-8 of 1 to %d bytes "
                           "without control "
                           "characters, and not a reserved name",
                           subject, SUBJECT_MAX);
}

bool settings_check_rules(const char *text, struct registry_answer *a) {
    const struct jvalue *rules = contract_load(text, &a->arena);
    if (text && !rules) return registry_refuse_memory(a);

    const char *name = "", *wrong = contract_check_rules(rules, &name);
    return !wrong || registry_refuse(a, REGISTRY_BAD_RULES, "Invalid rule '%.200s': %s", name, wrong);
}

/* ---- configurations ---- */

/* A member that is null removes the setting. */
static bool update(const char **value, const struct key *k, const struct jvalue *x,
                   struct registry_answer *a) {
    if (!x) return true;

    *value = read_value(k, x, &a->arena);
    if (x->kind == J_NULL) return true;
    if (*value) return k->kind != RULES || settings_check_rules(*value, a);

    if (k->kind == LEVEL_NAME)
        return registry_refuse(a, REGISTRY_BAD_LEVEL,
                               "Invalid compatibility level. Valid values are none, backward, forward, full, "
                               "backward_transitive, forward_transitive, and full_transitive");
    if (k->kind == POLICY_NAME)
        return registry_refuse(a, REGISTRY_BAD_LEVEL,
                               "Invalid compatibility policy. Valid values are strict and lenient");
    return registry_refuse_member(a, k->name);
}

void decide_set_config(const struct registry *r, const struct registry_change *c, struct registry_answer *a) {
    struct registry_config config;
    bool ok =
        load_config(registry_own_config(r, c->subject), &a->arena, &config) || registry_refuse_memory(a);
    for (int i = 0; ok && i < SETTINGS; i++)
        ok = update(&config.of[i], &keys[i], jvalue_get(c->config, requested_name(&keys[i])), a);
    if (!ok || !settings_check_subject(c->subject, true, a) || !settings_allow_change(r, c->subject, a))
        return;

    print_config(&config, true, &a->body.out);

    struct record_writer w;
    records_begin_of_subject(&w, "CONFIG", c->subject);
    write_members(&w.value, &config, false);
    records_put(a, &w, false);
}

void decide_delete_config(const struct registry *r, const struct registry_change *c,
                          struct registry_answer *a) {
    struct registry_config config;
    int err = registry_config(r, c->subject, false, &a->arena, &config);
    if (err == OE_NOMEM) {
        registry_refuse_memory(a);
    } else if (err) {
        registry_refuse_subject(a, c->subject);
    } else if (settings_allow_change(r, c->subject, a)) {
        registry_config_print(&config, &a->body.out);
        if (registry_own_config(r, c->subject)) records_drop_setting(a, "CONFIG", c->subject);
    }
}

/* ---- modes ---- */

static void answer_mode(struct registry_answer *a, const char *mode) {
    json_open(&a->body, '{');
    if (mode) json_text(&a->body, "mode", mode);
    json_close(&a->body, '}');
}

static void drop_all(const struct registry *r, const char *subject, const char *except,
                     struct registry_answer *a) {
    const struct registry_version *const *all;
    for (size_t i = registry_versions(r, subject, &all); i-- && !a->code;) {
        if (except && decide_is_referenced(r, all[i], true, except))
            decide_refuse_referenced(all[i], a);
        else
            decide_drop(r, all[i], a);
    }
}

/* An import begins with nothing: what is deleted softly goes for good. */
static void clear_for_import(const struct registry *r, const char *subject, struct registry_answer *a) {
    if (registry_has(r, is_top(subject) ? GLOBAL_CONTEXT : subject, false)) {
        registry_refuse(a, REGISTRY_NOT_PERMITTED,
                        "Cannot import since found existing subjects; force=true imports beside them");
        return;
    }
    if (subject_is_context(subject)) {
        size_t n;
        const char **names = registry_names(r, NAMES_SUBJECTS, is_top(subject) ? NULL : subject, &n);
        for (size_t i = 0; i < n; i++) drop_all(r, names[i], is_top(subject) ? NULL : subject, a);
        free(names);
    } else {
        drop_all(r, subject, subject, a);
    }

    struct record_writer w;
    records_begin_of_subject(&w, "CLEAR_SUBJECT", subject);
    records_put(a, &w, false);
}

void decide_set_mode(const struct registry *r, const struct registry_change *c, struct registry_answer *a) {
    const char *mode = settings_mode_named(c->mode);
    if (!settings_check_subject(c->subject, true, a)) return;
    if (!mode) {
        registry_refuse(a, REGISTRY_BAD_MODE,
                        "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.");
    } else if (!strcmp(mode, "FORWARD") && strcmp(c->subject, GLOBAL_CONTEXT) != 0) {
        registry_refuse(a, REGISTRY_BAD_MODE,
                        "Forward mode only supported on global level, the context " GLOBAL_CONTEXT);
    } else {
        if (!strcmp(mode, "IMPORT") && !c->force && strcmp(registry_mode(r, c->subject, true), mode) != 0)
            clear_for_import(r, c->subject, a);

        struct record_writer w;
        records_begin_of_subject(&w, "MODE", c->subject);
        json_text(&w.value, "mode", mode);
        records_put(a, &w, false);
        answer_mode(a, c->mode);
    }
}

void decide_delete_mode(const struct registry *r, const struct registry_change *c,
                        struct registry_answer *a) {
    const char *mode = registry_mode(r, c->subject, false);
    if (!mode && !c->recursive) {
        registry_refuse_subject(a, c->subject);
        return;
    }
    answer_mode(a, mode);
    if (c->recursive && subject_is_context(c->subject)) {
        size_t n;
        const char **names = registry_names(r, NAMES_WITH_MODE, c->subject, &n);
        for (size_t i = 0; i < n; i++) records_drop_setting(a, "MODE", names[i]);
        free(names);
    } else if (registry_own_mode(r, c->subject)) {
        records_drop_setting(a, "MODE", c->subject);
    }
}
