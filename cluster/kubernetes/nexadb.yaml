# Three nodes: `kubectl apply -f cluster/kubernetes/`. Build the image with cluster/container/Containerfile and name it below.
#
# Pod nexadb-0 founds the cluster and leads at first; afterwards any pod may lead. Whoever leads, programs reach it as service
# nexadb-leader and followers as nexadb-read: see haproxy.yaml. Pods name each other, and tell clients who leads (NOT_LEADER), as
# nexadb-N.nexadb:6970.
#
# With an empty volume nexadb-0 asks the other members first. It joins their cluster if they have
# one, and founds a cluster only when all of them respond and belong to none.
apiVersion: v1
kind: Service
metadata:
  name: nexadb
  labels: {app: nexadb}
spec:
  clusterIP: None
  # A node is ready when it was in touch with its leader, for which it must be found before.
  publishNotReadyAddresses: true
  selector: {app: nexadb}
  ports:
    - {name: nexa, port: 6970}
    - {name: admin, port: 6971}
    - {name: http, port: 6969}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nexadb
  labels: {app: nexadb}
spec:
  serviceName: nexadb
  replicas: 3
  # All at once: the first leader takes writes when a second member answers it.
  podManagementPolicy: Parallel
  # Delete the followers' pods first and the leader's last, which transfers leadership only once:
  # docs/operating/operations.md.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: nexadb}
  template:
    metadata:
      labels: {app: nexadb}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "6971"
    spec:
      terminationGracePeriodSeconds: 60
      # Kubernetes would announce services in variables NEXADB_..., and a node refuses settings that it does not know.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 6970
        runAsGroup: 6970
        fsGroup: 6970
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: nexadb}
      containers:
        - name: nexadb
          image: nexadb:1.1.0
          command: ["/bin/sh", "-ec"]
          args:
            - |
              follow=nexadb-0.nexadb:6970
              if [ "$NODE" = nexadb-0 ]; then follow=off; fi
              hosts=localhost
              for name in nexadb-leader nexadb "$NODE.nexadb"; do
                  hosts="$hosts,$name,$name.$NAMESPACE,$name.$NAMESPACE.svc,$name.$NAMESPACE.svc.cluster.local"
              done
              exec nexadb serve --data-dir /var/lib/nexadb --host 0.0.0.0 --insecure --admin-host 0.0.0.0 \
                  --http-allowed-hosts "$hosts" \
                  --node-name "$NODE" --advertise "$NODE.nexadb:6970" --follow "$follow" --memory 1GiB --log-format json \
                  --members nexadb-0=nexadb-0.nexadb:6970,nexadb-1=nexadb-1.nexadb:6970,nexadb-2=nexadb-2.nexadb:6970 $MORE
          env:
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # More flags of `nexadb serve`.
            - {name: MORE, value: ""}
          ports:
            - {name: nexa, containerPort: 6970}
            - {name: admin, containerPort: 6971}
            - {name: http, containerPort: 6969}
          # The log is replayed before the ports open.
          startupProbe:
            tcpSocket: {port: nexa}
            periodSeconds: 2
            failureThreshold: 300
          # Not /health: a full disk does not go away by a restart.
          livenessProbe:
            tcpSocket: {port: nexa}
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/nexadb}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
# A majority stays when machines are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: nexadb}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: nexadb}
---
# The nodes have no authentication: other nodes, HAProxy and pods with the label nexadb-client reach them, nobody else. The admin port
# tells figures and roles, never data, and changes nothing: Prometheus reaches it from any namespace. Probes come from the machine and are
# let through by the network plug-in.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: nexadb}
spec:
  podSelector:
    matchLabels: {app: nexadb}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: nexadb}
        - podSelector:
            matchLabels: {app: nexadb-haproxy}
        - podSelector:
            matchLabels: {nexadb-client: "true"}
      ports:
        - {port: 6969}
        - {port: 6970}
    - ports:
        - {port: 6971}
