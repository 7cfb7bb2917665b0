/* Conditions of rules: compiled and evaluated. Input: the condition, and after a NUL the message as JSON. */
#include <string.h>

#include "base/assert.h"
#include "base/json/value.h"
#include "data/cel/cel.h"
#include "fuzz.h"

enum { STEPS = 20000, MEMORY = 16 << 20 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = (const char *)data;
    size_t len = size ? strnlen(text, size) : 0;
    struct schema_problem why = {""};
    int patterns = 2;
    int64_t steps = STEPS;
    struct cel *c = cel_compile(size ? text : "", len, &patterns, &why);
    struct schema_problem unread;
    struct jvalue message;
    struct arena arena;
    arena_init(&arena, MEMORY);
    if (len == size || jvalue_parse(text + len + 1, size - len - 1, &arena, &message, unread.text))
        message = (struct jvalue){.kind = J_NULL};
    enum cel_outcome outcome = c ? cel_evaluate(c, &message, &steps, &why) : CEL_ERROR;
    ASSERT((outcome == CEL_ERROR) == (why.text[0] != 0));
    ASSERT(steps >= 0 || outcome == CEL_ERROR);
    arena_free(&arena);
    cel_free(c);
    return 0;
}
