# The names that programs use: nexadb-leader:6970 takes writes, whoever leads, and nexadb-leader:6969 by HTTP; nexadb-read:6970 reads from followers that are not
# older than two seconds. HAProxy asks every node's /leader and /replica.
#
# Only pods of this namespace with the label nexadb-client: "true" can connect.
apiVersion: v1
kind: Service
metadata:
  name: nexadb-leader
  labels: {app: nexadb-haproxy}
spec:
  selector: {app: nexadb-haproxy}
  ports:
    - {name: nexa, port: 6970, targetPort: writes}
    - {name: http, port: 6969, targetPort: http}
---
apiVersion: v1
kind: Service
metadata:
  name: nexadb-read
  labels: {app: nexadb-haproxy}
spec:
  selector: {app: nexadb-haproxy}
  ports:
    - {name: nexa, port: 6970, targetPort: reads}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nexadb-haproxy
  labels: {app: nexadb-haproxy}
spec:
  replicas: 2
  selector:
    matchLabels: {app: nexadb-haproxy}
  template:
    metadata:
      labels: {app: nexadb-haproxy}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 99
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: haproxy
          image: docker.io/library/haproxy:2.6-bookworm
          args: ["haproxy", "-W", "-db", "-f", "/etc/haproxy/haproxy.cfg"]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # Pods come back with other addresses; HAProxy asks DNS for whole names only.
            - {name: DNS, value: "on"}
            - {name: READS, value: "*:7000"}
            - {name: WRITES, value: "*:7001"}
            - {name: STATS_SOCKET, value: /run/haproxy/stats.sock}
            - {name: N1, value: "nexadb-0.nexadb.$(NAMESPACE).svc.cluster.local:6970"}
            - {name: N2, value: "nexadb-1.nexadb.$(NAMESPACE).svc.cluster.local:6970"}
            - {name: N3, value: "nexadb-2.nexadb.$(NAMESPACE).svc.cluster.local:6970"}
            - {name: N1_ADMIN, value: "6971"}
            - {name: N2_ADMIN, value: "6971"}
            - {name: N3_ADMIN, value: "6971"}
            - {name: HTTP, value: "*:7002"}
            - {name: N1_HTTP, value: "nexadb-0.nexadb.$(NAMESPACE).svc.cluster.local:6969"}
            - {name: N2_HTTP, value: "nexadb-1.nexadb.$(NAMESPACE).svc.cluster.local:6969"}
            - {name: N3_HTTP, value: "nexadb-2.nexadb.$(NAMESPACE).svc.cluster.local:6969"}
          ports:
            - {name: reads, containerPort: 7000}
            - {name: writes, containerPort: 7001}
            - {name: http, containerPort: 7002}
          readinessProbe:
            tcpSocket: {port: writes}
            periodSeconds: 2
          # The limit holds the buffers of maxconn connections: raise them together.
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/haproxy, readOnly: true}
            - {name: run, mountPath: /run/haproxy}
      volumes:
        - name: config
          configMap: {name: nexadb-haproxy}
        - name: run
          emptyDir: {}
---
# The nodes have no authentication and accept HAProxy, so whoever reaches HAProxy can read and write
# everything. It admits the same clients as the nodes do. The network plug-in must enforce network
# policies: one that does not ignores this object without an error.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: nexadb-haproxy}
spec:
  podSelector:
    matchLabels: {app: nexadb-haproxy}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {nexadb-client: "true"}
      ports:
        - {port: 7000}
        - {port: 7001}
        - {port: 7002}
---
# The text of cluster/haproxy/haproxy.cfg; a test compares them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: nexadb-haproxy
  labels: {app: nexadb-haproxy}
data:
  haproxy.cfg: |
    # Ports in front of a cluster of three: `writes` leads to the node that takes writes, `reads` to followers whose readers see nothing older
    # than two seconds, or to the leader while there is no such follower, `http` to the HTTP gateway of the leader. The nodes say themselves what
    # they are, on their admin ports.
    #
    # The same file serves cluster/local, compose and Kubernetes; the places come from variables:
    #   WRITES, READS           address:port to listen on
    #   N1, N2, N3              host:port of the nodes
    #   N1_ADMIN, ...           their admin ports
    #   HTTP, N1_HTTP, ...      the same for the HTTP gateways; without HTTP there is no such port
    #   STATS_SOCKET            path of the socket that tells which node is up
    #   DNS                     set where nodes come back with other addresses (containers): names are looked up again, in DNS alone and
    #                           as they stand, so they must be whole names there
    # Clients that follow NOT_LEADER by themselves need only `reads`, or no proxy at all.
    global
        # Without maxconn HAProxy sizes its tables by the descriptor limit, which takes tens of GB where
        # a container runtime leaves that unlimited. A connection needs two descriptors and up to 32 KiB
        # of buffers. Further clients wait in the listen queue.
        maxconn 4096
        stats socket "${STATS_SOCKET}" mode 600 level user

    resolvers names
        parse-resolv-conf
        hold valid 5s

    defaults
        mode tcp
        option clitcpka
        option srvtcpka
        # Linux sends the first keep-alive probe after two hours by default, later than the timeouts.
        clitcpka-idle 60s
        srvtcpka-idle 60s
        timeout connect 2s
        timeout check 2s
        timeout client 1h
        timeout server 1h
        # A node that lost its role is left at once, with its connections: clients come back through the same port.
        default-server inter 500ms fall 2 rise 1 on-marked-down shutdown-sessions
        .if defined(DNS)
        default-server resolvers names init-addr last,libc,none
        .endif

    frontend writes
        bind "${WRITES}"
        default_backend leader

    frontend reads
        bind "${READS}"
        use_backend leader if { nbsrv(followers) eq 0 }
        default_backend followers

    .if defined(HTTP)
    frontend http
        bind "${HTTP}"
        default_backend gateway
    .endif

    backend leader
        option httpchk
        http-check send meth GET uri /leader ver HTTP/1.1 hdr Host localhost
        http-check expect status 200
        server n1 "${N1}" check port "${N1_ADMIN}"
        server n2 "${N2}" check port "${N2_ADMIN}"
        server n3 "${N3}" check port "${N3_ADMIN}"

    backend followers
        balance leastconn
        option httpchk
        http-check send meth GET uri /replica?lag=2s ver HTTP/1.1 hdr Host localhost
        http-check expect status 200
        server n1 "${N1}" check port "${N1_ADMIN}"
        server n2 "${N2}" check port "${N2_ADMIN}"
        server n3 "${N3}" check port "${N3_ADMIN}"

    .if defined(HTTP)
    backend gateway
        option httpchk
        http-check send meth GET uri /leader ver HTTP/1.1 hdr Host localhost
        http-check expect status 200
        server n1 "${N1_HTTP}" check port "${N1_ADMIN}"
        server n2 "${N2_HTTP}" check port "${N2_ADMIN}"
        server n3 "${N3_HTTP}" check port "${N3_ADMIN}"
    .endif
