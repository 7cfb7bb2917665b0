/* An instruction is one word: its code in the low byte, and above that a number, or a distance in words.
 * Records leave no trace, since their fields simply follow each other. The other compound types are:
 *
 *   ["null", T]   OPTIONAL past | T
 *   a union       UNION n | n words, the distances to the branches | branch | JUMP past | branch | ...
 *   an array      BLOCK past | item | NEXT back           a map has a STRING before its item
 *
 * Every item takes at least one byte, or the schema gets no program. */
#include "data/formats/avro/program.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/charset.h"

enum code { END, BOOLEAN, INT, LONG, SKIP, BYTES, STRING, ENUM, OPTIONAL, UNION, JUMP, BLOCK, NEXT };

enum {
    CODE_BITS = 8,
    NUMBER_MAX = (1 << 24) - 1,
    LOOPS_MAX = 16,      /* arrays and maps within each other */
    STEPS_PER_WORD = 16, /* the compiler's budget of steps, which bounds work that emits no word */
};

#define HIGH_BITS 0x8080808080808080u
#define unlikely(x) __builtin_expect(!!(x), 0)

/* ---- compiling ---- */

struct compiler {
    struct strbuf words;
    int64_t steps;
    int depth, loops;
};

static uint32_t here(const struct compiler *c) { return (uint32_t)(c->words.len / sizeof(uint32_t)); }

/* Returns its place. */
static uint32_t emit(struct compiler *c, enum code code, uint32_t number) {
    uint32_t place = here(c), word = number << CODE_BITS | code;
    c->words.failed |= number > NUMBER_MAX;
    strbuf_add(&c->words, &word, sizeof word);
    return place;
}

/* Gives the word at `place` the distance from `from` to the next instruction. */
static void aim(struct compiler *c, uint32_t place, uint32_t from) {
    if (strbuf_ok(&c->words)) ((uint32_t *)(void *)c->words.s)[place] |= (here(c) - from) << CODE_BITS;
}

static void compile(struct compiler *c, const struct avro_type *t);

static void compile_union(struct compiler *c, const struct avro_type *t) {
    if (t->count == 2 && t->members[0].kind == AVRO_NULL) {
        uint32_t head = emit(c, OPTIONAL, 0);
        compile(c, t->members[1].type);
        aim(c, head, head);
        return;
    }
    uint32_t head = emit(c, UNION, t->count), *jumps = calloc(t->count + 1, sizeof *jumps);
    c->words.failed |= !jumps;
    if (!jumps) return;
    for (uint32_t i = 0; i < t->count; i++) emit(c, END, 0);
    for (uint32_t i = 0; i < t->count; i++) {
        aim(c, head + 1 + i, head);
        compile(c, t->members[i].type);
        jumps[i] = emit(c, JUMP, 0);
    }
    for (uint32_t i = 0; i < t->count; i++) aim(c, jumps[i], jumps[i]);
    free(jumps);
}

static void compile_loop(struct compiler *c, const struct avro_type *t) {
    c->words.failed |= ++c->loops > LOOPS_MAX;
    uint32_t head = emit(c, BLOCK, 0);
    if (t->kind == AVRO_MAP) emit(c, STRING, 0);
    compile(c, t->members->type);
    c->words.failed |= here(c) == head + 1;
    emit(c, NEXT, here(c) - head);
    aim(c, head, head);
    c->loops--;
}

static void compile(struct compiler *c, const struct avro_type *t) {
    c->words.failed |= --c->steps < 0 || c->depth == SCHEMA_DEPTH_MAX;
    if (!strbuf_ok(&c->words)) return;
    c->depth++;
    switch (t->kind) {
    case AVRO_NULL: break;
    case AVRO_BOOLEAN: emit(c, BOOLEAN, 0); break;
    case AVRO_INT: emit(c, INT, 0); break;
    case AVRO_LONG: emit(c, LONG, 0); break;
    case AVRO_FLOAT: emit(c, SKIP, sizeof(float)); break;
    case AVRO_DOUBLE: emit(c, SKIP, sizeof(double)); break;
    case AVRO_BYTES: emit(c, BYTES, 0); break;
    case AVRO_STRING: emit(c, STRING, 0); break;
    case AVRO_ENUM: emit(c, ENUM, t->count); break;
    case AVRO_UNION: compile_union(c, t); break;
    case AVRO_FIXED:
        if (t->count) emit(c, SKIP, t->count);
        break;
    case AVRO_RECORD:
        for (uint32_t i = 0; i < t->count && strbuf_ok(&c->words); i++) compile(c, t->members[i].type);
        break;
    default: compile_loop(c, t);
    }
    c->depth--;
}

uint32_t *program_compile(const struct avro_type *t, size_t most, size_t *words) {
    struct compiler c = {.steps = STEPS_PER_WORD * (int64_t)most};
    strbuf_init(&c.words, (most < NUMBER_MAX ? most : NUMBER_MAX) * sizeof(uint32_t));
    compile(&c, t);
    emit(&c, END, 0);
    uint32_t *program = strbuf_ok(&c.words) ? malloc(c.words.len) : NULL;
    *words = program ? here(&c) : 0;
    if (program) memcpy(program, c.words.s, c.words.len);
    strbuf_free(&c.words);
    return program;
}

/* ---- running ---- */

/* The first byte is the lowest, as on every processor that ottla runs on. */
static inline uint64_t word_at(const uint8_t *p) {
    uint64_t word;
    memcpy(&word, p, sizeof word);
    return word;
}

/* Checks the n bytes before `stop`. A short text is read together with the bytes before it, from `begin`
 * on. */
static inline bool is_text(const uint8_t *begin, const uint8_t *stop, size_t n) {
    const uint8_t *at = stop - n;
    uint64_t bits = HIGH_BITS;
    if (n >= 8) {
        bits = word_at(at) | word_at(stop - 8);
        if (n > 16) bits |= word_at(stop - 16);
        for (size_t i = 24; i < n; i += 16) bits |= word_at(at + i - 16) | word_at(at + i - 8);
    } else if (stop - begin >= 8)
        bits = word_at(stop - 8) & ~(UINT64_MAX >> 8 * n);
    return !unlikely(bits & HIGH_BITS) || charset_is_utf8(at, (size_t)(stop - at));
}

/* A length, count or index of more than one byte. Returns its bytes; 0 if it is negative or broken. */
__attribute__((noinline)) static int long_count(const uint8_t *at, const uint8_t *end, uint32_t *count) {
    int32_t value = 0;
    int n = get_varint(at, end, &value);
    *count = (uint32_t)value;
    return value < 0 ? 0 : n;
}

/* There is a byte at *at. */
static inline bool take_count(const uint8_t **at, const uint8_t *end, size_t *count) {
    if (!unlikely(**at & 0x81)) {
        *count = *(*at)++ >> 1;
        return true;
    }
    uint32_t value;
    int n = long_count(*at, end, &value);
    *count = value;
    *at += n;
    return n;
}

/* The bytes of the varint, or 0. There is a byte at `at`. */
static inline int number_length(const uint8_t *at, const uint8_t *end, bool is_int) {
    if (is_int && *at < 0x80) return 1;
    uint64_t last_bytes = end - at >= 8 ? ~word_at(at) & HIGH_BITS : 0, value;
    if (is_int) last_bytes = (uint32_t)last_bytes;
    if (last_bytes) return __builtin_ctzll(last_bytes) / 8 + 1;
    int n = get_uvarlong(at, end, &value);
    return is_int && n && (n > VARINT_MAX || value > UINT32_MAX) ? 0 : n;
}

/* Each instruction jumps to the next by itself, so that the processor learns the schema's order. */
#define GO(distance)                                                                                         \
    do {                                                                                                     \
        op += (distance);                                                                                    \
        goto *labels[*op & 0xff];                                                                            \
    } while (0)
#define NEED(condition)                                                                                      \
    if (unlikely(!(condition))) return false

bool program_accepts(const void *program, const uint8_t *begin, const uint8_t *end) {
    static const void *const labels[] = {
        /* cppcheck-suppress assignBoolToPointer ; these are the addresses of labels */
        [END] = &&finish,        [BOOLEAN] = &&boolean, [INT] = &&small,     [LONG] = &&large,
        [SKIP] = &&skip,         [BYTES] = &&bytes,     [STRING] = &&string, [ENUM] = &&symbol,
        [OPTIONAL] = &&optional, [UNION] = &&branch,    [JUMP] = &&jump,     [BLOCK] = &&block,
        [NEXT] = &&next};
    const uint32_t *op = program;
    const uint8_t *at = begin;
    size_t outer[LOOPS_MAX], *saved = outer, left = 0, n; /* items that the open blocks still have */
    GO(0);
boolean:
    NEED(at < end && *at++ <= 1);
    GO(1);
small:
    NEED(at < end && (n = (size_t)number_length(at, end, true)));
    at += n;
    GO(1);
large:
    NEED(at < end && (n = (size_t)number_length(at, end, false)));
    at += n;
    GO(1);
skip:
    NEED((n = *op >> CODE_BITS) <= (size_t)(end - at));
    at += n;
    GO(1);
bytes:
    NEED(at < end && take_count(&at, end, &n) && n <= (size_t)(end - at));
    at += n;
    GO(1);
string:
    NEED(at < end && take_count(&at, end, &n) && n <= (size_t)(end - at) && is_text(begin, at += n, n));
    GO(1);
symbol:
    NEED(at < end && take_count(&at, end, &n) && n < *op >> CODE_BITS);
    GO(1);
optional:
    NEED(at < end && !(*at & ~2));
    if (*at++) GO(1);
    GO(*op >> CODE_BITS);
branch:
    NEED(at < end && take_count(&at, end, &n) && n < *op >> CODE_BITS);
    GO(op[1 + n] >> CODE_BITS);
jump:
    GO(*op >> CODE_BITS);
block:
    NEED(at < end && take_count(&at, end, &n));
    if (!n) GO(*op >> CODE_BITS);
    *saved++ = left;
    left = n;
    GO(1);
next:
    op -= *op >> CODE_BITS;
    if (--left) GO(1);
    left = *--saved;
    goto block;
finish:
    return at == end;
}
