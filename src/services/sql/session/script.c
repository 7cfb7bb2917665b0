#include "services/sql/session/script.h"

#include <ctype.h>
#include <strings.h>

#include "base/mem.h"
#include "services/sql/continuous/grammar.h"
#include "services/sql/session/state.h"
#include "services/sql/values/scalar.h"

enum { SCRIPT_MAX = 512 << 20 }; /* bytes of the text and its trees */

int sql_script_parse(const char *text, struct sql_script **out, struct sql_error *error) {
    struct sql_script *script = xcalloc(1, sizeof *script);
    script->references = 1;
    arena_init(&script->arena, SCRIPT_MAX);

    script->text = arena_strndup(&script->arena, text, strlen(text));
    int rc = script->text ? sql_check_encoding(kstr_of(text), error) : sql_fail_memory(error);
    if (!rc) rc = sql_parse_extended(script->text, &script->arena, &script->statements, &script->n, error);
    if (rc) {
        sql_script_release(script);
        return OE_INVALID;
    }

    *out = script;
    return 0;
}

void sql_script_release(struct sql_script *script) {
    if (--script->references) return;

    arena_free(&script->arena);
    free(script);
}

/* ---- names of topics, which often have dashes or dots ---- */

#define TOPIC_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* Is there a word before `at` after which a table is named? */
static bool expects_table(const char *text, const char *at) {
    static const char *const words[] = {"from", "join", "into", "table", "copy"};
    while (at > text && isspace((uint8_t)at[-1])) at--;
    const char *word = at;
    while (word > text && strchr(TOPIC_CHARACTERS, word[-1])) word--;

    size_t len = (size_t)(at - word);
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strlen(words[i]) == len && !strncasecmp(word, words[i], len)) return true;
    return false;
}

void sql_script_suggest_quotes(const char *text, struct sql_error *error) {
    if (*error->hint || error->location < 0 || (size_t)error->location >= strlen(text)) return;
    if (strcmp(error->state, "42601") && error->kind != SQL_ERROR_OTHER_DATABASE) return;

    const char *name = text + error->location;
    if (!strchr(TOPIC_CHARACTERS, *name)) return;
    while (name > text && strchr(TOPIC_CHARACTERS, name[-1])) name--;
    if (!expects_table(text, name)) return;

    int schema = !strncmp(name, "latest.", 7) || !strncmp(name, "public.", 7) ? 7 : 0;
    const char *topic = name + schema;
    size_t len = strspn(topic, TOPIC_CHARACTERS);
    if (strcspn(topic, ".-") < len)
        sql_add_hint(error, "A topic with dashes or dots in its name needs quotes: %.*s\"%.*s\".", schema,
                     name, (int)len, topic);
}
