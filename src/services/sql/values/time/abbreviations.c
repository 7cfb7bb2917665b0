/* The abbreviations of time zones that PostgreSQL knows by default. They mean an offset, whatever the date:
 * CET is +01 in summer too. Only those whose offset has changed over the years are looked up in a zone. */
#include "base/sort.h"
#include "services/sql/values/time/local.h"

struct abbreviation {
    char name[8];
    int16_t minutes; /* east of UTC */
    const char *zone;
};

/* In alphabetical order. */
// clang-format off
static const struct abbreviation abbreviations[] = {
    {"acdt", 630}, {"acsst", 630}, {"acst", 570}, {"act", -300}, {"acwst", 525}, {"adt", -180}, {"aedt", 660},
    {"aesst", 660}, {"aest", 600}, {"aft", 270}, {"akdt", -480}, {"akst", -540}, {"almst", 420},
    {"almt", 360}, {"amst", 0, "Asia/Yerevan"}, {"amt", -240}, {"anast", 0, "Asia/Anadyr"},
    {"anat", 0, "Asia/Anadyr"}, {"arst", 0, "America/Argentina/Buenos_Aires"},
    {"art", 0, "America/Argentina/Buenos_Aires"}, {"ast", -240}, {"awsst", 540}, {"awst", 480}, {"azost", 0},
    {"azot", -60}, {"azst", 0, "Asia/Baku"}, {"azt", 0, "Asia/Baku"}, {"bdst", 120}, {"bdt", 360},
    {"bnt", 480}, {"bort", 480}, {"bot", -240}, {"bra", -180}, {"brst", -120}, {"brt", -180}, {"bst", 60},
    {"btt", 360}, {"cadt", 630}, {"cast", 570}, {"cct", 480}, {"cdt", -300}, {"cest", 120}, {"cet", 60},
    {"cetdst", 120}, {"chadt", 825}, {"chast", 765}, {"chut", 600}, {"ckt", 0, "Pacific/Rarotonga"},
    {"clst", -180}, {"clt", 0, "America/Santiago"}, {"cot", -300}, {"cst", -360}, {"cxt", 420},
    {"davt", 0, "Antarctica/Davis"}, {"ddut", 600}, {"easst", 0, "Pacific/Easter"},
    {"east", 0, "Pacific/Easter"}, {"eat", 180}, {"edt", -240}, {"eest", 180}, {"eet", 120}, {"eetdst", 180},
    {"egst", 0}, {"egt", -60}, {"est", -300}, {"fet", 180}, {"fjst", 780}, {"fjt", 720},
    {"fkst", 0, "Atlantic/Stanley"}, {"fkt", 0, "Atlantic/Stanley"}, {"fnst", -60}, {"fnt", -120},
    {"galt", -360}, {"gamt", -540}, {"gest", 0, "Asia/Tbilisi"}, {"get", 0, "Asia/Tbilisi"}, {"gft", -180},
    {"gilt", 720}, {"gmt", 0}, {"gyt", 0, "America/Guyana"}, {"hkt", 480}, {"hst", -600}, {"ict", 420},
    {"idt", 180}, {"iot", 0, "Indian/Chagos"}, {"irkst", 0, "Asia/Irkutsk"}, {"irkt", 0, "Asia/Irkutsk"},
    {"irt", 210}, {"ist", 120}, {"jayt", 540}, {"jst", 540}, {"kdt", 600}, {"kgst", 360},
    {"kgt", 0, "Asia/Bishkek"}, {"kost", 0, "Pacific/Kosrae"}, {"krast", 0, "Asia/Krasnoyarsk"},
    {"krat", 0, "Asia/Krasnoyarsk"}, {"kst", 540}, {"lhdt", 0, "Australia/Lord_Howe"}, {"lhst", 630},
    {"ligt", 600}, {"lint", 0, "Pacific/Kiritimati"}, {"lkt", 0, "Asia/Colombo"},
    {"magst", 0, "Asia/Magadan"}, {"magt", 0, "Asia/Magadan"}, {"mart", -570},
    {"mawt", 0, "Antarctica/Mawson"}, {"mdt", -360}, {"mest", 120}, {"mesz", 120}, {"met", 60},
    {"metdst", 120}, {"mez", 60}, {"mht", 720}, {"mmt", 390}, {"mpt", 600}, {"msd", 240},
    {"msk", 0, "Europe/Moscow"}, {"mst", -420}, {"must", 300}, {"mut", 240}, {"mvt", 300}, {"myt", 480},
    {"ndt", -150}, {"nft", -210}, {"novst", 0, "Asia/Novosibirsk"}, {"novt", 0, "Asia/Novosibirsk"},
    {"npt", 345}, {"nst", -210}, {"nut", 0, "Pacific/Niue"}, {"nzdt", 780}, {"nzst", 720}, {"nzt", 720},
    {"omsst", 0, "Asia/Omsk"}, {"omst", 0, "Asia/Omsk"}, {"pdt", -420}, {"pet", -300},
    {"petst", 0, "Asia/Kamchatka"}, {"pett", 0, "Asia/Kamchatka"}, {"pgt", 600}, {"pht", 480}, {"pkst", 360},
    {"pkt", 300}, {"pmdt", -120}, {"pmst", -180}, {"pont", 660}, {"pst", -480}, {"pwt", 540}, {"pyst", -180},
    {"pyt", 0, "America/Asuncion"}, {"ret", 240}, {"sadt", 630}, {"sast", 120}, {"sct", 240},
    {"sgt", 0, "Asia/Singapore"}, {"taht", -600}, {"tft", 300}, {"tjt", 300}, {"tkt", 0, "Pacific/Fakaofo"},
    {"tmt", 0, "Asia/Ashgabat"}, {"tot", 780}, {"trut", 600}, {"tvt", 720}, {"uct", 0}, {"ulast", 540},
    {"ulat", 0, "Asia/Ulaanbaatar"}, {"ut", 0}, {"utc", 0}, {"uyst", -120}, {"uyt", -180}, {"uzst", 360},
    {"uzt", 300}, {"vet", 0, "America/Caracas"}, {"vlast", 0, "Asia/Vladivostok"},
    {"vlat", 0, "Asia/Vladivostok"}, {"volt", 0, "Europe/Volgograd"}, {"vut", 660}, {"wadt", 480},
    {"wakt", 720}, {"wast", 420}, {"wat", 60}, {"wdt", 540}, {"wet", 0}, {"wetdst", 60}, {"wft", 720},
    {"wgst", -120}, {"wgt", -180}, {"xjt", 360}, {"yakst", 0, "Asia/Yakutsk"}, {"yakt", 0, "Asia/Yakutsk"},
    {"yapt", 600}, {"yekst", 360}, {"yekt", 0, "Asia/Yekaterinburg"}, {"z", 0}, {"zulu", 0},
};
// clang-format on

bool sql_zone_abbreviation(const char *name, struct sql_zone_spec *spec) {
    size_t n = sizeof abbreviations / sizeof *abbreviations;
    const struct abbreviation *row = sorted_find(abbreviations, n, name, name);
    if (!row) return false;

    if (!row->zone) {
        *spec = (struct sql_zone_spec){.offset = row->minutes * 60};
        return true;
    }
    *spec = (struct sql_zone_spec){.abbreviation = row->name};
    return !sql_zone_load(kstr_of(row->zone), &spec->zone);
}
