"""Finding one of many JSON records: by its last field, and by its key with an index."""
import json
import shutil
from urllib.parse import quote

from tests.bench.features.trial import API, COMMAND, scenario

RECORD_BYTES = 400
LOOKUPS = 20


def order(index):
    """The searched field is the last one, so that the filter has to pass all others."""
    items = [{"sku": "sku-%d" % (index * k % 9973), "count": k, "price": 9.5 * k} for k in (1, 2, 3)]
    fields = {"customer": {"name": "customer-%d" % (index % 5003), "city": "Oslo"}, "items": items, "paid": True, "note": "", "id": index}
    text = json.dumps(fields, separators=(",", ":"))
    return text.replace('""', '"%s"' % ("n" * (RECORD_BYTES - len(text)))) + "\n"


@scenario(300000, "every interface")
def searches(trial, count):
    trial.start()
    trial.command("topics", "create", "orders", "-c", "penstock.index=key")
    lines, wanted, size = "".join("order-%d\t%s" % (index, order(index)) for index in range(count)), count - 1, count * RECORD_BYTES
    trial.interface = COMMAND
    with trial.row("produce records of 400 bytes", count, starts=1, syncs=1, written=size):
        trial.command("produce", "orders", "-K", "\\t", stdin=lines)
    with trial.row("search by a field", count, starts=1, sent=size):
        found = trial.command("consume", "orders", "-o", "beginning", "-e", "--where", "id = %d" % wanted)
    assert found == order(wanted)
    if not trial.bench.options.no_peers and shutil.which("kcat") and shutil.which("jq"):
        with trial.row("search by a field", count, "kcat and jq"):
            found = trial.run("sh", "-c", "kcat -C -q -t orders -b %s -o beginning -e | jq -c 'select(.id == %d)'" % (trial.address, wanted))
        assert json.loads(found)["id"] == wanted
    keys = ["order-%d" % index for index in range(0, count, count // LOOKUPS)]
    with trial.row("20 lookups by key", count, starts=LOOKUPS, trips=LOOKUPS):
        found = [trial.command("find", "orders", key) for key in keys]
    assert all('"id":%s}' % key[6:] in text for key, text in zip(keys, found, strict=True))
    trial.interface = API
    with trial.row("20 lookups by key", count, trips=LOOKUPS):
        found = [trial.api("GET", "/topics/orders/find?key=" + key) for key in keys]
    assert all(len(page["records"]) == 1 for page in found)
    with trial.row("search by a field", count, read=size):
        found = trial.http("GET", "/api/v1/topics/orders/records?from=oldest&where=" + quote("id = %d" % wanted))
    assert found.count(b'"order-') == found.count(b'"order-%d"' % wanted) == 1, found[-300:]
