{{- if include "quorate.hasWorkloadPolicy" . }}
{{- $name := print "workloads." (include "quorate.injectorClusterScopedName" .) -}}
# Refuses an update that would let several pods of a singleton work: while a workload has pods, it keeps its candidate, its
# election and its key prefix. This needs no injector.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  # An error in an expression must not block the updates of a whole namespace.
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {{- include "quorate.injectorNamespaceSelector" . | nindent 6 }}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], resources: [deployments, statefulsets, daemonsets], operations: [UPDATE], scope: Namespaced}
  variables:
    {{- include "quorate.updateVariables" . | nindent 4 }}
    - name: removesCandidate
      expression: variables.elections[0] == '' && variables.elections[1] != ''
    - name: stopPods
      expression: >-
        (request.kind.kind == 'DaemonSet' ? 'delete the DaemonSet' : 'scale the workload to 0') + ', and wait until its pods are gone'
  validations:
    # The strategy Recreate keeps old and new pods apart, but after a removal all new pods work.
    - expression: >-
        !variables.hasPods || dyn(object).spec.?replicas.orValue(1) == 0 || variables.keepsElection ||
        !variables.isUnderWorkloadPolicy || !variables.keepsOldPods && !variables.removesCandidate
      # With the default, Invalid, `kubectl apply --force` would delete the workload and create it anew.
      reason: Forbidden
      messageExpression: >-
        (variables.removesCandidate ? "this update removes Quorate's candidate, so every pod would work. " :
        'the running pods ' + (variables.elections[1] == '' ? 'have no candidate' :
        variables.elections[0] == variables.elections[1] ? 'have another key prefix than the new ones' :
        'are in the election ' + variables.elections[1] + ', and the new ones in ' + variables.elections[0]) +
        ', so they would work next to the new leader. ') +
        (variables.elections[1] == '' ? 'First ' + variables.stopPods + '. Then repeat the whole apply' :
        size(variables.injectedContainers[1]) > 0 ? 'Repeat the whole apply through `quorate inject` with its usual flags' :
        'Repeat the whole apply with the label quorate.dev/inject and the former annotations in the pod template') +
        ', because other objects, such as the Service, may have been applied already' +
        (variables.elections[1] == '' ? '' : '. If you intend this change, first ' + variables.stopPods) +
        ' (docs/reference/inject.md#the-workload-policy)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
