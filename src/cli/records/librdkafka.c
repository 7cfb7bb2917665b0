#include "cli/records/librdkafka.h"

#include <dlfcn.h>
#include <stdlib.h>

#include "cli/cli.h"
#include "kafka/record/batch.h"

#define LIBRARY "librdkafka.so.1"

static void *find(void *library, const char *name) {
    void *address = dlsym(library, name);
    if (address) return address;
    cli_fail("%s is too old: it has no %s()", LIBRARY, name);
    exit(CLI_FAILED);
}

static void load(struct librdkafka *l) {
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (!library) {
        cli_fail("this verb needs librdkafka (package librdkafka1): %s", dlerror());
        exit(CLI_FAILED);
    }
#define FIND(name) l->name = (__typeof__(rd_kafka_##name) *)find(library, "rd_kafka_" #name);
    LIBRDKAFKA_FUNCTIONS(FIND)
#undef FIND
}

const struct librdkafka *rdk(void) {
    static struct librdkafka library;
    if (!library.conf_new) load(&library);
    return &library;
}

struct message_headers message_headers_of(const rd_kafka_message_t *m) {
    struct message_headers headers = {0};
    rd_kafka_headers_t *list = NULL;
    const char *name;
    const void *value;
    size_t len;

    rdk()->message_headers(m, &list);
    while (list && !rdk()->header_get_all(list, (size_t)headers.n, &name, &value, &len))
        vec_push(&headers, (struct record_header){name, value, (int32_t)strlen(name), (int32_t)len});
    return headers;
}
