# A Prometheus for a look at alerts in a cluster that has none (README.md): it scrapes the candidates of its namespace and
# keeps nothing. Its rules are a ConfigMap `quorate-rules`, made of what the chart renders.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: prometheus
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: prometheus
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: prometheus
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: prometheus}
subjects:
  - {kind: ServiceAccount, name: prometheus}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: prometheus
data:
  prometheus.yaml: |
    global: {scrape_interval: 15s, evaluation_interval: 15s}
    rule_files: [/etc/quorate-rules/*.yaml]
    scrape_configs:
      - job_name: quorate
        kubernetes_sd_configs:
          - {role: pod, namespaces: {own_namespace: true}}
        relabel_configs:
          - {action: keep, source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], regex: candidate}
          - {action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: http}
          # The alerts need both: rules add up by Pod.
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
          - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - job_name: quorate-injected
        kubernetes_sd_configs:
          - {role: pod, namespaces: {own_namespace: true}}
        relabel_configs:
          - {action: keep, source_labels: [__meta_kubernetes_pod_label_quorate_dev_release], regex: .+}
          - {action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: quorate}
          # The Pods of a finished Job never respond again, and QuorateMetricsAbsent would not clear.
          - {action: drop, source_labels: [__meta_kubernetes_pod_phase], regex: Succeeded|Failed}
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
          - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
          - {source_labels: [__meta_kubernetes_pod_label_quorate_dev_release], target_label: quorate_dev_release}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: prometheus
  labels: {app.kubernetes.io/name: prometheus}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: prometheus}
  template:
    metadata:
      labels: {app.kubernetes.io/name: prometheus}
    spec:
      serviceAccountName: prometheus
      # It looks for Pods.
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65534, fsGroup: 65534, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: prometheus
          image: docker.io/prom/prometheus:v2.55.1
          args: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus]
          ports:
            - {name: http, containerPort: 9090}
          readinessProbe:
            httpGet: {path: /-/ready, port: http}
          resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 512Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: configuration, mountPath: /etc/prometheus, readOnly: true}
            - {name: rules, mountPath: /etc/quorate-rules, readOnly: true}
            - {name: series, mountPath: /prometheus}
      volumes:
        - name: configuration
          configMap: {name: prometheus}
        - name: rules
          configMap: {name: quorate-rules}
        - name: series
          emptyDir: {sizeLimit: 1Gi}
