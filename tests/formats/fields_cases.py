"""Some fields of a record without the others. driver.c also compares them with each value that any other test decodes."""

from formats.driver import Driver, refusal
from lib.case import case, check, equal, main


@case(needs=())
def avro_skips_fields_but_checks_them():
    types = {"a": {"type": "map", "values": ["null", "string"]}, "b": {"type": "int", "logicalType": "date"}, "c": "string", "d": "double"}
    with Driver() as d:
        s = d.parse("AVRO", {"type": "record", "name": "R", "fields": [{"name": n, "type": t} for n, t in types.items()]})
        data = s.encode('{"a":{"k":"v","l":null},"b":"2024-02-29","c":"xyz","d":0.5}', plain=True)
        equal(s.fields(data, "d", "b", "missing"), '{"b":"2024-02-29","d":0.5}', "two fields")
        equal(s.fields(data), "{}", "no field")
        equal(refusal(s.fields, data.replace(b"xyz", b"xy\xff"), "b").why, "c: a string is not UTF-8", "a skipped field")


@case(needs=())
def protobuf_skips_scalars_but_finds_an_invalid_time():
    with Driver() as d:
        s = d.parse("PROTOBUF", """syntax = "proto3"; import "google/protobuf/timestamp.proto";
            message M { string user_name = 1; repeated int64 n = 2; int32 zero = 3; google.protobuf.Timestamp at = 4; }""")
        data = s.encode('{"userName":"x","n":[1,2]}')
        equal(s.fields(data, "user_name", "zero"), '{"user_name":"x","zero":0}', "a field and a default")
        equal(s.fields(data, "n"), '{"n":[1,2]}', "a list")
        too_many_nanos = b"\x22\x06\x10\x80\x94\xeb\xdc\x03"
        check("not a valid google.protobuf.Timestamp" in refusal(s.fields, data + too_many_nanos, "n").why, "an unwanted time is not checked")


@case(needs=())
def json_gives_the_tree_that_was_checked():
    with Driver() as d:
        s = d.parse("JSON", {"properties": {"b": {"type": "string"}}})
        equal(s.fields('{"a": 0.10, "b": "x"}', "a"), '{"a":0.10,"b":"x"}', "all fields")
        check("must be of type string" in refusal(s.fields, '{"a":1,"b":2}', "a").why, "an unwanted field is not checked")


main()
