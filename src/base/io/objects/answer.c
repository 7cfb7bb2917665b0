#include "base/io/objects/answer.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/io/ahead.h"
#include "base/io/clock.h"
#include "base/io/objects/xml.h"
#include "base/log.h"
#include "base/number.h"

#define CODE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._"
#define YEAR_10000_MS INT64_C(253402300800000)

enum { SKEW_TOLERATED_MS = 4 * 60000 }; /* some services refuse a signature that is five minutes off */

void store_answer_init(struct store_answer *answer) {
    *answer = (struct store_answer){0};
    strbuf_init(&answer->header_lines, STORE_ERROR_ANSWER_MAX);
}

void store_answer_free(struct store_answer *answer) {
    strbuf_free(&answer->http.body);
    strbuf_free(&answer->header_lines);
}

struct kstr store_long_header(const struct store_answer *answer, const char *name) {
    size_t name_len = strlen(name);
    struct kstr value = KSTR("");

    for (const char *line = strbuf_str(&answer->header_lines); (line = strchr(line, '\n'));) {
        line++;
        if (strncasecmp(line, name, name_len) != 0 || line[name_len] != ':') continue;

        const char *text = line + name_len + 1 + strspn(line + name_len + 1, " \t");
        value = (struct kstr){text, (int32_t)strcspn(text, "\r\n")};
    }
    return value;
}

const char *store_header(const struct store_answer *answer, const char *name, char value[STORE_HEADER_TEXT]) {
    struct kstr text = store_long_header(answer, name);
    snprintf(value, STORE_HEADER_TEXT, "%.*s", text.len < STORE_HEADER_TEXT ? text.len : 0, text.s);
    return value;
}

/* ---- errors ---- */

void store_answer_set_code(struct store_answer *answer, const char *code) {
    if (code && !code[strspn(code, CODE_CHARACTERS)]) snprintf(answer->code, sizeof answer->code, "%s", code);
}

bool store_answer_has_code(const struct store_answer *answer, const char *code) {
    return !strcmp(answer->code, code);
}

bool store_answer_has_transient_status(const struct store_answer *answer) {
    int status = answer->http.status;
    return status == 408 || status == 429 || (status >= 500 && status != 501);
}

bool store_answer_is_locked(const struct store_answer *answer) {
    /* Google capitalizes its codes in S3's API. Amazon locks only versions, so it refuses no plain delete. */
    static const char *const codes[] = {
        "retentionPolicyNotMet",
        "objectUnderActiveHold", /* Google */
        "BlobImmutableDueToPolicy",
        "BlobImmutableDueToLegalHold", /* Azure */
        "ObjectLocked",
        "ObjectLockedByBucketPolicy", /* MinIO and Cloudflare */
    };
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (!strcasecmp(answer->code, codes[i])) return true;
    return false;
}

int store_answer_pause_ms(const struct store_answer *answer) {
    int64_t seconds = answer->http.asked_pause_s;
    int64_t pause_ms = seconds < INT32_MAX ? seconds * 1000 : INT32_MAX;

    /* AWS's own header counts milliseconds. */
    char text[STORE_HEADER_TEXT];
    if (!pause_ms)
        number_parse(kstr_of(store_header(answer, "x-amz-retry-after", text)), 0, INT64_MAX, &pause_ms);
    return pause_ms < HTTP_RETRY_AFTER_MAX_MS ? (int)pause_ms : HTTP_RETRY_AFTER_MAX_MS;
}

/* ---- clocks ---- */

int64_t store_now_ms(void) { return clock_wall_ms() - clock_wall_ahead_ms(); }

bool store_parse_http_date(const char *text, int64_t *ms) {
    int64_t seconds = curl_getdate(text, NULL);
    *ms = seconds < YEAR_10000_MS / 1000 ? seconds * 1000 : 0;
    return *ms > 0;
}

bool store_answer_time(const struct store_answer *answer, int64_t *ms) {
    char date[STORE_HEADER_TEXT];
    if (xml_time(xml_find(xml_of(&answer->http.body), "Error"), "ServerTime", ms))
        return *ms > 0 && *ms < YEAR_10000_MS;
    return store_parse_http_date(store_header(answer, "date", date), ms);
}

bool store_answer_corrects_skew(const struct store_answer *answer, int64_t *skew_ms) {
    int64_t server_ms;
    if (!store_answer_time(answer, &server_ms)) return false;

    int64_t measured_ms = server_ms - store_now_ms();
    if (llabs(measured_ms - *skew_ms) <= SKEW_TOLERATED_MS) return false;

    *skew_ms = measured_ms;
    if (llabs(measured_ms) > SKEW_TOLERATED_MS)
        LOG_LIMITED(LOG_WARN, "objects",
                    "this machine's clock is %" PRId64
                    " s %s the object store's, so requests are signed with "
                    "the store's time: set the clock",
                    (int64_t)llabs(measured_ms) / 1000, measured_ms > 0 ? "behind" : "ahead of");
    return true;
}
