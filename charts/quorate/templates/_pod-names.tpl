{{/* Refuses a port, volume or container of the values whose name the candidates' Pod already has. The chart's own names stay as they
are, because Services find ports by name during a rollout. */}}
{{- define "quorate.validatePodNames" -}}
  {{- $pod := (include (print .Template.BasePath "/deployment.yaml") . | fromYaml).spec.template.spec -}}
  {{- $containers := concat (default list $pod.initContainers) $pod.containers -}}
  {{- $values := .Values -}}
  {{- include "quorate.validateUniqueNames" (list "volume" $pod.volumes (pick $values "extraVolumes" "volumes") ", also in its mounts") -}}
  {{- include "quorate.validateUniqueNames" (list "container" $containers (pick $values "initContainers" "extraContainers") "") -}}

  {{- $portUses := ", also in the probes and Services that use it" -}}
  {{- include "quorate.validateUniqueNames" (list "port" (first $pod.containers).ports (dict "work.ports" $values.work.ports) $portUses) -}}
  {{- /* Kubernetes accepts a port's name in two containers. But then Services, monitors and policies may take the wrong port. */ -}}
  {{- range $key, $others := pick $values "initContainers" "extraContainers" -}}
    {{- range $others -}}
      {{- $ports := concat (default list .ports) (first $pod.containers | dig "ports" list) -}}
      {{- include "quorate.validateUniqueNames" (list "port" $ports (dict (printf "the container %s of %s" .name $key) .ports) $portUses) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{/* Refuses two items of one name. Takes their kind, all items, the user's lists of them by their place in the values, and the end of the
message. */}}
{{- define "quorate.validateUniqueNames" -}}
  {{- $kind := index . 0 -}}
  {{- $items := index . 1 -}}
  {{- $lists := index . 2 -}}
  {{- $ending := index . 3 -}}
  {{- $names := list -}}
  {{- range $items }}{{ $names = append $names .name }}{{ end -}}
  {{- range $place, $list := $lists -}}
    {{- range $list -}}
      {{- if and .name (gt (sub (len $names) (len (without $names .name))) 1) -}}
        {{- fail (printf "quorate: %s has a %s named %v, and the Pod already has a %s of that name: rename yours%s" $place $kind .name $kind $ending) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
