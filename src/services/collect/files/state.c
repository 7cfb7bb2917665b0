/* The follower's state as JSON:
 *
 *   {"version":1,"since":MS,"upgrade":MS,"patterns":CRC,"families":[
 *       {"name":"/var/log/app.log","path":"app.log","base":true,"dormant":false,"generations":[
 *           ["CHECKSUMS",PATH OR null,NUMBER,...],...]},...]}
 *
 * A family that has taken on a layout also has "inner":true, "olddir":PATH or "template":PATH, and
 * "history":MS. It may have "series":true, and "reversed":BITS if its files are numbered the other way. A
 * generation ends with [STREAM,MS,IS_MID_LINE,"BASE64"] for each record that was carried over to it.
 * Releases that read only gzip did not write "upgrade".
 *
 * It is written after each batch, so a family's text is kept until the family changes. The checksums are hex
 * digits of a fixed width, so that a family's text mostly keeps its length and the others their places. A
 * path is bytes, each written as the character with that number. */
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/io/clock_correction.h"
#include "base/json/value.h"
#include "base/mem.h"
#include "services/collect/files/follower.h"

enum { VERSION = 1, CHECKSUM_DIGITS = 8, CHECKSUMS = 3, PARSE_MEMORY = 1 << 30 };
enum { ITEM_CHECKSUMS, ITEM_PATH, ITEM_FLAGS, ITEM_NUMBERS };
enum { CARRY_STREAM, CARRY_TIMESTAMP, CARRY_IS_MID_LINE, CARRY_TEXT };
enum { NS_PER_MS = 1000000 };

#define OFFSET_MAX (INT64_C(1) << 60)
#define NUMBER(member, min, max)                                                                             \
    { offsetof(struct generation, member), min, max }

/* The members of 64 bits that are saved, in their order. */
static const struct {
    size_t offset;
    int64_t min, max;
} numbers[] = {
    NUMBER(serial, 1, OFFSET_MAX),
    NUMBER(original, 0, OFFSET_MAX),
    NUMBER(print.start, 0, OFFSET_MAX),
    NUMBER(print.position, 0, OFFSET_MAX),
    NUMBER(print.head_len, 0, FINGERPRINT_BYTES),
    NUMBER(print.line_len, 0, FINGERPRINT_BYTES),
    NUMBER(marks[0].lead, 0, OFFSET_MAX),
    NUMBER(marks[0].parts, 0, INT32_MAX),
    NUMBER(marks[1].lead, 0, OFFSET_MAX),
    NUMBER(marks[1].parts, 0, INT32_MAX),
    NUMBER(stat.identity.device, INT64_MIN, INT64_MAX),
    NUMBER(stat.identity.inode, INT64_MIN, INT64_MAX),
    NUMBER(stat.identity.birth_ns, INT64_MIN, INT64_MAX),
    NUMBER(stat.size, 0, INT64_MAX),
    NUMBER(stat.mtime_ns, INT64_MIN, INT64_MAX),
    NUMBER(end, 0, INT64_MAX),
    NUMBER(missing_since, 0, OFFSET_MAX),
};
enum { NUMBERS = sizeof numbers / sizeof *numbers };

static uint32_t hash_patterns(struct follower *f) {
    uint32_t hash = 0;
    vec_each (pattern, &f->patterns) hash = crc32c(hash, pattern->text, strlen(pattern->text) + 1);
    return hash;
}

/* ---- saving ---- */

static void save_carry(struct json *j, int stream, const struct carry *carry) {
    json_open(j, '[');
    json_int(j, NULL, stream);
    json_int(j, NULL, carry->timestamp);
    json_bool(j, NULL, carry->is_mid_line);
    json_base64(j, NULL, carry->text, carry->len);
    json_close(j, ']');
}

static void save_generation(struct json *j, const struct generation *g) {
    char checksums[CHECKSUMS * CHECKSUM_DIGITS + 1];
    snprintf(checksums, sizeof checksums, "%08" PRIx32 "%08" PRIx32 "%08" PRIx32, g->print.head,
             g->print.line, g->print.tail);

    json_open(j, '[');
    json_text(j, NULL, checksums);
    json_text(j, NULL, g->is_stray ? g->path : NULL);
    json_int(j, NULL, g->flags);
    for (int i = 0; i < NUMBERS; i++) {
        int64_t number;
        memcpy(&number, (const char *)g + numbers[i].offset, sizeof number);
        json_int(j, NULL, number);
    }
    for (int i = 0; i < STREAMS; i++)
        if (g->marks[i].carry) save_carry(j, i, g->marks[i].carry);
    json_close(j, ']');
}

static char *family_text(struct family *family) {
    struct json j;
    json_init(&j);
    j.escapes = ESCAPES_LATIN1;

    json_open(&j, '{');
    json_text(&j, "name", family->name);
    json_text(&j, "path", family->path);
    json_bool(&j, "base", family->has_base);
    json_bool(&j, "dormant", family->is_dormant);
    if (family->has_inner_stamps) json_bool(&j, "inner", true);
    if (family->olddir) json_text(&j, "olddir", family->olddir);
    if (family->template) json_text(&j, "template", family->template);
    if (family->is_series) json_bool(&j, "series", true);
    if (family->history_ms) json_int(&j, "history", family->history_ms);
    if (family->plain_history_ms != family->history_ms)
        json_int(&j, "plain_history", family->plain_history_ms);
    if (family->reversed) json_int(&j, "reversed", family->reversed);
    json_open_member(&j, "generations", '[');
    vec_each (g, &family->generations) save_generation(&j, *g);
    json_close(&j, ']');
    json_close(&j, '}');

    ASSERT(strbuf_ok(&j.out));
    char *text = xstrndup(j.out.s, j.out.len);
    strbuf_free(&j.out);
    return text;
}

void follower_save(struct follower *f, struct strbuf *state) {
    struct json j = {*state};
    json_open(&j, '{');
    json_int(&j, "version", VERSION);
    json_int(&j, "since", f->since_ms);
    json_int(&j, "upgrade", f->upgrade_ms);
    json_int(&j, "patterns", hash_patterns(f));

    json_open_member(&j, "families", '[');
    follower_each_family (family, f) {
        if (family->generations.n == 0) continue;
        if (!family->saved) family->saved = family_text(family);
        json_raw(&j, NULL, family->saved);
    }
    json_close(&j, ']');
    json_close(&j, '}');
    *state = j.out;
}

/* ---- loading ---- */

/* The caller frees it. NULL: the value is no path. */
static char *load_path(const struct jvalue *value) {
    struct kstr text = jvalue_kstr(value);
    if (text.len <= 0) return NULL;

    char *path = xcalloc((size_t)text.len + 1, 1);
    for (int32_t i = 0, n = 0; i < text.len; i++) {
        unsigned c = (uint8_t)text.s[i];
        if ((c == 0xc2 || c == 0xc3) && i + 1 < text.len) {
            c = (c & 3) << 6 | ((uint8_t)text.s[++i] & 0x3f);
        } else if (c == 0 || c >= 0x80) {
            free(path);
            return NULL;
        }
        path[n++] = (char)c;
    }
    return path;
}

static bool load_checksums(const struct jvalue *value, struct fingerprint *print) {
    uint32_t *checksums[CHECKSUMS] = {&print->head, &print->line, &print->tail};
    struct kstr text = jvalue_kstr(value);
    if (text.len != CHECKSUMS * CHECKSUM_DIGITS) return false;

    for (size_t i = 0; i < CHECKSUMS; i++) {
        char digits[CHECKSUM_DIGITS + 1] = "", *end;
        memcpy(digits, text.s + i * CHECKSUM_DIGITS, CHECKSUM_DIGITS);
        *checksums[i] = (uint32_t)strtoul(digits, &end, 16);
        if (end != digits + CHECKSUM_DIGITS) return false;
    }
    return true;
}

static bool load_carry(struct generation *g, const struct jvalue *items) {
    struct kstr encoded = jvalue_kstr(jvalue_item(items, CARRY_TEXT));
    int64_t stream, timestamp;
    if (!jvalue_integer(jvalue_item(items, CARRY_STREAM), 0, STREAMS - 1, &stream) ||
        !jvalue_integer(jvalue_item(items, CARRY_TIMESTAMP), -1, INT64_MAX, &timestamp) || encoded.len < 0 ||
        g->marks[stream].carry)
        return false;

    struct strbuf text;
    bool is_mid_line = jvalue_is(jvalue_item(items, CARRY_IS_MID_LINE), J_TRUE);
    strbuf_init(&text, PARSE_MEMORY);
    if (!base64_decode(encoded.s, (size_t)encoded.len, &text))
        g->marks[stream].carry = carry_create(&text, timestamp, is_mid_line);
    strbuf_free(&text);
    return g->marks[stream].carry != NULL;
}

static bool load_generation(struct follower *f, struct family *family, const struct jvalue *items) {
    struct generation *g = generation_create(family);
    vec_push(&family->generations, g);

    int64_t number;
    if (!load_checksums(jvalue_item(items, ITEM_CHECKSUMS), &g->print)) return false;
    if (!jvalue_integer(jvalue_item(items, ITEM_FLAGS), 0, UINT16_MAX, &number)) return false;
    g->flags = (unsigned)number;

    for (size_t i = 0; i < NUMBERS; i++) {
        if (!jvalue_integer(jvalue_item(items, ITEM_NUMBERS + i), numbers[i].min, numbers[i].max, &number))
            return false;
        memcpy((char *)g + numbers[i].offset, &number, sizeof number);
    }
    for (uint32_t i = ITEM_NUMBERS + NUMBERS; i < jvalue_count(items); i++)
        if (!load_carry(g, jvalue_item(items, i))) return false;

    g->path = load_path(jvalue_item(items, ITEM_PATH));
    g->is_stray = g->path != NULL;
    if (g->path && g->path[0] != '/') return false;
    if (g->serial > f->last_serial) f->last_serial = g->serial;
    if (g->original > f->last_serial) f->last_serial = g->original;
    generation_register(f, g);
    return g->print.start <= g->print.position && g->print.line_len <= g->print.head_len;
}

static bool load_family(struct follower *f, const struct jvalue *object, bool has_same_patterns) {
    char *name = load_path(jvalue_get(object, "name"));
    bool is_absolute = name && name[0] == '/' && name[strlen(name) - 1] != '/';
    struct family *family = is_absolute ? follower_family_of(f, name) : NULL;
    free(name);
    if (!family || family->path) return false;

    family->path = load_path(jvalue_get(object, "path"));
    family->has_base = jvalue_is(jvalue_get(object, "base"), J_TRUE);
    family->is_dormant = !has_same_patterns || jvalue_is(jvalue_get(object, "dormant"), J_TRUE);
    family->is_series = has_same_patterns && jvalue_is(jvalue_get(object, "series"), J_TRUE);
    family->is_new = false;

    family->has_inner_stamps = jvalue_is(jvalue_get(object, "inner"), J_TRUE);
    family->olddir = load_path(jvalue_get(object, "olddir"));
    jvalue_integer(jvalue_get(object, "history"), 0, OFFSET_MAX, &family->history_ms);
    if (!jvalue_integer(jvalue_get(object, "plain_history"), 0, OFFSET_MAX, &family->plain_history_ms))
        family->plain_history_ms = family->history_ms;
    if (family->olddir && family->olddir[0] != '/') return false;
    family_set_template(f, family, load_path(jvalue_get(object, "template")));
    if (family->template && family->template[0] != '/') return false;

    int64_t reversed;
    if (jvalue_integer(jvalue_get(object, "reversed"), 0, UINT8_MAX, &reversed))
        family->reversed = (unsigned)reversed;

    const struct jvalue *generations = jvalue_get(object, "generations");
    for (uint32_t i = 0; i < jvalue_count(generations); i++)
        if (!load_generation(f, family, jvalue_item(generations, i))) return false;
    return family->path && jvalue_is(generations, J_ARRAY);
}

static void note_upgrade(struct follower *f) {
    follower_each_family (family, f) {
        family->is_upgraded = true;
        vec_each (g, &family->generations) {
            int64_t written_ms = (*g)->stat.mtime_ns / NS_PER_MS;
            if (written_ms > f->upgrade_ms && written_ms <= clock_machine_ms()) f->upgrade_ms = written_ms;
        }
    }
}

static bool load_tree(struct follower *f, const struct jvalue *tree) {
    const struct jvalue *families = jvalue_get(tree, "families");
    int64_t version, since_ms, patterns;
    if (!jvalue_integer(jvalue_get(tree, "version"), VERSION, VERSION, &version) ||
        !jvalue_integer(jvalue_get(tree, "since"), 0, OFFSET_MAX, &since_ms) ||
        !jvalue_integer(jvalue_get(tree, "patterns"), 0, UINT32_MAX, &patterns))
        return false;

    bool has_same_patterns = patterns == hash_patterns(f);
    if (has_same_patterns) f->since_ms = since_ms;

    for (uint32_t i = 0; i < jvalue_count(families); i++)
        if (!load_family(f, jvalue_item(families, i), has_same_patterns)) return false;
    if (!jvalue_integer(jvalue_get(tree, "upgrade"), 0, OFFSET_MAX, &f->upgrade_ms)) note_upgrade(f);
    return jvalue_is(families, J_ARRAY);
}

int follower_load(struct follower *f, struct kstr state) {
    struct arena arena;
    struct jvalue tree;
    arena_init(&arena, PARSE_MEMORY);

    bool is_loaded = !jvalue_parse(state.s, (size_t)state.len, &arena, &tree, NULL) && load_tree(f, &tree);
    arena_free(&arena);
    return is_loaded ? 0 : OE_MALFORMED;
}
