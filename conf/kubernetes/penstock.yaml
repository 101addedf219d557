# One broker with a persistent volume: kubectl apply -f penstock.yaml
#
# The image comes from `make image`: load it into your registry and name it here.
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
# Each pod has its own settings. A pod that is not listed here does not start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: penstock-single
  labels:
    app: penstock
    app.kubernetes.io/instance: penstock
    app.kubernetes.io/name: penstock
data:
  penstock-0.properties: |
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
  clusterIP: None
  selector: {"app":"penstock"}
  ports:
    - {name: kafka, port: 9092}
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
    penstock/fixed-values: "secured=false replicas=1"
spec:
  replicas: 1
  serviceName: penstock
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
      containers:
        - name: penstock
          image: penstock:latest
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 100m
              memory: 256Mi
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
            - {name: DOMAIN, value: $(NAMESPACE).svc}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: "PLAINTEXT://$(POD).$(DOMAIN):9092"
            - name: KAFKA_PENSTOCK_HTTP_HOSTS
              value: "penstock.$(NAMESPACE), penstock.$(DOMAIN), $(POD).$(DOMAIN), $(POD).penstock, $(POD).penstock.$(NAMESPACE), $(POD).penstock.$(DOMAIN)"
          ports:
            - {name: kafka, containerPort: 9092}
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
          configMap: {name: penstock-single}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
