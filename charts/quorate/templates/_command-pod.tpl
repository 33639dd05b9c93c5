{{/* The `spec` of a Pod that runs one command with the candidates' configuration. Takes the root, the container's name, and its
arguments as YAML. */}}
{{- define "quorate.commandPod" -}}
{{- with first . -}}
restartPolicy: Never
serviceAccountName: {{ include "quorate.serviceAccount" . }}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with include "quorate.everyPod" . }}
{{- . | trim | nindent 0 }}
{{- end }}
{{- with include "quorate.resolving" . }}
{{- . | trim | nindent 0 }}
{{- end }}
securityContext: {{- include "quorate.candidatePodSecurity" . | nindent 2 }}
containers:
  - name: {{ index $ 1 }}
    image: {{ include "quorate.image" (list . .Values.image .Chart.AppVersion) }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    args: {{ last $ }}
    resources: {{- include "quorate.resources" . | nindent 6 }}
    securityContext: {{- include "quorate.candidateSecurity" (list . dict) | nindent 6 }}
    volumeMounts:
      - {name: configuration, mountPath: /etc/quorate, readOnly: true}
      {{- range $directory, $_ := include "quorate.secrets" . | fromYaml }}
      - {name: {{ $directory }}, mountPath: /etc/quorate-secrets/{{ $directory }}, readOnly: true}
      {{- end }}
volumes:
  - name: configuration
    configMap: {name: {{ include "quorate.fullname" . }}}
  {{- range $directory, $secret := include "quorate.secrets" . | fromYaml }}
  - name: {{ $directory }}
    secret: {secretName: {{ $secret }}, defaultMode: {{ include "quorate.secretMode" (first $) }}}
  {{- end }}
{{- end -}}
{{- end -}}

{{/* A command line that runs `quorate status --all` in such a Pod. It has the labels of `helm test`, which network policies admit. */}}
{{- define "quorate.statusCommand" -}}
{{- $name := printf "%s-status" (include "quorate.fullname" .) -}}
{{- $check := default dict .Values.check -}}
{{- $labels := merge (dict "app.kubernetes.io/component" "check") (include "quorate.selector" . | fromYaml) (include "quorate.podLabels" (list . $check.podLabels) | fromYaml) -}}
{{- $metadata := dict "labels" $labels -}}
{{- with $check.podAnnotations }}{{ $_ := set $metadata "annotations" . }}{{ end -}}
{{- $spec := include "quorate.commandPod" (list . $name "[status, --all]") | fromYaml -}}
{{- /* The default limit is for one candidate, and the list may have thousands of elections. */ -}}
{{- $limits := ((first $spec.containers).resources).limits | default dict -}}
{{- if eq (toString $limits.memory) "64Mi" }}{{ $_ := set $limits "memory" "256Mi" }}{{ end -}}
{{- /* In JSON an apostrophe can be written so that it does not end the shell's quotes. */ -}}
{{- $overrides := dict "apiVersion" "v1" "metadata" $metadata "spec" $spec | toJson | replace "'" `\u0027` -}}
{{- $kubectl := print "kubectl --namespace " .Release.Namespace -}}
{{- $delete := printf "%s delete pod %s --ignore-not-found >/dev/null" $kubectl $name -}}
{{- /* --attach gives the exit code, but misses what the Pod writes before kubectl has attached. The log has all of it. */ -}}
({{ $delete }}; {{ $kubectl }} run {{ $name }} --attach --quiet --restart=Never --image={{ (first $spec.containers).image }} --overrides='{{ $overrides }}' >/dev/null; code=$?; {{ $kubectl }} logs {{ $name }} --container {{ $name }} || code=$?; {{ $delete }}; exit $code)
{{- end -}}
