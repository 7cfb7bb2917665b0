/* Login modules: any text is refused with a reason, or read. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/strbuf.h"
#include "kafka/security/jaas.h"
#include "fuzz.h"

static const char *look_up(void *ctx, const char *name) { return strlen(name) % 2 ? "${x}" : NULL; }

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const names[] = {"inside.KafkaServer", "KafkaServer", NULL};
    char *text = xstrndup((const char *)data, size);
    for (int file = 0; file < 2; file++) {
        struct jaas *j = NULL;
        struct strbuf error;
        strbuf_init(&error, SIZE_MAX / 2);
        int err = file ? jaas_parse_file(text, names, &j, &error) : jaas_parse(text, &j, &error);
        ASSERT(err ? !j && error.len : !error.len);
        if (j && file) jaas_expand(j, look_up, NULL, &error);
        if (j) jaas_option(j, jaas_class(j), "user_alice");
        jaas_free(j);
        strbuf_free(&error);
    }
    free(text);
    return 0;
}
