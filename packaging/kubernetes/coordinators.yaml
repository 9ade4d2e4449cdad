# The address for clients.
apiVersion: v1
kind: Service
metadata:
  name: microtome
spec:
  selector: {app.kubernetes.io/name: microtome, app.kubernetes.io/component: coordinator}
  ports:
    - {name: http, port: 7400}
---
# Gives each pod a stable name. Servers must reach each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: microtome-coordinator
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: microtome, app.kubernetes.io/component: coordinator}
  ports:
    - {name: http, port: 7400}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: microtome-coordinator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: microtome, app.kubernetes.io/component: coordinator}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: microtome-coordinator
spec:
  serviceName: microtome-coordinator
  replicas: 3
  # The pod's number is the coordinator's id.
  ordinals: {start: 1}
  # A new cluster is created only when all coordinators are running.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: microtome, app.kubernetes.io/component: coordinator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: microtome, app.kubernetes.io/component: coordinator}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: microtome, app.kubernetes.io/component: coordinator}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: coordinator
          image: microtome
          args: [coordinator, --config, /etc/microtome/cluster.toml, --log-format, json]
          env:
            - name: MICROTOME_COORDINATOR_ID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
          ports:
            - {name: http, containerPort: 7400}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/microtome}
            - {name: configuration, mountPath: /etc/microtome, readOnly: true}
            - {name: secrets, mountPath: /run/secrets/microtome, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: configuration, configMap: {name: microtome}}
        - {name: secrets, secret: {secretName: microtome, defaultMode: 0440}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
