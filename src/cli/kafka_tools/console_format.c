#include "cli/kafka_tools/console_format.h"

#include <stdio.h>

#include "base/err.h"
#include "base/java/jstring.h"

enum { TEXT_MAX = 1 << 30 };

static const struct console_properties properties = {"formatter-property", "property"};

/* ---- options ---- */

/* A property from the command line, otherwise from the file. */
static const char *text_of(const struct tool_run *r, const struct console_format *f, const char *name) {
    const char *text = console_property(r, &properties, name);
    return text ? text : properties_get(&f->file, name);
}

static bool flag(const struct tool_run *r, const struct console_format *f, const char *name, bool standard) {
    const char *text = text_of(r, f, name);
    return text ? console_is_true(text) : standard;
}

/* The deserializer from the option, or from the property of that name. */
static enum console_deserializer deserializer(const struct tool_run *r, const struct console_format *f,
                                              const char *name, const char *option) {
    static const char *const classes[] = {[AS_STRING] = "StringDeserializer",
                                          [AS_SHORT] = "ShortDeserializer",
                                          [AS_INTEGER] = "IntegerDeserializer",
                                          [AS_LONG] = "LongDeserializer",
                                          [AS_BOOLEAN] = "BooleanDeserializer"};
    static const char package[] = "org.apache.kafka.common.serialization.";
    const char *class = console_property(r, &properties, name), *given = option ? tool_get(r, option) : NULL;
    if (!class) class = given && *given ? given : properties_get(&f->file, name);
    if (!class) return AS_BYTES;
    for (int i = AS_STRING; i <= AS_BOOLEAN; i++)
        if (!strncmp(class, package, sizeof package - 1) && !strcmp(class + sizeof package - 1, classes[i]))
            return (enum console_deserializer)i;
    fprintf(stderr, "Unable to instantiate a deserializer from %s\n", class);
    return AS_BYTES;
}

static void read_default(const struct tool_run *r, struct console_format *f) {
    const struct {
        const char *name;
        bool *is;
    } flags[] = {{"print.timestamp", &f->timestamp}, {"print.key", &f->key},
                 {"print.offset", &f->offset},       {"print.delivery", &f->delivery},
                 {"print.epoch", &f->epoch},         {"print.partition", &f->partition},
                 {"print.headers", &f->headers},     {"print.value", &f->value}};
    const struct {
        const char *name, **text, *standard;
    } texts[] = {{"key.separator", &f->key_separator, "\t"},
                 {"line.separator", &f->line_separator, "\n"},
                 {"headers.separator", &f->headers_separator, ","},
                 {"null.literal", &f->null_literal, "null"}};
    for (int i = 0; i < 8; i++) *flags[i].is = flag(r, f, flags[i].name, flags[i].is == &f->value);
    for (int i = 0; i < 4; i++) {
        const char *given = text_of(r, f, texts[i].name);
        *texts[i].text = given ? given : texts[i].standard;
    }
    f->of_key = deserializer(r, f, "key.deserializer", "key-deserializer");
    f->of_value = deserializer(r, f, "value.deserializer", "value-deserializer");
    f->of_headers = deserializer(r, f, "headers.deserializer", NULL);
}

bool console_format_begin(struct tool_run *r, struct console_format *f) {
    static const struct {
        const char *name;
        enum console_class class;
        enum log_decode decode;
        uint32_t types;
    } classes[] = {{"DefaultMessageFormatter", FORMAT_DEFAULT, DECODE_NONE, 0},
                   {"LoggingMessageFormatter", FORMAT_DEFAULT, DECODE_NONE, 0},
                   {"NoOpMessageFormatter", FORMAT_NOTHING, DECODE_NONE, 0},
                   {"OffsetsMessageFormatter", FORMAT_COORDINATOR, DECODE_OFFSETS, 1u << 0 | 1u << 1},
                   {"GroupMetadataMessageFormatter", FORMAT_COORDINATOR, DECODE_OFFSETS, 1u << 2},
                   {"ShareGroupMessageFormatter", FORMAT_COORDINATOR, DECODE_OFFSETS, 0x3fu << 10},
                   {"TransactionLogMessageFormatter", FORMAT_COORDINATOR, DECODE_TRANSACTIONS, 0},
                   {"group.share.ShareGroupStateMessageFormatter", FORMAT_COORDINATOR, DECODE_SHARE, 0}};
    static const char package[] = "org.apache.kafka.tools.consumer.";
    const char *class = tool_get(r, "formatter"), *path = tool_get(r, "formatter-config");
    size_t i = 0, n = sizeof classes / sizeof *classes;
    memset(f, 0, sizeof *f);
    while (class && i < n &&
           (strncmp(class, package, sizeof package - 1) != 0 ||
            strcmp(class + sizeof package - 1, classes[i].name) != 0))
        i++;
    if (i == n) return tool_usage(r, "%s", class);
    if (!console_old(r, "formatter-property", "property")) return false;
    if (path && !tool_raw_properties(r, path, &f->file)) return tool_usage(r, "%s", r->why);
    f->class = classes[i].class;
    f->decode = classes[i].decode;
    f->types = classes[i].types;
    read_default(r, f);
    return true;
}

void console_format_end(struct console_format *f) { properties_free(&f->file); }

/* ---- printing ---- */

struct print {
    struct tool_run *r;
    const struct console_format *f;
    int left; /* columns that are still to come */
};

static void separate(struct print *p) {
    fputs(--p->left ? p->f->key_separator : p->f->line_separator, stdout);
}

static bool put_number(struct print *p, enum console_deserializer how, const uint8_t *bytes, size_t n) {
    static const size_t sizes[] = {[AS_SHORT] = 2, [AS_INTEGER] = 4, [AS_LONG] = 8, [AS_BOOLEAN] = 1};
    if (n != sizes[how])
        return tool_fail(p->r, "Size of data received by the deserializer is not %zu", sizes[how]);
    if (how == AS_BOOLEAN) {
        if (bytes[0] > 1)
            return tool_fail(p->r, "Unexpected byte received by BooleanDeserializer: %d", *bytes);
        fputs(bytes[0] ? "true" : "false", stdout);
        return true;
    }
    printf("%lld", how == AS_SHORT     ? (long long)get_i16(bytes)
                   : how == AS_INTEGER ? (long long)get_i32(bytes)
                                       : (long long)get_i64(bytes));
    return true;
}

/* Prints a field. Null is replaced by the null literal, which then goes through the deserializer as in the
 * tool. */
static bool put(struct print *p, enum console_deserializer how, const void *bytes, size_t n) {
    struct strbuf text;
    if (!bytes) {
        bytes = p->f->null_literal;
        n = strlen(p->f->null_literal);
    }
    if (how > AS_STRING) return put_number(p, how, bytes, n);
    if (how == AS_BYTES) {
        fwrite(bytes, 1, n, stdout);
        return true;
    }
    strbuf_init(&text, TEXT_MAX);
    jstring_add(&text, bytes, n);
    fwrite(strbuf_str(&text), 1, text.len, stdout);
    strbuf_free(&text);
    return true;
}

static bool print_headers(struct print *p, const struct console_record *m) {
    if (!m->headers_n) fputs("NO_HEADERS", stdout);
    for (int i = 0; i < m->headers_n; i++) {
        const struct record_header *h = &m->headers[i];
        if (i) fputs(p->f->headers_separator, stdout);
        fwrite(h->key, 1, (size_t)h->key_len, stdout);
        putchar(':');
        if (!put(p, p->f->of_headers, h->value, (size_t)(h->value ? h->value_len : 0))) return false;
    }
    separate(p);
    return true;
}

static bool print_default(struct tool_run *r, const struct console_format *f,
                          const struct console_record *m) {
    struct print p = {r, f,
                      f->timestamp + f->key + f->offset + f->delivery + f->epoch + f->partition + f->headers +
                          f->value};
    if (f->timestamp) {
        if (m->time_type)
            printf("%s:%lld", m->time_type, (long long)m->timestamp);
        else
            fputs("NO_TIMESTAMP", stdout);
        separate(&p);
    }
    if (f->partition) {
        printf("Partition:%d", m->partition);
        separate(&p);
    }
    if (f->offset) {
        printf("Offset:%lld", (long long)m->offset);
        separate(&p);
    }
    if (f->delivery) {
        if (m->delivery >= 0)
            printf("Delivery:%d", m->delivery);
        else
            fputs("Delivery:NOT_PRESENT", stdout);
        separate(&p);
    }
    if (f->epoch) {
        fputs("Epoch:NOT_PRESENT", stdout);
        separate(&p);
    }
    if (f->headers && !print_headers(&p, m)) return false;
    if (f->key) {
        if (!put(&p, f->of_key, m->key, m->key_len)) return false;
        separate(&p);
    }
    if (f->value) {
        if (!put(&p, f->of_value, m->value, m->value_len)) return false;
        separate(&p);
    }
    return true;
}

/* Prints {"key":{"type":…,"data":…},"value":{"version":…,"data":…}} and no newline. */
static bool print_coordinator(struct tool_run *r, const struct console_format *f,
                              const struct console_record *m) {
    if (!m->key) return true;

    struct record record = {
        .key = m->key, .key_len = (int32_t)m->key_len, .value = m->value, .value_len = (int32_t)m->value_len};
    struct json j;
    int16_t type = -1;
    json_init(&j);
    json_open(&j, '{');
    int err = log_decode_keyed(f->decode, &record, false, &type, &j);
    json_close(&j, '}');

    if (!err && (!f->types || (type < 32 && f->types >> type & 1))) {
        struct strbuf named;
        strbuf_init(&named, SIZE_MAX);
        log_decode_add_named(strbuf_str(&j.out), &named);
        fputs(strbuf_str(&named), stdout);
        strbuf_free(&named);
    }
    strbuf_free(&j.out);
    return !err || err == OE_NOTFOUND ||
           tool_fail(r, "Could not read record at offset %lld due to: %s", (long long)m->offset,
                     err == OE_UNSUPPORTED ? "an unknown version" : oerr_text(err));
}

bool console_format_print(struct tool_run *r, const struct console_format *f,
                          const struct console_record *m) {
    if (f->class == FORMAT_DEFAULT) return print_default(r, f, m);
    return f->class == FORMAT_NOTHING || print_coordinator(r, f, m);
}
