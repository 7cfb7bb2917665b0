#include "services/connect/plugins/unknown.h"

#include <ctype.h>
#include <stdio.h>

#include "base/typo.h"
#include "kafka/config/text.h"

enum { MISTAKES_MAX = 3, NO_MATCH = MISTAKES_MAX + 1, NAME_SIZE = TYPO_LONGEST + 2 };

/* ---- near misses ---- */

/* TABLE_INCLUDE_LIST and table-include-list both become table.include.list. */
static void normalize_name(char out[NAME_SIZE], const char *prefix, const char *name) {
    snprintf(out, NAME_SIZE, "%s%s", prefix, name);
    for (char *c = out; *c; c++) *c = (char)(*c == '_' || *c == '-' ? '.' : tolower((unsigned char)*c));
}

/* "column.exclude" for column.exclude.list. A single word, such as "database", says too little. */
static bool lacks_last_word(const char *typed, const char *real) {
    const char *rest = connect_name_after(real, typed);
    return rest && *rest == '.' && !strchr(rest + 1, '.') && strchr(typed, '.');
}

/* typed: normalized. Returns NO_MATCH if it is no near miss of this key. */
static int count_mistakes(const char *typed, const struct connect_section *section,
                          const struct connect_key *key) {
    char real[NAME_SIZE];
    normalize_name(real, section->prefix, key->name);
    if (!(key->flags & (CONNECT_IGNORED | CONNECT_PREFIX)) && lacks_last_word(typed, real))
        return MISTAKES_MAX;

    /* A family such as column.mask.* is compared with as many words as it has. */
    char compared[NAME_SIZE];
    size_t len = strlen(typed);
    if (key->flags & CONNECT_PREFIX) {
        const char *end = typed;
        for (const char *dot = real; (dot = strchr(dot, '.')) && strchr(end, '.'); dot++)
            end = strchr(end, '.') + 1;
        len = (size_t)(end - typed);
    }
    snprintf(compared, sizeof compared, "%.*s", (int)len, typed);

    /* A short key allows fewer mistakes, or unrelated words would match it. */
    size_t key_len = strlen(key->name);
    int allowed = key_len >= 18 ? MISTAKES_MAX : 1 + (key_len >= 8);
    if (abs((int)strlen(real) - (int)len) > allowed) return NO_MATCH;

    int mistakes = typo_distance(compared, real);
    return mistakes <= allowed ? mistakes : NO_MATCH;
}

/* A misspelled key of another converter, or of an ignored family, would have no effect if spelled right. */
static bool is_worth_suggesting(const struct connect_section *section, const struct connect_key *key) {
    if (!*key->name || section->role == SECTION_LEFTOVERS) return false;
    if (!(key->flags & CONNECT_IGNORED)) return true;
    return section->role != SECTION_CONVERTER && !(key->flags & CONNECT_PREFIX);
}

const char *connect_guess_key(struct connect_check *check, const char *name) {
    char typed[NAME_SIZE];
    const char *best = NULL;
    int least = NO_MATCH;
    normalize_name(typed, "", name);

    vec_each (section, &check->layout.sections) {
        for (const struct connect_key *key = section->keys; key->name; key++) {
            int mistakes = is_worth_suggesting(section, key) ? count_mistakes(typed, section, key) : NO_MATCH;
            if (mistakes >= least) continue;

            least = mistakes;
            best = text_format(&check->arena, "%s%s%s", section->prefix, key->name,
                               key->flags & CONNECT_PREFIX ? "*" : "");
        }
    }
    return best;
}

/* ---- the verdict ---- */

/* "transforms.a.x" where `transforms` lacks a. Returns the list's key, or NULL. */
static const char *list_that_lacks(const struct connect_check *check, const char *name) {
    static const char *const lists[][2] = {{"transforms.", "transforms"},
                                           {"predicates.", "predicates"},
                                           {"topic.creation.", "topic.creation.groups"}};

    for (int i = 0; i < check->layout.sections.n; i++) {
        const struct connect_section *section = &check->layout.sections.at[i];
        if (*section->prefix && connect_name_after(name, section->prefix)) return NULL;
    }
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        bool has_list = connect_key_find(check->layout.sections.at[0].keys, lists[i][1]);
        if (has_list && connect_name_after(name, lists[i][0])) return lists[i][1];
    }
    return NULL;
}

/* JSON has no comments, so people disable a key by writing "_key", "#key" or "//key". */
static bool is_comment(const char *name) { return *name && strchr("_#/", *name); }

/* Is "transforms.b.x" part of a whole transformation that is switched off, however much b resembles a? */
static bool has_own_type(struct connect_check *check, const char *name, const char *list) {
    const char *alias = connect_name_after(name, list);
    const char *end = alias && *alias ? strchr(alias + 1, '.') : NULL;
    if (!end) return false;

    const char *type = text_format(&check->arena, "%.*s.type", (int)(end - name), name);
    return connect_settings_get(check->settings.at, check->settings.n, type) != NULL;
}

/* The class that would read a key with this prefix. */
static const char *owner_name(const struct connect_check *check, const char *name) {
    for (int i = 0; i < check->layout.sections.n; i++) {
        const struct connect_section *section = &check->layout.sections.at[i];
        if (section->plugin && *section->prefix && connect_name_after(name, section->prefix))
            return section->plugin->class_name;
    }
    return check->layout.plugin->class_name;
}

void connect_check_unknown(struct connect_check *check, const char *name) {
    struct connect_problems *problems = &check->problems;
    if (problems->all.n >= CONNECT_PROBLEMS_MAX) return; /* spares the guessing */

    const char *list = list_that_lacks(check, name);
    bool is_deliberate = is_comment(name) || (list && has_own_type(check, name, list));
    const char *guess = is_deliberate ? NULL : connect_guess_key(check, name);

    if (guess)
        connect_problem_add(problems, name, "Unknown configuration %.200s. Did you mean %s?", name, guess);
    else if (list)
        connect_warning_add(problems, name, "%.200s has no effect. Its alias must be listed in %s.", name,
                            list);
    else
        connect_warning_add(problems, name, "%.200s has no effect. %s has no such key.", name,
                            owner_name(check, name));
}
