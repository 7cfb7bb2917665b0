#include "client/text/alternatives.h"

#include <stdio.h>
#include <string.h>

#include "api/metadata.h"
#include "base/arena.h"
#include "base/java/regex.h"
#include "base/mem.h"
#include "client/text/suggest.h"

enum { TOPIC_TEXT = 256 };

static void remove_alternative(struct alternatives *alternatives, int index) {
    free(alternatives->at[index].text);
    regex_free(alternatives->at[index].regex);
    vec_remove(alternatives, index);
}

struct alternatives alternatives_split(const char *pattern) {
    struct alternatives alternatives = {0};
    if (!pattern || strstr(pattern, "(?")) return alternatives;

    /* If a bar is escaped, or within brackets of any kind, the text before it does not compile. */
    for (const char *start = pattern, *end = pattern;; end++) {
        end += strcspn(end, "|");
        size_t len = (size_t)(end - start);
        struct regex *regex;
        if (!regex_compile(start, len, &regex, NULL)) {
            vec_push(&alternatives, (struct alternative){xstrndup(start, len), regex});
            start = end + 1;
        }
        if (!*end) break;
    }

    if (alternatives.n == 1) remove_alternative(&alternatives, 0);
    return alternatives;
}

void alternatives_remove_matching(struct alternatives *alternatives, const char *name) {
    for (int i = alternatives->n - 1; i >= 0; i--)
        if (regex_matches(alternatives->at[i].regex, name, strlen(name))) remove_alternative(alternatives, i);
}

void alternatives_free(struct alternatives *alternatives) {
    while (alternatives->n) remove_alternative(alternatives, alternatives->n - 1);
    vec_free(alternatives);
}

const char *alternatives_offer_topic(struct arena *arena, const char *text,
                                     const struct metadata_response *lists, int n) {
    struct suggestion nearest = suggest_for_name(text);
    char names[2][TOPIC_TEXT]; /* the nearest one so far is borrowed, so the next goes into the other */

    for (const struct metadata_response *list = lists; list < lists + n; list++)
        for (int32_t i = 0; i < list->topics_n; i++) {
            if (list->topics[i].name.len <= 0) continue;

            char *name = names[nearest.best == names[0]];
            snprintf(name, TOPIC_TEXT, "%.*s", list->topics[i].name.len, list->topics[i].name.s);
            suggest_try(&nearest, name);
        }
    return arena_printf(arena, "%s", suggest_offer(&nearest)) ?: "";
}
