{{/* Compared with the installed release, which only a cluster knows: nothing is refused under `helm template`. */}}
{{- define "quorate.guardUpgrade" -}}
{{- $compared := dict "--election" "election" "--election-file" "elections" "--voter" "voters" "--former-voter" "formerVoters" "--key-prefix" "keyPrefix" "--trust-servers" "trustServers" "--ttl" "timing.ttl" "--preset" "timing.preset" -}}
{{- range .Values.extraArgs -}}
{{- $flag := splitList "=" . | first -}}
{{- with get $compared $flag -}}
{{- fail (printf "quorate: extraArgs has %s, where the chart cannot see a change that makes two leaders: set %s" $flag .) -}}
{{- end -}}
{{- end -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "quorate.fullname" .) -}}
{{- include "quorate.guardChange" (list . (dig "metadata" "annotations" dict $installed)) -}}
{{- end -}}

{{- define "quorate.guardChange" -}}
{{- $root := index . 0 -}}
{{- $installed := index . 1 -}}
{{- $set := include "quorate.bothSets" $root -}}
{{- $name := include "quorate.led" $root -}}
{{/* Helm refuses it as well, but only after this guard, which would speak of voters. */}}
{{- $owner := get $installed "meta.helm.sh/release-name" | default $root.Release.Name -}}
{{- $isEqual := and (eq $set (get $installed "quorate.dev/voters")) (eq $name (get $installed "quorate.dev/election")) -}}
{{- if not (or (eq $owner $root.Release.Name) $isEqual (eq $root.Values.votersChanged "iStoppedEverything")) -}}
{{- fail (printf "quorate: the objects %s belong to the release %s: set fullnameOverride, so that %s has its own" (include "quorate.fullname" $root) $owner $root.Release.Name) -}}
{{- end -}}
{{- with get $installed "quorate.dev/voters" -}}
{{- if and (ne . $set) (ne $root.Values.votersChanged "iStoppedEverything") -}}
{{- include "quorate.guardOtherVoters" (list $root .) -}}
{{- end -}}
{{- end -}}
{{- if get $installed "quorate.dev/voters" -}}
{{- $before := get $installed "quorate.dev/trust-servers" | default "none" -}}
{{- $trust := include "quorate.trust" $root | default "none" -}}
{{- if and (ne $before $trust) (ne $root.Values.votersChanged "iStoppedEverything") -}}
{{- fail (printf "quorate: trustServers is %s and would become %s, and candidates that differ from what the voters store take no part: stop all candidates (replicas=0), injected ones too, run quorate reset, then upgrade with votersChanged=iStoppedEverything" $before $trust) -}}
{{- end -}}
{{- end -}}
{{- with get $installed "quorate.dev/election" -}}
{{- if and (ne . $name) (ne $root.Values.votersChanged "iStoppedEverything") -}}
{{- fail (printf "quorate: the election is %s and would become %s. Candidates of both names would lead side by side: stop all candidates (replicas=0), injected ones too, then upgrade with votersChanged=iStoppedEverything" . $name) -}}
{{- end -}}
{{- end -}}
{{- $ttl := include "quorate.ttl" $root | int64 -}}
{{- with get $installed "quorate.dev/ttl-ms" -}}
{{- $before := int64 . -}}
{{- $isFar := or (gt $ttl (mul 2 $before)) (gt $before (mul 2 $ttl)) -}}
{{/* No candidate has ever run with a ttl that they refuse. */}}
{{- $hasRun := and (ge $before 1000) (le $before 600000) -}}
{{- if and $isFar $hasRun (ne $root.Values.votersChanged "iStoppedEverything") -}}
{{- fail (printf "quorate: the ttl is %d ms and would become %d ms, and candidates that differ by more than a factor of two take no part: go in steps of at most two, or stop all candidates (replicas=0), injected ones too, then upgrade with votersChanged=iStoppedEverything" $before $ttl) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* What candidates lead, which may change only while none runs. The names of a set may change: candidates give up those that are gone. */}}
{{- define "quorate.led" -}}
{{- if include "quorate.isAgent" . -}}
{{- printf "%s/ (any name)" .Values.keyPrefix -}}
{{- else -}}
{{- printf "%s/%s%s" .Values.keyPrefix (include "quorate.election" .) (empty .Values.elections | ternary "" " (several)") -}}
{{- end -}}
{{- end -}}
