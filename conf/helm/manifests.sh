#!/bin/bash
# Writes the plain manifests from the chart, into conf/kubernetes or DIRECTORY: manifests.sh [DIRECTORY]
#
# People apply them over those of earlier releases. So the names, the selectors, the claim templates, the cluster id and the
# single node's headless Service must stay as they are.
set -euo pipefail
here=$(dirname "$0")
target=${1:-$here/../kubernetes}

# render VALUES: the standard input is the file's comment
render() {
    cat
    cat <<'END'
#
# Clients start at penstock.NAMESPACE:9092. Any client that reaches that port can read and write everything, so the NetworkPolicy
# admits only the pods of this namespace. It has no effect unless your network plugin enforces such policies.
# The Helm chart sets up TLS and users; see broker/docs/operate/kubernetes.md. conf/helm/manifests.sh generates this file from the chart.
END
    helm template penstock "$here/penstock" --set "secured=false,$1" --set-json 'networkPolicy.clients=[{"podSelector": {}}]' |
        sed '1d; /^# Source: /d; /^$/d; /\/\(chart\|managed-by\|version\): /d'
}

small=resources.requests.cpu=100m,resources.requests.memory=256Mi
render replicas=1,image.tag=latest,clusterDomain=,service.headless=true,$small >"$target/penstock.yaml" <<'END'
# One broker with a persistent volume: kubectl apply -f penstock.yaml
#
# The image comes from `make image`: load it into your registry and name it here.
END

render image.tag=controller,clusterId=cGVuc3RvY2sta3ViZS0wMQ,maxReplicas=6,shareMachines=true >"$target/cluster.yaml" <<'END'
# Three nodes, each a broker and a controller, with persistent volumes: kubectl apply -f cluster.yaml
#
# The image comes from `make controller image`: load it into your registry and name it here. Give each cluster its own CLUSTER_ID,
# and never change it. `replicas` may grow to 6; the further pods are only brokers. Use another namespace than for penstock.yaml.
# The cluster needs three workers to survive the loss of one. With fewer it runs, but its pods share machines.
END
