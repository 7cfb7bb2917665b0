#include "services/sql/session/script.h"

#include "base/mem.h"
#include "services/sql/continuous/grammar.h"
#include "services/sql/session/state.h"

enum { SCRIPT_MAX = 512 << 20 }; /* bytes of the text and its trees */

int sql_script_parse(const char *text, struct sql_script **out, struct sql_error *error) {
    struct sql_script *script = xcalloc(1, sizeof *script);
    script->references = 1;
    arena_init(&script->arena, SCRIPT_MAX);

    script->text = arena_strndup(&script->arena, text, strlen(text));
    int rc = script->text ? sql_session_check_text(kstr_of(text), error) : sql_fail_memory(error);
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
