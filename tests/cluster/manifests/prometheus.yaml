# A Prometheus operator and its Prometheus, for one namespace.
apiVersion: v1
kind: ServiceAccount
metadata: {name: monitoring}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: monitoring}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: monitoring}]
---
apiVersion: v1
kind: Pod
metadata:
  name: operator
  labels: {app.kubernetes.io/name: prometheus-operator}
spec:
  serviceAccountName: monitoring
  containers:
    - name: operator
      image: quorate.test/monitoring:1
      command:
        - operator
        - --namespaces=$(NAMESPACE)
        - --prometheus-config-reloader=quorate.test/monitoring:1
        - --config-reloader-cpu-limit=0
      env: [{name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}]
      resources: {requests: {cpu: 20m}}
---
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: {name: stack}
spec:
  image: quorate.test/monitoring:1
  serviceAccountName: monitoring
  resources: {requests: {cpu: 50m}}
  scrapeInterval: 5s
  evaluationInterval: 5s
  # The default selectors of a kube-prometheus-stack whose Helm release has the manual's placeholder as its name.
  podMonitorSelector: {matchLabels: {release: STACK}}
  podMonitorNamespaceSelector: {}
  serviceMonitorSelector: {matchLabels: {release: STACK}}
  serviceMonitorNamespaceSelector: {}
  ruleSelector: {matchLabels: {release: STACK}}
  ruleNamespaceSelector: {}
