{{/* The expressions in CEL that the admission policies share. */}}

{{/* The command of `quorate` that the container `c` runs, such as `exec`. */}}
{{- define "quorate.commandExpression" -}}
(size(c.?command.orValue([])) > 0 ?
(c.command[0].matches('(^|/)quorate$') ? (c.command + c.?args.orValue([]) + [''])[1] : '') :
(c.name == 'quorate' || c.?volumeMounts.orValue([]).exists(mount, mount.mountPath == '/etc/quorate')) &&
size(c.?args.orValue([])) > 0 && c.args[0] != 'exec' ? c.args[0] : '')
{{- end -}}

{{/* The variables that say what an update changes for the pods of a workload. Each list has an entry for the new pod template,
and in an update a second one for the former template. Returns YAML. */}}
{{- define "quorate.updateVariables" -}}
{{- $command := include "quorate.commandExpression" . -}}
- name: templates
  expression: >-
    (oldObject == null ? [dyn(object)] : [dyn(object), dyn(oldObject)]).map(one,
    (request.kind.kind == 'CronJob' ? one.spec.jobTemplate.spec : one.spec).template).map(one, {
    'labels': dyn(one.?metadata.?labels.orValue({})),
    'annotations': dyn(one.?metadata.?annotations.orValue({})),
    'record': dyn(one.?metadata.?annotations[?'quorate.dev/injected'].orValue('')),
    'containers': dyn(one.spec.containers),
    'sidecars': dyn(one.spec.?initContainers.orValue([]).filter(c, c.?restartPolicy.orValue('') == 'Always'))})
- name: indices
  expression: "oldObject == null ? [0] : [0, 1]"
# The container with the candidate of `quorate inject`, if there is one. An apply can remove it, and leave the record behind.
- name: injectedContainers
  expression: >-
    variables.templates.map(one, one.containers.filter(c, c.?command[?0].orValue('') == '/opt/quorate/quorate' &&
    string(one.record).matches(r'"container"\s*:\s*"' + c.name + '"') &&
    {{- $command | nindent 4 }} == 'exec') +
    one.sidecars.filter(c, c.name == 'quorate' && one.record != '' &&
    {{- $command | nindent 4 }} in ['run', 'agent']))
# The election that `quorate inject` has written, or that the injector will give. Empty without a candidate, as with an agent.
# `inject` keeps the injector's label, so without an injector a plain apply has that label, and still no candidate.
- name: elections
  expression: >-
    variables.indices.map(i, [variables.templates[i]].map(one,
    size(variables.injectedContainers[i]) > 0 ?
    string(one.record).find(r'"election"\s*:\s*"[^"]*').find('[^"]*$') :
    {{ empty (include "quorate.hasInjector" .) }} || one.labels[?'quorate.dev/inject'].orValue('') != 'enabled' ||
    string(one.annotations[?'quorate.dev/agent'].orValue('')).trim().lowerAscii() == 'true' ||
    string(one.annotations[?'quorate.dev/mode'].orValue('')).trim() == 'agent' ? '' :
    string(one.annotations[?'quorate.dev/election'].orValue('')).trim() != '' ?
    string(one.annotations['quorate.dev/election']).trim() :
    '$(POD_NAMESPACE)/' + request.kind.kind.lowerAscii() + '/' + request.name
    )[0].replace('$(POD_NAMESPACE)', request.namespace))
# The containers whose variables the candidate may read. The injector's sidecar reads none of them.
- name: candidateContainers
  expression: >-
    variables.indices.map(i, [variables.templates[i]].map(one,
    size(variables.injectedContainers[i]) > 0 ? variables.injectedContainers[i] :
    one.containers.filter(c, string(one.annotations[?'quorate.dev/mode'].orValue('')).trim() != 'sidecar' &&
    (size(one.containers) == 1 || string(one.annotations[?'quorate.dev/container'].orValue(
    one.annotations[?'kubectl.kubernetes.io/default-container'].orValue(c.name))).trim() == c.name)))[0])
# The key prefix of the options, or else of the candidate's variable. Empty without either.
- name: keyPrefixes
  expression: >-
    variables.indices.map(i, [(size(variables.injectedContainers[i]) > 0 ?
    string(variables.templates[i].record).find('with the key prefix [^"]*') :
    string(variables.templates[i].annotations[?'quorate.dev/options'].orValue('')).replace('"', '').replace("'", '')
    .find(r'--key-prefix[=\s,]+[^\s,\]]+')).find(r'[^=\s,]+$')] +
    variables.candidateContainers[i].map(c,
    c.?env.orValue([]).filter(v, v.name == 'QUORATE_KEY_PREFIX').map(v, string(v.?value.orValue('?'))).join(','))
    ).map(found, (found.filter(prefix, prefix != '') + [''])[0])
- name: keepsElection
  expression: >-
    variables.elections[0] == variables.elections[1] &&
    (variables.elections[0] == '' || variables.keyPrefixes[0] == variables.keyPrefixes[1])
- name: hasPods
  expression: >-
    oldObject != null && [dyn(oldObject).?status.orValue({})].exists(status, status.?replicas.orValue(0) > 0 ||
    status.?currentNumberScheduled.orValue(0) > 0 || request.kind.kind == 'CronJob' && has(status.active))
# A Deployment scales its old pods first, whatever its strategy.
- name: keepsOldPods
  expression: >-
    variables.hasPods && (dyn(object).spec.?strategy.?type.orValue('') != 'Recreate' ||
    dyn(object).spec.replicas > dyn(oldObject).spec.replicas)
# A template does not show the election of a chart's candidate, or of a `quorate exec` that the user has written. An update
# that only has such a command before or after still adds or removes a candidate.
- name: isUnderWorkloadPolicy
  expression: >-
    request.kind.group == 'apps' && !variables.indices.exists(i, size(variables.injectedContainers[i]) == 0 &&
    [variables.templates[i]].exists(one, 'quorate.dev/configuration' in one.annotations ||
    one.sidecars.exists(c, ('quorate.dev/' + c.name + '-configuration') in one.annotations &&
    {{- $command | nindent 4 }} == 'run'))) &&
    !variables.indices.all(i, size(variables.injectedContainers[i]) == 0 && size(variables.templates[i].containers) == 1 &&
    variables.templates[i].containers.exists(c,
    {{- $command | nindent 4 }} == 'exec'))
{{- end -}}
