# An operator that knows nothing of Quorate, with the Lease election of client-go: one controller of Kubernetes itself.
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator}
spec:
  replicas: 0
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      containers:
        - name: operator
          image: quorate.test/redis:7.0
          command:
            - /programs/kube-controller-manager
            - --controllers=ttl-after-finished-controller
            - --secure-port=0
            - --leader-elect-resource-namespace=billing
            - --leader-elect-resource-name=operator
          resources: {requests: {cpu: 100m}}
          volumeMounts: [{name: programs, mountPath: /programs, readOnly: true}]
      volumes: [{name: programs, hostPath: {path: /run/cluster/bin}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: billing-operator}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
  - {apiGroups: [batch], resources: [jobs], verbs: [get, list, watch, delete]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: billing-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: billing-operator}
subjects: [{kind: ServiceAccount, name: default, namespace: billing}]
