/* Lines in the shapes that devices send, and what becomes of them. They arrive from 192.0.2.9 on 2024-03-10
 * at 12:00 UTC, at a receiver in central Europe. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/json/value.h"
#include "services/collect/syslog/message.h"

#define NOW_MS INT64_C(1710072000000)
#define ARRIVAL "2024-03-10T12:00:00Z"
#define SENDER "192.0.2.9"

/* Summer time of 2024: from March 31 to October 27, at 01:00 UTC. */
static int zone_offset(int64_t seconds) {
    return seconds >= 1711846800 && seconds < 1729990800 ? 7200 : 3600;
}

static char *convert(struct kstr line, int64_t part, int64_t now_ms) {
    struct json json;

    json_init(&json);
    syslog_message_write(&(struct syslog_frame){line, part}, KSTR(SENDER),
                         &(struct syslog_clock){now_ms, zone_offset}, &json);
    return strbuf_detach(&json.out);
}

/* The values of the members, with "|" between them; of a member that is missing or null, nothing. */
static void expect_at(int64_t now_ms, const char *line, const char *members, const char *wanted) {
    char *text = convert(kstr_of(line), 0, now_ms), *names = strdup(members), *rest = names;
    struct strbuf got;
    struct arena arena;

    arena_init(&arena, 1 << 20);
    strbuf_init(&got, 1 << 20);
    const struct jvalue *json = jvalue_load(text, strlen(text), (struct jvalue_rules){0}, &arena, NULL);
    assert_non_null(json);

    for (const char *name; (name = strsep(&rest, " "));) {
        const struct jvalue *value = jvalue_get(json, name);
        if (jvalue_is(value, J_STRING)) strbuf_adds(&got, jvalue_text(value));
        if (jvalue_is(value, J_OBJECT)) jvalue_print(value, JPRINT_AS_WRITTEN, &got);
        if (rest) strbuf_adds(&got, "|");
    }
    assert_string_equal(strbuf_str(&got), wanted);

    strbuf_free(&got);
    arena_free(&arena);
    free(names);
    free(text);
}

static void expect(const char *line, const char *wanted) {
    expect_at(NOW_MS, line, "timestamp hostname appname procid message", wanted);
}

/* All after the priority is the message. */
static void expect_whole(const char *line) {
    char wanted[512] = ARRIVAL "|" SENDER "|||";

    strncat(wanted, line[0] == '<' ? strchr(line, '>') + 1 : line, 400);
    expect(line, wanted);
}

static void expect_data(const char *rest, const char *wanted) {
    char line[512] = "<14>1 - - - - - ";

    strncat(line, rest, 400);
    expect_at(NOW_MS, line, "data message", wanted);
}

static void all_members(void **state) {
    char *json = convert(KSTR("<165>1 2024-03-10T04:14:15.000003-07:00 web1.example.com shop 8710 ORDER "
                              "[origin ip=\"192.0.2.1\"] \xef\xbb\xbf"
                              "caf\xc3\xa9 \xff\0\"x\""),
                         0, NOW_MS);

    assert_string_equal(
        json, "{\"timestamp\":\"2024-03-10T11:14:15.000003Z\",\"hostname\":\"web1.example.com\","
              "\"appname\":\"shop\",\"procid\":\"8710\",\"msgid\":\"ORDER\",\"facility\":\"local4\","
              "\"severity\":\"notice\",\"message\":\"caf\xc3\xa9 \xef\xbf\xbd\\u0000\\\"x\\\"\","
              "\"data\":{\"origin\":{\"ip\":\"192.0.2.1\"}},\"sender\":\"192.0.2.9\"}");
    free(json);

    json = convert(KSTR("<0>Mar 10 13:00:00 a b: c"), 2, NOW_MS);
    assert_string_equal(json,
                        "{\"timestamp\":\"" ARRIVAL "\",\"hostname\":\"192.0.2.9\",\"appname\":null,"
                        "\"facility\":\"user\",\"severity\":\"notice\",\"message\":\"<0>Mar 10 13:00:00 a b: "
                        "c\",\"sender\":\"192.0.2.9\",\"part\":2}");
    free(json);
}

static void priorities(void **state) {
    const char *members = "facility severity message";

    expect_at(NOW_MS, "<0>a", members, "kern|emerg|a");
    expect_at(NOW_MS, "<086>a", members, "authpriv|info|a");
    expect_at(NOW_MS, "<191>", members, "local7|debug|");
    expect_at(NOW_MS, "<192>a", members, "user|notice|<192>a");
    expect_at(NOW_MS, "<>a", members, "user|notice|<>a");
    expect_at(NOW_MS, "<13", members, "user|notice|<13");
}

static void rfc5424(void **state) {
    expect("<13>1 - - - - - -", ARRIVAL "|" SENDER "|||");
    expect("<13>1 2024-03-10T11:00:00.52Z h a - - -  two blanks",
           "2024-03-10T11:00:00.520Z|h|a|| two blanks");
    expect("<13>1 2024-03-10T11:00:00.123456789Z h a 1 - - x", "2024-03-10T11:00:00.123456Z|h|a|1|x");
    /* Junos: no zone; a logical system */
    expect("<28>1 2024-03-10T12:16:37.375 mx1 blue:rpd 6589 - - bgp_listen_accept: unknown neighbor",
           "2024-03-10T11:16:37.375Z|mx1|blue:rpd|6589|bgp_listen_accept: unknown neighbor");
    /* Heroku: no structured data */
    expect("<40>1 2024-03-10T06:45:29+00:00 host app web.3 - State changed to up",
           "2024-03-10T06:45:29Z|host|app|web.3|State changed to up");
    expect("<40>1 2024-03-10T06:45:29Z host app - - -5 degrees", "2024-03-10T06:45:29Z|host|app||-5 degrees");

    expect_whole(
        "<134>1 1710071999.583851938 MX84 flows src=192.0.2.4 dst=192.0.2.5 pattern: allow all"); /* Meraki */
    expect_whole("<13>1 2024-03-10T11:00:00Z only three fields");
    expect_whole("<13>1 2024-02-30T11:00:00Z h a - - - no such day");
    expect_whole("1 - 2 is less than 0");
}

static void structured_data(void **state) {
    expect_data("[junos@2636.1.1.1.2.40 source-address=\"192.0.2.1\" reason=\"\"]",
                "{\"junos@2636.1.1.1.2.40\":{\"source-address\":\"192.0.2.1\",\"reason\":\"\"}}|");
    expect_data("[a x=\"\\]\\\"\\\\\\n]\"][b] text", "{\"a\":{\"x\":\"]\\\"\\\\\\\\n]\"},\"b\":{}}|text");
    expect_data("[origin ip=\"1\" v=\"2\" ip=\"3\" ] [b]",
                "{\"origin\":{\"ip\":[\"1\",\"3\"],\"v\":\"2\"}}|[b]");

    expect_data("[action:\"Drop\"; dst:\"192.0.2.5\"]",
                "|[action:\"Drop\"; dst:\"192.0.2.5\"]"); /* Check Point */
    expect_data("[a x=\"1\"][a x=\"2\"] twice", "|[a x=\"1\"][a x=\"2\"] twice");
    expect_data("[a x=\"open\\", "|[a x=\"open\\");
    expect_data("[a]b", "|[a]b");
}

static void rfc3164(void **state) {
    /* rsyslog's two formats, and logger */
    expect("<38>Mar  9 22:14:15 web1 sshd[412]: Accepted publickey",
           "2024-03-09T21:14:15Z|web1|sshd|412|Accepted publickey");
    expect("<22>2024-03-10T12:59:59.003+01:00 mx postfix/smtpd[9]: connect",
           "2024-03-10T11:59:59.003Z|mx|postfix/smtpd|9|connect");
    expect("<13>Mar 09 22:14:15 web1 root:  indented", "2024-03-09T21:14:15Z|web1|root|| indented");
    expect("Mar 9 22:14:15 2001:db8::1 kernel: [1.5] up",
           "2024-03-09T21:14:15Z|2001:db8::1|kernel||[1.5] up");
    /* BusyBox: no host */
    expect("<30>Mar 10 12:17:42 chronyd[1119]: Selected",
           "2024-03-10T11:17:42Z|" SENDER "|chronyd|1119|Selected");
    expect("<30>Mar 10 12:17:42 udhcpc: lease of 1 h",
           "2024-03-10T11:17:42Z|" SENDER "|udhcpc||lease of 1 h");
    expect("<30>Mar 10 12:17:42 rebooting", "2024-03-10T11:17:42Z|" SENDER "|||rebooting");
    /* Junos, ESXi, Palo Alto, ArcSight's format, Huawei, H3C */
    expect("<28>Mar 10 12:00:01  mx1 mib2d[1426]: SNMP_TRAP_LINK_DOWN: ifIndex 5",
           "2024-03-10T11:00:01Z|mx1|mib2d|1426|SNMP_TRAP_LINK_DOWN: ifIndex 5");
    expect("<167>2024-03-10T11:01:51.316Z esx0 Hostd: verbose hostd[24] [Originator@6876 sub=A]",
           "2024-03-10T11:01:51.316Z|esx0|Hostd||verbose hostd[24] [Originator@6876 sub=A]");
    expect("<14>Mar 10 12:00:01 PA-220 1,2024/03/10 12:00:01,0128,TRAFFIC",
           "2024-03-10T11:00:01Z|PA-220|||1,2024/03/10 12:00:01,0128,TRAFFIC");
    expect("<14>Mar 10 12:00:01 fw CEF:0|Maker|Wall|1", "2024-03-10T11:00:01Z|fw|||CEF:0|Maker|Wall|1");
    expect("<189>Mar 10 2024 18:31:02+07:00 gw1 %%01SHELL/5/LOGIN(s)[3]:in",
           "2024-03-10T11:31:02Z|gw1|||%%01SHELL/5/LOGIN(s)[3]:in");
    expect("<189>Mar 10 12:31:02 2023 sw2 %%10IFNET/3/PHY_UPDOWN: up",
           "2023-03-10T11:31:02Z|sw2|||%%10IFNET/3/PHY_UPDOWN: up");
    expect("<13>2024 Mar 10 11:31:02 UTC sw3 lldpd[7] new neighbor",
           "2024-03-10T11:31:02Z|sw3|lldpd|7|new neighbor");
    /* Cisco ASA, with and without a device id; a counter of IOS after a relay's header */
    expect("<166>Mar 10 2024 12:33:47 asa1 : %ASA-6-302013: Built",
           "2024-03-10T11:33:47Z|asa1|||%ASA-6-302013: Built");
    expect("<166>Mar 10 2024 12:33:47: %ASA-6-302013: Built",
           "2024-03-10T11:33:47Z|" SENDER "|||%ASA-6-302013: Built");
    expect("<189>Mar 10 12:33:47 r1 115611: %SYS-5-RESTART",
           "2024-03-10T11:33:47Z|r1|||115611: %SYS-5-RESTART");
}

static void no_header_without_a_time(void **state) {
    expect_whole("<38>User signed in to the appliance. User: admin.");
    expect_whole("<189>83: *Mar  1 00:20:10.663: %SYS-5-CONFIG_I: Configured from console");
    expect_whole("<188>1797: core1: 0089: Mar 10 12:23:27.833 CET: %LINK-3-UPDOWN: Interface Gi0/1");
    expect_whole("<189>Mar 10 12:23:27 CET: %SYS-5-CONFIG_I: Configured");
    expect_whole("<187>: 2024 Mar 10 11:27:28 GMT: %AUTHPRIV-3-SYSTEM_MSG: failed");
    expect_whole(
        "<149>123: edge1 RP/0/RSP1/CPU0:Mar 10 11:08:30.941 UTC: bgp[1051]: %ROUTING-BGP-5-MAXPFX : 100");
    expect_whole("<189>date=2024-03-10 time=12:05:36 devname=\"fg1\" logid=\"0000000013\" type=\"traffic\"");
    expect_whole("dhcp,info defconf assigned 192.0.2.20");
    expect_whole("<13>May the 4th be with you");
    expect_whole("<13>Mar 10 25:00:00 h a: no such hour");
    expect_whole("<13>Mar 10 12:00:001 h a: one digit more");
}

static void years_and_summer_time(void **state) {
    expect_at(INT64_C(1704067205000), "Dec 31 23:59:59 h x", "timestamp", "2023-12-31T22:59:59Z");
    expect_at(INT64_C(1704063595000), "Jan  1 00:00:01 h x", "timestamp", "2023-12-31T23:00:01Z");
    expect_at(NOW_MS, "Feb 29 12:00:00 h x", "timestamp", "2024-02-29T11:00:00Z");
    expect_at(NOW_MS, "Jul  1 12:00:00 h x", "timestamp", "2024-07-01T10:00:00Z");
    expect_at(NOW_MS, "Oct  1 12:00:00 h x", "timestamp", "2023-10-01T11:00:00Z");
    expect_at(NOW_MS, "Mar 31 03:00:00 h x", "timestamp", "2024-03-31T01:00:00Z");
    expect_at(NOW_MS, "1969-12-31T23:59:59.000001Z h x", "timestamp", "1969-12-31T23:59:59.000001Z");

    /* One second after the clocks were put back. */
    expect_at(INT64_C(1729990801000), "Oct 27 02:59:59 h x", "timestamp", "2024-10-27T00:59:59Z");
    expect_at(INT64_C(1729990801000), "Oct 27 02:00:01 h x", "timestamp", "2024-10-27T01:00:01Z");
}

/* Gives the stream in pieces of `step` bytes, and lists the frames. A part is its number and its length. */
static void expect_frames_by(int32_t step, struct kstr stream, const char *wanted) {
    struct syslog_framer framer = {0};
    struct syslog_frame frame;
    struct kstr held = {stream.s, 0};
    struct strbuf got;

    strbuf_init(&got, 1 << 20);
    for (bool has_ended = false; !has_ended;) {
        int32_t left = (int32_t)(stream.s + stream.len - held.s) - held.len;
        has_ended = !left;
        held.len += left < step ? left : step;

        while (syslog_framer_next(&framer, &held, has_ended, &frame)) {
            if (frame.part || frame.text.len > 100)
                strbuf_addf(&got, "%d:%d|", (int)frame.part, frame.text.len);
            else
                strbuf_addf(&got, "%.*s|", frame.text.len, frame.text.s);
        }
        assert_true(held.len <= SYSLOG_FRAME_MAX);
    }
    assert_int_equal(held.len, 0);
    assert_string_equal(strbuf_str(&got), wanted);
    strbuf_free(&got);
}

static void expect_frames(struct kstr stream, const char *wanted) {
    for (int32_t step = 1; step <= stream.len; step++) expect_frames_by(step, stream, wanted);
}

static void framing(void **state) {
    expect_frames(KSTR("<1>a\n\n<2>b\r\n<3>c"), "<1>a|<2>b|<3>c|");
    expect_frames(KSTR("6 <1>a\nb5 <2>c\n4 <3>d\n5 plain<4>e\n"), "<1>a\nb|<2>c|<3>d|plain|<4>e|");
    expect_frames(KSTR("404 not found\n2024-03-10 up\n7: x\n0 <1>\n12"),
                  "404 not found|2024-03-10 up|7: x|0 <1>|12|");
    expect_frames(KSTR("<1>a\0<2>b\0"), "<1>a|<2>b|");
    expect_frames(KSTR("50 <1>cut short"), "<1>cut short|");
    expect_frames(KSTR("12345678901 <1>a\n"), "12345678901 <1>a|");
}

static void expect_long(const char *before, size_t n, const char *after, const char *wanted) {
    struct strbuf stream;

    strbuf_init(&stream, 1 << 20);
    strbuf_adds(&stream, before);
    while (n--) strbuf_adds(&stream, "x");
    strbuf_adds(&stream, after);

    expect_frames_by(4096, (struct kstr){stream.s, (int32_t)stream.len}, wanted);
    expect_frames_by(65536, (struct kstr){stream.s, (int32_t)stream.len}, wanted);
    strbuf_free(&stream);
}

static void long_messages_come_in_parts(void **state) {
    expect_long("", 65536, "\n<1>a\n", "0:65536|<1>a|");
    expect_long("", 65536, "5 <1>a\n<2>b", "1:65536|2:6|<2>b|");
    expect_long("", 65535, "\xc3\xa9\n", "1:65535|2:2|");
    expect_long("65536 <1>", 65533, "4 <2>b", "0:65536|<2>b|");
    expect_long("140000 <1>", 139997, "4 <2>b", "1:65536|2:65536|3:8928|<2>b|");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_members),
        cmocka_unit_test(priorities),
        cmocka_unit_test(rfc5424),
        cmocka_unit_test(structured_data),
        cmocka_unit_test(rfc3164),
        cmocka_unit_test(no_header_without_a_time),
        cmocka_unit_test(years_and_summer_time),
        cmocka_unit_test(framing),
        cmocka_unit_test(long_messages_come_in_parts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
