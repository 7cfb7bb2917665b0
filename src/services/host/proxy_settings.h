/* The web process's settings for the reverse proxies in front of it: the addresses that visitors use, and
 * whose word it takes for a visitor's own address (docs/reference/security/console-access.md). Pure. */
#ifndef OTTLA_SERVICES_HOST_PROXY_SETTINGS_H
#define OTTLA_SERVICES_HOST_PROXY_SETTINGS_H

#include "base/strbuf.h"
#include "kafka/wire/acl_host.h"
#include "services/host/url.h"

enum { PROXY_URLS_MAX = 16, PROXY_NETWORKS_MAX = 64 };

/* Begins as zeros. */
struct proxy_settings {
    /* Those of ottla.rest.public.urls, then that of single sign-on. */
    struct web_url urls[PROXY_URLS_MAX + 1];
    int urls_n;
    /* The first of ottla.rest.public.urls, with a slash at the end; "": none. */
    char first_url[WEB_URL_TEXT + 1];

    struct acl_network trusted[PROXY_NETWORKS_MAX];
    int trusted_n;
    const char *address_header; /* its name; borrowed */
};

/* Each takes the value of one key. 0, or OE_INVALID with one line in *error. */
int proxy_settings_set_urls(struct proxy_settings *settings, const char *list, struct strbuf *error);
int proxy_settings_set_trusted(struct proxy_settings *settings, const char *list, struct strbuf *error);
int proxy_settings_set_header(struct proxy_settings *settings, const char *name, struct strbuf *error);

/* address: numeric. */
bool proxy_is_trusted(const struct proxy_settings *settings, const char *address);

#endif
