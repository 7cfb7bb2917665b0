"""Texts of values for each type of pg_type (outside.py checks that none is missing). The first of a type is an ordinary one."""

OWN_TYPES = "create type mood as enum ('sad', 'ok', 'very, happy'); create domain price as numeric(7, 3); create type pair as (a int, b text)"
LARGE = "".join(f"{n * 2654435761 % 2**32:08x}" for n in range(500))  # too large and too random to stay within its row

# The types of random tables and of migrations.
COMMON = {
    "smallint": ["7", "-32768"], "int": ["1", "0", "2147483647"], "bigint": ["5", "-9223372036854775808", "9007199254740993"],
    "boolean": ["t", "f"], "real": ["0.1", "-3.4e38", "1.2345678"], "float8": ["0.30000000000000004", "1e-300", "0.5"],
    "numeric(10,2)": ["19.99", "-0.01", "0", "NaN"], "numeric(12,4)": ["1.2345", "-0.0001"], "price": ["1.5", "-9999.999"],
    "numeric": ["1.234567", "-12345678901234567890123456789.123456789", "0", "Infinity", "NaN"], "money": ["12.34", "-0.05"],
    "date": ["2026-02-28", "0044-03-15 BC", "infinity"], "time": ["13:14:15.123456", "24:00"], "time(0)": ["13:14:15", "00:00"],
    "timetz": ["13:14:15.5+02", "00:00+00"], "timestamp": ["2026-02-28 13:14:15.123456", "1969-12-31 23:59:59.999999", "-infinity"],
    "timestamp(3)": ["2026-02-28 13:14:15.123", "1900-01-01"], "timestamptz": ["2026-02-28 13:14:15.000001+02", "infinity"],
    "interval": ["00:00:01.5", "1 year 2 months 3 days", "-1 month +00:00:01"],
    "text": ["plain words", "", "it's \"so\" \\ {a,b}\t\n é 😀", "NULL", LARGE], "varchar(5)": ["abc", "007"], "char(4)": ["ab", "abcd"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"], "mood": ["ok", "very, happy"], "pair": ['(1,"a b")', "(,)"],
    "json": ['{"b": 1,  "a": [true]}', "null"], "jsonb": ["{}", '"a"', "[1.10, 1e30]"], "inet": ["10.0.0.1/8", "::1"],
    "int4range": ["[1,5)", "empty"], "point": ["(1.5,-2)"], "bytea": ["\\x00ff", "\\x"], "bit(12)": ["000000000101"], "varbit": ["101", "0010", ""],
    "int[]": ["{1,2}", "{}", "[0:1]={5,6}"], "text[]": ["{}", '{"a b","NULL",""}', '[2:2]={"q\\"\\\\"}'], "numeric(10,2)[]": ["{1.50,-2}"],
    "timestamp[]": ['{"2026-02-28 13:14:15.5"}'], "interval[]": ['{"1 month",00:00:01}'],
}  # fmt: skip

# The limits of those types, and the other built-in types.
NOT_NUMBERS = ["NaN", "Infinity", "-Infinity"]
FURTHER = {
    "real": [*NOT_NUMBERS, "-0", "1e-45"], "float8": [*NOT_NUMBERS, "-0", "5e-324", "1.7976931348623157e308"],
    "numeric": ["-Infinity", "1e300", "1e-300"], "numeric(4,-2)": ["1200", "-999900"], "numeric(2,5)": ["0.00012"], "numeric(20)": ["1234", "-1"],
    "money": ["-92233720368547758.08", "92233720368547758.07"], "date": ["4713-01-01 BC", "5874897-12-31", "-infinity"],
    "timetz": ["24:00+00", "23:59:59.999999-15:59"], "timestamp": ["4713-01-01 BC", "294276-12-31 23:59:59.999999", "infinity"],
    "timestamp(3)": ["infinity", "-infinity", "0001-12-31 23:59:59.999 BC"], "timestamptz(0)": ["2026-02-28 13:14:15+02"],
    "timestamptz": ["4713-01-01 00:00+00 BC", "294276-12-31 23:59:59+00", "-infinity"], "interval year to month": ["1 year 2 months"],
    "interval": ["178000000 years", "-2562047788:00:54.775807", "-00:00:00.000001", "1 day", "24:00:00"], "interval(2)": ["00:00:01.25"],
    "json": ['"\\u0000"', '{"a": 1, "a": 2}', "1e999"], "jsonb": ["null", "12345678901234567890.5"], "point": ["(NaN,Infinity)", "(-0,1e-300)"],
    "bit(1)": ["1", "0"], "varbit(1)": ["1", "0", ""], "varbit(5)": ["10101", "11", "00"], "bytea": ["\\x5c78"], "char(4)": ["", " a"],
    "int[]": ["{{1,2},{3,4}}", "{NULL}"], "text[]": ["{{a},{NULL}}"], "varchar": ["a ", ""], "bpchar": ["a"],
    '"char"': ["a", "", "\\377"], "name": ["a name", ""], "refcursor": ["a cursor"], "oid": ["1", "4294967295"], "xid": ["1", "4294967295"],
    "xid8": ["1", "18446744073709551615"], "cid": ["1"], "tid": ["(1,2)"], "int2vector": ["1 2", ""], "oidvector": ["1 2"], "pg_lsn": ["1/A"],
    "txid_snapshot": ["10:20:14,15"], "pg_snapshot": ["10:20:"], "aclitem": ["ottla=r/ottla"], "xml": ["<a>é</a>", "text <b/> and more", ""],
    "lseg": ["[(1,2),(3,4.5)]"], "path": ["[(1,2),(3,4)]", "((0.1,0.30000000000000004))"], "box": ["(3,4),(1,2)"], "line": ["{1,-1,0}"],
    "polygon": ["((0,0),(1,1),(1,0))"], "circle": ["<(1,2),3>"], "cidr": ["10.0.0.0/8", "::/0"], "macaddr": ["08:00:2b:01:02:03"],
    "macaddr8": ["08:00:2b:01:02:03:04:05"], "tsvector": ["'a b':1A 'it''s':2", ""], "tsquery": ["'a' & !'b':*"], "jsonpath": ['$."a"[*]?(@ > 1)'],
    "regproc": ["now", "-"], "regprocedure": ["abs(integer)"], "regoper": ["||/"], "regoperator": ["+(integer,integer)"], "regclass": ["pg_class"],
    "regtype": ["integer", "mood"], "regconfig": ["english"], "regdictionary": ["simple"], "regnamespace": ["pg_catalog"], "regrole": ["ottla"],
    "regcollation": ['"C"'], "int8range": ["[1,9223372036854775807)", "(,)"], "numrange": ["[1.50,2]", "(,NaN)"],
    "daterange": ["[2026-02-01,2026-03-04)", "[-infinity,infinity]"], "tsrange": ['["2026-02-01 13:14:15.5",)'],
    "tstzrange": ['["2026-02-01 13:14:15+02",infinity)'], "int4multirange": ["{[1,3),[5,7)}", "{}"], "int8multirange": ["{(,3)}"],
    "nummultirange": ["{[1.5,2.50]}"], "datemultirange": ["{[2026-02-01,2026-03-04)}"], "tsmultirange": ["{[2026-02-01,2026-03-04)}"],
    "tstzmultirange": ["{[2026-02-01,2026-03-04)}"], "information_schema.cardinal_number": ["1"], "information_schema.character_data": ["a"],
    "information_schema.sql_identifier": ["a"], "information_schema.time_stamp": ["2026-02-28 13:14:15.25+02"],
    "information_schema.yes_or_no": ["YES"],
}  # fmt: skip

OF_EXTENSIONS = {
    "citext": {"citext": ["Mixed", ""]}, "cube": {"cube": ["(1, 2),(3, 4.5)"]}, "dblink": {"dblink_pkey_results": ["(1,a)"]},
    "earthdistance": {"earth": ["(6378168, 0, 0)"]}, "hstore": {"hstore": ['a=>1, "b c"=>NULL', "", '"q\\""=>"\\\\ é", "{"=>">"']},
    "intarray": {"query_int": ["1 & ( 2 | 3 )"]}, "lo": {"lo": ["16400"]}, "seg": {"seg": ["1.50 .. 2", "<5"]},
    "ltree": {"ltree": ["a.b", ""], "lquery": ["*.a.*{1,2}"], "ltxtquery": ["a & !b*"]},
    "isn": {"ean13": ["978-0-393-04002-9"], "isbn13": ["978-0-393-04002-9"], "isbn": ["0-393-04002-X"], "ismn13": ["979-0-2306-7118-7"],
            "ismn": ["M-2306-7118-7"], "issn13": ["977-1436-452-00-8"], "issn": ["1436-4522"], "upc": ["220356483481"]},
    "tablefunc": {"tablefunc_crosstab_2": ["(a,b,)"], "tablefunc_crosstab_3": ["(a,b,,d)"], "tablefunc_crosstab_4": ['(a,b,,d,"")']},
}  # fmt: skip

EXTENSION_OF = {kind: extension for extension, kinds in OF_EXTENSIONS.items() for kind in kinds}
VALUES = {kind: COMMON.get(kind, []) + FURTHER.get(kind, []) for kind in COMMON | FURTHER}
VALUES |= {kind: texts for kinds in OF_EXTENSIONS.values() for kind, texts in kinds.items()}
