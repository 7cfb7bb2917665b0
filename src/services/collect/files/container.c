#include "services/collect/files/container.h"

#include <stdio.h>

#include "base/json/value.h"
#include "base/split.h"
#include "base/time/parse.h"

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

static bool parse_stream(struct kstr name, struct container_line *out) {
    out->is_stderr = kstr_equal(name, KSTR("stderr"));
    return out->is_stderr || kstr_equal(name, KSTR("stdout"));
}

bool container_parse_cri(struct kstr line, struct container_line *out) {
    out->time = kstr_take_until(&line, ' ');
    if (out->time.len == 0 || !is_digit(out->time.s[0]) || !parse_stream(kstr_take_until(&line, ' '), out))
        return false;

    /* Further tags may follow the first, after colons. */
    struct kstr tags = kstr_take_until(&line, ' ');
    if (tags.len == 0 || (tags.s[0] != 'P' && tags.s[0] != 'F')) return false;
    if (tags.len > 1 && tags.s[1] != ':') return false;

    out->is_partial = tags.s[0] == 'P';
    out->text = line;
    return true;
}

bool container_parse_docker(struct kstr line, struct arena *arena, struct container_line *out) {
    struct jvalue object;
    if (jvalue_parse(line.s, (size_t)line.len, arena, &object, NULL) || object.kind != J_OBJECT) return false;

    struct kstr text = jvalue_kstr(jvalue_get(&object, "log"));
    if (text.len < 0 || !parse_stream(jvalue_kstr(jvalue_get(&object, "stream")), out)) return false;

    out->is_partial = text.len == 0 || text.s[text.len - 1] != '\n';
    if (!out->is_partial) text.len -= text.len > 1 && text.s[text.len - 2] == '\r' ? 2 : 1;
    out->text = text;
    out->time = jvalue_kstr(jvalue_get(&object, "time"));
    return true;
}

/* "Z" or "+01:00", in ms east of UTC. false: it is neither. */
static bool parse_zone(const char *s, int32_t len, int64_t *east_ms) {
    *east_ms = 0;
    if (len == 1) return s[0] == 'Z';
    if (len != 6 || (s[0] != '+' && s[0] != '-') || s[3] != ':') return false;
    if (!is_digit(s[1]) || !is_digit(s[2]) || !is_digit(s[4]) || !is_digit(s[5])) return false;

    int64_t minutes = ((s[1] - '0') * 10 + s[2] - '0') * 60 + (s[4] - '0') * 10 + s[5] - '0';
    *east_ms = (s[0] == '-' ? -minutes : minutes) * 60000;
    return true;
}

int64_t container_time_ms(struct container_clock *clock, struct kstr time) {
    int32_t at = sizeof clock->second;
    if (time.len <= at) return -1;

    if (memcmp(clock->second, time.s, sizeof clock->second) != 0) {
        char utc[sizeof clock->second + 2];
        snprintf(utc, sizeof utc, "%.*sZ", (int)sizeof clock->second, time.s);
        if (time_parse_date(utc, NULL, &clock->second_ms)) clock->second_ms = 0;
        memcpy(clock->second, time.s, sizeof clock->second);
    }

    int64_t ms = clock->second_ms, east_ms;
    if (time.s[at] == '.') {
        at++;
        for (int64_t worth = 100; at < time.len && is_digit(time.s[at]); at++, worth /= 10)
            ms += (time.s[at] - '0') * worth;
    }

    if (clock->second_ms <= 0 || !parse_zone(time.s + at, time.len - at, &east_ms)) return -1;
    return ms > east_ms ? ms - east_ms : -1;
}
