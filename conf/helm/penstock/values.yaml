# broker/docs/kubernetes.md explains these values. The objects are named after the release.

# 1 runs a single node without Java. Otherwise the first pods are brokers and controllers, and further pods are only brokers.
replicas: 3
# 3 or 5. It cannot change after the installation.
controllers: 3
# The chart prepares Services and settings for this many pods, so that `kubectl scale` works. 0 means `replicas`.
maxReplicas: 0
# The default is derived from the namespace and the release. It cannot change after the installation.
clusterId: ""
# With "", the nodes advertise names that end in .svc, which the pods' search path completes.
clusterDomain: cluster.local

image:
  repository: penstock
  # The default is the chart's appVersion, with -controller for a cluster.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

storage:
  size: 10Gi
  # The default is the cluster's default class.
  className: ""

resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 2Gi}

# TLS, SCRAM and ACLs. With false, any pod can read and write everything. It cannot change after the installation.
secured: true

tls:
  # chart: the chart creates a CA. certManager: cert-manager issues the certificate. secret: `secretName` has it.
  source: chart
  # The certificate's lifetime. The default is 730 with the chart's CA, and 90 with cert-manager.
  days: 0
  # Further host names for the certificate.
  hosts: []
  # With certManager, such as {kind: ClusterIssuer, name: company}. The default is a CA for this release alone.
  issuerRef: {}
  # With secret: a Secret with tls.crt, tls.key and ca.crt, and the subject of that certificate, such as CN=kafka,O=Example.
  secretName: ""
  subject: ""

users:
  # These users get random passwords, in the Secret RELEASE-users.
  generate: [admin]
  # The names of your own Secrets. Each key is a user, and its value is the password.
  secrets: []
  superUsers: [admin]

# Topics, ACLs and quotas in the format of `penstock apply`. Each node applies them at its start, and deletes nothing.
topics: []
acls: []
quotas: []

# Broker options, such as {log.retention.hours: 24}. They override the chart's, except node.id, process.roles and listeners.
config: {}

# A continuous backup to a bucket.
backup:
  # Such as s3://BUCKET/PREFIX. With "", there is no backup.
  url: ""
  # The defaults are Amazon's server and us-east-1.
  endpoint: ""
  region: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Pods that have a role need none; see serviceAccountName.
  secretName: ""

restore:
  # With true, a new release runs no nodes, but a Job that fills the first volume from backup.url. Set it to false after that Job.
  enabled: false
  # Further flags of `penstock restore`, such as [--download, "--at=2026-05-01T13:00"].
  flags: []

# A listener for clients outside Kubernetes, with a Service for each pod.
external:
  # NodePort or LoadBalancer
  type: ""
  # With NodePort, clients reach pod N at this name or address, and at the port firstNodePort + N.
  host: ""
  firstNodePort: 31090
  # With LoadBalancer, clients reach pod N at RELEASE-N.DOMAIN:9095.
  domain: ""
  # The networks that may reach the load balancers. With secured: false, it is required.
  sourceRanges: []
  annotations: {}

# Sets broker.rack to this label of the pod's Kubernetes node, and spreads the pods over its values. It needs a ClusterRole.
racks:
  enabled: false
  label: topology.kubernetes.io/zone

# Objects for the Prometheus Operator, and the labels by which your Prometheus selects them.
monitoring:
  podMonitor: false
  rules: false
  labels: {}
  # The Secret in users.secrets that has the key `prometheus`. By default the chart generates that user.
  passwordSecret: ""

networkPolicy:
  enabled: true
  # The peers, as in a NetworkPolicy's `from`, that may reach ports 9092 and 9644. The default is all.
  clients: []

service:
  headless: false

# With false, a pod stays Pending rather than share a machine with another pod of the release.
shareMachines: false
# An update waits this long after a pod has become ready, so that clients reconnect to it before the next pod stops.
minReadySeconds: 35

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# An existing ServiceAccount for the pods, such as one whose role may use the bucket.
serviceAccountName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
