"""The schema registry's rules and bounds. Each row has a request, its body if it has one, and the response or the error code."""
from tests.harness.penstock import Broker, run
from tests.harness.schemas import Schemas, avro_record

INT_MAX = 2**31 - 1
OK = 0
INT = {"schema": '"int"'}


def check(*rows: tuple) -> None:
    for request, *body, expected in rows:
        method, path = request.split()
        error, found = api.request(method, path, *body)
        if not error and method == "POST" and path.startswith("/subjects/"):
            found = {"id": found["id"]}
        assert (error if isinstance(expected, int) else found) == expected, (request, body, error, found)


def fields_and_names_have_types_and_bounds() -> None:
    number = api.register("f", '"int"')
    reference = {"name": "n", "subject": "f", "version": 1}
    wrong: list[dict] = [{"id": INT_MAX + 1}, {"id": -INT_MAX - 2}, {"id": "x"}, {"version": 1.5}, {"metadata": [1]}, {"ruleSet": "x"},
                         {"references": {"a": reference}}, {"references": [1, reference]}, {"references": [reference] * 1001}]
    wrong += [{"references": [{**reference, name: value}]} for name, value in (("name", 1), ("subject", 1), ("version", "x"), ("version", 2))]
    harmless: list[dict] = [{"id": str(number)}, {"id": None}, {"id": -INT_MAX - 1}, {"metadata": []}, {"ruleSet": ""}, {"schemaType": None}]
    check(*(("POST /subjects/f/versions", INT | fields, 42201) for fields in wrong),
          *(("POST /subjects/f/versions", INT | fields, {"id": number}) for fields in harmless),
          ("POST /subjects/f/versions", {**INT, "id": INT_MAX}, 42207),
          ("POST /subjects/%s/versions" % ("x" * 1024), INT, OK),
          ("GET /subjects/f/versions/-1", OK),
          ("GET /subjects/f/versions/%d" % INT_MAX, 40402),
          *(("GET /subjects/f/versions/%s" % text, 42202) for text in (-2, "1x", INT_MAX + 1)),
          *(("GET /schemas/ids/%d%s" % (number + wrap, rest), 40403) for wrap in (2**32, -2**32) for rest in ("", "/schema", "/subjects", "/versions")))


def lists_are_filtered_and_paged() -> None:
    ids = [api.register("list", avro_record("L", n=n), metadata={"properties": {"a": "x", "n": str(n)}}) for n in range(1, 5)]
    api.do("DELETE", "/subjects/list/versions/4")
    pages = {"limit=0": [1, 2, 3], "limit=-1": [1, 2, 3], "limit=x": [1, 2, 3], "offset=1&limit=1": [2], "offset=3": [], "offset=2&deleted=true": [3, 4],
             "deletedOnly=true": [4]}
    for query, numbers in pages.items():
        assert api.get("/subjects/list/versions?" + query) == numbers, query
    for query, numbers in (pages | {"latestOnly=true": [3], "latestOnly=true&deleted=true": [4]}).items():
        check(("GET /schemas?subjectPrefix=list&" + query, [api.get("/subjects/list/versions/%d?deleted=true" % number) for number in numbers]))
    check(("GET /subjects?subjectPrefix=:*:li", ["list"]),
          ("GET /subjects?limit=1", ["f"]),
          *(("GET /schemas/ids/%d/%s" % (ids[3], rest), []) for rest in ("subjects", "versions", "subjects?deleted=true&offset=1")),
          ("GET /schemas/ids/%d/subjects?deleted=true" % ids[3], ["list"]),
          ("GET /subjects/list/versions/4/schema", 40402),
          ("GET /subjects/list/versions/5/referencedby", 40402),
          ("POST /compatibility/subjects/list/versions/4", INT, 40402),
          ("POST /compatibility/subjects/list/versions/5", INT, 40402),
          ("GET /subjects/list/metadata?key=a&key=n&value=x&value=1", api.get("/subjects/list/versions/1")),
          ("GET /subjects/list/metadata?key=n&value=4", 40403),
          ("GET /subjects/list/metadata?key=n&value=4&deleted=true", OK),
          ("GET /subjects/list/metadata?key=n", 40403),
          ("GET /subjects/none/metadata", 40401))


def each_part_of_a_schema_counts_for_its_id() -> None:
    for subject, default in ("r1", 1), ("r1", 2), ("r2", 1):
        api.register(subject, avro_record("P", n=default))
    variants: list[dict] = [{"references": [{"name": name, "subject": subject, "version": version}]}
                            for name, subject, version in (("P", "r1", 1), ("Q", "r1", 1), ("P", "r1", 2), ("P", "r2", 1))]
    variants += [{field: value} for field in ("metadata", "ruleSet") for value in ({"a": 1}, {"a": 2}, {"b": 1}, {"a": 1, "b": 1}, {"a": [1]})]
    first, second = ([api.register("%s%d" % (prefix, n), '"long"', **fields) for n, fields in enumerate(variants)] for prefix in "uv")
    assert first == second and len(set(first)) == len(variants)
    assert [api.register("one", '"long"', **fields) for fields in variants[:9]] == first[:9]
    check(("GET /subjects/r1/versions/1/referencedby", first[:2]), ("GET /subjects/r1/versions/1/referencedby?offset=1", first[1:2]))


def a_subject_inherits_the_settings_that_it_lacks() -> None:
    check(*(("PUT /config/s", body, 42203) for body in ({}, {"normalize": 1}, {"compatibility": "FUL"}, {"compatibility": "x", "normalize": True},
                                                        {"compatibility": "FULL", "overrideRuleSet": {"a": 1}})),
          ("DELETE /config/s", 40401),
          ("PUT /config", {"compatibility": "FULL", "normalize": True}, OK),
          ("GET /config/s?defaultToGlobal=true", {"compatibilityLevel": "FULL", "normalize": True}),
          ("PUT /config/s", {"compatibility": "NONE", "alias": None}, OK),
          ("PUT /config/s", {"normalize": False}, {"normalize": False}),
          ("GET /config/s", {"compatibilityLevel": "NONE", "normalize": False}),
          ("DELETE /config", OK),
          ("GET /config", {"compatibilityLevel": "BACKWARD"}))


def only_an_override_beats_the_mode_of_a_subject() -> None:
    check(("DELETE /mode/m", 40401),
          ("PUT /mode", {"mode": "READONLY"}, OK),
          ("GET /mode/m?defaultToGlobal=true", {"mode": "READONLY"}),
          ("PUT /mode/m", {"mode": "readwrite"}, OK),
          ("POST /subjects/m/versions", INT, OK),
          ("PUT /mode", {"mode": "READONLY_OVERRIDE"}, OK),
          ("PUT /config/m", {"normalize": True}, 42205),
          ("DELETE /config", 42205),
          ("DELETE /subjects/m/versions/1", 42205),
          ("PUT /mode", {"mode": "READWRITE"}, OK),
          ("PUT /mode/m", {"mode": "IMPORT"}, 42205),
          ("DELETE /subjects/m", [1]),
          ("PUT /mode/m", {"mode": "IMPORT"}, OK))


def ids_and_versions_do_not_wrap() -> None:
    check(("PUT /mode/last", {"mode": "IMPORT"}, OK),
          ("POST /subjects/last/versions", {"schema": avro_record("V"), "id": 900, "version": INT_MAX}, {"id": 900}),
          ("PUT /mode/last", {"mode": "IMPORT"}, OK),
          ("DELETE /mode/last", OK),
          ("POST /subjects/last/versions", {"schema": avro_record("V", n=0)}, 42205),
          *(("PUT /next-id", {"nextId": number}, 42207) for number in (0, "x", INT_MAX + 1)),
          *(("PUT /next-id", {"nextId": number}, {"nextId": 901}) for number in (1, 900, 901)),
          ("PUT /next-id", {"nextId": INT_MAX}, OK),
          ("POST /subjects/y/versions", {"schema": avro_record("Y")}, {"id": INT_MAX}),
          ("GET /schemas/ids/%d" % INT_MAX, OK),
          ("POST /subjects/z/versions", {"schema": avro_record("Z")}, 42205),
          ("POST /subjects/z/versions", {"schema": avro_record("Y")}, {"id": INT_MAX}))


broker = Broker(http=True).start()
api = Schemas(broker)
run(fields_and_names_have_types_and_bounds, lists_are_filtered_and_paged, each_part_of_a_schema_counts_for_its_id,
    a_subject_inherits_the_settings_that_it_lacks, only_an_override_beats_the_mode_of_a_subject, ids_and_versions_do_not_wrap)
broker.stop()
