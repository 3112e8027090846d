# docs/operating/kubernetes.md describes the tasks that these values serve.

image:
  repository: nexadb
  # By default the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

members:
  # Voting members: 3, 5 or 7. Change it with Helm, whose hooks change the membership.
  count: 3
  resources:
    requests: {cpu: 500m}
    limits: {memory: 2Gi}
  # With `OnDelete`, an upgrade restarts no member: a pod gets the new values when you delete it.
  updateStrategy: RollingUpdate
  # Kubernetes allows no change of these in an upgrade. The manual shows how to enlarge a volume.
  storage: {size: 20Gi, className: ""}
  # `preferred` or `required`: whether two of these pods may share a machine.
  antiAffinity: preferred
  nodeSelector: {}
  tolerations: []

replicas:
  count: 0
  # A HorizontalPodAutoscaler replaces `count`. `cpuPercent` refers to the CPU request.
  autoscaling: {enabled: false, min: 1, max: 6, cpuPercent: 70}
  resources:
    requests: {cpu: 500m}
    limits: {memory: 2Gi}
  storage: {size: 20Gi, className: ""}
  antiAffinity: preferred
  nodeSelector: {}
  tolerations: []

# The setting `memory`, as a share of a pod's limit. The page cache uses the rest.
memoryPercent: 60

# Further settings of docs/reference/configuration.md. Quote "on" and "off".
settings: {}

# etcd://HOST:PORT,...[/NAME]: releases with the same directory share one connection string.
directory: ""
# A release in this namespace whose generated users and CA this one uses too.
sharesSecretsWith: ""

auth:
  # Raise it to create users with new passwords. The earlier ones stay valid.
  generation: 1
  # Users of generations below this one are removed.
  oldestGeneration: 1
  # A Secret of yours, with admin-, app- and node-username and -password.
  existingSecret: ""
  # `certificate`: the nodes have no password. It needs tls.login, from an earlier upgrade if they run.
  nodeLogin: password
  # Gives the nodes' pods the admin's password, so that tools under `kubectl exec` run as the admin.
  adminInPods: false

tls:
  # Raise it for a new key and certificate from the same CA.
  generation: 1
  days: 3650
  # Further DNS names for the certificate.
  extraNames: []
  # A Secret of yours, with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # A ConfigMap or a Secret of yours with the CAs to trust, in place of that ca.crt.
  trustBundle: {configMap: "", secret: "", key: ca.crt}
  # The generated CAs, by number. All are trusted, and the first signs.
  authorities: [1]
  # Every client needs a certificate from a trusted CA.
  mutual: false
  # A client that sends no password is logged in as the user that its certificate names.
  login: false

audit:
  # Writes the audit log to the pods' standard output.
  enabled: false

backup:
  # s3://BUCKET/PATH
  repository: ""
  # A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID.
  environmentSecret: ""
  # A Secret whose entry `key` encrypts the repository.
  keySecret: ""

# Where a new cluster gets its data, with the two Secrets of `backup`.
restore:
  repository: ""
  # An ISO 8601 time with a zone, or `latest`.
  to: latest

# HAProxy, which provides the write Service. The official clients do not need it.
proxy:
  count: 2
  image: docker.io/library/haproxy:2.6-bookworm
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 256Mi}

networkPolicy:
  enabled: true
  # NetworkPolicyPeers that may reach the data ports; by default the release's namespace.
  clients: [{podSelector: {}}]

monitoring:
  # These two need the Prometheus Operator. The rules cover all releases, so enable them in one.
  podMonitor: false
  rules: false
  # A ConfigMap for Grafana's dashboard sidecar.
  dashboard: false
  # Labels by which your Prometheus selects them.
  labels: {}

serviceAccountName: ""
podAnnotations: {}
# For the pods of members and replicas, as in a pod's `volumes` and a container's `volumeMounts`.
extraVolumes: []
extraVolumeMounts: []
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 6970
  runAsGroup: 6970
  fsGroup: 6970
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
clusterDomain: cluster.local
