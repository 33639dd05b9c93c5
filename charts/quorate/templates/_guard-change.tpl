{{/* The steps by which the voters may change while candidates run: from OLD to `OLD > NEW`, and when `quorate change-voters` has
finished, to NEW. Takes the root and the installed lists, which differ from those of the values. */}}
{{- define "quorate.guardOtherVoters" -}}
{{- $root := first . -}}
{{- $installed := splitList " > " (last .) -}}
{{- $set := include "quorate.voterSet" $root -}}
{{- $former := include "quorate.formerSet" $root -}}
{{- $stage := include "quorate.toldStage" $root -}}
{{- $asFormer := include "quorate.asFormer" (list $root (last $installed)) -}}
{{- if gt (len $installed) 1 -}}
{{- if and (not $former) (eq $set (last $installed)) -}}
{{- include "quorate.guardFinished" $root -}}
{{- else if ne ($former | default $set) (first $installed) -}}
{{- fail (printf "quorate: the voters are being changed from %s to %s. Finish that change, and upgrade once without former voters, before you begin another" (first $installed) (last $installed)) -}}
{{- else if ne $stage "prepared" -}}
{{- fail (printf "quorate: the voters are being changed from %s to %s, and a change that has begun cannot be undone or altered: upgrade with both of these lists to finish it. If `quorate status` shows the stage prepared and no `quorate change-voters` runs, it has not begun: then add voterChange.stage=prepared" (first $installed) (last $installed)) -}}
{{- end -}}
{{- else if $former -}}
{{- if ne $former (last $installed) -}}
{{- fail (printf "quorate: the former voters would be %s, and the installed voters are %s. Candidates of both lists could elect a leader: %s" $former (last $installed) $asFormer) -}}
{{- else if $stage -}}
{{- fail (printf "quorate: voterChange.stage=%s is left from an earlier change of voters: clear it" $stage) -}}
{{- end -}}
{{- else if not (include "quorate.isCorrected" (list (last $installed) $set)) -}}
{{- fail (printf "quorate: the voters are %s and would become %s. Candidates with the old and the new set could both elect a leader. To change them while candidates run, %s. Or stop all candidates (replicas=0), injected ones too, run quorate reset, then upgrade with votersChanged=iStoppedEverything. If one voter only moves to an empty server, candidates may go on: stop its old server for good, then upgrade with that value. So they may if a URL gains or loses one Sentinel or node" (last $installed) $set $asFormer) -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the second set only corrects URLs of the first that candidates refuse: none has ever run with those. Older pods may
still use the others. */}}
{{- define "quorate.isCorrected" -}}
{{- $allowed := list -}}
{{- range regexReplaceAll ` ([^ =/]+=)` (first .) "\n${1}" | splitList "\n" -}}
{{- $voter := splitn "=" 2 . -}}
{{- $url := $voter._1 | default "" -}}
{{- $allowed = append $allowed (include "quorate.isUrl" $url | empty | ternary (printf `%s=\S+` (regexQuoteMeta $voter._0)) (regexQuoteMeta .)) -}}
{{- end -}}
{{- if regexMatch (printf "^%s$" (join " " $allowed)) (last .) }}true{{ end -}}
{{- end -}}

{{/* The stage of a change, as the user has seen it in `quorate status`; usually empty. */}}
{{- define "quorate.toldStage" -}}
{{- (.Values.voterChange).stage | default "" -}}
{{- end -}}
