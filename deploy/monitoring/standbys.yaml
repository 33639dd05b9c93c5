# With leader readiness, healthy standbys are not Ready. These rules find them, so that alertmanager.yaml can inhibit the alerts
# of kube-prometheus-stack about them. Apply this once for a cluster, after alertmanager.yaml.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: quorate-standbys
  labels: {release: prometheus} # whatever the ruleSelector of your Prometheus asks for
spec:
  groups:
    - name: quorate-standbys
      rules:
        # A pod whose candidate could take over, and whose only unready container is that of the candidate. With the default
        # readiness that container would be ready. Native sidecars are init containers. These joins ignore `cluster`, which only some
        # of the series may have. So the last part leaves out a pod's name that several clusters of one store use.
        - record: quorate:unready_standby
          expr: |
            namespace_workload_pod:kube_pod_owner:relabel
            and on (namespace, pod) (
              quorate_set_able > 0 unless quorate_set_led > 0 unless quorate_revision_failed == 1
              and on (namespace, pod, container) (kube_pod_container_status_ready == 0 or kube_pod_init_container_status_ready == 0)
            )
            and on (namespace, pod)
            count by (namespace, pod) (
              max by (namespace, pod, container) (kube_pod_container_status_ready or kube_pod_init_container_status_ready) == 0
            ) == 1
            unless on (namespace, pod) count by (namespace, pod) (
              group by (cluster, namespace, pod) (namespace_workload_pod:kube_pod_owner:relabel{cluster!=""})
            ) > 1
        # How many Ready pods each workload lacks, once it has created all pods of its newest revision. This is recorded so that it has
        # the same label `cluster` as the series above, also under a ruler that adds its own.
        - record: quorate:unavailable_pods
          expr: |
            max by (cluster, namespace, deployment) (
              (kube_deployment_spec_replicas == kube_deployment_status_replicas_updated)
                - kube_deployment_status_replicas_available
            )
            or max by (cluster, namespace, statefulset) (
              (kube_statefulset_replicas == kube_statefulset_status_replicas_updated)
                - kube_statefulset_status_replicas_ready
            )
            or max by (cluster, namespace, daemonset) (
              (kube_daemonset_status_desired_number_scheduled == kube_daemonset_status_updated_number_scheduled)
                - kube_daemonset_status_number_available
            )
        # How many such standbys each workload has.
        - record: quorate:standby_pods
          expr: |
            count by (cluster, namespace, deployment) (
              label_replace(quorate:unready_standby{workload_type="deployment"}, "deployment", "$1", "workload", "(.+)")
            )
            or count by (cluster, namespace, statefulset) (
              label_replace(quorate:unready_standby{workload_type="statefulset"}, "statefulset", "$1", "workload", "(.+)")
            )
            or count by (cluster, namespace, daemonset) (
              label_replace(quorate:unready_standby{workload_type="daemonset"}, "daemonset", "$1", "workload", "(.+)")
            )
        # The standbys, and each workload that lacks no Ready pods but them. In a store of one cluster, the last part ignores the label
        # `cluster`, which the stack's value `defaultRules.additionalRuleLabels` adds to only one side of the comparison.
        - record: quorate:unready_by_design
          expr: |
            max by (cluster, namespace, pod) (quorate:unready_standby)
            or max by (cluster, namespace, deployment, statefulset, daemonset) (quorate:standby_pods)
              >= max by (cluster, namespace, deployment, statefulset, daemonset) (quorate:unavailable_pods)
            or max by (cluster, namespace, deployment, statefulset, daemonset) (quorate:standby_pods)
              >= ignoring (cluster) group_left () max by (namespace, deployment, statefulset, daemonset) (quorate:unavailable_pods)
              and on () count(group by (cluster) (kube_pod_container_status_ready)) == 1
        # The inhibited alerts keep firing during a failover, so this one has to outlast it. They wait 15 minutes themselves, so a real
        # fault is reported no later than without Quorate.
        - alert: QuorateStandby
          expr: last_over_time(quorate:unready_by_design[10m])
          labels: {severity: none}
          annotations:
            summary: Standbys are not Ready, as leader readiness intends.
            description: This alert only inhibits others, and should notify nobody (docs/kubernetes/readiness-and-traffic.md#alerts-about-unready-standbys).
