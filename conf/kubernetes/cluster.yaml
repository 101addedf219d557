# Three nodes, each a broker and a controller, with persistent volumes: kubectl apply -f cluster.yaml
#
# The image comes from `make controller image`: load it into your registry and name it here. Give each cluster its own CLUSTER_ID,
# and never change it. `replicas` may grow to 6; the further pods are only brokers. Use another namespace than for penstock.yaml.
# The cluster needs three workers to survive the loss of one. With fewer it runs, but its pods share machines.
#
# Clients start at penstock.NAMESPACE:9092. Any client that reaches that port can read and write everything, so the NetworkPolicy
# admits only the pods of this namespace. It has no effect unless your network plugin enforces such policies.
# The Helm chart sets up TLS and users; see broker/docs/operate/kubernetes.md. conf/helm/manifests.sh generates this file from the chart.
# Only the nodes may reach the ports that they use among themselves.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: penstock
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  podSelector:
    matchLabels: {"app":"penstock"}
  ingress:
    - ports: [{port: 9092}, {port: 9644}]
      from: [{"podSelector":{}}]
    - from:
        - podSelector:
            matchLabels: {"app":"penstock"}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: penstock
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {"app":"penstock"}
---
# Each pod has its own settings. A pod that is not listed here does not start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: penstock-cluster
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
data:
  penstock-0.properties: |
    node.id=0
    process.roles=broker,controller
    listeners=PLAINTEXT://:9092,CONTROLLER://:9093
  penstock-1.properties: |
    node.id=1
    process.roles=broker,controller
    listeners=PLAINTEXT://:9092,CONTROLLER://:9093
  penstock-2.properties: |
    node.id=2
    process.roles=broker,controller
    listeners=PLAINTEXT://:9092,CONTROLLER://:9093
  penstock-3.properties: |
    node.id=3
    process.roles=broker
    listeners=PLAINTEXT://:9092
  penstock-4.properties: |
    node.id=4
    process.roles=broker
    listeners=PLAINTEXT://:9092
  penstock-5.properties: |
    node.id=5
    process.roles=broker
    listeners=PLAINTEXT://:9092
  admin.properties: |
    bootstrap.servers=127.0.0.1:9092
---
# Clients start here.
apiVersion: v1
kind: Service
metadata:
  name: penstock
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  selector: {"app":"penstock"}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9644}
---
# This Service lists all pods, whether they are ready or not.
apiVersion: v1
kind: Service
metadata:
  name: penstock-nodes
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {"app":"penstock"}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 9644}
---
# A pod advertises its own Service, whose address survives a restart, so that no DNS cache is ever out of date.
apiVersion: v1
kind: Service
metadata:
  name: penstock-0
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: penstock-0}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: penstock-1
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: penstock-1}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: penstock-2
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: penstock-2}
  ports:
    - {name: kafka, port: 9092}
    - {name: controller, port: 9093}
    - {name: http, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: penstock-3
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: penstock-3}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: penstock-4
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: penstock-4}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9644}
---
apiVersion: v1
kind: Service
metadata:
  name: penstock-5
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: penstock-5}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9644}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: penstock
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
  annotations:
    penstock/fixed-values: "secured=false controllers=3 clusterId=cGVuc3RvY2sta3ViZS0wMQ"
spec:
  replicas: 3
  serviceName: penstock-nodes
  podManagementPolicy: Parallel # no node is ready without the others; an update still replaces one pod at a time
  minReadySeconds: 35
  selector:
    matchLabels: {"app":"penstock"}
  template:
    metadata:
      labels:
        app: penstock
        app.kubernetes.io/instance: penstock
        app.kubernetes.io/name: penstock
      annotations:
        prometheus.io/port: "9644"
        prometheus.io/scrape: "true"
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 300
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # a control-plane node does not count as an empty machine
          labelSelector:
            matchLabels: {"app":"penstock"}
      containers:
        - name: penstock
          image: penstock:controller
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [-c, /etc/penstock/$(POD).properties]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: DOMAIN, value: $(NAMESPACE).svc.cluster.local}
            - {name: CLUSTER_ID, value: "cGVuc3RvY2sta3ViZS0wMQ"}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: "PLAINTEXT://$(POD).$(DOMAIN):9092"
            - name: KAFKA_CONTROLLER_LISTENER_NAMES
              value: "CONTROLLER"
            - name: KAFKA_CONTROLLER_QUORUM_VOTERS
              value: "0@penstock-0.$(DOMAIN):9093,1@penstock-1.$(DOMAIN):9093,2@penstock-2.$(DOMAIN):9093"
            - name: KAFKA_DEFAULT_REPLICATION_FACTOR
              value: "3"
            - name: KAFKA_MIN_INSYNC_REPLICAS
              value: "2"
            - name: KAFKA_PENSTOCK_HTTP_HOSTS
              value: "penstock.$(NAMESPACE), penstock.$(DOMAIN), $(POD).$(DOMAIN), $(POD).penstock-nodes.$(DOMAIN)"
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: http, containerPort: 9644}
          # a node that waits for the others, or recovers after a crash, is live but not ready
          livenessProbe:
            httpGet: {path: /health/live, port: http, scheme: HTTP}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: http, scheme: HTTP}
            timeoutSeconds: 5
            periodSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/penstock}
            - {name: config, mountPath: /etc/penstock}
      volumes:
        - name: config
          configMap: {name: penstock-cluster}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
