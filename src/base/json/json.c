#include "base/json/json.h"

#include <string.h>

enum { JSON_MAX = 1 << 30 };

void json_init(struct json *j) {
    strbuf_init(&j->out, JSON_MAX);
    j->comma = false;
}

static void before(struct json *j, const char *key) {
    if (key) {
        json_key(j, key);
        j->comma = true;
        return;
    }
    if (j->comma) strbuf_add(&j->out, ",", 1);
    j->comma = true;
}

void json_key(struct json *j, const char *key) {
    if (j->comma) strbuf_add(&j->out, ",", 1);
    strbuf_add_json(&j->out, key, strlen(key));
    strbuf_add(&j->out, ":", 1);
    j->comma = false;
}

void json_open(struct json *j, char bracket) {
    if (j->comma) strbuf_add(&j->out, ",", 1);
    strbuf_add(&j->out, &bracket, 1);
    j->comma = false;
}

void json_close(struct json *j, char bracket) {
    strbuf_add(&j->out, &bracket, 1);
    j->comma = true;
}

void json_int(struct json *j, const char *key, int64_t v) {
    before(j, key);
    strbuf_add_int(&j->out, v);
}

void json_double(struct json *j, const char *key, double v) {
    before(j, key);
    strbuf_addf(&j->out, "%.3f", v);
}

void json_bool(struct json *j, const char *key, bool v) {
    before(j, key);
    strbuf_adds(&j->out, v ? "true" : "false");
}

void json_nil(struct json *j, const char *key) {
    before(j, key);
    strbuf_adds(&j->out, "null");
}

void json_str(struct json *j, const char *key, struct kstr v) {
    if (v.len < 0) {
        json_nil(j, key);
        return;
    }
    before(j, key);
    strbuf_add_json(&j->out, v.s ? v.s : "", (size_t)v.len);
}

void json_text(struct json *j, const char *key, const char *v) { json_str(j, key, kstr_of(v)); }

void json_ints(struct json *j, const char *key, const int32_t *v, int32_t n) {
    if (n < 0) {
        json_nil(j, key);
        return;
    }
    if (key) json_key(j, key);
    json_open(j, '[');
    for (int32_t i = 0; i < n; i++) json_int(j, NULL, v[i]);
    json_close(j, ']');
}
