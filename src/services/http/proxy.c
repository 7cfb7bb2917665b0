#include "services/http/proxy.h"

#include <stdio.h>
#include <strings.h>

#include "base/match.h"
#include "base/number.h"
#include "base/split.h"

/* ---- lists in a header ---- */

/* Takes the first item off the list, which is null after the last one. Quotes hide no separator: otherwise a
 * visitor's open quote would swallow what a proxy appends. */
static struct kstr take_item(struct kstr *list, char separator) {
    const char *end = memchr(list->s, separator, (size_t)list->len);
    struct kstr item = {list->s, end ? (int32_t)(end - list->s) : list->len};

    *list = end ? (struct kstr){end + 1, list->len - item.len - 1} : KSTR_NULL;
    return kstr_strip(item, " \t");
}

static bool has_open_quote(struct kstr text) {
    bool is_open = false;
    for (int32_t i = 0; i < text.len; i++) is_open ^= text.s[i] == '"';
    return is_open;
}

/* A value in an element of Forwarded, such as for=10.0.0.7;proto=https. Empty: there is none. */
static struct kstr find_parameter(struct kstr element, const char *name) {
    if (has_open_quote(element))
        return KSTR(""); /* a piece of a quoted text, which a visitor may have chosen */

    while (element.len > 0) {
        struct kstr pair = take_item(&element, ';');
        if (kstr_is_ignoring_case(take_item(&pair, '='), name) && pair.len > 0) return kstr_strip(pair, "\"");
    }
    return KSTR("");
}

/* ---- the visitor's address ---- */

/* Some proxies add the port. The result is written in one way only, because it is a key for failed logins. */
static struct socket_peer parse_address(struct kstr text) {
    struct web_url url = {0};
    if (!web_url_parse_authority(text, &url)) snprintf(url.name, sizeof url.name, "%.*s", text.len, text.s);

    struct socket_peer address = {0};
    uint8_t bytes[16];
    socket_address_text(bytes, socket_address_bytes(url.name, bytes), address.host);
    return address;
}

/* Each proxy appends the address that it has the request from. So the visitor is the last one that is no
 * trusted proxy, and all before that may be forged. */
static void note_addresses(struct proxy_headers *headers, struct kstr list, bool has_parameters) {
    while (list.len >= 0) {
        struct kstr item = take_item(&list, ',');
        struct socket_peer address = parse_address(has_parameters ? find_parameter(item, "for") : item);

        if (!headers->has_address || !proxy_is_trusted(headers->settings, address.host))
            headers->visitor = address;
        headers->has_address = true;
    }
}

const char *proxy_visitor(const struct proxy_headers *headers, const char *peer) {
    return *headers->visitor.host && proxy_is_trusted(headers->settings, peer) ? headers->visitor.host : peer;
}

/* ---- the headers ---- */

static void keep_first(struct kstr *place, struct kstr value) {
    if (!place->len) *place = value;
}

void proxy_note_header(struct proxy_headers *headers, const char *name, const char *value) {
    struct kstr list = kstr_of(value);
    bool is_standard = !strcasecmp(name, "Forwarded");
    if (!strcasecmp(name, headers->settings->address_header)) note_addresses(headers, list, is_standard);

    if (is_standard) {
        struct kstr first = take_item(&list, ',');
        keep_first(&headers->scheme, find_parameter(first, "proto"));
        keep_first(&headers->host, find_parameter(first, "host"));
    } else if (!strcasecmp(name, "X-Forwarded-Proto")) {
        keep_first(&headers->scheme, take_item(&list, ','));
    } else if (!strcasecmp(name, "X-Forwarded-Host")) {
        keep_first(&headers->host, take_item(&list, ','));
    } else if (!strcasecmp(name, "X-Forwarded-Port")) {
        keep_first(&headers->port, take_item(&list, ','));
    } else if (!strcasecmp(name, "X-Forwarded-Prefix")) {
        keep_first(&headers->prefix, take_item(&list, ','));
    }
}

/* ---- the address that the visitor has used ---- */

/* Among the configured URLs with the request's host name, the one that agrees best with the rest. NULL: none
 * has that name. */
static const struct web_url *find_configured(const struct proxy_settings *settings,
                                             const struct web_url *asked) {
    const struct web_url *best = NULL;
    int best_score = -1;

    for (const struct web_url *url = settings->urls; url < settings->urls + settings->urls_n; url++) {
        if (strcasecmp(url->name, asked->name) != 0) continue;

        /* A proxy may have dropped the port, and may not have reported the scheme. */
        int score = 2 * (web_url_port(url) == asked->port) + (url->is_https == asked->is_https);
        if (score > best_score) {
            best = url;
            best_score = score;
        }
    }
    return best;
}

void proxy_find_public_url(const struct proxy_headers *headers, bool is_host_known, struct web_url *url) {
    if (kstr_is_ignoring_case(headers->scheme, "https")) url->is_https = true;
    if (kstr_is_ignoring_case(headers->scheme, "http")) url->is_https = false;
    if (is_host_known) web_url_parse_authority(headers->host, url);
    if (headers->prefix.len) web_url_parse_path(headers->prefix, url);

    int64_t port;
    if (!url->port && headers->port.len && !number_parse(headers->port, 1, UINT16_MAX, &port))
        url->port = (int)port;

    /* A proxy that replaces Host and adds nothing looks like a client that connects directly. */
    const struct proxy_settings *settings = headers->settings;
    const struct web_url *configured = find_configured(settings, url);
    if (!configured && *settings->first_url) configured = &settings->urls[0];
    if (configured) *url = *configured;
}
