"""Checks requests and responses of the JSON API against openapi.json."""
import re

TYPES = {"object": dict, "array": list, "string": str, "boolean": bool, "null": type(None), "integer": int, "number": (int, float)}
# The keywords that limit a value: the type that each applies to, and its test.
LIMITS = {
    "minimum": (int, lambda value, limit: value >= limit),
    "maximum": (int, lambda value, limit: value <= limit),
    "pattern": (str, lambda value, pattern: re.search(pattern, value)),
    "required": (dict, lambda value, names: set(names) <= set(value)),
    "propertyNames": (dict, lambda value, names: all(re.search(names["pattern"], name) for name in value)),
    "dependentRequired": (dict, lambda value, needs: all(set(needs.get(name, [])) <= set(value) for name in value))}
for counted, container in {"Length": str, "Items": list, "Properties": dict}.items():
    LIMITS["min" + counted] = (container, lambda value, limit: len(value) >= limit)
    LIMITS["max" + counted] = (container, lambda value, limit: len(value) <= limit)


class Description:
    def __init__(self, document):
        self.document = document

    def resolve(self, part):
        while "$ref" in part:
            found = self.document
            for name in part["$ref"].removeprefix("#/").split("/"):
                found = found[name]
            part = found
        return part

    def objection(self, value, schema, where="value"):
        """Returns why the schema does not allow the value, or None."""
        try:
            return self.check(value, schema, where)
        except AssertionError as error:
            return error

    def check_combinations(self, value, schema, where):
        assert "not" not in schema or self.objection(value, schema["not"]), (where, value, "not", schema["not"])
        for keyword in schema.keys() & {"oneOf", "anyOf"}:
            objections = [self.objection(value, one, where) for one in schema[keyword]]
            assert objections.count(None) == 1 or keyword == "anyOf" and None in objections, (where, keyword, objections)

    def check(self, value, schema, where="answer"):
        """Stricter than JSON Schema: in a schema with a type, a field that is not described is an error."""
        schema = self.resolve(schema)
        if "enum" in schema:
            assert value in schema["enum"], (where, value)
        types = schema.get("type", [])
        types = [types] if isinstance(types, str) else types
        assert not types or any(isinstance(value, TYPES[t]) and (t == "boolean" or not isinstance(value, bool))
                                for t in types), (where, value, types)
        for keyword, (kind, holds) in LIMITS.items():
            assert keyword not in schema or not isinstance(value, kind) or holds(value, schema[keyword]), (where, value, keyword, schema[keyword])
        self.check_combinations(value, schema, where)
        if isinstance(value, list):
            for at, item in enumerate(value):
                self.check(item, schema.get("items", {}), "%s[%d]" % (where, at))
        if isinstance(value, dict) and ("properties" in schema or "additionalProperties" in schema):
            for name, item in value.items():
                described = schema.get("properties", {}).get(name, schema.get("additionalProperties", False if types else {}))
                assert described is not False, "%s.%s is not described" % (where, name)
                self.check(item, described, where + "." + name)

    def operations(self):
        for path, item in self.document["paths"].items():
            for method in ("get", "post", "put", "patch", "delete"):
                if method in item:
                    parameters = [self.resolve(p) for p in item.get("parameters", []) + item[method].get("parameters", [])]
                    yield method.upper(), path, item[method], parameters

    def check_answer(self, operation, answer, what):
        status, found = answer
        response = operation["responses"].get(str(status))
        assert response is not None or 400 <= status < 500, (what, answer)
        content = self.resolve(response or operation["responses"]["default"]).get("content")
        if content is None:
            assert found is None, (what, answer)
        elif "application/octet-stream" in content:
            assert isinstance(found, bytes), (what, answer)
        else:
            for line in found if "application/x-ndjson" in content else [found]:
                self.check(line, next(iter(content.values()))["schema"], what)
