# SPDX-License-Identifier: Apache-2.0
# A cluster of three nodes. It needs the secret "rabbitmq", which docs/kubernetes.md creates.
apiVersion: v1
kind: Service
metadata:
  name: rabbitmq # Clients connect here.
spec:
  selector: {app: rabbitmq}
  ports:
    - {name: amqp, port: 5672}
    - {name: management, port: 15672}
    - {name: prometheus, port: 15692}
---
apiVersion: v1
kind: Service
metadata:
  name: rabbitmq-nodes # This service gives each pod a name in DNS.
spec:
  clusterIP: None
  publishNotReadyAddresses: true # The nodes must find each other before they are ready.
  selector: {app: rabbitmq}
  ports:
    - {name: cluster, port: 25672}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: rabbitmq
data:
  20-cluster.conf: |
    cluster_formation.peer_discovery_backend = k8s
    cluster_formation.target_cluster_size_hint = 3
    disk_free_limit.absolute = 2GB
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rabbitmq
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: rabbitmq}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rabbitmq
spec:
  serviceName: rabbitmq-nodes
  replicas: 3
  podManagementPolicy: Parallel # A node may have to wait for one with a higher number.
  selector:
    matchLabels: {app: rabbitmq}
  template:
    metadata:
      labels: {app: rabbitmq}
    spec:
      # The variables of the service "rabbitmq" would look like the broker's own settings.
      enableServiceLinks: false
      # 999 is the user "rabbitmq" of the image, and fsGroup lets it write to the volume.
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 600
      affinity:
        podAntiAffinity: # Two nodes share a machine only if there are fewer than three machines.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: rabbitmq}
      containers:
        - name: rabbitmq
          image: tokkimq
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          envFrom:
            - secretRef: {name: rabbitmq}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: RABBITMQ_NODENAME, value: "rabbit@$(POD).rabbitmq-nodes.$(NAMESPACE)"}
          ports:
            - {name: amqp, containerPort: 5672}
            - {name: management, containerPort: 15672}
            - {name: prometheus, containerPort: 15692}
            - {name: cluster, containerPort: 25672}
          startupProbe: # A node may wait for the others, or have a long log to read.
            exec: {command: [rabbitmq-diagnostics, -q, check_running]}
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 120
          readinessProbe:
            tcpSocket: {port: amqp}
          livenessProbe:
            exec: {command: [rabbitmq-diagnostics, -q, ping]}
            periodSeconds: 30
            timeoutSeconds: 10
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rabbitmq}
            - {name: config, mountPath: /etc/rabbitmq/conf.d/20-cluster.conf, subPath: 20-cluster.conf}
      volumes:
        - {name: config, configMap: {name: rabbitmq}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
