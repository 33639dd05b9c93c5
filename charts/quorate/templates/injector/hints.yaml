{{- if include "quorate.hasPolicies" . }}
{{- $name := print "hints." (include "quorate.injectorClusterName" .) -}}
# Warns at `kubectl apply` of mistakes in a workload that the injector cannot correct, because it sees only Pods. It refuses nothing.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.injectorLabels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {{- include "quorate.injectorNamespaceSelector" . | nindent 6 }}
    objectSelector: {}
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], resources: [deployments, statefulsets, daemonsets], operations: [CREATE, UPDATE], scope: Namespaced}
      - {apiGroups: [batch], apiVersions: [v1], resources: [jobs, cronjobs], operations: [CREATE, UPDATE], scope: Namespaced}
  variables:
    - name: spec
      expression: "request.kind.kind == 'CronJob' ? dyn(object.spec).jobTemplate.spec : dyn(object.spec)"
    - name: isLabelled
      expression: variables.spec.template.?metadata.?labels[?'quorate.dev/inject'].hasValue()
    - name: annotations
      expression: variables.spec.template.?metadata.?annotations.orValue({})
    - name: isMarkedElsewhere
      expression: >-
        [object.metadata.?labels.orValue({}), object.metadata.?annotations.orValue({}), variables.annotations].exists(
        marks, marks[?'quorate.dev/inject'].orValue('') == 'enabled')
    - name: waitsForStandbys
      expression: >-
        request.kind.kind == 'Deployment' ?
        !(dyn(variables.spec.strategy.?rollingUpdate.?maxUnavailable.orValue('100%')) in ['99%', '100%']) :
        request.kind.kind == 'DaemonSet' ?
        dyn(variables.spec.updateStrategy.?rollingUpdate.?maxUnavailable.orValue('100%')) != '100%' :
        request.kind.kind == 'StatefulSet' &&
        (variables.spec.podManagementPolicy != 'Parallel' || variables.spec.updateStrategy.type != 'OnDelete')
  validations:
    - expression: variables.isLabelled || !variables.isMarkedElsewhere || 'quorate.dev/injected' in variables.annotations
      message: >-
        all pods of this workload will work at once: quorate.dev/inject: enabled has to be among the labels of its pod template
    - expression: >-
        !variables.isLabelled || variables.annotations[?'quorate.dev/readiness'].orValue('') != 'leader' || !variables.waitsForStandbys
      message: >-
        with quorate.dev/readiness: leader only one pod is ever Ready, and the rollouts of this workload will hang. Use
        quorate.dev/traffic: leader instead, or change its strategy (docs/cluster.md#readiness-of-the-leader-alone)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.injectorLabels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Warn]
{{- end }}
