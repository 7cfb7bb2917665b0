/* Configurations and modes: what applies, and their changes. */
#include "data/subjects/settings.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "data/subjects/contract.h"
#include "data/subjects/records.h"
#include "data/subjects/state.h"
#include "data/subjects/subject.h"

#define LEVEL "compatibilityLevel"

enum kind { TEXT, FLAG, LEVEL_NAME, POLICY_NAME, METADATA, RULES };

/* In the order of a record. */
static const struct key {
    char name[20];
    enum kind kind;
    bool is_global; /* a subject with a configuration of its own takes it from the global one */
} keys[] = {
    {"alias", TEXT},
    {"aliasForDeks", TEXT},
    {"normalize", FLAG, true},
    {"validateFields", FLAG, true},
    {"validateNewSchemas", FLAG, true},
    {"validateRules", FLAG, true},
    {LEVEL, LEVEL_NAME, true},
    {"compatibilityPolicy", POLICY_NAME, true},
    {"compatibilityGroup", TEXT, true},
    {"defaultMetadata", METADATA},
    {"overrideMetadata", METADATA},
    {"defaultRuleSet", RULES},
    {"overrideRuleSet", RULES},
};
enum { KEYS = sizeof keys / sizeof *keys, NAME = 20 };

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

/* ---- reading ---- */

/* NULL: x does not fit the key. */
static json_t *read_value(const struct key *k, const json_t *x) {
    const char *text = json_string_value(x);
    json_t *part;
    switch (k->kind) {
    case TEXT: return json_string(text);
    case FLAG:
        if (text && (!strcmp(text, "true") || !strcmp(text, "false"))) return json_boolean(*text == 't');
        return json_is_boolean(x) ? json_boolean(json_is_true(x)) : NULL;
    case LEVEL_NAME: return json_string(among(levels, text));
    case POLICY_NAME: return json_string(among(policies, text));
    default: contract_read(k->kind == METADATA ? CONTRACT_METADATA : CONTRACT_RULES, x, &part); return part;
    }
}

json_t *settings_read_config(const json_t *x) {
    json_t *config = x ? json_object() : NULL;
    for (const struct key *k = keys; config && k < keys + KEYS; k++) {
        json_t *value = read_value(k, json_object_get(x, k->name));
        if (value && (k->kind != TEXT || json_string_length(value))) json_object_set(config, k->name, value);
        json_decref(value);
    }
    return config;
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

json_t *registry_config(const struct registry *r, const char *subject, bool inherited) {
    const char *own = registry_own_config(r, subject),
               *above = inherited ? of_context(r, subject, registry_own_config) : NULL;
    if (!own && !inherited && !is_top(subject)) return NULL;
    json_t *config = contract_load(own     ? own
                                   : above ? above
                                           : "{}"),
           *under = own ? contract_load(above) : NULL;
    for (const struct key *k = keys; under && k < keys + KEYS; k++)
        if (k->is_global && !json_object_get(config, k->name))
            json_object_set(config, k->name, json_object_get(under, k->name));
    if (!json_object_get(config, LEVEL)) json_object_set_new(config, LEVEL, json_string("BACKWARD"));
    json_t *ordered = settings_read_config(config);
    json_decref(under);
    json_decref(config);
    return ordered;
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
    json_t *config = subject_is_context(subject) ? NULL : contract_load(registry_own_config(r, subject));
    const char *alias = json_string_value(json_object_get(config, "alias"));
    const char *name = alias ? subject_qualify(memory, alias, subject) : subject;
    json_decref(config);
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

bool settings_check_rules(const json_t *rules, struct registry_answer *a) {
    const char *name = "", *wrong = contract_check_rules(rules, &name);
    return !wrong || registry_refuse(a, REGISTRY_BAD_RULES, "Invalid rule '%.200s': %s", name, wrong);
}

/* ---- configurations ---- */

/* A request calls the level "compatibility". */
static const char *requested_name(const struct key *k) {
    return k->kind == LEVEL_NAME ? "compatibility" : k->name;
}

/* A member that is null removes the setting. */
static bool update(json_t *config, const struct key *k, const json_t *x, struct registry_answer *a) {
    if (!x) return true;
    json_object_del(config, k->name);
    if (json_is_null(x)) return true;
    if (!json_object_set_new(config, k->name, read_value(k, x)))
        return k->kind != RULES || settings_check_rules(json_object_get(config, k->name), a);
    if (k->kind == LEVEL_NAME)
        return registry_refuse(a, REGISTRY_BAD_LEVEL,
                               "Invalid compatibility level. Valid values are none, backward, forward, full, "
                               "backward_transitive, forward_transitive, and full_transitive");
    if (k->kind == POLICY_NAME)
        return registry_refuse(a, REGISTRY_BAD_LEVEL,
                               "Invalid compatibility policy. Valid values are strict and lenient");
    return registry_refuse(a, REGISTRY_BAD_REQUEST, "The member '%s' of the request has the wrong form",
                           k->name);
}

void decide_set_config(const struct registry *r, const struct registry_change *c, struct registry_answer *a) {
    json_t *config = contract_load(registry_own_config(r, c->subject) ?: "{}");
    bool ok = config || registry_refuse_memory(a);
    for (const struct key *k = keys; ok && k < keys + KEYS; k++)
        ok = update(config, k, json_object_get(c->config, requested_name(k)), a);
    if (ok && settings_check_subject(c->subject, true, a) && settings_allow_change(r, c->subject, a)) {
        json_t *shown = json_object();
        for (const struct key *k = keys; k < keys + KEYS; k++)
            json_object_set(shown, requested_name(k), json_object_get(config, k->name));
        records_dump(shown, &a->body.out);
        json_decref(shown);
        records_put_of_subject(a, "CONFIG", c->subject, settings_read_config(config));
    }
    json_decref(config);
}

void decide_delete_config(const struct registry *r, const struct registry_change *c,
                          struct registry_answer *a) {
    json_t *config = registry_config(r, c->subject, false);
    if (!config) {
        registry_refuse_subject(a, c->subject);
    } else if (settings_allow_change(r, c->subject, a)) {
        records_dump(config, &a->body.out);
        if (registry_own_config(r, c->subject)) records_put_of_subject(a, "CONFIG", c->subject, NULL);
    }
    json_decref(config);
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
    records_put_of_subject(a, "CLEAR_SUBJECT", subject, json_object());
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
        records_put_of_subject(a, "MODE", c->subject, json_pack("{ss}", "mode", mode));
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
        for (size_t i = 0; i < n; i++) records_put_of_subject(a, "MODE", names[i], NULL);
        free(names);
    } else if (registry_own_mode(r, c->subject)) {
        records_put_of_subject(a, "MODE", c->subject, NULL);
    }
}
