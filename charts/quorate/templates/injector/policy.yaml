{{- if include "quorate.hasAdmissionPolicies" . }}
{{- $name := include "quorate.injectorClusterScopedName" . }}
{{- $keepAfterUninstall := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" | toYaml -}}
{{- $command := include "quorate.commandExpression" . -}}
# Refuses a labelled Pod that no injector has seen: in a namespace that is not listed, or after an uninstall, which keeps it.
# `has_candidate` in crates/program/inject/src/guard.rs has the same rule.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.injectorLabels" . | nindent 4 }}
  annotations: {{- $keepAfterUninstall | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector:
      matchExpressions:
        - {key: quorate.dev/inject, operator: Exists}
        - {key: quorate.dev/inject, operator: NotIn, values: [disabled]}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE], scope: Namespaced}
  variables:
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: record
      expression: object.metadata.?annotations[?'quorate.dev/injected'].orValue('')
    - name: isOfChart
      expression: "'quorate.dev/configuration' in variables.annotations"
    - name: hasGuardingContainer
      expression: >-
        object.spec.containers.exists(c, [
        {{- $command | nindent 8 }}
        ].exists(command, command == 'run' && c.name == 'quorate' && variables.isOfChart ||
        command == 'exec' && (size(object.spec.containers) == 1 || c.command[0] == '/opt/quorate/quorate' &&
        (variables.record.matches(r'"container"\s*:\s*"' + c.name + '"') || c.name == 'work' && variables.isOfChart))))
    - name: hasGuardingSidecar
      expression: >-
        object.spec.?initContainers.orValue([]).exists(c, c.?restartPolicy.orValue('') == 'Always' && [
        {{- $command | nindent 8 }}
        ].exists(command, command in ['run', 'agent'] && c.name == 'quorate' && variables.record != '' ||
        command == 'run' && ('quorate.dev/' + c.name + '-configuration') in variables.annotations))
    # What the injector of 0.9.0 leaves alone. Another team may run that in a namespace that this release does not serve.
    - name: mayHaveCandidate
      expression: >-
        object.spec.containers.exists(c, c.name == 'quorate' ||
        (c.?command.orValue([]) + c.?args.orValue([])).join(' ').matches('(^|[ /])quorate exec( |$)')) ||
        object.spec.?initContainers.orValue([]).exists(c, c.name == 'quorate' && c.?restartPolicy.orValue('') == 'Always')
    - name: hasCandidate
      expression: >-
        variables.hasGuardingContainer || variables.hasGuardingSidecar ||
        !(request.namespace in {{ include "quorate.servedNamespaces" . }}) && variables.mayHaveCandidate
  validations:
    - expression: variables.hasCandidate || object.metadata.labels['quorate.dev/inject'] == 'enabled'
      message: >-
        the label quorate.dev/inject must have the value enabled or disabled
    - expression: variables.hasCandidate
      messageExpression: >-
        'this pod has the label quorate.dev/inject, but no injector has given it a candidate, so it would work next to the ' +
        'leader. Add ' + request.namespace + ' to the value namespaces of a release of Quorate that has injector.enabled=true. ' +
        'Or remove the label, and all pods will work at once (docs/kubernetes/webhook.md)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.injectorLabels" . | nindent 4 }}
  annotations: {{- $keepAfterUninstall | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
