# Three nodes for Kubernetes 1.31 or newer: kubectl apply -f kvserver/ops/kubernetes.yaml
# It needs the image of the Dockerfile, and the Secret kvserver. docs/server/deploy.md shows how
# to make that.
#
# All pods share one certificate. It must list every DNS name by which clients reach the Service,
# because clients check the name, and a node answers 421 to a Host header that it does not know.
apiVersion: v1
kind: Service
metadata:
  name: kvserver
spec:
  selector: {app: kvserver}
  ports:
    - {name: https, port: 6001, targetPort: https}
    # Browsers and Node's fetch refuse this port, which belongs to X11.
    - {name: https-6000, port: 6000, targetPort: https}
---
apiVersion: v1
kind: Service
metadata:
  name: kvserver-peers
spec:
  clusterIP: None
  # Without this, a pod gets its DNS name only when it is ready. But a pod cannot become ready until
  # the pods can reach each other by name.
  publishNotReadyAddresses: true
  selector: {app: kvserver}
  ports:
    - {name: https, port: 6000}
    - {name: raft, port: 7000}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvserver
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kvserver}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvserver
spec:
  serviceName: kvserver-peers
  # Remove a member before you scale down, because a stopped node still counts for the majority.
  # Delete its volume claim afterwards, or a later pod finds the removed member's data and exits
  # with 78.
  replicas: 3
  # The pod's ordinal is its node id, and node ids start at 1.
  ordinals: {start: 1}
  # The default, OrderedReady, starts the second pod only when the first is ready. But the first pod
  # needs a majority to become ready, so a stopped cluster could not start again. With Parallel,
  # however, a rolling update may stop a pod while another is down, so check `kvctl status` first.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: kvserver}
  template:
    metadata:
      labels: {app: kvserver}
    spec:
      # Keep this at least 20 s above the sleep before a stop plus KVSERVER_STOP_BUDGET. A node then
      # takes up to 10 s to finish its requests, and may need a few more seconds to close its files.
      terminationGracePeriodSeconds: 180
      # Otherwise the Services set variables such as KVSERVER_PORT, of which a node warns.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        # This is the image's user. Without the matching fsGroup, the volume and the Secret belong
        # to root, and the node exits with 77 or 2.
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: kvserver}
      containers:
        - name: kvserver
          image: kvserver  # Put the name in your registry here.
          imagePullPolicy: IfNotPresent
          env:
            - name: NODE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # The same as --data. Otherwise a node warns that the image's value is ignored.
            - {name: KVSERVER_DATA, value: /data/node}
            - {name: KVSERVER_STOP_BUDGET, value: 2m}
            # For kubectl exec kvserver-1 -- kvctl status.
            - name: KV_URLS
              value: kvserver-1.kvserver-peers.$(NAMESPACE).svc:6000,kvserver-2.kvserver-peers.$(NAMESPACE).svc:6000,kvserver-3.kvserver-peers.$(NAMESPACE).svc:6000
            - {name: KV_CA, value: /secret/ca.pem}
            - {name: KV_TOKEN_FILE, value: /secret/tokens}
          args:
            - --node=$(NODE)
            # The pods in this list create the cluster. Later pods join through the clients'
            # Service or, while no pod is ready, through the first pods' names.
            - --members=1=kvserver-1.kvserver-peers.$(NAMESPACE).svc:7000,2=kvserver-2.kvserver-peers.$(NAMESPACE).svc:7000,3=kvserver-3.kvserver-peers.$(NAMESPACE).svc:7000
            - --join=kvserver.$(NAMESPACE).svc:6000,kvserver-1.kvserver-peers.$(NAMESPACE).svc:6000,kvserver-2.kvserver-peers.$(NAMESPACE).svc:6000,kvserver-3.kvserver-peers.$(NAMESPACE).svc:6000
            # These listen on IPv4 only. If pods have IPv6 addresses, write [::] for 0.0.0.0.
            - --http=0.0.0.0:6000
            - --raft=0.0.0.0:7000
            # A recreated pod gets a new IP address, but keeps its DNS name.
            - --advertise-http=kvserver-$(NODE).kvserver-peers.$(NAMESPACE).svc:6000
            - --advertise-raft=kvserver-$(NODE).kvserver-peers.$(NAMESPACE).svc:7000
            # The volume must persist, because a member cannot restart with an empty directory. Its
            # top directory may be world-writable, which a node rejects, so use a subdirectory.
            - --data=/data/node
            - --tls-cert=/secret/node.pem
            - --tls-key=/secret/node.key
            - --tls-ca=/secret/ca.pem
            - --token-file=/secret/tokens
            - --join-token-file=/secret/tokens
          ports:
            - {name: https, containerPort: 6000}
            - {name: raft, containerPort: 7000}
          # A pod waits before it stops, for as long as DNS caches an answer. By then the pod that
          # was restarted before it can be found at its new address. So a majority stays reachable,
          # and a rolling update of a healthy cluster pauses writes for at most 2 s.
          lifecycle:
            preStop:
              sleep: {seconds: 30}
          # A node answers nothing while it verifies a backup or converts its data: allow an hour.
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          # /readyz fails while there is no leader, so as a liveness probe it would restart healthy
          # nodes.
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            timeoutSeconds: 5
          # With allow_full, clients can still read and delete when all disks are full.
          readinessProbe:
            httpGet: {path: "/readyz?allow_full=true", port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          # With the default mode, every user can read the token file, and the node logs a warning.
          secret: {secretName: kvserver, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 5Gi}
