# broker/docs/operate/kubernetes.md is the guide. `make conf` turns the comments in this file into broker/docs/reference/generated/chart-values.md.

# The name of the objects. The default is RELEASE, or RELEASE-penstock if Helm installs a dependency. It cannot change after the installation.
fullnameOverride: ""
# Names the objects RELEASE-NAME, or RELEASE if that contains NAME. Set it in a dependency, so that the names differ from those of your own chart.
# With either override, or if Helm installs a dependency, the labels app.kubernetes.io/name and app.kubernetes.io/instance select the pods. Otherwise the label app does.
nameOverride: ""
# With true, the objects are named RELEASE even if nameOverride is set. With false, the objects of a dependency are named RELEASE-penstock, or
# RELEASE-ALIAS if it has an alias. With auto, the names are those that the two values above describe.
useReleaseName: auto
# Labels for all objects and pods.
commonLabels: {}

# 1 runs a single node without Java. Otherwise the first pods are brokers and controllers, and further pods are only brokers.
replicas: 3
# The number of controllers, 3 or 5. It cannot change after the installation.
controllers: 3
# The chart prepares Services and settings for this many pods, so that `kubectl scale` works. A further pod exits. 0 means `replicas`.
maxReplicas: 0
# The cluster's id. The default is derived from the namespace and the objects' name. It cannot change after the installation.
clusterId: ""
# The DNS domain of your Kubernetes cluster. With "", the nodes advertise names that end in .svc, which the pods' search path completes.
clusterDomain: cluster.local

image:
  # The image. Unless it names a registry, global.imageRegistry comes before it.
  repository: penstock
  # The image's tag. The default is the chart's appVersion, with -controller for a cluster.
  tag: ""
  # Confirms that your own image can run a cluster, although its tag is a plain version or latest.
  hasController: false
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # The names of Secrets for the registry. The chart adds global.imagePullSecrets.
  pullSecrets: []

storage:
  # With false, the pods have no volumes, and lose their data when they are replaced. It cannot change after the installation.
  enabled: true
  # The size of each pod's volume.
  size: 10Gi
  # Above this size or share of a volume, such as 8Gi or 80%, a broker deletes its oldest records. With "", there is no limit. Give a size if the volumes share a disk, as with local-path or NFS.
  limit: ""
  # The volumes' storage class. The default is the cluster's default class.
  className: ""

resources:
  # What Kubernetes reserves for each pod.
  requests: {cpu: 500m, memory: 512Mi}
  # The most that a pod may use. Raise it together with the requests.
  limits: {memory: 2Gi}

# Turns on TLS, SCRAM and ACLs. With false, any pod can read and write everything. It cannot change after the installation.
secured: true

tls:
  # Where the certificate comes from. With `chart`, the chart creates a CA. With `certManager`, cert-manager issues the certificate. With `secret`, you supply it.
  source: chart
  # The certificate's lifetime in days. The default is 730 with the chart's CA, and 90 with cert-manager.
  days: 0
  # Further host names for the certificate.
  hosts: []
  # The issuer for the source `certManager`, such as {kind: ClusterIssuer, name: company}. The default is a CA for this release alone.
  issuerRef: {}
  # For the source `secret`, the name of your Secret with tls.crt, tls.key and ca.crt.
  secretName: ""
  # For the source `secret`, a Secret of the same form with which the nodes log in to each other. Its CA must sign nothing else. By default the chart creates it.
  nodesSecretName: ""
  # The subject of your certificate for the nodes, such as CN=kafka,O=Example. It is a super user.
  subject: ""
  # With your own CA, a cluster from chart 1.0.0 moves its nodes to an internal CA in the steps 1, 2 and 3. A new cluster begins at 3. With 0, each `helm upgrade` takes the next step.
  internalCaStep: 0

users:
  # These users get random passwords, each in a Secret RELEASE-user-NAME.
  generate: [admin]
  # The names of your own Secrets. Each key is a user, and its value is the password. The nodes follow a changed value, and delete the user of a removed key.
  secrets: []
  # The users to whom no ACL applies.
  superUsers: [admin]

# Topics in the format of `penstock apply`. Each node applies them at its start, and deletes no topic.
topics: []
# Queues in the format of `penstock apply`.
queues: []
# The settings of groups, in the format of `penstock apply`.
groups: []
# ACLs in the format of `penstock apply`. The nodes delete an ACL that they have created when you remove it here.
acls: []
# Quotas in the format of `penstock apply`.
quotas: []

# Broker options, such as {log.retention.hours: 24}. They override the chart's own options. You cannot set node.id, process.roles or listeners.
# A value has no escapes of its own, so the broker gets every backslash.
config: {}

# A continuous backup to a bucket.
backup:
  # The place of the backup, such as s3://BUCKET/PREFIX. With "", there is no backup.
  url: ""
  # The store's URL. The default is Amazon's.
  endpoint: ""
  # The bucket's region. The default is us-east-1.
  region: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. You need no Secret if the pods get a role through serviceAccount.
  secretName: ""

restore:
  # With true, a new release runs no nodes, but a Job that fills the first volume from backup.url. Set it to false after that Job.
  enabled: false
  # Further flags of `penstock restore`, such as [--download, "--at=2026-05-01T13:00"].
  flags: []

# A listener for clients outside Kubernetes, with a Service for each pod.
external:
  # NodePort or LoadBalancer. With "", there is no such listener.
  type: ""
  # With NodePort, clients reach pod N at this name or address, and at the port firstNodePort + N. It must lead to running Kubernetes nodes.
  host: ""
  # With NodePort, the port of pod 0.
  firstNodePort: 31090
  # With LoadBalancer, clients reach pod N at RELEASE-N.DOMAIN:9095. You provide these DNS names; the Services have the annotation for ExternalDNS.
  domain: ""
  # The networks that may reach the load balancers. With secured: false, it is required.
  sourceRanges: []
  # Annotations for the external Services.
  annotations: {}

racks:
  # Sets broker.rack, and spreads the pods and the replicas of new partitions over the racks. The chart creates a ClusterRole that lets the pods read the label below.
  enabled: false
  # The label of a Kubernetes node that names its rack. With racks, pods run only on nodes that have this label.
  label: topology.kubernetes.io/zone

# Objects for the Prometheus Operator.
monitoring:
  # Creates a PodMonitor, and a user for it.
  podMonitor: false
  # Creates a PrometheusRule with the alerts. They cover every cluster that your Prometheus watches, so enable them in one release only.
  rules: false
  # The labels by which your Prometheus selects these objects.
  labels: {}
  # The Secret in users.secrets that has the key `prometheus`. By default the chart generates that user.
  passwordSecret: ""

networkPolicy:
  # Closes the ports that the nodes use among themselves to other pods.
  enabled: true
  # The peers, as in a NetworkPolicy's `from`, that may reach ports 9092 and 9644. The default is all.
  clients: []

service:
  # With true, the Service at which clients start has no cluster IP.
  headless: false
  # Annotations for the Service at which clients start.
  annotations: {}

# With false, a pod stays Pending rather than share a machine with another pod of the release.
shareMachines: false
# An update waits this long after a pod has become ready, so that clients reconnect to it before the next pod stops.
minReadySeconds: 35

# The pods' security context. The default meets the restricted Pod Security level.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# Annotations for the pods.
podAnnotations: {}
# Labels for the pods.
podLabels: {}
# The labels that a pod's Kubernetes node must have.
nodeSelector: {}
# The taints that the pods tolerate.
tolerations: []
# The pods' PriorityClass.
priorityClassName: ""
# The pods' affinity. The chart adds its own rule unless shareMachines is true.
affinity: {}

serviceAccount:
  # Creates a ServiceAccount for the pods.
  create: false
  # The name of the ServiceAccount, which must exist unless the chart creates it.
  name: ""
  # Annotations for the new ServiceAccount, such as a role that may use the bucket.
  annotations: {}
# Another name for serviceAccount.name.
serviceAccountName: ""

# Further environment variables, as in a container's `env`.
extraEnv: []
# Further volumes of the pods.
extraVolumes: []
# Where the containers mount those volumes.
extraVolumeMounts: []
