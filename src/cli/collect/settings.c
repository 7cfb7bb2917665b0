#include "cli/collect/settings.h"

#include <stdio.h>

#include "base/match.h"
#include "base/mem.h"
#include "cli/client_config.h"
#include "client/text/suggest.h"
#include "cli/text.h"

#define PREFIX "collect."
#define FILES "files"

static const char *value_in_file(const struct cli *c, const char *option) {
    char key[64];
    snprintf(key, sizeof key, PREFIX "%s", option);
    const char *value = client_config_get(c->client_config, key);
    return value && *value ? value : NULL;
}

static int check_key(const struct cli *c, const char *key, const char *value) {
    const char *name = key + strlen(PREFIX);
    struct suggestion similar = suggest_for(name);
    if (!strcmp(name, FILES)) return 0;
    suggest_try(&similar, FILES);

    for (const struct cli_option *option = c->command->options; option->name; option++) {
        if (!strcmp(option->name, "status")) continue;
        suggest_try(&similar, option->name);
        if (strcmp(option->name, name) != 0) continue;

        const char *choices = option->value ? option->choices : "true false";
        if (!choices || !*value || words_have(choices, kstr_of(value))) return 0;
        return cli_wrong_usage("%s=%s: expected one of: %s", key, value, choices);
    }

    if (similar.best)
        return cli_wrong_usage("%s: unknown setting; did you mean " PREFIX "%s?", key, similar.best);
    return cli_wrong_usage("%s: unknown setting; see `ottla collect --help`", key);
}

int collect_settings_read(struct cli *c) {
    struct client_config *config;
    int status = client_config_of(c, &config);

    for (int i = 0; !status && i < config->n; i++)
        if (!strncmp(config->at[i].name, PREFIX, strlen(PREFIX)))
            status = check_key(c, config->at[i].name, config->at[i].value);
    return status;
}

const char *collect_setting(const struct cli *c, const char *option) {
    return cli_has(c, option) ? cli_get(c, option) : value_in_file(c, option);
}

bool collect_flag(const struct cli *c, const char *option) {
    const char *value = value_in_file(c, option);
    return cli_has(c, option) || (value && !strcmp(value, "true"));
}

struct collect_list collect_list_of(const struct cli *c, const char *option) {
    struct collect_list list = {0};
    const char *value;

    for (int i = 0; i < c->args_n && !strcmp(option, FILES); i++) vec_push(&list, xstrdup(c->args[i]));
    for (int at = 0; (value = cli_next(c, option, &at));) vec_push(&list, xstrdup(value));
    value = list.n ? NULL : value_in_file(c, option);

    for (struct kstr item; value && text_next_item(&value, &item);) {
        item = text_strip(item);
        if (item.len > 0) vec_push(&list, xstrndup(item.s, (size_t)item.len));
    }
    return list;
}

void collect_list_free(struct collect_list *list) {
    vec_each (item, list) free(*item);
    vec_free(list);
}
