#include "cli/manage/moves.h"

#include <stdio.h>
#include <string.h>

#include "cli/output.h"

int move_parse(struct admin *a, const char *text, bool replicas, struct move_to *to) {
    const char *equal = strrchr(text, '='), *end = replicas && equal ? equal : text + strlen(text);
    const char *colon = end;
    int64_t partition;
    char digits[16];
    while (colon > text && *colon != ':') colon--;
    if ((replicas && !equal) || colon == text || end - colon < 2 || end - colon > 11)
        return cli_wrong_usage("'%s' is not TOPIC:PARTITION%s", text, replicas ? "=BROKER,..." : "");
    snprintf(digits, sizeof digits, "%.*s", (int)(end - colon - 1), colon + 1);
    if (cli_parse_number(digits, 0, INT32_MAX, &partition))
        return cli_wrong_usage("'%s' is not a partition number", digits);
    *to = (struct move_to){{text, (int32_t)(colon - text)}, (int32_t)partition, NULL, -1};
    if (replicas && admin_parse_ints(a, equal + 1, strlen(equal + 1), ',', &to->replicas, &to->replicas_n))
        return cli_wrong_usage("'%s' is not a list of brokers", equal + 1);
    return 0;
}

void moves_show(const struct cli *c, const struct move_to *v, int32_t n) {
    struct json j;
    struct strbuf line;
    json_init(&j);
    json_open(&j, '[');
    for (int32_t i = 0; i < n; i++) {
        strbuf_init(&line, 1 << 20);
        strbuf_addf(&line, "%.*s:%d=", v[i].topic.len, v[i].topic.s, v[i].partition);
        for (int32_t k = 0; k < v[i].replicas_n; k++)
            strbuf_addf(&line, "%s%d", k ? "," : "", v[i].replicas[k]);
        if (!c->json) puts(strbuf_str(&line));
        json_text(&j, NULL, strbuf_str(&line));
        strbuf_free(&line);
    }
    json_close(&j, ']');
    json_print_if(c->json, &j);
}
