/* Conditions of rules: compiled and evaluated. Input: the condition, and after a NUL the message as JSON. */
#include <jansson.h>
#include <string.h>

#include "base/assert.h"
#include "validation/cel.h"
#include "fuzz.h"

enum { STEPS = 20000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = (const char *)data;
    size_t len = size ? strnlen(text, size) : 0;
    struct schema_problem why = {""};
    int patterns = 2;
    int64_t steps = STEPS;
    struct cel *c = cel_compile(size ? text : "", len, &patterns, &why);
    json_t *message = len < size ? json_loadb(text + len + 1, size - len - 1, JSON_ALLOW_NUL, NULL) : NULL;
    enum cel_outcome outcome = c ? cel_evaluate(c, message ? message : json_null(), &steps, &why) : CEL_ERROR;
    ASSERT((outcome == CEL_ERROR) == (why.text[0] != 0));
    ASSERT(steps >= 0 || outcome == CEL_ERROR);
    json_decref(message);
    cel_free(c);
    return 0;
}
