{{- if include "quorate.hasAdmissionPolicies" . }}
{{- $name := print "hints." (include "quorate.injectorClusterScopedName" .) -}}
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
    # Annotations for the injector that are on the workload, or on a CronJob's template of Jobs, and that the pods do not get.
    - name: misplacedAnnotations
      expression: >-
        (request.kind.kind == 'CronJob' ? [dyn(object), dyn(object.spec).jobTemplate] : [dyn(object)]).map(one,
        one.?metadata.?annotations.orValue({})).map(marks, marks.filter(key, key.startsWith('quorate.dev/') &&
        !key.matches('/(inject.*|configuration|warnings)$') && marks[key] != variables.annotations[?key].orValue(''))
        .join(', ')).filter(keys, keys != '')
    - name: waitsForStandbys
      expression: >-
        request.kind.kind == 'Deployment' ?
        !(dyn(variables.spec.strategy.?rollingUpdate.?maxUnavailable.orValue('100%')) in ['99%', '100%']) :
        request.kind.kind == 'DaemonSet' ?
        dyn(variables.spec.updateStrategy.?rollingUpdate.?maxUnavailable.orValue('100%')) != '100%' :
        request.kind.kind == 'StatefulSet' &&
        (variables.spec.podManagementPolicy != 'Parallel' || variables.spec.updateStrategy.type != 'OnDelete')
    {{- include "quorate.updateVariables" . | nindent 4 }}
    # The filter has its own warnings.
    - name: needsAdvice
      expression: >-
        variables.elections[0] != '' && !('quorate.dev/injected' in variables.annotations) &&
        string(variables.annotations[?'quorate.dev/shared-election'].orValue('')).trim().lowerAscii() != 'true'
  validations:
    # `warn_of_shared_election` in crates/program/inject/src/candidate.rs has the same rule.
    - expression: >-
        !variables.needsAdvice || variables.elections[0].startsWith(request.namespace + '/') ||
        ['quorate.dev/election', 'quorate.dev/options'].exists(key, string(variables.annotations[?key].orValue('')).contains('$(POD_NAMESPACE)'))
      messageExpression: >-
        'all workloads that name the election ' + variables.elections[0] + ' have one leader, also across namespaces. If that is ' +
        'meant, add the annotation quorate.dev/shared-election: "true". Otherwise name it $(POD_NAMESPACE)/' + variables.elections[0] +
        ', after you have stopped any pods that run'
    - expression: >-
        {{- if include "quorate.hasWorkloadPolicy" . }}
        variables.isUnderWorkloadPolicy ||
        {{- end }}
        !variables.keepsOldPods || variables.elections[0] == '' || variables.keepsElection
      messageExpression: >-
        'the pods that run ' + (variables.elections[1] == '' ? 'have no candidate' :
        variables.elections[0] == variables.elections[1] ? 'have another key prefix' : 'are in the election ' + variables.elections[1]) +
        ', so during this rollout they work on, next to the new leader. To avoid that, first scale the workload to 0, and wait ' +
        'until its pods are gone'
    - expression: "!variables.needsAdvice || variables.spec.?replicas.orValue(0) != 1"
      message: >-
        with one replica no standby takes over, and the work also stops when the voters fail: give this workload 2 replicas
    - expression: variables.isLabelled || !variables.isMarkedElsewhere || 'quorate.dev/injected' in variables.annotations
      message: >-
        all pods of this workload will work at once: quorate.dev/inject: enabled has to be among the labels of its pod template
    - expression: >-
        size(variables.misplacedAnnotations) == 0 || 'quorate.dev/injected' in variables.annotations ||
        variables.templates[0].labels[?'quorate.dev/inject'].orValue('') != 'enabled'
      messageExpression: >-
        'the injector ignores ' + variables.misplacedAnnotations.join(', ') + ' there, because it reads only the annotations ' +
        'of the pod template. Move each to the template. If that changes the election, first scale the workload to 0'
    - expression: >-
        !variables.isLabelled || variables.annotations[?'quorate.dev/readiness'].orValue('') != 'leader' || !variables.waitsForStandbys
      message: >-
        with quorate.dev/readiness: leader only one pod is ever Ready, and the rollouts of this workload will hang. Use
        quorate.dev/traffic: leader instead, or change its strategy (docs/kubernetes/readiness-and-traffic.md#readiness)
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
