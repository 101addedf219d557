"""Reads a broker's metrics and checks their format."""
import http.client, re

from tests.harness.manual import read

DOCUMENTED_LABELS = dict(re.findall(r"^- `(\w+)(?:\{(.*?)\})?` \(", read("broker/docs/reference/generated/metrics.md"), re.M))


def read_metrics(broker, path="/metrics"):
    connection = http.client.HTTPConnection("127.0.0.1", broker.http_port, timeout=60)
    connection.request("GET", path)
    response = connection.getresponse()
    assert response.status == 200
    return response.read().decode()


def scrape(broker, path="/metrics"):
    """Returns every sample by name and labels. Checks that each family is declared once, and is followed by its own samples with the manual's labels."""
    kinds, samples, family = {}, {}, None
    for line in read_metrics(broker, path).splitlines():
        if line.startswith("# TYPE "):
            _, _, family, kind = line.split(" ")
            assert family not in kinds, line
            kinds[family] = kind
        elif not line.startswith("# HELP "):
            name, value = re.fullmatch(r"([a-z_]+(?:\{.*\})?) (-?[0-9.]+)", line).groups()
            bare = name.split("{")[0]
            assert bare == family or kinds[family] == "histogram" and re.sub("_(bucket|sum|count)$", "", bare) == family, line
            assert name not in samples, line
            labels = [label for label in re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', name) if label != "le"]
            assert ", ".join(labels) == DOCUMENTED_LABELS.get(family), "correct conf/man/metrics.txt, and run make conf: " + line
            samples[name] = float(value)
    return samples
