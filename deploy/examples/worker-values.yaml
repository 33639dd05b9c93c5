# Values for charts/quorate: three voters, and a worker in three Pods. Only the leader runs it, is Ready, and gets the
# traffic of the Service RELEASE-quorate-leader. Put your own image, command and port under `work`.
bundledVoters: {enabled: true}
election: orders
replicas: 3
mode: exec
readiness: leader
work:
  image: {repository: docker.io/library/busybox, tag: "1.36.1"}
  command: [sh, -c, 'hostname >/tmp/index.html && exec httpd -f -p 8080 -h /tmp']
  ports: [{name: web, containerPort: 8080}]
  readinessProbe: {httpGet: {path: /, port: web}, periodSeconds: 2}

# The worker does not run as root, and its root filesystem is read-only. `work.securityContext` changes both.
extraVolumes: [{name: tmp, emptyDir: {}}]
extraVolumeMounts: [{name: tmp, mountPath: /tmp}]

# With a monitor, Prometheus stores only the series that the alerts and the dashboard's overview need.
storedSeries: essential
