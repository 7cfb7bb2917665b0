/* The names in Kerberos' tickets and in certificates, and the rules that make users of them. The rest of
 * GSSAPI is read by MIT's library. Input: rules, a NUL, and a name. */
#include <string.h>

#include "base/arena.h"
#include "base/strbuf.h"
#include "kafka/config/text.h"
#include "kafka/security/kerberos_names.h"
#include "kafka/security/subject.h"
#include "fuzz.h"

enum { TEXT_MAX = 32 << 10 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct arena a;
    struct strbuf out;
    struct kerberos_names *kerberos;
    struct subject_rules *subjects;
    if (!size) return 0;
    arena_init(&a, SIZE_MAX);
    strbuf_init(&out, TEXT_MAX);
    const char *rules = text_copy_n(&a, (const char *)data, size);
    const char *name = strlen(rules) < size ? rules + strlen(rules) + 1 : "";
    if (!kerberos_names_parse(text_list(&a, rules), "TESTS", &kerberos, &out)) {
        kerberos_user(kerberos, name, &out);
        kerberos_names_free(kerberos);
    }
    strbuf_reset(&out);
    if (!subject_rules_parse(rules, &subjects, &out)) {
        subject_user(subjects, name, &out);
        subject_rules_free(subjects);
    }
    strbuf_free(&out);
    arena_free(&a);
    return 0;
}
