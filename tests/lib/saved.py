"""The same records in files as people save them, for `ottla produce` and the console's import, which must agree."""
import gzip
import json

RECORDS = [("a", "Zürich €"), ("b", 'x;y,"z"'), ("c", None), (None, "two\nlines"), ("e", "=1+1")]


def csv(separator=",", header=("key", "value"), before="", more="", end="\r\n"):
    """before: lines above the header. more: follows each record in its line."""
    def cell(text):
        if text is None:
            return ""
        return '"' + text.replace('"', '""') + '"' if set(text) & set(',;"\n') else text.replace("=", "'=")

    rows = [separator.join(map(cell, record)) + more for record in RECORDS]
    return before + end.join([separator.join(header), *rows]) + end


CSV_FILES = {name: data if isinstance(data, bytes) else data.encode() for name, data in {
    "plain": csv(end="\n"),
    "capitals": csv(header=("Key", "VALUE")),
    "semicolons": csv(";").encode("utf-8-sig"),
    "excel-unicode": csv("\t").encode("utf-16"),
    "sep": csv("|", before="sep=|\r\n"),
    "title": csv(";", before='Prices of the 5" disks;\r\n;\r\n'),
    "empty-rows": csv().replace("\r\n", "\r\n,\r\n\r\n"),
    "spaces": csv(", "),
    "empty-columns": csv(header=("key", "value", "", ""), more=",,"),
    "other-column": csv(header=("key", "value", "Comment"), more=",fine"),
    "pandas": csv(header=("key", "value", "partition"), more=",0.0"),
    "joined": csv().replace("\r\nc,", "\r\nkey,value\r\nc,"),
    "cp1252": csv(";").encode("cp1252"),
    "packed": gzip.compress(csv().encode()),
}.items()}

OBJECTS = [{"key": key, "value": value} for key, value in RECORDS]
LINES = "".join(json.dumps(x, ensure_ascii=False) + "\r\n" for x in OBJECTS)
# As /api/topics/T/messages gives them, and as a console of version 0.1.0 exports them.
OF_API = [json.dumps({"partition": 0, "offset": str(i), "key": key and {"text": key}, "value": value and {"text": value}, "headers": []})
          for i, (key, value) in enumerate(RECORDS)]

JSON_FILES = {name: data if isinstance(data, bytes) else data.encode() for name, data in {
    "lines": LINES,
    "array": json.dumps(OBJECTS),
    "indented-array": json.dumps(OBJECTS, indent=2),
    "jq": "\n".join(json.dumps(x, indent=2) for x in OBJECTS),
    "powershell": json.dumps([{"Key": key, "Value": value} for key, value in RECORDS], indent=4).replace("\n", "\r\n").encode("utf-16"),
    "other-member": json.dumps([{**x, "comment": "fine"} for x in OBJECTS]),
    "from-csv": json.dumps([{**x, "partition": "0"} for x in OBJECTS]),
    "cp1252": LINES.encode("cp1252"),
    "packed": gzip.compress(LINES.encode("utf-8-sig")),
    "old-export": "[\n" + ",\n".join(OF_API) + "\n]\n",
    "api": "\n".join(['{"progress":{"seen":0,"left":5}}', *OF_API, '{"end":"all","seen":5}']),
}.items()}

# Sheets, which give these records if the column `id` has the keys.
ORDERS = [("1", '{"id":1,"customer":"007","amount":19.99}'), ("2", '{"id":2,"customer":"12","amount":1234.50}'),
          ("3", '{"id":3,"customer":null,"amount":-1.250}')]
PLAIN = "id,customer,amount\n1,007,19.99\n2,12,1234.50\n3,,-1.250\n"
GERMAN = "id;customer;amount\r\n1;007;19,99\r\n2;12;1.234,50\r\n3;;-1,250\r\n"
SHEETS = {
    "plain": PLAIN,
    "german": GERMAN,
    "french": GERMAN.replace("1.234", "1\u202f234").replace("-", "\u2212"),
    "tabs": PLAIN.replace(",", "\t"),
    "spaces": PLAIN.replace(",", ", "),
    "grouped": PLAIN.replace("1234.50", '"1,234.50"'),
    "quoted": "".join('"' + line.replace(";", '","') + '"\n' for line in GERMAN.splitlines()),
    "title": f"Orders\n{PLAIN}",
    "title-with-commas": f"Orders, north, final\n\n{PLAIN}",
    "padded-titles": f"sep=;\nOrders;;\nExported:;31.01.2026;\n;;\n{GERMAN}",
    "group-names": f"Order,,Money\n{PLAIN}",
    "blank-lines": PLAIN.replace("\n", "\n\n,,\n"),
    "empty-columns": "".join(f",{line},,\n" for line in PLAIN.splitlines()),
    "joined": PLAIN.replace("\n2,", "\nid,customer,amount\n2,"),
}

# Format, bytes, and words that both say. Nothing of these is written.
REFUSED_FILES = [
    ("csv", b"a,1\nb,value\nc,3\n", "no header with a column"),
    ("csv", b"key,value,Value\na,1,2\n", "twice"),
    ("csv", b'key,value\na,1\nb,"2\nc,3\n', "line 3: a quote is not closed"),
    ("csv", b"key,value\na\n", "line 2: the row has 1 cell, but the header has 2"),
    ("csv", b"key,value\na,1,5\n", "line 2: the row has 3 cells"),
    ("csv", b"value,partition\na,n/a\n", "not a whole number"),
    ("csv", b"value,encoding\nabc,value=cut\n", "large"),
    ("csv", b"value\n\xc3\xa4\n\xe4\n", "save the whole file as UTF-8"),
    ("csv", b"PK\3\4" + bytes(40), "save the sheet as CSV"),
    ("json", b'[{"value":1},\n{"value":2}', "ends within"),
    ("json", b'{"value":1,"Partition":"first"}', "artition"),
    ("json", b'{"value":"ab","cut":true}', "large"),
    ("json", b'{"offset":"1","value":{"text":"ab","size":9},"headers":[]}', "large"),
    ("json", gzip.compress(LINES.encode())[:-9], "ends too early"),
    ("json", LINES.encode("utf-16")[:-1], "not valid UTF-16LE"),
]
