# Three nodes for Kubernetes 1.31 or newer: kubectl apply -f kvserver/ops/kubernetes.yaml
# It needs the image of the Dockerfile, and the Secret kvserver. docs/server/operations.md shows how
# to make that, and gives the reason for each setting. This file has not been run on Kubernetes.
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
  replicas: 3
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: kvserver}
  template:
    metadata:
      labels: {app: kvserver}
    spec:
      terminationGracePeriodSeconds: 60
      # Otherwise the Services set variables such as KVSERVER_PORT, of which a node warns.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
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
            # For kubectl exec kvserver-1 -- kvctl status.
            - name: KV_URLS
              value: kvserver-1.kvserver-peers.$(NAMESPACE).svc:6000,kvserver-2.kvserver-peers.$(NAMESPACE).svc:6000,kvserver-3.kvserver-peers.$(NAMESPACE).svc:6000
            - {name: KV_CA, value: /secret/ca.pem}
            - {name: KV_TOKEN_FILE, value: /secret/tokens}
          args:
            - --node=$(NODE)
            - --members=1=kvserver-1.kvserver-peers.$(NAMESPACE).svc:7000,2=kvserver-2.kvserver-peers.$(NAMESPACE).svc:7000,3=kvserver-3.kvserver-peers.$(NAMESPACE).svc:7000
            - --join=kvserver.$(NAMESPACE).svc:6000
            - --http=0.0.0.0:6000
            - --raft=0.0.0.0:7000
            - --advertise-http=kvserver-$(NODE).kvserver-peers.$(NAMESPACE).svc:6000
            - --advertise-raft=kvserver-$(NODE).kvserver-peers.$(NAMESPACE).svc:7000
            - --data=/data/node
            - --tls-cert=/secret/node.pem
            - --tls-key=/secret/node.key
            - --tls-ca=/secret/ca.pem
            - --token-file=/secret/tokens
            - --join-token-file=/secret/tokens
          ports:
            - {name: https, containerPort: 6000}
            - {name: raft, containerPort: 7000}
          # As long as the name server caches an answer: by then the pod that was restarted before
          # this one can be found at its new address.
          lifecycle:
            preStop:
              sleep: {seconds: 30}
          # A node answers nothing while it verifies a backup or converts its data: allow an hour.
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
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
          secret: {secretName: kvserver, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 5Gi}
